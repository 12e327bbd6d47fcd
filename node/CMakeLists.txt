dgraft_component(node INCLUDE include SHARED common metrics state flight SOURCES
    common/frame_send.c common/only_voter.c common/options_check.c
    metrics/metrics_record.c metrics/metrics_text.c
    state/apply_mark.c
    state/file_read.c state/machine_stream.c state/marks.c state/moved_members.c state/sessions.c
    state/sessions_encode.c state/snapshot_loader.c state/snapshot_members.c state/snapshot_state.c state/stored_state.c
    flight/flight_codec.c flight/flight_fields.c flight/flight_fingerprint.c flight/flight_format.c
    flight/flight_image.c flight/flight_open.c flight/flight_reader.c flight/flight_recorder.c flight/flight_replay.c
    flight/flight_describe.c flight/flight_values.c flight/flight_write.c
    driver/base/base.c driver/base/base_bytes.c driver/base/base_callbacks.c driver/base/base_health.c
    driver/log/log.c driver/log/log_append.c driver/log/log_poll.c driver/log/log_read.c driver/log/log_repair.c
    driver/log/log_spare.c driver/log/log_write.c driver/log/record_arena.c driver/log/log_cache.c
    driver/peers/peers_admission.c driver/peers/peers_configured.c driver/peers/peers_leader.c
    driver/peers/peers_members.c driver/peers/peers_reports.c driver/peers/peers_routes.c
    driver/peers/peers_silence.c driver/peers/peers_table.c
    driver/send/sender.c driver/send/sender_answers.c driver/send/sender_appends.c driver/send/sender_fetched.c
    driver/send/sender_flow.c driver/send/sender_frames.c
    driver/requests/change_check.c driver/requests/requests.c driver/requests/requests_changes.c
    driver/requests/requests_encode.c driver/requests/requests_inbox.c driver/requests/requests_proposals.c
    driver/requests/requests_reads.c driver/requests/requests_sessions.c driver/requests/requests_target.c
    driver/requests/requests_transfer.c driver/requests/requests_upgrade.c
    driver/forward/forwarder.c driver/forward/forwarder_intake.c driver/forward/forwarder_legacy.c
    driver/forward/forwarder_proposals.c driver/forward/forwarder_sessions.c driver/forward/forwarder_stream.c
    driver/apply/applier.c driver/apply/applier_backpressure.c driver/apply/applier_bookmark.c
    driver/apply/applier_checkpoints.c driver/apply/applier_entries.c driver/apply/applier_watchdog.c
    driver/apply/comparison.c
    driver/snapshot/snapshotter.c driver/snapshot/snapshotter_early.c driver/snapshot/snapshotter_jobs.c driver/snapshot/snapshotter_load.c
    driver/snapshot/snapshotter_make.c driver/snapshot/snapshotter_postpone.c driver/snapshot/snapshotter_receive.c
    driver/snapshot/snapshotter_save.c driver/snapshot/snapshotter_scrub.c driver/snapshot/snapshotter_send.c
    driver/snapshot/snapshotter_backup.c driver/snapshot/snapshotter_extras.c driver/snapshot/snapshotter_stream.c
    driver/driver.c driver/driver_actions.c driver/driver_calls.c driver/driver_flight.c driver/driver_receive.c
    driver/driver_reopen.c driver/driver_start.c driver/driver_status.c driver/driver_step.c driver/driver_stop.c
    driver/driver_forward.c driver/driver_health.c driver/driver_leave.c driver/driver_standing.c
    driver/driver_turn.c
    admin/admin.c admin/admin_backup.c admin/admin_change.c admin/admin_escape.c admin/admin_json.c
    admin/admin_status.c admin/admin_transfer.c admin/admin_upgrade.c admin/admin_verdicts.c
    client/kv_calls.c client/kv_client.c client/kv_client_answer.c client/kv_client_check.c
    client/kv_client_expire.c client/kv_client_names.c
    client/kv_client_servers.c client/kv_client_socket.c client/kv_client_survey.c client/kv_cluster.c client/kv_host.c
    client/kv_page.c client/kv_report.c client/kv_request.c client/kv_threads.c
    forks.c listen_default.c node.c node_calls.c node_format.c node_keys.c node_loop.c background_thread.c restore.c
    node_machine.c restore_source.c
    replica/replica.c replica/replica_base.c replica/replica_calls.c replica/replica_first.c replica/replica_hand_over.c
    replica/replica_serve.c replica/replica_plain.c replica/replica_sized.c
    replica/replica_first_inquiry.c replica/replica_first_names.c replica/replica_first_serve.c
    replica/replica_first_sockets.c
    replica/replica_backup.c replica/replica_operate.c replica/replica_operate_save.c
    replica/replica_operate_serve.c replica/replica_operate_turn.c replica/replica_operate_unsettled.c
    replica/replica_removed.c replica/replica_restore.c
    replica/replica_save.c replica/replica_status.c replica/replica_submit.c
    replica/replica_call_pool.c replica/replica_call_result.c replica/replica_call_turn.c replica/replica_call_wait.c
    replica/replica_check.c replica/replica_check_input.c replica/replica_check_plan.c replica/replica_check_process.c
    replica/replica_check_report.c replica/replica_check_run.c
    SEES core record wire storage LINKS Threads::Threads PkgConfig::DGRAFT_XXHASH)

# A module of the driver finds the headers of the modules below it, and only the top files find all of them.
set(below "")
foreach(module base log peers send requests forward apply snapshot)
    dgraft_folder_sees(node driver/${module} ${below})
    list(APPEND below driver/${module})
endforeach()
dgraft_folder_sees(node driver ${below})
dgraft_folder_sees(node replica . admin)
dgraft_folder_sees(node client admin)

# Appends and fragments share the arithmetic of flow control, which is not a public interface.
target_include_directories(dgraft_node_objects PRIVATE ../wire/flow)
target_include_directories(dgraft_node_objects PRIVATE ../storage/backup) # nor is this
dgraft_optimize(node)
dgraft_export(node include/dgraft/replica.h replica/replica.c replica/replica_call_result.c replica/replica_plain.c
              replica/replica_save.c replica/replica_sized.c replica/replica_status.c)
dgraft_export(node include/dgraft/kv.h client/kv_calls.c)

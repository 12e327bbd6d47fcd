dgraft_room(node INCLUDE include SOURCES
    change_check.c forks.c listen_default.c node.c node_calls.c node_format.c node_keys.c node_loop.c only_voter.c options_check.c preparer.c restore.c
    restore_source.c
    driver/driver.c driver/driver_acquaint.c driver/driver_actions.c driver/driver_apply.c driver/driver_aside.c driver/driver_base.c driver/driver_bookmark.c
    driver/driver_calls.c driver/driver_changes.c driver/driver_corrections.c driver/driver_damage.c driver/driver_door.c driver/driver_files.c driver/driver_flight.c driver/driver_flow.c
    driver/driver_frame.c driver/driver_install.c driver/driver_members.c driver/driver_mend.c driver/driver_pace.c driver/driver_poll.c driver/driver_postpone.c
    driver/driver_proposals.c driver/driver_reads.c driver/driver_receive.c driver/driver_reopen.c driver/driver_room.c driver/driver_scrub.c
    driver/driver_send.c driver/driver_sessions.c driver/driver_snapshots.c driver/driver_spare.c
    driver/driver_start.c driver/driver_status.c driver/driver_step.c driver/driver_transfer.c driver/driver_turn.c driver/driver_ways.c
    driver/driver_write.c driver/record_ring.c driver/window.c
    replica/replica.c replica/replica_calls.c replica/replica_first.c replica/replica_hand_over.c replica/replica_here.c replica/replica_line.c
    replica/replica_lines.c replica/replica_serve.c replica/replica_status.c replica/replica_submit.c
    state/machine_stream.c state/marks.c state/moved_members.c state/sessions.c state/sessions_encode.c state/snapshot_loader.c state/snapshot_members.c state/snapshot_state.c state/stored_state.c
    flight/flight_codec.c flight/flight_fields.c flight/flight_fingerprint.c flight/flight_format.c
    flight/flight_image.c flight/flight_open.c flight/flight_reader.c flight/flight_recorder.c flight/flight_replay.c
    flight/flight_tell.c flight/flight_values.c flight/flight_write.c
    SEES core record wire storage LINKS Threads::Threads PkgConfig::DGRAFT_XXHASH)
# Appends and fragments share the arithmetic of flow control, which is not a public interface.
target_include_directories(dgraft_node_objects PRIVATE ../wire/flow)
dgraft_optimize(node)

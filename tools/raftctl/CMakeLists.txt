# One command a file; raftctl.c has the table of them.
add_executable(raftctl
    raftctl.c
    command_format.c format_damaged.c format_from.c format_rest.c format_sessions.c format_snapshot.c
    command_put.c command_get.c command_delete.c client_options.c value_file.c
    command_list.c list_print.c
    command_load.c load_progress.c load_walk.c
    command_key.c
    command_snapshot.c command_backup.c
    command_transfer.c
    command_member.c member_view.c
    command_status.c status_judge.c status_leaderless.c status_look.c status_repair.c status_verdict.c status_view.c
    command_decode.c decode_capture.c decode_datagram.c decode_seals.c
    command_replay.c replay_json.c replay_text.c replay_verdict.c
    command_inspect.c hex_value.c inspect_follow.c inspect_hint.c inspect_json.c inspect_other.c inspect_payload.c inspect_text.c inspect_verdict.c
    command_verify.c verify_json.c verify_logs.c verify_members.c verify_replicas.c verify_text.c verify_verdict.c)
dgraft_compile_options(raftctl)
target_compile_definitions(raftctl PRIVATE _GNU_SOURCE)
target_include_directories(raftctl PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}")
target_link_libraries(raftctl PRIVATE dgraft_bench dgraft_explore kv_client dgraft_kv dgraft_cli dgraft::sim dgraft::dgraft PkgConfig::DGRAFT_JANSSON PkgConfig::DGRAFT_PCAP)

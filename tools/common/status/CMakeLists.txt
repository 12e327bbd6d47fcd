# Asks servers for their status, parses it and judges it: for raftctl and the HTTP server.
add_library(dgraft_status STATIC member_view.c status_ask.c status_history.c status_json.c status_judge.c status_judge_member.c
    status_judge_node.c status_judge_program.c status_leaderless.c status_line.c status_check.c status_remedy.c status_repair.c
    status_round.c status_text_address.c status_text_disk.c status_text_program.c status_text_cause.c status_verdict.c status_writes.c status_view.c)
dgraft_compile_options(dgraft_status)
target_compile_definitions(dgraft_status PRIVATE _GNU_SOURCE)
target_link_libraries(dgraft_status PUBLIC kv_client dgraft_cli PkgConfig::DGRAFT_JANSSON)

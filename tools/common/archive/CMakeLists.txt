# The archiver of `raftctl archive`. It has no threads, and takes files and clocks from its owner, so the simulator runs
# it, too.
add_library(dgraft_archiver STATIC archive_backup.c archive_expiry.c archive_room.c archive_verdict.c archive_writer.c
    archiver.c archiver_requests.c)
dgraft_compile_options(dgraft_archiver)
target_compile_definitions(dgraft_archiver PRIVATE _GNU_SOURCE)
target_link_libraries(dgraft_archiver PUBLIC kv_client dgraft_cli)

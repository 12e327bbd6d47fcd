dgraft_find_sqlite(REQUIRED)
set(sql_program "${PROJECT_SOURCE_DIR}/tools/sqlite/program")
dgraft_fuzzer(sql_command INPUT_BYTES_MAX 1024 COVERS "commands of replicated SQLite: parsed, printed and applied"
              SOURCES targets/fuzz_sql_command.c "${sql_program}/sql_decode.c" RIG support/scratch_folder.c
              LINKS sql_member)
dgraft_fuzzer(sql_state INPUT_BYTES_MAX 1280 COVERS "saved states and checkpoints of replicated SQLite"
              SOURCES targets/fuzz_sql_state.c RIG support/scratch_folder.c LINKS sql_state)
dgraft_fuzzer(sql_stub INPUT_BYTES_MAX 1100 COVERS "stub files and URI settings of replicated SQLite"
              SOURCES targets/fuzz_sql_stub.c RIG support/scratch_folder.c LINKS sql_member)
dgraft_fuzzer(sql_wal INPUT_BYTES_MAX 2400 COVERS "WAL files of plain databases that are imported"
              SOURCES targets/fuzz_sql_wal.c "${sql_program}/sql_wal.c" RIG support/scratch_folder.c
              LINKS dgraft::record)
dgraft_fuzzer(sql_guest INPUT_BYTES_MAX 768 COVERS "the calls of a guest of replicated SQLite"
              SOURCES targets/fuzz_sql_guest.c RIG support/scratch_folder.c
              LINKS sql_member -Wl,--wrap=send,--wrap=sql_queue_sleep,--wrap=dgraft_replica_distrusts_state
                    -Wl,--wrap=dgraft_replica_submit_with${DGRAFT_SUFFIX},--wrap=dgraft_replica_read_with${DGRAFT_SUFFIX}
                    -Wl,--wrap=dgraft_replica_get_status${DGRAFT_SUFFIX})

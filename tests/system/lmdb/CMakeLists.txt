# Three members with their states in LMDB. `tests/run lmdb-long` runs the same script for minutes.
if(CMAKE_CROSSCOMPILING)
    return()
endif()
dgraft_test_helper(lmdb_member store_member.c LINKS harness dgraft::node PkgConfig::DGRAFT_LMDB)
add_test(NAME cluster/lmdb COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/no_room.py $<TARGET_FILE:lmdb_member> $<TARGET_FILE:raftctl>)
set_tests_properties(cluster/lmdb PROPERTIES LABELS cluster TIMEOUT ${DGRAFT_HANG_SECONDS} SKIP_RETURN_CODE 77
                     FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")
dgraft_long_tests(12 cluster/lmdb)

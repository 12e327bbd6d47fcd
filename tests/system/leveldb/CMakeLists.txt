# Three members with their states in LevelDB. `tests/run leveldb-long` runs the same script for minutes.
if(CMAKE_CROSSCOMPILING)
    return()
endif()
dgraft_test_helper(leveldb_member ../lmdb/store_member.c LINKS harness dgraft::node PkgConfig::DGRAFT_XXHASH ${DGRAFT_LEVELDB})
target_include_directories(leveldb_member PRIVATE ../lmdb)
add_test(NAME cluster/leveldb COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/restarts.py $<TARGET_FILE:leveldb_member> $<TARGET_FILE:raftctl>)
set_tests_properties(cluster/leveldb PROPERTIES LABELS cluster TIMEOUT ${DGRAFT_HANG_SECONDS} SKIP_RETURN_CODE 77
                     FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")
dgraft_long_tests(15 cluster/leveldb)

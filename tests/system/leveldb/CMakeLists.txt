# Three members with their states in LevelDB. `tests/run leveldb-long` runs the same script for minutes.
if(CMAKE_CROSSCOMPILING)
    return()
endif()
find_library(DGRAFT_LEVELDB leveldb) # it has no file for pkg-config
mark_as_advanced(DGRAFT_LEVELDB)
if(NOT DGRAFT_LEVELDB)
    dgraft_add_skipped_test(cluster/leveldb ci libleveldb-dev)
    return()
endif()

dgraft_test_helper(leveldb_member ../lmdb/store_member.c LINKS harness dgraft::node PkgConfig::DGRAFT_XXHASH ${DGRAFT_LEVELDB})
dgraft_add_test(cluster/leveldb TIER ci
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/restarts.py $<TARGET_FILE:leveldb_member> $<TARGET_FILE:raftctl>)
dgraft_long_tests(15 cluster/leveldb)

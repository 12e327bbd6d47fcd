# Three members with their states in LMDB. `tests/run lmdb-long` runs the same script for minutes.
if(CMAKE_CROSSCOMPILING)
    return()
endif()
pkg_check_modules(DGRAFT_LMDB QUIET IMPORTED_TARGET lmdb)
if(NOT DGRAFT_LMDB_FOUND)
    dgraft_add_skipped_test(cluster/lmdb ci liblmdb-dev)
    return()
endif()

dgraft_test_helper(lmdb_member store_member.c LINKS harness dgraft::node PkgConfig::DGRAFT_LMDB)
dgraft_add_test(cluster/lmdb TIER ci
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/no_room.py $<TARGET_FILE:lmdb_member> $<TARGET_FILE:raftctl>)
dgraft_long_tests(12 cluster/lmdb)

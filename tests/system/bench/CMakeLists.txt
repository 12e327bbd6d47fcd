# Whether `raftctl bench` measures at all: moments, not figures.
dgraft_test_helper(bench_smoke LINKS PkgConfig::JANSSON)
add_dependencies(bench_smoke raftctl)
add_test(NAME bench/cluster COMMAND bench_smoke $<TARGET_FILE:raftctl> --quick --seconds 0.3 --rounds 1 --outstanding 16
    --bytes 128 --floor --dir ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME bench/core COMMAND bench_smoke $<TARGET_FILE:raftctl> --core --quick --seconds 0.1)
add_test(NAME bench/storage COMMAND bench_smoke $<TARGET_FILE:raftctl> --storage --quick --seconds 0.1 --dir ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME bench/sustained COMMAND bench_smoke $<TARGET_FILE:raftctl> --sustained --quick --seconds 2 --rounds 2 --state-mib 2
    --dir ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME bench/replica COMMAND bench_smoke $<TARGET_FILE:raftctl> --replica --quick --seconds 0.2 --outstanding 16 --sealed
    --dir ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME bench/overload COMMAND bench_smoke $<TARGET_FILE:raftctl> --replica --load steady --rate 2000 --outstanding 1
    --rounds 1 --seconds 0.5 --dir ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME bench/failover COMMAND bench_smoke $<TARGET_FILE:raftctl> --failover --quick --dir ${CMAKE_CURRENT_BINARY_DIR})
# Each second has its line, also in a pipe.
add_test(NAME bench/seconds COMMAND raftctl bench --sustained --quick --seconds 1 --state-mib 1 --dir ${CMAKE_CURRENT_BINARY_DIR})
set_tests_properties(bench/seconds PROPERTIES LABELS bench TIMEOUT ${DGRAFT_HANG_SECONDS} RUN_SERIAL ON PASS_REGULAR_EXPRESSION "max us\n(bench node [^\n]*\n)* +1 +[0-9]"
                     FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")
if(DGRAFT_BUS)
    add_test(NAME bench/transports COMMAND bench_smoke $<TARGET_FILE:raftctl> --carriers --quick --bytes 1024 --seconds 0.1)
    set_tests_properties(bench/transports PROPERTIES LABELS bench TIMEOUT ${DGRAFT_HANG_SECONDS} RUN_SERIAL ON
                         FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")
endif()
set_tests_properties(bench/cluster bench/core bench/storage bench/sustained bench/replica bench/overload bench/failover
                     PROPERTIES LABELS bench TIMEOUT ${DGRAFT_HANG_SECONDS} RUN_SERIAL ON
                     FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")

# For docs/performance.md: the store's longest steps.
dgraft_test_helper(kv_pauses EXCLUDE_FROM_ALL LINKS dgraft_kv)
# The same: the puts of kv.h, for kv_speed.sh.
dgraft_test_helper(kv_speed EXCLUDE_FROM_ALL LINKS kv_client)

# Small bounds, to the end; tests/run explore does the large ones.
add_test(NAME explore/small COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run" $<TARGET_FILE:raftctl> --small)
set_tests_properties(explore/small PROPERTIES LABELS searches TIMEOUT ${DGRAFT_HANG_SECONDS}
                     FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")

dgraft_long_tests(20 explore/small)

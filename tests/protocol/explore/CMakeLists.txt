# Small bounds, to the end; tests/run explore does the large ones.
dgraft_add_test(explore/small TIER search KIND searches LABELS searches
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run" $<TARGET_FILE:dgraft_explore> --small)

dgraft_long_tests(20 explore/small)

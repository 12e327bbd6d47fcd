# Verdicts on directories, and remedies for members, against real nodes.
dgraft_test_helper(small_replica LINKS dgraft::dgraft)

foreach(name findings remedies volume)
    add_test(NAME unit/${name}_session COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/${name}.py" $<TARGET_FILE:raftctl>
        $<TARGET_FILE:raftd> $<TARGET_FILE:faulty_host> $<TARGET_FILE:small_replica>)
    set_tests_properties(unit/${name}_session PROPERTIES LABELS unit TIMEOUT ${DGRAFT_HANG_SECONDS} SKIP_RETURN_CODE 77
                         FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")
    dgraft_long_tests(30 unit/${name}_session)
endforeach()

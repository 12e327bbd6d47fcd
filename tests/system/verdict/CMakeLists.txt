# Verdicts on directories, and remedies for members, against real nodes.
dgraft_test_helper(small_replica LINKS dgraft::dgraft)

foreach(name findings newcomer remedies volume)
    dgraft_add_test(system/${name}_session TIER ci
        COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/${name}.py" $<TARGET_FILE:raftctl> $<TARGET_FILE:raftd>
                $<TARGET_FILE:faulty_host> $<TARGET_FILE:small_replica>)
    dgraft_long_tests(30 system/${name}_session)
endforeach()

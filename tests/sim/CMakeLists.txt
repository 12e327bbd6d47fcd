# The simulator's own parts, and a slice of what it is for.
function(dgraft_sim_test name)
    add_executable(test_${name} test_${name}.c)
    dgraft_compile_options(test_${name})
    target_compile_definitions(test_${name} PRIVATE _GNU_SOURCE)
    target_link_libraries(test_${name} PRIVATE dgraft::sim PkgConfig::CRITERION)
    add_test(NAME sim/${name} COMMAND test_${name} --verbose --timeout 100)
    set_tests_properties(sim/${name} PROPERTIES LABELS sim TIMEOUT 120
                         FAIL_REGULAR_EXPRESSION "${DGRAFT_CRITERION_WORDS}")
endfunction()

dgraft_sim_test(sim_disk)
dgraft_sim_test(sim_network)
dgraft_sim_test(sim_linear)
dgraft_sim_test(sim_check)
dgraft_sim_test(sim_check_snapshot)
target_include_directories(test_sim_check_snapshot PRIVATE ${DGRAFT_STORAGE_FOLDERS} ${DGRAFT_NODE_FOLDERS})
dgraft_sim_test(sim_determinism)
dgraft_sim_test(sim_flight)
target_link_libraries(test_sim_flight PRIVATE temp_directory)

add_test(NAME sim/slice COMMAND dgraft_sim --seeds 40 --slice)
add_test(NAME sim/icmp COMMAND dgraft_sim --seeds 20 --slice --acts icmp)
add_test(NAME sim/forward COMMAND dgraft_sim --seeds 20 --slice --acts forward)
add_test(NAME sim/programs COMMAND dgraft_sim --seeds 12 --slice --acts digest,upgrade,clock)
add_test(NAME sim/seeds COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/replay_seeds" $<TARGET_FILE:dgraft_sim>
                                "${CMAKE_CURRENT_SOURCE_DIR}/seeds.txt")
set_tests_properties(sim/slice sim/icmp sim/forward sim/programs sim/seeds PROPERTIES LABELS sim TIMEOUT 300
                     FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")

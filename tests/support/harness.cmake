# The harness for tests in C that run in real time. Link the library that is named after the header; harness_members
# also has harness_nodes.h.
add_library(harness INTERFACE)
target_compile_definitions(harness INTERFACE _GNU_SOURCE)

function(dgraft_harness_library name) # and its sources
    list(TRANSFORM ARGN PREPEND support/ OUTPUT_VARIABLE sources)
    add_library(${name} STATIC EXCLUDE_FROM_ALL ${sources})
    dgraft_compile_options(${name})
    target_link_libraries(${name} PUBLIC harness dgraft::node temp_directory)
endfunction()

dgraft_harness_library(harness_members harness_members.c harness_nodes.c)

dgraft_harness_library(node_clock node_clock.c)
target_link_options(node_clock INTERFACE -Wl,--wrap=clock_gettime,--wrap=ppoll)

dgraft_harness_library(harness_replicas harness_replicas.c)
target_link_libraries(harness_replicas PUBLIC harness_members node_clock)

add_executable(same_address support/same_address.c)
dgraft_compile_options(same_address)
target_link_libraries(same_address PRIVATE harness)
dgraft_add_test(unit/same_address TIER ci COMMAND ${CMAKE_CURRENT_LIST_DIR}/same_address.sh $<TARGET_FILE:same_address>)

add_executable(test_lean_criterion support/test_lean_criterion.c)
dgraft_compile_options(test_lean_criterion)
target_link_libraries(test_lean_criterion PRIVATE test_main ${DGRAFT_CRITERION} dgraft_criterion)
dgraft_add_test(unit/lean_criterion TIER quick COMMAND test_lean_criterion
    PROPERTIES PASS_REGULAR_EXPRESSION "expected one == 2. one is 1.*Passing: 1 . Failing: 11 . Crashing: 0 ")

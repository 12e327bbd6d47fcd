# caller.h with real processes. `tests/run callers-long` runs the same scenes with more commands, kills and callers.
if(CMAKE_CROSSCOMPILING)
    return()
endif()
dgraft_test_helper(caller_service LINKS harness dgraft::node)
dgraft_test_helper(caller_client LINKS harness dgraft::node)
dgraft_test_helper(caller_mix LINKS harness dgraft::node)
dgraft_test_helper(kv_writer LINKS harness dgraft::node)
dgraft_test_helper(caller_keys LINKS harness dgraft::node)
add_custom_target(callers_programs DEPENDS caller_service caller_client caller_keys caller_mix kv_writer)
add_dependencies(threads_programs caller_service caller_client caller_mix)
if(DGRAFT_SHARED)
    foreach(name caller_service caller_client)
        add_executable(${name}_shared ${name}.c)
        dgraft_compile_options(${name}_shared)
        target_link_libraries(${name}_shared PRIVATE harness dgraft::shared)
        add_dependencies(callers_programs ${name}_shared)
    endforeach()
endif()

foreach(class Calls Crowd Keys Kills Threads Waiters)
    string(TOLOWER ${class} name)
    set(label cluster)
    if(class STREQUAL Threads)
        set(label threads)
    endif()
    dgraft_add_test(callers/${name} TIER ci LABELS ${label} NEEDS callers_programs
        COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/scenes.py ${CMAKE_CURRENT_BINARY_DIR} ${class})
endforeach()
set_property(TEST callers/kills PROPERTY RUN_SERIAL ON) # it times failovers
dgraft_long_tests(10 callers/calls callers/crowd)

dgraft_add_test(callers/tunnels TIER ci LABELS cluster NEEDS callers_programs raftd raftctl
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tunnels.py ${CMAKE_BINARY_DIR})

foreach(name job_queue job_queue_worker tickets tickets_watch)
    add_executable(example_${name} ${PROJECT_SOURCE_DIR}/docs/examples/${name}.c)
    target_link_libraries(example_${name} PRIVATE dgraft::node)
endforeach()
dgraft_add_test(callers/job_queue TIER quick LABELS cluster
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/job_queue.py $<TARGET_FILE:example_job_queue>
            $<TARGET_FILE:example_job_queue_worker> $<TARGET_FILE:raftctl>)
dgraft_add_test(callers/job_queue_outage TIER system KIND cluster
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/job_queue.py $<TARGET_FILE:example_job_queue>
            $<TARGET_FILE:example_job_queue_worker> $<TARGET_FILE:raftctl> outage)
dgraft_add_test(callers/tickets_watch TIER quick LABELS cluster
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tickets_watch.py $<TARGET_FILE:example_tickets>
            $<TARGET_FILE:example_tickets_watch> $<TARGET_FILE:raftctl>)

# For docs/performance.md: figures.py runs it.
dgraft_test_helper(caller_speed EXCLUDE_FROM_ALL LINKS harness dgraft::node)

dgraft_long_tests(10 callers/job_queue callers/tickets_watch)

add_subdirectory(programs)

# dgraft_add_session(SCRIPT TIER [PROGRAM...]): runs SCRIPT.sh with the paths of raftctl, raftd and these programs.
function(dgraft_add_session script tier)
    set(programs raftctl raftd ${ARGN})
    list(TRANSFORM programs REPLACE ".+" "$<TARGET_FILE:\\0>")
    dgraft_add_test(system/${script} TIER ${tier} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/${script}.sh" ${programs})
endfunction()

dgraft_add_session(raftctl_misuse ci)
dgraft_add_session(raftd_session quick)
dgraft_add_session(memory_session ci)
dgraft_add_session(member_session ci)
dgraft_add_session(snapshot_session ci recorded_put)
dgraft_add_session(flight_session ci)
dgraft_add_session(repair_session ci)
dgraft_add_session(loss_session ci)
dgraft_add_session(sealed_session ci)
dgraft_add_session(status_session ci)
dgraft_add_session(restore_session ci)
dgraft_add_session(admin_session ci list_member)
dgraft_add_session(log_session ci list_member)
dgraft_add_session(owner_session ci other_program)
dgraft_add_session(origin_session ci)
dgraft_add_session(undo_session ci)
dgraft_add_session(failover_session quick)
dgraft_add_session(backup_session ci)
dgraft_add_session(manual_session ci)
dgraft_add_session(help_session ci)
dgraft_add_session(packed_session ci)
dgraft_add_session(differ_session ci odd_raftd)
dgraft_add_session(upgrade_session ci odd_raftd)
dgraft_add_session(versions_session ci list_member)
dgraft_add_session(crash_session ci crashing_program)
dgraft_add_session(kv_session ci kv_user)
dgraft_add_session(lasting_session ci kv_lines)
dgraft_add_session(handover_session ci)
dgraft_add_session(unread_log_session ci)
dgraft_add_session(command_line_session ci list_member)
dgraft_add_session(history_session ci)
dgraft_add_session(leaders_session ci)
dgraft_add_session(service_session ci)
dgraft_add_session(suspect_session ci other_program)

add_executable(example_service ${PROJECT_SOURCE_DIR}/docs/examples/service.c)
dgraft_compile_options(example_service)
target_compile_definitions(example_service PRIVATE _POSIX_C_SOURCE=200809L)
target_link_libraries(example_service PRIVATE dgraft::dgraft)
dgraft_add_test(system/manual_session_own_program TIER ci COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/manual_session.sh"
    $<TARGET_FILE:raftctl> $<TARGET_FILE:raftd> $<TARGET_FILE:example_service>)

dgraft_add_test(system/notify_session TIER ci
    COMMAND "${PROJECT_SOURCE_DIR}/tests/delivery/packages/notify_session.py" $<TARGET_FILE:raftctl>
            $<TARGET_FILE:raftd>)
dgraft_add_test(system/manual_check TIER quick
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/manual_check.py" $<TARGET_FILE:raftctl> $<TARGET_FILE:raftd>)
dgraft_add_test(system/reference_check TIER ci COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/reference_check.py")
dgraft_add_test(system/options_check TIER quick
    COMMAND "${PROJECT_SOURCE_DIR}/tests/checks/options.py" $<TARGET_FILE:raftd>)
if(DGRAFT_BUS)
    foreach(transport bus survey)
        dgraft_add_test(system/transport_session_${transport} TIER ci
            COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/transport_session.sh" $<TARGET_FILE:raftctl> $<TARGET_FILE:raftd>
                    ${transport})
    endforeach()
endif()
dgraft_add_test(system/flood_session TIER ci
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/flood_session.sh" $<TARGET_FILE:raftctl> $<TARGET_FILE:raftd>
            $<TARGET_FILE:flood>
    PROPERTIES RUN_SERIAL ON)

dgraft_long_tests(20 system/lasting_session system/member_session system/transport_session_bus
    system/transport_session_survey)
dgraft_long_tests(12 system/raftd_session system/restore_session system/sealed_session system/status_session
    system/upgrade_session)

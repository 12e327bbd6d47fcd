add_subdirectory(programs)

foreach(script raftctl_misuse raftd_session memory_session member_session snapshot_session flight_session repair_session loss_session sealed_session status_session restore_session
        admin_session log_session owner_session origin_session undo_session failover_session backup_session manual_session help_session packed_session
        differ_session upgrade_session versions_session crash_session kv_session lasting_session handover_session
        unread_log_session command_line_session history_session leaders_session service_session suspect_session)
    if(script STREQUAL snapshot_session)
        set(more $<TARGET_FILE:recorded_put>)
    elseif(script MATCHES "^(admin|log|versions|command_line)_session$")
        set(more $<TARGET_FILE:list_member>)
    elseif(script STREQUAL differ_session OR script STREQUAL upgrade_session)
        set(more $<TARGET_FILE:odd_raftd>)
    elseif(script STREQUAL crash_session)
        set(more $<TARGET_FILE:crashing_program>)
    elseif(script STREQUAL kv_session)
        set(more $<TARGET_FILE:kv_user>)
    elseif(script STREQUAL lasting_session)
        set(more $<TARGET_FILE:kv_lines>)
    elseif(script MATCHES "^(owner|suspect)_session$")
        set(more $<TARGET_FILE:other_program>)
    else()
        set(more)
    endif()
    set(tier ci)
    if(script MATCHES "^(raftd|failover)_session$")
        set(tier quick)
    endif()
    dgraft_add_test(system/${script} TIER ${tier}
        COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/${script}.sh" $<TARGET_FILE:raftctl> $<TARGET_FILE:raftd> ${more})
endforeach()
dgraft_add_test(system/notify_session TIER ci
    COMMAND "${PROJECT_SOURCE_DIR}/tests/delivery/packages/notify_session.py" $<TARGET_FILE:raftctl>
            $<TARGET_FILE:raftd>)
dgraft_add_test(system/manual_check TIER quick
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/manual_check.py" $<TARGET_FILE:raftctl> $<TARGET_FILE:raftd>)
dgraft_add_test(system/reference_check TIER ci
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/reference_check.py" $<TARGET_FILE:raftctl>)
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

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
    add_test(NAME unit/${script} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/${script}.sh" $<TARGET_FILE:raftctl> $<TARGET_FILE:raftd> ${more})
    set_tests_properties(unit/${script} PROPERTIES LABELS unit TIMEOUT ${DGRAFT_HANG_SECONDS}
                         FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")
endforeach()
set_tests_properties(unit/service_session PROPERTIES SKIP_RETURN_CODE 77)
add_test(NAME unit/notify_session COMMAND "${PROJECT_SOURCE_DIR}/tests/delivery/packages/notify_session.py"
         $<TARGET_FILE:raftctl> $<TARGET_FILE:raftd>)
set_tests_properties(unit/notify_session PROPERTIES LABELS unit TIMEOUT ${DGRAFT_HANG_SECONDS})
add_test(NAME unit/manual_check COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/manual_check.py" $<TARGET_FILE:raftctl> $<TARGET_FILE:raftd>)
add_test(NAME unit/reference_check COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/reference_check.py" $<TARGET_FILE:raftctl>)
set_tests_properties(unit/manual_check unit/reference_check PROPERTIES LABELS unit TIMEOUT ${DGRAFT_HANG_SECONDS})
if(DGRAFT_BUS)
    foreach(transport bus survey)
        add_test(NAME unit/transport_session_${transport} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/transport_session.sh"
                 $<TARGET_FILE:raftctl> $<TARGET_FILE:raftd> ${transport})
        set_tests_properties(unit/transport_session_${transport} PROPERTIES LABELS unit TIMEOUT ${DGRAFT_HANG_SECONDS}
                             FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")
    endforeach()
endif()
add_test(NAME unit/flood_session COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/flood_session.sh" $<TARGET_FILE:raftctl> $<TARGET_FILE:raftd>
    $<TARGET_FILE:flood>)
set_tests_properties(unit/flood_session PROPERTIES LABELS unit TIMEOUT ${DGRAFT_HANG_SECONDS} RUN_SERIAL ON
                     FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")

dgraft_long_tests(20 unit/lasting_session unit/member_session unit/transport_session_bus unit/transport_session_survey)
dgraft_long_tests(12 unit/restore_session unit/sealed_session unit/status_session unit/upgrade_session)

# These replace the driver, dgraft_snapshot_write, fsync and load_walk.c, in that order.
dgraft_test_program(kv_fake_driver FILES kv_copies kv_partial kv_service SOURCES ../node/admin/fake_driver.c
                    LINKS dgraft_kv PkgConfig::JANSSON INCLUDES ../node/admin ${DGRAFT_NODE_FOLDERS})
dgraft_test_program(kv_snapshot FILES kv_snapshot LINKS dgraft_kv)
dgraft_test_program(cli_file FILES cli_file LINKS dgraft_cli)
dgraft_test_program(load_end FILES load_end LINKS raftctl_store)

set(raftd "${PROJECT_SOURCE_DIR}/tools/raftd")
dgraft_test_program(tools CASES explore_search
    SOURCES replica_rig.c "${raftd}/raftd_arguments.c" "${raftd}/raftd_cgroups.c" "${raftd}/raftd_figures.c"
            "${raftd}/raftd_memory.c"
    LINKS raftctl_common raftctl_format raftctl_inspect raftctl_log raftctl_status raftctl_store raftctl_verify
          dgraft_bench dgraft_cli dgraft_explore dgraft_http dgraft_kv storage_rig m
    INCLUDES "${raftd}" ${DGRAFT_CORE_FOLDERS} ${DGRAFT_NODE_FOLDERS}
    DEFINES REFERENCE_MD="${PROJECT_SOURCE_DIR}/docs/reference.md")

# Whether `raftctl bench` measures at all: moments, not figures.
dgraft_test_helper(bench_smoke LINKS PkgConfig::JANSSON)
add_dependencies(bench_smoke raftctl)
add_test(NAME bench/cluster COMMAND bench_smoke $<TARGET_FILE:raftctl> --quick --seconds 0.3 --rounds 1 --outstanding 16
    --bytes 128 --floor --dir ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME bench/core COMMAND bench_smoke $<TARGET_FILE:raftctl> --core --quick --seconds 0.1)
add_test(NAME bench/storage COMMAND bench_smoke $<TARGET_FILE:raftctl> --storage --quick --seconds 0.1 --dir ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME bench/sustained COMMAND bench_smoke $<TARGET_FILE:raftctl> --sustained --quick --seconds 2 --rounds 2 --state-mib 2
    --dir ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME bench/replica COMMAND bench_smoke $<TARGET_FILE:raftctl> --replica --quick --seconds 0.2 --outstanding 16 --sealed
    --dir ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME bench/failover COMMAND bench_smoke $<TARGET_FILE:raftctl> --failover --quick --dir ${CMAKE_CURRENT_BINARY_DIR})
# Each second has its line, also in a pipe.
add_test(NAME bench/seconds COMMAND raftctl bench --sustained --quick --seconds 1 --state-mib 1 --dir ${CMAKE_CURRENT_BINARY_DIR})
set_tests_properties(bench/seconds PROPERTIES LABELS bench TIMEOUT ${DGRAFT_HANG_SECONDS} RUN_SERIAL ON PASS_REGULAR_EXPRESSION "max us\n +1 +[0-9]"
                     FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")
if(DGRAFT_BUS)
    add_test(NAME bench/transports COMMAND bench_smoke $<TARGET_FILE:raftctl> --carriers --quick --bytes 1024 --seconds 0.1)
    set_tests_properties(bench/transports PROPERTIES LABELS bench TIMEOUT ${DGRAFT_HANG_SECONDS} RUN_SERIAL ON
                         FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")
endif()
set_tests_properties(bench/cluster bench/core bench/storage bench/sustained bench/replica bench/failover
                     PROPERTIES LABELS bench TIMEOUT ${DGRAFT_HANG_SECONDS} RUN_SERIAL ON
                     FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")
dgraft_test_helper(recorded_put LINKS kv_client)
dgraft_test_helper(other_program LINKS dgraft_kv)
dgraft_test_helper(list_member LINKS dgraft::dgraft)
dgraft_test_helper(odd_raftd LINKS dgraft_kv)
dgraft_test_helper(crashing_program LINKS dgraft::dgraft)
dgraft_test_helper(kv_lines LINKS dgraft::dgraft)
dgraft_test_helper(kv_user LINKS kv_client)
foreach(script raftctl_misuse raftd_session memory_session member_session snapshot_session flight_session repair_session loss_session sealed_session status_session restore_session
        admin_session log_session owner_session origin_session undo_session failover_session backup_session manual_session help_session packed_session
        differ_session upgrade_session versions_session crash_session kv_session lasting_session handover_session
        unread_log_session command_line_session history_session leaders_session service_session)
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
    elseif(script STREQUAL owner_session)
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
set_tests_properties(unit/manual_check PROPERTIES LABELS unit TIMEOUT ${DGRAFT_HANG_SECONDS})
if(DGRAFT_BUS)
    foreach(transport bus survey)
        add_test(NAME unit/transport_session_${transport} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/transport_session.sh"
                 $<TARGET_FILE:raftctl> $<TARGET_FILE:raftd> ${transport})
        set_tests_properties(unit/transport_session_${transport} PROPERTIES LABELS unit TIMEOUT ${DGRAFT_HANG_SECONDS}
                             FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")
    endforeach()
endif()
# Strange datagrams, far more than there are others.
dgraft_test_helper(flood LINKS dgraft::dgraft)
add_test(NAME unit/flood_session COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/flood_session.sh" $<TARGET_FILE:raftctl> $<TARGET_FILE:raftd>
    $<TARGET_FILE:flood>)
set_tests_properties(unit/flood_session PROPERTIES LABELS unit TIMEOUT ${DGRAFT_HANG_SECONDS} RUN_SERIAL ON
                     FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")

# For docs/performance.md: the store's longest steps.
dgraft_test_helper(kv_pauses EXCLUDE_FROM_ALL LINKS dgraft_kv)
# The same: the puts of kv.h, for kv_speed.sh.
dgraft_test_helper(kv_speed EXCLUDE_FROM_ALL LINKS kv_client)

add_library(faulty_host MODULE "${PROJECT_SOURCE_DIR}/tests/system/web/faulty_host.c")
dgraft_compile_options(faulty_host)
target_compile_definitions(faulty_host PRIVATE _GNU_SOURCE)

add_test(NAME unit/http_session COMMAND python3 -B "${PROJECT_SOURCE_DIR}/tests/system/web/http_session.py" $<TARGET_FILE:raftctl>
    $<TARGET_FILE:raftd>)
set_tests_properties(unit/http_session PROPERTIES LABELS unit TIMEOUT ${DGRAFT_HANG_SECONDS}
                     FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")

dgraft_long_tests(20 unit/lasting_session unit/member_session unit/transport_session_bus unit/transport_session_survey)
dgraft_long_tests(12 unit/http_session unit/restore_session unit/sealed_session unit/status_session unit/upgrade_session)

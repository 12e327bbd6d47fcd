# The simulator's own parts, and a slice of what it is for.
dgraft_test_program(sim_findings FILES sim_findings LINKS dgraft::sim dgraft_kv
                    INCLUDES ${DGRAFT_STORAGE_FOLDERS} ${DGRAFT_NODE_FOLDERS})
target_link_options(test_sim_findings PRIVATE -Wl,--wrap=sim_leaders_healed,--wrap=sim_kv_wait)
dgraft_test_program(sim LINKS dgraft::sim INCLUDES ${DGRAFT_STORAGE_FOLDERS} ${DGRAFT_NODE_FOLDERS})

add_test(NAME sim/slice COMMAND dgraft_sim --seeds 40 --slice)
add_test(NAME sim/icmp COMMAND dgraft_sim --seeds 20 --slice --acts icmp)
add_test(NAME sim/forward COMMAND dgraft_sim --seeds 20 --slice --acts forward)
add_test(NAME sim/programs COMMAND dgraft_sim --seeds 12 --slice --acts digest,upgrade,clock)
add_test(NAME sim/stored COMMAND dgraft_sim --seeds 300 --acts stored)
add_test(NAME sim/life COMMAND dgraft_sim --seeds 100 --acts life)
add_test(NAME sim/callers COMMAND dgraft_sim --seeds 60 --slice --acts callers)
add_test(NAME sim/seeds COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/replay_seeds" $<TARGET_FILE:dgraft_sim>
                                "${CMAKE_CURRENT_SOURCE_DIR}/seeds.txt")
set_tests_properties(sim/slice sim/icmp sim/forward sim/programs sim/stored sim/life sim/callers sim/seeds
                     PROPERTIES LABELS sim TIMEOUT ${DGRAFT_HANG_SECONDS}
                     FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")
set_tests_properties(sim/seeds PROPERTIES LABELS searches)

if(TARGET dgraft_sqlite_sim)
    add_test(NAME sim/sqlite COMMAND dgraft_sqlite_sim --seeds 25)
    add_test(NAME sim/sqlite_twice COMMAND dgraft_sqlite_sim --from 26 --seeds 5 --twice)
    add_test(NAME sim/sqlite_futile_checkpoints COMMAND dgraft_sqlite_sim --seed 9202477)
    add_test(NAME sim/sqlite_torn_header COMMAND dgraft_sqlite_sim --seed 9400293)
    add_test(NAME sim/sqlite_no_room_for_a_snapshot COMMAND dgraft_sqlite_sim --seed 9300676)

    add_executable(sqlsim_stall sqlsim_stall.c)
    dgraft_compile_options(sqlsim_stall)
    target_link_libraries(sqlsim_stall PRIVATE sqlite_simulator)
    target_link_options(sqlsim_stall PRIVATE -Wl,--wrap=sqlsim_run_faults,--wrap=sqlsim_history_begin_read)
    add_test(NAME sim/sqlite_stall COMMAND sqlsim_stall)
    add_test(NAME sim/sqlite_stall_and_stale_read COMMAND sqlsim_stall forged)
    set_tests_properties(sim/sqlite_stall PROPERTIES PASS_REGULAR_EXPRESSION "member 1 does not commit")
    set_tests_properties(sim/sqlite_stall_and_stale_read PROPERTIES PASS_REGULAR_EXPRESSION "a read finds transaction")

    set_tests_properties(sim/sqlite sim/sqlite_twice sim/sqlite_futile_checkpoints sim/sqlite_torn_header
                         sim/sqlite_stall sim/sqlite_stall_and_stale_read
                         PROPERTIES LABELS sim TIMEOUT ${DGRAFT_HANG_SECONDS})
endif()

dgraft_long_tests(30 sim/seeds)

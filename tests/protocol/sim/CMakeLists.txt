# The simulator's own parts, and a slice of what it is for.
dgraft_test_program(sim_findings KIND sim FILES sim_findings LINKS dgraft::sim dgraft_kv)
target_link_options(test_sim_findings PRIVATE -Wl,--wrap=sim_leaders_healed,--wrap=sim_kv_wait)
dgraft_test_program(sim KIND sim LINKS dgraft::sim)

dgraft_add_test(sim/slice TIER quick KIND sim COMMAND dgraft_sim --seeds 40 --slice)
dgraft_add_test(sim/icmp TIER quick KIND sim COMMAND dgraft_sim --seeds 20 --slice --acts icmp)
dgraft_add_test(sim/forward TIER quick KIND sim COMMAND dgraft_sim --seeds 20 --slice --acts forward)
dgraft_add_test(sim/programs TIER quick KIND sim COMMAND dgraft_sim --seeds 12 --slice --acts digest,upgrade,clock)
dgraft_add_test(sim/wrong_minority TIER ci KIND sim COMMAND dgraft_sim --seeds 30 --slice --acts skew,revert)
dgraft_add_test(sim/stored TIER ci KIND sim COMMAND dgraft_sim --seeds 300 --acts stored)
dgraft_add_test(sim/space TIER ci KIND sim COMMAND dgraft_sim --seeds 16 --acts space)
dgraft_add_test(sim/space_old_files TIER ci KIND sim COMMAND dgraft_sim --seed 3698 --acts space)
dgraft_add_test(sim/life TIER ci KIND sim COMMAND dgraft_sim --seeds 100 --acts life)
dgraft_add_test(sim/archive TIER ci KIND sim COMMAND dgraft_sim --seeds 20 --acts archive)
dgraft_add_test(sim/feed TIER ci KIND sim COMMAND dgraft_sim --seeds 20 --acts feed)
dgraft_add_test(sim/timers TIER ci KIND sim COMMAND dgraft_sim --seeds 15 --acts timers)
dgraft_add_test(sim/callers TIER ci KIND sim COMMAND dgraft_sim --seeds 60 --slice --acts callers)
dgraft_add_test(sim/callers_late_answer TIER ci KIND sim COMMAND dgraft_sim --seed 75 --slice --acts callers)
dgraft_add_test(sim/callers_retries TIER ci KIND sim COMMAND dgraft_sim --seed 210 --slice --acts callers)
dgraft_add_test(sim/command_lines TIER ci KIND sim
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/command_lines" $<TARGET_FILE:dgraft_sim> $<TARGET_FILE:dgraft_explore>)
dgraft_add_test(sim/seeds TIER search KIND searches LABELS searches
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/replay_seeds" $<TARGET_FILE:dgraft_sim>
            "${CMAKE_CURRENT_SOURCE_DIR}/seeds.txt")

if(TARGET dgraft_sqlite_sim)
    dgraft_add_test(sim/sqlite TIER ci KIND sim COMMAND dgraft_sqlite_sim --seeds 25)
    dgraft_add_test(sim/sqlite_twice TIER ci KIND sim COMMAND dgraft_sqlite_sim --from 26 --seeds 5 --twice)
    dgraft_add_test(sim/sqlite_futile_checkpoints TIER ci KIND sim COMMAND dgraft_sqlite_sim --seed 9202477)
    dgraft_add_test(sim/sqlite_torn_header TIER ci KIND sim COMMAND dgraft_sqlite_sim --seed 9400293)
    dgraft_add_test(sim/sqlite_no_room_for_a_snapshot TIER ci KIND sim COMMAND dgraft_sqlite_sim --seed 9300676)

    add_executable(sqlsim_stall sqlsim_stall.c)
    dgraft_compile_options(sqlsim_stall)
    target_link_libraries(sqlsim_stall PRIVATE sqlite_simulator)
    target_link_options(sqlsim_stall PRIVATE -Wl,--wrap=sqlsim_run_faults,--wrap=sqlsim_history_begin_read)
    dgraft_add_test(sim/sqlite_stall TIER ci KIND sim COMMAND sqlsim_stall
        PROPERTIES PASS_REGULAR_EXPRESSION "member 1 does not commit")
    dgraft_add_test(sim/sqlite_stall_and_stale_read TIER ci KIND sim COMMAND sqlsim_stall forged
        PROPERTIES PASS_REGULAR_EXPRESSION "a read finds transaction")
endif()

dgraft_long_tests(30 sim/seeds)
dgraft_long_tests(15 sim/slice sim/forward sim/icmp sim/sim_volume sim/sim_determinism sim/life sim/callers)

# The simulator: a library, so that tests can run it, and the program dgraft_sim.
add_library(simulator STATIC
    sim_run.c
    acts/sim_acts.c acts/sim_calls.c acts/sim_calls_healed.c acts/sim_calls_operate.c acts/sim_calls_steady.c
    acts/sim_churn.c acts/sim_client_queue.c
    acts/sim_clients.c acts/sim_compare.c acts/sim_copies.c acts/sim_crowd.c acts/sim_durable.c acts/sim_faults.c
    acts/sim_forward.c acts/sim_lag.c acts/sim_leaders.c acts/sim_leases.c acts/sim_leave.c acts/sim_loss.c
    acts/sim_nat.c
    acts/sim_operator.c acts/sim_ports.c acts/sim_recreate.c acts/sim_replica.c acts/sim_rot.c acts/sim_sessions.c
    acts/sim_short.c acts/sim_skew.c acts/sim_stage.c acts/sim_steady.c acts/sim_transfers.c acts/sim_versions.c
    archive/sim_archive.c archive/sim_archive_check.c
    campaign/sim_campaign.c campaign/sim_counts.c campaign/sim_plan.c campaign/sim_replay.c
    campaign/sim_trace.c
    checks/sim_causes.c checks/sim_check.c checks/sim_check_disk.c checks/sim_check_sessions.c
    checks/sim_check_snapshot.c checks/sim_check_versions.c checks/sim_check_wire.c checks/sim_health.c
    checks/sim_linear.c checks/sim_members.c checks/sim_target.c checks/sim_tree.c
    feed/sim_feed.c feed/sim_feed_check.c feed/sim_feed_consumers.c feed/sim_feed_link.c
    host/sim_host.c
    kv/sim_kv.c kv/sim_kv_check.c kv/sim_kv_clients.c kv/sim_kv_locks.c kv/sim_kv_nodes.c kv/sim_kv_operator.c
    kv/sim_kv_steady.c kv/sim_kv_watch.c kv/sim_kv_world.c
    life/sim_callers.c life/sim_callers_balancer.c life/sim_callers_busy.c life/sim_callers_clients.c
    life/sim_callers_costly.c life/sim_callers_overload.c life/sim_callers_program.c life/sim_callers_queue.c
    life/sim_callers_recovery.c life/sim_callers_search.c life/sim_callers_steady.c life/sim_callers_waiting.c
    life/sim_life.c life/sim_life_backup.c life/sim_life_fence.c life/sim_life_member.c life/sim_life_program.c
    life/sim_life_restore.c
    life/sim_life_system.c life/sim_life_world.c
    stored/sim_stored.c stored/sim_stored_calls.c stored/sim_stored_check.c stored/sim_stored_faults.c
    stored/sim_stored_files.c stored/sim_stored_loop.c stored/sim_stored_member.c stored/sim_stored_open.c
    stored/sim_stored_program.c stored/sim_stored_space.c stored/sim_stored_slow.c
    stored/sim_stored_trust.c stored/sim_stored_world.c
    timers/sim_timers.c timers/sim_timers_faults.c timers/sim_timers_program.c
    volume/sim_volume.c volume/sim_volume_faults.c volume/sim_volume_files.c volume/sim_volume_load.c
    volume/sim_volume_scenes.c
    world/sim_machine.c world/sim_node.c world/sim_node_disk.c world/sim_program.c world/sim_snapshots.c)
dgraft_compile_options(simulator)
target_compile_definitions(simulator PRIVATE _GNU_SOURCE)
target_link_libraries(simulator PUBLIC dgraft::testing PkgConfig::DGRAFT_XXHASH PRIVATE dgraft_archiver dgraft_cli dgraft_kv)
add_library(dgraft::sim ALIAS simulator)

add_executable(dgraft_sim campaign/sim_command.c)
dgraft_compile_options(dgraft_sim)
target_compile_definitions(dgraft_sim PRIVATE _GNU_SOURCE)
target_link_libraries(dgraft_sim PRIVATE dgraft::sim dgraft_cli)

# The simulator's own parts, and a slice of what it is for.
dgraft_test_program(sim_findings KIND sim FILES sim_findings LINKS dgraft::sim dgraft_kv)
target_link_options(test_sim_findings PRIVATE -Wl,--wrap=sim_leaders_healed,--wrap=sim_kv_wait)
dgraft_test_program(sim KIND sim SEARCHES sim_determinism sim_flight LINKS dgraft::sim)

# dgraft_add_seeds(NAME TIER OPTION...): fixed seeds, which must meet every target, too.
function(dgraft_add_seeds name tier)
    dgraft_add_test(sim/${name} TIER ${tier} KIND sim COMMAND dgraft_sim ${ARGN})
endfunction()

dgraft_add_seeds(slice_1 quick --seeds 10 --slice)
dgraft_add_seeds(slice_2 ci --from 11 --seeds 10 --slice)
dgraft_add_seeds(slice_3 ci --from 21 --seeds 10 --slice)
dgraft_add_seeds(slice_4 ci --from 31 --seeds 10 --slice)
dgraft_add_seeds(programs quick --seeds 12 --slice --acts digest,upgrade,clock)
dgraft_add_seeds(diverging ci --seeds 30 --slice --acts digest)
dgraft_add_seeds(diverging_long search --from 31 --seeds 500 --acts digest)
dgraft_add_seeds(leases ci --seeds 12 --slice --acts leases,icmp,forward)
dgraft_add_seeds(leases_long search --from 13 --seeds 500 --slice --acts leases,icmp,forward)
dgraft_add_seeds(icmp ci --seeds 20 --slice --acts icmp)
dgraft_add_seeds(forward ci --seeds 20 --slice --acts forward)
dgraft_add_seeds(wrong_minority ci --seeds 30 --slice --acts skew,revert)
dgraft_add_seeds(stored ci --seeds 60 --slice --acts stored)
dgraft_add_seeds(stored_long search --seeds 300 --acts stored)
dgraft_add_seeds(space ci --seeds 16 --acts space)
dgraft_add_seeds(life ci --seeds 40 --slice --acts life)
dgraft_add_seeds(life_long search --seeds 100 --acts life)
dgraft_add_seeds(archive ci --seeds 20 --acts archive)
dgraft_add_seeds(feed ci --seeds 14 --acts feed)
dgraft_add_seeds(feed_long search --from 15 --seeds 100 --acts feed)
dgraft_add_seeds(timers ci --seeds 15 --acts timers)
dgraft_add_seeds(callers ci --seeds 40 --slice --acts callers)
dgraft_add_seeds(callers_long search --from 41 --seeds 420 --slice --acts callers)

dgraft_add_test(sim/command_lines TIER ci KIND sim
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/command_lines" $<TARGET_FILE:dgraft_sim> $<TARGET_FILE:dgraft_explore>)
dgraft_add_test(sim/seeds TIER search KIND searches LABELS searches
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/replay_seeds" $<TARGET_FILE:dgraft_sim>
            "${CMAKE_CURRENT_SOURCE_DIR}/seeds.txt")

dgraft_long_tests(30 sim/seeds sim/callers_long sim/sim_targets sim/stored_long sim/sim_flight)
dgraft_long_tests(15 sim/slice_1 sim/sim_volume sim/callers)

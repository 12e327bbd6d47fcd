# The simulator: a library, so that tests and `raftctl sim` can run it; and that command alone.
add_library(simulator STATIC
    sim_calls.c sim_calls_healed.c sim_calls_operate.c sim_causes.c sim_replica.c
    sim_acts.c sim_campaign.c sim_check.c sim_check_disk.c sim_check_sessions.c sim_check_snapshot.c sim_check_versions.c sim_check_wire.c sim_churn.c sim_clients.c sim_command.c sim_compare.c sim_copies.c sim_counts.c sim_disk.c sim_disk_crash.c sim_durable.c sim_loss.c
    sim_faults.c sim_forward.c sim_linear.c sim_machine.c sim_members.c sim_nat.c sim_network.c sim_node.c sim_operator.c sim_plan.c sim_ports.c sim_program.c sim_queue.c sim_random.c sim_recreate.c sim_replay.c sim_rot.c sim_run.c sim_sessions.c sim_short.c sim_snapshots.c
    sim_kv.c sim_kv_check.c sim_kv_clients.c sim_kv_nodes.c sim_kv_operator.c sim_kv_world.c
    sim_crowd.c sim_health.c sim_lag.c sim_leaders.c sim_leave.c sim_stage.c
    sim_trace.c sim_transfers.c sim_tree.c sim_versions.c)
dgraft_compile_options(simulator)
target_compile_definitions(simulator PRIVATE _GNU_SOURCE)
# The checker reads what reached a disk with storage's own decoders of batches and slots.
target_include_directories(simulator PUBLIC "${CMAKE_CURRENT_SOURCE_DIR}" PRIVATE ${DGRAFT_STORAGE_FOLDERS})
# The act "calls" hosts a replica in place of a node.
dgraft_uses_private(simulator PRIVATE admin driver/private metrics state
                    replica replica/base replica/bootstrap replica/calls replica/operate)
target_link_libraries(simulator PUBLIC dgraft::node PkgConfig::DGRAFT_XXHASH PRIVATE dgraft_cli dgraft_kv)
add_library(dgraft::sim ALIAS simulator)

add_executable(dgraft_sim main.c)
dgraft_compile_options(dgraft_sim)
target_compile_definitions(dgraft_sim PRIVATE _GNU_SOURCE)
target_link_libraries(dgraft_sim PRIVATE dgraft::sim)

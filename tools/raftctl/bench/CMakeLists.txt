# `raftctl bench`: a library, so that its parts can be tested.
if(DGRAFT_BUS)
    set(DGRAFT_BENCH_NNG transports/bench_end_nng.c)
    set(DGRAFT_BENCH_NNG_LINKS nng::nng)
else()
    set(DGRAFT_BENCH_NNG transports/bench_end_absent.c)
    set(DGRAFT_BENCH_NNG_LINKS)
endif()
add_library(dgraft_bench STATIC
    bench_arguments.c bench_command.c
    cluster/bench_cluster.c cluster/bench_floor.c cluster/bench_floor_follower.c cluster/bench_floor_leader.c
    cluster/bench_hold.c cluster/bench_machine.c cluster/bench_node.c cluster/bench_report.c cluster/bench_sustained.c
    cluster/bench_sustained_report.c
    core/bench_core.c
    processes/bench_child.c processes/bench_cpu.c processes/bench_histogram.c processes/bench_meter.c
    processes/bench_process.c
    replica/bench_failover.c replica/bench_member.c replica/bench_replica.c replica/bench_replica_report.c
    storage/bench_append.c storage/bench_open.c storage/bench_records.c storage/bench_storage_report.c
    transports/bench_end.c transports/bench_transports.c transports/bench_transports_report.c ${DGRAFT_BENCH_NNG})
dgraft_compile_options(dgraft_bench)
target_compile_definitions(dgraft_bench PRIVATE _GNU_SOURCE)
target_link_libraries(dgraft_bench PUBLIC dgraft::dgraft PRIVATE dgraft_cli PkgConfig::DGRAFT_JANSSON ${DGRAFT_BENCH_NNG_LINKS})

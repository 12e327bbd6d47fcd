# `raftctl bench`: a library, so that its parts can be tested.
if(DGRAFT_BUS)
    set(DGRAFT_BENCH_NNG bench_end_nng.c)
    set(DGRAFT_BENCH_NNG_LINKS nng::nng)
else()
    set(DGRAFT_BENCH_NNG bench_end_absent.c)
    set(DGRAFT_BENCH_NNG_LINKS)
endif()
add_library(dgraft_bench STATIC
    bench_append.c bench_arguments.c bench_transports.c bench_transports_report.c bench_child.c bench_cluster.c bench_command.c bench_core.c bench_end.c ${DGRAFT_BENCH_NNG} bench_failover.c bench_floor.c bench_floor_follower.c bench_floor_leader.c
    bench_histogram.c bench_hold.c bench_machine.c bench_member.c bench_meter.c bench_node.c bench_open.c bench_process.c bench_records.c bench_replica.c bench_replica_report.c bench_report.c bench_storage_report.c bench_sustained.c bench_sustained_report.c)
dgraft_compile_options(dgraft_bench)
target_compile_definitions(dgraft_bench PRIVATE _GNU_SOURCE)
target_include_directories(dgraft_bench PUBLIC "${CMAKE_CURRENT_SOURCE_DIR}")
target_link_libraries(dgraft_bench PUBLIC dgraft::dgraft PRIVATE dgraft_cli PkgConfig::DGRAFT_JANSSON ${DGRAFT_BENCH_NNG_LINKS})

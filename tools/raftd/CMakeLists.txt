add_executable(raftd raftd.c raftd_arguments.c raftd_cgroups.c raftd_figures.c raftd_log.c
    raftd_memory.c raftd_metrics.c raftd_notify.c raftd_output.c raftd_signals.c)
dgraft_compile_options(raftd)
target_compile_definitions(raftd PRIVATE _GNU_SOURCE)
target_link_libraries(raftd PRIVATE dgraft_http dgraft_kv dgraft_cli dgraft::dgraft)

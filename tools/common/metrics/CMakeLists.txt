# Fetches and merges the members' metrics, and finds the slowest stage by them: for raftctl and the HTTP server.
add_library(dgraft_cluster_metrics STATIC metrics_fetch.c metrics_merge.c slow_figures.c slow_judge.c slow_report.c)
dgraft_compile_options(dgraft_cluster_metrics)
target_compile_definitions(dgraft_cluster_metrics PRIVATE _GNU_SOURCE)
target_link_libraries(dgraft_cluster_metrics PUBLIC dgraft_status)

# How raftctl and dgraft-sqlite describe the point that --to has chosen.
add_library(dgraft_point STATIC point_report.c)
dgraft_compile_options(dgraft_point)
target_compile_definitions(dgraft_point PRIVATE _GNU_SOURCE)
target_link_libraries(dgraft_point PUBLIC dgraft::dgraft PRIVATE dgraft_cli)

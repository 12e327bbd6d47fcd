# `raftctl explore`: a library, so that its parts can be tested.
add_library(dgraft_explore STATIC
    explore.c explore_canon.c explore_cascade.c explore_command.c explore_event.c explore_guard.c explore_history.c explore_host.c
    explore_members.c explore_memory.c explore_moves.c explore_moves_members.c explore_nodes.c explore_pool.c explore_print.c explore_queue.c explore_search.c explore_start.c
    explore_state.c explore_transcript.c explore_visited.c)
dgraft_compile_options(dgraft_explore)
target_compile_definitions(dgraft_explore PRIVATE _GNU_SOURCE)
target_link_libraries(dgraft_explore PUBLIC dgraft::core PRIVATE dgraft_cli PkgConfig::DGRAFT_XXHASH)

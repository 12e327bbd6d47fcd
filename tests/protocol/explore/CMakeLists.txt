# The explorer: a library, so that its parts can be tested, and the program dgraft_explore.
add_library(explorer STATIC
    explore.c explore_canon.c explore_cascade.c explore_event.c explore_guard.c explore_history.c explore_host.c
    explore_members.c explore_memory.c explore_moves.c explore_moves_members.c explore_nodes.c explore_pool.c explore_print.c explore_queue.c explore_search.c explore_start.c
    explore_state.c explore_transcript.c explore_visited.c)
dgraft_compile_options(explorer)
target_compile_definitions(explorer PRIVATE _GNU_SOURCE)
target_link_libraries(explorer PUBLIC dgraft::core PRIVATE dgraft_cli PkgConfig::DGRAFT_XXHASH)

add_executable(dgraft_explore explore_command.c)
dgraft_compile_options(dgraft_explore)
target_compile_definitions(dgraft_explore PRIVATE _GNU_SOURCE)
target_link_libraries(dgraft_explore PRIVATE explorer dgraft_cli)

dgraft_test_program(explorer FOLDER tests SLOWER explore_canon CASES explore_search LINKS explorer)

# Small bounds, to the end; tests/run explore does the large ones.
dgraft_add_test(explore/small TIER search KIND searches LABELS searches
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run" $<TARGET_FILE:dgraft_explore> --small)

dgraft_long_tests(20 explore/small)

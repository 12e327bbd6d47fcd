# The feed of changes with real processes.
if(CMAKE_CROSSCOMPILING)
    return()
endif()
add_executable(feed_publisher publisher.c)
dgraft_compile_options(feed_publisher)
target_compile_definitions(feed_publisher PRIVATE _GNU_SOURCE)
target_link_libraries(feed_publisher PRIVATE dgraft::dgraft)
dgraft_add_test(feed/cases TIER ci KIND unit NEEDS raftctl raftd feed_publisher
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/test_feed.py" -v PROPERTIES ENVIRONMENT "DGRAFT_BUILD=${PROJECT_BINARY_DIR}")

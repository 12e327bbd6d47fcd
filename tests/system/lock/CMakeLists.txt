set(programs $<TARGET_FILE:raftctl> $<TARGET_FILE:raftd>)
dgraft_add_test(system/lock_session TIER ci COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/lock_session.sh" ${programs})
dgraft_add_test(system/lock_count_session TIER system
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/lock_count_session.sh" ${programs})

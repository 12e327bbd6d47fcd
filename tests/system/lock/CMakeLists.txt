set(programs $<TARGET_FILE:raftctl> $<TARGET_FILE:raftd>)
dgraft_add_test(system/lock_session TIER ci COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/lock_session.sh" ${programs})
dgraft_add_test(system/lock_count_session TIER system
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/lock_count_session.sh" ${programs})

if(NOT CMAKE_CROSSCOMPILING)
    set(built PROPERTIES ENVIRONMENT "DGRAFT_BUILD=${PROJECT_BINARY_DIR}")
    dgraft_add_test(system/lock_jobs TIER ci NEEDS raftctl raftd
        COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/test_jobs.py" -v ${built})
    dgraft_add_test(system/lock_postgres TIER system NEEDS raftctl raftd
        COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/postgres.py" -v ${built})
endif()

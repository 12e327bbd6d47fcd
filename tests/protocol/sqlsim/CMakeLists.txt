# The simulator of replicated SQLite (sqlsim.h). It links the extension's own objects, except for those that serve
# guests. Other types of build may give the system's functions other names, and ThreadSanitizer does not know coroutines.
if(NOT TARGET dgraft_sqlite OR NOT CMAKE_BUILD_TYPE STREQUAL "Debug" OR CMAKE_CROSSCOMPILING
   OR DGRAFT_SANITIZE MATCHES "thread")
    return()
endif()
dgraft_find_sqlite(REQUIRED)

set(objects "$<TARGET_OBJECTS:sql_state>"
    "$<FILTER:$<TARGET_OBJECTS:sql_member>,EXCLUDE,/sql_(claim|guest|host|socket)[.]>"
    "$<FILTER:$<TARGET_OBJECTS:dgraft_sqlite>,INCLUDE,/vfs/sql_>")
add_custom_command(OUTPUT extension.o
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/isolate" "${CMAKE_LINKER}" "${CMAKE_NM}" "${CMAKE_OBJCOPY}" extension.o ${objects}
    DEPENDS isolate dgraft_sqlite ${objects} COMMAND_EXPAND_LISTS VERBATIM)

add_library(sqlite_simulator STATIC sqlsim_ahead.c sqlsim_calls.c sqlsim_clients.c sqlsim_faults.c
    sqlsim_files.c sqlsim_history.c sqlsim_log.c sqlsim_plain.c sqlsim_process.c sqlsim_replica.c sqlsim_run.c
    sqlsim_threads.c extension.o)
dgraft_compile_options(sqlite_simulator)
target_compile_definitions(sqlite_simulator PUBLIC _GNU_SOURCE)
target_include_directories(sqlite_simulator PRIVATE "${PROJECT_SOURCE_DIR}/tools/sqlite/include")
target_include_directories(sqlite_simulator SYSTEM PRIVATE "${DGRAFT_UTHASH}")
target_link_libraries(sqlite_simulator PUBLIC dgraft::sim dgraft_cli SQLite3::SQLite3)
target_link_options(sqlite_simulator INTERFACE LINKER:--as-needed)

add_executable(dgraft_sqlite_sim sqlsim_main.c)
dgraft_compile_options(dgraft_sqlite_sim)
target_link_libraries(dgraft_sqlite_sim PRIVATE sqlite_simulator)

dgraft_add_test(sim/sqlite TIER ci KIND sim COMMAND dgraft_sqlite_sim --seeds 25)
dgraft_add_test(sim/sqlite_twice TIER ci KIND sim COMMAND dgraft_sqlite_sim --from 26 --seeds 5 --twice)

add_executable(sqlsim_stall sqlsim_stall.c)
dgraft_compile_options(sqlsim_stall)
target_link_libraries(sqlsim_stall PRIVATE sqlite_simulator)
target_link_options(sqlsim_stall PRIVATE -Wl,--wrap=sqlsim_run_faults,--wrap=sqlsim_history_begin_read)
dgraft_add_test(sim/sqlite_stall TIER ci KIND sim COMMAND sqlsim_stall
    PROPERTIES PASS_REGULAR_EXPRESSION "member 1 does not commit")
dgraft_add_test(sim/sqlite_stall_and_stale_read TIER ci KIND sim COMMAND sqlsim_stall forged
    PROPERTIES PASS_REGULAR_EXPRESSION "a read finds transaction")

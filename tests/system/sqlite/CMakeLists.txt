# Replicated SQLite. tests/system/sqlite/long runs the tests that take minutes.
if(CMAKE_CROSSCOMPILING)
    return()
endif()
find_package(SQLite3 REQUIRED)

dgraft_test_helper(sqlite_threads LINKS harness dgraft_sqlite SQLite::SQLite3 temp_directory Threads::Threads)
target_include_directories(sqlite_threads PRIVATE "${PROJECT_SOURCE_DIR}/node/include")
target_compile_definitions(sqlite_threads PRIVATE $<$<BOOL:${DGRAFT_SHARED}>:HAS_REPLICA_H>)
add_dependencies(threads_programs sqlite_threads)
add_test(NAME threads/sqlite COMMAND sqlite_threads)
set_tests_properties(threads/sqlite PROPERTIES LABELS threads TIMEOUT ${DGRAFT_HANG_SECONDS}
                     FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}|ThreadSanitizer")

dgraft_test_helper(sqlite_signals LINKS harness sql_member)
add_test(NAME sqlite/signals COMMAND sqlite_signals)
dgraft_test_helper(sqlite_card_sync LINKS harness sql_member temp_directory)
add_test(NAME sqlite/card_sync COMMAND sqlite_card_sync)
dgraft_test_helper(sqlite_shim LINKS harness dgraft_sqlite SQLite::SQLite3 temp_directory)
add_test(NAME sqlite/shim COMMAND sqlite_shim)
set_tests_properties(sqlite/signals sqlite/card_sync sqlite/shim PROPERTIES LABELS unit
                     TIMEOUT ${DGRAFT_HANG_SECONDS} FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")

# Debian's Python can load extensions, unlike many others. It cannot load one that has sanitizers.
if(NOT DGRAFT_SANITIZE)
    foreach(preloaded stopped_log_time fast_watcher hindered_writes held_start killed_midway wrong_digest
                      failing_call)
        add_library(${preloaded} MODULE preloaded/${preloaded}.c)
        dgraft_compile_options(${preloaded})
        target_compile_definitions(${preloaded} PRIVATE _GNU_SOURCE)
    endforeach()
    target_include_directories(wrong_digest PRIVATE "${PROJECT_SOURCE_DIR}/tools/sqlite/state")
    find_program(DGRAFT_SYSTEM_PYTHON python3 HINTS /usr/bin)
    foreach(name bank members outcomes waits disks tool scripts processes pager codes lost stale cards readme
                 getting_in import serve guide surroundings)
        add_test(NAME sqlite/${name} COMMAND ${DGRAFT_SYSTEM_PYTHON} -B -m unittest -v test_${name}
                 WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}")
        set_tests_properties(sqlite/${name} PROPERTIES LABELS sqlite TIMEOUT ${DGRAFT_HANG_SECONDS}
                             ENVIRONMENT "DGRAFT_BUILD=${PROJECT_BINARY_DIR}")
    endforeach()
    add_test(NAME sqlite/no_room COMMAND ${DGRAFT_SYSTEM_PYTHON} -B "${CMAKE_CURRENT_SOURCE_DIR}/test_no_room.py" -v)
    set_tests_properties(sqlite/no_room PROPERTIES LABELS sqlite TIMEOUT ${DGRAFT_HANG_SECONDS} SKIP_RETURN_CODE 77
                         ENVIRONMENT "DGRAFT_BUILD=${PROJECT_BINARY_DIR}")
    dgraft_long_tests(60 sqlite/no_room sqlite/lost)
    dgraft_long_tests(30 sqlite/serve sqlite/import sqlite/members sqlite/waits)
    set_tests_properties(sqlite/readme sqlite/guide PROPERTIES LABELS unit) # short enough for the usual kinds
endif()

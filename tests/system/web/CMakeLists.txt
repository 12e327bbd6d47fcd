add_library(faulty_host MODULE faulty_host.c)
dgraft_compile_options(faulty_host)
target_compile_definitions(faulty_host PRIVATE _GNU_SOURCE)
# A node has the sanitizers' runtime linked in, and refuses to load a second one.
target_compile_options(faulty_host PRIVATE -fno-sanitize=all)
target_link_options(faulty_host PRIVATE -fno-sanitize=all)

add_test(NAME unit/http_session COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/http_session.py" $<TARGET_FILE:raftctl>
    $<TARGET_FILE:raftd>)
set_tests_properties(unit/http_session PROPERTIES LABELS unit TIMEOUT ${DGRAFT_HANG_SECONDS}
                     FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")
dgraft_long_tests(12 unit/http_session)

add_library(faulty_host MODULE faulty_host.c)
dgraft_compile_options(faulty_host)
target_compile_definitions(faulty_host PRIVATE _GNU_SOURCE)
# A node has the sanitizers' runtime linked in, and refuses to load a second one.
target_compile_options(faulty_host PRIVATE -fno-sanitize=all)
target_link_options(faulty_host PRIVATE -fno-sanitize=all)

dgraft_add_test(system/http_session TIER ci
    COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/http_session.py" $<TARGET_FILE:raftctl> $<TARGET_FILE:raftd>)
dgraft_long_tests(12 system/http_session)

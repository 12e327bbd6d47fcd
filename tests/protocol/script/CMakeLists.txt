# Transcripts of whole clusters, and the program that runs them.
add_executable(dgraft_script
    script_check.c script_cluster.c script_command.c script_damage.c script_disk.c script_faults.c script_file.c script_judge.c script_main.c
    script_network.c script_print.c script_print_action.c script_text.c script_time.c script_work.c)
dgraft_compile_options(dgraft_script)
target_compile_definitions(dgraft_script PRIVATE _GNU_SOURCE)
target_link_libraries(dgraft_script PRIVATE dgraft::core dgraft::wire)

file(GLOB transcripts CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*.txt")
list(FILTER transcripts EXCLUDE REGEX CMakeLists.txt)
foreach(transcript ${transcripts})
    get_filename_component(name "${transcript}" NAME)
    string(REGEX REPLACE "[.]txt$" "" name "${name}")
    add_test(NAME script/${name} COMMAND dgraft_script "${transcript}")
    set_tests_properties(script/${name} PROPERTIES LABELS script TIMEOUT ${DGRAFT_HANG_SECONDS}
                         FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")
endforeach()
add_test(NAME script/table COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/table")
add_test(NAME script/refuses COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/refuses" $<TARGET_FILE:dgraft_script>)
set_tests_properties(script/table script/refuses PROPERTIES LABELS script TIMEOUT ${DGRAFT_HANG_SECONDS})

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
    dgraft_add_test(script/${name} TIER quick KIND script COMMAND dgraft_script "${transcript}")
endforeach()
dgraft_add_test(script/table TIER ci KIND script COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/table")
dgraft_add_test(script/refuses TIER ci KIND script
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/refuses" $<TARGET_FILE:dgraft_script>)

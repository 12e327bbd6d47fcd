# dgraft_test_program(NAME ...): the Criterion program test_NAME. It takes every test_FILE.c of its folder that no
# earlier program has taken. ctest runs each file as unit/FILE, or in tests/protocol/sim as sim/FILE.
#   FOLDER name      a subfolder instead of the current folder; it is also a label
#   FILES file...    only these: they replace functions that the folder's other tests need
#   CASES file...    the sanitizers see fewer of their cases (EVERY), so they have to run without them as well
#   SEARCHES file... long searches, which belong to that slower kind of tests/run
#   SPLIT file word  the file's tests whose names begin with the word run apart, as the cases unit/FILE_WORD
#   SOURCES, LINKS, INCLUDES, DEFINES: what the program needs besides
function(dgraft_test_program name)
    cmake_parse_arguments(TEST "" "FOLDER" "FILES;CASES;SEARCHES;SPLIT;SOURCES;LINKS;INCLUDES;DEFINES" ${ARGN})
    set(program test_${name})
    get_filename_component(folder "./${TEST_FOLDER}" ABSOLUTE)
    if(TEST_FILES)
        list(TRANSFORM TEST_FILES REPLACE ".+" "${folder}/test_\\0.c" OUTPUT_VARIABLE paths)
    else()
        file(GLOB paths CONFIGURE_DEPENDS "${folder}/test_*.c")
        get_property(taken GLOBAL PROPERTY DGRAFT_TAKEN_TESTS)
        list(REMOVE_ITEM paths ${taken})
    endif()
    set_property(GLOBAL APPEND PROPERTY DGRAFT_TAKEN_TESTS ${paths})

    add_executable(${program} ${paths} ${TEST_SOURCES})
    dgraft_compile_options(${program})
    target_compile_definitions(${program} PRIVATE _GNU_SOURCE ${DGRAFT_EVERY} ${TEST_DEFINES})
    target_include_directories(${program} PRIVATE ${TEST_INCLUDES})
    # Criterion's library has a main function too, so ours is linked as an object.
    target_link_libraries(${program} PRIVATE test_main ${DGRAFT_CRITERION} ${TEST_LINKS} temp_directory dgraft_criterion)

    list(POP_FRONT TEST_SPLIT split_file word)
    foreach(path IN LISTS paths)
        string(REGEX REPLACE ".*/test_(.+)\\.c$" "\\1" file "${path}")
        set_property(GLOBAL APPEND_STRING PROPERTY DGRAFT_TEST_PROGRAMS "${file} $<TARGET_FILE:${program}>\n")
        set(run ${program} --file test_${file}.c --verbose --timeout ${DGRAFT_HANG_SECONDS})
        set(labels unit ${TEST_FOLDER})
        if(folder MATCHES "/tests/protocol/sim$")
            dgraft_test_entry(sim/${file} sim ${run})
        elseif(file IN_LIST TEST_CASES)
            dgraft_test_entry(unit/${file} "${labels};cases" ${run})
            list(REMOVE_ITEM TEST_CASES ${file})
        elseif(file IN_LIST TEST_SEARCHES)
            dgraft_test_entry(unit/${file} "${labels};searches" ${run})
            list(REMOVE_ITEM TEST_SEARCHES ${file})
        elseif(file STREQUAL "${split_file}")
            dgraft_test_entry(unit/${file} "${labels}" ${run} --filter "*/!(${word}*)")
            dgraft_test_entry(unit/${file}_${word} "${labels};cases" ${run} --filter "*/${word}*")
            # Each reports the other's tests as disabled.
            set_tests_properties(unit/${file} unit/${file}_${word} PROPERTIES
                                 FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}|: Test was skipped|Tested: 0 ")
        else()
            dgraft_test_entry(unit/${file} "${labels}" ${run})
            # Criterion's macros take twice as long to compile with optimization, and these tests spend their time elsewhere.
            set_property(SOURCE "${path}" APPEND PROPERTY COMPILE_OPTIONS $<$<CONFIG:Debug>:-O0>)
        endif()
    endforeach()
    if(TEST_CASES OR TEST_SEARCHES)
        message(FATAL_ERROR "${program} has no file for ${TEST_CASES} ${TEST_SEARCHES}")
    endif()
endfunction()

function(dgraft_test_entry name labels) # and the command
    add_test(NAME ${name} COMMAND ${ARGN})
    set_tests_properties(${name} PROPERTIES LABELS "${labels}" TIMEOUT ${DGRAFT_HANG_SECONDS}
                         FAIL_REGULAR_EXPRESSION "${DGRAFT_CRITERION_WORDS}")
endfunction()

# dgraft_omit_tests(FILE...): this configuration lacks what these files test.
function(dgraft_omit_tests)
    list(TRANSFORM ARGN REPLACE ".+" "${CMAKE_CURRENT_SOURCE_DIR}/test_\\0.c" OUTPUT_VARIABLE paths)
    set_property(GLOBAL APPEND PROPERTY DGRAFT_TAKEN_TESTS ${paths})
endfunction()

# Refuses a test file that no program has taken. Writes programs.txt, which names each file's program.
function(dgraft_finish_test_programs)
    file(GLOB_RECURSE paths CONFIGURE_DEPENDS unit/test_*.c protocol/test_*.c)
    get_property(taken GLOBAL PROPERTY DGRAFT_TAKEN_TESTS)
    list(REMOVE_ITEM paths ${taken})
    if(paths)
        message(FATAL_ERROR "no program runs ${paths}; move the file, or call dgraft_test_program for its folder")
    endif()
    get_property(programs GLOBAL PROPERTY DGRAFT_TEST_PROGRAMS)
    file(GENERATE OUTPUT programs.txt CONTENT "${programs}")
endfunction()

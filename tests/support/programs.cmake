# dgraft_find_tests(VARIABLE FOLDER FILE...): sets VARIABLE to the path of each test_FILE.c, in or below FOLDER.
function(dgraft_find_tests variable folder)
    set(paths "")
    foreach(file IN LISTS ARGN)
        file(GLOB_RECURSE found "${folder}/test_${file}.c")
        if(NOT found)
            message(FATAL_ERROR "there is no test_${file}.c in or below ${folder}")
        endif()
        list(APPEND paths ${found})
    endforeach()
    set(${variable} ${paths} PARENT_SCOPE)
endfunction()

# dgraft_test_program(NAME ...): the Criterion program test_NAME. It takes every test_FILE.c in or below its folder that
# no earlier program has taken. ctest runs each file as unit/FILE, in the tier `quick` unless an option says otherwise.
# A file in a subfolder also has the label unit/SUBFOLDER.
#   KIND kind        another kind than `unit`; the files of `sim` run as sim/FILE, in the tier `ci`
#   FOLDER name      a subfolder instead of the current folder; it is also a label
#   FILES file...    only these: they replace functions that the folder's other tests need
#   SLOWER file...   these take seconds, so they are in the tier `ci`
#   CASES file...    the sanitizers see fewer of their cases (EVERY), and the tier `search` runs all
#   SEARCHES file... long searches, for the tier `search`
#   SPLIT file word  the file's tests whose names begin with the word run apart, as the cases unit/FILE_WORD; the others
#                    are in the tier `ci`
#   SOURCES, LINKS, DEFINES: what the program needs besides
function(dgraft_test_program name)
    cmake_parse_arguments(TEST "" "FOLDER;KIND" "FILES;SLOWER;CASES;SEARCHES;SPLIT;SOURCES;LINKS;DEFINES" ${ARGN})
    set(program test_${name})
    get_filename_component(folder "./${TEST_FOLDER}" ABSOLUTE)
    if(TEST_FILES)
        dgraft_find_tests(paths "${folder}" ${TEST_FILES})
    else()
        file(GLOB_RECURSE paths CONFIGURE_DEPENDS "${folder}/test_*.c")
        get_property(taken GLOBAL PROPERTY DGRAFT_TAKEN_TESTS)
        list(REMOVE_ITEM paths ${taken})
    endif()
    set_property(GLOBAL APPEND PROPERTY DGRAFT_TAKEN_TESTS ${paths})

    add_executable(${program} ${paths} ${TEST_SOURCES})
    dgraft_compile_options(${program})
    target_compile_definitions(${program} PRIVATE _GNU_SOURCE ${DGRAFT_EVERY} ${TEST_DEFINES})
    # Criterion's library has a main function too, so ours is linked as an object.
    target_link_libraries(${program} PRIVATE test_main ${DGRAFT_CRITERION} ${TEST_LINKS} temp_directory dgraft_criterion)
    if(NOT TEST_KIND STREQUAL "sim")
        dgraft_add_to_group(unit_programs ${program})
    endif()

    # Criterion exits with 0 after tests that were disabled, or skipped without a reason, so its output has to fail it.
    set(whole PROPERTIES FAIL_REGULAR_EXPRESSION ": Test is disabled|: Test was skipped")
    # Each part of a file reports the other's tests as disabled.
    set(part PROPERTIES FAIL_REGULAR_EXPRESSION ": Test was skipped|Tested: 0 ")
    list(POP_FRONT TEST_SPLIT split_file word)
    foreach(path IN LISTS paths)
        set(labels LABELS criterion unit ${TEST_FOLDER})
        cmake_path(GET path PARENT_PATH parent)
        file(RELATIVE_PATH subfolder "${folder}" "${parent}")
        if(subfolder)
            list(APPEND labels unit/${subfolder}) # a bare name, such as sqlite, may be the label of other tests
        endif()

        string(REGEX REPLACE ".*/test_(.+)\\.c$" "\\1" file "${path}")
        set_property(GLOBAL APPEND_STRING PROPERTY DGRAFT_TEST_PROGRAMS "${file} $<TARGET_FILE:${program}>\n")
        set(run COMMAND ${program} --file test_${file}.c --verbose --timeout ${DGRAFT_HANG_SECONDS})
        if(TEST_KIND STREQUAL "sim" AND file IN_LIST TEST_SEARCHES)
            dgraft_add_test(sim/${file} TIER search KIND sim LABELS criterion sim ${run} ${whole})
            list(REMOVE_ITEM TEST_SEARCHES ${file})
        elseif(TEST_KIND STREQUAL "sim")
            dgraft_add_test(sim/${file} TIER ci KIND sim LABELS criterion sim ${run} ${whole})
        elseif(file IN_LIST TEST_CASES)
            dgraft_add_test(unit/${file} TIER search KIND cases ${labels} cases ${run} ${whole})
            list(REMOVE_ITEM TEST_CASES ${file})
        elseif(file IN_LIST TEST_SEARCHES)
            dgraft_add_test(unit/${file} TIER search KIND searches ${labels} searches ${run} ${whole})
            list(REMOVE_ITEM TEST_SEARCHES ${file})
        elseif(file STREQUAL "${split_file}")
            dgraft_add_test(unit/${file} TIER ci ${labels} ${run} --filter "*/!(${word}*)" ${part})
            dgraft_add_test(unit/${file}_${word} TIER search KIND cases ${labels} cases ${run} --filter "*/${word}*" ${part})
        else()
            set(tier quick)
            if(file IN_LIST TEST_SLOWER)
                set(tier ci)
                list(REMOVE_ITEM TEST_SLOWER ${file})
            endif()
            dgraft_add_test(unit/${file} TIER ${tier} KIND ${TEST_KIND} ${labels} ${run} ${whole})
            # Criterion's macros take twice as long to compile with optimization, and these tests spend their time elsewhere.
            set_property(SOURCE "${path}" APPEND PROPERTY COMPILE_OPTIONS $<$<CONFIG:Debug>:-O0>)
        endif()
    endforeach()
    if(TEST_SLOWER OR TEST_CASES OR TEST_SEARCHES)
        message(FATAL_ERROR "${program} has no file for ${TEST_SLOWER} ${TEST_CASES} ${TEST_SEARCHES}")
    endif()
endfunction()

# dgraft_omit_tests(FILE...): this configuration lacks what these files test.
function(dgraft_omit_tests)
    dgraft_find_tests(paths "${CMAKE_CURRENT_SOURCE_DIR}" ${ARGN})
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

# Declares the entries of ctest. Each has a tier, which says when it runs, and a kind, by which tests/run selects it.
# docs/testing.md describes the tiers, and CMakePresets.json has their presets.
set(DGRAFT_TIERS quick ci search sanitize deliver system extra)

# A test that leaks may still exit with 0, so a sanitizer's report in its output fails it.
set(DGRAFT_SANITIZER_WORDS "LeakSanitizer|AddressSanitizer|ThreadSanitizer|runtime error:")

# The environment of a test that closes busy connections of nng. nng 1.5.2 loses a message when a connection closes
# while one of its threads hands it to another. So the leak checker ignores what nng allocated; a datagram that dgraft
# forgets shows all the same, by the buffer around it.
set(DGRAFT_NNG_LEAKS "LSAN_OPTIONS=suppressions=${CMAKE_CURRENT_LIST_DIR}/nng.supp:print_suppressions=0")

# A timeout only catches a hang, so it is far beyond what the longest test takes on a busy machine.
set(DGRAFT_HANG_SECONDS 1200)
set(DGRAFT_LONG_HANG_SECONDS 10800)

# dgraft_add_test(NAME TIER tier COMMAND word... [OPTION...]): one entry. It skips itself by printing the reason and
# exiting with 77.
#   KIND kind          `unit` by default; it becomes the label kind:KIND
#   LABELS label...    its subjects, for `ctest -L`; by default, NAME up to the slash, but `unit` for system/...
#   NEEDS target...    what it runs, besides the targets that COMMAND names
#   PROPERTIES ...     more properties of the test, such as RUN_SERIAL ON
#   SCRIPT             it runs at the top of the tree, and only with `ctest -C scripts`: see tests/scripts.cmake
# The targets tier_TIER and kind_KIND build what their entries need.
function(dgraft_add_test name)
    cmake_parse_arguments(PARSE_ARGV 1 ENTRY "SCRIPT" "TIER;KIND" "COMMAND;LABELS;NEEDS;PROPERTIES")
    if(NOT ENTRY_TIER IN_LIST DGRAFT_TIERS)
        list(JOIN DGRAFT_TIERS ", " tiers)
        message(FATAL_ERROR "the test ${name} has no tier; give it TIER and one of ${tiers}")
    endif()
    if(ENTRY_UNPARSED_ARGUMENTS)
        message(FATAL_ERROR "the test ${name} has unknown arguments: ${ENTRY_UNPARSED_ARGUMENTS}")
    endif()
    if(NOT ENTRY_KIND)
        set(ENTRY_KIND unit)
    endif()
    if(NOT ENTRY_LABELS)
        string(REGEX REPLACE "/.*" "" ENTRY_LABELS ${name})
        if(ENTRY_LABELS STREQUAL "system") # that label would also put the entry into the tier `system`
            set(ENTRY_LABELS unit)
        endif()
    endif()

    set(options "")
    set(timeout ${DGRAFT_HANG_SECONDS})
    if(ENTRY_SCRIPT)
        set(options CONFIGURATIONS scripts WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}")
        if(NOT ENTRY_TIER MATCHES "^(quick|ci)$")
            set(timeout ${DGRAFT_LONG_HANG_SECONDS})
        endif()
    endif()
    add_test(NAME ${name} COMMAND ${ENTRY_COMMAND} ${options})
    set_tests_properties(${name} PROPERTIES TIMEOUT ${timeout} SKIP_RETURN_CODE 77 ${ENTRY_PROPERTIES})
    set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT_MODIFICATION DGRAFT_WITHOUT_KEY=set:loopback)
    set_property(TEST ${name} APPEND PROPERTY FAIL_REGULAR_EXPRESSION "${DGRAFT_SANITIZER_WORDS}")
    set_property(TEST ${name} APPEND PROPERTY LABELS ${ENTRY_LABELS} ${ENTRY_TIER} kind:${ENTRY_KIND})
    set_property(GLOBAL APPEND PROPERTY DGRAFT_ENTRIES ${name})

    string(REGEX MATCHALL "TARGET_FILE:[^>]+" targets "${ENTRY_COMMAND}")
    list(TRANSFORM targets REPLACE "TARGET_FILE:" "")
    list(GET ENTRY_COMMAND 0 program)
    if(TARGET "${program}")
        list(APPEND targets ${program})
    endif()
    dgraft_add_to_group(tier_${ENTRY_TIER} ${targets} ${ENTRY_NEEDS})
    dgraft_add_to_group(kind_${ENTRY_KIND} ${targets} ${ENTRY_NEEDS})
endfunction()

# dgraft_add_to_group(GROUP TARGET...): building the target GROUP builds these.
function(dgraft_add_to_group group)
    if(NOT TARGET ${group})
        add_custom_target(${group})
    endif()
    if(ARGN)
        add_dependencies(${group} ${ARGN})
    endif()
endfunction()

# dgraft_add_skipped_test(NAME TIER PACKAGE [OPTION...]): stands in for a test that cannot be built without this Debian
# package.
function(dgraft_add_skipped_test name tier package)
    dgraft_add_test(${name} TIER ${tier} ${ARGN} COMMAND sh -c "echo install ${package} and configure again && exit 77")
endfunction()

# dgraft_long_tests(SECONDS TEST...): ctest starts these first. In a fresh build folder it knows no durations, and a long
# test that started last would run alone.
function(dgraft_long_tests seconds)
    foreach(name IN LISTS ARGN)
        if(TEST ${name})
            set_tests_properties(${name} PROPERTIES COST ${seconds})
        endif()
    endforeach()
endfunction()

# Refuses a test in or below FOLDER that was declared with add_test, because no tier would run it.
function(dgraft_check_tiers folder)
    get_property(names DIRECTORY "${folder}" PROPERTY TESTS)
    get_property(entries GLOBAL PROPERTY DGRAFT_ENTRIES)
    list(REMOVE_ITEM names ${entries})
    if(names)
        message(FATAL_ERROR "the test ${names} has no tier; declare it with dgraft_add_test")
    endif()

    get_property(subfolders DIRECTORY "${folder}" PROPERTY SUBDIRECTORIES)
    foreach(subfolder IN LISTS subfolders)
        dgraft_check_tiers("${subfolder}")
    endforeach()
endfunction()
cmake_language(DEFER DIRECTORY "${PROJECT_SOURCE_DIR}" CALL dgraft_check_tiers "${PROJECT_SOURCE_DIR}")

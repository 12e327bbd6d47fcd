# Every test has a label (unit, sim, ...) and a timeout. A Criterion test that leaks passes all the same, and its runner
# exits 0, as it does after tests that were disabled, or skipped without a reason: what it prints is what fails it.
# tests/run reports the tests that give a reason, and programs without a test.
set(DGRAFT_SANITIZER_WORDS "LeakSanitizer|AddressSanitizer|runtime error:")
set(DGRAFT_CRITERION_WORDS "${DGRAFT_SANITIZER_WORDS}|: Test is disabled|: Test was skipped")

# Short names for the libraries, in this folder only.
foreach(library XXHASH ISAL SODIUM CRYPTO JANSSON PCAP CRITERION)
    if(TARGET PkgConfig::DGRAFT_${library})
        add_library(PkgConfig::${library} ALIAS PkgConfig::DGRAFT_${library})
    endif()
endforeach()

# All tests link this: Criterion, or what stands in for it.
if(DGRAFT_PLAIN_TESTS)
    add_library(dgraft_criterion STATIC plain/plain_tests.c)
    target_include_directories(dgraft_criterion PUBLIC plain)
else()
    add_library(dgraft_criterion INTERFACE)
    target_link_libraries(dgraft_criterion INTERFACE PkgConfig::CRITERION)
endif()

add_library(temp_directory STATIC EXCLUDE_FROM_ALL support/temp_directory.c)
dgraft_compile_options(temp_directory)
target_compile_definitions(temp_directory PRIVATE _GNU_SOURCE _FILE_OFFSET_BITS=64)
target_include_directories(temp_directory PUBLIC support)

# Criterion speaks to its workers by nanomsg, and nng has functions of the same names: the first in the list is taken.
find_library(DGRAFT_NANOMSG NAMES libnanomsg.so.5 nanomsg)
mark_as_advanced(DGRAFT_NANOMSG)
if(DGRAFT_NANOMSG)
    set(DGRAFT_CRITERION "-Wl,--push-state,--no-as-needed,${DGRAFT_NANOMSG},--pop-state")
endif()

# Of an enumeration that takes a minute and more under the sanitizers, or on an emulated machine, they see every so many-th
# case; without them all run.
if(DGRAFT_SANITIZE OR DGRAFT_PLAIN_TESTS)
    set(DGRAFT_EVERY "EVERY=47u")
else()
    set(DGRAFT_EVERY "EVERY=1u")
endif()

# dgraft_unit_test(NAME SOURCES ... LINKS ...): a Criterion program tests/unit/.../test_NAME.c
#   ONLY PATTERN: runs those of its tests alone
#   CASES: the sanitizers see fewer of its cases (EVERY), so that it has to run without them as well
function(dgraft_unit_test name)
    cmake_parse_arguments(TEST "CASES" "ONLY" "SOURCES;LINKS;INCLUDES" ${ARGN})
    add_executable(test_${name} ${TEST_SOURCES})
    dgraft_compile_options(test_${name})
    target_compile_definitions(test_${name} PRIVATE _GNU_SOURCE ${DGRAFT_EVERY})
    target_include_directories(test_${name} PRIVATE ${TEST_INCLUDES})
    target_link_libraries(test_${name} PRIVATE ${DGRAFT_CRITERION} ${TEST_LINKS} temp_directory dgraft_criterion)
    if(TEST_ONLY)
        set(only --filter "${TEST_ONLY}")
    endif()
    add_test(NAME unit/${name} COMMAND test_${name} --verbose --timeout 300 ${only})
    set_tests_properties(unit/${name} PROPERTIES LABELS unit TIMEOUT 600
                         FAIL_REGULAR_EXPRESSION "${DGRAFT_CRITERION_WORDS}")
    if(TEST_CASES)
        set_property(TEST unit/${name} APPEND PROPERTY LABELS cases)
    else()
        # Criterion's macros take twice as long to compile with optimization, and these tests spend their time elsewhere.
        set_property(SOURCE test_${name}.c APPEND PROPERTY COMPILE_OPTIONS $<$<CONFIG:Debug>:-O0>)
    endif()
endfunction()

if(DGRAFT_PLAIN_TESTS)
    add_subdirectory(unit/core)
    add_subdirectory(paper)
    if(NOT DGRAFT_CORE_ONLY)
        add_subdirectory(unit/record)
        add_subdirectory(unit/storage)
    endif()
elseif(DGRAFT_TESTS)
    add_subdirectory(unit)
    add_subdirectory(paper)
    add_subdirectory(sim)
    add_subdirectory(explore)
    add_subdirectory(script)
    add_subdirectory(threads)
    add_subdirectory(cluster)
endif()
if(DGRAFT_FUZZ)
    add_subdirectory(fuzz)
endif()

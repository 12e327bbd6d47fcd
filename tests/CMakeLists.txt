# Every test has a label (unit, sim, ...) and a timeout. A Criterion test that leaks passes all the same, and its runner
# exits 0, as it does after tests that were disabled, or skipped without a reason: what it prints is what fails it.
# tests/run reports the tests that give a reason, and programs without a test.
set(DGRAFT_SANITIZER_WORDS "LeakSanitizer|AddressSanitizer|runtime error:")
set(DGRAFT_CRITERION_WORDS "${DGRAFT_SANITIZER_WORDS}|: Test is disabled|: Test was skipped")

# The timeout of every test. It only catches a hang, so it is far beyond what the longest test takes on a busy machine.
set(DGRAFT_HANG_SECONDS 1200)

include_directories(../wire/posix)

# Short names for the libraries, in this folder only.
foreach(library XXHASH SODIUM CRYPTO JANSSON PCAP CRITERION)
    if(TARGET PkgConfig::DGRAFT_${library})
        add_library(PkgConfig::${library} ALIAS PkgConfig::DGRAFT_${library})
    endif()
endforeach()

# All tests link this: Criterion, or what stands in for it.
add_library(dgraft_criterion INTERFACE)
if(DGRAFT_PLAIN_TESTS)
    target_include_directories(dgraft_criterion INTERFACE support/plain)
    add_library(test_main OBJECT support/plain/plain_tests.c)
    target_link_libraries(test_main PRIVATE dgraft_criterion)
elseif(DGRAFT_TESTS)
    target_link_libraries(dgraft_criterion INTERFACE PkgConfig::CRITERION)
    add_library(test_main OBJECT support/criterion_main.c)
    dgraft_compile_options(test_main)
    target_compile_definitions(test_main PRIVATE _GNU_SOURCE)
    target_include_directories(test_main PRIVATE ${DGRAFT_CRITERION_INCLUDE_DIRS})
    target_link_options(test_main INTERFACE LINKER:--export-dynamic-symbol=mbedtls_x509_crt_parse_file)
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

include(support/programs.cmake)

# dgraft_long_tests(SECONDS TEST...): ctest starts these first. In a fresh build folder it knows no durations, and a long
# test that started last would run alone.
function(dgraft_long_tests seconds)
    foreach(name IN LISTS ARGN)
        if(TEST ${name})
            set_tests_properties(${name} PROPERTIES COST ${seconds})
        endif()
    endforeach()
endfunction()

# dgraft_test_helper(NAME [EXCLUDE_FROM_ALL] LINKS ...): a program of NAME.c, without Criterion.
function(dgraft_test_helper name)
    cmake_parse_arguments(HELPER "" "" "LINKS" ${ARGN})
    add_executable(${name} ${HELPER_UNPARSED_ARGUMENTS} ${name}.c)
    dgraft_compile_options(${name})
    target_compile_definitions(${name} PRIVATE _GNU_SOURCE)
    target_link_libraries(${name} PRIVATE ${HELPER_LINKS})
endfunction()

if(DGRAFT_PLAIN_TESTS)
    add_subdirectory(unit/core)
    add_subdirectory(protocol/paper)
    if(NOT DGRAFT_CORE_ONLY)
        add_subdirectory(unit/record)
        add_subdirectory(unit/storage)
    endif()
elseif(DGRAFT_TESTS)
    include(support/harness.cmake)
    add_subdirectory(unit)
    add_subdirectory(protocol/paper)
    add_subdirectory(protocol/sim)
    add_subdirectory(protocol/explore)
    add_subdirectory(protocol/script)
    add_subdirectory(system/sessions)
    add_subdirectory(system/bench)
    add_subdirectory(system/web)
    add_subdirectory(system/verdict)
    add_subdirectory(system/threads)
    add_subdirectory(system/cluster)
    add_subdirectory(system/callers)
    add_subdirectory(system/sqlite)
    add_subdirectory(system/lmdb)
    add_subdirectory(system/leveldb)
    dgraft_finish_test_programs()
endif()
if(DGRAFT_FUZZ)
    add_subdirectory(fuzz)
endif()

# tests/fuzz/run and tests/fuzz/build.sh both build the targets that are declared here. Without DGRAFT_FUZZ they get a
# plain `main`, so that CI notices one that no longer compiles or links.
if(NOT DGRAFT_FUZZ)
    set(DGRAFT_WERROR OFF) # the targets are written for clang
    add_compile_options(-O0 -Wno-unused-result -Werror=implicit-function-declaration -Werror=incompatible-pointer-types)
    add_library(fuzz_plain_main OBJECT support/plain_main.c)
    dgraft_compile_options(fuzz_plain_main)
elseif(DGRAFT_FUZZ_ENGINE)
    enable_language(CXX) # engines are written in C++
    if(EXISTS "${DGRAFT_FUZZ_ENGINE}")
        set(fuzz_engine "${DGRAFT_FUZZ_ENGINE}")
    else()
        separate_arguments(fuzz_engine UNIX_COMMAND "${DGRAFT_FUZZ_ENGINE}")
    endif()
endif()
add_custom_target(fuzz_all)

# dgraft_fuzzer(NAME INPUT_BYTES_MAX n COVERS "text"
#               SOURCES ... RIG ... LINKS ...): the fuzz target fuzz_NAME.
#
# COVERS tells users which input the target parses, in at most 80 characters. Keep the first three arguments on the
# first line: the scripts read them from there, before anything is installed.
# Inputs grow up to n bytes: what only larger ones reach is the business of unit tests, and a small one runs many times
# as often. RIG is what serves the decoder its bytes: it is checked by the sanitizers, but what it does is no coverage.
function(dgraft_fuzzer name)
    cmake_parse_arguments(FUZZ "" "INPUT_BYTES_MAX;COVERS" "SOURCES;RIG;LINKS" ${ARGN})
    add_executable(fuzz_${name} ${FUZZ_SOURCES} ${FUZZ_RIG})
    dgraft_compile_options(fuzz_${name})
    target_compile_definitions(fuzz_${name} PRIVATE _GNU_SOURCE)
    target_link_libraries(fuzz_${name} PRIVATE ${FUZZ_LINKS})
    if(NOT DGRAFT_FUZZ)
        target_link_libraries(fuzz_${name} PRIVATE fuzz_plain_main)
    elseif(DGRAFT_FUZZ_ENGINE)
        set_target_properties(fuzz_${name} PROPERTIES LINKER_LANGUAGE CXX)
        target_link_libraries(fuzz_${name} PRIVATE ${fuzz_engine})
    else()
        set_source_files_properties(${FUZZ_RIG} PROPERTIES COMPILE_OPTIONS -fno-sanitize=fuzzer-no-link)
        target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    endif()
    # build.sh copies shared libraries to lib/. Unlike RUNPATH, RPATH also finds the libraries that those need.
    set_target_properties(fuzz_${name} PROPERTIES BUILD_RPATH "$ORIGIN/lib")
    target_link_options(fuzz_${name} PRIVATE LINKER:--disable-new-dtags)
    add_dependencies(fuzz_all fuzz_${name})
endfunction()

foreach(list IN ITEMS wire storage flight node tools sqlite examples)
    include(${list}.cmake OPTIONAL)
endforeach()

if(NOT DGRAFT_FUZZ)
    dgraft_add_test(fuzz/plain SCRIPT TIER ci KIND fuzz NEEDS fuzz_all
                    COMMAND tests/fuzz/plain ${CMAKE_CURRENT_BINARY_DIR})
    return()
endif()
dgraft_add_test(fuzz/targets SCRIPT TIER sanitize KIND fuzz NEEDS fuzz_all COMMAND tests/support/with_seed tests/fuzz/briefly)
# It builds in this folder.
dgraft_add_test(fuzz/usage SCRIPT TIER sanitize KIND fuzz COMMAND tests/fuzz/selftest PROPERTIES RUN_SERIAL ON)

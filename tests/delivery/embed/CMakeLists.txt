# A program of somebody else's that takes dgraft in as a folder, or fetches it from the git repository URL.
# tests/delivery/embed/run builds it.
cmake_minimum_required(VERSION 3.25)
project(somebody LANGUAGES C)

# This project uses a common name for a library of its own.
add_library(PkgConfig::CRYPTO INTERFACE IMPORTED)
set_target_properties(PkgConfig::CRYPTO PROPERTIES INTERFACE_LINK_LIBRARIES not_for_dgraft)
set(CRYPTO_LIBRARIES not_for_dgraft CACHE INTERNAL "")

# settings(OUT): the cache, except for dgraft's own entries.
function(settings out)
    get_cmake_property(names CACHE_VARIABLES)
    list(FILTER names EXCLUDE REGEX "DGRAFT_|^dgraft_")
    foreach(name IN LISTS names)
        string(APPEND all "${name}=$CACHE{${name}}\n")
    endforeach()
    set(${out} "${all}" PARENT_SCOPE)
endfunction()

if(URL)
    include(FetchContent)
    FetchContent_Declare(dgraft GIT_REPOSITORY "${URL}" GIT_TAG main)
    FetchContent_MakeAvailable(dgraft)
    add_executable(readme_example "${CMAKE_BINARY_DIR}/readme_example.c")
    target_link_libraries(readme_example PRIVATE dgraft::dgraft)
    add_executable(static_node embed_node.c)
    target_link_libraries(static_node PRIVATE dgraft::dgraft -static)
    add_executable(job_queue_test ../../../docs/examples/job_queue_test.c)
    target_link_libraries(job_queue_test PRIVATE dgraft::test)
else()
    settings(before)
    add_subdirectory("${CMAKE_CURRENT_SOURCE_DIR}/../../.." dgraft)
    settings(after)
    if(NOT before STREQUAL after)
        message(FATAL_ERROR "dgraft has changed its parent's cache from\n${before}\nto\n${after}")
    endif()
endif()

# embed(NAME LIBRARY): NAME.c as a program, and as a shared library of somebody's that has dgraft inside.
function(embed name library)
    add_executable(${name} ${name}.c)
    target_link_libraries(${name} PRIVATE ${library})
    add_library(${name}_shared SHARED ${name}.c)
    target_link_libraries(${name}_shared PRIVATE ${library} -Wl,--no-undefined)
endfunction()

embed(embed_core dgraft::core)
if(NOT DGRAFT_CORE_ONLY)
    embed(embed_node dgraft::dgraft)
elseif(TARGET dgraft::dgraft OR TARGET Threads::Threads OR DEFINED PKG_CONFIG_FOUND)
    message(FATAL_ERROR "the core alone brings more than itself")
endif()

if(DGRAFT_SHARED AND URL)
    add_executable(readme_shared "${CMAKE_BINARY_DIR}/readme_example.c")
    target_link_libraries(readme_shared PRIVATE dgraft::shared)
elseif(TARGET dgraft::shared)
    message(FATAL_ERROR "a parent project gets the shared library without asking for it")
endif()

if(TARGET raftd OR TARGET raftctl OR TARGET test_core)
    message(FATAL_ERROR "a parent project gets more than the library")
endif()

# libdgraft_shared.so.0: the objects that dgraft_export names, and what they need from the archive. It exports the
# functions that their headers declare, and nothing else. The 0 never changes: tests/delivery/shared_library checks that it need not.
get_property(objects GLOBAL PROPERTY DGRAFT_EXPORTED_OBJECTS)
get_property(headers GLOBAL PROPERTY DGRAFT_EXPORTED_HEADERS)

foreach(header IN LISTS headers) # replica.h has parts
    file(STRINGS "${header}" parts REGEX "^#include \"")
    cmake_path(GET header PARENT_PATH folder)
    list(TRANSFORM parts REPLACE "^#include \"([^\"]+)\".*" "${folder}/\\1")
    list(APPEND headers ${parts})
endforeach()

set(exports "")
foreach(header IN LISTS headers)
    file(READ "${header}" text)
    string(REGEX MATCHALL "\n[a-z][a-z0-9_ *]*[ *]dgraft_[a-z0-9_]+\\(" functions "${text}")
    list(FILTER functions EXCLUDE REGEX "^\n(static|typedef) ")
    list(TRANSFORM functions REPLACE ".*[ *](dgraft_[a-z0-9_]+)\\($" "\\1")
    list(APPEND exports ${functions})
endforeach()
list(JOIN exports ";\n" exports)
set(script "${PROJECT_BINARY_DIR}/libdgraft_shared.map")
file(CONFIGURE OUTPUT "${script}" CONTENT "{\nglobal:\n@exports@;\ndgraft_replica_*_sized;\nlocal: *;\n};\n" @ONLY)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${headers})

add_library(dgraft_shared SHARED ${objects})
set_target_properties(dgraft_shared PROPERTIES LINKER_LANGUAGE C SOVERSION 0 EXPORT_NAME shared LINK_DEPENDS "${script}")
target_include_directories(dgraft_shared INTERFACE
    $<BUILD_INTERFACE:$<TARGET_PROPERTY:dgraft,INTERFACE_INCLUDE_DIRECTORIES>>)
target_link_libraries(dgraft_shared PRIVATE dgraft)
target_link_options(dgraft_shared PRIVATE "LINKER:--version-script=${script}" LINKER:--as-needed)
# It stays in memory after dlclose: a thread may still be waiting for a name server, and cannot be ended.
target_link_options(dgraft_shared PRIVATE LINKER:-z,nodelete)
if(DGRAFT_SANITIZE)
    target_link_options(dgraft_shared PUBLIC $<BUILD_INTERFACE:-fsanitize=${DGRAFT_SANITIZE}>)
endif()
add_library(dgraft::shared ALIAS dgraft_shared)

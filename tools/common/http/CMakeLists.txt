# The HTTP server of `raftctl serve`, raftd and dgraft-sqlite. The page's files are compiled in, as strings.
set(arrays "")
foreach(suffix html css js)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS page.${suffix})
    file(READ page.${suffix} bytes HEX)
    string(REGEX REPLACE "(..)" "0x\\1," bytes "${bytes}")
    string(APPEND arrays "static const unsigned char http_page_${suffix}[] = {${bytes}0};\n")
endforeach()
file(CONFIGURE OUTPUT http_files.h CONTENT "${arrays}")

add_library(dgraft_http STATIC http_address.c http_node.c http_process.c http_server.c
    http_state.c http_watch.c)
dgraft_compile_options(dgraft_http)
target_compile_definitions(dgraft_http PRIVATE _GNU_SOURCE)
target_include_directories(dgraft_http PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")
target_link_libraries(dgraft_http PUBLIC dgraft_cluster_metrics dgraft::dgraft PRIVATE PkgConfig::DGRAFT_MICROHTTPD)

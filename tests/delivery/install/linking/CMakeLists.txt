# Links programs statically and dynamically in one project. `run` builds and checks them.
cmake_minimum_required(VERSION 3.25)
project(linking LANGUAGES C)
find_package(dgraft REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(ARCHIVE REQUIRED IMPORTED_TARGET libdgraft)

function(link_programs way)
    add_executable(${way}_replica ../../../../docs/examples/locks.c)
    target_link_libraries(${way}_replica PRIVATE ${ARGN})
    add_executable(${way}_bus ../../embed/embed_node.c)
    target_compile_definitions(${way}_bus PRIVATE TRANSPORT=DGRAFT_CARRIER_BUS)
    target_link_libraries(${way}_bus PRIVATE ${ARGN})
endfunction()

link_programs(dynamic dgraft::dgraft)
link_programs(static dgraft::dgraft -static)
link_programs(module PkgConfig::ARCHIVE)

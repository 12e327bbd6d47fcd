# A project with the policies of CMake 3.16, which prefers archives, and links dgraft through a static library.
cmake_minimum_required(VERSION 3.16)
project(old_policies LANGUAGES C)
set(CMAKE_FIND_LIBRARY_SUFFIXES .a .so)
find_package(dgraft REQUIRED)

add_library(middle STATIC ../../../../../docs/examples/locks.c)
target_link_libraries(middle PRIVATE dgraft::dgraft)
file(TOUCH "${CMAKE_CURRENT_BINARY_DIR}/empty.c")
add_executable(program "${CMAKE_CURRENT_BINARY_DIR}/empty.c")
target_link_libraries(program PRIVATE middle)
add_executable(static_program "${CMAKE_CURRENT_BINARY_DIR}/empty.c")
target_link_libraries(static_program PRIVATE middle -static)

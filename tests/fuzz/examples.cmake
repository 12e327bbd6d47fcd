# The example includes the core as two files; here that header stands for the library's.
set(example_host "${PROJECT_SOURCE_DIR}/docs/examples/core/host")
file(GLOB example_host_sources "${example_host}/*.c")
list(FILTER example_host_sources EXCLUDE REGEX "/host_sim[^/]*$")
file(CONFIGURE OUTPUT two_files/dgraft_core.h CONTENT "#include <dgraft/core.h>\n")
dgraft_fuzzer(host INPUT_BYTES_MAX 1024 COVERS "packets and journal records of the core's complete example"
              SOURCES targets/fuzz_host.c ${example_host_sources} LINKS dgraft::core)
target_include_directories(fuzz_host PRIVATE "${CMAKE_CURRENT_BINARY_DIR}/two_files")

dgraft_fuzzer(flight INPUT_BYTES_MAX 4096 COVERS "flight records, read and replayed"
              SOURCES targets/fuzz_flight.c RIG ../unit/storage/memory_fs.c support/printable_stream.c
              LINKS raftctl_replay PkgConfig::XXHASH)

# Wrote tests/fuzz/corpus/flight: run it again when the format changes.
add_executable(make_corpus_flight EXCLUDE_FROM_ALL support/make_corpus_flight.c)
dgraft_compile_options(make_corpus_flight)
target_compile_definitions(make_corpus_flight PRIVATE _GNU_SOURCE)
target_link_libraries(make_corpus_flight PRIVATE dgraft::node)
target_link_options(make_corpus_flight PRIVATE -fsanitize=fuzzer-no-link)

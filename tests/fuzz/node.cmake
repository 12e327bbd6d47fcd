dgraft_fuzzer(sessions INPUT_BYTES_MAX 8192 COVERS "the session table in a snapshot"
              SOURCES targets/fuzz_sessions.c LINKS dgraft::node)

# Wrote tests/fuzz/corpus/sessions: run it again when the format changes.
add_executable(make_corpus_sessions EXCLUDE_FROM_ALL support/make_corpus_sessions.c)
dgraft_compile_options(make_corpus_sessions)
target_link_libraries(make_corpus_sessions PRIVATE dgraft::node)
target_link_options(make_corpus_sessions PRIVATE -fsanitize=fuzzer-no-link)

dgraft_fuzzer(snapshot INPUT_BYTES_MAX 8192 COVERS "snapshots, as a leader sends them"
              SOURCES targets/fuzz_snapshot.c LINKS dgraft::node)

dgraft_fuzzer(event_cache INPUT_BYTES_MAX 1024 COVERS "the events that a member keeps across a restart"
              SOURCES targets/fuzz_event_cache.c LINKS dgraft::node)

# Wrote tests/fuzz/corpus/snapshot: run it again when the format changes.
add_executable(make_corpus_snapshot EXCLUDE_FROM_ALL support/make_corpus_snapshot.c)
dgraft_compile_options(make_corpus_snapshot)
target_link_libraries(make_corpus_snapshot PRIVATE dgraft::node)
target_link_options(make_corpus_snapshot PRIVATE -fsanitize=fuzzer-no-link)

dgraft_fuzzer(marks INPUT_BYTES_MAX 96 COVERS "the marks of a data directory"
              SOURCES targets/fuzz_marks.c LINKS dgraft::node)

dgraft_fuzzer(node INPUT_BYTES_MAX 768 COVERS "a whole node with lying peers and a disk that stalls and loses power"
              SOURCES targets/fuzz_node.c
              RIG support/hostile_message.c ../unit/storage/memory_fs.c ../unit/storage/memory_crash.c
              LINKS dgraft::node PkgConfig::XXHASH)

dgraft_fuzzer(first_start INPUT_BYTES_MAX 5120 COVERS "messages that a member receives at its first start or while it joins"
              SOURCES targets/fuzz_first_start.c LINKS dgraft::node PkgConfig::XXHASH)

dgraft_fuzzer(admin INPUT_BYTES_MAX 512 COVERS "raftctl's requests, as a node receives them"
              SOURCES targets/fuzz_admin.c RIG ../unit/node/admin/fake_driver.c
              LINKS dgraft::node PkgConfig::JANSSON)

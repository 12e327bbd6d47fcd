set(storage_fuzz_rig support/storage_input.c support/storage_scenes.c
    ../unit/storage/memory_fs.c ../unit/storage/memory_crash.c ../unit/storage/storage_rig.c)
dgraft_fuzzer(batch INPUT_BYTES_MAX 4096 COVERS "batches in a log segment"
              SOURCES targets/fuzz_batch.c RIG ${storage_fuzz_rig}
              LINKS dgraft::storage)
dgraft_fuzzer(inspect INPUT_BYTES_MAX 1792 COVERS "inspection of a damaged data directory and of its single files"
              SOURCES targets/fuzz_inspect.c RIG ${storage_fuzz_rig}
              LINKS dgraft::storage)
dgraft_fuzzer(recovery INPUT_BYTES_MAX 1792 COVERS "opening and recovering a damaged data directory"
              SOURCES targets/fuzz_recovery.c RIG ${storage_fuzz_rig}
              LINKS dgraft::storage)
dgraft_fuzzer(state INPUT_BYTES_MAX 656 COVERS "the state file with the term and the vote"
              SOURCES targets/fuzz_state.c LINKS dgraft::storage)

# Wrote tests/fuzz/corpus/{batch,inspect,recovery,report,state}: run it again when a format changes.
add_executable(make_corpus_storage EXCLUDE_FROM_ALL support/make_corpus_storage.c ${storage_fuzz_rig})
dgraft_compile_options(make_corpus_storage)
target_compile_definitions(make_corpus_storage PRIVATE _GNU_SOURCE)
target_link_libraries(make_corpus_storage PRIVATE dgraft::storage)
target_link_options(make_corpus_storage PRIVATE -fsanitize=fuzzer-no-link)

dgraft_fuzzer(record INPUT_BYTES_MAX 1024 COVERS "log records and their checksums"
              SOURCES targets/fuzz_record.c LINKS dgraft::record)
dgraft_fuzzer(frame INPUT_BYTES_MAX 2048 COVERS "frames: the wire format of all Raft messages"
              SOURCES targets/fuzz_frame.c LINKS dgraft::wire PkgConfig::XXHASH)
dgraft_fuzzer(membership INPUT_BYTES_MAX 6144 COVERS "memberships, in binary form and as the list that users write"
              SOURCES targets/fuzz_membership.c LINKS dgraft::wire)
dgraft_fuzzer(fragment INPUT_BYTES_MAX 512 COVERS "reassembly of fragmented messages, and their acknowledgements"
              SOURCES targets/fuzz_fragment.c LINKS dgraft::wire PkgConfig::XXHASH)
dgraft_fuzzer(sealed INPUT_BYTES_MAX 512 COVERS "encrypted datagrams: authentication and replay protection"
              SOURCES targets/fuzz_sealed.c LINKS dgraft::wire)

# Wrote tests/fuzz/corpus/{record,frame,membership,fragment}: run it again when a format changes.
add_executable(make_corpus_wire EXCLUDE_FROM_ALL support/make_corpus_wire.c)
dgraft_compile_options(make_corpus_wire)
target_link_libraries(make_corpus_wire PRIVATE dgraft::wire)
target_link_options(make_corpus_wire PRIVATE -fsanitize=fuzzer-no-link)

dgraft_fuzzer(udp INPUT_BYTES_MAX 384 COVERS "UDP datagrams, path MTU probes and ICMP reports"
              SOURCES targets/fuzz_udp.c RIG support/fake_sockets.c support/numeric_hosts.c
              LINKS dgraft::wire)

dgraft_fuzzer(stream INPUT_BYTES_MAX 2048 COVERS "the TCP stream between a client and a member"
              SOURCES targets/fuzz_stream.c LINKS dgraft::wire)
dgraft_fuzzer(relay INPUT_BYTES_MAX 1536 COVERS "the filter of datagrams that a member relays for a client"
              SOURCES targets/fuzz_relay.c LINKS dgraft::wire PkgConfig::XXHASH)

dgraft_fuzzer(leaders INPUT_BYTES_MAX 256 COVERS "the list of members that should lead"
              SOURCES targets/fuzz_leaders.c LINKS dgraft::wire)

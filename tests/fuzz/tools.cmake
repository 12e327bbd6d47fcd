set(tools "${PROJECT_SOURCE_DIR}/tools")
dgraft_fuzzer(command INPUT_BYTES_MAX 320 COVERS "commands of the key-value store: parsed, printed and applied"
              SOURCES targets/fuzz_command.c LINKS raftctl_inspect)
dgraft_fuzzer(kv_restore INPUT_BYTES_MAX 2304 COVERS "the key-value store's part of a snapshot"
              SOURCES targets/fuzz_kv_restore.c LINKS dgraft_kv)
dgraft_fuzzer(limits INPUT_BYTES_MAX 512 COVERS "the cgroup and /proc files that give raftd its memory limit"
              SOURCES targets/fuzz_limits.c "${tools}/raftd/raftd_cgroups.c" "${tools}/raftd/raftd_figures.c"
                      "${tools}/raftd/raftd_memory.c"
              LINKS Threads::Threads)
dgraft_fuzzer(answer INPUT_BYTES_MAX 512 COVERS "answers and other datagrams that a client of raftd or a caller receives"
              SOURCES targets/fuzz_answer.c RIG support/numeric_hosts.c LINKS kv_client PkgConfig::XXHASH)
dgraft_fuzzer(events INPUT_BYTES_MAX 1024 COVERS "requests for events, and the pages and refusals that a watch receives"
              SOURCES targets/fuzz_events.c LINKS kv_client)
dgraft_fuzzer(status_poll INPUT_BYTES_MAX 1024 COVERS "the servers' JSON from which a client of kv.h learns the members"
              SOURCES targets/fuzz_status_poll.c LINKS kv_client PkgConfig::JANSSON)
dgraft_fuzzer(export INPUT_BYTES_MAX 256 COVERS "the exports that raftctl load --json imports"
              SOURCES targets/fuzz_export.c LINKS raftctl_store)
dgraft_fuzzer(address INPUT_BYTES_MAX 320 COVERS "network addresses, parsed from text and printed"
              SOURCES targets/fuzz_address.c RIG support/numeric_hosts.c LINKS dgraft::wire)
dgraft_fuzzer(status INPUT_BYTES_MAX 768 COVERS "the servers' JSON that raftctl status reads and prints"
              SOURCES targets/fuzz_status.c RIG support/printable_stream.c LINKS dgraft_http)
dgraft_fuzzer(metrics INPUT_BYTES_MAX 2304 COVERS "Prometheus text that raftctl merges and measures by"
              SOURCES targets/fuzz_metrics.c RIG support/printable_stream.c LINKS dgraft_cluster_metrics)
dgraft_fuzzer(report INPUT_BYTES_MAX 1536 COVERS "the text and JSON that raftctl inspect and log print about a damaged directory"
              SOURCES targets/fuzz_report.c RIG support/printable_stream.c ${storage_fuzz_rig}
              LINKS raftctl_log)

dgraft_fuzzer(log INPUT_BYTES_MAX 64 COVERS "histories with conditions, as raftctl log reads, searches and follows them"
              SOURCES targets/fuzz_log.c RIG ../unit/tools/directory_rig.c ${storage_fuzz_rig}
              LINKS raftctl_log -Wl,--wrap=inspect_follow_wait)
dgraft_fuzzer(kv_scan INPUT_BYTES_MAX 1024 COVERS "the keys in a snapshot, as raftctl log reads them"
              SOURCES targets/fuzz_kv_scan.c RIG ${storage_fuzz_rig}
              LINKS dgraft_kv PkgConfig::XXHASH)
dgraft_fuzzer(log_arguments INPUT_BYTES_MAX 400 COVERS "times, kinds, search texts and decoder commands that raftctl log is given"
              SOURCES targets/fuzz_log_arguments.c LINKS raftctl_log)
dgraft_fuzzer(config INPUT_BYTES_MAX 1100 COVERS "configuration files, durations and sizes"
              SOURCES targets/fuzz_config.c LINKS dgraft_cli dgraft::dgraft -Wl,--wrap=argp_error)
dgraft_fuzzer(help INPUT_BYTES_MAX 128 COVERS "command lines that ask for the help of a subcommand"
              SOURCES targets/fuzz_help.c LINKS dgraft_cli dgraft::dgraft)
dgraft_fuzzer(verify INPUT_BYTES_MAX 1024 COVERS "raftctl verify on three damaged directories"
              SOURCES targets/fuzz_verify.c
              RIG support/printable_stream.c ../unit/tools/directory_rig.c ${storage_fuzz_rig}
              LINKS raftctl_verify)
dgraft_fuzzer(capture INPUT_BYTES_MAX 2048 COVERS "packet captures and datagrams in raftctl decode"
              SOURCES targets/fuzz_capture.c RIG support/printable_stream.c support/scratch_folder.c
              LINKS raftctl_decode -Wl,--wrap=pcap_next_ex)
dgraft_fuzzer(unpack INPUT_BYTES_MAX 16384 COVERS "compressed files and tar archives that raftctl reads"
              SOURCES targets/fuzz_unpack.c LINKS raftctl_input)

# Wrote tests/fuzz/corpus/{command,answer,address,status}: run it again when a format changes.
add_executable(make_corpus_tools EXCLUDE_FROM_ALL support/make_corpus_tools.c)
dgraft_compile_options(make_corpus_tools)
target_link_libraries(make_corpus_tools PRIVATE dgraft_kv)
target_link_options(make_corpus_tools PRIVATE -fsanitize=fuzzer-no-link)

set(small_cluster_rig support/small_cluster.c support/hostile_message.c
    ../unit/storage/memory_fs.c ../unit/storage/memory_crash.c)
dgraft_fuzzer(service INPUT_BYTES_MAX 384 COVERS "requests to raftd and replica.h, and forwarded commands, in a running cluster"
              SOURCES targets/fuzz_service.c RIG ${small_cluster_rig}
              LINKS dgraft_kv PkgConfig::XXHASH)
dgraft_fuzzer(forward INPUT_BYTES_MAX 192 COVERS "forwarded commands, their acknowledgements, and members' reports"
              SOURCES targets/fuzz_forward.c RIG ${small_cluster_rig}
              LINKS dgraft_kv PkgConfig::XXHASH)
dgraft_fuzzer(install INPUT_BYTES_MAX 64 COVERS "snapshots that a follower receives and installs, while its disk or power fails"
              SOURCES targets/fuzz_install.c RIG ${small_cluster_rig}
              LINKS dgraft_kv PkgConfig::XXHASH)
dgraft_fuzzer(rescue INPUT_BYTES_MAX 256 COVERS "damaged backups and directories, as they are restored or rescued"
              SOURCES targets/fuzz_rescue.c
              RIG ${small_cluster_rig} ${storage_fuzz_rig} support/printable_stream.c support/scratch_folder.c
              LINKS raftctl_format raftctl_backup PkgConfig::XXHASH)
set(archive_rig support/archive_rig.c ${small_cluster_rig})
set(archive_wraps -Wl,--wrap=dgraft_client_begin,--wrap=dgraft_client_flush,--wrap=dgraft_client_drop
                  -Wl,--wrap=dgraft_client_server_count,--wrap=dgraft_sender_answer)
dgraft_fuzzer(feed INPUT_BYTES_MAX 96 COVERS "requests for the log, and the answers that raftctl archive receives"
              SOURCES targets/fuzz_feed.c RIG ${archive_rig}
              LINKS dgraft_archiver dgraft_kv PkgConfig::XXHASH ${archive_wraps})
dgraft_fuzzer(archive INPUT_BYTES_MAX 256 COVERS "damaged and incomplete archives, as they are inspected and restored"
              SOURCES targets/fuzz_archive.c RIG ${archive_rig} ${storage_fuzz_rig} support/printable_stream.c
              LINKS dgraft_archiver raftctl_inspect PkgConfig::XXHASH ${archive_wraps})
dgraft_fuzzer(client INPUT_BYTES_MAX 1024 COVERS "servers' answers to raftctl backup, member, transfer, get, list and others"
              SOURCES targets/fuzz_client.c
              RIG support/scripted_client.c support/printable_stream.c support/scratch_folder.c
              LINKS raftctl_backup raftctl_status)

get_target_property(raftctl_folders raftctl LINK_LIBRARIES)
list(FILTER raftctl_folders INCLUDE REGEX "^raftctl_")
get_target_property(raftd_sources raftd SOURCES)
list(TRANSFORM raftd_sources PREPEND "${tools}/raftd/")
# raftd's main runs for each input, up to its argp_parse, and must not replace stderr each time.
set_source_files_properties("${tools}/raftd/raftd.c" PROPERTIES COMPILE_OPTIONS
                            "-Dmain=raftd_main;-Dcli_standard_escape=cli_standard_files;-Wno-missing-prototypes")
dgraft_fuzzer(text INPUT_BYTES_MAX 400 COVERS "command lines, numbers, lists of members, addresses and key files"
              SOURCES targets/fuzz_text.c ${raftd_sources} RIG support/numeric_hosts.c support/scratch_folder.c
              LINKS ${raftctl_folders} -Wl,--wrap=argp_parse,--wrap=argp_error,--wrap=exit)
if(DGRAFT_BUS)
    target_compile_definitions(fuzz_text PRIVATE FUZZ_BUS)
    target_link_libraries(fuzz_text PRIVATE nng::nng)
endif()

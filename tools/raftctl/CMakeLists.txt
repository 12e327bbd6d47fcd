# raftctl_folder(NAME SOURCES ... LINKS ...): makes the library raftctl_NAME of the folder NAME, for the program, its unit tests and
# the fuzz targets.
function(raftctl_folder name)
    cmake_parse_arguments(FOLDER "" "" "SOURCES;LINKS" ${ARGN})
    list(TRANSFORM FOLDER_SOURCES PREPEND ${name}/)
    add_library(raftctl_${name} STATIC ${FOLDER_SOURCES})
    dgraft_compile_options(raftctl_${name})
    target_compile_definitions(raftctl_${name} PRIVATE _GNU_SOURCE)
    target_link_libraries(raftctl_${name} PUBLIC ${FOLDER_LINKS})
    target_link_libraries(raftctl PRIVATE raftctl_${name})
endfunction()

add_subdirectory(bench)

# raftctl.c has the table of commands. Each command begins in a file command_NAME.c.
add_executable(raftctl raftctl.c raftctl_hint.c)
dgraft_compile_options(raftctl)
target_compile_definitions(raftctl PRIVATE _GNU_SOURCE)
target_link_libraries(raftctl PRIVATE dgraft_bench)

raftctl_folder(input LINKS dgraft_cli dgraft::dgraft PkgConfig::DGRAFT_ARCHIVE PkgConfig::DGRAFT_ZLIB
    SOURCES input_files.c input_store.c input_stream.c input_unpack.c)
raftctl_folder(common LINKS raftctl_input kv_client dgraft_cli dgraft_point PkgConfig::DGRAFT_JANSSON
    SOURCES archive_folders.c client_options.c field_names.c finding_report.c json_output.c local_instance.c
            point_options.c)

# Commands for a running cluster
raftctl_folder(store LINKS raftctl_common
    SOURCES command_delete.c command_get.c command_list.c command_load.c command_put.c command_watch.c
            list_print.c load_import.c load_json.c load_lanes.c load_progress.c load_walk.c store_change.c store_read.c
            value_file.c)
raftctl_folder(guard LINKS dgraft_cli
    SOURCES descendants.c guard.c)
raftctl_folder(lock LINKS raftctl_common raftctl_guard
    SOURCES command_lock.c lock_job.c lock_lease.c lock_store.c)
raftctl_folder(call LINKS raftctl_store PkgConfig::DGRAFT_SODIUM
    SOURCES call_options.c command_query.c command_submit.c)
raftctl_folder(status LINKS raftctl_common dgraft_cluster_metrics
    SOURCES command_status.c)
raftctl_folder(serve LINKS raftctl_common dgraft_http
    SOURCES command_serve.c)
raftctl_folder(member LINKS raftctl_common dgraft_status
    SOURCES command_member.c command_transfer.c command_upgrade.c member_change.c member_help.c member_progress.c
            member_report.c)
raftctl_folder(backup LINKS raftctl_member raftctl_store
    SOURCES backup_check.c backup_fetch.c backup_source.c command_backup.c command_snapshot.c)
raftctl_folder(archive LINKS raftctl_backup dgraft_archiver dgraft_http
    SOURCES archive_health.c archive_upkeep.c command_archive.c)

# Commands for files and directories
raftctl_folder(format LINKS raftctl_common dgraft_status
    SOURCES command_format.c format_damaged.c format_from.c format_hint.c format_join.c format_opaque.c format_salvage.c
            format_sessions.c format_snapshot.c format_spool.c command_restore.c format_options.c)
raftctl_folder(key LINKS raftctl_common
    SOURCES command_key.c)
raftctl_folder(inspect LINKS raftctl_format
    SOURCES command_inspect.c inspect_archive.c inspect_archive_end.c inspect_follow.c inspect_hint.c inspect_json.c
        inspect_other.c
            inspect_payload.c inspect_history.c inspect_object.c inspect_row.c inspect_run.c inspect_sessions.c inspect_text.c
            inspect_path.c inspect_verdict.c)
raftctl_folder(log LINKS raftctl_inspect PkgConfig::DGRAFT_XXHASH
    SOURCES command_log.c log_archive.c log_conditions.c log_decoder.c log_filter.c log_grep.c log_kept.c log_pending.c
            log_print.c log_raw.c log_reader.c log_show.c log_stats.c log_summary.c)
raftctl_folder(verify LINKS raftctl_common
    SOURCES command_verify.c verify_backups.c verify_findings.c verify_json.c verify_logs.c verify_members.c
            verify_replicas.c verify_survivor.c verify_text.c verify_verdict.c)
raftctl_folder(decode LINKS raftctl_inspect PkgConfig::DGRAFT_PCAP
    SOURCES command_decode.c decode_capture.c decode_datagram.c decode_seals.c)
raftctl_folder(replay LINKS raftctl_common
    SOURCES command_replay.c replay_json.c replay_text.c replay_verdict.c)

# `raftctl lock` looks for it in ../libexec/dgraft. It loads few libraries, and so starts at once.
add_executable(lock-guard guard/guard_main.c)
dgraft_compile_options(lock-guard)
target_compile_definitions(lock-guard PRIVATE _GNU_SOURCE)
target_link_libraries(lock-guard PRIVATE raftctl_guard)
target_link_options(lock-guard PRIVATE LINKER:--as-needed)
set_target_properties(lock-guard PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/tools/libexec/dgraft")
add_dependencies(raftctl lock-guard)

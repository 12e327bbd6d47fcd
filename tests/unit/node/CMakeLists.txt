set(NODE_PRIVATE ${DGRAFT_NODE_FOLDERS} "${PROJECT_SOURCE_DIR}/wire/flow")
dgraft_unit_test(change_check SOURCES test_change_check.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(log_cache SOURCES test_log_cache.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(record_arena SOURCES test_record_arena.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver SOURCES test_driver.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_answers SOURCES test_driver_answers.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_questions SOURCES test_driver_questions.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_order SOURCES test_driver_order.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_members SOURCES test_driver_members.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(options_check SOURCES test_options_check.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(listen_default SOURCES test_listen_default.c ../wire/names_by_hand.c LINKS dgraft::node
                 INCLUDES ${NODE_PRIVATE} "${PROJECT_SOURCE_DIR}/tests/unit/wire")
dgraft_unit_test(node SOURCES test_node.c LINKS dgraft::node)
dgraft_unit_test(restore SOURCES test_restore.c LINKS dgraft::node)
dgraft_unit_test(restore_source SOURCES test_restore_source.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(marks SOURCES test_marks.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(file_read SOURCES test_file_read.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(stored_state SOURCES test_stored_state.c LINKS dgraft::node)
dgraft_unit_test(node_options SOURCES test_node_options.c LINKS dgraft::node)
dgraft_unit_test(forks SOURCES test_forks.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(node_callbacks SOURCES test_node_callbacks.c LINKS dgraft::node)
dgraft_unit_test(status_follows_answers SOURCES test_status_follows_answers.c LINKS dgraft::node)
dgraft_unit_test(node_directory SOURCES test_node_directory.c LINKS dgraft::node)
dgraft_unit_test(only_voter SOURCES test_only_voter.c LINKS dgraft::node)
dgraft_unit_test(poison SOURCES test_poison.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(broken_rule SOURCES test_broken_rule.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE} ${DGRAFT_CORE_FOLDERS})
dgraft_unit_test(sessions SOURCES test_sessions.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(sessions_encode SOURCES test_sessions_encode.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_sessions SOURCES test_driver_sessions.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})

set(FLIGHT_RIG flight_pilot.c ../storage/memory_fs.c)
set(FLIGHT_INCLUDES ${NODE_PRIVATE} "${PROJECT_SOURCE_DIR}/tests/unit/storage")
dgraft_unit_test(flight_codec SOURCES test_flight_codec.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(flight_rows SOURCES test_flight_rows.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(flight SOURCES test_flight.c ${FLIGHT_RIG} LINKS dgraft::node INCLUDES ${FLIGHT_INCLUDES})
dgraft_unit_test(flight_core SOURCES test_flight_core.c ${FLIGHT_RIG} LINKS dgraft::node INCLUDES ${FLIGHT_INCLUDES})
dgraft_unit_test(driver_flight SOURCES test_driver_flight.c ../storage/memory_fs.c LINKS dgraft::node
                 INCLUDES ${FLIGHT_INCLUDES})
dgraft_unit_test(flight_damage CASES SOURCES test_flight_damage.c ${FLIGHT_RIG} LINKS dgraft::node INCLUDES ${FLIGHT_INCLUDES})
# Tests of the store come later than these: storage_rig is known when all is.
dgraft_unit_test(driver_snapshots SOURCES test_driver_snapshots.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_postpone SOURCES test_driver_postpone.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_bookmark SOURCES test_driver_bookmark.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(placements CASES SOURCES test_placements.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_replays SOURCES test_driver_replays.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_memory SOURCES test_driver_memory.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_slots SOURCES test_driver_slots.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_overwritten SOURCES test_driver_overwritten.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_beside SOURCES test_driver_beside.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_apart SOURCES test_driver_apart.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(pending_changes SOURCES test_driver_changes.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_configured SOURCES test_driver_configured.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_ahead SOURCES test_driver_ahead.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_poll SOURCES test_driver_poll.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_turns SOURCES test_driver_turns.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(snapshot_pieces SOURCES test_snapshot_pieces.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(snapshot_loader SOURCES test_snapshot_loader.c LINKS dgraft::node INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_disk_full SOURCES test_driver_disk_full.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_admission SOURCES test_driver_admission.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_origin SOURCES test_driver_origin.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_given SOURCES test_driver_given.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_misreads SOURCES test_driver_misreads.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_repair SOURCES test_driver_repair.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_scrub SOURCES test_driver_scrub.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(driver_sources SOURCES test_driver_sources.c driver_rig.c LINKS dgraft::node storage_rig
                 INCLUDES ${NODE_PRIVATE})
dgraft_unit_test(ipv4_forms SOURCES test_ipv4_forms.c LINKS dgraft::dgraft)

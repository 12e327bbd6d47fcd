dgraft_component(core INCLUDE include SOURCES
    config.c core_status.c emit.c finish.c layout.c receive.c start.c status.c step.c timer.c
    log/commit.c log/log_match.c log/term_runs.c log/uncommitted.c log/write_queue.c
    election/campaign.c election/deadlines.c election/quorum.c election/recv_timeout_now.c election/recv_vote_reply.c
    election/leader_crash.c election/recv_vote_request.c election/role.c election/transfer.c
    replication/early_commit.c replication/inflight.c replication/on_sent.c replication/peer_lag.c replication/propose.c
    replication/quiet.c replication/recv_append.c replication/recv_append_reply.c replication/replicate.c
    replication/thrift.c
    membership/change.c membership/members.c membership/peers.c membership/removed.c membership/own_membership.c
    membership/rolled_back.c
    snapshots/compact.c snapshots/install.c snapshots/recv_snapshot_chunk.c snapshots/snapshot_donor.c
    snapshots/snapshot_send.c
    reads/follower_reads.c reads/lease.c reads/reads.c
    repair/disk_alarm.c repair/recv_fetch.c repair/recv_fetch_answer.c repair/repair.c
    checks/adopt.c checks/broken.c checks/core_check.c checks/core_check_snapshot.c checks/core_check_step.c)
dgraft_optimize(core)

# The same as dgraft_core.c and dgraft_core.h, to be installed with the archive.
if(DGRAFT_INSTALL)
    set(script "${PROJECT_SOURCE_DIR}/tools/cmake/CoreFiles.cmake")
    get_target_property(sources dgraft_core_objects SOURCES)
    file(GLOB_RECURSE headers *.h)
    add_custom_command(OUTPUT dgraft_core.c dgraft_core.h COMMAND "${CMAKE_COMMAND}" -P "${script}" VERBATIM
                       DEPENDS "${script}" "${PROJECT_SOURCE_DIR}/LICENSE" CMakeLists.txt ${sources} ${headers})
    add_custom_target(dgraft_core_files DEPENDS dgraft_core.c dgraft_core.h)
    add_dependencies(dgraft_core dgraft_core_files)
endif()

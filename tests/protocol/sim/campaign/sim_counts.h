/* Counts how often each fault and each path of the protocol occurred. If one never did, a campaign proves nothing about
 * it, and fails. */
#ifndef SIM_COUNTS_H
#define SIM_COUNTS_H

#include "node/testing/sim/sim_fault_counts.h"

#include <stdint.h>

/* X(NAME, what). The disk and the network count into the beginning of the same array. */
#define SIM_COUNT_TABLE(X)                                                                                             \
    SIM_FAULT_TABLE(X)                                                                                                 \
    X(DATAGRAM_OVERFLOW, "datagrams lost by a receive buffer that was full")                                           \
    X(DATAGRAM_REFUSED, "datagrams refused by a node")                                                                 \
    X(CRASH_POWER, "power failures between operations")                                                                \
    X(CRASH_PROCESS, "processes killed, page cache kept")                                                              \
    X(CRASH_IN_WRITE, "power failures within a write")                                                                 \
    X(CRASH_IN_OPEN, "power failures within recovery")                                                                 \
    X(CRASH_ALL, "power failures of all nodes at once")                                                                \
    X(CLOSE, "clean shutdowns")                                                                                        \
    X(RESTART, "restarts")                                                                                             \
    X(PAUSE, "nodes paused")                                                                                           \
    X(DISK_STALL, "writes longer than an election timeout")                                                            \
    X(HALTED, "nodes that stopped because their disk failed")                                                          \
    X(ELECTION, "leaders")                                                                                             \
    X(VOTE_GRANT, "votes granted on the wire")                                                                         \
    X(VOTE_REFUSE, "votes refused on the wire")                                                                        \
    X(PRE_VOTE_GRANT, "pre-votes granted on the wire")                                                                 \
    X(PRE_VOTE_REFUSE, "pre-votes refused on the wire")                                                                \
    X(STEP_DOWN, "leaders that stepped down")                                                                          \
    X(APPEND_ACK, "appends acknowledged")                                                                              \
    X(APPEND_REFUSE, "appends refused")                                                                                \
    X(APPEND_MANY, "appends of several entries")                                                                       \
    X(APPEND_TO_MANY, "appends to several followers at once")                                                          \
    X(TRUNCATION, "suffixes overwritten after a conflict")                                                             \
    X(REWRITE, "entries written again by recovery")                                                                    \
    X(UNSYNCED_LOST, "batches in progress that a crash took")                                                          \
    X(UNSYNCED_KEPT, "batches in progress that survived a crash")                                                      \
    X(FRAGMENT, "fragments")                                                                                           \
    X(COMMIT, "entries committed")                                                                                     \
    X(COMMIT_AHEAD, "commits ahead of the node's own disk")                                                            \
    X(COMMIT_OLD_TERM, "entries of an older term committed")                                                           \
    X(LEADER_STORED, "announcements of what a leader has stored")                                                      \
    X(COMMIT_EARLY, "commits by a follower before its leader")                                                         \
    X(ANSWER_COMMITTED, "proposals answered COMMITTED")                                                                \
    X(ANSWER_REFUSED, "proposals answered REFUSED")                                                                    \
    X(ANSWER_UNKNOWN, "proposals answered UNKNOWN")                                                                    \
    X(SESSION_OPENED, "sessions opened")                                                                               \
    X(SESSION_CLOSED, "sessions closed")                                                                               \
    X(SESSION_EXPIRED, "sessions expired")                                                                             \
    X(SESSION_REPEATED, "retries in sessions answered as before")                                                      \
    X(SESSION_SKIPPED, "commands in the log without effect, because of their session")                                 \
    X(SESSION_UNKNOWN, "commands refused for want of their session")                                                   \
    X(SESSION_RESTORED, "turns of restarted nodes that have sessions again")                                           \
    X(READ_DONE, "reads answered")                                                                                     \
    X(READ_REFUSED, "reads refused")                                                                                   \
    X(READ_REQUEST, "reads that a follower asked its leader about")                                                    \
    X(READ_ANSWER, "answers to those")                                                                                 \
    X(ACT_LEASES, "leaders with a lease whose followers changed their settings")                                       \
    X(LEASE, "turns of a leader with a lease")                                                                         \
    X(SLEPT_IN_TURN, "turns that began before a pause and ended after it")                                             \
    X(TIMEOUT_NOW, "leaders that told another node to campaign")                                                       \
    X(TRANSFER_DONE, "transfers of leadership done")                                                                   \
    X(TRANSFER_EXPIRED, "transfers that took too long")                                                                \
    X(TRANSFER_REFUSED, "transfers refused")                                                                           \
    X(TRANSFERRING, "proposals refused during a transfer")                                                             \
    X(DISK_ALARM, "disks that were too slow or too full to lead")                                                      \
    X(LOW_SPACE, "disks without space for another segment")                                                            \
    X(PEER_LAG, "followers told to lag")                                                                               \
    X(JOINT_ENTERED, "joint memberships entered")                                                                      \
    X(JOINT_LEFT, "joint memberships left")                                                                            \
    X(LEARNER_ADDED, "learners added")                                                                                 \
    X(PROMOTED, "learners that caught up and were promoted")                                                           \
    X(DEMOTED, "voters demoted")                                                                                       \
    X(REMOVED, "members removed")                                                                                      \
    X(LEADER_REMOVED, "leaders that removed themselves and went")                                                      \
    X(MEMBERSHIP_BACK, "memberships undone by a truncation")                                                           \
    X(REMOVAL_HEARD, "removed nodes that heard of it")                                                                 \
    X(DISK_IDS_WRITTEN, "memberships that only record disk ids")                                                       \
    X(WIPED, "disks wiped under an old id")                                                                            \
    X(FOREIGN_DISK, "foreign disks refused and named")                                                                 \
    X(CHANGE_DONE, "changes answered COMMITTED")                                                                       \
    X(CHANGE_REFUSED, "changes answered REFUSED")                                                                      \
    X(CHANGE_UNKNOWN, "changes answered UNKNOWN")                                                                      \
    X(SNAPSHOT_NAMED, "snapshots that got their names, made here or received")                                         \
    X(SNAPSHOT_MADE, "snapshots made")                                                                                 \
    X(SNAPSHOT_FAILED, "snapshots that could not be made or stored")                                                   \
    X(SNAPSHOT_ASKED, "snapshots asked for by an operator")                                                            \
    X(SNAPSHOT_OPENED, "nodes that started from a snapshot")                                                           \
    X(SNAPSHOT_BEHIND, "nodes that started with a log that begins behind one")                                         \
    X(SNAPSHOT_PART, "nodes that started with a part of a leader's snapshot")                                          \
    X(SNAPSHOT_GIVEN, "parts of snapshots given by who does not lead")                                                 \
    X(LOG_ROTTED, "logs that rotted")                                                                                  \
    X(FORGOT, "nodes that lost term and vote")                                                                         \
    X(END_LOST, "nodes that lost the end of their log")                                                                \
    X(READMITTED, "of those, that were added again, and vote")                                                         \
    X(REOPENED, "times the storage was opened again because of damage")                                                \
    X(RAN_FULL, "nodes that take no part for lack of space")                                                           \
    X(RESUMED, "of those, that resumed by themselves when there was free space")                                       \
    X(SCRUB_FOUND, "damage found in the background")                                                                   \
    X(REPAIRED, "nodes whose damaged entries were had from others")                                                    \
    X(FETCH, "damaged entries asked for")                                                                              \
    X(FETCH_ANSWER, "answers to that")                                                                                 \
    X(FETCHED, "entries given to who had them damaged")                                                                \
    X(COMPACTED, "logs compacted")                                                                                     \
    X(SEGMENT_DROPPED, "segments dropped from the front")                                                              \
    X(SEGMENT_REUSED, "of them kept, to be written over")                                                              \
    X(SNAPSHOT_SENT, "snapshots sent to a follower by a leader")                                                       \
    X(SNAPSHOT_CHUNK, "parts of snapshots sent")                                                                       \
    X(SNAPSHOT_RESENT, "parts of snapshots sent again after a loss")                                                   \
    X(SNAPSHOT_RESUMED, "snapshots that a leader went on with where another, or a start, had left them")               \
    X(SNAPSHOT_NEWER, "snapshots that a leader replaced by a newer one while sending")                                 \
    X(SNAPSHOT_REPLACED, "snapshots half received that gave way to another")                                           \
    X(SNAPSHOT_ROTTED, "snapshots that rotted while being received")                                                   \
    X(SNAPSHOT_REFUSED, "snapshots received, refused and asked for again")                                             \
    X(SNAPSHOT_RECEIVED, "snapshots received whole")                                                                   \
    X(SNAPSHOT_INSTALLED, "snapshots that a log gave way to")                                                          \
    X(SNAPSHOT_CONFLICT, "logs that gave way because of a conflict")                                                   \
    X(SNAPSHOT_RECOVERED, "logs that gave way at a start, after a crash between name and log")                         \
    X(SNAPSHOT_MEMBERS, "memberships taken from a snapshot")                                                           \
    X(SNAPSHOT_JOINER, "nodes with an empty log brought up by a snapshot")                                             \
    X(SNAPSHOT_CAUGHT_UP, "followers that needed a snapshot and caught up")                                            \
    X(STATE_LOST, "states that their programs reported as lost")                                                       \
    X(DATA_KEPT, "starts of state machines that had their state")                                                      \
    X(DATA_REFUSED, "of those, refused because the node's directory was another one")                                  \
    X(CRASH_IN_FILES, "power failures within work on snapshots' files")                                                \
    X(ACT_LATE, "initial members first started late")                                                                  \
    X(ACT_AWAY, "nodes down for long")                                                                                 \
    X(ACT_REJOIN, "removed nodes that came back with an empty disk")                                                   \
    X(ACT_REPLACE, "lost disks replaced")                                                                              \
    X(ACT_CARELESS, "changes of members while others were down or their disks gone")                                   \
    X(ACT_MOVE, "nodes that moved to another address")                                                                 \
    X(ACT_RECREATE, "clusters created again with an old disk left over")                                               \
    X(ACT_COPY, "directories set back to an older copy")                                                               \
    X(ACT_STORM, "long times in which most datagrams are lost")                                                        \
    X(ACT_SLOW, "callbacks that took about as long as an election timeout")                                            \
    X(ACT_LOOP, "nodes that died of a command")                                                                        \
    X(ACT_SHORT, "clusters whose disks are all low on space")                                                          \
    X(ACT_NAT, "datagrams from a translated address")                                                                  \
    X(ACT_LINK, "transfers over slow links")                                                                           \
    X(ACT_SWAP, "nodes started at each other's address")                                                               \
    X(ACT_ICMP, "probes of a leader's closed port")                                                                    \
    X(ICMP_LOST, "reports of a closed port that were lost")                                                            \
    X(ICMP_LATE, "reports of a closed port that were late")                                                            \
    X(ICMP_FORGED, "reports of a closed port that were forged")                                                        \
    X(EARLY_ELECTION, "leaders elected early after such reports")                                                      \
    X(EARLY_FORWARD, "of those, with forwarding")                                                                      \
    X(EARLY_CALLS, "of those, with calls of replica.h")                                                                \
    X(EARLY_LEADERS, "of those, with preferred leaders")                                                               \
    X(EARLY_NAT, "of those, behind address translation")                                                               \
    X(COMPARED, "checkpoints compared")                                                                                \
    X(ACT_DIGEST, "flaws in a member's state that all reported")                                                       \
    X(FLAW_RESULT, "flaws in a result that all reported")                                                              \
    X(FLAW_LOAD, "flaws in loading that all reported")                                                                 \
    X(REMINDED, "restarts with a disputed state")                                                                      \
    X(DISPUTE, "flaws while too few members ran for a verdict")                                                        \
    X(REBUILT, "flawed members that were rebuilt")                                                                     \
    X(ACT_CALLS, "calls of replica.h that ended")                                                                      \
    X(CALLS_RETRY_DONE, "of those, retries that were done")                                                            \
    X(CALLS_GIVEN_UP, "of those, retries that were given up")                                                          \
    X(CALLS_OPERATED, "of those, operations that were done")                                                           \
    X(CALLS_LEARNERS, "of those, learners added and votes changed")                                                    \
    X(CALLS_CLOSED, "replicas closed with calls in flight")                                                            \
    X(CALLS_FLOODED, "local reads while all places were taken")                                                        \
    X(CALLS_STEADY, "steady loads of a member that fitted again after a fault")                                        \
    X(CALLS_BACKLOG, "backlogs with reads behind them")                                                                \
    X(ACT_UPGRADE, "upgrades appended")                                                                                \
    X(UPGRADE_REFUSED, "upgrades refused because of a member")                                                         \
    X(TOO_OLD, "turns and starts of nodes that are too old")                                                           \
    X(ACT_CLOCK, "clocks that jumped")                                                                                 \
    X(KV_STEADY, "steady loads of kv.h that fitted again after a fault")                                               \
    X(KV_OPERATED, "requests of raftctl that were done")                                                               \
    X(ACT_KV, "calls of kv.h that were done")                                                                          \
    X(TURN_WITHOUT_CHORES, "turns that left the chores for later")                                                     \
    X(ACT_LEAVE, "leaders that handed over before closing")                                                            \
    X(ACT_CROWD, "snapshots of a full session table that were loaded")                                                 \
    X(ACT_VOLUME, "clusters whose leader waited at the bound of its log")                                              \
    X(VOLUME_REPLACED, "replaced members that caught up on a small volume")                                            \
    X(VOLUME_RECOVERED, "clusters whose snapshots were hindered on small volumes")                                     \
    X(VOLUME_REMOVED, "members that were removed while all saves failed")                                              \
    X(ACT_LAG, "clusters whose slow followers held the leader back")                                                   \
    X(ACT_SKEW, "clusters whose leases held under a minority's wrong clocks")                                          \
    X(ACT_REVERT, "clusters in which a majority was set back")                                                         \
    X(ACT_HEALTH, "clusters that reported their hanging disks and unheard members")                                    \
    X(ACT_LEADERS, "clusters whose preferred member led after the faults")                                             \
    X(LEADERS_SOON, "of those, within ten election timeouts")                                                          \
    X(ACT_FORWARD, "frames with forwarded commands")                                                                   \
    X(ACT_STORED, "commands that were done with a stored state")                                                       \
    X(STORED_RETRY_DONE, "retries among those")                                                                        \
    X(STORED_FULL_IN_APPLY, "batches that found no disk space in `apply`")                                             \
    X(STORED_FULL_IN_COMMIT, "batches that found no disk space in `commit`")                                           \
    X(STORED_FULL_IN_LOAD, "states that found no disk space in `load` or `clear`")                                     \
    X(STORED_LOG_FULL, "logs that ran full beside a stored state")                                                     \
    X(STORED_MAJORITY_SHORT, "turns in which a member knew that the majority lacks disk space")                        \
    X(STORED_READ_WITHOUT_ROOM, "reads of a state without disk space")                                                 \
    X(STORED_PAUSED, "members without disk space that stopped storing")                                                \
    X(STORED_SAVE_FAILED, "saves of a stored state that failed")                                                       \
    X(STORED_SAVE_PUT_OFF, "saves that were put off")                                                                  \
    X(STORED_AHEAD, "starts with a stored state that is ahead of its bookmark")                                        \
    X(STORED_SLOW_CALL, "functions of a stored state that took long")                                                  \
    X(STORED_LOST, "stored states that were reported as lost")                                                         \
    X(STORED_CLEARED, "stored states that were cleared")                                                               \
    X(STORED_UNSAVED, "states that were lost before their first save")                                                 \
    X(STORED_NOT_EMPTY, "first starts that were refused for their data")                                               \
    X(STORED_RESTORED, "starts with the state of the snapshot, and no bookmark")                                       \
    X(STORED_LOG_DAMAGED, "logs that were damaged before a rebuild")                                                   \
    X(STORED_SNAPSHOT_DAMAGED, "snapshots that were damaged before they were set aside")                               \
    X(STORED_MARK_UNWRITTEN, "marks of a loss that could not be written")                                              \
    X(STORED_RENAME_FAILED, "renames that found no disk space")                                                        \
    X(STORED_MARK_DAMAGED, "marks that were damaged")                                                                  \
    X(STORED_WRONG_LOAD, "stored states that were loaded wrongly")                                                     \
    X(STORED_WRONG_APPLY, "stored states that a command made wrong")                                                   \
    X(STORED_OUTVOTED_REBUILDS, "rebuilds of an outvoted state in an idle cluster")                                    \
    X(STORED_SHARED_ERRORS, "right states beside two that share a wrong load")                                         \
    X(STORED_OUTVOTED_STARTS, "starts with a stored state that was outvoted")                                          \
    X(STORED_SUSPECT_LOADED, "suspect snapshots that their members loaded again")                                      \
    X(STORED_WITHHELD, "notices that a suspect snapshot is withheld")                                                  \
    X(STORED_COMMITS_LOST, "power failures that undid commits")                                                        \
    X(STORED_DAMAGE_RETURNED, "power failures that undid a rebuild")                                                   \
    X(STORED_LOOP_DISPATCH, "dispatches of a program's own loop")                                                      \
    X(STORED_LOOP_LATE, "loops that were briefly late")                                                                \
    X(STORED_LOOP_STUCK, "loops that were late by seconds")                                                            \
    X(STORED_LOOP_KILLED, "members that were killed while their loop was late")                                        \
    X(STORED_LOOP_REPLACED, "dispatches that replaced a state")                                                        \
    X(STORED_LOOP_BATCH_KEPT, "batches that kept their size after a late loop")                                        \
    X(STORED_LOOP_LED, "trials of a leader whose loop was late")                                                       \
    X(STORED_LOOP_STALLED, "trials of a leader whose loop outlasted the write-stall time")                             \
    X(STORED_CRASH_WITHIN, "crashes within a call of a replica with a stored state")                                   \
    X(ACT_LIFE, "replicas that were opened as by a program")                                                           \
    X(LIFE_START_CRASHED, "opens that a crash ended")                                                                  \
    X(LIFE_START_FULL, "opens that failed on a full disk")                                                             \
    X(LIFE_FOUNDED_WITH_DATA, "clusters that were founded with data")                                                  \
    X(LIFE_ADDED, "replicas that a call added")                                                                        \
    X(LIFE_JOINED, "replicas that joined by a longer list")                                                            \
    X(LIFE_LOST_DISK, "opens that were refused for a lost directory")                                                  \
    X(LIFE_BACKUP_WRITTEN, "backups that a replica wrote")                                                             \
    X(LIFE_BACKUP_READ, "backups that were read from a replica's disk")                                                \
    X(LIFE_BACKUP_STREAMED, "backups that were read from its memory")                                                  \
    X(LIFE_FROM_BACKUP, "restores from a backup")                                                                      \
    X(LIFE_FROM_OLDER, "restores from an earlier cluster's backup")                                                    \
    X(LIFE_WRONG_CLOCK, "members that were restored with a wrong clock")                                               \
    X(LIFE_LEARNER, "members that were restored as learners")                                                          \
    X(LIFE_FROM_SURVIVOR, "restores from a directory")                                                                 \
    X(LIFE_TO_POINT, "restores to a point in its log")                                                                 \
    X(LIFE_FROM_STATE, "restores from a state")                                                                        \
    X(LIFE_UNCOMMITTED, "directories whose log had commands that no member had applied")                               \
    X(LIFE_POINT_REFUSED, "points that the files did not reach")                                                       \
    X(LIFE_RESTORE_STRUCK, "restores that met a crash or a full disk")                                                 \
    X(ACT_CALLERS, "commands of callers that were done")                                                               \
    X(CALLERS_QUERY, "queries of callers that were answered")                                                          \
    X(CALLERS_RETRY_DONE, "retries of callers that were done")                                                         \
    X(CALLERS_REFUSED, "commands that `accept` refused")                                                               \
    X(CALLERS_OUTDATED, "commands that named an old version")                                                          \
    X(CALLERS_DECLINED, "calls that met a member without the callbacks")                                               \
    X(CALLERS_REPLY_LOST, "replies that the leader no longer had")                                                     \
    X(CALLERS_LOSS, "calls that lost one datagram in a calm cluster")                                                  \
    X(CALLERS_WAITED, "queries that were postponed and then answered")                                                 \
    X(CALLERS_POLLED, "queries of callers that polled until the answer")                                               \
    X(CALLERS_OVERLOAD, "overloads of queries")                                                                        \
    X(CALLERS_STEADY, "steady loads of a caller that fitted again after a fault")                                      \
    X(CALLERS_BUSY, "callers with hundreds of calls in flight")                                                        \
    X(CALLERS_COSTLY, "busy callers whose calls became expensive")                                                     \
    X(CALLERS_SEARCH, "searches for a leader among silent addresses")                                                  \
    X(CALLERS_EXTRA_OPENED, "extra sessions that were opened")                                                         \
    X(CALLERS_EXTRA_REFUSED, "extra sessions that a leader could not spare")                                           \
    X(CALLERS_EXTRA_EVICTED, "extra sessions that were evicted")                                                       \
    X(CALLERS_EXTRA_LEFT, "UNKNOWN commands that left an extra session to their retries")                              \
    X(CALLERS_EVICTED_IDLE, "commands of idle callers that had been evicted")                                          \
    X(CALLERS_EVICTED_COPY, "duplicates of applied commands that met an eviction")                                     \
    X(CALLERS_CROWD, "commands whose session a crowd had ended")                                                       \
    X(CALLERS_GIVEN_UP, "retries of callers that were given up")                                                       \
    X(ACT_ARCHIVE, "archives that were current again after faults")                                                    \
    X(ARCHIVE_POWER, "power failures of an archiver")                                                                  \
    X(ARCHIVE_GAP, "gaps that an archiver reported")                                                                   \
    X(ARCHIVE_BACKUP_REFUSED, "backups that an archiver refused")                                                      \
    X(ARCHIVE_ROLLED_BACK, "rollbacks of an archiver's disk")                                                          \
    X(ARCHIVE_HEALTHY, "restores of an archive that was called healthy")                                               \
    X(ARCHIVE_EXPIRED, "folders of an archive that expired")                                                           \
    X(ARCHIVE_RESTORED, "points that were restored from an archive")                                                   \
    X(ARCHIVE_UPGRADED, "commands after an upgrade that were restored from an archive")                                \
    X(ARCHIVE_REFUSED, "points that a copy of an archive could not give")                                              \
    X(ACT_FEED, "clusters whose consumers caught up after faults")                                                     \
    X(FEED_EVENT, "events that consumers got")                                                                         \
    X(FEED_NOT_YET, "answers that a consumer has no events yet")                                                       \
    X(FEED_GAP, "gaps in a feed")                                                                                      \
    X(FEED_QUERY, "queries that gave a cursor")                                                                        \
    X(FEED_READY, "listings that a watch completed")                                                                   \
    X(FEED_CURSOR, "pages of changes that a watch got")                                                                \
    X(FEED_RELISTED, "gaps in a watch")                                                                                \
    X(FEED_FULL_PAGE, "full pages of events")                                                                          \
    X(FEED_PARTIAL, "turns of a watched node whose store was partial")                                                 \
    X(FEED_RESTORED, "gaps in a feed because of a restore")                                                            \
    X(FEED_FORGOTTEN, "clusters that forgot their frozen consumers")                                                   \
    X(FEED_NARROW, "narrow links that consumers shared with commands")                                                 \
    X(FEED_RESTARTED, "rolling restarts that gave an absent consumer no gap")                                          \
    X(FEED_FAILOVER, "failovers that gave quiet consumers no gap")                                                     \
    X(ACT_TIMERS, "outages of a cluster with leases")                                                                  \
    X(TIMERS_ENDED, "leases that a due command ended")                                                                 \
    X(TIMERS_READ, "reads of an item that expires")                                                                    \
    X(TIMERS_GONE, "runs of members that a due command ended")                                                         \
    X(TIMERS_STALL, "pauses and jumps in the log time of a leader with leases")                                        \
    X(TIMERS_BUSY, "slow callbacks and late loops of a program with leases")                                           \
    X(TIMERS_UPGRADED, "upgrades after which leases began to end")                                                     \
    X(TIMERS_DEAD, "killed followers whose runs had to end on time")                                                   \
    X(ACT_SPACE, "clusters with a stored state that wrote again after other files were removed")                       \
    X(SPACE_REFUSED, "clusters that refused commits to keep disk space for a snapshot")                                \
    X(SPACE_WAITED, "commits that waited for a slow snapshot beyond their timeout")                                    \
    X(SPACE_TIMED_OUT, "commits that timed out behind a hanging snapshot")                                             \
    X(SPACE_OUTGROWN, "stored states that outgrew their volumes")                                                      \
    X(BURST_WHOLE, "bursts that arrived whole")                                                                        \
    X(BURST_BROKEN, "bursts that lacked a fragment")                                                                   \
    X(HEALED, "clusters healed in time")

enum sim_count {
#define SIM_COUNT_ENUM(name, text) SIM_COUNT_##name,
    SIM_COUNT_TABLE(SIM_COUNT_ENUM)
#undef SIM_COUNT_ENUM
        SIM_COUNT_TOTAL
};

struct sim_counts {
    uint64_t of[SIM_COUNT_TOTAL];
};

/* Returns a description of what is counted. */
const char *sim_count_text(enum sim_count which);

/* Adds `from` to `to`. */
void sim_counts_add(struct sim_counts *to, const struct sim_counts *from);

/* What a driver has counted since its start. */
struct sim_traffic {
    uint64_t refused;
    uint64_t bursts_whole;
    uint64_t bursts_broken;
};

struct dgraft_driver_status;

/* Adds what a driver has counted since `seen`, and updates that. */
void sim_counts_add_traffic(struct sim_counts *to, struct sim_traffic *seen, const struct dgraft_driver_status *status);

#endif

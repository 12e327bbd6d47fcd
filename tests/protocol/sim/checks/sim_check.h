/* The checker. It keeps a history outside the nodes, which survives their crashes, and checks these rules after every
 * step. It uses only what a node cannot hide: the datagrams it sends, what reaches its disk, and what it applies and
 * answers.
 *
 *   I-LEAD     at most one leader in a term, ever
 *   I-VOTE     at most one vote of a node in a term, ever, on the wire
 *   I-DURVOTE  no term or vote is sent before it is on the sender's disk
 *   I-TERM     the term never falls: in memory, on disk, across restarts
 *   I-LM       entries with the same index and term have the same contents and the same predecessor
 *   I-LAO      a leader's log never shrinks in its term
 *   I-LC       every committed entry is in the log of every leader of a later term
 *   I-SMS      a node applies only committed entries, in order, and each once per start
 *   I-CI       the commit index never falls, and never exceeds the log, or what the term's leader has shown
 *   I-CQ       when the commit index first reaches an entry, a majority of each set of voters holds it on the disks
 *              that the membership records; every leader was a voter when it was elected, by such majorities
 *   I-CFG      a node uses the newest membership in its log; a new one is made only after the one before it is
 *              committed, has majorities that overlap with those before, and changes something
 *   I-TRUNC    a disk's log shrinks only at a conflict, and never loses a committed entry
 *   I-ACK      an acknowledged prefix is on the sender's disk and equals the leader's
 *   I-SNAP     a snapshot has only committed and applied entries, and equals the result of replaying them; it gets its
 *              name only when all of it is on the disk; it makes no index fall, and the log begins at most after it
 *   I-REPLY    COMMITTED is committed; REFUSED never appears in a log; each request is answered at most once
 *   I-ONCE     each command of a session has one effect and one answer; all nodes have equal sessions
 *   I-READ     a read sees everything that was committed when it began
 *   I-VERSION  the version rises only after every member has reported it, and is the same on all nodes; no state
 *              machine gets a later one than it understands, and a node that is too old does not become a voter
 *   I-TIME     the log's time is the same on all nodes, never falls, and goes at nearly real speed under one leader
 *   I-DUR      after a crash the log is what was durable, plus at most the writes under way */
#ifndef SIM_CHECK_H
#define SIM_CHECK_H

#include "node/testing/sim/sim_network.h"
#include "sim_members.h"
#include "sim_tree.h"
#include "tests/protocol/sim/campaign/sim_counts.h"
#include "tests/protocol/sim/campaign/sim_trace.h"
#include "tests/protocol/sim/world/sim_machine.h"

#include <dgraft/driver.h>

#define SIM_FINDING_BYTES 400u

/* What one node has on its disk, and what it has shown since its start. If the log holds the last entry of the
 * snapshot, the disk holds the log; otherwise only the snapshot. See sim_ghost_last and sim_ghost_term. */
struct sim_ghost {
    dgraft_term *terms; /* by index: the log that would survive any crash, and the entries removed before it */
    dgraft_index capacity;
    dgraft_index last;
    uint64_t shortened_at;           /* `pieces` when entries of it were last replaced */
    struct dgraft_position replaced; /* the last of these */
    struct dgraft_position snapshot; /* the newest whose name would survive any crash */
    struct dgraft_snapshot part;     /* the last synced part of a snapshot being received */
    uint64_t part_bytes;             /* how much of it would survive any crash */
    uint64_t stored_digest;          /* of the leader's snapshot that it acknowledged last since it started */
    uint64_t stored;                 /* bytes of it */
    bool stored_whole;
    dgraft_term state_term;
    dgraft_node_id state_vote;
    dgraft_node_id *votes_durable; /* by term */
    dgraft_node_id *votes_sent;    /* by term */
    dgraft_term vote_capacity;
    dgraft_term *before_crash; /* copy of terms when the node went down */
    dgraft_index before_last;
    dgraft_index unsynced_keep; /* the least that a batch under way then would have kept */
    uint32_t unsynced_count;
    uint64_t unsynced_number; /* the highest of a batch that was under way at any crash */
    bool running;
    uint64_t initial_disk_id; /* of the disk that it had as an initial member; 0: it was none, or unknown */
    uint64_t store;           /* of its present disk; 0: unknown */
    uint64_t lost_disk_id;    /* of its previous disk, whose entries follow: it may have acknowledged them */
    dgraft_term *lost_terms;
    dgraft_index lost_last;
    dgraft_index may_keep;          /* where the log ended before its end was lost, until a batch is written again */
    struct dgraft_core_status seen; /* after its last turn */
    dgraft_index applied;           /* newest command applied since the start, or in the installed snapshot */
    dgraft_index lagged;            /* a leader's snapshot was installed, and no entry after it is committed yet */
};

/* What is known about a term. */
struct sim_term {
    dgraft_node_id leader;
    struct dgraft_position tip; /* newest position that the leader is known to have */
    dgraft_index first;         /* the leader's first own entry; 0: unknown */
    dgraft_term first_before;
    uint64_t round_max;
    dgraft_index announced;                 /* the highest index in a LEADER_STORED */
    dgraft_node_set granted[SIM_NODES_MAX]; /* the nodes that voted for each candidate, on the wire */
    dgraft_index shown[SIM_NODES_MAX];      /* how far the leader's appends and snapshots to each node reach */
    uint64_t sent_digest[SIM_NODES_MAX];    /* of the snapshot that each is being sent */
    uint64_t sent[SIM_NODES_MAX];           /* bytes of it */
    uint64_t stamp_ns;                      /* a log time of this term */
    uint64_t stamped_by_ns;                 /* the leader had reached it by then; 0: none is known */
    uint64_t stream[SIM_NODES_MAX];         /* in each node's newest FORWARD; 0: it has sent none */
    dgraft_node_set restarted;              /* the nodes that have forwarded from more than one process */
};

/* The effect of a command, as shown by the first node that handled it. */
enum sim_effect { SIM_EFFECT_NONE = 0, SIM_EFFECT_APPLIED, SIM_EFFECT_SKIPPED };

struct sim_committed {
    dgraft_term term;
    dgraft_term leader_term; /* in which it was first seen committed */
    dgraft_index command;    /* newest command outside of sessions up to here */
    uint64_t operation;      /* of a command; 0 otherwise */
    dgraft_index session;    /* the command's session; 0: none */
    enum sim_effect effect;
    uint64_t machine;             /* of a command with an effect: hash of the state machine after it */
    dgraft_node_id sessions_node; /* the first node that had applied exactly this much; 0: none yet */
    uint64_t sessions;            /* hash of its sessions then */
    uint64_t log_time_ns;         /* of a command with an effect */
};

#define SIM_UPGRADES_MAX 256u

struct sim_upgrade {
    struct dgraft_position position;
    uint32_t version;
};

struct sim_versions {
    uint32_t started[SIM_NODES_MAX];               /* the newest that each node was ever started with */
    uint32_t reported[SIM_NODES_MAX];              /* the newest that it has ever reported */
    struct sim_upgrade upgrades[SIM_UPGRADES_MAX]; /* all that reached a disk */
    uint32_t count;
    dgraft_index voters_checked_at;
};

enum sim_operation_fate { SIM_FATE_NONE = 0, SIM_FATE_APPENDED = 1, SIM_FATE_REFUSED = 2 };

struct sim_message; /* fragments of one message under way */

struct sim_check {
    struct sim_counts *counts;
    struct sim_trace *trace;
    uint32_t node_count;
    uint64_t cluster;
    struct sim_tree tree;
    struct sim_members members;
    /* Returns the membership that a node uses now; NULL: none. */
    const struct dgraft_membership *(*claimed)(void *context, dgraft_node_id node);
    void *claimed_context;
    struct sim_ghost ghosts[SIM_NODES_MAX];
    struct sim_term *terms;
    dgraft_term term_capacity;
    struct sim_committed *committed; /* by index, from 1 */
    dgraft_index committed_capacity;
    dgraft_index committed_last;
    struct sim_versions versions;
    uint64_t log_time_ns; /* of the newest command that was applied */
    bool flawed;          /* a member was made to differ, so answers and sessions are no longer checked */
    uint8_t *fates;       /* by operation */
    uint64_t fate_capacity;
    struct sim_message *messages;
    uint64_t payload_bytes;           /* of all records, chunks and fragments that were sent */
    uint64_t pieces;                  /* number of pieces of messages sent */
    uint64_t begun;                   /* `pieces` when the message being checked was begun */
    struct dgraft_entry *descriptors; /* buffer for decoding an APPEND */
    char finding[SIM_FINDING_BYTES];  /* empty: none */
    struct sim_check *newer;          /* of the cluster that replaced this one, which gets the findings; NULL: none */
};

bool sim_check_open(struct sim_check *check, uint32_t node_count, struct sim_counts *counts, struct sim_trace *trace);
void sim_check_close(struct sim_check *check);

/* Return the last index that a node's disk holds, and the term at an index; 0 if the disk does not hold it. */
dgraft_index sim_ghost_last(const struct sim_ghost *ghost);
dgraft_term sim_ghost_term(const struct sim_check *check, const struct sim_ghost *ghost, dgraft_index index);

/* Returns whether a node's present disk, or the one that it has lost, holds an entry. */
bool sim_ghost_any_disk_holds(const struct sim_check *check, const struct sim_ghost *ghost,
                              struct dgraft_position position);

/* The same for the lost disk alone. */
bool sim_ghost_lost_disk_holds(const struct sim_ghost *ghost, struct dgraft_position position);

/* Notes a broken rule of safety or progress (sim_target.h); only the first one counts. Returns false, so
 * that the caller can return that. */
bool sim_check_fail(struct sim_check *check, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Returns whether a rule was broken. */
bool sim_check_broken(const struct sim_check *check);

/* Returns whether the finding is one of progress. The names of those rules begin with "L-". */
bool sim_check_is_stalled(const struct sim_check *check);

/* Forgets a finding of progress, so that one of safety can take its place. The trace shows both. */
void sim_check_drop_stall(struct sim_check *check);

/* Call it when a node sends a datagram; `to` is 0 for a client. */
void sim_check_sent(struct sim_check *check, dgraft_node_id from, dgraft_node_id to, const uint8_t *bytes, size_t size);

/* Call it before a damaged datagram arrives: a decoder must not accept all of it. */
void sim_check_damaged(struct sim_check *check, const uint8_t *bytes, size_t size);

/* Returns whether a datagram has lost whole frames at its end, and nothing else. The rest is then valid. */
bool sim_check_cut_between_frames(struct sim_check *check, const struct sim_packet *packet);

/* Call it when a node's disk has synced a range of a file. */
void sim_check_synced(struct sim_check *check, dgraft_node_id node, const char *path, const uint8_t *bytes,
                      uint64_t size, uint64_t begin, uint64_t end);

/* Call it when a node goes down for any reason. The contents of its disk are remembered for sim_check_opened. */
void sim_check_down(struct sim_check *check, dgraft_node_id node);

/* Call it after sim_check_down, for each range of a segment that was written, but may not have reached the disk. */
void sim_check_unsynced(struct sim_check *check, dgraft_node_id node, const uint8_t *bytes, uint64_t size,
                        uint64_t begin, uint64_t end);

/* Call it between sim_check_down and opening, if a node's disk was replaced by an empty one. */
void sim_check_wiped(struct sim_check *check, dgraft_node_id node, uint64_t store);

/* The same, if a node's disk has lost term and vote: it holds the same entries, but has another disk id. */
void sim_check_forgot(struct sim_check *check, dgraft_node_id node, uint64_t store);

/* The same, if also its log now ends with `last`. */
void sim_check_lost_end(struct sim_check *check, dgraft_node_id node, uint64_t store, dgraft_index last);

/* Copies what is known about a node that is down, together with its disk. Returns false if there is no memory, which is
 * noted. */
bool sim_ghost_copy(struct sim_check *check, dgraft_node_id node, struct sim_ghost *copy);

/* Call it when the disk of a node that is down is replaced by an older copy; takes ownership of the ghost's contents.
 * The node may have acknowledged what the disk held before, so others must hold it. */
void sim_check_set_back(struct sim_check *check, dgraft_node_id node, struct sim_ghost *older);
void sim_ghost_free(struct sim_ghost *ghost);

/* Call it when a node has opened its directory. */
void sim_check_opened(struct sim_check *check, dgraft_node_id node, const struct dgraft_core_status *status);

/* Call it after each turn. */
void sim_check_turned(struct sim_check *check, dgraft_node_id node, const struct dgraft_core_status *status);

/* Call it if the storage was opened again in this turn: its oldest segment may be another one. */
void sim_check_reopened(struct sim_check *check, dgraft_node_id node);

/* Call it when a node continues with what is on its disk. No promise may be lost, but it may have to apply entries
 * again. `commit` is its commit index now, which may be lower than before; if it is higher, a leader must have shown
 * that. */
void sim_check_came_back(struct sim_check *check, dgraft_node_id node, dgraft_index commit);

/* Call it after sim_check_turned, for each command applied or answer given in that turn. `machine` is the hash of the
 * state machine after the command. */
void sim_check_applied(struct sim_check *check, dgraft_node_id node, struct dgraft_position position,
                       uint64_t operation, uint64_t machine);
void sim_check_answered(struct sim_check *check, dgraft_node_id node, uint64_t operation,
                        const struct dgraft_proposal_answer *answer);

/* Call it when a read begins. Returns the newest committed command, which the read must see. */
dgraft_index sim_check_read_made(const struct sim_check *check);

/* sim_check_snapshot.c */

/* Call it when a file's name is durable on a node's disk, with the contents that the disk holds. Only snapshots are
 * checked. */
void sim_check_named(struct sim_check *check, dgraft_node_id node, const char *path, const uint8_t *bytes,
                     uint64_t size);
/* Call it when a node has synced a part of a leader's snapshot: bytes `begin` to `end` were written since the last
 * sync. */
void sim_check_part_synced(struct sim_check *check, dgraft_node_id node, const uint8_t *bytes, uint64_t begin,
                           uint64_t end);

/* Call it when a node has opened with a part of a leader's snapshot, `bytes`, synced up to `synced_end`, and continues
 * to receive it. */
void sim_check_part(struct sim_check *check, dgraft_node_id node, const uint8_t *bytes, uint64_t size,
                    uint64_t synced_end, const struct dgraft_core_status *status);

/* Call it when a node's state machine has loaded a snapshot, in the last turn or during opening. */
void sim_check_restored(struct sim_check *check, dgraft_node_id node, const struct sim_machine *machine);
/* Call it after a turn or opening, with the last entry applied and the machine's state. */
void sim_check_stopped(struct sim_check *check, dgraft_node_id node, dgraft_index applied,
                       const struct sim_machine *machine);
/* Call it before sim_check_turned, if a leader's snapshot was installed in that turn. */
void sim_check_installed(struct sim_check *check, dgraft_node_id node, const struct dgraft_core_status *status);
bool sim_check_chunk(struct sim_check *check, const struct dgraft_frame *frame, dgraft_node_id to);
bool sim_check_stored(struct sim_check *check, const struct dgraft_frame *frame);
/* Checks what a node reports about its snapshot and its log's beginning. */
bool sim_check_begins(struct sim_check *check, dgraft_node_id node, const struct dgraft_core_status *status);

/* sim_check_sessions.c */

/* Call it after a turn, with the last entry applied and the hash of the sessions. */
void sim_check_sessions(struct sim_check *check, dgraft_node_id node, dgraft_index applied, uint64_t digest);
/* Call it when a command in a session was answered COMMITTED: the answer must be the one that the machine gave when the
 * command took effect. */
void sim_check_remembered(struct sim_check *check, uint64_t operation, const struct dgraft_proposal_answer *answer);
/* Checks that a node was right to omit the commands from `from` up to, but not including, `to`. */
bool sim_check_skipped(struct sim_check *check, dgraft_node_id node, dgraft_index from, dgraft_index to);
bool sim_check_effect(struct sim_check *check, dgraft_node_id node, dgraft_index index);

/* sim_check_versions.c */

/* Call these when a node starts, when it sends a REPORT, and when a SESSION entry reaches a disk. */
void sim_check_program(struct sim_check *check, dgraft_node_id node, uint32_t version);
void sim_check_reported(struct sim_check *check, dgraft_node_id node, uint32_t version);
bool sim_check_upgrade(struct sim_check *check, const struct dgraft_record *record);
/* Returns the cluster's version after a committed entry. */
uint32_t sim_version_at(const struct sim_check *check, dgraft_index index);
/* Checks the version that a node has `told` for an entry that it has applied. `own` is that of its state machine. */
bool sim_check_version(struct sim_check *check, dgraft_node_id node, dgraft_index index, uint32_t told, uint32_t own);
/* Call it after each turn. */
void sim_check_voters_versions(struct sim_check *check);

struct sim_times {
    uint64_t log_ns;      /* of the command */
    uint64_t proposed_ns; /* its leader read the clock for it after this time; 0: unknown */
    uint64_t now_ns;
    uint64_t wall_offset_most_ns; /* no clock was ever further ahead */
};

/* Call it after sim_check_applied has found nothing. */
void sim_check_log_time(struct sim_check *check, dgraft_node_id node, dgraft_index index,
                        const struct sim_times *times);

/* Used by the checker's own files. */
struct sim_term *sim_check_term(struct sim_check *check, dgraft_term term); /* NULL: broken */
bool sim_check_entry(struct sim_check *check, dgraft_index index, const struct sim_entry *entry, const char *where);
/* Checks a commit index that is higher than everything committed so far. */
bool sim_check_commit(struct sim_check *check, dgraft_node_id node, dgraft_term leader_term, bool leads,
                      dgraft_index upto);
bool sim_check_leader(struct sim_check *check, dgraft_node_id node, dgraft_term term);
/* Notes that a leader's log reaches `end`. A leader's log only grows in its term, so everything it sends belongs to one
 * log. */
bool sim_check_extends(struct sim_check *check, dgraft_term term, struct dgraft_position end);
/* Checks a vote that `node` sends for `candidate`: as a request, as a grant, or in a message that only a leader
 * sends. */
bool sim_check_vote(struct sim_check *check, dgraft_node_id node, dgraft_term term, dgraft_node_id candidate);
bool sim_ghost_reserve(struct sim_ghost *ghost, dgraft_index index);
bool sim_ghost_reserve_votes(struct sim_ghost *ghost, dgraft_term term);

#endif

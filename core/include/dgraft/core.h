/* The Raft protocol as one pure function: an event in, actions out.
 *
 *     void *memory = ... dgraft_core_size(&config) bytes, aligned for max_align_t ...;
 *     struct dgraft_core *core = dgraft_core_init(memory, &config);
 *     dgraft_step(core, &(struct dgraft_event){.kind = DGRAFT_EVENT_START, ...}, actions);
 *     for (;;) { wait for an event or actions->wake_at_ns; dgraft_step(core, &event, actions); carry actions out; }
 *
 * A core uses no allocation, clock, randomness, I/O, callback or global state: the same events give the same actions.
 * Its state is one block without pointers, so a copy made with memcpy is an independent core. The program around it,
 * the host, supplies the disk, the network, the clock and the state machine. Sections in brackets are those of Ongaro's
 * dissertation, "Consensus: Bridging Theory and Practice". */
#ifndef DGRAFT_CORE_H
#define DGRAFT_CORE_H

#include <dgraft/action.h>
#include <dgraft/event.h>
#include <dgraft/status.h>
#include <dgraft/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The largest entry_bytes_max. dgraft_config_check checks the bounds of all fields. */
#define DGRAFT_ENTRY_BYTES_MAX_TOP (16u * 1024 * 1024)

struct dgraft_config {
    dgraft_node_id self;
    uint32_t members_max; /* voters and learners together, 1 to DGRAFT_MEMBERS_MAX */
    /* Must differ between nodes, and be new at every start. Nodes with equal seeds draw equal election timeouts, and
     * may never elect a leader. If a node repeats its seed and its clock has restarted, too, it may accept the answer
     * to a read from before the restart, and return stale data. Use a random number, or `starts << 8 | self` with a
     * count of starts that is durable before START. */
    uint64_t seed;
    dgraft_time_ns election_timeout_ns;   /* a node campaigns after 1 to 2 times this long without a leader [§3.4] */
    dgraft_time_ns heartbeat_interval_ns; /* less than half of election_timeout_ns */
    uint32_t runs_max;                    /* how many of the newest runs (entries of one term) to remember, 8 to 65536;
                                             16 B each */
    uint32_t inflight_max;                /* appends in flight per follower, 1 to 4096; 16 B each */
    uint64_t inflight_bytes_max;          /* bytes of entries in flight per follower; one append is always allowed */
    uint64_t uncommitted_bytes_max;       /* beyond this, proposals are refused as BUSY; one entry is always allowed,
                                             and each counts 64 B extra */
    uint32_t entry_bytes_max;             /* largest payload, up to DGRAFT_ENTRY_BYTES_MAX_TOP */
    uint32_t reads_max;                   /* reads (by id) waiting at once, 1 to 1024 */
    /* Reads under a lease [§6.4.1]. 0: none. Otherwise the largest difference in speed between the clocks of any two
     * nodes, in millionths, up to 500,000, and the same on all nodes. If the clocks differ by more, reads may be stale.
     * A lease begins when the heartbeats that a quorum answered were sent, and lasts an election timeout less this
     * fraction. After a start a node refuses its vote for an election timeout, because it may have answered such
     * heartbeats before. Nodes with another election timeout, or without leases, may vote while the leader still reads.
     * So change lease_drift_ppm, and election_timeout_ns if there are leases, only while all nodes are stopped.
     *
     * With leases, read the clock for an event's now_ns after the message or the read has arrived. With an earlier time
     * a follower would vote too early, and a leader would read after the end of its lease. */
    uint32_t lease_drift_ppm;
    uint32_t lag_notice_entries;   /* a notice reports followers that lack this many entries; 0: never */
    dgraft_time_ns write_stall_ns; /* a leader hands over leadership if a WRITE takes longer; 0: never */
    uint32_t snapshot_chunk_bytes; /* bytes of a snapshot in one message, 1 to DGRAFT_SNAPSHOT_CHUNK_MAX; 4 in flight */
    uint32_t reserved;             /* must be 0 */
    uint64_t compact_tail;         /* entries kept before the newest snapshot: a follower that lacks fewer needs no
                                      snapshot */
    uint64_t compact_slow_max;     /* entries kept there for slow followers that still answer; at least compact_tail */
};

/* Returns how many runs of terms a core can hold. Damage in the middle of a run splits it into three. */
static inline uint32_t dgraft_config_runs(const struct dgraft_config *config)
{
    return config->runs_max + 2 * DGRAFT_DAMAGE_MAX;
}

enum dgraft_role {
    DGRAFT_ROLE_FOLLOWER = 1, /* also a learner's role */
    DGRAFT_ROLE_PRE_CANDIDATE = 2,
    DGRAFT_ROLE_CANDIDATE = 3,
    DGRAFT_ROLE_LEADER = 4
};

struct dgraft_core; /* opaque */

/* Fills in the defaults for node `self`: 5 members, election timeout 150 ms, heartbeats every 30 ms, 256 runs, 64
 * appends of together 8 MiB in flight, 64 MiB uncommitted, entries of up to 1 MiB + 4 KiB, 64 reads, no leases, no
 * notices of lag, no limit for a write's time, chunks of 64 KiB, 1024 entries kept before a snapshot and 65536 for slow
 * followers. The seed is `self`, which is not new at every start: replace it. */
void dgraft_config_defaults(struct dgraft_config *config, dgraft_node_id self);

/* Returns OK; or CONFIG, and one sentence in *why (unless NULL) that names the field and its bounds. */
DGRAFT_MUST_USE enum dgraft_status dgraft_config_check(const struct dgraft_config *config, const char **why);

/* Returns the size of a core in bytes. It depends only on the configuration, which must be valid, and never grows. */
size_t dgraft_core_size(const struct dgraft_config *config);

/* Returns how many bytes dgraft_actions_init needs: enough for the actions of any step. */
size_t dgraft_actions_size(const struct dgraft_config *config);

/* Makes a core in `memory`, which has dgraft_core_size bytes, aligned as by malloc. The memory belongs to the core
 * until the caller stops using it; there is nothing to close. Returns NULL if the configuration is invalid. The first
 * event must be START. */
struct dgraft_core *dgraft_core_init(void *memory, const struct dgraft_config *config);

/* Turns a copy of a core's block, read back from a file, into a core again. `memory` is as for dgraft_core_init, and
 * `config` is the one that the core was made with. Returns NULL if the block is not a core of this build and
 * configuration. Whatever the bytes are, a step stays within the block. */
struct dgraft_core *dgraft_core_adopt(void *memory, const struct dgraft_config *config);

/* Prepares `memory`, which has dgraft_actions_size bytes, to hold the actions of a step. */
struct dgraft_actions *dgraft_actions_init(void *memory, const struct dgraft_config *config);

/* Takes one event, and replaces `actions` by those that follow from it. `event` and everything it points to are
 * borrowed for the call; a WRITE that appends refers to the event's entries by number.
 *
 * Returns OK; MISUSE for an event that the host may not send now (a second START, another event before START, DURABLE
 * of a seq that was never written, APPLIED beyond the last APPLY, SENT without a SEND); UNSUPPORTED for a START with
 * `recovering` set. After an error the core is unchanged and `actions` is empty. A peer's message always returns OK: if
 * the protocol has no use for it, the core ignores it and counts it in the status. Cost: constant in the size of the
 * log. */
DGRAFT_MUST_USE enum dgraft_status dgraft_step(struct dgraft_core *core, const struct dgraft_event *event,
                                               struct dgraft_actions *actions);

/* What a leader knows about a member. */
struct dgraft_peer_status {
    dgraft_node_id id;
    bool voter;
    bool departing;     /* it was removed, and the leader is still telling it so */
    bool caught_up;     /* a learner that follows closely enough to become a voter */
    bool recent;        /* heard from within the last election timeout */
    bool probing;       /* the leader is searching for the point where the logs differ, one append at a time */
    dgraft_index match; /* the last entry known to be durable there */
    dgraft_index next;  /* the next entry to send */
    uint32_t inflight;  /* appends in flight */
    uint64_t inflight_bytes;
    bool snapshot;              /* it needs a snapshot: the entries it lacks are compacted */
    uint64_t snapshot_offset;   /* bytes of the snapshot that are stored there */
    dgraft_time_ns heard_at_ns; /* time of its last message; 0: never */
    uint64_t store;          /* its disk id, as the membership records it or as it was first heard in this leadership;
                                   0: unknown */
    uint64_t foreign_store;  /* another disk that uses this node id; its votes and acknowledgements do not count; 0:
                                   none */
    bool recovering;         /* that disk forgot its promises, and a leader will accept it by itself */
    uint64_t answered_round; /* the newest round of heartbeats that it answered */
};

/* Entries that are damaged here, and what other nodes reported about them. */
struct dgraft_damage_status {
    struct dgraft_damage damage;
    dgraft_node_set have_not;  /* nodes whose logs have other entries there */
    dgraft_node_set damaged;   /* nodes on which they are damaged, too */
    dgraft_node_set compacted; /* nodes that have them only in a snapshot */
};

struct dgraft_core_status {
    dgraft_node_id self;
    enum dgraft_role role;
    dgraft_term term;
    dgraft_term durable_term;
    dgraft_node_id vote;
    dgraft_node_id leader; /* 0 unknown */
    dgraft_index commit;
    dgraft_index applied;
    struct dgraft_snapshot snapshot;  /* the newest durable one */
    struct dgraft_position compacted; /* the log begins after it */
    struct dgraft_snapshot receiving; /* being received, with received_bytes stored; index 0: none */
    uint64_t received_bytes;
    struct dgraft_position last;
    dgraft_index durable; /* last entry durable here */
    struct dgraft_membership membership;
    uint64_t round;
    uint64_t elections;         /* elections that this node stood in since its start, without pre-votes */
    uint64_t ignored;           /* messages without effect: stale, or not from a member */
    uint64_t uncommitted_bytes; /* leader only: payloads of its uncommitted proposals, plus 64 bytes for each */
    bool poisoned;   /* the disk failed, or an append contradicted a committed entry: the node takes no further part */
    bool disk_alarm; /* the disk is short of space, or a write takes too long */
    dgraft_node_id transfer_target; /* the node that is to become the leader; 0: no transfer is under way */
    dgraft_time_ns lease_until_ns;  /* of a leader; 0 none */
    bool recovering; /* this disk forgot its promises; its votes and acknowledgements do not count until the membership
                        names it again */
    bool repairing;  /* entries are damaged, or were: until REOPEN is done, the node neither leads nor accepts
                        entries */
    uint32_t damage_count;
    struct dgraft_damage_status damage[DGRAFT_DAMAGE_MAX];
    uint32_t peer_count;                                 /* followers and learners, at most members_max */
    struct dgraft_peer_status peers[DGRAFT_MEMBERS_MAX]; /* ascending by id. Only a leader knows more than the disk ids
                                                            and heard_at_ns */
};

/* Fills in a status that shows the core's state between two steps. */
void dgraft_core_status(const struct dgraft_core *core, struct dgraft_core_status *status);

/* Returns the membership in force, a view until the next step. A WRITE whose `made` is MEMBERSHIP appends this one. It
 * may be uncommitted, so it is not the one to save in a snapshot. */
const struct dgraft_membership *dgraft_core_membership(const struct dgraft_core *core);

/* Returns the previous membership, which is in force again if the newest MEMBERSHIP entry is truncated. Its `voters` is
 * 0 if none is known. */
const struct dgraft_membership *dgraft_core_membership_before(const struct dgraft_core *core);

/* Returns the term of the entry at `index`; 0 if there is no such entry, or if the core no longer knows its term. */
dgraft_term dgraft_core_term_at(const struct dgraft_core *core, dgraft_index index);

/* Returns the role's name in lower case, as "leader". */
const char *dgraft_role_name(enum dgraft_role role);

/* Checks the invariants that must hold between steps. Returns NULL, or a sentence that says which is broken. This
 * function and the next check the core, not the host: they cannot see what a disk or a message has lost. */
const char *dgraft_core_check(const struct dgraft_core *core);

/* Checks what one step changed: term never falls, one vote per term, commit and applied never fall, roles change only
 * as Raft allows, nothing committed is truncated. `before` is a copy of the core's block made before the step. Returns
 * NULL, or a sentence that says which rule is broken. */
const char *dgraft_core_check_step(const struct dgraft_core *before, const struct dgraft_core *after,
                                   const struct dgraft_event *event, const struct dgraft_actions *actions);

/* Called before the process aborts because the core has broken one of its own rules, which is a bug in dgraft. This
 * default does nothing. A program that uses the core alone may define its own. With gcc, clang, tcc and compilers that
 * define __GNUC__, the default is a weak symbol, so the linker prefers the program's. With any other compiler, define
 * the macro DGRAFT_CORE_OWN_BROKEN when you compile the core, which leaves the default out. */
void dgraft_core_broken(const char *function, const char *rule);

#ifdef __cplusplus
}
#endif
#endif

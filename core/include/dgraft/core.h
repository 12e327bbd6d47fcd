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

/* The largest value that entry_bytes_max of struct dgraft_config may have. */
#define DGRAFT_ENTRY_BYTES_MAX_TOP (16u * 1024 * 1024)

/* The settings of a core. dgraft_config_defaults fills them in, and dgraft_config_check checks their bounds. */
struct dgraft_config {
    dgraft_node_id self;  /* this node's id */
    uint32_t members_max; /* the most voters and learners together, 1 to DGRAFT_MEMBERS_MAX */
    /* Seeds election timeouts and the tokens of reads. It must differ between nodes, and be new at every start. Nodes
     * with equal seeds draw equal election timeouts, and may never elect a leader. If a node repeats its seed and its
     * clock has restarted, too, it may accept the answer to a read from before the restart, and return stale data. Use
     * a random number, or `starts << 8 | self` with a count of starts that is durable before START. */
    uint64_t seed;
    dgraft_time_ns election_timeout_ns; /* a node campaigns after 1 to 2 times this long without a leader [§3.4] */
    /* Time between a leader's heartbeats; less than half of election_timeout_ns. If it is at most a sixth of that and
     * 100 ms, and there are no leases, an idle leader whose peers all answer skips every other one. */
    dgraft_time_ns heartbeat_interval_ns;
    /* How many runs (consecutive entries of one term) the core remembers, 8 to 65536. It keeps the newest; each takes
     * 16 bytes. */
    uint32_t runs_max;
    /* The most appends in flight to one follower, 1 to 4096. Each takes 16 bytes for each member. */
    uint32_t inflight_max;
    /* The most bytes of entries in flight to one follower. One append is always allowed. */
    uint64_t inflight_bytes_max;
    /* A leader refuses proposals as BUSY if they would raise its uncommitted bytes above this. Each entry counts as its
     * payload plus 64 bytes. One entry is always allowed. */
    uint64_t uncommitted_bytes_max;
    uint32_t entry_bytes_max; /* the largest payload of an entry, up to DGRAFT_ENTRY_BYTES_MAX_TOP */
    uint32_t reads_max;       /* the most READ events that may wait at once, 1 to 1024 */
    /* If not 0, enables read leases [§6.4.1]. The value is the largest difference in speed between the clocks of any
     * two nodes, in millionths, up to 500,000. If the clocks differ by more, reads may be stale. A lease begins when
     * the heartbeats that a quorum answered were sent, and lasts an election timeout less this fraction. After a start
     * a node refuses its vote for an election timeout, because it may have answered such heartbeats before. Nodes with
     * a shorter election timeout, or without leases, may vote earlier: report them with the event PROMISES, as the
     * driver does.
     *
     * With leases, read the clock for an event's now_ns after the message or the read has arrived. With an earlier time
     * a follower would vote too early, and a leader would read after the end of its lease. */
    uint32_t lease_drift_ppm;
    /* A PEER_LAG notice reports a follower that lacks at least this many entries; 0: never. */
    uint32_t lag_notice_entries;
    /* If a write is still not durable after this time, the node avoids leading until it is: as a leader it hands over,
     * and as a follower it campaigns later. 0: no limit. */
    dgraft_time_ns write_stall_ns;
    /* The most bytes of a snapshot in one message, 1 to DGRAFT_SNAPSHOT_CHUNK_MAX. Up to 4 chunks are in flight to a
     * follower. */
    uint32_t snapshot_chunk_bytes;
    uint32_t reserved; /* must be 0 */
    /* How many entries the log keeps although the newest snapshot covers them, so that a follower that is slightly
     * behind needs no snapshot. */
    uint64_t compact_tail;
    /* For slow followers that still answer, a leader keeps up to this many entries although the newest snapshot covers
     * them. At least compact_tail. */
    uint64_t compact_slow_max;
};

/* Returns how many runs (consecutive entries of one term) a core can hold. That is more than runs_max, because damage
 * in the middle of a run splits it into three. */
static inline uint32_t dgraft_config_runs(const struct dgraft_config *config)
{
    return config->runs_max + 2 * DGRAFT_DAMAGE_MAX;
}

enum dgraft_role {
    DGRAFT_ROLE_FOLLOWER = 1,      /* also a learner's role */
    DGRAFT_ROLE_PRE_CANDIDATE = 2, /* asks for pre-votes, without raising its term [§9.6] */
    DGRAFT_ROLE_CANDIDATE = 3,
    DGRAFT_ROLE_LEADER = 4
};

/* The protocol state of one node. It is opaque, and lives in the caller's memory: see dgraft_core_init. */
struct dgraft_core;

/* Fills in the defaults for node `self`: up to 5 members, an election timeout of 150 ms, heartbeats every 30 ms, 256
 * runs, 64 appends and 8 MiB in flight per follower, 64 MiB uncommitted, entries of up to 1 MiB + 4 KiB, 64 waiting
 * reads, no leases, no notices of lag, no time limit for writes, chunks of 64 KiB, 1024 entries kept before a snapshot
 * and 65536 for slow followers. The seed is `self`, which is not new at every start: replace it. */
void dgraft_config_defaults(struct dgraft_config *config, dgraft_node_id self);

/* Checks the bounds of all fields. Returns OK or CONFIG. Unless `why` is NULL, sets *why to a static sentence that
 * names the first invalid field and its bounds, or to NULL if there is none. */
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
 * `config` is the one that the core was made with. The same build must have written the block. Returns NULL if the
 * block's configuration or offsets differ, or if its state is invalid. Whatever the bytes are, a step stays within the
 * block. */
struct dgraft_core *dgraft_core_adopt(void *memory, const struct dgraft_config *config);

/* Prepares `memory`, which has dgraft_actions_size bytes, to hold the actions of a step. */
struct dgraft_actions *dgraft_actions_init(void *memory, const struct dgraft_config *config);

/* Handles one event, and replaces the contents of `actions` by the actions that follow from it. `event` and everything
 * it points to are borrowed for the call; a WRITE that appends refers to the event's entries by number.
 *
 * Returns OK; MISUSE for an event with invalid fields, or one that the host may not send now (a second START, another
 * event before START, DURABLE of a seq that was never written, APPLIED beyond the last APPLY, SENT without a SEND);
 * UNSUPPORTED for a START with `recovering` set. After an error the core is unchanged and `actions` is empty. A peer's
 * message always returns OK: if the protocol has no use for it, the core ignores it and counts it in the status field
 * `ignored`. The cost does not depend on the size of the log. */
DGRAFT_MUST_USE enum dgraft_status dgraft_step(struct dgraft_core *core, const struct dgraft_event *event,
                                               struct dgraft_actions *actions);

/* A node's knowledge of another member. Only a leader fills in the progress of replication; other nodes fill in just
 * id, voter, recent, heard_at_ns, store, foreign_store and recovering. */
struct dgraft_peer_status {
    dgraft_node_id id;
    bool voter;              /* the peer is a voter; in a joint change, of either set */
    bool departing;          /* the peer was removed, and the leader is still telling it so */
    bool caught_up;          /* the peer is a learner that follows closely enough to become a voter */
    bool recent;             /* the peer was heard within the last election timeout */
    bool probing;            /* the leader is searching for the point where the logs differ, one append at a time */
    dgraft_index match;      /* the last entry known to be durable on the peer */
    dgraft_index next;       /* the next entry to send to the peer */
    uint32_t inflight;       /* number of appends in flight to the peer */
    uint64_t inflight_bytes; /* bytes of entries in flight to the peer */
    /* The peer needs a snapshot, because the leader has compacted entries that the peer lacks or must repair. */
    bool snapshot;
    uint64_t snapshot_offset;   /* bytes of the snapshot that the peer has stored; 0 if it needs none */
    dgraft_time_ns heard_at_ns; /* time of the peer's last message; 0: never */
    /* The peer's disk id, as the membership records it, or else as this leader first heard it; 0: unknown. */
    uint64_t store;
    /* The id of another disk that uses the peer's node id, and whose votes and acknowledgements are ignored. It is 0 if
     * there is none. */
    uint64_t foreign_store;
    /* The disk `foreign_store` has lost its term, vote or log tail. A leader will accept it as the member again,
     * without a request. */
    bool recovering;
    uint64_t answered_round; /* the newest round of heartbeats that the peer has answered */
};

/* A range of entries that are damaged on this node, and the other nodes' answers to FETCH requests for it. */
struct dgraft_damage_status {
    struct dgraft_damage damage;
    dgraft_node_set have_not;  /* nodes whose logs do not hold the range's anchor */
    dgraft_node_set damaged;   /* nodes on which the entries are damaged, too, or not durable yet */
    dgraft_node_set compacted; /* nodes that have the entries only in a snapshot */
};

/* A core's state between two steps, as dgraft_core_status reports it. */
struct dgraft_core_status {
    dgraft_node_id self;
    enum dgraft_role role;
    dgraft_term term;                    /* the current term, which may not be durable yet */
    dgraft_term durable_term;            /* the newest term that is durable */
    dgraft_node_id vote;                 /* the vote in the current term; 0: none */
    dgraft_node_id leader;               /* the current leader; 0: unknown */
    dgraft_index commit;                 /* the last entry known to be committed */
    dgraft_index applied;                /* the last entry that the state machine has applied */
    struct dgraft_snapshot snapshot;     /* the node's current snapshot, which is durable; index 0: none */
    struct dgraft_position compacted;    /* the log begins after this position */
    struct dgraft_snapshot receiving;    /* the snapshot that is being received; index 0: none */
    uint64_t received_bytes;             /* bytes of `receiving` that are stored */
    struct dgraft_position last;         /* the log's last entry, durable or not */
    dgraft_index durable;                /* the last entry that is durable on this node */
    struct dgraft_membership membership; /* the current membership, which may be uncommitted */
    uint64_t round;                      /* the newest round of heartbeats that this node has begun as a leader */
    uint64_t elections;                  /* elections in which this core was a candidate; pre-votes do not count */
    uint64_t ignored;                    /* number of ignored messages, such as stale, invalid or foreign ones */
    /* On a leader: the payload bytes of its uncommitted proposals, plus 64 bytes for each. */
    uint64_t uncommitted_bytes;
    /* The node has halted, because its disk failed, or because an append or a snapshot contradicted a committed
     * entry. */
    bool poisoned;
    bool disk_alarm;                /* the disk is short of space, or a write takes too long */
    dgraft_node_id transfer_target; /* the node that is to become the leader; 0: no transfer is in progress */
    /* When the leader's read lease ends, which may be in the past; 0: there is no lease. After EARLY_COMMIT a lease
     * does not make `commit` a valid index for a read: step READ. */
    dgraft_time_ns lease_until_ns;
    /* This node has lost its term, vote or log tail. It does not vote, and its acknowledgements are ignored, until the
     * membership names its new disk id. */
    bool recovering;
    /* Entries are damaged, or the node waits for a REOPEN. It neither leads nor accepts entries until the REOPEN is
     * done. */
    bool repairing;
    uint32_t damage_count; /* number of ranges in `damage` */
    struct dgraft_damage_status damage[DGRAFT_DAMAGE_MAX];
    uint32_t peer_count; /* number of elements in `peers`, at most members_max */
    /* The other members, in ascending order of id. A leader also lists removed nodes that are `departing`. */
    struct dgraft_peer_status peers[DGRAFT_MEMBERS_MAX];
};

/* Fills in a status that shows the core's state between two steps. */
void dgraft_core_status(const struct dgraft_core *core, struct dgraft_core_status *status);

/* Returns the current membership, as a view that is valid until the next step. A WRITE whose `made` is MEMBERSHIP
 * appends this membership. It may be uncommitted, so it is not the one to save in a snapshot. */
const struct dgraft_membership *dgraft_core_membership(const struct dgraft_core *core);

/* Returns the previous membership, as a view that is valid until the next step. It becomes current again if the newest
 * MEMBERSHIP entry is truncated. Its `voters` is 0 if none is known. */
const struct dgraft_membership *dgraft_core_membership_before(const struct dgraft_core *core);

/* Returns the term of the entry at `index`; 0 if there is no such entry, or if the core no longer knows its term. */
dgraft_term dgraft_core_term_at(const struct dgraft_core *core, dgraft_index index);

/* Returns the role's name in lower case, such as "leader"; "?" for an unknown number. */
const char *dgraft_role_name(enum dgraft_role role);

/* Checks the invariants that must hold between steps. Returns NULL, or a sentence that states the broken one. It checks
 * only the core, not the host, so it cannot detect data that a disk or the network has lost. */
const char *dgraft_core_check(const struct dgraft_core *core);

/* Checks the changes that one step made: the term never falls, there is one vote per term, commit and applied never
 * fall, roles change only as Raft allows, and nothing committed is truncated. `before` is a copy of the core's block
 * made before the step. Returns NULL, or a sentence that states the broken rule. It checks only the core, not the
 * host. */
const char *dgraft_core_check_step(const struct dgraft_core *before, const struct dgraft_core *after,
                                   const struct dgraft_event *event, const struct dgraft_actions *actions);

/* Called before the process aborts because the core has broken one of its own rules, which is a bug in dgraft. `rule`
 * is the text of the assertion that failed in `function`. The default does nothing. A program that uses the core alone
 * may define its own. With gcc, clang, tcc and compilers that define __GNUC__, the default is a weak symbol, so the
 * linker prefers the program's. With any other compiler, define the macro DGRAFT_CORE_OWN_BROKEN when you compile the
 * core, which leaves the default out. */
void dgraft_core_broken(const char *function, const char *rule);

#ifdef __cplusplus
}
#endif
#endif

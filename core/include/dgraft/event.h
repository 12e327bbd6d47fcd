/* What can happen to a core, with one struct for each kind. A peer can only cause RECEIVE. */
#ifndef DGRAFT_EVENT_H
#define DGRAFT_EVENT_H

#include <dgraft/message.h>
#include <dgraft/types.h>

#ifdef __cplusplus
extern "C" {
#endif

enum dgraft_event_kind {
    DGRAFT_EVENT_START = 1,              /* what storage found; the first event, and only once for each core */
    DGRAFT_EVENT_WAKE = 2,               /* only time has passed */
    DGRAFT_EVENT_RECEIVE = 3,            /* a peer's message */
    DGRAFT_EVENT_PROPOSE = 4,            /* clients of this node propose entries */
    DGRAFT_EVENT_READ = 5,               /* a read asks for the index that it must wait for [§6.4] */
    DGRAFT_EVENT_DURABLE = 6,            /* every WRITE up to seq is on disk */
    DGRAFT_EVENT_APPLIED = 7,            /* the state machine has applied every entry up to index */
    DGRAFT_EVENT_SENT = 8,               /* how far the host got with a SEND of entries */
    DGRAFT_EVENT_TERM = 9,               /* the answer to a LOOKUP */
    DGRAFT_EVENT_POISONED = 10,          /* the disk failed: nothing more will become durable */
    DGRAFT_EVENT_DAMAGED = 11,           /* an entry could not be read. START will say what is damaged; see REOPEN */
    DGRAFT_EVENT_CHANGE = 12,            /* a change of the members is requested [§4.1, §4.3] */
    DGRAFT_EVENT_TRANSFER = 13,          /* leadership is to be transferred to another node [§3.10] */
    DGRAFT_EVENT_SNAPSHOT = 14,          /* the host has made a snapshot of the applied entries; it is durable */
    DGRAFT_EVENT_SNAPSHOT_RECEIVED = 15, /* a leader's snapshot has arrived: complete, checked and durable */
    DGRAFT_EVENT_SNAPSHOT_STORED = 16,   /* how much of a leader's snapshot is stored */
    DGRAFT_EVENT_DISK = 17,              /* the disk has become short of space, or has enough again */
    DGRAFT_EVENT_LEADER_PORT = 18,       /* the leader's port is reported closed, or answers after all */
    DGRAFT_EVENT_RELUCTANCE = 19,        /* whether this node should lead only if no other can */
    DGRAFT_EVENT_PEER_STARTED = 20       /* a peer's process may have just started */
};

/* START describes the disk. Everything that it reports must be durable, and all pointers are borrowed for the call.
 *
 * The founders of a cluster begin with equal logs: one MEMBERSHIP entry with index 1 and term 1, which names them.
 * Their `term` is 1. A node that joins later begins with an empty log: its first START is all zero, except for `joined`
 * and `store`. It receives the log after a CHANGE at the leader has added it.
 *
 * At a restart the host restores the state machine from its snapshot, and may give the snapshot's index (0 without one)
 * as `commit` and `applied`. It scans its log for the rest:
 *   - `runs` has the first index of each term after `compacted`. If the runs do not reach back to the first entry after
 *     `commit`, or if there are more than the core can hold, the core asks for older terms with LOOKUP. Term 0:
 *     damaged, term unknown.
 *   - Take the snapshot's membership, and then each MEMBERSHIP entry after the snapshot, committed or not. The last of
 *     these is `membership`, and the one before it is `before`. Without `before`, the node stalls when a leader
 *     overwrites the last one.
 * A received snapshot that has not replaced the log yet is no part of START: see dgraft_event_snapshot_received. */
struct dgraft_event_start {
    dgraft_term term;                 /* durable */
    dgraft_node_id vote;              /* durable; 0: no vote in this term */
    uint32_t generation;              /* not 0: this disk forgot its promises, and `store` is its new identity */
    uint64_t store;                   /* this disk's id, as dgraft_membership explains; 0: the host uses no disk ids */
    struct dgraft_snapshot snapshot;  /* the newest durable snapshot that the log continues; all zero: none */
    struct dgraft_position compacted; /* the log begins after it; {0,0}: at index 1. At most the snapshot's position */
    struct dgraft_position last;      /* equals compacted when the log is empty */
    struct dgraft_position floor;     /* set it to `last`; the core only checks that it is valid and not after that */
    dgraft_index commit;              /* known committed; at least snapshot.index, at most last.index */
    dgraft_index applied;             /* the last entry that the state machine has applied; at most commit */
    const struct dgraft_term_run
        *runs; /* the newest runs of terms, oldest first; covers `last` unless the log is empty */
    uint32_t run_count;
    uint32_t damage_count;               /* at most DGRAFT_DAMAGE_MAX */
    const struct dgraft_damage *damage;  /* ascending, disjoint */
    bool recovering;                     /* must be false: `generation` replaces it */
    struct dgraft_membership membership; /* the newest in the log or the snapshot; voters 0: this node is joining */
    struct dgraft_membership before;     /* the previous one, in force again if that is truncated; voters 0: none */
    /* This disk began empty, to join a cluster or replace a lost disk. It stays true at every later start. The node is
     * then a member only if a membership names its disk id. */
    bool joined;
};

struct dgraft_event_propose {
    const struct dgraft_entry
        *entries;                /* borrowed; the core reads kind, payload_bytes and checksum, but not index and term */
    uint32_t count;              /* at least 1 */
    enum dgraft_entry_kind kind; /* of all of them: COMMAND, NOOP or SESSION */
    uint64_t id;                 /* chosen by the host for this group; returned in its ACCEPTED and OUTCOME */
    dgraft_node_id origin;       /* the peer that forwarded them: it is told at once when they are committed; 0: none */
    bool is_thrifty; /* voters that the commit does not need may get them up to a heartbeat interval later */
};

struct dgraft_event_read {
    uint64_t id; /* chosen by the host; returned in READ_READY or OUTCOME. Many reads may share one id */
};

struct dgraft_event_durable {
    uint64_t seq;
};

struct dgraft_event_applied {
    dgraft_index index;
};

/* Answers one SEND whose `last.index` is above its message's prev.index. Each such SEND needs exactly one SENT, at once
 * or later. If `last` equals the SEND's prev.index, nothing was sent (no buffer, or the log was overwritten). */
struct dgraft_event_sent {
    dgraft_node_set receivers; /* of the SEND */
    dgraft_term term;          /* of the SEND's message: the core ignores a SENT of an earlier leadership */
    dgraft_index prev;         /* of the SEND */
    dgraft_index last;         /* index of the last entry sent */
    uint64_t bytes;            /* size of the entries as sent */
};

struct dgraft_event_term {
    struct dgraft_position position; /* term 0: the entry is compacted or unreadable */
};

/* The requested members. A new voter must be a learner that has caught up, or the change is refused as BEHIND. To add a
 * voter, put it into `learners` and `promote`: the leader makes it a voter later, when it has caught up. The answer is
 * an OUTCOME of CHANGE with this id: at once if the change is refused, otherwise when its last entry is committed, or
 * UNKNOWN if leadership is lost before that.
 *
 * Places in `stores` move when members are added or removed, so do not copy that array from the membership in force.
 * Clear it, fill in the sets, and then put each new member's disk id, if you know it, at the place that
 * dgraft_membership_slot returns for `target`. The core fills in those of the other members. */
struct dgraft_event_change {
    uint64_t id;
    struct dgraft_membership target; /* `outgoing` must be empty; `index` is ignored; disk ids of new members or 0 */
};

/* Ends in one OUTCOME of DGRAFT_OUTCOME_OF_TRANSFER: DONE when the target leads; at once NOT_LEADER, DISK, TRANSFERRING
 * or INVALID (no such voter, or no other voter was heard lately); CHANGING if the membership changed meanwhile; EXPIRED
 * after an election timeout at most: if this node still leads, it accepts proposals again. */
struct dgraft_event_transfer {
    uint64_t id;           /* chosen by the host; returned in the outcome */
    dgraft_node_id target; /* a voter; 0: any voter that answers, and the next if that one does not take over */
};

/* A node whose disk is short of space leads only if no other can: it campaigns later, and as a leader it hands over to
 * a node with enough space. It still follows and votes. A failed write poisons it in any case. */
struct dgraft_event_disk {
    bool full;
    /* The host limits the log before the snapshot by `tail_begins`. false: a full disk keeps none of it. */
    bool keeps_tail;
};

/* A reluctant node avoids leading in the same way, for a reason that only its host knows, such as a wrong state. */
struct dgraft_event_reluctance {
    bool reluctant;
};

/* Optional: for one election timeout, a transfer to any voter prefers other voters to this one. A process that has just
 * started may not know yet from which addresses the others send, and would ignore their votes. */
struct dgraft_event_peer_started {
    dgraft_node_id peer; /* the event is ignored if that is no other member */
};

/* Optional: it replaces a crashed leader before the election timeout. Report `closed` only on evidence that the
 * leader's process has ended, never because it is silent. Look for such evidence when a heartbeat is overdue, and when
 * a PRE_VOTE_REQUEST arrives. The follower forgets its leader, and begins a pre-vote or grants one. A majority needs
 * reports of its own to elect another leader early. A report that is not `closed` takes the last one back, as does any
 * append from the leader. A false report may cost an election, but no data. With leases the core ignores the event. */
struct dgraft_event_leader_port {
    dgraft_node_id leader; /* the event is ignored if this node does not follow that one */
    bool closed;
};

/* SNAPSHOT. All its entries must be applied. The core ignores it if it is older than the last one. The last one may
 * be repeated with a higher `tail_begins`, or another `keeps_long_tail`.
 *
 * A snapshot's bytes must include the membership as applied: that of the last MEMBERSHIP entry up to its position, with
 * its `index`. The host tracks it while it applies entries and restores snapshots. dgraft_core_membership may return a
 * later one.
 *
 * The core sends only the snapshot that dgraft_core_status shows. The host may delete older ones when every WRITE and
 * INSTALL so far is durable. Until then a restart may need them. */
struct dgraft_event_snapshot {
    struct dgraft_snapshot snapshot;
    dgraft_index tail_begins; /* up to here the log takes too much space to be kept for any follower; 0: no limit */
    bool keeps_long_tail;     /* all entries after `tail_begins` stay, even more than `compact_tail` */
};

/* SNAPSHOT_RECEIVED. If the log lacks the snapshot's last entry, INSTALL follows. If it has that entry, the entries are
 * applied from the log, and the snapshot then becomes the node's own. If the core no longer knows the term there, it
 * asks for REOPEN, and the host compares: the next START has this snapshot, and the log only if it has that entry.
 *
 * The core acknowledges the snapshot at once, before its INSTALL is durable. So if a restart finds a received snapshot
 * that is newer than the one in START, the host must report it again, directly after START. Otherwise the node has lost
 * entries that it acknowledged. */
struct dgraft_event_snapshot_received {
    struct dgraft_snapshot snapshot;
    struct dgraft_membership membership; /* in force at its position; the host reads it from the snapshot [§5.1] */
};

/* Answers one SNAPSHOT_STORE: the first `offset` bytes of this snapshot are durable. If the offset is smaller than
 * before, the bytes after it were lost or wrong, and must be sent again. After a start the host may send this event by
 * itself, for the part of a snapshot that an earlier start received. */
struct dgraft_event_snapshot_stored {
    struct dgraft_snapshot snapshot;
    uint64_t offset;
};

struct dgraft_event {
    enum dgraft_event_kind kind;
    dgraft_time_ns now_ns; /* if less than in the last event, that one is used. With leases, see lease_drift_ppm */
    union {
        struct dgraft_event_start start;
        struct dgraft_message receive;
        struct dgraft_event_propose propose;
        struct dgraft_event_read read;
        struct dgraft_event_durable durable;
        struct dgraft_event_applied applied;
        struct dgraft_event_sent sent;
        struct dgraft_event_term term;
        struct dgraft_event_change change;
        struct dgraft_event_transfer transfer;
        struct dgraft_event_disk disk;
        struct dgraft_event_snapshot snapshot;
        struct dgraft_event_snapshot_received snapshot_received;
        struct dgraft_event_snapshot_stored snapshot_stored;
        struct dgraft_event_leader_port leader_port;
        struct dgraft_event_reluctance reluctance;
        struct dgraft_event_peer_started peer_started;
    } u;
};

#ifdef __cplusplus
}
#endif
#endif

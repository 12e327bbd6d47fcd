/* The events that a host passes to dgraft_step, with a struct for each kind that has fields. A peer can only cause
 * RECEIVE. */
#ifndef DGRAFT_EVENT_H
#define DGRAFT_EVENT_H

#include <dgraft/message.h>
#include <dgraft/types.h>

#ifdef __cplusplus
extern "C" {
#endif

enum dgraft_event_kind {
    DGRAFT_EVENT_START = 1,     /* the state on disk; the first event, and only once for each core */
    DGRAFT_EVENT_WAKE = 2,      /* only time has passed */
    DGRAFT_EVENT_RECEIVE = 3,   /* a peer's message has arrived */
    DGRAFT_EVENT_PROPOSE = 4,   /* clients of this node propose entries */
    DGRAFT_EVENT_READ = 5,      /* a read asks for the index that it must wait for [§6.4] */
    DGRAFT_EVENT_DURABLE = 6,   /* every WRITE, INSTALL and MEND up to seq is durable */
    DGRAFT_EVENT_APPLIED = 7,   /* the state machine has applied every entry up to index */
    DGRAFT_EVENT_SENT = 8,      /* the answer to a SEND of an APPEND with entries */
    DGRAFT_EVENT_TERM = 9,      /* the answer to a LOOKUP */
    DGRAFT_EVENT_POISONED = 10, /* the disk failed, and nothing more will become durable: the core halts */
    /* An entry could not be read. The core stops leading and asks for REOPEN; the next START reports which entries are
     * damaged. */
    DGRAFT_EVENT_DAMAGED = 11,
    DGRAFT_EVENT_CHANGE = 12,            /* a change of the members is requested [§4.1, §4.3] */
    DGRAFT_EVENT_TRANSFER = 13,          /* leadership is to be transferred to another node [§3.10] */
    DGRAFT_EVENT_SNAPSHOT = 14,          /* the host has made a durable snapshot of applied entries */
    DGRAFT_EVENT_SNAPSHOT_RECEIVED = 15, /* another node's snapshot is complete, checked and durable */
    DGRAFT_EVENT_SNAPSHOT_STORED = 16,   /* the answer to a SNAPSHOT_STORE */
    DGRAFT_EVENT_DISK = 17,              /* the disk has become short of space, or has enough again */
    DGRAFT_EVENT_LEADER_PORT = 18,       /* the leader's port is reported closed, or that report is withdrawn */
    DGRAFT_EVENT_RELUCTANCE = 19,        /* sets whether this node should lead only if no other can */
    DGRAFT_EVENT_PEER_STARTED = 20,      /* a peer's process may have just started */
    DGRAFT_EVENT_EARLY_COMMIT = 21,      /* sets which followers may commit the entries that they forward */
    DGRAFT_EVENT_PROMISES = 22           /* sets which nodes would not honour a read lease */
};

/* START describes the disk. Everything that it reports must be durable, and all pointers are borrowed for the call.
 *
 * The initial members of a cluster begin with equal logs: one MEMBERSHIP entry with index 1 and term 1, which names
 * them. Their `term` is 1. A node that joins later begins with an empty log: its first START is all zero, except for
 * `joined` and `store`. It receives the log after a CHANGE at the leader has added it.
 *
 * At a restart the host restores the state machine from its snapshot, and may give the snapshot's index (0 without one)
 * as `commit` and `applied`. It scans its log for the rest:
 *   - `runs` has the first index of each term after `compacted`. If the runs do not reach back to the first entry after
 *     `commit`, or if there are more than the core can hold, the core asks for older terms with LOOKUP. A run of
 *     damaged entries whose term is unknown has term 0.
 *   - Take the snapshot's membership, and then each MEMBERSHIP entry after the snapshot, committed or not. The last of
 *     these is `membership`, and the one before it is `before`. Without `before`, the node stalls when a leader
 *     overwrites the last one.
 * A received snapshot that has not replaced the log yet is not part of START: see dgraft_event_snapshot_received. */
struct dgraft_event_start {
    dgraft_term term;    /* the term that is saved on disk */
    dgraft_node_id vote; /* the saved vote in `term`; 0: none */
    /* How often this disk has lost its term, vote or log tail. If it is not 0, `store` is the new disk id that the disk
     * got after the last loss. */
    uint32_t generation;
    uint64_t store;                  /* the disk id (see dgraft_membership); 0: the host uses no disk ids */
    struct dgraft_snapshot snapshot; /* the newest durable snapshot that the log continues; all zero: none */
    /* The log begins after this position, which is at most the snapshot's. {0,0}: the log begins at index 1. */
    struct dgraft_position compacted;
    struct dgraft_position last; /* the log's last entry; equals `compacted` if the log is empty */
    /* The last durable entry. Set it to `last`: the core only checks that it is valid and not after `last`. */
    struct dgraft_position floor;
    /* The last entry known to be committed; from the snapshot's index to last.index. */
    dgraft_index commit;
    /* The last entry that the state machine has applied; from the snapshot's index to `commit`. */
    dgraft_index applied;
    /* The newest runs of terms, oldest first. The last run contains `last`. An empty log has no runs. */
    const struct dgraft_term_run *runs;
    uint32_t run_count;
    uint32_t damage_count;              /* number of ranges in `damage`, at most DGRAFT_DAMAGE_MAX */
    const struct dgraft_damage *damage; /* the ranges of damaged entries, ascending and disjoint */
    bool recovering;                    /* must be false; use `generation` instead */
    /* The newest membership in the log or the snapshot. If its `voters` is 0, this node is joining. */
    struct dgraft_membership membership;
    /* The membership before `membership`. It becomes current again if the newest MEMBERSHIP entry is truncated. Its
     * `voters` is 0 if there is none. */
    struct dgraft_membership before;
    /* True if this disk began empty, to join a cluster or replace a lost disk. It stays true at every later start. The
     * node is then a member only if a membership names its disk id. */
    bool joined;
};

/* PROPOSE: asks the leader to append entries. ACCEPTED reports those that were appended, and OUTCOME refuses the
 * rest. */
struct dgraft_event_propose {
    const struct dgraft_entry *entries; /* borrowed for the call; the core reads only payload_bytes */
    uint32_t count;                     /* number of entries, at least 1 */
    enum dgraft_entry_kind kind;        /* the kind of all the entries: COMMAND, NOOP or SESSION */
    uint64_t id;                        /* chosen by the host; returned in ACCEPTED and OUTCOME */
    /* The peer that forwarded the entries, which is told at once when they are committed; 0: none. */
    dgraft_node_id origin;
    /* Allows the leader to delay the entries, by up to a heartbeat interval, for voters that the commit does not
     * need. */
    bool is_thrifty;
};

/* READ: requests a linearizable read, on a leader or a follower [§6.4]. The answer is READ_READY, or an OUTCOME that
 * refuses the read. */
struct dgraft_event_read {
    uint64_t id; /* chosen by the host; returned in READ_READY or OUTCOME. Many reads may share one id */
};

/* DURABLE: every WRITE, INSTALL and MEND up to and including `seq` is durable. */
struct dgraft_event_durable {
    uint64_t seq;
};

/* APPLIED: the state machine has applied every entry up to and including `index`. */
struct dgraft_event_applied {
    dgraft_index index;
};

/* SENT: answers one SEND of an APPEND with entries (last.index > prev.index). Each such SEND needs exactly one SENT, at
 * once or later. If `last` equals `prev`, nothing was sent, for example because no buffer was free or the entries were
 * overwritten. */
struct dgraft_event_sent {
    dgraft_node_set receivers; /* the receivers of the SEND */
    dgraft_term term;          /* the term of the SEND's message; the core ignores a SENT of an earlier term */
    dgraft_index prev;         /* prev.index of the SEND's message */
    dgraft_index last;         /* index of the last entry sent */
    uint64_t bytes;            /* size of the entries as sent */
};

/* TERM: answers a LOOKUP. */
struct dgraft_event_term {
    /* The requested index and its term; term 0: the entry is compacted or unreadable. */
    struct dgraft_position position;
};

/* CHANGE: asks the leader to make `target` the membership. A new voter must be a learner that has caught up, or the
 * change is refused as BEHIND. To add a voter, put it into `learners` and `promote`: the leader makes it a voter later,
 * when it has caught up. The answer is an OUTCOME of CHANGE with this id: at once if the change is refused, otherwise
 * when its last entry is committed, or UNKNOWN if leadership is lost before that.
 *
 * The slots in `stores` move when members are added or removed, so do not copy that array from the current membership.
 * Clear it, fill in the sets, and then put each new member's disk id, if you know it, into the slot that
 * dgraft_membership_slot returns for `target`. The core fills in the disk ids of the existing members. */
struct dgraft_event_change {
    uint64_t id; /* chosen by the host; returned in the OUTCOME */
    /* The requested membership. Its `outgoing` must be empty, and its `index` is ignored. Its `stores` has the disk ids
     * of new members, or 0. */
    struct dgraft_membership target;
};

/* TRANSFER: asks the leader to hand over to another voter [§3.10]. It refuses proposals meanwhile. The answer is one
 * OUTCOME of DGRAFT_OUTCOME_OF_TRANSFER:
 *   - DONE when the target leads; at once if the target is the leader itself. With target 0, when any other node leads.
 *   - NOT_LEADER at once if this node is not the leader, or later if another node than the target is elected.
 *   - DISK if this node has halted, or halts during the transfer.
 *   - TRANSFERRING at once if another transfer is in progress.
 *   - INVALID at once if the target is not a voter, or if it is 0 and no other voter has answered lately.
 *   - CHANGING if the membership changes during the transfer.
 *   - EXPIRED after an election timeout at most. If this node still leads, it accepts proposals again. */
struct dgraft_event_transfer {
    uint64_t id; /* chosen by the host; returned in the outcome */
    /* The voter that is to lead. 0: any voter that answers; if it does not take over, the leader tries the next. */
    dgraft_node_id target;
};

/* DISK: reports whether the disk is short of space. A node whose disk is short of space leads only if no other can: it
 * campaigns later, and as a leader it hands over to a node with enough space. It still follows and votes. A failed
 * write halts it in any case. */
struct dgraft_event_disk {
    bool full; /* the disk is short of space */
    /* Matters only if `full` is set. If false, the core compacts all entries that the snapshot covers. If true, it
     * keeps some as usual, and the host limits them with `tail_begins` of SNAPSHOT. */
    bool keeps_tail;
};

/* RELUCTANCE: a reluctant node leads only if no other can. It campaigns later, and as a leader it tries to hand over.
 * Only the host knows the reason, such as a diverged state. */
struct dgraft_event_reluctance {
    bool reluctant;
};

/* PEER_STARTED, which is optional: for one election timeout, a transfer to any voter prefers other voters to `peer`. A
 * process that has just started may not know yet from which addresses the others send, and would ignore their votes. */
struct dgraft_event_peer_started {
    dgraft_node_id peer; /* the node that has started; the event is ignored unless it is another member */
};

/* EARLY_COMMIT, which is optional, saves a round trip for entries that are proposed with an `origin`. If that follower
 * is in `followers`, and is a majority together with the leader, it is sent LEADER_STORED instead of a commit notice.
 * It may then apply an entry before the leader knows of the commit. READ allows for that, but the leader's commit index
 * does not. Only a leader accepts the event, and each leadership begins with an empty set. */
struct dgraft_event_early_commit {
    /* Followers whose hosts decode LEADER_STORED. Leave out those that are short of disk space or stalled, because
     * reads wait until the announced entries are committed. */
    dgraft_node_set followers;
};

/* PROMISES: a leader has no read lease while a voter is in `missing`. The set is empty after START, and a host needs
 * the event only if its nodes may differ in lease_drift_ppm or election_timeout_ns. Add a node before you step an
 * answer that it has sent without leases, or with a shorter timeout. Keep it in the set for an election timeout after
 * that. */
struct dgraft_event_promises {
    dgraft_node_set missing; /* nodes that have not promised to refuse votes for this node's election timeout */
};

/* LEADER_PORT, which is optional, lets followers replace a crashed leader before the election timeout. Report `closed`
 * only on evidence that the leader's process has ended, never because it is silent. Look for such evidence when a
 * heartbeat is overdue, and when a PRE_VOTE_REQUEST arrives. The follower forgets its leader, and begins a pre-vote or
 * grants one. Another leader is elected early only if each node of a majority has received such a report. A report that
 * is not `closed` withdraws the last one, as does any append from the leader. A false report may cost an election, but
 * no data. With leases the core ignores the event. */
struct dgraft_event_leader_port {
    /* The node that the report is about. The event is ignored unless this node follows it, or followed it until the
     * report that is withdrawn. */
    dgraft_node_id leader;
    bool closed; /* true: the leader's port is closed; false: withdraws that report */
};

/* SNAPSHOT: the host has made a durable snapshot, which may cover only entries that APPLIED has reported. The core
 * ignores a snapshot that is older than its current one. The host may report the current one again with a higher
 * `tail_begins` or another `keeps_long_tail`, or replace it by one with the same position and another digest. If the
 * snapshot covers damaged entries, the core asks for REOPEN.
 *
 * A snapshot's bytes must include the membership as applied: that of the last MEMBERSHIP entry up to its position, with
 * its `index`. The host tracks that membership while it applies entries and restores snapshots. dgraft_core_membership
 * may return a later one.
 *
 * The core sends only the snapshot that dgraft_core_status shows. The host may delete older ones when every WRITE and
 * INSTALL so far is durable. Until then a restart may need them. */
struct dgraft_event_snapshot {
    struct dgraft_snapshot snapshot;
    /* The core compacts the entries up to this index even if a follower needs them, because they take too much disk
     * space. 0: no limit. */
    dgraft_index tail_begins;
    bool keeps_long_tail; /* keep all entries after `tail_begins`, even more than compact_tail */
};

/* SNAPSHOT_RECEIVED: another node's snapshot is complete, checked and durable. If the log lacks the snapshot's last
 * entry, INSTALL follows. If it has that entry, the entries are applied from the log, and the snapshot then becomes the
 * node's own. If the core no longer knows the term at that index, or needs the snapshot to repair its log, it asks for
 * REOPEN. The next START then reports this snapshot, and the host keeps the log only if it has the snapshot's last
 * entry.
 *
 * The core acknowledges the snapshot at once, before its INSTALL is durable. So if a restart finds a received snapshot
 * that is newer than the one in START, the host must report it again, directly after START. Otherwise the node has lost
 * entries that it acknowledged. */
struct dgraft_event_snapshot_received {
    struct dgraft_snapshot snapshot;
    /* The membership at the snapshot's position, which the host reads from the snapshot [§5.1]. */
    struct dgraft_membership membership;
};

/* SNAPSHOT_STORED: answers one SNAPSHOT_STORE. The first `offset` bytes of this snapshot are durable. If the offset is
 * smaller than before, the bytes after it were lost or wrong, and must be sent again. After a start the host may send
 * this event unasked, for the part of a snapshot that it received before the restart. */
struct dgraft_event_snapshot_stored {
    struct dgraft_snapshot snapshot;
    uint64_t offset;
};

/* One input to dgraft_step. The core reads only the member of the union that `kind` names. */
struct dgraft_event {
    enum dgraft_event_kind kind;
    /* The current time. If it is earlier than the last event's, the core uses the last event's time. With leases, see
     * lease_drift_ppm for when to read the clock. */
    dgraft_time_ns now_ns;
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
        struct dgraft_event_early_commit early_commit;
        struct dgraft_event_promises promises;
    } u;
};

#ifdef __cplusplus
}
#endif
#endif

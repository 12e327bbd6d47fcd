/* What a core asks its host to do, in this order. Each action is safe as soon as it appears: a vote, for example,
 * is sent only after it is durable. */
#ifndef DGRAFT_ACTION_H
#define DGRAFT_ACTION_H

#include <dgraft/message.h>
#include <dgraft/types.h>

#ifdef __cplusplus
extern "C" {
#endif

enum dgraft_action_kind {
    DGRAFT_ACTION_WRITE = 1,    /* make term, vote and entries durable; answer with DURABLE */
    DGRAFT_ACTION_SEND = 2,     /* encode once, send to all receivers; may be lost, late or twice */
    DGRAFT_ACTION_APPLY = 3,    /* hand committed, locally durable entries to the state machine; answer with APPLIED */
    DGRAFT_ACTION_ACCEPTED = 4, /* proposals were appended: their positions in the log */
    DGRAFT_ACTION_OUTCOME = 5,  /* the result of proposals, a read, a membership change or a leadership transfer */
    DGRAFT_ACTION_READ_READY = 6,      /* a read may be answered once `index` is applied */
    DGRAFT_ACTION_LOOKUP = 7,          /* the core no longer knows the term of an entry; answer with TERM */
    DGRAFT_ACTION_NOTICE = 8,          /* a change to report to listeners */
    DGRAFT_ACTION_SNAPSHOT_STORE = 10, /* write this part of a leader's snapshot; answer with SNAPSHOT_STORED */
    DGRAFT_ACTION_INSTALL = 11,        /* a snapshot replaces the log; answer with DURABLE */
    DGRAFT_ACTION_COMPACT = 12,        /* entries at the log's beginning are no longer needed */
    DGRAFT_ACTION_MEND = 13,           /* received entries replace damaged ones; answer with DURABLE */
    DGRAFT_ACTION_REOPEN = 14          /* close the storage, open it again, and start a new core */
};

/* WRITE, INSTALL and MEND form one write stream. The host performs them in the order of seq.
 *
 * The payload of a MEMBERSHIP entry is a whole struct dgraft_membership, `stores` included, in an encoding that the
 * host chooses. The host stores and sends it like any other payload, and decodes it for START and for the
 * `memberships` of a received APPEND. */
struct dgraft_action_write {
    uint64_t seq;
    bool state;          /* term and vote differ from the last WRITE: save them */
    dgraft_term term;    /* the current term and vote, even if `state` is false */
    dgraft_node_id vote; /* 0: none */
    dgraft_index keep;   /* the log is truncated after this index; the last index if nothing is truncated */
    dgraft_index first;  /* index of the first entry to append: keep + 1 when count > 0 */
    uint32_t count;
    uint32_t skip;               /* position of that entry in the event's array of entries */
    dgraft_term entry_term;      /* of entries proposed or made here; 0 for received ones, which carry their own */
    enum dgraft_entry_kind made; /* NOOP or MEMBERSHIP: the core appends one entry of this kind, and the host frames it
                                    (a MEMBERSHIP from dgraft_core_membership); 0: the event has the entries */
};

/* A SEND of entries (an APPEND with last.index > prev.index) is an upper bound. The host packs as many entries as it
 * likes into one frame or several independent ones, at most max_bytes unless the first entry alone is larger, and
 * reports with one SENT how far it got. If its log has another term at prev, or at the last entry packed, than the core
 * says, it drops the SEND and answers SENT{last = prev}.
 *
 * A FETCH_ANSWER with entries carries those from its `first` to last.index, as many as fit into one frame. It needs no
 * SENT. The host drops it if an entry cannot be read, or if the anchor has another term in its log.
 *
 * For a SNAPSHOT_CHUNK the host adds the bytes that the message names. It needs no SENT either. */
struct dgraft_action_send {
    dgraft_node_set receivers;
    struct dgraft_position last; /* the newest entry that may be sent. APPEND without entries: equals prev.
                                    FETCH_ANSWER: the term is 0; without entries, the index is 0, too */
    uint64_t max_bytes;          /* APPEND: space left in the window of the slowest receiver */
    struct dgraft_message message;
};

/* Write the bytes of the SNAPSHOT_CHUNK being stepped. Offset 0 begins a snapshot and discards any other unfinished
 * one. The host answers every chunk with SNAPSHOT_STORED, including the last. After that one it checks the digest of
 * the whole, makes the snapshot durable and reports SNAPSHOT_RECEIVED; if that fails, it reports SNAPSHOT_STORED with
 * offset 0. */
struct dgraft_action_snapshot_store {
    struct dgraft_snapshot snapshot;
    uint64_t offset;
    uint32_t bytes;
};

/* Part of the write stream. The snapshot of the last SNAPSHOT_RECEIVED replaces the whole log, which restarts after
 * `position`. The host restores the state machine from it. Earlier APPLY actions are void. The only answer is DURABLE:
 * the core counts the snapshot as applied without an APPLIED. */
struct dgraft_action_install {
    uint64_t seq;
    struct dgraft_position position;
};

/* The host may delete entries up to this one, now or later, in whole files. */
struct dgraft_action_compact {
    struct dgraft_position position;
};

/* Part of the write stream. All entries of the FETCH_ANSWER being stepped replace damaged ones. The log's last
 * position does not change. */
struct dgraft_action_mend {
    uint64_t seq;
    dgraft_index first;
    uint32_t count;
};

/* REOPEN has no fields. Once every WRITE is durable, the host closes the storage and opens it again, makes a new core
 * in the same memory (dgraft_core_init), and steps START with what the storage found. The state machine keeps what it
 * has applied, and START says how far that is. Until then the host may step other events, but the core only votes. */

struct dgraft_action_apply {
    dgraft_index first;
    dgraft_index last;
};

/* The first `count` proposed entries were appended from first.index on, in first.term. An APPLY follows when they are
 * committed, or an OUTCOME of UNKNOWN if leadership is lost before that. An OUTCOME refuses the others.
 *
 * An accepted entry gets neither if it is committed but not yet durable here, and an INSTALL then replaces the log. So
 * at an INSTALL the host must end the wait of its proposals up to that position: their results are unknown. */
struct dgraft_action_accepted {
    uint64_t id;
    struct dgraft_position first;
    uint32_t count;
};

enum dgraft_outcome {
    DGRAFT_OUTCOME_NOT_LEADER = 1,   /* never appended: this node does not lead; see `leader` */
    DGRAFT_OUTCOME_BUSY = 2,         /* never appended: too much is uncommitted, or too many reads wait */
    DGRAFT_OUTCOME_TOO_LARGE = 3,    /* never appended: above entry_bytes_max */
    DGRAFT_OUTCOME_DISK = 4,         /* never appended: this node's disk failed */
    DGRAFT_OUTCOME_UNKNOWN = 5,      /* appended, then leadership was lost: may be committed later, or not */
    DGRAFT_OUTCOME_LOST = 6,         /* appended, then overwritten: never committed. Only a host reports this */
    DGRAFT_OUTCOME_DONE = 7,         /* a change or a transfer is complete */
    DGRAFT_OUTCOME_TRANSFERRING = 8, /* refused while leadership is being transferred: try again shortly */
    DGRAFT_OUTCOME_CHANGING = 9,     /* refused: an earlier change, or this term's first entry, is uncommitted */
    DGRAFT_OUTCOME_INVALID = 10,     /* refused: no such member, or an invalid membership */
    DGRAFT_OUTCOME_BEHIND = 11,      /* refused: only a learner that has caught up can become a voter */
    DGRAFT_OUTCOME_EXPIRED = 12      /* a transfer did not end in time: this node may still lead */
};

/* The kind of request that an outcome answers. */
enum dgraft_outcome_of {
    DGRAFT_OUTCOME_OF_PROPOSALS = 1,
    DGRAFT_OUTCOME_OF_READ = 2,
    DGRAFT_OUTCOME_OF_CHANGE = 3,
    DGRAFT_OUTCOME_OF_TRANSFER = 4
};

struct dgraft_action_outcome {
    enum dgraft_outcome outcome;
    dgraft_node_id leader; /* the leader that this node follows now; 0: unknown */
    enum dgraft_outcome_of of;
    uint64_t id;        /* the refused proposals (not for UNKNOWN and LOST), the read, change or transfer */
    uint32_t skip;      /* refused: how many of the group's first entries were accepted */
    uint32_t count;     /* refused: how many entries after these */
    dgraft_index first; /* UNKNOWN, LOST: this node's own proposals, first to last */
    dgraft_index last;
};

/* If lease_until_ns is not 0, the read relies on a lease. The host checks its clock just before it answers, because it
 * may have been suspended. From lease_until_ns on it must not answer, and requests the read again.
 *
 * A node that is removed from the cluster, or cut off from it, may never apply `index`. The core says no more about
 * this read, so the host needs a timeout for it. */
struct dgraft_action_read_ready {
    uint64_t id;
    dgraft_index index;
    dgraft_time_ns lease_until_ns;
};

struct dgraft_action_lookup {
    dgraft_index index;
};

enum dgraft_notice_kind {
    DGRAFT_NOTICE_ROLE = 1, /* enum dgraft_role */
    DGRAFT_NOTICE_TERM = 2,
    DGRAFT_NOTICE_LEADER = 3, /* node id; 0: unknown */
    DGRAFT_NOTICE_COMMIT = 4,
    DGRAFT_NOTICE_MEMBERSHIP = 5,    /* index of the MEMBERSHIP entry in force */
    DGRAFT_NOTICE_PEER_LAG = 6,      /* leader only: how many entries `peer` lacks; reported when this passes
                                        lag_notice_entries, and when it falls below half of that */
    DGRAFT_NOTICE_DISK = 7,          /* 1: the disk is short of space, or a write takes too long; 0: neither */
    DGRAFT_NOTICE_FOREIGN_STORE = 8, /* before: the known disk id of `peer`; after: another disk with its node id */
    DGRAFT_NOTICE_CONTRADICTED = 9,  /* the leader `peer` has `there` where `here` is committed: the core has halted */
    DGRAFT_NOTICE_WENT_BACK = 10     /* leader only: `peer` acknowledged `before`, but ends at `after`: its disk is an
                                        older copy. It becomes a learner, and a voter again once it has caught up */
};

struct dgraft_action_notice {
    enum dgraft_notice_kind kind;
    dgraft_node_id peer; /* PEER_LAG, FOREIGN_STORE, CONTRADICTED, WENT_BACK; 0 otherwise */
    uint64_t before;
    uint64_t after;
    uint64_t before_bytes; /* PEER_LAG: the same in bytes of the log. The host fills them in; the core leaves them 0 */
    uint64_t after_bytes;
    struct dgraft_position here; /* CONTRADICTED */
    struct dgraft_position there;
};

/* Only the member of the union that `kind` names is valid. The rest holds bytes of earlier steps. */
struct dgraft_action {
    enum dgraft_action_kind kind;
    union {
        struct dgraft_action_write write;
        struct dgraft_action_send send;
        struct dgraft_action_apply apply;
        struct dgraft_action_accepted accepted;
        struct dgraft_action_outcome outcome;
        struct dgraft_action_read_ready read_ready;
        struct dgraft_action_lookup lookup;
        struct dgraft_action_notice notice;
        struct dgraft_action_snapshot_store snapshot_store;
        struct dgraft_action_install install;
        struct dgraft_action_compact compact;
        struct dgraft_action_mend mend;
    } u;
};

/* The caller's memory, dgraft_actions_size() bytes. */
struct dgraft_actions {
    dgraft_time_ns wake_at_ns; /* step again at this time at the latest; later is safe, only slower */
    uint32_t count;
    uint32_t capacity;             /* set by dgraft_actions_init */
    struct dgraft_action items[1]; /* `capacity` of them */
};

#ifdef __cplusplus
}
#endif
#endif

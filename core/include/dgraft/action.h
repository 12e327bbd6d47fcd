/* The actions that a core asks its host to perform. The host performs them in the order in which a step returns them.
 * Each action is safe as soon as it appears: a vote, for example, is sent only after it is durable. */
#ifndef DGRAFT_ACTION_H
#define DGRAFT_ACTION_H

#include <dgraft/message.h>
#include <dgraft/types.h>

#ifdef __cplusplus
extern "C" {
#endif

enum dgraft_action_kind {
    DGRAFT_ACTION_WRITE = 1,           /* make term, vote and entries durable; answer with DURABLE */
    DGRAFT_ACTION_SEND = 2,            /* send a message; it may be lost, delayed or duplicated */
    DGRAFT_ACTION_APPLY = 3,           /* apply committed, locally durable entries; answer with APPLIED */
    DGRAFT_ACTION_ACCEPTED = 4,        /* proposals were appended to the log */
    DGRAFT_ACTION_OUTCOME = 5,         /* the result of proposals, a read, a membership change or a transfer */
    DGRAFT_ACTION_READ_READY = 6,      /* a read may be answered once `index` is applied */
    DGRAFT_ACTION_LOOKUP = 7,          /* find an entry's term in the log; answer with TERM */
    DGRAFT_ACTION_NOTICE = 8,          /* reports a change of the node's state, or a problem with a peer */
    DGRAFT_ACTION_SNAPSHOT_STORE = 10, /* store a chunk of a received snapshot; answer with SNAPSHOT_STORED */
    DGRAFT_ACTION_INSTALL = 11,        /* replace the log by a received snapshot; answer with DURABLE */
    DGRAFT_ACTION_COMPACT = 12,        /* entries at the log's beginning are no longer needed */
    DGRAFT_ACTION_MEND = 13,           /* repair damaged entries with fetched ones; answer with DURABLE */
    /* Restart the core on reopened storage. This action has no fields. Once every WRITE is durable, the host closes the
     * storage and opens it again, makes a new core in the same memory (dgraft_core_init), and steps START with the
     * state that the storage found. The state machine keeps its state, and START reports the last applied entry. Until
     * then the host may step other events: the old core still votes, but neither campaigns nor accepts entries. */
    DGRAFT_ACTION_REOPEN = 14
};

/* WRITE: save term and vote, truncate the log, and append entries. WRITE, INSTALL and MEND form one write stream, which
 * the host performs in the order of `seq`.
 *
 * The payload of a MEMBERSHIP entry is a whole struct dgraft_membership, `stores` included, in an encoding that the
 * host chooses. The host stores and sends it like any other payload, and decodes it for START and for the `memberships`
 * of a received APPEND. */
struct dgraft_action_write {
    uint64_t seq;        /* number in the write stream; DURABLE reports it back */
    bool state;          /* term or vote has changed since the last WRITE: save both */
    dgraft_term term;    /* the current term, even if `state` is false */
    dgraft_node_id vote; /* the vote in `term`, even if `state` is false; 0: none */
    dgraft_index keep;   /* truncate the log after this index; equals the log's last index if nothing is truncated */
    dgraft_index first;  /* index of the first entry to append: keep + 1 when count > 0 */
    uint32_t count;      /* number of entries to append; may be 0 */
    uint32_t skip;       /* number of the event's entries that precede the first one to append */
    /* The term of entries that were proposed or made on this node; 0 for received entries, which carry their own. */
    dgraft_term entry_term;
    /* NOOP or MEMBERSHIP: the core has made one entry of this kind, which the host encodes (a MEMBERSHIP from
     * dgraft_core_membership). 0: the entries are in the event being stepped. */
    enum dgraft_entry_kind made;
};

/* SEND: encode `message` once, and send it to all `receivers`.
 *
 * For an APPEND with entries (last.index > prev.index), `last` is only an upper bound. The host packs as many entries
 * as it likes into one frame or several independent ones, at most max_bytes unless the first entry alone is larger. It
 * reports the last entry sent with one SENT. If its log has another term at prev, or at the last entry packed, than the
 * core says, it drops the SEND and answers SENT{last = prev}.
 *
 * For a FETCH_ANSWER with the verdict HAVE, the host adds the entries from the answer's `first` to last.index, as many
 * as fit into one frame, and sets `count`. It drops the answer if an entry cannot be read. The core may have forgotten
 * older terms, so the host checks two positions against its log:
 *   - If the anchor has another term there, the host sends HAVE_NOT instead. On a leader it sets `here` to its own
 *     entry at the anchor's index, and otherwise to {0,0}.
 *   - If here.term is 0, the host fills it in, or sets `here` to {0,0}.
 *
 * For a SNAPSHOT_CHUNK the host adds the bytes that the message names. Only an APPEND with entries needs a SENT. */
struct dgraft_action_send {
    dgraft_node_set receivers;
    /* The newest entry that may be sent. In an APPEND without entries it equals prev. In a FETCH_ANSWER its term is 0,
     * and without entries its index is 0, too. */
    struct dgraft_position last;
    /* For an APPEND with entries: how many more bytes may be in flight to the receiver with the fullest window. */
    uint64_t max_bytes;
    struct dgraft_message message;
};

/* SNAPSHOT_STORE: store the bytes of the SNAPSHOT_CHUNK being stepped. Offset 0 begins a snapshot and discards any
 * other unfinished one. The host answers every chunk with SNAPSHOT_STORED, including the last. After the last chunk it
 * checks the digest of the whole snapshot, makes the snapshot durable and reports SNAPSHOT_RECEIVED. If that fails, it
 * reports SNAPSHOT_STORED with offset 0. */
struct dgraft_action_snapshot_store {
    struct dgraft_snapshot snapshot;
    uint64_t offset; /* where the chunk begins in the snapshot, in bytes */
    uint32_t bytes;  /* size of the chunk */
};

/* INSTALL: the snapshot of the last SNAPSHOT_RECEIVED replaces the whole log, which restarts after `position`. The host
 * restores the state machine from the snapshot. Earlier APPLY actions are void. The only answer is DURABLE: the core
 * counts the snapshot as applied without an APPLIED. */
struct dgraft_action_install {
    uint64_t seq;                    /* number in the write stream, which INSTALL shares with WRITE and MEND */
    struct dgraft_position position; /* the snapshot's last entry */
};

/* COMPACT: the host may delete the entries up to and including `position`, now or later, in whole files. */
struct dgraft_action_compact {
    struct dgraft_position position;
};

/* MEND: repair the log. The first `count` entries of the FETCH_ANSWER being stepped replace damaged ones; the answer
 * may hold more. The log's last position does not change. */
struct dgraft_action_mend {
    uint64_t seq;       /* number in the write stream, which MEND shares with WRITE and INSTALL */
    dgraft_index first; /* index of the first entry to replace */
    uint32_t count;     /* number of entries to replace */
};

/* APPLY: apply the entries `first` to `last`, inclusive, to the state machine. They are committed, and durable on this
 * node. */
struct dgraft_action_apply {
    dgraft_index first;
    dgraft_index last;
};

/* ACCEPTED: the first `count` entries of a PROPOSE were appended from first.index on, in first.term. An APPLY follows
 * when they are committed and durable on this node, or an OUTCOME of UNKNOWN if leadership is lost before the commit.
 * An OUTCOME refuses the remaining entries of the PROPOSE.
 *
 * An accepted entry gets neither APPLY nor OUTCOME if it is committed but not yet durable on this node, and an INSTALL
 * then replaces the log. So at an INSTALL the host must stop waiting for its proposals up to that position: their
 * outcomes are unknown. */
struct dgraft_action_accepted {
    uint64_t id; /* the id of the PROPOSE */
    struct dgraft_position first;
    uint32_t count;
};

/* How a request ended. Proposals that were refused are not in the log. */
enum dgraft_outcome {
    /* Refused: this node is not the leader. For a read: the node knows no leader, or has lost it. For a transfer, also:
     * another node than the target was elected. */
    DGRAFT_OUTCOME_NOT_LEADER = 1,
    /* Refused: too many bytes are uncommitted, too many reads wait, or an earlier entry of the same PROPOSE was too
     * large. */
    DGRAFT_OUTCOME_BUSY = 2,
    DGRAFT_OUTCOME_TOO_LARGE = 3, /* refused: the payload exceeds entry_bytes_max */
    /* Refused: this node has halted. A read is also refused while the node repairs its log. */
    DGRAFT_OUTCOME_DISK = 4,
    /* Appended, but leadership was then lost: the entries may or may not be committed later. */
    DGRAFT_OUTCOME_UNKNOWN = 5,
    /* Appended, and then truncated from this node's log. A later leader that has the entry may still commit it. Only a
     * host reports this. */
    DGRAFT_OUTCOME_LOST = 6,
    DGRAFT_OUTCOME_DONE = 7,         /* a membership change or a leadership transfer is complete */
    DGRAFT_OUTCOME_TRANSFERRING = 8, /* refused while leadership is being transferred: try again shortly */
    /* Refused: an earlier membership change, or this term's first entry, is uncommitted, or the leader is no longer a
     * voter. For a transfer: the membership changed before it ended. */
    DGRAFT_OUTCOME_CHANGING = 9,
    DGRAFT_OUTCOME_INVALID = 10, /* refused: the membership is invalid, or a transfer has no valid target */
    DGRAFT_OUTCOME_BEHIND = 11,  /* refused: only a learner that has caught up can become a voter */
    DGRAFT_OUTCOME_EXPIRED = 12  /* a transfer did not end in time; this node may still be the leader */
};

/* The kind of request that an outcome answers. */
enum dgraft_outcome_of {
    DGRAFT_OUTCOME_OF_PROPOSALS = 1,
    DGRAFT_OUTCOME_OF_READ = 2,
    DGRAFT_OUTCOME_OF_CHANGE = 3,
    DGRAFT_OUTCOME_OF_TRANSFER = 4
};

/* OUTCOME: a request was refused, has completed, or has an unknown outcome. */
struct dgraft_action_outcome {
    enum dgraft_outcome outcome;
    dgraft_node_id leader; /* the current leader, which may be this node; 0: unknown */
    enum dgraft_outcome_of of;
    /* The id of the PROPOSE, READ, CHANGE or TRANSFER. It is not set for proposals that are UNKNOWN or LOST. */
    uint64_t id;
    uint32_t skip;      /* for refused proposals: number of the PROPOSE's entries before the refused ones */
    uint32_t count;     /* for refused proposals: number of entries that this outcome refuses */
    dgraft_index first; /* for UNKNOWN or LOST proposals: index of the first affected entry */
    dgraft_index last;  /* for UNKNOWN or LOST proposals: index of the last affected entry */
};

/* READ_READY: the host may answer the read once it has applied the entry at `index`.
 *
 * If lease_until_ns is not 0, the read relies on a lease. The host then checks its clock just before it answers,
 * because it may have been suspended. From lease_until_ns on it must not answer, and steps READ again.
 *
 * A node that is removed from the cluster, or cut off from it, may never apply `index`. The core emits no further
 * action for this read, so the host needs a timeout for it. */
struct dgraft_action_read_ready {
    uint64_t id; /* the id of the READ */
    dgraft_index index;
    dgraft_time_ns lease_until_ns; /* end of the lease that the read relies on; 0: it relies on none */
};

/* LOOKUP: the core no longer knows the term of the entry at `index`. The host finds it in its log, and answers with
 * TERM. */
struct dgraft_action_lookup {
    dgraft_index index;
};

/* The subject of a notice, which determines the meaning of its `before` and `after`. */
enum dgraft_notice_kind {
    DGRAFT_NOTICE_ROLE = 1,       /* the role changed; the values are of enum dgraft_role */
    DGRAFT_NOTICE_TERM = 2,       /* the current term changed */
    DGRAFT_NOTICE_LEADER = 3,     /* the leader changed; the values are node ids, 0 if unknown */
    DGRAFT_NOTICE_COMMIT = 4,     /* the commit index advanced */
    DGRAFT_NOTICE_MEMBERSHIP = 5, /* the membership changed; the values are indexes of MEMBERSHIP entries */
    /* Only on a leader: `peer` lacks `after` entries. Reported when that number reaches lag_notice_entries, and again
     * when it falls below half of lag_notice_entries. */
    DGRAFT_NOTICE_PEER_LAG = 6,
    /* The disk alarm changed. 1: the disk is short of space, or a write takes too long; 0: neither. */
    DGRAFT_NOTICE_DISK = 7,
    /* A message from `peer` came with the disk id `after`, but its known disk id is `before`. */
    DGRAFT_NOTICE_FOREIGN_STORE = 8,
    /* The leader `peer`, or a received snapshot, has the entry `there` where this node has committed `here`. The core
     * has halted. */
    DGRAFT_NOTICE_CONTRADICTED = 9,
    /* Only on a leader: `peer` has acknowledged the entry `before`, but its log now ends at `after`, so its disk was
     * rolled back to an older copy. If the other voters that answer are a majority, it becomes a learner until it has
     * caught up. */
    DGRAFT_NOTICE_WENT_BACK = 10
};

/* NOTICE: information for listeners and logs. The core expects no answer. */
struct dgraft_action_notice {
    enum dgraft_notice_kind kind;
    /* The node that PEER_LAG, FOREIGN_STORE, CONTRADICTED or WENT_BACK is about; otherwise 0. */
    dgraft_node_id peer;
    uint64_t before; /* the old value; `kind` gives its meaning */
    uint64_t after;  /* the new value; `kind` gives its meaning */
    /* PEER_LAG: the old lag in bytes of the log. The core leaves it 0 for the host to fill in. */
    uint64_t before_bytes;
    /* PEER_LAG: the new lag in bytes of the log. The core leaves it 0 for the host to fill in. */
    uint64_t after_bytes;
    struct dgraft_position here;  /* CONTRADICTED: this node's entry */
    struct dgraft_position there; /* CONTRADICTED: the entry that contradicts `here` */
};

/* One action. Only the member of the union that `kind` names is valid. The rest holds bytes of earlier steps. */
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

/* The actions of one step. The caller provides dgraft_actions_size() bytes for them, and prepares these with
 * dgraft_actions_init. */
struct dgraft_actions {
    /* Step the core again by this time, with WAKE if nothing else happens. A later step is safe, but slows the
     * protocol. UINT64_MAX: no timer is set. */
    dgraft_time_ns wake_at_ns;
    uint32_t count;                /* number of actions in `items` */
    uint32_t capacity;             /* the most actions that `items` can hold; set by dgraft_actions_init */
    struct dgraft_action items[1]; /* the actions, in the order in which to perform them */
};

#ifdef __cplusplus
}
#endif
#endif

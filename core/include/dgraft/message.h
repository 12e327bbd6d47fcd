/* The messages that peers exchange, as the core sees them. Each is one-way and complete in itself: the receiver
 * can act on it alone, and its loss, repetition or late arrival does no harm.
 *
 * The host encodes and decodes these structs. The bytes of entries and snapshots are not in them: they stay in the
 * host's buffers. */
#ifndef DGRAFT_MESSAGE_H
#define DGRAFT_MESSAGE_H

#include <dgraft/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The type of a message. The numbers are fixed, so a host may send them. 0 is invalid; retired and reserved numbers are
 * never used for something else. Reserved: 15 REMOVED, and 18. */
enum dgraft_message_type {
    /* Asks whether the receiver would vote for the sender. It changes neither the receiver's term nor its vote
     * [§9.6]. */
    DGRAFT_MESSAGE_PRE_VOTE_REQUEST = 1,
    DGRAFT_MESSAGE_PRE_VOTE_GRANT = 2,
    DGRAFT_MESSAGE_PRE_VOTE_REFUSE = 3,
    DGRAFT_MESSAGE_VOTE_REQUEST = 4, /* asks the receiver to vote for the sender [§3.4] */
    DGRAFT_MESSAGE_VOTE_GRANT = 5,
    DGRAFT_MESSAGE_VOTE_REFUSE = 6,
    /* Carries entries. An empty one is a heartbeat, or probes where the logs differ [§3.5]. */
    DGRAFT_MESSAGE_APPEND = 7,
    DGRAFT_MESSAGE_APPEND_ACK = 8,
    DGRAFT_MESSAGE_APPEND_REFUSE = 9,
    DGRAFT_MESSAGE_TIMEOUT_NOW = 10,    /* the leader hands over: the receiver should campaign at once [§3.10] */
    DGRAFT_MESSAGE_SNAPSHOT_CHUNK = 11, /* a part of a snapshot, for a node that needs compacted entries [§5.1] */
    DGRAFT_MESSAGE_SNAPSHOT_ACK = 12,
    DGRAFT_MESSAGE_FETCH = 13, /* requests entries that are damaged at the sender */
    DGRAFT_MESSAGE_FETCH_ANSWER = 14,
    DGRAFT_MESSAGE_READ_REQUEST = 16, /* a follower requests the index that its reads must wait for [§6.4] */
    DGRAFT_MESSAGE_READ_ANSWER = 17,
    /* Lets a follower commit what it has stored, too. It is sent only after DGRAFT_EVENT_EARLY_COMMIT. */
    DGRAFT_MESSAGE_LEADER_STORED = 19
};

/* Why a vote, a pre-vote or an append was refused. */
enum dgraft_refuse_reason {
    DGRAFT_REFUSE_TERM = 1,  /* the request's term is old; the reply carries the newer term */
    DGRAFT_REFUSE_LOG = 2,   /* vote: the candidate's log is behind the voter's [§3.6.1] */
    DGRAFT_REFUSE_VOTED = 3, /* vote: the voter has voted for another candidate in this term, or knows its leader */
    /* Vote: the voter leads, or has heard a leader within the election timeout [§4.2.3]. With leases, a voter also
     * refuses for an election timeout after its start. */
    DGRAFT_REFUSE_LEADER_ALIVE = 4,
    DGRAFT_REFUSE_MISMATCH = 5, /* append: the follower has no entry at prev, or one of another term; see `hint` */
    /* Vote: the voter has no membership yet, or its membership does not accept its disk id, as after it has lost its
     * term, vote or log tail. */
    DGRAFT_REFUSE_RECOVERING = 6,
    /* Append: the follower cannot accept the entries yet, because it repairs its log or waits for the answer to a
     * LOOKUP. The leader sends them again later. */
    DGRAFT_REFUSE_FULL = 7
};

/* PRE_VOTE_REQUEST and VOTE_REQUEST. */
struct dgraft_vote_request {
    dgraft_term term;            /* the term of the campaign: the message's term for a vote, one more for a pre-vote */
    struct dgraft_position last; /* the candidate's last entry */
    /* The old leader requested this campaign, so a live leader is no reason to refuse [§3.10]. */
    bool transfer;
};

/* PRE_VOTE_GRANT, PRE_VOTE_REFUSE, VOTE_GRANT and VOTE_REFUSE. */
struct dgraft_vote_reply {
    dgraft_term term;                 /* the term of the campaign, as in the request */
    enum dgraft_refuse_reason reason; /* why the request was refused; 0 in a grant */
};

/* APPEND: the entries after prev. In a received message, `entries` describes the entries in the frame. In a message to
 * send, the action says which entries may follow, and the host reads them from its log.
 *
 * The receiving host also decodes the payload of each MEMBERSHIP entry into `memberships`, with the entry's index as
 * `index`. If one is missing or invalid, the core ignores the append without an error, and the node makes no
 * progress. */
struct dgraft_append {
    struct dgraft_position prev; /* the entry before the first one sent; {0,0}: the log's beginning */
    /* The leader's commit index. The receiver adopts it up to prev.index + count at most. */
    dgraft_index commit;
    /* The leader's round of heartbeats. The reply repeats it, which proves that the follower heard the leader after the
     * round began. */
    uint64_t round;
    const struct dgraft_entry *entries; /* the entries' descriptions; borrowed for the call */
    uint32_t count;
    uint32_t membership_count;
    /* The decoded payloads of the MEMBERSHIP entries, in order; borrowed for the call. */
    const struct dgraft_membership *memberships;
};

/* APPEND_ACK: the follower's durable log equals the leader's up to `match`. */
struct dgraft_append_ack {
    dgraft_index match; /* the last entry that matches the leader's log and is durable on the follower */
    uint64_t round;     /* the newest round that the follower has received from this leader in this term */
};

/* APPEND_REFUSE: refuses an APPEND, or a SNAPSHOT_CHUNK of an old term. */
struct dgraft_append_refuse {
    dgraft_index prev; /* prev.index of the refused append */
    /* For MISMATCH: the follower's newest position that could match the leader's log. Its index and term are at most
     * those of the append's prev. */
    struct dgraft_position hint;
    /* The round of the refused append, not the newest one received, so that the leader can recognize a late refusal. */
    uint64_t round;
    enum dgraft_refuse_reason reason;
};

/* TIMEOUT_NOW: tells the receiver to campaign at once [§3.10]. It is valid only in its own term, from that term's
 * leader. Repeated and late ones are ignored. */
struct dgraft_timeout_now {
    /* The leader's last entry. The receiver ignores the message unless its log ends with this entry and is durable. */
    struct dgraft_position last;
};

/* READ_REQUEST: a follower asks its leader for the index that its reads must wait for [§6.4]. All waiting reads share
 * one request; reads that arrive later share the next one. */
struct dgraft_read_request {
    uint64_t token; /* identifies the request; never 0. Only a retry of the same request repeats it */
};

/* READ_ANSWER: the leader's answer to a READ_REQUEST. */
struct dgraft_read_answer {
    uint64_t token;     /* the token of the request */
    dgraft_index index; /* everything committed when the request arrived is at or below this index */
};

/* LEADER_STORED: the leader's log is durable up to `index`, and the leader and the receiver are a majority. It is valid
 * only in its own term, and is not answered. */
struct dgraft_leader_stored {
    dgraft_index index;      /* an entry of the leader's term */
    uint64_t receiver_store; /* the disk id that the leader counts for the receiver; any other disk ignores it */
};

/* The largest part of a snapshot in one message, in bytes. */
#define DGRAFT_SNAPSHOT_CHUNK_MAX (1024u * 1024)

/* SNAPSHOT_CHUNK: `bytes` bytes of the sender's snapshot, from `offset` on. The sender's host adds the bytes, and the
 * receiver's host stores them. */
struct dgraft_snapshot_chunk {
    struct dgraft_snapshot snapshot;
    uint64_t offset;
    uint64_t round; /* the leader's round of heartbeats; 0 if `given` is 1 */
    uint32_t bytes; /* size of the chunk, 1 to DGRAFT_SNAPSHOT_CHUNK_MAX */
    /* 0: the leader sends the chunk. 1: a node that does not lead sends it, to a node with damaged entries. */
    uint32_t given;
};

/* SNAPSHOT_ACK: the sender has stored the first `offset` bytes of this snapshot. The snapshot is received when all
 * bytes are stored. It is installed when an APPEND_ACK has a match of at least the snapshot's index. */
struct dgraft_snapshot_ack {
    struct dgraft_snapshot snapshot;
    uint64_t offset;
    /* The newest round that the sender has received from this leader in this term, so that the leader can recognize a
     * late reply. 0 in a reply to a node that does not lead, which then sends the next chunk. */
    uint64_t round;
};

/* FETCH: asks for entries first to last from a log that holds `anchor`. Any node may answer, not only a leader,
 * because two logs with an entry of the same index and term are the same before it (Log Matching [§3.5]). */
struct dgraft_fetch {
    dgraft_index first;
    dgraft_index last;
    struct dgraft_position anchor; /* the position of `last`, or of the entry after it */
};

/* The result of a FETCH. */
enum dgraft_fetch_verdict {
    /* The answer carries requested entries: the first that the sender can supply, and as many more as fit. */
    DGRAFT_FETCH_HAVE = 1,
    DGRAFT_FETCH_HAVE_NOT = 2, /* the answering node's log does not hold the anchor */
    DGRAFT_FETCH_DAMAGED = 3,  /* the entries are all damaged on the answering node, too, or not durable yet */
    DGRAFT_FETCH_COMPACTED = 4 /* the answering node can supply no entry, and has the first one only in a snapshot */
};

/* FETCH_ANSWER: the answer to a FETCH. In a received message, `entries` describes the entries in the frame. In a
 * message to send, the action says which entries may follow, and the host reads them from its log. */
struct dgraft_fetch_answer {
    enum dgraft_fetch_verdict verdict;
    uint32_t count;                /* number of entries: at least 1 with HAVE, otherwise 0 */
    dgraft_index first;            /* index of the first entry sent; without entries, the request's `first` */
    struct dgraft_position anchor; /* the anchor of the request */
    /* With HAVE: a position up to which the sender knows all entries to be committed. With HAVE_NOT from a leader: its
     * entry at the anchor's index, or its last entry if its log ends earlier. Otherwise, or if unknown, {0,0}. */
    struct dgraft_position here;
    const struct dgraft_entry *entries; /* the entries' descriptions; borrowed for the call */
};

/* One message. Only the member of the union that `type` names is valid. */
struct dgraft_message {
    enum dgraft_message_type type;
    dgraft_node_id from;
    dgraft_term term;    /* the sender's current term, which is durable */
    uint64_t store;      /* the sender's disk id; 0: unknown */
    uint32_t generation; /* how often the sender has lost its term, vote or log tail */
    uint32_t reserved;   /* 0 */
    union {
        struct dgraft_vote_request vote_request; /* PRE_VOTE_REQUEST, VOTE_REQUEST */
        struct dgraft_vote_reply vote_reply;     /* grants and refusals of pre-votes and votes */
        struct dgraft_append append;
        struct dgraft_append_ack append_ack;
        struct dgraft_append_refuse append_refuse;
        struct dgraft_timeout_now timeout_now;
        struct dgraft_read_request read_request;
        struct dgraft_read_answer read_answer;
        struct dgraft_snapshot_chunk snapshot_chunk;
        struct dgraft_snapshot_ack snapshot_ack;
        struct dgraft_fetch fetch;
        struct dgraft_fetch_answer fetch_answer;
        struct dgraft_leader_stored leader_stored;
    } u;
};

#ifdef __cplusplus
}
#endif
#endif

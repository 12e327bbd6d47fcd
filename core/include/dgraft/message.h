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

/* The numbers are fixed, so a host may send them. 0 is invalid; retired and reserved numbers are never used for
 * something else. Reserved: 15 REMOVED. */
enum dgraft_message_type {
    DGRAFT_MESSAGE_PRE_VOTE_REQUEST = 1, /* would the receiver vote for the sender? Changes nothing there [§9.6] */
    DGRAFT_MESSAGE_PRE_VOTE_GRANT = 2,
    DGRAFT_MESSAGE_PRE_VOTE_REFUSE = 3,
    DGRAFT_MESSAGE_VOTE_REQUEST = 4, /* [§3.4] */
    DGRAFT_MESSAGE_VOTE_GRANT = 5,
    DGRAFT_MESSAGE_VOTE_REFUSE = 6,
    DGRAFT_MESSAGE_APPEND = 7, /* entries; or none, as a heartbeat or to find where the logs differ [§3.5] */
    DGRAFT_MESSAGE_APPEND_ACK = 8,
    DGRAFT_MESSAGE_APPEND_REFUSE = 9,
    DGRAFT_MESSAGE_TIMEOUT_NOW = 10,    /* the leader hands over: the receiver should campaign at once [§3.10] */
    DGRAFT_MESSAGE_SNAPSHOT_CHUNK = 11, /* a part of a snapshot, for a follower that needs compacted entries [§5.1] */
    DGRAFT_MESSAGE_SNAPSHOT_ACK = 12,
    DGRAFT_MESSAGE_FETCH = 13, /* requests entries that are damaged at the sender */
    DGRAFT_MESSAGE_FETCH_ANSWER = 14,
    DGRAFT_MESSAGE_READ_REQUEST = 16, /* a follower requests the index that its reads must wait for [§6.4] */
    DGRAFT_MESSAGE_READ_ANSWER = 17
};

/* Why a vote, a pre-vote or an append was refused. */
enum dgraft_refuse_reason {
    DGRAFT_REFUSE_TERM = 1,         /* the sender's term is old; the header of the reply has the newer one */
    DGRAFT_REFUSE_LOG = 2,          /* vote: the candidate's log is behind [§3.6.1] */
    DGRAFT_REFUSE_VOTED = 3,        /* vote: given to another candidate in this term */
    DGRAFT_REFUSE_LEADER_ALIVE = 4, /* vote: a leader was heard within the election timeout [§4.2.3] */
    DGRAFT_REFUSE_MISMATCH = 5,     /* append: no entry at prev, or an entry of another term; see the hint */
    DGRAFT_REFUSE_RECOVERING = 6,   /* this disk is new, or forgot its promises, and does not vote */
    DGRAFT_REFUSE_FULL = 7          /* append: no space at the moment; try again later */
};

/* PRE_VOTE_REQUEST and VOTE_REQUEST. */
struct dgraft_vote_request {
    dgraft_term term;            /* the term of the campaign: the message's own (vote), or one more (pre-vote) */
    struct dgraft_position last; /* the candidate's last entry */
    bool transfer;               /* the old leader asked for it, so a live leader is no reason to refuse [§3.10] */
};

/* PRE_VOTE_GRANT, PRE_VOTE_REFUSE, VOTE_GRANT and VOTE_REFUSE. */
struct dgraft_vote_reply {
    dgraft_term term;                 /* the term of the request */
    enum dgraft_refuse_reason reason; /* why it was refused; 0 in a grant */
};

/* APPEND: the entries after prev. In a received message, `entries` describes the entries in the frame. In a message to
 * send, the action says which entries may follow, and the host reads them from its log.
 *
 * The receiving host also decodes the payload of each MEMBERSHIP entry into `memberships`, with the entry's index as
 * `index`. If one is missing, the core ignores the append without an error, and the node makes no progress. */
struct dgraft_append {
    struct dgraft_position prev;        /* the entry before the first one sent; {0,0}: the log's beginning */
    dgraft_index commit;                /* the leader's; the receiver takes min(commit, prev.index + count) */
    uint64_t round;                     /* repeated in the reply, to show that the leader was heard after this */
    const struct dgraft_entry *entries; /* borrowed for the call */
    uint32_t count;
    uint32_t membership_count;
    const struct dgraft_membership *memberships; /* of the MEMBERSHIP entries, in order; borrowed for the call */
};

/* APPEND_ACK: "my durable log equals yours up to match". */
struct dgraft_append_ack {
    dgraft_index match; /* the last entry that matches this leader's log and is durable here */
    uint64_t round;     /* the newest round received from this leader in this term */
};

/* APPEND_REFUSE. The hint is the sender's newest position that could match: index <= prev.index, term <= prev.term. */
struct dgraft_append_refuse {
    dgraft_index prev; /* of the append refused */
    struct dgraft_position hint;
    uint64_t round; /* of the append refused, not the newest received: it tells a late append from a current one */
    enum dgraft_refuse_reason reason;
};

/* TIMEOUT_NOW is valid only in its own term, from that term's leader. Repeated and late ones are ignored. */
struct dgraft_timeout_now {
    struct dgraft_position last; /* the leader's last entry: a node that does not have it ignores the message */
};

/* READ_REQUEST: all reads that wait at a follower share one request. */
struct dgraft_read_request {
    uint64_t token; /* chosen by the follower for this request; never 0, never used twice */
};

/* READ_ANSWER. */
struct dgraft_read_answer {
    uint64_t token;     /* of the request */
    dgraft_index index; /* everything committed when the request arrived is at or below this index */
};

/* The largest part of a snapshot in one message, in bytes. */
#define DGRAFT_SNAPSHOT_CHUNK_MAX (1024u * 1024)

/* SNAPSHOT_CHUNK: `bytes` bytes of the sender's snapshot, from `offset` on. The host reads and writes them. */
struct dgraft_snapshot_chunk {
    struct dgraft_snapshot snapshot;
    uint64_t offset;
    uint64_t round; /* as in an APPEND */
    uint32_t bytes; /* at least 1 */
    uint32_t
        given; /* 1: from a node that does not lead, to a node with damaged entries; `round` is 0. 0: from the leader */
};

/* SNAPSHOT_ACK: "I have stored the first `offset` bytes of this snapshot". The snapshot is received when all bytes are
 * stored. It is installed when an APPEND_ACK has a match of at least the snapshot's index. */
struct dgraft_snapshot_ack {
    struct dgraft_snapshot snapshot;
    uint64_t offset;
    uint64_t round; /* the newest round received from this leader in this term: tells a late reply from a new one. 0: a
                       reply to a node that does not lead, which should send the next part */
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
    DGRAFT_FETCH_HAVE = 1,     /* the answer has the first of the entries that are available, as many as fit */
    DGRAFT_FETCH_HAVE_NOT = 2, /* the sender's log does not hold `anchor` */
    DGRAFT_FETCH_DAMAGED = 3,  /* it does, but all of these entries are damaged there, too */
    DGRAFT_FETCH_COMPACTED = 4 /* the sender has them only in a snapshot */
};

/* FETCH_ANSWER. `entries` is used as in an APPEND. */
struct dgraft_fetch_answer {
    enum dgraft_fetch_verdict verdict;
    uint32_t count;                     /* HAVE: at least 1 */
    dgraft_index first;                 /* index of the first entry sent; without entries, as in the request */
    struct dgraft_position anchor;      /* as in the request */
    struct dgraft_position here;        /* HAVE_NOT: the sender's entry at the anchor's index, or its last entry before
                                           that. HAVE: all entries up to here are committed. {0,0}: unknown */
    const struct dgraft_entry *entries; /* borrowed for the call */
};

struct dgraft_message {
    enum dgraft_message_type type;
    dgraft_node_id from;
    dgraft_term term;    /* exactly the sender's durable term */
    uint64_t store;      /* the sender's disk id; 0 unknown */
    uint32_t generation; /* of the sender's disk: how often it forgot its promises */
    uint32_t reserved;   /* 0 */
    union {
        struct dgraft_vote_request vote_request; /* PRE_VOTE_REQUEST, VOTE_REQUEST */
        struct dgraft_vote_reply vote_reply;     /* the four answers to them */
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
    } u;
};

#ifdef __cplusplus
}
#endif
#endif

/* Serves the processes that follow the cluster (feed_protocol.h). Each open request is a *waiter*:
 *
 *     "now"      confirming --its read is ready--> queued --its turn--> answered
 *                (so is a cursor beyond the log, with a gap)
 *     any other  queued --nothing follows its cursor--> resting --something does--> queued
 *                queued --too much is unacknowledged--> blocked --a page has arrived--> queued
 *
 *   feed.c           takes requests, and gives the queues their share of the time
 *   feed_waiters.c   the waiters, by name and in their lists
 *   feed_prefixes.c  matches each new event once, against all prefixes
 *   feed_readers.c   bounds the pages that are unacknowledged, and measures what they cost
 *   feed_events.c    writes the answers to EVENTS
 *   feed_log.c       writes the answers to LOG
 *
 * Waiters hold no log and no write back, and a client that stops repeating its request is forgotten. A node that stops
 * leading sends all waiters away.
 *
 * Invariants: each waiter is in one list, and in the table of names. No resting waiter has anything to read up to
 * `served` or `matched`. */
#ifndef DGRAFT_NODE_FEED_STATE_H
#define DGRAFT_NODE_FEED_STATE_H

#include "node/driver/apply/applier.h"
#include "node/state/feed_ring.h"

#include <dgraft/stored_state.h>
#include <string.h>

#define FEED_LOG_WAITERS_MAX   64u /* an archiver has two at most */
#define FEED_EVENT_WAITERS_MAX 4096u
#define FEED_BUCKETS           4096u
#define FEED_READERS_MAX       96u /* the fragment layer has 128 lanes, also for peers and other clients */

/* The next leader may have restarted lately, and have only newer events. So a cursor is renewed after so many
 * seconds. */
#define FEED_AGE_SWEEPS 5u

/* The two have a queue each, so that an archiver does not wait behind thousands of watchers. */
enum feed_source { FEED_OF_LOG, FEED_OF_EVENTS, FEED_SOURCES };

struct feed_reply {
    struct sender *sender;
    struct dgraft_address to;
    struct dgraft_client_answer answer;
};

/* The oldest first. */
struct feed_list {
    struct feed_waiter *first;
    struct feed_waiter *last;
    uint32_t count;
};

struct feed_waiter {
    struct feed *feed;
    struct feed_list *list;
    struct feed_waiter *next;
    struct feed_waiter *previous;
    struct feed_waiter *next_named;
    enum feed_source source;
    struct feed_reply reply;
    struct feed_request asked;  /* without its prefix */
    struct feed_prefix *prefix; /* NULL: it asks for the log, or for "now" */
    dgraft_index clear;         /* no event matches between its cursor and this entry */
    const char *program;        /* its name, for the answer to "now" */
    dgraft_time_ns heard_at_ns;
    struct dgraft_read read;
    dgraft_term confirms_term; /* in which that read began; 0: no read */
    bool is_unconfirmed;       /* it has failed */
};

/* A prefix outlasts its waiters for some seconds. So the next request finds its events without reading all others. */
struct feed_prefix {
    struct feed_prefix *next; /* in its bucket */
    struct feed_list resting;
    uint32_t users; /* waiters */
    dgraft_time_ns used_at_ns;
    dgraft_index known_after; /* `hits` has all later entries with a matching event */
    dgraft_index *hits;       /* a circle; NULL before the first */
    uint32_t first_hit;
    uint32_t hit_count;
    uint32_t hash;
    uint32_t size;
    uint8_t bytes[];
};

/* These are allocated with the first request. */
struct feed_tables {
    struct feed_waiter *named[FEED_BUCKETS];
    struct feed_prefix *prefixes[FEED_BUCKETS];
    uint16_t lengths[DGRAFT_FEED_TOPIC_BYTES_MAX + 1]; /* how many prefixes have each */
    /* The addresses to which pages of events are under way in fragments. */
    struct feed_reader {
        struct dgraft_address address;
        size_t bytes;
        dgraft_time_ns heard_at_ns;
    } readers[FEED_READERS_MAX];
};

/* What the top knows about this node. */
struct feed_facts {
    struct driver_leadership leadership;
    const char *leader_address; /* empty: unknown */
    uint64_t fingerprint;
    struct dgraft_log_point earliest; /* as in struct feed_present */
    dgraft_node_set members;
};

/* When waiters that have nothing to read get an empty page, so that their cursors stay valid. */
struct feed_aging {
    dgraft_index stale;                  /* a cursor before this entry is too old */
    dgraft_index swept[FEED_AGE_SWEEPS]; /* `applied` at the last sweeps, the newest first */
    uint64_t bytes;                      /* that were published when the ring last made cursors stale */
    dgraft_term term;                    /* in which this node last led */
};

struct feed {
    struct base *base;
    struct log *log;
    struct sender *sender;
    struct requests *requests;
    struct applier *applier;
    const struct dgraft_feed_ring *ring; /* NULL: the program publishes no events */

    struct feed_tables *tables;
    uint32_t counts[FEED_SOURCES];
    struct feed_list confirming;
    struct feed_list queues[FEED_SOURCES];
    struct feed_list resting; /* for the log; the others rest at their prefixes */
    struct feed_list blocked;
    enum feed_source next_source;
    bool turns_away; /* the waiters were last told that they cannot wait here, and none has rested since */

    dgraft_index led_through; /* no cursor that this node has given out is after this entry */
    dgraft_index served;      /* of the log */
    dgraft_index matched;     /* of the events */
    uint64_t resets;          /* of the ring, by then */
    uint32_t prefix_count;
    uint32_t longest_prefix;
    struct feed_aging aging;

    uint32_t reader_count;
    size_t unacknowledged_bytes;

    dgraft_time_ns next_at_ns;   /* when the queues have their share of the time again */
    dgraft_time_ns served_at_ns; /* when they last had it */
    dgraft_time_ns sweep_at_ns;
    dgraft_index swept_commit; /* at the last sweep */
    bool is_stalled;           /* nothing was applied between two sweeps, although entries were committed */
    struct bytes records;
    struct bytes page;
};

/* feed.c */

void dgraft_feed_open(struct feed *feed, struct applier *applier);
void dgraft_feed_close(struct feed *feed);
/* Takes a request, and answers it now or in a later turn. `program` is retained. */
void dgraft_feed_take_request(struct feed *feed, const struct feed_facts *facts, const struct dgraft_request *request,
                              const char *program);
/* Answers the waiters whose turn has come. */
void dgraft_feed_serve(struct feed *feed, const struct feed_facts *facts);
/* Returns when that is due; UINT64_MAX: not by mere time. */
dgraft_time_ns dgraft_feed_wake_at(const struct feed *feed);
/* Counts time that was spent on waiters towards their share. */
void dgraft_feed_charge(struct feed *feed, dgraft_time_ns cost_ns);

static inline bool dgraft_feed_is_in_use(const struct feed *feed)
{
    return (feed->counts[FEED_OF_LOG] | feed->counts[FEED_OF_EVENTS] | feed->prefix_count | feed->reader_count) != 0;
}

/* feed_waiters.c */

/* Adds a copy of a waiter to its queue. Returns NULL beyond the limit, or without memory. */
struct feed_waiter *dgraft_feed_add_waiter(struct feed *feed, const struct feed_waiter *model);
struct feed_waiter *dgraft_feed_find_waiter(const struct feed *feed, const struct dgraft_client_answer *name);
void dgraft_feed_free_waiter(struct feed *feed, struct feed_waiter *waiter);
void dgraft_feed_move(struct feed_waiter *waiter, struct feed_list *list);
/* Moves all waiters of a list to their queues. */
void dgraft_feed_wake_list(struct feed *feed, struct feed_list *list);
/* Calls a function for each waiter. It may free that one. */
void dgraft_feed_visit_waiters(struct feed *feed, void (*visit)(struct feed *feed, struct feed_waiter *waiter));
const char *dgraft_feed_check(const struct feed *feed);

/* feed_prefixes.c */

/* Returns NULL if there is no memory. */
struct feed_prefix *dgraft_feed_use_prefix(struct feed *feed, const uint8_t *bytes, uint32_t size);
/* Frees the prefixes that no waiter has used since this time. */
void dgraft_feed_forget_prefixes(struct feed *feed, dgraft_time_ns since_ns);
/* Queues the resting waiters that have new events, or may have missed some. */
void dgraft_feed_match(struct feed *feed);
/* Returns the last entry up to which no event after this one is known to match. */
dgraft_index dgraft_feed_skip(const struct feed *feed, const struct feed_prefix *prefix, dgraft_index after);

/* feed_readers.c */

/* Returns whether a page of this size may be sent now. A size of 0 asks only about the address's own pages. */
bool dgraft_feed_has_room(const struct feed *feed, const struct dgraft_address *to, size_t size);
void dgraft_feed_note_page(struct feed *feed, const struct dgraft_address *to, size_t size);
/* Drops the pages to addresses that have fallen silent. */
void dgraft_feed_sweep_readers(struct feed *feed);
/* As dgraft_sender_reassemble and dgraft_sender_wake. They charge the time that pages take. */
bool dgraft_feed_reassemble(struct feed *feed, struct dgraft_fragments *fragments,
                            const struct dgraft_datagram *datagram, struct dgraft_datagram *message,
                            enum dgraft_refusal *refusal);
void dgraft_feed_wake_sender(struct feed *feed);

/* feed_events.c and feed_log.c */

enum feed_outcome { FEED_ANSWERED, FEED_HAS_NOTHING, FEED_LACKS_ROOM };

/* Returns whether a waiter for events gets a page even without any. */
bool dgraft_feed_is_due(const struct feed *feed, const struct feed_waiter *waiter);
enum feed_outcome dgraft_feed_answer_events(struct feed *feed, const struct feed_facts *facts,
                                            struct feed_waiter *waiter);
enum feed_outcome dgraft_feed_answer_log(struct feed *feed, const struct feed_facts *facts,
                                         const struct feed_waiter *waiter);

/* Returns the last entry that can be served from the log: it is committed, and the storage has it. */
static inline dgraft_index dgraft_feed_readable(const struct feed *feed)
{
    return dgraft_min(feed->applier->applied, feed->log->durable);
}

static inline void dgraft_feed_encode_head(const struct feed *feed, const struct feed_facts *facts,
                                           dgraft_index through, uint8_t out[FEED_ANSWER_BYTES])
{
    dgraft_put_u64(out, facts->fingerprint);
    dgraft_put_u64(out + 8, through);
    dgraft_put_u64(out + 16, feed->applier->applied);
}

/* Returns false if the sender has no room for its fragments. */
static inline bool dgraft_feed_reply(struct feed_reply reply, enum dgraft_client_result result, const void *bytes,
                                     size_t size)
{
    reply.answer.result = result;
    reply.answer.payload = bytes;
    reply.answer.payload_bytes = (uint32_t)size;
    return dgraft_sender_answer(reply.sender, &reply.to, &reply.answer);
}

static inline void dgraft_feed_refuse(struct feed_reply reply, enum caller_refusal refusal, const char *text)
{
    reply.answer.index = refusal;
    dgraft_feed_reply(reply, DGRAFT_CLIENT_REFUSED, text, strlen(text));
}

#endif

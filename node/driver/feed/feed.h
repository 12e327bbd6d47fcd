/* Serves the processes that follow the cluster (feed_protocol.h). Each open request is a *waiter*:
 *
 *     "now"         CONFIRMING --its read is ready--> QUEUED --its turn--> answered
 *     any other     QUEUED --nothing follows its cursor--> RESTING --something does--> QUEUED
 *
 * Waiters hold no log and no write back. The queue gets a share of the loop's time, which is measured, and a client that
 * stops repeating its request is forgotten. A node that stops leading sends all waiters away.
 *
 * Invariants: each waiter is in the list of its stage, and `count` is their number. */
#ifndef DGRAFT_NODE_FEED_H
#define DGRAFT_NODE_FEED_H

#include "applier.h"
#include "feed_protocol.h"

#include <string.h>

#define FEED_LOG_WAITERS_MAX 64u /* an archiver has two at most */

enum feed_stage { FEED_CONFIRMING, FEED_QUEUED, FEED_RESTING, FEED_STAGES };

struct feed_reply {
    struct sender *sender;
    struct dgraft_address to;
    struct dgraft_client_answer answer;
};

struct feed_waiter {
    struct feed *feed;
    struct feed_waiter *next;
    enum feed_stage stage;
    struct feed_reply reply;
    struct feed_request asked;
    const char *program; /* its name, for the answer to "now" */
    dgraft_time_ns heard_at_ns;
    struct dgraft_read read;
    bool is_unconfirmed; /* that read has failed */
};

/* What the top knows about this node. */
struct feed_facts {
    struct driver_leadership leadership;
    const char *leader_address; /* empty: unknown */
    uint64_t fingerprint;
    dgraft_node_set members;
};

struct feed {
    struct base *base;
    struct log *log;
    struct sender *sender;
    struct requests *requests;
    const struct applier *applier;

    struct feed_waiter *lists[FEED_STAGES]; /* the oldest first */
    uint32_t count;
    dgraft_index served;       /* no resting waiter has anything to read up to this entry */
    dgraft_time_ns next_at_ns; /* when the queue has its share of the time again */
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
const char *dgraft_feed_check(const struct feed *feed);

/* feed_log.c. Each of these answers a waiter. */

void dgraft_feed_answer_present(struct feed *feed, const struct feed_facts *facts, const struct feed_waiter *waiter);
void dgraft_feed_answer_records(struct feed *feed, const struct feed_facts *facts, const struct feed_waiter *waiter);

/* Returns the last entry that can be served: it is committed, and the storage has it. */
static inline dgraft_index dgraft_feed_readable(const struct feed *feed)
{
    return dgraft_min(feed->applier->applied, feed->log->durable);
}

static inline void dgraft_feed_reply(struct feed_reply reply, enum dgraft_client_result result, const void *bytes,
                                     size_t size)
{
    reply.answer.result = result;
    reply.answer.payload = bytes;
    reply.answer.payload_bytes = (uint32_t)size;
    (void)dgraft_sender_answer(reply.sender, &reply.to, &reply.answer);
}

static inline void dgraft_feed_refuse(struct feed_reply reply, enum caller_refusal refusal, const char *text)
{
    reply.answer.index = refusal;
    dgraft_feed_reply(reply, DGRAFT_CLIENT_REFUSED, text, strlen(text));
}

#endif

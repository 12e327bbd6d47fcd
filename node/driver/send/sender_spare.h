/* Gives clients' bulk traffic what the commands leave of the leader's link: pages of events and of the log, listings,
 * backups, and any other answer in fragments.
 *
 * While there are commits, each client's fragments slow down once they meet a queue, as those of a follower that yields
 * do (sender_yield.h). Bulk traffic is cut further on the sign that makes such a follower trickle: commits are late,
 * and the link holds up a follower. On a link that only clients use, the sign is that a writer has to ask again.
 *
 * A thousand clients that trickle would still fill the link, so they share one rate, the *spare*. It falls while a sign
 * lasts, and rises while it holds the clients back. It never falls below a part of what the followers get, so every
 * transfer ends.
 *
 * The fragment layer divides the spare among the messages under way. It exempts a client whose fragments meet no queue,
 * because that client is on another link. Pages of one datagram show nothing about their path, and wait in the feed. */
#ifndef DGRAFT_NODE_SENDER_SPARE_H
#define DGRAFT_NODE_SENDER_SPARE_H

#include "wire/fragments/flow/delivery.h"

#include <dgraft/frame.h>
#include <dgraft/transport.h>

#define SPARE_ANSWERS 256u

struct sender;

struct sender_spare {
    uint64_t rate;               /* in bytes a second; 0: there is no limit */
    struct dgraft_delivery used; /* by the clients lately */
    uint64_t counted_bytes;      /* of the fragments' total, for that */
    dgraft_index commit;         /* at the last update */
    dgraft_time_ns lowered_at_ns;
    dgraft_time_ns raised_at_ns;
    dgraft_time_ns pages_at_ns;      /* when the pages in datagrams will have used up their time */
    bool has_held_page;              /* since the rate last rose */
    dgraft_time_ns repeated_at_ns;   /* when a writer was last sent an answer again */
    uint32_t answers[SPARE_ANSWERS]; /* parts of the keys of answers to writers, while clients meet a queue */
};

/* Adapts the spare. Call it in every turn, after dgraft_sender_yield_update. */
void dgraft_sender_spare_update(struct sender *sender);

/* Notes any answer to a client. `key` identifies its request. */
void dgraft_sender_spare_note_answer(struct sender *sender, const struct dgraft_client_answer *answer, uint64_t key);

/* Counts a page that has left in a datagram. */
void dgraft_sender_spare_count_page(struct sender *sender, size_t bytes);

/* Returns when the next page may leave. */
dgraft_time_ns dgraft_sender_spare_at(const struct sender *sender);

/* Returns how large a page may be, so that these readers and all under way get theirs within about a second. */
size_t dgraft_sender_spare_page_bytes(const struct sender *sender, const struct dgraft_address *to, size_t readers);

/* Returns how many pages may be under way in fragments, so that each reader hears from this node often. */
uint32_t dgraft_sender_spare_readers_max(const struct sender *sender);

#endif

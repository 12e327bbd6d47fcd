/* What the library's own senders may ask of the fragment layer, besides dgraft/fragment.h. */
#ifndef DGRAFT_FRAGMENT_PRIVATE_H
#define DGRAFT_FRAGMENT_PRIVATE_H

#include <dgraft/fragment.h>

/* Drops the message with this key to an address, if no piece of it has left. One that has begun goes on, because it
 * holds one of the receiver's few places until it is complete. */
void dgraft_fragments_withdraw(struct dgraft_fragments *fragments, const struct dgraft_address *address, uint64_t key);

/* Returns the memory of the messages that are under way to an address. */
size_t dgraft_fragments_bytes_to(struct dgraft_fragments *fragments, const struct dgraft_address *address);

enum lane_pace {
    LANE_AT_FULL_SPEED = 0,
    LANE_AVOIDS_QUEUES, /* it slows down as soon as its round trips show a queue (fragment_path.h) */
    LANE_TRICKLES       /* one datagram is in flight at a time, with pauses between them */
};

/* Sets the pace of the messages to an address. Does nothing if none was sent there lately. */
void dgraft_fragments_set_pace(struct dgraft_fragments *fragments, const struct dgraft_address *address,
                               enum lane_pace pace);

/* Between a client and a member, a *wide* lane has up to WIDE_MESSAGES_MAX messages under way, if they total no more
 * than WIDE_BYTES_MAX. Otherwise it has `incoming_per_source`, as any lane.
 *
 * A receiver without wide lanes would drop acknowledged pieces to make room for a fifth message. So a lane is wide only
 * while the acknowledgements of whole messages say that the receiver keeps so many: they then carry one word without
 * any bit. The receiver may be replaced at any time, so a silence ends that. */
#define WIDE_MESSAGES_MAX 64u
#define WIDE_BYTES_MAX    (256u * 1024)

enum wide_lanes {
    WIDE_NONE = 0,
    WIDE_NON_PEERS, /* for a member */
    WIDE_ALL        /* for a client, whose transport has the leader as a peer */
};

/* Allows wide lanes to and from these addresses. Does nothing if the options give an address less memory than that
 * takes. */
void dgraft_fragments_widen(struct dgraft_fragments *fragments, enum wide_lanes lanes);

#endif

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

/* The messages to all addresses that are not peers'. The owner sets the first two fields, and only reads the rest. */
struct client_traffic {
    uint64_t rate;                  /* bytes a second, which the lanes that meet a queue share; 0: no limit */
    dgraft_time_ns modest_until_ns; /* until then, a lane that meets a queue avoids it from there on */
    uint32_t lanes;                 /* that have messages under way */
    uint64_t delivered_bytes;       /* since the opening */
    dgraft_time_ns held_at_ns;      /* when a lane last had to wait for its part of the rate */
    dgraft_time_ns queued_at_ns;    /* when one last met a long queue, or lost a piece; 0: never */
    dgraft_time_ns repeated_at_ns;  /* when a client last repeated a piece that had arrived */
};

struct client_traffic *dgraft_fragments_client_traffic(struct dgraft_fragments *fragments);

/* Returns how large a message a client can get soon, apart from the shared rate; 0: its lane meets a queue. */
uint64_t dgraft_fragments_own_bytes(struct dgraft_fragments *fragments, dgraft_time_ns now_ns,
                                    const struct dgraft_address *client);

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

/* Types and functions that the sending and the receiving part of the fragment layer share. Private to wire. */
#ifndef DGRAFT_FRAGMENT_PARTS_H
#define DGRAFT_FRAGMENT_PARTS_H

#include "fragment_flow.h"
#include "fragment_format.h"
#include "fragment_private.h"

#define DGRAFT_FRAGMENT_NEVER UINT64_MAX

struct dgraft_lane;     /* an address that messages are sent to: fragment_lane.h */
struct dgraft_source;   /* an address and stream that messages come from: fragment_receiver.c */
struct dgraft_incoming; /* a message being reassembled: fragment_receiver.c */

struct dgraft_fragments {
    struct dgraft_fragments_options options; /* with the defaults filled in */
    struct dgraft_transport *transport;
    uint32_t span; /* how many fragments an acknowledgement can name, and a sender may be ahead of the first
                      unacknowledged one */
    enum wide_lanes wide_lanes;
    dgraft_time_ns wake_at_ns;
    struct dgraft_fragments_stats stats;

    /* Sending. */
    uint8_t stream_key[16]; /* secret: the stream to an address is a hash of it */
    uint64_t next_message;
    struct dgraft_lane *lanes; /* the one used last is first */
    uint32_t lane_count;
    dgraft_time_ns crowded_until_ns; /* a lane has overflowed a queue a moment before this time */
    size_t crowded_window_bytes;     /* the window of that lane */
    dgraft_time_ns queued_until_ns;  /* a lane has met a queue a moment before this time */
    dgraft_time_ns quiet_ns;         /* the last time that a message began while no other was under way */
    struct client_traffic clients;
    size_t non_peer_outgoing_bytes; /* memory for messages being sent to addresses that are not peers' */

    /* Receiving. */
    struct dgraft_source *sources; /* the one heard last is first */
    uint32_t source_count;
    struct dgraft_incoming *incoming; /* the newest is first */
    size_t non_peer_bytes;            /* memory for messages being received from addresses that are not peers' */
    uint32_t burst_count;             /* among the messages being received */
    uint32_t acks_due;
};

/* Makes sure that dgraft_fragments_wake is called at `at_ns` at the latest. */
static inline void dgraft_fragments_wake_by(struct dgraft_fragments *fragments, dgraft_time_ns at_ns)
{
    if (at_ns < fragments->wake_at_ns) {
        fragments->wake_at_ns = at_ns;
    }
}

/* Returns whether the lanes to and from a peer, or another address, may be wide. */
static inline bool dgraft_fragments_may_be_wide(const struct dgraft_fragments *fragments, bool peer)
{
    return fragments->wide_lanes == WIDE_ALL || (fragments->wide_lanes == WIDE_NON_PEERS && !peer);
}

/* Returns whether so many messages, with this total size, fit into a wide lane. */
static inline bool dgraft_fragments_fit_wide_lane(uint32_t count, uint64_t bytes)
{
    return count <= WIDE_MESSAGES_MAX && bytes <= WIDE_BYTES_MAX;
}

/* Returns whether an address is that of a peer. Clients are non-peers. */
bool dgraft_fragments_is_peer(const struct dgraft_transport *transport, const struct dgraft_address *address);

/* Returns whether the sender at an address has only the monitors' key. */
bool dgraft_fragments_is_monitor(const struct dgraft_fragments *fragments, const struct dgraft_address *address);
/* The same for the callers' key. */
bool dgraft_fragments_is_caller(const struct dgraft_fragments *fragments, const struct dgraft_address *address);
uint32_t dgraft_fragments_peer_count(const struct dgraft_transport *transport);

/* fragment_acks.c */
enum dgraft_refusal dgraft_fragments_take_ack(struct dgraft_fragments *fragments, dgraft_time_ns now_ns,
                                              const struct dgraft_fragment *ack);
void dgraft_fragments_wake_lanes(struct dgraft_fragments *fragments, dgraft_time_ns now_ns);

/* fragment_lane.c */
uint64_t dgraft_fragments_stream_to(const struct dgraft_fragments *fragments, const struct dgraft_address *address);
void dgraft_fragments_close_lanes(struct dgraft_fragments *fragments);

/* fragment_receiver.c */
bool dgraft_fragments_take_piece(struct dgraft_fragments *fragments, dgraft_time_ns now_ns,
                                 const struct dgraft_datagram *datagram, const struct dgraft_fragment *piece,
                                 struct dgraft_datagram *message, enum dgraft_refusal *refusal);
void dgraft_fragments_wake_incoming(struct dgraft_fragments *fragments, dgraft_time_ns now_ns);
void dgraft_fragments_close_incoming(struct dgraft_fragments *fragments);

#endif

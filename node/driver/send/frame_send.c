/* Sends a frame as a datagram, as a burst or in fragments (frame_send.h). */
#include "frame_send.h"

#include "wire/fragments/flow/burst.h"
#include "wire/transport/nng/pair_address.h"

/* Returns the size of the largest frame that needs no fragments.
 *
 * A frame goes to the peers in `to`, or else to an address. A replica over nng has a pair of transports: a bus for the
 * members, and UDP for clients. Members also send each other requests, and the answer to one that came over the bus
 * returns that way. So the peers' limit applies to it, and not the far smaller one of the clients' socket. */
static size_t datagram_bytes_for(const struct dgraft_transport *transport, const struct dgraft_outgoing *frame)
{
    const bool takes_path_of_peers = frame->to != 0 || dgraft_pair_tag_on(transport, &frame->address) == PAIR_TAG_BUS;
    return takes_path_of_peers ? dgraft_transport_peer_bytes(transport) : transport->datagram_bytes_max;
}

struct frame_sent dgraft_frame_send(struct dgraft_transport *transport, struct dgraft_fragments *fragments,
                                    dgraft_time_ns now_ns, const struct dgraft_outgoing *frame,
                                    struct frame_options options)
{
    const size_t datagram_bytes = datagram_bytes_for(transport, frame);
    struct frame_sent sent = {.fragmented = true};
    size_t bytes = 0;

    for (size_t i = 0; i < frame->piece_count; i++) {
        bytes += frame->pieces[i].iov_len;
    }

    if (bytes <= datagram_bytes) {
        (void)transport->ops->send(transport, frame); /* a failure is like a loss on the network */
        return (struct frame_sent){.taken = frame->to};
    }

    /* A burst is cheaper than acknowledged fragments, but nothing paces or repeats it. So the caller must allow it. */
    if (bytes <= options.burst_bytes_max) {
        dgraft_burst_send(fragments, frame);
        return (struct frame_sent){.taken = frame->to};
    }

    /* The frame goes to an address. BUSY means that other messages use all memory, so the caller may try later. */
    if (frame->to == 0) {
        const enum dgraft_status status =
            dgraft_fragments_send(fragments, now_ns, &frame->address, options.key, frame->pieces, frame->piece_count);
        sent.lacks_room = status == DGRAFT_STATUS_BUSY;
        return sent;
    }

    /* Each peer acknowledges its own fragments, so each gets a copy. One whose address is unknown gets nothing. */
    for (dgraft_node_set left = frame->to; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        struct dgraft_address address;
        if (transport->ops->peer_address(transport, id, &address) &&
            dgraft_fragments_send(fragments, now_ns, &address, options.key, frame->pieces, frame->piece_count) ==
                DGRAFT_OK) {
            sent.taken |= dgraft_node_set_of(id);
        }
    }
    return sent;
}

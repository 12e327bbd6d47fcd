/* Sends a frame as a datagram, as a burst or in fragments (frame_send.h). */
#include "frame_send.h"

#include "wire/fragments/flow/burst.h"
#include "wire/transport/nng/pair_address.h"

struct frame_sent dgraft_frame_send(struct dgraft_transport *transport, struct dgraft_fragments *fragments,
                                    dgraft_time_ns now_ns, const struct dgraft_outgoing *frame,
                                    struct frame_options options)
{
    const bool is_for_peers = frame->to != 0 || dgraft_pair_tag_on(transport, &frame->address) == PAIR_TAG_BUS;
    const size_t datagram_bytes = is_for_peers ? dgraft_transport_peer_bytes(transport) : transport->datagram_bytes_max;
    struct frame_sent sent = {.fragmented = true};
    size_t bytes = 0;

    for (size_t i = 0; i < frame->piece_count; i++) {
        bytes += frame->pieces[i].iov_len;
    }

    if (bytes <= datagram_bytes) {
        (void)transport->ops->send(transport, frame);
        return (struct frame_sent){.taken = frame->to};
    }
    if (bytes <= options.burst_bytes_max) {
        dgraft_burst_send(fragments, frame);
        return (struct frame_sent){.taken = frame->to};
    }
    if (frame->to == 0) {
        const enum dgraft_status status =
            dgraft_fragments_send(fragments, now_ns, &frame->address, options.key, frame->pieces, frame->piece_count);
        sent.lacks_room = status == DGRAFT_STATUS_BUSY;
    }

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

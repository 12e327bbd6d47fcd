/* Sends a frame as one datagram if it fits, and otherwise as a burst or in acknowledged fragments. */
#ifndef DGRAFT_NODE_FRAME_SEND_H
#define DGRAFT_NODE_FRAME_SEND_H

#include <dgraft/fragment.h>
#include <dgraft/transport.h>

/* How a frame travels if it is larger than a datagram. */
struct frame_options {
    uint64_t key; /* identifies the frame, so that its fragments are not queued again while they are under way */
    size_t burst_bytes_max; /* up to this size, a frame to peers is a burst */
};

struct frame_sent {
    bool fragmented;       /* in acknowledged fragments */
    dgraft_node_set taken; /* the receivers in `to`, except those for which fragments could not be queued */
    bool lacks_room;       /* a frame to an address: its fragments could not be queued */
};

/* A frame that cannot be sent counts as lost. */
struct frame_sent dgraft_frame_send(struct dgraft_transport *transport, struct dgraft_fragments *fragments,
                                    dgraft_time_ns now_ns, const struct dgraft_outgoing *frame,
                                    struct frame_options options);

#endif

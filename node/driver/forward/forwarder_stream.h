/* What the two halves of the stream share: forwarder_stream.c sends items, and forwarder_window.c handles their
 * acknowledgements and timeouts. */
#ifndef DGRAFT_NODE_FORWARDER_STREAM_H
#define DGRAFT_NODE_FORWARDER_STREAM_H

#include "forwarder_parts.h"
#include "wire/posix/min_max.h"

/* Returns how many bytes are sent, and have neither been acknowledged nor ended. */
static inline uint64_t unacked_bytes(const struct forwarder *forwarder)
{
    const struct forward_stream *stream = &forwarder->stream;
    if (forwarder->first == NULL || forwarder->first == stream->cursor) {
        return 0; /* no item of the stream is sent */
    }

    /* Items before the first one have ended, even if their acknowledgement was lost. */
    const uint64_t sent = end_of(stream->cursor != NULL ? stream->cursor->previous : forwarder->last);
    const uint64_t acked = dgraft_max(stream->acked, forwarder->first->offset);
    return sent > acked ? sent - acked : 0;
}

/* Moves the cursor past the items that the leader has, or will get because fragments repeat their own losses. */
static inline void skip_delivered(struct forward_stream *stream)
{
    while (stream->cursor != NULL && (stream->cursor->offset < stream->acked || stream->cursor->in_fragments)) {
        stream->cursor = stream->cursor->next;
    }
}

static inline bool fragments_under_way(const struct forwarder *forwarder)
{
    const struct dgraft_transport *transport = forwarder->base->options.transport;
    struct dgraft_address address;
    return transport->ops->peer_address(transport, forwarder->leader, &address) &&
           dgraft_fragments_under_way(forwarder->sender->fragments, &address);
}

#endif

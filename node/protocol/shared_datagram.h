/* Lets consecutive requests or answers for one address share datagrams, which then need one seal and one packet each.
 *
 * No frame waits for another: the owner flushes this whenever it flushes the transport. The first frame for an address
 * leaves by itself, so that a lone one is not copied. */
#ifndef DGRAFT_NODE_SHARED_DATAGRAM_H
#define DGRAFT_NODE_SHARED_DATAGRAM_H

#include <dgraft/transport.h>

#define SHARED_DATAGRAM_BYTES 1232u /* every path carries so many */

/* Must be all zero at the beginning. */
struct shared_datagram {
    struct dgraft_address to; /* of the last frame since the flush; size 0: none */
    size_t size;
    bool singly; /* one of the frames must stay out of batches */
    uint8_t bytes[SHARED_DATAGRAM_BYTES];
};

/* Takes a frame for an address. Returns false if it leaves by itself: the caller then sends it. */
bool dgraft_shared_datagram_add(struct shared_datagram *shared, struct dgraft_transport *transport,
                                const struct dgraft_outgoing *frame);

/* Passes the frames to the transport. Call it before that is flushed. */
void dgraft_shared_datagram_flush(struct shared_datagram *shared, struct dgraft_transport *transport);

#endif

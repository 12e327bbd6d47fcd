/* A burst is a message in fragments that nobody acknowledges or repeats: like a datagram, it arrives whole or is lost.
 * Its fragments are made and sealed once for all receivers. They have the same size, so the kernel takes them as one
 * message. The sender must limit its rate by other means. Private to the library. */
#ifndef DGRAFT_BURST_H
#define DGRAFT_BURST_H

#include <dgraft/fragment.h>

/* The largest record or forwarded command that travels in a burst. */
#define BURST_RECORD_BYTES_MAX ((size_t)128 * 1024)

/* Returns the size of the largest burst that the kernel takes as one message; 0: bursts gain nothing here, because the
 * transport has connections or very large datagrams. */
size_t dgraft_burst_full_bytes(const struct dgraft_transport *transport);

/* Sends a message to the peers in message->to, and flushes the transport. Its pieces are borrowed for the call. Without
 * memory, the message is lost. */
void dgraft_burst_send(struct dgraft_fragments *fragments, const struct dgraft_outgoing *message);

/* Keeps bursts off a path that loses datagrams. A broken burst costs more than a lost datagram: all of it is sent again,
 * and if nothing follows it, only a timeout reveals the loss. All zero: no pause. */
struct burst_pause {
    dgraft_time_ns until_ns;
    uint64_t bytes_left; /* that must be delivered, too */
};

/* Restarts the pause after any loss. `timeout_ns` is how long a broken burst could stay unnoticed. */
void dgraft_burst_pause_begin(struct burst_pause *pause, dgraft_time_ns now_ns, dgraft_time_ns timeout_ns);

void dgraft_burst_pause_note_delivered(struct burst_pause *pause, uint64_t bytes);

bool dgraft_burst_is_paused(const struct burst_pause *pause, dgraft_time_ns now_ns);

#endif

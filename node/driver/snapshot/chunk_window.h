/* The chunks of a snapshot that are in flight to one follower on a connection. This part is pure.
 *
 * The core asks for large chunks, and repeats them after a heartbeat interval without progress. Over UDP, the fragments
 * pace such chunks and drop needless repetitions. A connection would queue them all, repetitions included, ahead of the
 * heartbeats. So the driver chooses the chunks itself there, and the core's SENDs only begin and repeat.
 *
 *   acked       ends[0]       ends[1]       ends[count - 1]
 *     |-------------|-------------|--- ... ------|                the first `sent` of these are in flight
 *
 * A repetition keeps these boundaries, because the follower may have the originals, and stores only a chunk that begins
 * where the last one ended. */
#ifndef DGRAFT_NODE_CHUNK_WINDOW_H
#define DGRAFT_NODE_CHUNK_WINDOW_H

#include <dgraft/core.h>

#define CHUNK_WINDOW_COUNT 4u /* a follower stores at most so many chunks at once */

struct chunk_window {
    struct dgraft_message message; /* the core's newest SNAPSHOT_CHUNK; all zero: none */
    uint64_t acked;
    uint64_t ends[CHUNK_WINDOW_COUNT];
    uint32_t count;
    uint32_t sent;
    bool is_probing; /* only one chunk is in flight, until it is acknowledged */
};

/* Handles a SEND of the core. `is_lost`: the chunks in flight should have arrived by now. */
void dgraft_chunk_window_request(struct chunk_window *window, const struct dgraft_message *message, bool is_lost);

/* Handles a SNAPSHOT_ACK. Returns false if it reports no progress; otherwise *bytes of this window have arrived. */
bool dgraft_chunk_window_acknowledge(struct chunk_window *window, const struct dgraft_message *message,
                                     uint64_t *bytes);

/* Returns the chunk to send now; `bytes` is 0 if nothing may leave. A new chunk has at most `bytes_max`. */
struct dgraft_snapshot_chunk dgraft_chunk_window_next(struct chunk_window *window, uint32_t bytes_max);

/* Call it when that chunk has left. */
void dgraft_chunk_window_note_sent(struct chunk_window *window);

#endif

/* Chooses the chunks of a snapshot for a follower on a connection (chunk_window.h). */
#include "chunk_window.h"

#include "wire/posix/min_max.h"

#include <assert.h>
#include <string.h>

/* The first chunk is small, because the follower may be down, or have most of the snapshot. */
#define FIRST_BYTES_MAX (64u * 1024)

static bool is_same_transfer(const struct chunk_window *window, dgraft_term term,
                             const struct dgraft_snapshot *snapshot)
{
    return term == window->message.term && dgraft_snapshot_equal(snapshot, &window->message.u.snapshot_chunk.snapshot);
}

void dgraft_chunk_window_request(struct chunk_window *window, const struct dgraft_message *message, bool is_lost)
{
    const struct dgraft_snapshot_chunk *chunk = &message->u.snapshot_chunk;
    if (!is_same_transfer(window, message->term, &chunk->snapshot) || chunk->offset < window->acked) {
        *window = (struct chunk_window){.acked = chunk->offset, .is_probing = true};
    } else if (chunk->offset == window->acked && is_lost) {
        window->sent = 0;
        window->is_probing = true;
    }
    window->message = *message;
}

bool dgraft_chunk_window_acknowledge(struct chunk_window *window, const struct dgraft_message *message, uint64_t *bytes)
{
    const struct dgraft_snapshot_ack *ack = &message->u.snapshot_ack;
    if (!is_same_transfer(window, message->term, &ack->snapshot) || ack->offset <= window->acked ||
        ack->offset > ack->snapshot.size) {
        return false;
    }

    uint32_t done = 0;
    while (done < window->count && window->ends[done] <= ack->offset) {
        done++;
    }
    const uint64_t end = done > 0 ? window->ends[done - 1] : window->acked;
    *bytes = end - window->acked;
    if (end != ack->offset) { /* the follower had a part from an earlier attempt, so no planned chunk fits */
        done = window->count;
    }

    window->count -= done;
    window->sent -= dgraft_min32(done, window->sent);
    memmove(window->ends, window->ends + done, window->count * sizeof window->ends[0]);
    window->acked = ack->offset;
    window->is_probing = false;
    return true;
}

struct dgraft_snapshot_chunk dgraft_chunk_window_next(struct chunk_window *window, uint32_t bytes_max)
{
    struct dgraft_snapshot_chunk chunk = window->message.u.snapshot_chunk;
    chunk.offset = window->sent > 0 ? window->ends[window->sent - 1] : window->acked;
    chunk.bytes = 0;
    if (window->sent >= (window->is_probing ? 1 : CHUNK_WINDOW_COUNT) || chunk.offset == chunk.snapshot.size) {
        return chunk;
    }

    if (window->sent == window->count) {
        const uint32_t bytes = window->is_probing ? dgraft_min32(bytes_max, FIRST_BYTES_MAX) : bytes_max;
        window->ends[window->count++] = dgraft_min(chunk.offset + bytes, chunk.snapshot.size);
    }
    chunk.bytes = (uint32_t)(window->ends[window->sent] - chunk.offset);
    return chunk;
}

void dgraft_chunk_window_note_sent(struct chunk_window *window)
{
    assert(window->sent < window->count);
    window->sent++;
}

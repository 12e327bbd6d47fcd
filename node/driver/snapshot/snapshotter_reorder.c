/* Keeps the chunks of a snapshot that arrive before their predecessor, and returns them when they are next. The
 * core accepts chunks only in order, so one lost datagram would otherwise cost all chunks in flight. To the core, a
 * chunk that is stepped again is one that the network has repeated. */
#include "snapshotter_parts.h"

static void drop_chunk(struct early_chunk *early)
{
    dgraft_buffer_release(early->records.buffer);
    early->records.buffer = NULL;
}

/* Returns whether a chunk belongs to the snapshot that is being stored, and has not been stored. */
static bool is_wanted(const struct snapshot_receiving *receiving, const struct dgraft_snapshot_chunk *chunk)
{
    return dgraft_snapshot_equal(&chunk->snapshot, &receiving->storing) && chunk->offset >= receiving->next_offset;
}

void dgraft_snapshotter_keep_early(struct snapshotter *snapshotter, const struct dgraft_message *message,
                                   const struct log_records *records)
{
    struct snapshot_receiving *receiving = &snapshotter->receiving;
    const struct dgraft_snapshot_chunk *chunk = &message->u.snapshot_chunk;
    struct early_chunk *unused = NULL;
    if (!is_wanted(receiving, chunk) || chunk->offset == receiving->next_offset) {
        return;
    }

    for (uint32_t i = 0; i < SNAPSHOT_EARLY_MAX; i++) {
        struct early_chunk *early = &receiving->early[i];
        if (early->records.buffer == NULL) {
            unused = early;
        } else if (early->message.u.snapshot_chunk.offset == chunk->offset) {
            return;
        }
    }

    if (unused != NULL) {
        *unused = (struct early_chunk){
            .message = *message, .records = {.bytes = records->bytes, .buffer = dgraft_buffer_keep(records->buffer)}};
    }
}

bool dgraft_snapshotter_next_early(struct snapshotter *snapshotter, struct early_chunk *out)
{
    struct snapshot_receiving *receiving = &snapshotter->receiving;
    for (uint32_t i = 0; i < SNAPSHOT_EARLY_MAX; i++) {
        struct early_chunk *early = &receiving->early[i];
        if (early->records.buffer == NULL) {
            continue;
        }
        if (!is_wanted(receiving, &early->message.u.snapshot_chunk)) {
            drop_chunk(early);
        } else if (early->message.u.snapshot_chunk.offset == receiving->next_offset) {
            *out = *early;
            early->records.buffer = NULL;
            return true;
        }
    }
    return false;
}

void dgraft_snapshotter_drop_early(struct snapshotter *snapshotter)
{
    for (uint32_t i = 0; i < SNAPSHOT_EARLY_MAX; i++) {
        drop_chunk(&snapshotter->receiving.early[i]);
    }
}

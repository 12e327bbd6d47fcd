/* Reads and writes `events.cache` (event_cache.h). Little-endian.
 *
 *   offset  width  field
 *        0      4  magic "dgev"
 *        4      4  version: 1
 *        8      8  XXH3-64 of the rest of the file. A CRC would miss changes in data that ends with its own CRC
 *       16     32  the label: cluster's number, disk id, term, and the log's last index: u64 each
 *       48     16  floor and through, u64 each: the file has all events of the entries after the one, up to the other
 *       64      -  events in the order of the log, as in a page (feed_protocol.h) */
#include "event_cache.h"

#include "node/state/file_read.h"
#include "node/state/file_write.h"
#include "storage/names/file_names.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#define MAGIC       0x76656764u /* "dgev" */
#define VERSION     1u
#define SUMMED_FROM 16u
#define HEAD_BYTES  64u
#define PIECE_BYTES ((size_t)2 * DGRAFT_FEED_COMMAND_BYTES_MAX) /* more than any event has */

/* The head comes last, because it has the checksum. */
static bool write_ring(struct dgraft_fs *fs, int file, const struct event_cache_label *label,
                       const struct dgraft_feed_ring *ring, XXH3_state_t *sum)
{
    uint8_t head[HEAD_BYTES];
    dgraft_put_u32(head, MAGIC);
    dgraft_put_u32(head + 4, VERSION);
    dgraft_put_u64(head + 16, label->cluster);
    dgraft_put_u64(head + 24, label->disk_id);
    dgraft_put_u64(head + 32, label->term);
    dgraft_put_u64(head + 40, label->last);
    dgraft_put_u64(head + 48, ring->floor);
    dgraft_put_u64(head + 56, ring->through);
    (void)XXH3_64bits_reset(sum);
    (void)XXH3_64bits_update(sum, head + SUMMED_FROM, HEAD_BYTES - SUMMED_FROM);

    uint64_t offset = HEAD_BYTES;
    for (size_t i = 0; i < ring->count; i++) {
        const struct feed_chunk *chunk = dgraft_feed_ring_chunk(ring, i);
        if (dgraft_file_write_at(fs, file, chunk->bytes, chunk->used, offset) != 0) {
            return false;
        }
        (void)XXH3_64bits_update(sum, chunk->bytes, chunk->used);
        offset += chunk->used;
    }

    dgraft_put_u64(head + 8, XXH3_64bits_digest(sum));
    return dgraft_file_write_at(fs, file, head, sizeof head, 0) == 0;
}

void dgraft_event_cache_write(struct dgraft_fs *fs, const char *directory, const struct event_cache_label *label,
                              const struct dgraft_feed_ring *ring)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/" DGRAFT_EVENTS_FILE, directory);
    const int file = fs->ops->open(fs, path, DGRAFT_FS_CREATE);
    if (file < 0) {
        return;
    }

    XXH3_state_t *sum = XXH3_createState();
    const bool is_written = sum != NULL && write_ring(fs, file, label, ring, sum);
    (void)XXH3_freeState(sum);
    (void)fs->ops->close(fs, file);
    if (!is_written) {
        (void)fs->ops->unlink(fs, path); /* the log may need the space */
    }
}

/* A piece of the file at a time, so that a start with a smaller ring needs no memory for the old one. */
struct decoder {
    const struct event_cache_source *source;
    XXH3_state_t *sum;
    uint8_t *piece; /* PIECE_BYTES */
    dgraft_index through;
    dgraft_index before; /* of the last event */
};

/* Returns the size of the whole events at the beginning of the piece, as far as they are valid. */
static size_t decode_piece(struct decoder *decoder, size_t size, struct dgraft_feed_ring *ring)
{
    for (size_t at = 0;;) {
        struct dgraft_feed_event event;
        const size_t event_bytes = dgraft_feed_event_decode(decoder->piece + at, size - at, &event);
        if (event_bytes == 0 || event.index < decoder->before || event.index > decoder->through) {
            return at;
        }
        dgraft_feed_ring_add(ring, &event);
        decoder->before = event.index;
        at += event_bytes;
    }
}

static bool decode_events(struct decoder *decoder, const uint8_t head[HEAD_BYTES], struct dgraft_feed_ring *ring)
{
    const struct event_cache_source *source = decoder->source;
    (void)XXH3_64bits_reset(decoder->sum);
    (void)XXH3_64bits_update(decoder->sum, head + SUMMED_FROM, HEAD_BYTES - SUMMED_FROM);
    for (uint64_t offset = HEAD_BYTES; offset < source->size;) {
        const size_t size = (size_t)dgraft_min(source->size - offset, PIECE_BYTES);
        const size_t used =
            source->read(source->context, decoder->piece, size, offset) ? decode_piece(decoder, size, ring) : 0;
        if (used == 0) {
            return false;
        }
        (void)XXH3_64bits_update(decoder->sum, decoder->piece, used);
        offset += used;
    }
    return XXH3_64bits_digest(decoder->sum) == dgraft_get_u64(head + 8);
}

bool dgraft_event_cache_decode(const struct event_cache_source *source, struct event_cache_label *label,
                               struct dgraft_feed_ring *ring)
{
    uint8_t head[HEAD_BYTES];
    if (source->size < HEAD_BYTES || !source->read(source->context, head, sizeof head, 0) ||
        dgraft_get_u32(head) != MAGIC || dgraft_get_u32(head + 4) != VERSION) {
        return false;
    }

    *label = (struct event_cache_label){.cluster = dgraft_get_u64(head + 16),
                                        .disk_id = dgraft_get_u64(head + 24),
                                        .term = dgraft_get_u64(head + 32),
                                        .last = dgraft_get_u64(head + 40)};
    const dgraft_index floor = dgraft_get_u64(head + 48);
    const dgraft_index through = dgraft_get_u64(head + 56);
    if (floor >= through || through > label->last) {
        return false;
    }

    struct decoder decoder = {source, XXH3_createState(), malloc(PIECE_BYTES), through, 1};
    const bool is_valid = decoder.sum != NULL && decoder.piece != NULL && decode_events(&decoder, head, ring);
    (void)XXH3_freeState(decoder.sum);
    free(decoder.piece);
    if (!is_valid) {
        dgraft_feed_ring_reset(ring, 0);
        return false;
    }

    dgraft_feed_ring_omit(ring, floor);
    dgraft_feed_ring_settle(ring, through);
    return true;
}

struct open_file {
    struct dgraft_fs *fs;
    int file;
};

static bool read_file(void *context, void *bytes, size_t size, uint64_t offset)
{
    const struct open_file *opened = context;
    return dgraft_file_read_at(opened->fs, opened->file, bytes, size, offset) == (int64_t)size;
}

/* The file is deleted first, so that it cannot stop a second start. */
bool dgraft_event_cache_take(struct dgraft_fs *fs, const char *directory, struct event_cache_label *label,
                             struct dgraft_feed_ring *ring)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/" DGRAFT_EVENTS_FILE, directory);
    const int file = fs->ops->open(fs, path, DGRAFT_FS_READ);
    if (file == -ENOENT) {
        return false;
    }

    const bool is_deleted = fs->ops->unlink(fs, path) == 0 && fs->ops->sync_directory(fs, directory) == 0;
    if (file < 0) {
        return false;
    }

    const int64_t size = is_deleted && ring->bytes_max != 0 ? fs->ops->size(fs, file) : 0;
    const struct event_cache_source source = {read_file, &(struct open_file){fs, file}, (uint64_t)size};
    const bool is_valid = size > 0 && dgraft_event_cache_decode(&source, label, ring);
    (void)fs->ops->close(fs, file);
    return is_valid;
}

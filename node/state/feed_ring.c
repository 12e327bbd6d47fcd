/* Keeps the newest events in chunks (feed_ring.h). */
#include "feed_ring.h"

#include "wire/posix/min_max.h"

#include <stdlib.h>

/* A search reads half a chunk, and each chunk costs an allocation. */
#define CHUNK_BYTES 4096u

/* The oldest chunk goes as a whole, so it may have only this part of the ring. */
#define CHUNKS_MIN 8u

static void drop_oldest(struct dgraft_feed_ring *ring)
{
    const struct feed_chunk *chunk = dgraft_feed_ring_chunk(ring, 0);
    dgraft_feed_ring_omit(ring, chunk->last);
    ring->bytes -= chunk->capacity;
    free(chunk->bytes);
    ring->first++;
    ring->count--;
}

static bool reserve_slot(struct dgraft_feed_ring *ring)
{
    if (ring->count < ring->slots) {
        return true;
    }

    const size_t slots = dgraft_max_size(2 * ring->slots, CHUNKS_MIN);
    struct feed_chunk *chunks = calloc(slots, sizeof *chunks);
    if (chunks == NULL) {
        return false;
    }
    for (size_t i = 0; i < ring->count; i++) {
        chunks[i] = *dgraft_feed_ring_chunk(ring, i);
    }

    free(ring->chunks);
    ring->chunks = chunks;
    ring->slots = slots;
    ring->first = 0;
    return true;
}

/* Events of one size fill the new chunk without waste. Returns NULL if there is no memory. */
static struct feed_chunk *add_chunk(struct dgraft_feed_ring *ring, size_t event_bytes)
{
    const size_t usual_bytes = (size_t)dgraft_min(CHUNK_BYTES, ring->bytes_max / CHUNKS_MIN);
    const size_t capacity = dgraft_max_size(usual_bytes / event_bytes, 1) * event_bytes;
    while (ring->count > 0 && ring->bytes + capacity > ring->bytes_max &&
           dgraft_feed_ring_chunk(ring, 0)->last < ring->command) {
        drop_oldest(ring);
    }

    uint8_t *bytes = reserve_slot(ring) ? malloc(capacity) : NULL;
    if (bytes == NULL) {
        return NULL;
    }
    struct feed_chunk *chunk = dgraft_feed_ring_chunk(ring, ring->count++);
    *chunk = (struct feed_chunk){.bytes = bytes, .capacity = (uint32_t)capacity};
    ring->bytes += capacity;
    ring->added_bytes += capacity;
    return chunk;
}

/* Returns the event's size on the wire; 0 if it, or its command, is beyond the limits. */
static size_t admit_event(struct dgraft_feed_ring *ring, const struct dgraft_feed_event *event)
{
    if (event->index != ring->command) {
        ring->command = event->index;
        ring->command_bytes = 0;
    }
    if (event->topic_size > DGRAFT_FEED_TOPIC_BYTES_MAX || event->size > DGRAFT_FEED_COMMAND_BYTES_MAX) {
        return 0;
    }

    const size_t bytes = feed_padded_bytes(event->topic_size + event->size);
    if (ring->command_bytes + bytes > DGRAFT_FEED_COMMAND_BYTES_MAX) {
        return 0;
    }
    ring->command_bytes += bytes;
    return bytes;
}

void dgraft_feed_ring_add(struct dgraft_feed_ring *ring, const struct dgraft_feed_event *event)
{
    const size_t bytes = admit_event(ring, event);
    if (bytes == 0) {
        ring->too_large = event->index;
        dgraft_feed_ring_omit(ring, event->index);
        return;
    }

    struct feed_chunk *chunk = ring->count > 0 ? dgraft_feed_ring_chunk(ring, ring->count - 1) : NULL;
    if (chunk == NULL || chunk->capacity - chunk->used < bytes) {
        chunk = add_chunk(ring, bytes);
    }
    if (chunk == NULL) {
        dgraft_feed_ring_omit(ring, event->index);
        return;
    }

    feed_event_encode(event, chunk->bytes + chunk->used);
    chunk->used += (uint32_t)bytes;
    chunk->last = event->index;
}

void dgraft_feed_ring_omit(struct dgraft_feed_ring *ring, dgraft_index index)
{
    ring->floor = dgraft_max(ring->floor, index);
}

/* Removes the events after an entry from the newest chunk, and the chunk itself if that leaves none. */
static void cut_newest(struct dgraft_feed_ring *ring, dgraft_index keep)
{
    struct feed_chunk *chunk = dgraft_feed_ring_chunk(ring, ring->count - 1);
    chunk->used = 0;
    while (feed_event_index(chunk->bytes + chunk->used) <= keep) {
        chunk->last = feed_event_index(chunk->bytes + chunk->used);
        chunk->used += (uint32_t)feed_event_bytes(chunk->bytes + chunk->used);
    }
    if (chunk->used == 0) {
        ring->bytes -= chunk->capacity;
        free(chunk->bytes);
        ring->count--;
    }
}

void dgraft_feed_ring_settle(struct dgraft_feed_ring *ring, dgraft_index applied)
{
    while (ring->count > 0 && dgraft_feed_ring_chunk(ring, ring->count - 1)->last > applied) {
        cut_newest(ring, applied);
    }
    ring->floor = dgraft_min(ring->floor, applied); /* a later entry is omitted again when it is applied */
    ring->through = applied;
    ring->command = 0;
}

void dgraft_feed_ring_reset(struct dgraft_feed_ring *ring, dgraft_index applied)
{
    while (ring->count > 0) {
        drop_oldest(ring);
    }
    free(ring->chunks);
    *ring = (struct dgraft_feed_ring){.bytes_max = ring->bytes_max,
                                      .floor = applied,
                                      .through = applied,
                                      .resets = ring->resets + 1,
                                      .added_bytes = ring->added_bytes};
}

void dgraft_feed_ring_prepend(struct dgraft_feed_ring *ring, struct dgraft_feed_ring *older)
{
    if (older->floor >= ring->floor || older->through < ring->floor) {
        dgraft_feed_ring_reset(older, 0);
        return;
    }

    dgraft_feed_ring_settle(older, ring->floor);
    struct feed_place place = dgraft_feed_ring_find(ring, ring->floor);
    for (const uint8_t *at = dgraft_feed_ring_at(ring, place); at != NULL; at = dgraft_feed_ring_next(ring, &place)) {
        struct dgraft_feed_event event;
        (void)dgraft_feed_event_decode(at, feed_event_bytes(at), &event);
        dgraft_feed_ring_add(older, &event);
    }
    dgraft_feed_ring_settle(older, ring->through);

    dgraft_feed_ring_reset(ring, 0);
    older->resets = ring->resets;
    older->added_bytes = ring->added_bytes;
    *ring = *older;
    *older = (struct dgraft_feed_ring){.bytes_max = ring->bytes_max};
}

struct feed_place dgraft_feed_ring_find(const struct dgraft_feed_ring *ring, dgraft_index after)
{
    struct feed_place place = {0, 0};
    for (size_t end = ring->count; place.chunk < end;) {
        const size_t middle = place.chunk + (end - place.chunk) / 2;
        if (dgraft_feed_ring_chunk(ring, middle)->last <= after) {
            place.chunk = middle + 1;
        } else {
            end = middle;
        }
    }

    const uint8_t *event = dgraft_feed_ring_at(ring, place);
    while (event != NULL && feed_event_index(event) <= after) {
        event = dgraft_feed_ring_next(ring, &place);
    }
    return place;
}

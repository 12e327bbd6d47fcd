/* The newest events that a state machine has published, in the format of the wire (feed_protocol.h).
 *
 * The program's layer owns the ring, and names it in its state machine. `apply` adds events, on whichever thread it
 * runs. The driver uses the ring only while the machine does not run.
 *
 * Invariants: the ring has all events of the entries after `floor`, up to `through`. Later events are of the batch
 * under way, which may still be rolled back. No chunk is empty. */
#ifndef DGRAFT_NODE_FEED_RING_H
#define DGRAFT_NODE_FEED_RING_H

#include "node/protocol/feed_protocol.h"

struct feed_chunk {
    dgraft_index last; /* of its last event */
    uint8_t *bytes;
    uint32_t used;
    uint32_t capacity;
};

/* All zero but for `bytes_max`: an empty one, which has allocated nothing. */
struct dgraft_feed_ring {
    uint64_t bytes_max; /* only the events of the newest command may take more */
    dgraft_index floor;
    dgraft_index through;
    uint64_t resets;
    uint64_t added_bytes;   /* since the start */
    dgraft_index too_large; /* the last entry that has published too much; 0: none, or it was logged */

    struct feed_chunk *chunks; /* a circle of `slots`, a power of two */
    size_t slots;
    size_t first;
    size_t count;
    uint64_t bytes;       /* of these chunks */
    dgraft_index command; /* that has published last in this batch */
    size_t command_bytes;
};

/* Where an event lies. It is valid until the ring changes. */
struct feed_place {
    size_t chunk;
    size_t offset;
};

/* Adds an event. If it is beyond the limits, or finds no memory, its entry is omitted instead. */
void dgraft_feed_ring_add(struct dgraft_feed_ring *ring, const struct dgraft_feed_event *event);

/* Notes that the events of this entry are not known here, so that no cursor before it is valid. */
void dgraft_feed_ring_omit(struct dgraft_feed_ring *ring, dgraft_index index);

/* Ends a batch, of which the entries up to `applied` count. That is not less than `through`. */
void dgraft_feed_ring_settle(struct dgraft_feed_ring *ring, dgraft_index applied);

/* Frees all events, and continues after this entry. */
void dgraft_feed_ring_reset(struct dgraft_feed_ring *ring, dgraft_index applied);

/* Extends a ring backwards by the events of an older one, if that reaches up to its floor. Between batches only. Frees
 * the older one in any case. */
void dgraft_feed_ring_prepend(struct dgraft_feed_ring *ring, struct dgraft_feed_ring *older);

/* Returns the place of the first event of a later entry. */
struct feed_place dgraft_feed_ring_find(const struct dgraft_feed_ring *ring, dgraft_index after);

static inline struct feed_chunk *dgraft_feed_ring_chunk(const struct dgraft_feed_ring *ring, size_t number)
{
    return &ring->chunks[(ring->first + number) & (ring->slots - 1)];
}

/* Returns NULL at the end. */
static inline const uint8_t *dgraft_feed_ring_at(const struct dgraft_feed_ring *ring, struct feed_place place)
{
    return place.chunk < ring->count ? dgraft_feed_ring_chunk(ring, place.chunk)->bytes + place.offset : NULL;
}

/* Moves on from an event, and returns the next as dgraft_feed_ring_at does. */
static inline const uint8_t *dgraft_feed_ring_next(const struct dgraft_feed_ring *ring, struct feed_place *place)
{
    const struct feed_chunk *chunk = dgraft_feed_ring_chunk(ring, place->chunk);
    place->offset += feed_event_bytes(chunk->bytes + place->offset);
    if (place->offset == chunk->used) {
        *place = (struct feed_place){place->chunk + 1, 0};
    }
    return dgraft_feed_ring_at(ring, *place);
}

#endif

/* The log cache: the newest records of the log, in memory, by index.
 *
 * A record is a view of a reference-counted buffer: the datagram in which it arrived, or a chunk of the record arena in
 * which this node encoded it. The payload of a large proposal stays in its caller's memory (`gathered`) until it is
 * durable and applied. Durable records may be freed at any time, oldest first, because storage has them. A proposal
 * that waits for its answer keeps a slot, but not the memory of its record. Otherwise a deposed leader could free
 * nothing after its oldest proposal, and would have no space for the entries that it must receive to answer that
 * proposal. */
#ifndef DGRAFT_NODE_LOG_CACHE_H
#define DGRAFT_NODE_LOG_CACHE_H

#include "node/driver/base/base_bytes.h"

#include <assert.h>
#include <dgraft/buffer.h>
#include <dgraft/driver.h>

/* How many slots ahead to prefetch, so that a slot is in the processor's cache in time. */
#define LOG_CACHE_SLOTS_AHEAD 16u

/* The slot of every command is used about five times, so it fits into one line of the processor's cache. */
struct log_cache_slot {
    struct dgraft_entry entry;
    /* The header, and the payload with padding. For a gathered payload, only the head of a session's command follows
     * the header. NULL: no longer in memory. */
    const uint8_t *record;
    struct dgraft_buffer *buffer;     /* holds `record`; one reference */
    struct dgraft_proposal *proposal; /* waits for its answer; NULL: none, or answered */
    /* The proposal whose pieces are the payload, or the rest of it. NULL: all of it follows the header. */
    struct dgraft_proposal *gathered;
};

struct log_cache {
    struct log_cache_slot *slots; /* a ring of `capacity`, a power of two; index i is at i modulo capacity */
    size_t capacity;
    size_t capacity_max;
    dgraft_index first;     /* index of the first slot; first == end: none */
    dgraft_index end;       /* index after the last slot */
    dgraft_index freed_end; /* slots before this have no records, and stay only because a proposal waits */
    size_t bytes;           /* of the buffers and payloads in use */
    size_t gathered;        /* number of slots whose payload is in its caller's memory */
};

/* Makes an empty cache whose next record has index `next`. Returns false if there is no memory. */
bool dgraft_log_cache_open(struct log_cache *cache, dgraft_index next, size_t capacity_max);

/* Releases every buffer. The caller must handle the proposals. */
void dgraft_log_cache_close(struct log_cache *cache);

/* Reserves `count` more slots. Returns false if this exceeds capacity_max, or there is no memory. */
bool dgraft_log_cache_reserve(struct log_cache *cache, size_t count);

/* The same, but capacity_max does not count: for entries without which a full cache would stay full. */
bool dgraft_log_cache_reserve_beyond(struct log_cache *cache, size_t count);

/* Returns the slot of an index; NULL if it is not in the cache. It is in the header because every command is looked up
 * about five times. */
static inline struct log_cache_slot *dgraft_log_cache_at(const struct log_cache *cache, dgraft_index index)
{
    if (index < cache->first || index >= cache->end) {
        return NULL;
    }
    return &cache->slots[index & (cache->capacity - 1)];
}

/* Returns how much memory a slot adds, if its neighbour may share its buffer. */
static inline size_t dgraft_log_cache_slot_bytes(const struct log_cache_slot *slot,
                                                 const struct log_cache_slot *neighbour)
{
    size_t bytes = slot->gathered != NULL ? slot->entry.payload_bytes : 0;
    if (slot->buffer != NULL && (neighbour == NULL || neighbour->buffer != slot->buffer)) {
        bytes += slot->buffer->capacity;
    }
    return bytes;
}

/* Appends a slot, that was reserved; entry.index must be cache->end. Takes over slot.buffer's reference. It is in the
 * header so that the compiler can write the slot directly to its place. */
static inline void dgraft_log_cache_push(struct log_cache *cache, const struct log_cache_slot *slot)
{
    assert(slot->entry.index == cache->end);
    assert((size_t)(cache->end - cache->first) < cache->capacity);
    cache->bytes += dgraft_log_cache_slot_bytes(slot, dgraft_log_cache_at(cache, cache->end - 1));
    cache->gathered += slot->gathered != NULL;
    cache->slots[cache->end & (cache->capacity - 1)] = *slot;
    cache->end++;
    /* The slots used one round ago are no longer in the processor's cache. */
    __builtin_prefetch(&cache->slots[(cache->end + LOG_CACHE_SLOTS_AHEAD) & (cache->capacity - 1)], 1);
}

/* Appends `count` slots, at least one, that the caller has filled in at their places, with records in one buffer. Takes
 * over one reference to it, and adds the others. The slots must have been reserved. */
void dgraft_log_cache_pushed(struct log_cache *cache, uint32_t count, struct dgraft_buffer *buffer);

/* Appends the slots of `count` records that follow each other in a buffer, and takes a reference for each. The slots
 * must have been reserved. Returns the latest of their log times. */
uint64_t dgraft_log_cache_push_records(struct log_cache *cache, const struct dgraft_entry *entries, uint32_t count,
                                       const uint8_t *records, struct dgraft_buffer *buffer);

/* Removes the newest slot and returns it: its buffer's reference and its proposal pass to the caller. */
struct log_cache_slot dgraft_log_cache_pop(struct log_cache *cache);

/* Restarts an empty cache, whose next record has index `next`. */
void dgraft_log_cache_restart(struct log_cache *cache, dgraft_index next);

/* Returns a gathered payload to its caller: from then on only storage has the record. */
struct dgraft_proposal *dgraft_log_cache_forget_payload(struct log_cache *cache, struct log_cache_slot *slot);

/* Frees records up to `durable`, oldest first, until at most bytes_max are in use. A slot whose proposal still waits
 * stays, without its record. A payload in its caller's memory stays there. */
void dgraft_log_cache_evict(struct log_cache *cache, dgraft_index durable, size_t bytes_max);

/* Frees slots up to `durable`, oldest first, until at most slots_max are in use or a proposal still waits. Small
 * records fill the slots before they fill the memory. */
void dgraft_log_cache_evict_slots(struct log_cache *cache, dgraft_index durable, size_t slots_max);

/* The records of consecutive slots that share a buffer. */
struct log_cache_run {
    uint32_t count;
    uint64_t bytes;
};

/* Adds the records from `first` on, which must be in memory, as far as they follow each other in one buffer. It adds no
 * more than `max` allows, except that the first record may have any size. Returns what was added; nothing if there is
 * no memory. */
struct log_cache_run dgraft_pieces_add_run(struct pieces *pieces, const struct log_cache *cache, dgraft_index first,
                                           struct log_cache_run max);

#endif

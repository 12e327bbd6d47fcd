/* The newest records of the log in memory (log_cache.h): a ring with a slot for each entry.
 *
 * Neighbouring slots often share a buffer. Each holds a reference to it, but `bytes` counts it once for each run of
 * such slots. A payload that is *gathered* stays in its proposer's memory, and counts in `bytes`, too. */
#include "log_cache.h"
#include "wire/posix/min_max.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define CACHE_LINE_BYTES 64u

/* The ring starts at 16 KiB and doubles on demand, so that an idle node needs little memory. */
#define FIRST_CAPACITY 256u

static const uint8_t zeros[8];

_Static_assert(sizeof(struct log_cache_slot) <= CACHE_LINE_BYTES, "a slot is one line of the cache");

/* The ring is aligned, so that no slot straddles two lines of the processor's cache. */
static struct log_cache_slot *make_slots(size_t count)
{
    const size_t bytes = count * sizeof(struct log_cache_slot);
    struct log_cache_slot *slots = aligned_alloc(CACHE_LINE_BYTES, bytes);
    if (slots != NULL) {
        memset(slots, 0, bytes);
    }
    return slots;
}

bool dgraft_log_cache_open(struct log_cache *cache, dgraft_index next, size_t capacity_max)
{
    *cache = (struct log_cache){
        .capacity = FIRST_CAPACITY, .capacity_max = capacity_max, .first = next, .end = next, .freed_end = next};
    cache->slots = make_slots(cache->capacity);
    return cache->slots != NULL;
}

void dgraft_log_cache_close(struct log_cache *cache)
{
    while (cache->first != cache->end) {
        struct log_cache_slot slot = dgraft_log_cache_pop(cache);
        dgraft_buffer_release(slot.buffer);
    }
    free(cache->slots);
    *cache = (struct log_cache){0};
}

bool dgraft_log_cache_reserve(struct log_cache *cache, size_t count)
{
    const size_t held = (size_t)(cache->end - cache->first);
    if (held > cache->capacity_max) {
        return false; /* dgraft_log_cache_reserve_beyond has let it exceed the limit */
    }
    return count <= cache->capacity_max - held && dgraft_log_cache_reserve_beyond(cache, count);
}

bool dgraft_log_cache_reserve_beyond(struct log_cache *cache, size_t count)
{
    const size_t held = (size_t)(cache->end - cache->first);
    if (count <= cache->capacity - held) {
        return true;
    }

    size_t capacity = cache->capacity;
    while (capacity - held < count) {
        capacity *= 2; /* it stays a power of two, so a mask turns an index into its place */
    }

    struct log_cache_slot *slots = make_slots(capacity);
    if (slots == NULL) {
        return false;
    }

    for (dgraft_index index = cache->first; index != cache->end; index++) {
        slots[index & (capacity - 1)] = cache->slots[index & (cache->capacity - 1)];
    }

    free(cache->slots);
    cache->slots = slots;
    cache->capacity = capacity;
    return true;
}

void dgraft_log_cache_pushed(struct log_cache *cache, uint32_t count, struct dgraft_buffer *buffer)
{
    assert(count > 0 && count <= cache->capacity - (size_t)(cache->end - cache->first));
    cache->bytes += dgraft_log_cache_slot_bytes(&(struct log_cache_slot){.buffer = buffer},
                                                dgraft_log_cache_at(cache, cache->end - 1));
    buffer->references += count - 1; /* each slot holds one, and the caller has passed the first */
    cache->end += count;
}

uint64_t dgraft_log_cache_push_records(struct log_cache *cache, const struct dgraft_entry *entries, uint32_t count,
                                       const uint8_t *records, struct dgraft_buffer *buffer)
{
    struct log_cache_slot *const slots = cache->slots;
    const size_t mask = cache->capacity - 1;
    const dgraft_index first = cache->end;
    uint64_t log_time_ns = 0;
    if (count == 0) {
        return 0; /* a WRITE may only truncate */
    }

    for (uint32_t i = 0; i < count; i++) {
        assert(entries[i].index == first + i);
        __builtin_prefetch(&slots[(first + i + LOG_CACHE_SLOTS_AHEAD) & mask], 1);
        slots[(first + i) & mask] = (struct log_cache_slot){.entry = entries[i], .record = records, .buffer = buffer};
        const uint64_t time_ns = dgraft_record_log_time_ns(records);
        log_time_ns = dgraft_max(time_ns, log_time_ns);
        records += dgraft_record_bytes(entries[i].payload_bytes);
    }

    dgraft_log_cache_pushed(cache, count, dgraft_buffer_keep(buffer));
    return log_time_ns;
}

struct log_cache_slot dgraft_log_cache_pop(struct log_cache *cache)
{
    assert(cache->first != cache->end);
    const struct log_cache_slot *newest = dgraft_log_cache_at(cache, cache->end - 1);
    assert(newest != NULL);
    const struct log_cache_slot slot = *newest;
    cache->end--;
    cache->freed_end = dgraft_min(cache->freed_end, cache->end);
    cache->gathered -= slot.gathered != NULL;
    cache->bytes -= dgraft_log_cache_slot_bytes(&slot, dgraft_log_cache_at(cache, cache->end - 1));
    return slot;
}

void dgraft_log_cache_restart(struct log_cache *cache, dgraft_index next)
{
    assert(cache->first == cache->end);
    cache->first = next;
    cache->end = next;
    cache->freed_end = next;
}

struct dgraft_proposal *dgraft_log_cache_forget_payload(struct log_cache *cache, struct log_cache_slot *slot)
{
    struct dgraft_proposal *gathered = slot->gathered;
    assert(gathered != NULL);
    cache->bytes -= slot->entry.payload_bytes;
    cache->gathered--;
    slot->gathered = NULL;
    slot->record = NULL; /* it is incomplete without the payload, so it must be read from the storage */
    return gathered;
}

/* Frees a slot's record, but keeps the slot. */
static void free_record(struct log_cache *cache, struct log_cache_slot *slot)
{
    const struct log_cache_slot *before = dgraft_log_cache_at(cache, slot->entry.index - 1);
    const struct log_cache_slot *after = dgraft_log_cache_at(cache, slot->entry.index + 1);
    struct dgraft_buffer *buffer = slot->buffer;

    slot->record = NULL;
    slot->buffer = NULL;
    if (buffer == NULL) {
        return;
    }

    /* The slot's run is gone. What is left of it on either side counts as a run of its own. */
    cache->bytes -= buffer->capacity;
    cache->bytes += before != NULL && before->buffer == buffer ? buffer->capacity : 0;
    cache->bytes += after != NULL && after->buffer == buffer ? buffer->capacity : 0;
    dgraft_buffer_release(buffer);
}

/* The ring has no holes, so a proposal that waits keeps all slots after its own. This frees their records, from where
 * the last call has stopped. Otherwise a deposed leader would have no memory for the entries that decide its
 * proposal. */
static void free_records_only(struct log_cache *cache, dgraft_index durable, size_t bytes_max)
{
    dgraft_index index = dgraft_max(cache->freed_end, cache->first);
    for (; index != cache->end && index <= durable && cache->bytes > bytes_max; index++) {
        struct log_cache_slot *slot = dgraft_log_cache_at(cache, index);
        assert(slot != NULL);
        free_record(cache, slot);
    }
    cache->freed_end = index;
}

/* Frees the first slots up to `last`, as far as they share a buffer and no proposal needs them. Returns false if a
 * proposal needs the first slot. */
static bool free_run(struct log_cache *cache, dgraft_index last)
{
    const struct log_cache_slot *const slots = cache->slots;
    const size_t mask = cache->capacity - 1;
    const struct log_cache_slot *first = &slots[cache->first & mask];
    struct dgraft_buffer *buffer = first->buffer;
    dgraft_index index = cache->first;

    for (last = dgraft_min(last, cache->end - 1); index <= last; index++) {
        const struct log_cache_slot *slot = &slots[index & mask];
        const bool proposal_needs_it = slot->proposal != NULL || slot->gathered != NULL;
        if (slot->buffer != buffer || proposal_needs_it) {
            break;
        }
    }

    const uint32_t count = (uint32_t)(index - cache->first);
    if (count == 0) {
        return false;
    }

    cache->first = index;
    cache->bytes -= dgraft_log_cache_slot_bytes(first, dgraft_log_cache_at(cache, index));
    if (buffer != NULL) { /* otherwise their records were freed earlier */
        assert(buffer->references >= count);
        buffer->references -= count - 1;
        dgraft_buffer_release(buffer); /* only the last of these references can free it */
    }
    return true;
}

/* Only durable records are freed, because they can be read from the storage again. */
void dgraft_log_cache_evict(struct log_cache *cache, dgraft_index durable, size_t bytes_max)
{
    while (cache->first != cache->end && cache->first <= durable) {
        const bool is_too_large = cache->bytes > bytes_max;
        const bool has_slots_without_records = cache->first < cache->freed_end;
        if (!is_too_large && !has_slots_without_records) {
            return;
        }

        /* Slots without records are useless once their proposals are answered, so they go even within the limit. */
        const dgraft_index last = is_too_large ? durable : dgraft_min(durable, cache->freed_end - 1);
        if (!free_run(cache, last)) {
            free_records_only(cache, durable, bytes_max);
            return;
        }
    }
}

void dgraft_log_cache_evict_slots(struct log_cache *cache, dgraft_index durable, size_t slots_max)
{
    while (cache->end - cache->first > slots_max && cache->first <= durable) {
        const dgraft_index surplus = cache->end - slots_max - 1;
        if (!free_run(cache, dgraft_min(surplus, durable))) {
            break; /* a proposal needs the first slot, and the ring has no holes */
        }
    }
}

/* Adds a slot's record with the pieces of its gathered payload. The slot has only the record's header, and for a
 * command in a session, the session's part of the payload. */
static bool add_gathered(struct pieces *pieces, const struct log_cache_slot *slot)
{
    const size_t session_bytes =
        (dgraft_record_flags(slot->record) & DGRAFT_RECORD_IN_SESSION) != 0 ? DGRAFT_SESSION_BYTES : 0;
    if (!dgraft_pieces_add(pieces, slot->record, DGRAFT_RECORD_HEADER_BYTES + session_bytes)) {
        return false;
    }
    for (size_t i = 0; i < slot->gathered->piece_count; i++) {
        const struct iovec *piece = &slot->gathered->pieces[i];
        if (!dgraft_pieces_add(pieces, piece->iov_base, piece->iov_len)) {
            return false;
        }
    }
    return dgraft_pieces_add(pieces, zeros, dgraft_record_padding(slot->entry.payload_bytes));
}

struct log_cache_run dgraft_pieces_add_run(struct pieces *pieces, const struct log_cache *cache, dgraft_index first,
                                           struct log_cache_run max)
{
    const struct log_cache_slot *head = dgraft_log_cache_at(cache, first);
    assert(head != NULL && head->record != NULL && max.count > 0);
    const uint64_t available = cache->end - first;
    const uint32_t count_max = available < max.count ? (uint32_t)available : max.count;
    struct log_cache_run run = {.count = 1, .bytes = dgraft_record_bytes(head->entry.payload_bytes)};
    if (head->gathered != NULL) {
        return add_gathered(pieces, head) ? run : (struct log_cache_run){0}; /* it is in pieces, so none can join it */
    }

    /* Records that are adjacent in memory become one piece. A run stays within one buffer, so that a single reference
     * keeps all of it. */
    for (; run.count < count_max; run.count++) {
        const struct log_cache_slot *slot = &cache->slots[(first + run.count) & (cache->capacity - 1)];
        const uint64_t bytes = run.bytes + dgraft_record_bytes(slot->entry.payload_bytes);
        const bool is_adjacent = slot->record == head->record + run.bytes && slot->buffer == head->buffer;
        if (!is_adjacent || slot->gathered != NULL || bytes > max.bytes) {
            break;
        }
        run.bytes = bytes;
    }
    return dgraft_pieces_add(pieces, head->record, dgraft_size_or_max(run.bytes)) ? run : (struct log_cache_run){0};
}

/* The newest records of the log in memory (window.h). */
#include "window.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define CACHE_LINE_BYTES 64u

static const uint8_t zeros[8];

_Static_assert(sizeof(struct window_slot) <= CACHE_LINE_BYTES, "a slot is one line of the cache");

static struct window_slot *make_slots(size_t count)
{
    const size_t bytes = count * sizeof(struct window_slot);
    struct window_slot *slots = aligned_alloc(CACHE_LINE_BYTES, bytes);
    if (slots != NULL) {
        memset(slots, 0, bytes);
    }
    return slots;
}

bool dgraft_window_open(struct window *window, dgraft_index next, size_t capacity_max)
{
    *window = (struct window){.capacity = 256, .capacity_max = capacity_max, .first = next, .end = next, .kept = next};
    window->slots = make_slots(window->capacity);
    return window->slots != NULL;
}

void dgraft_window_close(struct window *window)
{
    while (window->first != window->end) {
        struct window_slot slot = dgraft_window_pop(window);
        dgraft_buffer_release(slot.buffer);
    }
    free(window->slots);
    *window = (struct window){0};
}

bool dgraft_window_reserve(struct window *window, size_t count)
{
    const size_t held = (size_t)(window->end - window->first);
    return held <= window->capacity_max && count <= window->capacity_max - held &&
           dgraft_window_reserve_beyond(window, count);
}

bool dgraft_window_reserve_beyond(struct window *window, size_t count)
{
    const size_t held = (size_t)(window->end - window->first);
    if (count <= window->capacity - held) {
        return true;
    }
    size_t capacity = window->capacity;
    while (capacity - held < count) {
        capacity *= 2;
    }
    struct window_slot *slots = make_slots(capacity);
    if (slots == NULL) {
        return false;
    }
    for (dgraft_index index = window->first; index != window->end; index++) {
        slots[index & (capacity - 1)] = window->slots[index & (window->capacity - 1)];
    }
    free(window->slots);
    window->slots = slots;
    window->capacity = capacity;
    return true;
}

void dgraft_window_pushed(struct window *window, uint32_t count, struct dgraft_buffer *buffer)
{
    assert(count > 0 && count <= window->capacity - (size_t)(window->end - window->first));
    window->bytes +=
        dgraft_window_weight(&(struct window_slot){.buffer = buffer}, dgraft_window_at(window, window->end - 1));
    buffer->references += count - 1;
    window->end += count;
}

uint64_t dgraft_window_push_records(struct window *window, const struct dgraft_entry *entries, uint32_t count,
                                    const uint8_t *records, struct dgraft_buffer *buffer)
{
    struct window_slot *const slots = window->slots;
    const size_t mask = window->capacity - 1;
    const dgraft_index first = window->end;
    uint64_t log_time_ns = 0;
    if (count == 0) {
        return 0;
    }
    for (uint32_t i = 0; i < count; i++) {
        assert(entries[i].index == first + i);
        __builtin_prefetch(&slots[(first + i + WINDOW_SLOTS_AHEAD) & mask], 1);
        slots[(first + i) & mask] = (struct window_slot){.entry = entries[i], .record = records, .buffer = buffer};
        const uint64_t time_ns = dgraft_record_log_time_ns(records);
        log_time_ns = time_ns > log_time_ns ? time_ns : log_time_ns;
        records += dgraft_record_bytes(entries[i].payload_bytes);
    }
    dgraft_window_pushed(window, count, dgraft_buffer_keep(buffer));
    return log_time_ns;
}

struct window_slot dgraft_window_pop(struct window *window)
{
    assert(window->first != window->end);
    const struct window_slot *newest = dgraft_window_at(window, window->end - 1);
    assert(newest != NULL);
    const struct window_slot slot = *newest;
    window->end--;
    window->kept = window->kept < window->end ? window->kept : window->end;
    window->gathered -= slot.gathered != NULL;
    window->bytes -= dgraft_window_weight(&slot, dgraft_window_at(window, window->end - 1));
    return slot;
}

void dgraft_window_restart(struct window *window, dgraft_index next)
{
    assert(window->first == window->end);
    window->first = next;
    window->end = next;
    window->kept = next;
}

struct dgraft_proposal *dgraft_window_forget_payload(struct window *window, struct window_slot *slot)
{
    struct dgraft_proposal *gathered = slot->gathered;
    assert(gathered != NULL);
    window->bytes -= slot->entry.payload_bytes;
    window->gathered--;
    slot->gathered = NULL;
    slot->record = NULL;
    return gathered;
}

/* Frees a record between others. Its buffer is counted once for each run of neighbours that share it. */
static void forget_record(struct window *window, struct window_slot *slot)
{
    const struct window_slot *before = dgraft_window_at(window, slot->entry.index - 1);
    const struct window_slot *behind = dgraft_window_at(window, slot->entry.index + 1);
    struct dgraft_buffer *buffer = slot->buffer;
    slot->record = NULL;
    slot->buffer = NULL;
    if (buffer == NULL) {
        return;
    }
    window->bytes -= buffer->capacity;
    window->bytes += before != NULL && before->buffer == buffer ? buffer->capacity : 0;
    window->bytes += behind != NULL && behind->buffer == buffer ? buffer->capacity : 0;
    dgraft_buffer_release(buffer);
}

/* Continues after a proposal that waits: frees records, but keeps their slots. */
static void forget_behind(struct window *window, dgraft_index durable, size_t bytes_max)
{
    dgraft_index index = window->kept > window->first ? window->kept : window->first;
    for (; index != window->end && index <= durable && window->bytes > bytes_max; index++) {
        struct window_slot *slot = dgraft_window_at(window, index);
        assert(slot != NULL);
        forget_record(window, slot);
    }
    window->kept = index;
}

/* Frees the first slots up to `last`, as far as they share a buffer and no proposal needs them. Returns false if a
 * proposal needs the first slot. */
static bool free_run(struct window *window, dgraft_index last)
{
    const struct window_slot *const slots = window->slots;
    const size_t mask = window->capacity - 1;
    const struct window_slot *first = &slots[window->first & mask];
    struct dgraft_buffer *buffer = first->buffer;
    dgraft_index index = window->first;
    for (last = last < window->end ? last : window->end - 1; index <= last; index++) {
        const struct window_slot *slot = &slots[index & mask];
        if (slot->buffer != buffer || slot->proposal != NULL || slot->gathered != NULL) {
            break;
        }
    }
    const uint32_t count = (uint32_t)(index - window->first);
    if (count == 0) {
        return false;
    }
    window->first = index;
    window->bytes -= dgraft_window_weight(first, dgraft_window_at(window, index));
    if (buffer != NULL) {
        assert(buffer->references >= count);
        buffer->references -= count - 1;
        dgraft_buffer_release(buffer);
    }
    return true;
}

void dgraft_window_evict(struct window *window, dgraft_index durable, size_t bytes_max)
{
    while (window->first != window->end && window->first <= durable &&
           (window->bytes > bytes_max || window->first < window->kept)) {
        if (!free_run(window, window->bytes > bytes_max || durable < window->kept ? durable : window->kept - 1)) {
            forget_behind(window, durable, bytes_max);
            break;
        }
    }
}

void dgraft_window_evict_slots(struct window *window, dgraft_index durable, size_t slots_max)
{
    while (window->end - window->first > slots_max && window->first <= durable) {
        const dgraft_index surplus = window->end - slots_max - 1;
        if (!free_run(window, surplus < durable ? surplus : durable)) {
            break;
        }
    }
}

/* Adds a slot's record with the pieces of its gathered payload. */
static bool add_gathered(struct pieces *pieces, const struct window_slot *slot)
{
    const size_t front = (dgraft_record_flags(slot->record) & DGRAFT_RECORD_IN_SESSION) != 0 ? DGRAFT_SESSION_BYTES : 0;
    if (!dgraft_pieces_add(pieces, slot->record, DGRAFT_RECORD_HEADER_BYTES + front)) {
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

struct window_run dgraft_pieces_add_run(struct pieces *pieces, const struct window *window, dgraft_index first,
                                        struct window_run most)
{
    const struct window_slot *head = dgraft_window_at(window, first);
    assert(head != NULL && head->record != NULL && most.count > 0);
    const uint64_t there = window->end - first;
    const uint32_t count_max = there < most.count ? (uint32_t)there : most.count;
    struct window_run run = {.count = 1, .bytes = dgraft_record_bytes(head->entry.payload_bytes)};
    if (head->gathered != NULL) {
        return add_gathered(pieces, head) ? run : (struct window_run){0};
    }
    for (; run.count < count_max; run.count++) {
        const struct window_slot *slot = &window->slots[(first + run.count) & (window->capacity - 1)];
        const uint64_t bytes = run.bytes + dgraft_record_bytes(slot->entry.payload_bytes);
        if (slot->record != head->record + run.bytes || slot->buffer != head->buffer || slot->gathered != NULL ||
            bytes > most.bytes) {
            break;
        }
        run.bytes = bytes;
    }
    return dgraft_pieces_add(pieces, head->record, run.bytes) ? run : (struct window_run){0};
}

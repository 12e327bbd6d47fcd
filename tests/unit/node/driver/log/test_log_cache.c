#include "node/driver/log/log_cache.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#define BUFFER_BYTES 1000u

static struct log_cache_slot slot_in(struct dgraft_buffer *buffer, dgraft_index index)
{
    struct log_cache_slot slot = {.entry = {.index = index, .term = 1, .kind = DGRAFT_ENTRY_COMMAND},
                                  .record = buffer->bytes,
                                  .buffer = dgraft_buffer_keep(buffer)};
    return slot;
}

static struct log_cache_slot *held_at(const struct log_cache *cache, dgraft_index index)
{
    struct log_cache_slot *slot = dgraft_log_cache_at(cache, index);
    if (slot == NULL) {
        abort();
    }
    return slot;
}

/* The slow oracle: every buffer counts once for each run of neighbours that share it. */
static size_t bytes_held(const struct log_cache *cache)
{
    size_t bytes = 0;
    const struct dgraft_buffer *before = NULL;
    for (dgraft_index index = cache->first; index != cache->end; index++) {
        const struct log_cache_slot *slot = held_at(cache, index);
        if (slot->buffer != NULL && slot->buffer != before) {
            bytes += slot->buffer->capacity;
        }
        if (slot->gathered != NULL) {
            bytes += slot->entry.payload_bytes;
        }
        before = slot->buffer;
    }
    return bytes;
}

/* The oldest proposals get their answers, and their payloads back. */
static void answer_some(struct log_cache *cache, dgraft_index count)
{
    for (dgraft_index index = cache->first; index != cache->end && index < cache->first + count; index++) {
        struct log_cache_slot *slot = held_at(cache, index);
        slot->proposal = NULL;
        if (slot->gathered != NULL) {
            (void)dgraft_log_cache_forget_payload(cache, slot);
        }
    }
}

Test(log_cache, counts_each_buffer_once_through_any_pushes_pops_and_evictions)
{
    struct log_cache cache;
    struct dgraft_buffer *buffer = dgraft_buffer_new(BUFFER_BYTES);
    struct dgraft_proposal waits = {0};
    struct dgraft_proposal large = {0};
    uint32_t random = 1;
    cr_assert(dgraft_log_cache_open(&cache, 100, 1u << 16));
    for (int i = 0; i < 20000; i++) {
        random = random * 1664525u + 1013904223u;
        uint32_t choice = (random >> 16) % 10;
        if (choice < 6) {
            if (choice == 0) {
                dgraft_buffer_release(buffer);
                buffer = dgraft_buffer_new(BUFFER_BYTES);
            }
            cr_assert(dgraft_log_cache_reserve(&cache, 1));
            struct log_cache_slot slot = slot_in(buffer, cache.end);
            slot.proposal = random % 5 == 0 ? &waits : NULL;
            slot.gathered = random % 41 == 0 ? &large : NULL;
            slot.entry.payload_bytes = slot.gathered != NULL ? 77 : 1;
            dgraft_log_cache_push(&cache, &slot);
        } else if (choice < 8 && cache.first != cache.end) {
            struct log_cache_slot slot = dgraft_log_cache_pop(&cache);
            dgraft_buffer_release(slot.buffer);
        } else if (choice == 8) {
            dgraft_log_cache_evict(&cache, cache.end - 1, 5 * BUFFER_BYTES);
            cr_assert_leq(cache.bytes, 5 * BUFFER_BYTES + cache.gathered * 77);
        } else if (random % 3 == 0) {
            answer_some(&cache, 20);
        }
        cr_assert_eq(cache.bytes, bytes_held(&cache), "step %d", i);
    }
    dgraft_log_cache_close(&cache);
    cr_assert_eq(buffer->references, 1, "the window gave every reference back");
    dgraft_buffer_release(buffer);
}

Test(log_cache, keeps_every_record_when_it_grows)
{
    struct log_cache cache;
    struct dgraft_buffer *buffer = dgraft_buffer_new(BUFFER_BYTES);
    cr_assert(dgraft_log_cache_open(&cache, 5, 1u << 12));
    for (dgraft_index index = 5; index < 4000; index++) {
        cr_assert(dgraft_log_cache_reserve(&cache, 1));
        struct log_cache_slot slot = slot_in(buffer, index);
        dgraft_log_cache_push(&cache, &slot);
    }
    for (dgraft_index index = 5; index < 4000; index++) {
        cr_assert_eq(held_at(&cache, index)->entry.index, index);
    }
    cr_assert_null(dgraft_log_cache_at(&cache, 4));
    cr_assert_null(dgraft_log_cache_at(&cache, 4000));
    dgraft_log_cache_close(&cache);
    dgraft_buffer_release(buffer);
}

Test(log_cache, refuses_slots_beyond_its_bound)
{
    struct log_cache cache;
    cr_assert(dgraft_log_cache_open(&cache, 1, 1024));
    cr_assert(dgraft_log_cache_reserve(&cache, 1024));
    cr_assert_not(dgraft_log_cache_reserve(&cache, 1025));
    cr_assert_not(dgraft_log_cache_reserve(&cache, SIZE_MAX));
    cr_assert(dgraft_log_cache_reserve_beyond(&cache, 1025));
    cr_assert_not(dgraft_log_cache_reserve(&cache, 1025), "the bound stays");
    dgraft_log_cache_close(&cache);
}

Test(log_cache, frees_slots_but_none_that_is_not_durable_or_waits)
{
    struct log_cache cache;
    struct dgraft_buffer *buffer = dgraft_buffer_new(BUFFER_BYTES);
    struct dgraft_proposal proposal = {0};
    cr_assert(dgraft_log_cache_open(&cache, 1, 1024));
    for (dgraft_index index = 1; index <= 10; index++) {
        struct log_cache_slot slot = slot_in(buffer, index);
        slot.proposal = index == 6 ? &proposal : NULL;
        dgraft_log_cache_push(&cache, &slot);
    }
    dgraft_log_cache_evict_slots(&cache, 10, 8);
    cr_assert_eq(cache.first, 3);
    dgraft_log_cache_evict_slots(&cache, 3, 0);
    cr_assert_eq(cache.first, 4, "index 4 is not durable");
    dgraft_log_cache_evict_slots(&cache, 10, 0);
    cr_assert_eq(cache.first, 6, "index 6 waits for its answer");
    cr_assert_not_null(held_at(&cache, 6)->record);
    cr_assert_eq(cache.bytes, bytes_held(&cache));
    held_at(&cache, 6)->proposal = NULL;
    dgraft_log_cache_evict_slots(&cache, 10, 0);
    cr_assert_eq(cache.first, cache.end);
    cr_assert_eq(cache.bytes, 0);
    dgraft_log_cache_close(&cache);
    cr_assert_eq(buffer->references, 1);
    dgraft_buffer_release(buffer);
}

Test(log_cache, forgets_no_record_that_is_not_durable_and_no_proposal_that_waits)
{
    struct log_cache cache;
    struct dgraft_buffer *buffer = dgraft_buffer_new(BUFFER_BYTES);
    struct dgraft_proposal proposal = {0};
    cr_assert(dgraft_log_cache_open(&cache, 1, 1024));
    for (dgraft_index index = 1; index <= 4; index++) {
        struct log_cache_slot slot = slot_in(buffer, index);
        slot.proposal = index == 3 ? &proposal : NULL;
        dgraft_log_cache_push(&cache, &slot);
    }
    dgraft_log_cache_evict(&cache, 1, 0);
    cr_assert_eq(cache.first, 2, "index 2 is not durable");
    dgraft_log_cache_evict(&cache, 4, 0);
    cr_assert_eq(cache.first, 3, "index 3 waits for its answer");
    cr_assert_eq(held_at(&cache, 3)->proposal, &proposal);
    cr_assert_null(held_at(&cache, 3)->record);
    cr_assert_null(held_at(&cache, 4)->record, "storage has what is behind it, too");
    cr_assert_eq(cache.bytes, 0);
    held_at(&cache, 3)->proposal = NULL;
    dgraft_log_cache_evict(&cache, 4, 0);
    cr_assert_eq(cache.first, cache.end);
    cr_assert_eq(cache.bytes, 0);
    dgraft_log_cache_close(&cache);
    dgraft_buffer_release(buffer);
}

Test(pieces, join_neighbours_and_follow_a_gathered_payload)
{
    struct pieces pieces = {0};
    uint8_t bytes[32] = {0};
    char a[3] = "abc";
    char b[2] = "de";
    struct iovec payload[2] = {{a, 3}, {b, 2}};
    struct dgraft_proposal proposal = {.pieces = payload, .piece_count = 2};
    struct log_cache_slot slot = {
        .entry = {.index = 1, .term = 1, .payload_bytes = 5}, .record = bytes, .gathered = &proposal};
    cr_assert(dgraft_pieces_add(&pieces, bytes, 8));
    cr_assert(dgraft_pieces_add(&pieces, bytes + 8, 8));
    cr_assert_eq(pieces.count, 1);
    cr_assert_eq(pieces.items[0].iov_len, 16);
    pieces.count = 0;
    struct log_cache cache;
    cr_assert(dgraft_log_cache_open(&cache, 1, 16));
    dgraft_log_cache_push(&cache, &slot);
    cr_assert_eq(dgraft_pieces_add_run(&pieces, &cache, 1, (struct log_cache_run){1, 0}).bytes, 48);
    dgraft_log_cache_close(&cache);
    cr_assert_eq(pieces.count, 4, "header, two pieces, padding");
    cr_assert_eq(pieces.items[0].iov_len, DGRAFT_RECORD_HEADER_BYTES);
    cr_assert_eq(pieces.items[1].iov_base, (void *)a);
    cr_assert_eq(pieces.items[2].iov_base, (void *)b);
    cr_assert_eq(pieces.items[3].iov_len, 3, "5 bytes of payload are padded to 8");
    free(pieces.items);
}

/* Pushes `count` records of 48 bytes at this offset of a buffer, whose log times are their indexes. */
static void push_run(struct log_cache *cache, struct dgraft_buffer *buffer, size_t offset, uint32_t count)
{
    struct dgraft_entry entries[8];
    for (uint32_t i = 0; i < count; i++) {
        entries[i] =
            (struct dgraft_entry){.index = cache->end + i, .term = 1, .payload_bytes = 5, .kind = DGRAFT_ENTRY_COMMAND};
        const struct dgraft_record record = {.entry = entries[i], .log_time_ns = entries[i].index};
        dgraft_record_encode_header(&record, buffer->bytes + offset + (size_t)48 * i);
    }
    const dgraft_index last = cache->end + count - 1;
    cr_assert_eq(dgraft_log_cache_push_records(cache, entries, count, buffer->bytes + offset, buffer), last);
    cr_assert_eq(cache->bytes, bytes_held(cache));
}

static uint32_t run_count(const struct log_cache *cache, dgraft_index first, uint32_t count, uint64_t bytes)
{
    struct pieces pieces = {0};
    const struct log_cache_run run = dgraft_pieces_add_run(&pieces, cache, first, (struct log_cache_run){count, bytes});
    cr_assert(pieces.count == 1 && pieces.items[0].iov_base == held_at(cache, first)->record);
    cr_assert(run.bytes == UINT64_C(48) * run.count && pieces.items[0].iov_len == run.bytes);
    free(pieces.items);
    return run.count;
}

Test(log_cache, handles_the_records_of_one_buffer_together)
{
    struct log_cache cache;
    struct dgraft_buffer *first = dgraft_buffer_new(BUFFER_BYTES);
    struct dgraft_buffer *second = dgraft_buffer_new(BUFFER_BYTES);
    cr_assert(dgraft_log_cache_open(&cache, 253, 256)); /* the slots wrap around */
    push_run(&cache, first, 0, 5);
    push_run(&cache, first, 480, 2);
    push_run(&cache, second, 0, 4);
    cr_assert(first->references == 8 && second->references == 5);
    cr_assert_eq(run_count(&cache, 253, 99, 9999), 5, "up to a gap");
    cr_assert_eq(run_count(&cache, 258, 99, 9999), 2, "up to another buffer");
    cr_assert_eq(run_count(&cache, 261, 99, 9999), 3, "up to the window's end");
    cr_assert_eq(run_count(&cache, 253, 2, 9999), 2);
    cr_assert_eq(run_count(&cache, 253, 99, 144), 3);
    cr_assert_eq(run_count(&cache, 253, 99, 143), 2);
    cr_assert_eq(run_count(&cache, 253, 99, 1), 1, "the first may have any size");
    dgraft_log_cache_evict(&cache, 254, 0);
    cr_assert(cache.first == 255 && first->references == 6, "only durable records are freed");
    dgraft_log_cache_evict_slots(&cache, 263, 3);
    cr_assert(cache.first == 261 && first->references == 1 && second->references == 4);
    cr_assert_eq(cache.bytes, bytes_held(&cache));
    dgraft_log_cache_close(&cache);
    dgraft_buffer_release(first);
    dgraft_buffer_release(second);
}

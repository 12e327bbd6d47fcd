/* Reads stored/events.cache, which raftd has written after two puts and a deletion. */
#include "node/directory/event_cache.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

static uint8_t bytes[256];
static size_t size;
static struct event_cache_label label;
static struct dgraft_feed_ring ring = {.bytes_max = 1 << 20};

static void read_example(void)
{
    FILE *file = fopen(STORED "/events.cache", "rb");
    cr_assert_not_null(file);
    size = fread(bytes, 1, sizeof bytes, file);
    (void)fclose(file);
}

static bool read_bytes(void *context, void *to, size_t count, uint64_t offset)
{
    memcpy(to, (const uint8_t *)context + offset, count);
    return true;
}

static bool decode(size_t count)
{
    return dgraft_event_cache_decode(&(struct event_cache_source){read_bytes, bytes, count}, &label, &ring);
}

TestSuite(event_cache, .init = read_example);

Test(event_cache, keeps_its_format)
{
    cr_assert(decode(size));
    cr_assert(label.cluster == UINT64_C(0x2b238c82df33df67) && label.disk_id == UINT64_C(0xb757a3c8d586fce9));
    cr_assert(label.term == 2 && label.last == 12 && ring.floor == 0 && ring.through == 12);

    struct dgraft_feed_event event;
    struct feed_place place = dgraft_feed_ring_find(&ring, 5);
    const uint8_t *at = dgraft_feed_ring_at(&ring, place);
    cr_assert_neq(dgraft_feed_event_decode(at, feed_event_bytes(at), &event), 0);
    cr_assert(event.index == 8 && event.kind == DGRAFT_FEED_PUT && event.topic_size == 1 && event.size == 2);
    cr_assert_arr_eq(event.data, "22", 2);
    cr_assert_not_null(dgraft_feed_ring_next(&ring, &place));
    cr_assert_null(dgraft_feed_ring_next(&ring, &place));
    dgraft_feed_ring_reset(&ring, 0);
}

Test(event_cache, yields_no_event_if_it_is_cut_or_a_bit_has_flipped)
{
    for (size_t at = 0; at < size; at++) {
        cr_assert_not(decode(at), "cut at %zu", at);
        bytes[at] ^= 1;
        cr_assert_not(decode(size), "flipped at %zu", at);
        bytes[at] ^= 1;
        cr_assert(ring.count == 0 && ring.through == 0);
    }
}

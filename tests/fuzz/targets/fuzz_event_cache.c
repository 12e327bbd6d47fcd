/* Decodes any bytes as `events.cache`, with the checksum made to fit: fuzzing would never find it. */
#include "node/directory/event_cache.h"
#include "tests/fuzz/support/exact_copy.h"
#include "tests/fuzz/support/input_reader.h"

#include <xxhash.h>

static bool read_bytes(void *context, void *to, size_t count, uint64_t offset)
{
    memcpy(to, (const uint8_t *)context + offset, count);
    return true;
}

static void check_order(const struct dgraft_feed_ring *ring)
{
    dgraft_index before = 0;
    struct feed_place place = dgraft_feed_ring_find(ring, ring->floor);
    for (const uint8_t *at = dgraft_feed_ring_at(ring, place); at != NULL; at = dgraft_feed_ring_next(ring, &place)) {
        struct dgraft_feed_event event;
        require(dgraft_feed_event_decode(at, feed_event_bytes(at), &event) != 0);
        require(event.index >= before && event.index > ring->floor && event.index <= ring->through);
        before = event.index;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t *bytes = exact_copy(data, size);
    if (size >= 16) {
        dgraft_put_u64(bytes + 8, XXH3_64bits(bytes + 16, size - 16));
    }

    struct event_cache_label label;
    struct dgraft_feed_ring ring = {.bytes_max = 1 << 20};
    if (dgraft_event_cache_decode(&(struct event_cache_source){read_bytes, bytes, size}, &label, &ring)) {
        require(ring.floor <= ring.through && ring.through <= label.last);
        check_order(&ring);
    } else {
        require(ring.count == 0 && ring.through == 0);
    }
    dgraft_feed_ring_reset(&ring, 0);
    free(bytes);
    return 0;
}

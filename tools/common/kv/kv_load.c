/* Reads a store from bytes that arrive in pieces, while the old store is in use. Every length is checked against the
 * bytes that are left.
 *
 * If there is no memory for both stores, pairs of the old one are removed for each pair that is added. If the snapshot
 * is discarded after that, the node rebuilds the store from its disk (state_is_lost in dgraft/driver.h). */
#include "kv_snapshot.h"

#include "node/client/kv/kv_protocol.h"
#include "wire/posix/min_max.h"

#include <dgraft/record.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define SIZES_BYTES 8u

/* The part that is read next. */
enum part {
    PART_WRONG, /* there are too few bytes even for a header */
    PART_HEAD,
    PART_SIZES,
    PART_PAIR,
    PART_CLIENT,
    PART_NONE /* everything has arrived */
};

struct loading {
    struct kv *old;
    struct kv *kv;
    uint64_t left; /* bytes after the next part */
    uint64_t keys; /* keys that are still to come */
    uint64_t clients;
    enum part part;
    size_t part_bytes;
    uint32_t key_bytes;
    size_t held; /* bytes of a part that arrives in several pieces */
    uint8_t bytes[KV_KEY_BYTES_MAX + KV_VALUE_BYTES_MAX];
};

/* Returns false if there are not enough bytes left. */
static bool expect(struct loading *loading, enum part part, size_t size)
{
    if (size > loading->left) {
        return false;
    }
    loading->left -= size;
    loading->part = part;
    loading->part_bytes = size;
    return true;
}

static bool expect_next(struct loading *loading)
{
    if (loading->keys > 0) {
        loading->keys--;
        return expect(loading, PART_SIZES, SIZES_BYTES);
    }
    if (loading->clients > 0) {
        loading->clients--;
        return expect(loading, PART_CLIENT, KV_SNAPSHOT_CLIENT_BYTES);
    }
    return loading->left == 0 && expect(loading, PART_NONE, 0);
}

static bool take_head(struct loading *loading, const uint8_t *head)
{
    struct kv *kv = loading->kv;
    if (dgraft_get_u32(head) != KV_SNAPSHOT_MAGIC || dgraft_get_u32(head + 4) != 0) {
        return false;
    }
    kv->hash = dgraft_get_u64(head + 8);
    kv->stats = (struct kv_stats){.applied = dgraft_get_u64(head + 16),
                                  .commands = dgraft_get_u64(head + 24),
                                  .ignored = dgraft_get_u64(head + 40)};
    loading->keys = dgraft_get_u64(head + 48);
    loading->clients = dgraft_get_u64(head + 56);
    return expect_next(loading);
}

static bool take_sizes(struct loading *loading, const uint8_t *sizes)
{
    const uint32_t value_bytes = dgraft_get_u32(sizes + 4);
    loading->key_bytes = dgraft_get_u32(sizes);
    return loading->key_bytes > 0 && loading->key_bytes <= KV_KEY_BYTES_MAX && value_bytes <= KV_VALUE_BYTES_MAX &&
           expect(loading, PART_PAIR, (size_t)loading->key_bytes + value_bytes);
}

/* Removes old pairs that took at least so much memory. Returns false if no pair was left to remove. */
static bool remove_old(struct kv *old, uint64_t bytes)
{
    if (old->memory_max == 0 || kv_items_count(old->items) == 0) {
        return false;
    }
    if (!old->partial) {
        old->partial = true;
        kv_items_walk_end(old->items); /* a snapshot that is being written would keep the pairs */
    }
    for (uint64_t removed = 0; removed < bytes && kv_items_count(old->items) > 0;) {
        removed += kv_items_delete_first(old->items);
    }
    return true;
}

/* Adds a pair. The old store shrinks by twice as much as the new one grows, so the time for this does not depend on its
 * size. */
static bool add_pair(struct loading *loading, const struct kv_pair *pair)
{
    struct kv *old = loading->old;
    const uint64_t more = kv_items_memory(1, (uint64_t)pair->key_bytes + pair->value_bytes);
    if (kv_items_total_memory(old->items) + kv_items_total_memory(loading->kv->items) + more > old->memory_max) {
        (void)remove_old(old, 2 * more);
    }

    bool added = kv_items_put(loading->kv->items, pair);
    while (!added && remove_old(old, 2 * more)) {
        added = kv_items_put(loading->kv->items, pair);
    }

    if (!added) {
        errno = ENOMEM;
    }
    return added;
}

static bool take_pair(struct loading *loading, const uint8_t *bytes)
{
    const uint64_t before = kv_items_count(loading->kv->items);
    const struct kv_pair pair = {.key = bytes,
                                 .value = bytes + loading->key_bytes,
                                 .key_bytes = loading->key_bytes,
                                 .value_bytes = (uint32_t)(loading->part_bytes - loading->key_bytes)};
    if (!add_pair(loading, &pair) || kv_items_count(loading->kv->items) == before) { /* no key may occur twice */
        return false;
    }
    if (loading->old->only_digests) {
        (void)kv_items_delete_first(loading->kv->items);
    }
    return expect_next(loading);
}

static bool take(struct loading *loading, const uint8_t *bytes)
{
    switch (loading->part) {
    case PART_HEAD:
        return take_head(loading, bytes);
    case PART_SIZES:
        return take_sizes(loading, bytes);
    case PART_PAIR:
        return take_pair(loading, bytes);
    case PART_CLIENT:
        return expect_next(loading);
    case PART_WRONG:
    case PART_NONE:
        break;
    }
    return false;
}

void *kv_load_begin(void *context, uint64_t size)
{
    struct kv *old = context;
    kv_await_freed(old); /* memory_max counts only two stores */
    struct loading *loading = malloc(sizeof(*loading));
    struct kv *kv = kv_new();
    if (loading == NULL || kv == NULL) {
        free(loading);
        kv_free(kv);
        return NULL;
    }

    memset(loading, 0, offsetof(struct loading, bytes));
    loading->old = old;
    loading->kv = kv;
    loading->left = size;
    (void)expect(loading, PART_HEAD, KV_SNAPSHOT_HEAD_BYTES);
    return loading;
}

bool kv_load_piece(void *context, void *begun, const uint8_t *bytes, size_t size)
{
    struct loading *loading = begun;
    (void)context;
    while (size > 0 && loading->part_bytes > 0) {
        const size_t missing = loading->part_bytes - loading->held;
        const size_t used = dgraft_min_size(missing, size);
        const uint8_t *part = bytes;
        if (used < loading->part_bytes) { /* a part of it arrived earlier, or will arrive later */
            memcpy(loading->bytes + loading->held, bytes, used);
            loading->held += used;
            part = loading->bytes;
        }
        if (used == missing) {
            loading->held = 0;
            if (!take(loading, part)) {
                return false;
            }
        }
        bytes += used;
        size -= used;
    }
    return size == 0;
}

bool kv_load_take(void *context, void *begun)
{
    struct loading *loading = begun;
    const bool complete = loading->part == PART_NONE;
    if (complete) {
        struct kv *kv = context;
        const struct kv old = *kv;
        loading->kv->size = kv->size;
        loading->kv->feed = kv->feed;
        *kv = *loading->kv;
        kv_report_size(kv);
        kv->memory_max = old.memory_max;
        *loading->kv = old;
    }

    kv_load_drop(context, loading);
    return complete;
}

void kv_load_drop(void *context, void *begun)
{
    struct loading *loading = begun;
    kv_free_in_background(context, loading->kv);
    free(loading);
}

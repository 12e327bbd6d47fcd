/* The pairs of the store, in a tree by key and in a list by age (kv_items.h). Freeing a pair may move another one
 * (kv_heap.h), so no reference to a pair is held across that, except those that free_item corrects. */
#include "kv_items.h"

#include "kv_tree.h"
#include "wire/posix/min_max.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

/* What a pair counts against the store's bound, apart from its key and value. */
#define OVERHEAD_BYTES 80u

struct item {
    struct kv_node node;
    kv_ref prev;
    kv_ref next;     /* in the list by age; for a pair that is not in the tree, in the list of kept ones */
    uint64_t number; /* counts all pairs ever added, so it ascends in the list by age */
    uint32_t key_bytes;
    uint32_t value_bytes;
    uint8_t bytes[]; /* key, value */
};

_Static_assert(sizeof(struct item) + 8 <= OVERHEAD_BYTES, "the head and its alignment are counted");

struct list {
    kv_ref first;
    kv_ref last;
    uint64_t count;
    uint64_t bytes; /* of keys and values */
};

struct kv_items {
    struct kv_tree tree;
    struct list by_age;
    uint64_t added;
    uint64_t digest;
    /* The walk visits `kept`, and then the pairs from `next` to the one with number `last`. */
    struct list kept; /* removed before the walk reached them */
    kv_ref next;
    uint64_t last;
};

/* The end of a search. */
struct place {
    kv_ref equal;  /* the pair with the key */
    kv_ref later;  /* without one: the first pair after the key */
    kv_ref parent; /* without one: where it would be added */
    enum kv_side side;
};

static struct item *at(const struct kv_items *items, kv_ref item)
{
    return kv_heap_at(&items->tree.heap, item);
}

struct kv_items *kv_items_new(void)
{
    return calloc(1, sizeof(struct kv_items));
}

void kv_items_clear(struct kv_items *items)
{
    kv_heap_clear(&items->tree.heap);
    memset(items, 0, sizeof(*items));
}

void kv_items_free(struct kv_items *items)
{
    if (items != NULL) {
        kv_items_clear(items);
        free(items);
    }
}

uint64_t kv_items_count(const struct kv_items *items)
{
    return items->by_age.count;
}

uint64_t kv_items_bytes(const struct kv_items *items)
{
    return items->by_age.bytes;
}

uint64_t kv_items_digest(const struct kv_items *items)
{
    return items->digest;
}

/* It is computed again when the pair is removed, which saves eight bytes in each. The seed marks the end of the key. */
static uint64_t hash_of(const struct item *item)
{
    return XXH3_64bits_withSeed(item->bytes, (size_t)item->key_bytes + item->value_bytes, item->key_bytes);
}

uint64_t kv_items_memory(uint64_t pairs, uint64_t bytes)
{
    return bytes + pairs * OVERHEAD_BYTES;
}

uint64_t kv_items_kept_memory(const struct kv_items *items)
{
    return kv_items_memory(items->kept.count, items->kept.bytes);
}

uint64_t kv_items_total_memory(const struct kv_items *items)
{
    return kv_items_memory(items->by_age.count, items->by_age.bytes) + kv_items_kept_memory(items);
}

/* Makes two pairs neighbours in a list; 0 stands for its end. */
static void link_items(const struct kv_items *items, struct list *list, kv_ref prev, kv_ref next)
{
    *(prev != 0 ? &at(items, prev)->next : &list->first) = next;
    *(next != 0 ? &at(items, next)->prev : &list->last) = prev;
}

static void list_append(const struct kv_items *items, struct list *list, kv_ref item)
{
    link_items(items, list, list->last, item);
    link_items(items, list, item, 0);
    list->count++;
    list->bytes += (uint64_t)at(items, item)->key_bytes + at(items, item)->value_bytes;
}

static void list_remove(const struct kv_items *items, struct list *list, kv_ref item)
{
    const struct item *gone = at(items, item);
    link_items(items, list, gone->prev, gone->next);
    list->count--;
    list->bytes -= (uint64_t)gone->key_bytes + gone->value_bytes;
}

/* Frees a pair that is in no list, and corrects the references to the pair that takes its place. */
static void free_item(struct kv_items *items, kv_ref item)
{
    const kv_ref from = kv_heap_release(&items->tree.heap, item);
    if (from == 0) {
        return;
    }

    const struct item *moved = at(items, item);
    struct list *list = moved->node.height != 0 ? &items->by_age : &items->kept;
    link_items(items, list, moved->prev, item);
    link_items(items, list, item, moved->next);
    if (moved->node.height != 0) {
        kv_tree_moved(&items->tree, from, item);
    }
    if (items->next == from) {
        items->next = item;
    }
}

/* Compares keys by their bytes. A key comes before the longer ones that begin with it. */
static int compare_keys(const uint8_t *a, uint32_t a_bytes, const uint8_t *b, uint32_t b_bytes)
{
    const int order = memcmp(a, b, dgraft_min32(a_bytes, b_bytes));
    return order != 0 ? order : (a_bytes > b_bytes) - (a_bytes < b_bytes);
}

static struct place search(const struct kv_items *items, const uint8_t *key, uint32_t key_bytes)
{
    struct place place = {.equal = items->tree.root};
    while (place.equal != 0) {
        const struct item *item = at(items, place.equal);
        const int order = compare_keys(key, key_bytes, item->bytes, item->key_bytes);
        if (order == 0) {
            break;
        }
        if (order < 0) {
            place.later = place.equal;
        }
        place.parent = place.equal;
        place.side = order < 0 ? KV_LEFT : KV_RIGHT;
        place.equal = item->node.children[place.side];
    }
    return place;
}

/* Returns false if `item` is 0. */
static bool view(const struct kv_items *items, kv_ref item, struct kv_pair *out)
{
    if (item == 0) {
        return false;
    }
    const struct item *pair = at(items, item);
    *out = (struct kv_pair){.key = pair->bytes,
                            .value = pair->bytes + pair->key_bytes,
                            .key_bytes = pair->key_bytes,
                            .value_bytes = pair->value_bytes};
    return true;
}

bool kv_items_find(const struct kv_items *items, const uint8_t *key, uint32_t key_bytes, struct kv_pair *out)
{
    return view(items, search(items, key, key_bytes).equal, out);
}

bool kv_items_from(const struct kv_items *items, const uint8_t *key, uint32_t key_bytes, struct kv_pair *out)
{
    const struct place place = search(items, key, key_bytes);
    return view(items, place.equal != 0 ? place.equal : place.later, out);
}

bool kv_items_next(const struct kv_items *items, struct kv_pair *pair)
{
    const struct place place = search(items, pair->key, pair->key_bytes);
    kv_ref next = place.later;
    kv_ref below = place.equal != 0 ? at(items, place.equal)->node.children[KV_RIGHT] : 0;
    for (; below != 0; below = at(items, below)->node.children[KV_LEFT]) {
        next = below;
    }
    return view(items, next, pair);
}

/* Moves the walk to its next pair. */
static void step(struct kv_items *items)
{
    const kv_ref next = items->next != 0 ? at(items, items->next)->next : 0;
    items->next = next != 0 && at(items, next)->number <= items->last ? next : 0;
}

/* Returns whether the walk has yet to visit a pair. */
static bool is_awaited(const struct kv_items *items, kv_ref item)
{
    const uint64_t number = at(items, item)->number;
    return items->next != 0 && number >= at(items, items->next)->number && number <= items->last;
}

/* Handles the removal of a pair from the tree. */
static void take_out(struct kv_items *items, kv_ref item)
{
    const bool awaited = is_awaited(items, item);
    if (item == items->next) {
        step(items);
    }
    list_remove(items, &items->by_age, item);
    if (awaited) {
        list_append(items, &items->kept, item);
    } else {
        free_item(items, item);
    }
}

/* Copies a pair into a block, which becomes the newest in the list by age. */
static void fill(struct kv_items *items, kv_ref block, const struct kv_pair *pair)
{
    struct item *item = at(items, block);
    item->number = ++items->added;
    item->key_bytes = pair->key_bytes;
    item->value_bytes = pair->value_bytes;
    memcpy(item->bytes, pair->key, pair->key_bytes);
    if (pair->value_bytes > 0) {
        memcpy(item->bytes + pair->key_bytes, pair->value, pair->value_bytes);
    }
    list_append(items, &items->by_age, block);
    items->digest += hash_of(item);
}

bool kv_items_put(struct kv_items *items, const struct kv_pair *pair)
{
    const size_t size = sizeof(struct item) + pair->key_bytes + pair->value_bytes;
    const struct place place = search(items, pair->key, pair->key_bytes);
    const kv_ref old = place.equal;
    if (old != 0 && kv_heap_fits(old, size) && !is_awaited(items, old)) {
        items->digest -= hash_of(at(items, old));
        list_remove(items, &items->by_age, old);
        fill(items, old, pair);
        return true;
    }

    const kv_ref item = kv_heap_allocate(&items->tree.heap, size);
    if (item == 0) {
        return false;
    }

    fill(items, item, pair);
    if (old == 0) {
        kv_tree_insert(&items->tree, item, place.parent, place.side);
        return true;
    }

    items->digest -= hash_of(at(items, old));
    at(items, item)->node = at(items, old)->node;
    at(items, old)->node.height = 0;
    kv_tree_moved(&items->tree, old, item);
    take_out(items, old);
    return true;
}

bool kv_items_delete(struct kv_items *items, const uint8_t *key, uint32_t key_bytes)
{
    const kv_ref item = search(items, key, key_bytes).equal;
    if (item != 0) {
        items->digest -= hash_of(at(items, item));
        kv_tree_remove(&items->tree, item);
        take_out(items, item);
    }
    return item != 0;
}

uint64_t kv_items_delete_first(struct kv_items *items)
{
    const kv_ref item = items->by_age.first;
    const uint64_t bytes = (uint64_t)at(items, item)->key_bytes + at(items, item)->value_bytes;
    kv_tree_remove(&items->tree, item);
    take_out(items, item);
    return kv_items_memory(1, bytes);
}

void kv_items_walk_begin(struct kv_items *items)
{
    assert(items->next == 0 && items->kept.count == 0);
    items->next = items->by_age.first;
    items->last = items->added;
}

bool kv_items_walk_at(const struct kv_items *items, struct kv_pair *out)
{
    return view(items, items->kept.last != 0 ? items->kept.last : items->next, out);
}

void kv_items_walk_on(struct kv_items *items)
{
    const kv_ref kept = items->kept.last;
    if (kept == 0) {
        step(items);
        return;
    }
    list_remove(items, &items->kept, kept);
    free_item(items, kept);
}

void kv_items_walk_end(struct kv_items *items)
{
    while (items->kept.count > 0) {
        kv_items_walk_on(items);
    }
    items->next = 0;
}

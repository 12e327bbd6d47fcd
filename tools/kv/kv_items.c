/* The pairs of the store, in a tree by key and in a list by age (kv_items.h). */
#include "kv_items.h"

#include <assert.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

struct item {
    struct item *prev;
    struct item *next; /* the pair that was added next; for pairs that are kept for the walk, the one kept before */
    uint64_t number;   /* counts all pairs ever added, so it ascends along `next` */
    uint32_t key_bytes;
    uint32_t value_bytes;
    uint8_t bytes[]; /* key, value */
};

struct kv_items {
    void *tree;         /* of the C library's tsearch, by key: it is balanced, and never grows all at once */
    struct item *first; /* the one added first */
    uint64_t count;
    uint64_t bytes;
    uint64_t added;
    /* The walk visits `kept`, and then the pairs from `next` to the one with number `last`. */
    struct item *next;
    struct item *kept; /* removed before the walk reached them */
    uint64_t last;
};

struct kv_items *kv_items_new(void)
{
    return calloc(1, sizeof(struct kv_items));
}

static void free_list(struct item *item)
{
    while (item != NULL) {
        struct item *next = item->next;
        free(item);
        item = next;
    }
}

static void keep_item(void *item)
{
    (void)item; /* the list frees it */
}

void kv_items_free(struct kv_items *items)
{
    if (items == NULL) {
        return;
    }
    tdestroy(items->tree, keep_item);
    /* Free the newest first, so that the heap shrinks in small steps: other threads wait during each one. */
    while (items->first != NULL) {
        struct item *newest = items->first->prev;
        DL_DELETE(items->first, newest);
        free(newest);
    }
    free_list(items->kept);
    free(items);
}

uint64_t kv_items_count(const struct kv_items *items)
{
    return items->count;
}

uint64_t kv_items_bytes(const struct kv_items *items)
{
    return items->bytes;
}

uint64_t kv_items_memory(uint64_t pairs, uint64_t bytes)
{
    const uint64_t node = 32; /* size of a tree node in glibc */
    const uint64_t heap = 16; /* what malloc adds to an item and loses by rounding */
    return bytes + pairs * (sizeof(struct item) + node + heap);
}

/* Compares keys by their bytes. A key comes before the longer ones that begin with it. */
static int compare_keys(const uint8_t *a, uint32_t a_bytes, const uint8_t *b, uint32_t b_bytes)
{
    const int order = memcmp(a, b, a_bytes < b_bytes ? a_bytes : b_bytes);
    return order != 0 ? order : (a_bytes > b_bytes) - (a_bytes < b_bytes);
}

static int compare_items(const void *a, const void *b)
{
    const struct item *left = a;
    const struct item *right = b;
    return compare_keys(left->bytes, left->key_bytes, right->bytes, right->key_bytes);
}

/* A search in the order of keys. The path down the tree passes the pair that is there, or the next one. */
struct place {
    const uint8_t *key;
    uint32_t key_bytes;
    bool behind;               /* skip the pair with this key */
    const struct item **found; /* the last pair on the path that is not before this place */
};

static int compare_place(const void *a, const void *b)
{
    const struct place *place = a;
    const struct item *item = b;
    int order = compare_keys(place->key, place->key_bytes, item->bytes, item->key_bytes);
    if (order == 0 && place->behind) {
        order = 1;
    }
    if (order <= 0) {
        *place->found = item;
    }
    return order;
}

static void view(const struct item *item, struct kv_pair *out)
{
    *out = (struct kv_pair){.key = item->bytes,
                            .value = item->bytes + item->key_bytes,
                            .key_bytes = item->key_bytes,
                            .value_bytes = item->value_bytes};
}

bool kv_items_find(const struct kv_items *items, const uint8_t *key, uint32_t key_bytes, struct kv_pair *out)
{
    const struct item *item = NULL;
    const struct place place = {.key = key, .key_bytes = key_bytes, .found = &item};
    if (tfind(&place, &items->tree, compare_place) == NULL || item == NULL) {
        return false;
    }
    view(item, out);
    return true;
}

static bool view_place(const struct kv_items *items, struct place place, struct kv_pair *out)
{
    const struct item *item = NULL;
    place.found = &item;
    (void)tfind(&place, &items->tree, compare_place);
    if (item != NULL) {
        view(item, out);
    }
    return item != NULL;
}

bool kv_items_from(const struct kv_items *items, const uint8_t *key, uint32_t key_bytes, struct kv_pair *out)
{
    return view_place(items, (struct place){.key = key, .key_bytes = key_bytes}, out);
}

bool kv_items_next(const struct kv_items *items, struct kv_pair *pair)
{
    return view_place(items, (struct place){.key = pair->key, .key_bytes = pair->key_bytes, .behind = true}, pair);
}

/* Moves the walk to its next pair. */
static void step(struct kv_items *items)
{
    struct item *next = items->next != NULL ? items->next->next : NULL;
    items->next = next != NULL && next->number <= items->last ? next : NULL;
}

/* Handles the removal of a pair from the tree. */
static void take_out(struct kv_items *items, struct item *item)
{
    const bool awaited = items->next != NULL && item->number >= items->next->number && item->number <= items->last;
    if (item == items->next) {
        step(items);
    }
    DL_DELETE(items->first, item);
    items->count--;
    items->bytes -= (uint64_t)item->key_bytes + item->value_bytes;
    if (awaited) {
        item->next = items->kept;
        items->kept = item;
    } else {
        free(item);
    }
}

bool kv_items_put(struct kv_items *items, const struct kv_pair *pair)
{
    struct item *item = malloc(sizeof(*item) + pair->key_bytes + pair->value_bytes);
    if (item == NULL) {
        return false;
    }
    *item = (struct item){.number = items->added + 1, .key_bytes = pair->key_bytes, .value_bytes = pair->value_bytes};
    memcpy(item->bytes, pair->key, pair->key_bytes);
    if (pair->value_bytes > 0) {
        memcpy(item->bytes + pair->key_bytes, pair->value, pair->value_bytes);
    }
    struct item **node = tsearch(item, &items->tree, compare_items);
    if (node == NULL) {
        free(item);
        return false;
    }
    struct item *old = *node;
    *node = item;
    if (old != item) {
        take_out(items, old);
    }
    DL_APPEND(items->first, item);
    items->added++;
    items->count++;
    items->bytes += (uint64_t)item->key_bytes + item->value_bytes;
    return true;
}

void kv_items_delete(struct kv_items *items, const uint8_t *key, uint32_t key_bytes)
{
    const struct item *found = NULL;
    const struct place place = {.key = key, .key_bytes = key_bytes, .found = &found};
    struct item **node = tfind(&place, &items->tree, compare_place);
    if (node != NULL) {
        struct item *item = *node;
        (void)tdelete(item, &items->tree, compare_items);
        take_out(items, item);
    }
}

uint64_t kv_items_delete_first(struct kv_items *items)
{
    struct item *item = items->first;
    const uint64_t bytes = (uint64_t)item->key_bytes + item->value_bytes;
    (void)tdelete(item, &items->tree, compare_items);
    take_out(items, item);
    return kv_items_memory(1, bytes);
}

void kv_items_walk_begin(struct kv_items *items)
{
    assert(items->next == NULL && items->kept == NULL);
    items->next = items->first;
    items->last = items->added;
}

bool kv_items_walk_at(const struct kv_items *items, struct kv_pair *out)
{
    const struct item *item = items->kept != NULL ? items->kept : items->next;
    if (item != NULL) {
        view(item, out);
    }
    return item != NULL;
}

void kv_items_walk_on(struct kv_items *items)
{
    struct item *kept = items->kept;
    if (kept == NULL) {
        step(items);
        return;
    }
    items->kept = kept->next;
    free(kept);
}

void kv_items_walk_end(struct kv_items *items)
{
    free_list(items->kept);
    items->kept = NULL;
    items->next = NULL;
}

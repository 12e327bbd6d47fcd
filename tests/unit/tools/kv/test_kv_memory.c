/* Pairs of many sizes stay intact while the heap moves them, and the store's memory follows what it counts. */
#include "tools/common/kv/kv_items.h"
#include "tools/common/kv/kv_tree.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define KEYS 600u
#define MIB  (UINT64_C(1024) * 1024)

static struct kv_items *items;
static uint32_t dice = 1;
static uint8_t value[MIB];

static void open_items(void)
{
    items = kv_items_new();
    cr_assert_not_null(items);
    for (size_t i = 0; i < sizeof value; i++) {
        value[i] = (uint8_t)(i % 251);
    }
}

static void close_items(void)
{
    kv_items_free(items);
}

TestSuite(kv_memory, .init = open_items, .fini = close_items);

static uint32_t draw(uint32_t below)
{
    dice = dice * 1664525u + 1013904223u;
    return (dice >> 8) % below;
}

/* Keys are in the order of their numbers. Size 0 deletes. A value's bytes depend on its key. */
static void set(uint32_t number, uint32_t size)
{
    const uint8_t key[3] = {(uint8_t)(number >> 16), (uint8_t)(number >> 8), (uint8_t)number};
    const struct kv_pair pair = {.key = key, .key_bytes = 3, .value = value + number % 251, .value_bytes = size};
    if (size == 0) {
        kv_items_delete(items, key, 3);
    } else if (!kv_items_put(items, &pair)) {
        cr_assert_fail("no memory");
    }
}

/* Checks a pair against the oracle, and removes it there. Returns its number. */
static uint32_t tick_off(uint32_t sizes[KEYS], const struct kv_pair *pair)
{
    const uint32_t number = (uint32_t)pair->key[1] << 8 | pair->key[2];
    if (number >= KEYS || sizes[number] != pair->value_bytes ||
        memcmp(pair->value, value + number % 251, pair->value_bytes) != 0) {
        cr_assert_fail("key %u is wrong, or comes twice", number);
    }
    sizes[number] = 0;
    return number;
}

static void change_any(uint32_t sizes[KEYS])
{
    static const uint32_t choices[] = {0, 0, 1, 2, 20, 600, 610, 9000};
    const uint32_t number = draw(KEYS);
    sizes[number] = choices[draw(8)];
    set(number, sizes[number]);
}

Test(kv_memory, pairs_survive_being_moved)
{
    static const uint32_t none[KEYS];
    static uint32_t sizes[KEYS];
    static uint32_t expected[KEYS];
    struct kv_pair pair;
    for (int round = 0; round < 60; round++) {
        memcpy(expected, sizes, sizeof sizes);
        for (kv_items_walk_begin(items); kv_items_walk_at(items, &pair);) {
            (void)tick_off(expected, &pair);
            kv_items_walk_on(items);
            change_any(sizes);
            change_any(sizes);
        }
        kv_items_walk_end(items);
        cr_assert_arr_eq(expected, none, sizeof none, "the walk missed a pair");
        change_any(sizes);
        memcpy(expected, sizes, sizeof sizes);
        uint32_t least = 0;
        for (bool more = kv_items_from(items, value, 0, &pair); more; more = kv_items_next(items, &pair)) {
            const uint32_t number = tick_off(expected, &pair);
            cr_assert_geq(number, least);
            least = number;
        }
        cr_assert_arr_eq(expected, none, sizeof none, "the tree lost a pair");
    }
    cr_assert_gt(kv_items_count(items), KEYS / 2);
}

static uint64_t mapped_bytes(void)
{
    char line[200] = "";
    FILE *file = fopen("/proc/self/statm", "r");
    cr_assert(file != NULL && fgets(line, sizeof line, file) != NULL);
    (void)fclose(file);
    return strtoull(line, NULL, 10) * (uint64_t)sysconf(_SC_PAGESIZE);
}

/* Each round deletes three of four pairs, and fills the room with larger ones, which fit into none of the gaps. */
Test(kv_memory, follows_the_count_after_deletes)
{
    const uint64_t bound = 32 * MIB;
    const uint64_t before = mapped_bytes();
    uint32_t next = 0;
    for (uint32_t size = 1; size < MIB; size = 5 * size + 300) {
        const uint32_t first = next;
        while (kv_items_total_memory(items) + size < bound) {
            set(next++, size);
        }
        cr_assert_lt(mapped_bytes() - before, bound + bound / 8, "with values of %u bytes", size);
        for (uint32_t number = first; number < next; number++) {
            if (number % 4 != 0) {
                set(number, 0);
            }
        }
    }
    while (kv_items_count(items) > 0) {
        (void)kv_items_delete_first(items);
    }
    cr_assert_lt(mapped_bytes(), before + 2 * MIB);
}

Test(kv_memory, blocks_are_at_most_a_thirty_second_larger_than_asked)
{
    static struct kv_heap heap;
    for (size_t size = 1; size <= KV_HEAP_BLOCK_BYTES_MAX; size += 1 + size / 97) {
        const size_t used = heap.arrays[kv_ref_class(kv_heap_allocate(&heap, size))].used;
        cr_assert(used >= size && used <= size + size / 32 + 7 && used % 8 == 0, "%zu for %zu", used, size);
        kv_heap_clear(&heap);
    }
    cr_assert_eq(kv_ref_class(kv_heap_allocate(&heap, KV_HEAP_BLOCK_BYTES_MAX)), KV_HEAP_CLASSES - 1);
    cr_assert_eq(kv_heap_allocate(&heap, KV_HEAP_BLOCK_BYTES_MAX + 1), 0u);
    kv_heap_clear(&heap);
}

static struct kv_tree tree;

static const struct kv_node *node_at(kv_ref node)
{
    static const struct kv_node none;
    return node != 0 ? kv_heap_at(&tree.heap, node) : &none;
}

Test(kv_memory, the_tree_stays_balanced)
{
    static kv_ref nodes[KEYS];
    for (int round = 0; round < 20000; round++) {
        kv_ref *node = &nodes[draw(KEYS)];
        *node = *node != 0 ? *node : kv_heap_allocate(&tree.heap, sizeof(struct kv_node));
        kv_ref parent = 0;
        enum kv_side side = KV_LEFT;
        for (kv_ref below = tree.root; below != 0; below = node_at(below)->children[side]) {
            parent = below;
            side = draw(4) == 0 ? KV_LEFT : KV_RIGHT;
        }
        if (node_at(*node)->height != 0) {
            kv_tree_remove(&tree, *node);
        } else {
            kv_tree_insert(&tree, *node, parent, side);
        }
        for (uint32_t i = 0; i < KEYS && round % 50 == 0; i++) {
            const struct kv_node *any = node_at(nodes[i]);
            const uint64_t left = node_at(any->children[KV_LEFT])->height;
            const uint64_t right = node_at(any->children[KV_RIGHT])->height;
            if (any->height != 0 &&
                (any->height != 1 + (left > right ? left : right) || left > right + 1 || right > left + 1)) {
                cr_assert_fail("round %d", round);
            }
        }
    }
    cr_assert_gt(node_at(tree.root)->height, 7u);
    kv_heap_clear(&tree.heap);
}

/* The keys of the store, and a walk over them while they change. */
#include "tools/common/kv/kv_items.h"

#include <criterion/criterion.h>
#include <string.h>

#define KEYS 24

/* The oracle: an array that is copied when a walk begins. 0: the key is not there. */
struct slow {
    uint32_t values[KEYS];
};

static struct kv_items *items;
static struct slow now;
static uint32_t dice;

static void open_items(void)
{
    items = kv_items_new();
    memset(&now, 0, sizeof now);
    dice = 1;
    cr_assert_not_null(items);
}

static void close_items(void)
{
    kv_items_free(items);
}

TestSuite(kv_items, .init = open_items, .fini = close_items);

static uint32_t draw(uint32_t below)
{
    dice = dice * 1664525u + 1013904223u;
    return (dice >> 8) % below;
}

static void change(uint8_t key, uint32_t value)
{
    const struct kv_pair pair = {.key = &key, .key_bytes = 1, .value = (const uint8_t *)&value, .value_bytes = 4};
    now.values[key] = value;
    if (value == 0) {
        kv_items_delete(items, &key, 1);
    } else {
        cr_assert(kv_items_put(items, &pair));
    }
}

static void change_any(void)
{
    change((uint8_t)draw(KEYS), draw(3) == 0 ? 0 : 1 + draw(1000));
}

/* Notes a pair that the walk came to; each may come once. */
static void note(struct slow *walked, const struct kv_pair *pair)
{
    uint32_t value = 0;
    cr_assert(pair->key_bytes == 1 && pair->value_bytes == 4 && pair->key[0] < KEYS);
    memcpy(&value, pair->value, sizeof value);
    cr_assert_eq(walked->values[pair->key[0]], 0u, "key %u comes twice", pair->key[0]);
    walked->values[pair->key[0]] = value;
}

static void expect_now(void)
{
    uint64_t count = 0;
    for (uint8_t key = 0; key < KEYS; key++) {
        struct kv_pair pair;
        const bool there = kv_items_find(items, &key, 1, &pair);
        cr_assert_eq(there, now.values[key] != 0);
        cr_assert(!there || memcmp(pair.value, &now.values[key], 4) == 0);
        count += there ? 1 : 0;
    }
    cr_assert_eq(kv_items_count(items), count);
    cr_assert_eq(kv_items_bytes(items), 5 * count);
}

Test(kv_items, walked_are_those_of_the_beginning_whatever_changes_meanwhile)
{
    for (uint32_t walk = 0; walk < 3000; walk++) {
        const uint32_t changes = draw(6); /* between two steps, at most */
        struct slow walked = {{0}};
        struct kv_pair pair;
        kv_items_walk_begin(items);
        const struct slow then = now;
        while (kv_items_walk_at(items, &pair)) {
            note(&walked, &pair);
            kv_items_walk_on(items);
            for (uint32_t n = draw(changes + 1); n > 0; n--) {
                change_any();
            }
        }
        cr_assert_arr_eq(walked.values, then.values, sizeof then.values, "walk %u", walk);
        expect_now();
        change_any();
    }
}

Test(kv_items, may_be_walked_again_after_a_walk_that_was_given_up)
{
    struct slow walked = {{0}};
    struct kv_pair pair;
    for (uint8_t key = 0; key < KEYS; key++) {
        change(key, key + 1u);
    }
    kv_items_walk_begin(items);
    kv_items_walk_on(items);
    for (uint8_t key = 0; key < KEYS; key += 2) {
        change(key, 0);
    }
    kv_items_walk_end(items);
    kv_items_walk_end(items);
    for (kv_items_walk_begin(items); kv_items_walk_at(items, &pair); kv_items_walk_on(items)) {
        note(&walked, &pair);
    }
    cr_assert_arr_eq(walked.values, now.values, sizeof now.values);
    kv_items_walk_begin(items); /* and closed in the middle of one, with something kept aside */
    change(1, 0);
}

Test(kv_items, that_are_none_are_walked_at_once)
{
    struct kv_pair pair;
    kv_items_walk_begin(items);
    change(1, 1); /* too late */
    cr_assert_not(kv_items_walk_at(items, &pair));
    kv_items_walk_end(items);
}

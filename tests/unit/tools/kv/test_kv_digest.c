/* The digest of the store depends on its keys and values, and on nothing else. */
#include "tools/common/kv/kv_items.h"

#include <criterion/criterion.h>
#include <string.h>

static void put(struct kv_items *items, const char *key, const char *value)
{
    cr_assert(kv_items_put(items, &(struct kv_pair){(const uint8_t *)key, (const uint8_t *)value, (uint32_t)strlen(key),
                                                    (uint32_t)strlen(value)}));
}

static uint64_t digest_of(const char *key, const char *value)
{
    struct kv_items *items = kv_items_new();
    put(items, key, value);
    const uint64_t digest = kv_items_digest(items);
    kv_items_free(items);
    return digest;
}

Test(kv_digest, tells_pairs_apart_and_never_changes)
{
    cr_assert_neq(digest_of("ab", "c"), digest_of("a", "bc"));
    cr_assert_neq(digest_of("a", "b") + digest_of("c", "d"), digest_of("a", "d") + digest_of("c", "b"));
    cr_assert_eq(digest_of("key", "value"), UINT64_C(0x93a3f19a0e76fe75));
}

/* Values are replaced in place, in other blocks, and while a walk keeps the old ones. */
Test(kv_digest, is_that_of_the_present_pairs_after_any_changes)
{
    static const char text[] = "a text whose ends are values of many different sizes, so that they need other blocks";
    const char *values[16] = {NULL};
    struct kv_items *items = kv_items_new();
    uint32_t random = 1;
    for (unsigned step = 0; step < 2000; step++) {
        random = random * 1664525 + 1013904223;
        const char key[2] = {(char)('a' + (random >> 28))};
        values[random >> 28] = (random >> 8) % 4 != 0 ? text + (random >> 12) % sizeof text : NULL;
        if (values[random >> 28] != NULL) {
            put(items, key, values[random >> 28]);
        } else {
            kv_items_delete(items, (const uint8_t *)key, 1);
        }
        if (step % 50 == 0) {
            kv_items_walk_end(items);
            kv_items_walk_begin(items);
        }
        uint64_t expected = 0;
        for (unsigned i = 0; i < 16 && step % 20 == 0; i++) {
            expected += values[i] != NULL ? digest_of((const char[2]){(char)('a' + i)}, values[i]) : 0;
        }
        cr_assert(step % 20 != 0 || kv_items_digest(items) == expected);
    }
    kv_items_clear(items);
    cr_assert_eq(kv_items_digest(items), 0);
    kv_items_free(items);
}

Test(kv_digest, stays_while_pairs_make_room_for_a_snapshot)
{
    struct kv_items *items = kv_items_new();
    put(items, "key", "value");
    (void)kv_items_delete_first(items);
    cr_assert_eq(kv_items_digest(items), digest_of("key", "value"));
    kv_items_free(items);
}

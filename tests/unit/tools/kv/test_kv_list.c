/* Pages of keys: in order, each key once, of bounded size; and what a client makes of any bytes. */
#include "tests/unit/tools/kv_bytes.h"
#include "tools/common/kv/kv_list.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#define KEYS        2000u
#define LETTERS     3u /* 0, 'a' and 0xff: many keys begin alike */
#define LETTERS_MAX 12u

static struct kv *kv;
static uint8_t *page;
static uint8_t *command;
static uint64_t applied;
static uint32_t dice;

static void open_kv(void)
{
    kv = kv_new();
    page = malloc(KV_LIST_BYTES_MAX); /* no more, so that a sanitizer sees a longer one */
    command = malloc(8 + KV_KEY_BYTES_MAX + KV_VALUE_BYTES_MAX);
    cr_assert(kv != NULL && page != NULL && command != NULL);
    applied = 0;
    dice = 7;
}

static void close_kv(void)
{
    kv_free(kv);
    free(page);
    free(command);
}

TestSuite(kv_list, .init = open_kv, .fini = close_kv);

static void change(uint16_t tag, const void *key, uint32_t key_bytes, const void *value, uint32_t value_bytes)
{
    const size_t size = kv_bytes_request(command, key, key_bytes, value, value_bytes);
    const struct dgraft_applied entry = {
        .position = {++applied, 1}, .tag = tag, .payload = command, .payload_bytes = (uint32_t)size, .session = 1};
    kv_apply(kv, &entry, 1);
}

/* Where a listing stands. */
struct place {
    uint8_t from[KV_KEY_BYTES_MAX + 1];
    uint32_t from_bytes;
    bool more;
    uint32_t keys;
};

typedef void visit(const struct kv_pair *pair);

static void next_page(struct place *place, uint32_t kind, const char *prefix, uint32_t prefix_bytes, visit *visitor)
{
    const struct kv_command asked = {.key = (const uint8_t *)prefix,
                                     .key_bytes = prefix_bytes,
                                     .value = place->from,
                                     .value_bytes = place->from_bytes};
    const size_t size = kv_list_write(kv, kind, &asked, page, SIZE_MAX);
    struct kv_list_reader reader;
    struct kv_pair pair = {.key_bytes = 0};
    uint32_t keys = 0;
    cr_assert_leq(size, KV_LIST_BYTES_MAX);
    cr_assert(dgraft_client_list_read_begin(&reader, kind, page, size, &place->more));
    while (dgraft_client_list_read_next(&reader, &pair)) {
        const size_t shorter = pair.key_bytes < place->from_bytes ? pair.key_bytes : place->from_bytes;
        const int order = memcmp(pair.key, place->from, shorter);
        cr_assert(order > 0 || (order == 0 && pair.key_bytes >= place->from_bytes), "not in order");
        cr_assert(pair.key_bytes >= prefix_bytes && memcmp(pair.key, prefix, prefix_bytes) == 0);
        memcpy(place->from, pair.key, pair.key_bytes);
        place->from[pair.key_bytes] = 0;
        place->from_bytes = pair.key_bytes + 1;
        keys++;
        if (visitor != NULL) {
            visitor(&pair);
        }
    }
    cr_assert_eq(reader.left, 0);
    cr_assert_leq(keys, KV_LIST_KEYS_MAX);
    place->keys += keys;
}

static uint32_t count(uint32_t kind, const char *prefix, uint32_t prefix_bytes, visit *visitor)
{
    static struct place place;
    place = (struct place){.more = true};
    while (place.more) {
        next_page(&place, kind, prefix, prefix_bytes, visitor);
    }
    return place.keys;
}

static uint32_t draw(uint32_t below)
{
    dice = dice * 1664525u + 1013904223u;
    return (dice >> 8) % below;
}

static uint32_t draw_key(uint8_t key[LETTERS_MAX])
{
    static const uint8_t letters[LETTERS] = {0, 'a', 0xff};
    const uint32_t size = 1 + draw(LETTERS_MAX);
    for (uint32_t i = 0; i < size; i++) {
        key[i] = letters[draw(LETTERS)];
    }
    return size;
}

Test(kv_list, has_each_key_once_in_order_whatever_bytes_it_has)
{
    static uint8_t keys[KEYS][LETTERS_MAX];
    static uint32_t sizes[KEYS];
    struct kv_stats stats;
    uint32_t beginning = 0;
    for (uint32_t i = 0; i < KEYS; i++) {
        sizes[i] = draw_key(keys[i]);
        change(KV_PUT, keys[i], sizes[i], "x", 1);
    }
    for (uint32_t i = 0; i < KEYS; i += 3) {
        change(KV_DELETE, keys[i], sizes[i], NULL, 0);
    }
    kv_stats(kv, &stats);
    cr_assert_gt(stats.keys, KV_LIST_KEYS_MAX);
    cr_assert_eq(count(KV_LIST, "", 0, NULL), stats.keys);
    for (uint32_t i = 0; i < KEYS; i++) { /* now the same with a prefix, counted the slow way */
        const uint8_t *value;
        uint32_t value_bytes;
        bool first =
            sizes[i] >= 2 && memcmp(keys[i], "\0\xff", 2) == 0 && kv_find(kv, keys[i], sizes[i], &value, &value_bytes);
        for (uint32_t k = 0; k < i && first; k++) {
            first = sizes[k] != sizes[i] || memcmp(keys[k], keys[i], sizes[i]) != 0;
        }
        beginning += first ? 1 : 0;
    }
    cr_assert_gt(beginning, 0);
    cr_assert_eq(count(KV_LIST, "\0\xff", 2, NULL), beginning);
    cr_assert_eq(count(KV_LIST, "b", 1, NULL), 0);
}

Test(kv_list, of_an_empty_store_is_one_empty_page)
{
    struct place place = {.more = true};
    next_page(&place, KV_LIST_VALUES, "", 0, NULL);
    cr_assert_not(place.more);
    cr_assert_eq(place.keys, 0);
}

/* Keys that stay are listed once, while others come and go, and while all values change. */
Test(kv_list, goes_on_where_it_was_while_keys_change)
{
    static struct place place;
    place = (struct place){.more = true};
    for (uint32_t i = 0; i < KEYS; i++) {
        char key[16];
        change(KV_PUT, key, (uint32_t)snprintf(key, sizeof key, "stays%05u", i), "1", 1);
    }
    uint32_t pages = 0;
    for (; place.more; pages++) {
        next_page(&place, KV_LIST, "stays", 5, NULL);
        for (uint32_t i = 0; i < KEYS; i++) {
            char key[16];
            change(KV_PUT, key, (uint32_t)snprintf(key, sizeof key, "stays%05u", i), "22", 2);
        }
        change(pages % 2 == 0 ? KV_PUT : KV_DELETE, "other", 5, "", 0);
    }
    cr_assert_eq(place.keys, KEYS);
    cr_assert_eq(pages, (KEYS + KV_LIST_KEYS_MAX - 1) / KV_LIST_KEYS_MAX);
}

static void expect_large(const struct kv_pair *pair)
{
    cr_assert(pair->value_bytes == KV_VALUE_BYTES_MAX || pair->value_bytes == 0);
    cr_assert(pair->value_bytes == 0 || (pair->value[0] == 'v' && pair->value[KV_VALUE_BYTES_MAX - 1] == 'v'));
}

Test(kv_list, has_the_longest_keys_and_values)
{
    uint8_t key[KV_KEY_BYTES_MAX];
    uint8_t *value = malloc(KV_VALUE_BYTES_MAX);
    memset(key, 0xff, sizeof key);
    memset(value, 'v', KV_VALUE_BYTES_MAX);
    for (uint8_t i = 0; i < 3; i++) {
        key[KV_KEY_BYTES_MAX - 1] = i;
        change(KV_PUT, key, sizeof key, value, KV_VALUE_BYTES_MAX);
        change(KV_PUT, &i, 1, "", 0);
    }
    free(value);
    cr_assert_eq(count(KV_LIST_VALUES, "", 0, expect_large), 6);
    cr_assert_eq(count(KV_LIST, "\xff", 1, NULL), 3);
}

Test(kv_list, a_page_of_any_bytes_is_read_to_its_end_at_most)
{
    const uint32_t kinds[2] = {KV_LIST, KV_LIST_VALUES};
    change(KV_PUT, "ab", 2, "value", 5);
    change(KV_PUT, "cd", 2, "", 0);
    for (uint32_t round = 0; round < 20000; round++) {
        const struct kv_command asked = {.key = (const uint8_t *)"", .value = (const uint8_t *)""};
        const uint32_t kind = kinds[round % 2];
        const size_t whole = kv_list_write(kv, kind, &asked, page, SIZE_MAX);
        const size_t size = draw((uint32_t)whole + 1);
        uint8_t *cut = malloc(size == 0 ? 1 : size);
        struct kv_list_reader reader;
        struct kv_pair pair;
        bool more;
        memcpy(cut, page, size);
        if (size > 0) {
            cut[draw((uint32_t)size)] = (uint8_t)draw(256);
        }
        if (dgraft_client_list_read_begin(&reader, kind, cut, size, &more)) {
            while (dgraft_client_list_read_next(&reader, &pair)) {
                cr_assert(pair.key >= cut && pair.key + pair.key_bytes <= cut + size);
                cr_assert(pair.value == NULL || pair.value + pair.value_bytes <= cut + size);
            }
        }
        free(cut);
    }
}

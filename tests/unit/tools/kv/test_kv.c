#include "tests/unit/tools/kv_bytes.h"
#include "tools/common/kv/kv_command.h"
#include "tools/common/kv/kv_store.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#define TAG_PUT    1
#define TAG_DELETE 3

static struct kv *kv;
static uint64_t next_index;

static void open_kv(void)
{
    kv = kv_new();
    next_index = 1;
    cr_assert_not_null(kv);
}

static void close_kv(void)
{
    kv_free(kv);
}

TestSuite(kv, .init = open_kv, .fini = close_kv);

static void apply_to(struct kv *store, uint64_t index, uint16_t tag, const void *payload, size_t size)
{
    struct dgraft_applied entry = {
        .position = {index, 1}, .tag = tag, .payload = payload, .payload_bytes = (uint32_t)size, .session = 1};
    struct dgraft_state_machine machine = kv_machine(store);
    machine.apply(machine.context, &entry, 1);
}

static void put(const char *key, const char *value)
{
    uint8_t bytes[256];
    apply_to(kv, next_index++, TAG_PUT, bytes, kv_bytes_command(bytes, key, value));
}

static void erase(const char *key)
{
    uint8_t bytes[256];
    apply_to(kv, next_index++, TAG_DELETE, bytes, kv_bytes_command(bytes, key, NULL));
}

static void expect_value(const char *key, const char *value)
{
    const uint8_t *found = NULL;
    uint32_t bytes = 0;
    bool there = kv_find(kv, (const uint8_t *)key, (uint32_t)strlen(key), &found, &bytes);
    if (value == NULL) {
        cr_assert_not(there, "%s is there", key);
        return;
    }
    cr_assert(there, "%s is not there", key);
    cr_assert_eq(bytes, strlen(value), "%s has %u bytes", key, bytes);
    cr_assert(bytes == 0 || memcmp(found, value, bytes) == 0, "%s has another value", key);
}

Test(kv, keeps_what_was_put_last)
{
    put("a", "one");
    put("b", "");
    put("a", "two!");
    expect_value("a", "two!");
    expect_value("b", "");
    expect_value("c", NULL);
    struct kv_stats stats;
    kv_stats(kv, &stats);
    cr_assert_eq(stats.keys, 2);
    cr_assert_eq(stats.bytes, 6);
    cr_assert_eq(stats.applied, 3);
}

Test(kv, forgets_what_was_deleted)
{
    put("a", "one");
    erase("a");
    erase("never there");
    expect_value("a", NULL);
    struct kv_stats stats;
    kv_stats(kv, &stats);
    cr_assert_eq(stats.keys, 0);
    cr_assert_eq(stats.bytes, 0);
    cr_assert_eq(stats.ignored, 0);
}

Test(kv, keys_are_bytes_and_not_strings)
{
    uint8_t bytes[64] = {0};
    size_t size = kv_bytes_request(bytes, "a\0b", 3, "x", 1);
    apply_to(kv, next_index++, TAG_PUT, bytes, size);
    expect_value("a", NULL);
    const uint8_t *found = NULL;
    uint32_t found_bytes = 0;
    cr_assert(kv_find(kv, (const uint8_t *)"a\0b", 3, &found, &found_bytes));
}

/* Versions without sessions wrote a client's number and that of its request in front, and filtered retries here. */
Test(kv, a_command_of_an_earlier_version_is_applied_without_its_head)
{
    uint8_t bytes[64];
    memset(bytes, 7, 16);
    struct dgraft_applied entry = {.position = {1, 1}, .tag = TAG_PUT, .payload = bytes};
    entry.payload_bytes = 16 + (uint32_t)kv_bytes_command(bytes + 16, "a", "1");
    kv_apply(kv, &entry, 1);
    expect_value("a", "1");
    entry.payload_bytes = 15;
    kv_apply(kv, &entry, 1);
    struct kv_stats stats;
    kv_stats(kv, &stats);
    cr_assert_eq(stats.ignored, 1);
}

Test(kv, a_command_cut_at_any_byte_changes_nothing_and_is_counted)
{
    uint8_t bytes[256];
    size_t size = kv_bytes_command(bytes, "key", "");
    for (size_t cut = 0; cut < size; cut++) {
        uint8_t *exact = malloc(cut == 0 ? 1 : cut); /* so that a sanitizer sees a byte read too many */
        memcpy(exact, bytes, cut);
        apply_to(kv, next_index++, TAG_PUT, exact, cut);
        free(exact);
    }
    struct kv_stats stats;
    kv_stats(kv, &stats);
    cr_assert_eq(stats.ignored, size);
    cr_assert_eq(stats.keys, 0);
}

struct bad_case {
    const char *what;
    uint16_t tag;
    uint32_t key_bytes;   /* as stated */
    uint32_t there_bytes; /* behind the statement */
    uint32_t reserved;
};

Test(kv, a_malformed_command_changes_nothing_and_is_counted)
{
    static const struct bad_case cases[] = {
        {"no tag", 0, 1, 1, 0},
        {"GET has no place in the log", 2, 1, 1, 0},
        {"a tag of the future", 65535, 1, 1, 0},
        {"an empty key", TAG_PUT, 0, 4, 0},
        {"a key above the bound", TAG_PUT, 4097, 4097, 0},
        {"a key of nearly 4 GiB", TAG_PUT, 0xffffffffu, 16, 0},
        {"a key that wraps around", TAG_PUT, 0xfffffff8u, 16, 0},
        {"a value above the bound", TAG_PUT, 1, 1 + 1024 * 1024 + 1, 0},
        {"a field that is 0 is not", TAG_PUT, 1, 1, 1},
        {"bytes behind the key of a DELETE", TAG_DELETE, 1, 2, 0},
    };
    uint8_t *bytes = calloc(1, 2 * 1024 * 1024);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct kv_stats before;
        struct kv_stats after;
        for (unsigned b = 0; b < 4; b++) {
            bytes[b] = (uint8_t)(cases[i].key_bytes >> (8 * b));
            bytes[4 + b] = (uint8_t)(cases[i].reserved >> (8 * b));
        }
        kv_stats(kv, &before);
        apply_to(kv, next_index++, cases[i].tag, bytes, 8 + (size_t)cases[i].there_bytes);
        kv_stats(kv, &after);
        cr_assert_eq(after.ignored, before.ignored + 1, "%s", cases[i].what);
        cr_assert_eq(after.keys, 0, "%s", cases[i].what);
    }
    free(bytes);
}

Test(kv, takes_the_largest_key_and_value)
{
    size_t size = 8 + 4096 + 1024 * 1024;
    uint8_t *bytes = calloc(1, size);
    bytes[1] = 16; /* 4096 = 0x1000 */
    bytes[size - 1] = 'z';
    apply_to(kv, 1, TAG_PUT, bytes, size);
    const uint8_t *found = NULL;
    uint32_t found_bytes = 0;
    cr_assert(kv_find(kv, bytes + 8, 4096, &found, &found_bytes));
    cr_assert_eq(found_bytes, 1024 * 1024);
    cr_assert_eq(found[found_bytes - 1], 'z');
    free(bytes);
}

Test(kv, the_hash_follows_from_the_commands_and_their_order)
{
    uint8_t a[64];
    uint8_t b[64];
    size_t a_size = kv_bytes_command(a, "k", "a");
    size_t b_size = kv_bytes_command(b, "k", "b");
    struct kv *stores[4];
    for (size_t i = 0; i < 4; i++) {
        stores[i] = kv_new();
    }
    struct dgraft_applied both[2] = {
        {.position = {1, 1}, .tag = TAG_PUT, .payload = a, .payload_bytes = (uint32_t)a_size, .session = 1},
        {.position = {2, 1}, .tag = TAG_PUT, .payload = b, .payload_bytes = (uint32_t)b_size, .session = 1}};
    kv_apply(stores[0], both, 2);
    apply_to(stores[1], 1, TAG_PUT, a, a_size);
    apply_to(stores[1], 2, TAG_PUT, b, b_size);
    apply_to(stores[2], 1, TAG_PUT, b, b_size);
    apply_to(stores[2], 2, TAG_PUT, a, a_size);
    apply_to(stores[3], 1, TAG_PUT, a, a_size);
    apply_to(stores[3], 3, TAG_PUT, b, b_size);
    cr_assert_eq(kv_hash(stores[0]), kv_hash(stores[1]), "batches are no matter");
    cr_assert_neq(kv_hash(stores[0]), kv_hash(stores[2]), "order is");
    cr_assert_neq(kv_hash(stores[0]), kv_hash(stores[3]), "and so is the index");
    for (size_t i = 0; i < 4; i++) {
        kv_free(stores[i]);
    }
}

/* The oracle: an array that is searched from end to end. */
struct slow {
    char key;
    int value; /* -1: none */
};

Test(kv, agrees_with_an_array_over_many_commands)
{
    struct slow slow[26];
    uint32_t random = 1;
    for (int i = 0; i < 26; i++) {
        slow[i] = (struct slow){.key = (char)('a' + i), .value = -1};
    }
    for (uint64_t step = 1; step <= 20000; step++) {
        random = random * 1664525u + 1013904223u;
        struct slow *at = &slow[(random >> 8) % 26];
        char key[2] = {at->key, '\0'};
        char value[16];
        if ((random >> 20) % 3 == 0) {
            erase(key);
            at->value = -1;
        } else {
            at->value = (int)(random >> 12) % 1000;
            (void)snprintf(value, sizeof(value), "%d", at->value);
            put(key, value);
        }
        (void)snprintf(value, sizeof(value), "%d", at->value);
        expect_value(key, at->value < 0 ? NULL : value);
    }
    uint64_t keys = 0;
    struct kv_stats stats;
    for (int i = 0; i < 26; i++) {
        keys += slow[i].value >= 0 ? 1 : 0;
    }
    kv_stats(kv, &stats);
    cr_assert_eq(stats.keys, keys);
}

/* Two stores that are 1 to 400 commands apart have passed a round index in common, where their hashes are equal if and
 * only if their commands were. */
Test(kv, has_hashes_that_stores_some_commands_apart_can_compare)
{
    static const struct {
        uint64_t ahead;
        bool other; /* one of the commands is another one */
    } cases[] = {{1, false}, {15, false}, {400, false}, {1, true}, {400, true}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct kv *behind = kv_new();
        struct kv *ahead = kv_new();
        struct kv_mark marks[2][KV_MARKS];
        unsigned common = 0;
        for (uint64_t index = 3; index <= 5000 + cases[i].ahead; index += 1 + index % 3) {
            uint8_t bytes[64];
            const size_t size = kv_bytes_command(bytes, "key", index == 700 && cases[i].other ? "other" : "value");
            apply_to(ahead, index, TAG_PUT, bytes, size);
            if (index <= 5000) {
                apply_to(behind, index, TAG_PUT, bytes, kv_bytes_command(bytes, "key", "value"));
            }
        }
        kv_marks(behind, marks[0]);
        kv_marks(ahead, marks[1]);
        for (unsigned a = 0; a < KV_MARKS; a++) {
            for (unsigned b = 0; b < KV_MARKS; b++) {
                if (marks[0][a].index != 0 && marks[0][a].index == marks[1][b].index) {
                    common++;
                    cr_expect_eq(marks[0][a].hash != marks[1][b].hash, cases[i].other);
                }
            }
        }
        cr_assert_gt(common, 0u, "%zu", i);
        kv_free(behind);
        kv_free(ahead);
    }
}

/* The key-value store written down while it changes, and read back from whatever bytes, in pieces of whatever size. */
#include "node/client/kv/kv_protocol.h"
#include "tests/unit/tools/kv_bytes.h"
#include "tools/common/kv/kv_command.h"
#include "tools/common/kv/kv_snapshot.h"
#include "tools/common/kv/kv_store.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

/* Takes the place of node/'s. */
struct dgraft_snapshot_writer {
    uint8_t bytes[1 << 22];
    size_t size;
    size_t room;
};

bool dgraft_snapshot_write(struct dgraft_snapshot_writer *writer, const void *bytes, size_t size)
{
    if (size > writer->room - writer->size) {
        return false;
    }
    if (size > 0) {
        memcpy(writer->bytes + writer->size, bytes, size);
    }
    writer->size += size;
    return true;
}

static struct dgraft_snapshot_writer writer;
static struct kv *kv;
static uint64_t next_index;

static void command(uint16_t tag, const char *key, const char *value)
{
    uint8_t bytes[256];
    const size_t size = kv_bytes_command(bytes, key, value);
    struct dgraft_applied entry = {
        .position = {next_index++, 1}, .tag = tag, .payload = bytes, .payload_bytes = (uint32_t)size, .session = 1};
    kv_apply(kv, &entry, 1);
}

/* Writes a store down, as the node does; between two pieces `meanwhile` may change it. Returns whether it was. */
static bool save(struct kv *store, struct dgraft_snapshot_writer *to, void (*meanwhile)(void))
{
    const struct dgraft_state_machine machine = kv_machine(store);
    void *saving = machine.stream->save_begin(machine.context);
    enum dgraft_save_step step = DGRAFT_SAVE_MORE;
    cr_assert_not_null(saving);
    to->size = 0;
    while (step == DGRAFT_SAVE_MORE) {
        if (meanwhile != NULL) {
            meanwhile();
        }
        step = machine.stream->save_piece(machine.context, saving, to);
    }
    machine.stream->save_end(machine.context, saving);
    return step == DGRAFT_SAVE_DONE;
}

/* Reads a store from bytes that come `piece` at a time, each in memory of its own, so that reading beyond is seen. */
static bool load_pieces(struct kv *store, const uint8_t *bytes, size_t size, size_t piece)
{
    const struct dgraft_state_machine machine = kv_machine(store);
    void *loading = machine.stream->load_begin(machine.context, size);
    bool good = true;
    cr_assert_not_null(loading);
    for (size_t at = 0; at < size && good; at += piece) {
        const size_t part = size - at < piece ? size - at : piece;
        uint8_t *copy = malloc(part);
        memcpy(copy, bytes + at, part);
        good = machine.stream->load_piece(machine.context, loading, copy, part);
        free(copy);
    }
    if (!good) {
        machine.stream->load_drop(machine.context, loading);
        return false;
    }
    return machine.stream->load_take(machine.context, loading);
}

static bool load(struct kv *store, const uint8_t *bytes, size_t size)
{
    return load_pieces(store, bytes, size, size);
}

static void open_kv(void)
{
    kv = kv_new();
    next_index = 1;
    writer.size = 0;
    writer.room = sizeof writer.bytes;
    for (uint64_t i = 1; i <= 40; i++) {
        char key[32];
        (void)snprintf(key, sizeof key, "key %llu", (unsigned long long)i % 17);
        command(KV_PUT, key, i % 3 == 0 ? "" : "some value");
    }
    command(KV_DELETE, "key 3", NULL);
    cr_assert(save(kv, &writer, NULL));
}

static void close_kv(void)
{
    kv_free(kv);
}

TestSuite(kv_snapshot, .init = open_kv, .fini = close_kv);

static void expect_equal(const struct kv *a, const struct kv *b)
{
    struct kv_stats left;
    struct kv_stats right;
    kv_stats(a, &left);
    kv_stats(b, &right);
    cr_assert_eq(left.keys, right.keys);
    cr_assert_eq(left.bytes, right.bytes);
    cr_assert_eq(left.applied, right.applied);
    cr_assert_eq(left.commands, right.commands);
    cr_assert_eq(left.ignored, right.ignored);
    cr_assert_eq(kv_hash(a), kv_hash(b));
    for (uint64_t i = 0; i < 20; i++) {
        char key[32];
        const uint8_t *values[2] = {NULL, NULL};
        uint32_t sizes[2] = {0, 0};
        (void)snprintf(key, sizeof key, "key %llu", (unsigned long long)i);
        const bool there = kv_find(a, (const uint8_t *)key, (uint32_t)strlen(key), &values[0], &sizes[0]);
        cr_assert_eq(kv_find(b, (const uint8_t *)key, (uint32_t)strlen(key), &values[1], &sizes[1]), there);
        cr_assert_eq(sizes[0], sizes[1]);
        cr_assert(sizes[0] == 0 || memcmp(values[0], values[1], sizes[0]) == 0);
    }
}

Test(kv_snapshot, gives_the_store_back_over_whatever_there_was)
{
    struct kv *other = kv_new();
    struct kv *before = kv;
    kv = other;
    command(KV_PUT, "another key", "another value");
    cr_assert(load(other, writer.bytes, writer.size));
    kv = before;
    expect_equal(kv, other);
    const uint8_t *value = NULL;
    uint32_t bytes = 0;
    cr_assert_not(kv_find(other, (const uint8_t *)"another key", 11, &value, &bytes));
    kv_free(other);
}

Test(kv_snapshot, goes_on_as_the_store_itself_does)
{
    static struct dgraft_snapshot_writer again;
    struct kv *other = kv_new();
    cr_assert(load(other, writer.bytes, writer.size));
    struct kv *both[2] = {kv, other};
    const uint64_t index = next_index;
    for (int i = 0; i < 2; i++) {
        kv = both[i];
        next_index = index;
        for (uint64_t n = 0; n < 300; n++) {
            command(KV_PUT, n % 2 == 0 ? "key 5" : "key 6", "x");
        }
    }
    kv = both[0];
    expect_equal(kv, other);
    again.room = sizeof again.bytes;
    cr_assert(save(other, &again, NULL));
    cr_assert(save(kv, &writer, NULL));
    cr_assert_eq(again.size, writer.size);
    kv_free(other);
}

Test(kv_snapshot, of_an_earlier_version_is_read_without_its_clients)
{
    enum { CLIENTS = 3 };
    struct kv *other = kv_new();
    const size_t keys = writer.size - (size_t)writer.bytes[56] * KV_SNAPSHOT_CLIENT_BYTES;
    const size_t size = keys + (size_t)CLIENTS * KV_SNAPSHOT_CLIENT_BYTES;
    memset(writer.bytes + keys, 0xa5, size - keys);
    writer.bytes[32] = 9; /* retries, counted there */
    writer.bytes[56] = CLIENTS;
    cr_assert_not(load(other, writer.bytes, size - 1));
    cr_assert(load_pieces(other, writer.bytes, size, 100));
    expect_equal(kv, other);
    kv_free(other);
}

Test(kv_snapshot, may_come_in_pieces_of_any_size)
{
    static const size_t pieces[] = {1, 2, 7, 8, 63, 64, 65, 528, 529, 4096};
    for (size_t i = 0; i < sizeof pieces / sizeof pieces[0]; i++) {
        struct kv *other = kv_new();
        cr_assert(load_pieces(other, writer.bytes, writer.size, pieces[i]), "of %zu bytes", pieces[i]);
        expect_equal(kv, other);
        kv_free(other);
    }
}

/* The largest value, and many that make several pieces. Their first byte says when they were put. */
static uint8_t large[KV_KEY_HEAD_BYTES + 1 + KV_VALUE_BYTES_MAX];
static uint32_t meanwhile_count;

static void put_large(uint8_t key, uint8_t value, uint32_t value_bytes)
{
    memset(large, 0, KV_KEY_HEAD_BYTES);
    large[0] = 1; /* byte of key */
    large[KV_KEY_HEAD_BYTES] = key;
    large[KV_KEY_HEAD_BYTES + 1] = value;
    const struct dgraft_applied entry = {.position = {next_index++, 1},
                                         .tag = KV_PUT,
                                         .payload = large,
                                         .payload_bytes = KV_KEY_HEAD_BYTES + 1 + value_bytes,
                                         .session = 1};
    kv_apply(kv, &entry, 1);
}

static void change_much(void)
{
    meanwhile_count++;
    command(KV_PUT, "key 5", "too late");
    command(KV_DELETE, "key 7", NULL);
    command(KV_PUT, "new", "too late");
    for (uint8_t key = 0; key < 20; key += 3) {
        put_large(key, 99, 10);
    }
}

Test(kv_snapshot, is_the_store_of_one_index_while_commands_are_applied)
{
    struct kv *then = kv_new(); /* the oracle: a copy, made before anything changes */
    struct kv *other = kv_new();
    for (uint8_t key = 0; key < 20; key++) {
        put_large(key, key, key == 6 ? KV_VALUE_BYTES_MAX : 100000);
    }
    cr_assert(save(kv, &writer, NULL));
    cr_assert(load(then, writer.bytes, writer.size));
    cr_assert(save(kv, &writer, change_much));
    cr_assert_gt(meanwhile_count, 5u, "it was written in %u pieces", meanwhile_count);
    cr_assert(load_pieces(other, writer.bytes, writer.size, 1 << 16));
    expect_equal(then, other);
    for (uint8_t key = 0; key < 20; key++) {
        const uint8_t *value = NULL;
        uint32_t bytes = 0;
        cr_assert(kv_find(other, &key, 1, &value, &bytes));
        cr_assert_eq(value[0], key);
        cr_assert_eq(bytes, key == 6 ? KV_VALUE_BYTES_MAX : 100000u);
        cr_assert(kv_find(kv, &key, 1, &value, &bytes));
        cr_assert_eq(value[0], key % 3 == 0 ? 99 : key, "the store itself has gone on");
    }
    kv_free(then);
    kv_free(other);
}

/* The node sends no heartbeat during a call of the store, so the work of a call must not grow with the store. */
enum { MANY_KEYS = 20000, MANY_PAIR_BYTES = 108 };

static void put_many(void)
{
    for (unsigned i = 0; i < MANY_KEYS; i++) {
        char key[16];
        char value[MANY_PAIR_BYTES];
        (void)snprintf(key, sizeof key, "%08u", i);
        (void)snprintf(value, sizeof value, "%0*u", MANY_PAIR_BYTES - 8, i);
        command(KV_PUT, key, value);
    }
}

Test(kv_snapshot, is_written_in_bounded_steps)
{
    enum { STEP_BYTES_MAX = 320 * 1024 };
    const struct dgraft_state_stream *stream = kv_machine(kv).stream;
    put_many();
    const uint64_t memory = kv_items_total_memory(kv->items);
    void *saving = stream->save_begin(kv);
    cr_assert_eq(kv_items_total_memory(kv->items), memory, "pairs were copied at the beginning");
    enum dgraft_save_step step = DGRAFT_SAVE_MORE;
    for (writer.size = 0; step == DGRAFT_SAVE_MORE;) {
        const size_t before = writer.size;
        step = stream->save_piece(kv, saving, &writer);
        cr_assert_leq(writer.size - before, STEP_BYTES_MAX, "one call wrote %zu bytes", writer.size - before);
    }
    stream->save_end(kv, saving);
    cr_assert_eq(step, DGRAFT_SAVE_DONE);
    cr_assert_gt(writer.size, (size_t)MANY_KEYS * MANY_PAIR_BYTES);
}

/* Without memory for both stores, the old keys that go show how much work each call does. */
Test(kv_snapshot, is_read_in_bounded_steps)
{
    enum { STEP_BYTES = 4096, STEP_KEYS_MAX = 4 * STEP_BYTES / MANY_PAIR_BYTES };
    const struct dgraft_state_stream *stream = kv_machine(kv).stream;
    put_many();
    cr_assert(save(kv, &writer, NULL));
    kv_limit(kv, 1);
    const uint64_t all = kv_items_count(kv->items);
    uint64_t before = all;
    void *loading = stream->load_begin(kv, writer.size);
    for (size_t at = 0; at < writer.size; at += STEP_BYTES) {
        const size_t size = writer.size - at < STEP_BYTES ? writer.size - at : STEP_BYTES;
        cr_assert(stream->load_piece(kv, loading, writer.bytes + at, size));
        const uint64_t left = kv_items_count(kv->items);
        cr_assert_leq(before - left, STEP_KEYS_MAX, "one call removed %llu keys", (unsigned long long)(before - left));
        before = left;
    }
    cr_assert_eq(before, 0u, "work was left for the last call");
    cr_assert(stream->load_take(kv, loading));
    cr_assert_eq(kv_items_count(kv->items), all);
}

Test(kv_snapshot, cut_at_any_byte_is_refused_and_changes_nothing)
{
    struct kv *other = kv_new();
    cr_assert(load(other, writer.bytes, writer.size));
    for (size_t size = 0; size < writer.size; size++) {
        uint8_t *cut = malloc(size + 1); /* exactly as large, so that reading beyond is seen */
        memcpy(cut, writer.bytes, size);
        cr_assert_not(load(other, cut, size), "%zu bytes", size);
        free(cut);
    }
    expect_equal(kv, other);
    kv_free(other);
}

Test(kv_snapshot, with_any_bit_flipped_is_refused_or_a_store)
{
    struct kv *other = kv_new();
    for (size_t bit = 0; bit < 8 * writer.size; bit += 1 + bit / 3000) {
        writer.bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
        (void)load(other, writer.bytes, writer.size);
        writer.bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    const size_t refused[] = {0, 4, 48, 56, KV_SNAPSHOT_HEAD_BYTES + 3}; /* magic, zeros, counts, a key's length */
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        writer.bytes[refused[i]] ^= 0x10;
        cr_assert_not(load(other, writer.bytes, writer.size), "byte %zu", refused[i]);
        writer.bytes[refused[i]] ^= 0x10;
    }
    cr_assert(load(other, writer.bytes, writer.size));
    expect_equal(kv, other);
    kv_free(other);
}

/* Reads the snapshot into a store that has memory for the keys only once, up to the last byte. */
static void *load_most(struct kv *store)
{
    const struct dgraft_state_machine machine = kv_machine(store);
    struct kv_stats stats;
    kv_stats(store, &stats);
    kv_limit(store, stats.memory);
    void *loading = machine.stream->load_begin(store, writer.size);
    cr_assert(machine.stream->load_piece(store, loading, writer.bytes, writer.size - 1));
    return loading;
}

Test(kv_snapshot, takes_the_place_of_keys_if_there_is_no_memory_for_both)
{
    struct kv *other = kv_new();
    struct kv_stats stats;
    const struct dgraft_state_machine machine = kv_machine(other);
    kv_limit(other, 1);
    cr_assert(load(other, writer.bytes, writer.size));
    cr_assert(kv_whole(other), "an empty store makes room for nothing");
    void *saving = machine.stream->save_begin(other);
    void *loading = load_most(other);
    kv_stats(other, &stats);
    cr_assert_eq(stats.keys, 0u);
    cr_assert_not(kv_whole(other));
    cr_assert_eq(machine.stream->save_piece(other, saving, &writer), DGRAFT_SAVE_FAILED);
    machine.stream->save_end(other, saving);
    cr_assert_null(machine.stream->save_begin(other));
    struct kv *before = kv;
    kv = other;
    command(KV_PUT, "key 1", "that the snapshot has, or that comes again");
    kv = before;
    cr_assert(machine.stream->load_piece(other, loading, writer.bytes + writer.size - 1, 1));
    cr_assert(machine.stream->load_take(other, loading));
    cr_assert(kv_whole(other));
    expect_equal(kv, other);
    machine.stream->load_drop(other, load_most(other));
    cr_assert_not(kv_whole(other));
    cr_assert(load(other, writer.bytes, writer.size), "it can be read again");
    expect_equal(kv, other);
    kv_free(other);
}

Test(kv_snapshot, that_is_discarded_after_keys_were_removed_loses_the_state)
{
    const struct dgraft_state_stream *stream = kv_machine(kv).stream;
    struct kv *fresh = kv_new();
    stream->load_drop(kv, stream->load_begin(kv, writer.size));
    cr_assert_not(stream->state_is_lost(kv));
    stream->load_drop(kv, load_most(kv));
    cr_assert(stream->state_is_lost(kv));
    stream->state_clear(kv);
    cr_assert(kv_whole(kv));
    cr_assert_eq(kv_hash(kv), kv_hash(fresh));
    cr_assert_eq(kv_items_total_memory(kv->items), 0u);
    kv_free(fresh);
}

Test(kv_snapshot, is_urgent_while_kept_pairs_exceed_the_limit)
{
    const struct dgraft_state_stream *stream = kv_machine(kv).stream;
    struct kv *store = kv;
    kv = kv_new();
    command(KV_PUT, "a", "old");
    command(KV_PUT, "b", "old");
    const uint64_t memory = kv_items_total_memory(kv->items);
    void *saving = stream->save_begin(kv);
    kv_limit(kv, 1);
    cr_assert_not(stream->save_is_urgent(kv, saving), "writing would free nothing");
    command(KV_PUT, "b", "new");
    kv_limit(kv, 2 * memory);
    cr_assert_not(stream->save_is_urgent(kv, saving), "there is room");
    kv_limit(kv, memory);
    cr_assert(stream->save_is_urgent(kv, saving));
    cr_assert_eq(stream->save_piece(kv, saving, &writer), DGRAFT_SAVE_DONE);
    cr_assert_not(stream->save_is_urgent(kv, saving));
    stream->save_end(kv, saving);
    kv_free(kv);
    kv = store;
}

Test(kv_snapshot, that_finds_no_room_says_so)
{
    for (size_t room = 0; room < writer.size; room += 7) {
        static struct dgraft_snapshot_writer small;
        small.room = room;
        cr_assert_not(save(kv, &small, NULL));
    }
}

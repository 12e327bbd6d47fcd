/* Which keys `raftctl format --from FILE --accept-loss` takes from a damaged snapshot: all that a checksum covers, and
 * no others. */
#include "tests/unit/storage/memory_fs.h"
#include "tools/common/kv/kv_snapshot.h"
#include "tools/raftctl/format/format_snapshot.h"

#include <criterion/criterion.h>
#include <dgraft/record.h>
#include <dgraft/storage.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    KEYS = 100,   /* each in a part of its own */
    FRONT = 4192, /* bytes before the store */
    PAIR = 8 + 4 + 30,
    RECORDS = (KEYS + KV_PARTS_EACH - 1) / KV_PARTS_EACH,
    STORE = KV_SNAPSHOT_HEAD_BYTES + KEYS * PAIR,
    SIZE = FRONT + STORE + RECORDS * KV_SNAPSHOT_CLIENT_BYTES
};

static void make_key(unsigned key, char out[16])
{
    (void)snprintf(out, 16, "k%03u", key);
}

/* Writes the file, with nothing of use before the store. */
static void make_file(uint8_t *file)
{
    uint8_t *store = file + FRONT;
    memset(file, 0, SIZE);
    for (unsigned key = 0; key < KEYS; key++) {
        const size_t at = KV_SNAPSHOT_HEAD_BYTES + (size_t)key * PAIR;
        uint8_t *record = store + STORE + (size_t)(key / KV_PARTS_EACH) * KV_SNAPSHOT_CLIENT_BYTES;
        uint8_t *part = record + KV_PARTS_HEAD_BYTES + (size_t)(key % KV_PARTS_EACH) * KV_PART_ENTRY_BYTES;
        char name[16];
        make_key(key, name);
        dgraft_put_u32(store + at, 4);
        dgraft_put_u32(store + at + 4, 30);
        memcpy(store + at + 8, name, 4);
        memset(store + at + 12, (int)key, 30);
        dgraft_put_u32(part, PAIR);
        dgraft_put_u64(part + 4, dgraft_snapshot_digest(store + at, PAIR));
        if (key % KV_PARTS_EACH == 0) {
            dgraft_put_u64(record + 48, at);
        }
    }
    for (unsigned i = 0; i < RECORDS; i++) {
        uint8_t *record = store + STORE + (size_t)i * KV_SNAPSHOT_CLIENT_BYTES;
        dgraft_put_u32(record, KV_PARTS_MAGIC);
        dgraft_put_u32(record + 4, i);
        dgraft_put_u64(record + 16, RECORDS);
        dgraft_put_u64(record + 24, STORE);
        dgraft_put_u64(record + 32, KEYS);
        dgraft_put_u64(record + 40, 4711);
        dgraft_put_u64(record + 8, dgraft_snapshot_digest(record, KV_SNAPSHOT_CLIENT_BYTES));
    }
}

/* Reads a file of these bytes. Every key that is found must have its value. */
static uint64_t read_bytes(const uint8_t *bytes, size_t size, struct format_snapshot *out)
{
    struct memory_fs *memory = memory_fs_new();
    memory_fs_put(memory, "d", "d/backup", bytes, size);
    cr_assert(format_snapshot_read(memory_fs_seam(memory), "d/backup", out));
    cr_assert_eq(memory_fs_open_files(memory), 0);
    for (unsigned key = 0; key < KEYS && out->items != NULL; key++) {
        struct kv_pair pair;
        char name[16];
        make_key(key, name);
        if (kv_items_find(out->items, (const uint8_t *)name, 4, &pair)) {
            cr_assert_eq(pair.value_bytes, 30);
            cr_assert_eq(pair.value[0], key);
            cr_assert_eq(memcmp(pair.value, pair.value + 1, 29), 0);
        }
    }
    memory_fs_free(memory);
    return out->intact;
}

static uint64_t count_intact(const uint8_t *bytes, size_t size)
{
    struct format_snapshot snapshot;
    const uint64_t intact = read_bytes(bytes, size, &snapshot);
    format_snapshot_free(&snapshot);
    return intact;
}

Test(format_snapshot, lacks_only_the_parts_that_are_damaged)
{
    static uint8_t file[SIZE];
    struct format_snapshot snapshot;
    make_file(file);
    cr_assert_eq(read_bytes(file, SIZE, &snapshot), KEYS);
    cr_assert_eq(snapshot.keys, KEYS);
    cr_assert_eq(snapshot.position.index, 4711);
    format_snapshot_free(&snapshot);
    for (size_t at = FRONT + KV_SNAPSHOT_HEAD_BYTES; at < FRONT + STORE; at += 5) { /* lengths, keys and values */
        file[at] ^= 0x40;
        cr_assert_eq(count_intact(file, SIZE), KEYS - 1, "byte %zu", at);
        file[at] ^= 0x40;
    }
    memset(file, 0xa5, FRONT + KV_SNAPSHOT_HEAD_BYTES + PAIR + 1);
    cr_assert_eq(count_intact(file, SIZE), KEYS - 2);
}

Test(format_snapshot, lacks_what_a_damaged_record_covers)
{
    static uint8_t file[SIZE];
    for (unsigned i = 0; i < RECORDS; i++) {
        const unsigned covered = i + 1 < RECORDS ? KV_PARTS_EACH : KEYS - i * KV_PARTS_EACH;
        for (size_t at = 0; at < KV_SNAPSHOT_CLIENT_BYTES; at += 3) {
            make_file(file);
            file[FRONT + STORE + i * KV_SNAPSHOT_CLIENT_BYTES + at] ^= 1;
            cr_assert_eq(count_intact(file, SIZE), KEYS - covered);
        }
    }
}

Test(format_snapshot, of_which_the_end_is_missing_has_no_certain_keys)
{
    static uint8_t file[SIZE];
    make_file(file);
    for (size_t size = 0; size < SIZE; size += 1 + size / 50) {
        cr_assert_eq(count_intact(file, size), 0, "%zu bytes", size);
    }
}

/* A value may be a snapshot. Its keys are not those of the store. */
Test(format_snapshot, does_not_take_the_keys_of_a_snapshot_in_a_value)
{
    static uint8_t file[3 * SIZE];
    make_file(file + SIZE);
    cr_assert_eq(count_intact(file, 2 * SIZE + 100), 0);
    cr_assert_eq(count_intact(file, 2 * SIZE + KV_SNAPSHOT_CLIENT_BYTES), 0);
}

Test(format_snapshot, finds_the_sessions_although_the_version_and_the_members_are_damaged)
{
    enum { HEADER = 4096, MEMBERS = 16, TABLE = 40 };
    static uint8_t file[SIZE];
    struct format_snapshot snapshot;
    make_file(file);
    memset(file + HEADER, 0xa5, 32 + MEMBERS);
    memcpy(file + HEADER, "dgrn", 4);
    dgraft_put_u32(file + HEADER + 16, MEMBERS);
    dgraft_put_u32(file + HEADER + 20, TABLE);
    memset(file + HEADER + 32 + MEMBERS, 7, TABLE);
    cr_assert_eq(read_bytes(file, SIZE, &snapshot), KEYS);
    cr_assert_eq(snapshot.sessions_bytes, TABLE);
    cr_assert_eq(memcmp(snapshot.sessions, file + HEADER + 32 + MEMBERS, TABLE), 0);
    format_snapshot_free(&snapshot);
    dgraft_put_u32(file + HEADER + 16, SIZE); /* the table would lie beyond the file */
    cr_assert_eq(read_bytes(file, SIZE, &snapshot), KEYS);
    cr_assert(snapshot.sessions == NULL);
    format_snapshot_free(&snapshot);
}

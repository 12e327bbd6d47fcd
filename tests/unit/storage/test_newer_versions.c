/* What a newer version wrote is never called damage, and never changed: each format, in a directory and as a file. */
#include "storage/log/disk_format.h"
#include "storage_rig.h"

#include <criterion/criterion.h>
#include <dgraft/record.h>
#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

enum { ENTRY = 9 }; /* whose batch a newer version has written */

static const struct dgraft_storage_options options = {.segment_bytes = 65536, .runs_max = 8};
static struct memory_fs *memory;
static struct dgraft_why why;

/* The batch of ENTRY. */
static char batch_path[64];
static struct dgraft_batch batch;
static char snapshot_path[64];

static struct {
    struct dgraft_inspect_summary summary;
    unsigned newer;
    char path[64]; /* of a finding that is not a note */
} told;

static void on_batch(void *context, const char *path, const struct dgraft_batch *seen)
{
    (void)context;
    if (seen->refusal == DGRAFT_ACCEPT && seen->first <= ENTRY && ENTRY < seen->first + seen->count) {
        batch = *seen;
        (void)snprintf(batch_path, sizeof batch_path, "%s", path);
    }
}

static void on_snapshot(void *context, const char *path, const struct dgraft_snapshot_header *header)
{
    (void)context;
    (void)header;
    (void)snprintf(snapshot_path, sizeof snapshot_path, "%s", path);
}

static void on_finding(void *context, const char *path, uint64_t offset, enum dgraft_severity severity,
                       const char *text, const char *remedy)
{
    (void)context;
    (void)offset;
    cr_assert_neq(severity, DGRAFT_SEVERITY_DAMAGE, "%s: %s", path, text);
    if (severity == DGRAFT_SEVERITY_NEWER) {
        cr_assert_not_null(strstr(remedy, "newer"));
        told.newer++;
        (void)snprintf(told.path, sizeof told.path, "%s", path);
    }
}

static void inspect(const char *path)
{
    const struct dgraft_inspect_visitor visitor = {.batch = on_batch, .snapshot = on_snapshot, .finding = on_finding};
    memset(&told, 0, sizeof told);
    cr_assert_eq(dgraft_inspect(memory_fs_seam(memory), path, &visitor, &told.summary, &why), DGRAFT_OK, "%s",
                 why.text);
}

static void open_storage(void)
{
    static struct rig_log log;
    struct dgraft_storage *storage;
    memory = memory_fs_new();
    memset(&log, 0, sizeof log);
    cr_assert_eq(rig_format(memory_fs_seam(memory), &log, &why), DGRAFT_OK);
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &options, &storage, &why), DGRAFT_OK);
    for (int i = 0; i < 5; i++) {
        const struct rig_write write = {
            .log = true, .keep = log.last, .count = 4, .entry_term = 1, .payload_bytes = 50};
        cr_assert_eq(rig_do(storage, &log, &write), DGRAFT_OK);
        rig_apply(&log, &write);
    }
    const struct rig_write snapshot = {.operation = RIG_SNAPSHOT, .keep = 3};
    cr_assert_eq(rig_do(storage, &log, &snapshot), DGRAFT_OK);
    cr_assert_eq(dgraft_storage_close(storage, NULL), DGRAFT_OK);
    inspect("node");
    cr_assert(told.summary.damages + told.newer == 0 && batch.offset != 0 && snapshot_path[0] != '\0');
}

static void close_storage(void)
{
    memory_fs_free(memory);
}

TestSuite(newer_versions, .init = open_storage, .fini = close_storage);

static uint8_t *bytes_of(const char *path)
{
    uint64_t size;
    uint8_t *bytes = memory_fs_bytes(memory, path, &size);
    cr_assert_not_null(bytes, "%s", path);
    return bytes;
}

/* Gives a block another version of its format, and the checksum that goes with it. */
static void rewrite_block(uint8_t *block)
{
    block[4]++;
    block[5] = 1;
    memset(block + 8, 0, 8);
    dgraft_put_u64(block + 8, XXH3_64bits(block, DGRAFT_BLOCK_BYTES));
}

static void sum_batch(uint64_t offset)
{
    uint8_t *bytes = bytes_of(batch_path) + offset;
    const size_t length = (size_t)dgraft_get_u64(bytes + 8);
    const uint64_t sequence = strtoull(strrchr(batch_path, '-') + 1, NULL, 10);
    const uint64_t place[3] = {htole64(rig_identity.store), htole64(sequence), htole64(offset)};
    dgraft_put_u32(bytes + 28, dgraft_crc32c(0, bytes + DGRAFT_BATCH_HEADER_BYTES, length - DGRAFT_BATCH_HEADER_BYTES));
    dgraft_put_u64(bytes + 112, XXH3_64bits(bytes + DGRAFT_BATCH_HEADER_BYTES, length - DGRAFT_BATCH_HEADER_BYTES));
    const uint32_t begun = dgraft_crc32c(0, place, sizeof place);
    dgraft_put_u32(bytes + 4, dgraft_crc32c(begun, bytes + 8, DGRAFT_BATCH_HEADER_BYTES - 8));
}

/* A start refuses the directory, and says why; nothing is changed, and no inspection speaks of damage. */
static void expect_newer(const char *path)
{
    const uint64_t before = memory_fs_hash(memory);
    struct dgraft_storage *storage;
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &options, &storage, &why), DGRAFT_STATUS_TOO_NEW,
                 "%s", why.text);
    cr_assert_not_null(strstr(why.text, path), "%s", why.text);
    cr_assert_not_null(strstr(why.text, "newer"), "%s", why.text);
    inspect("node");
    cr_assert_eq(told.summary.damages, 0);
    cr_assert_eq(told.newer, 1);
    cr_assert_str_eq(told.path, path);
    cr_assert(told.summary.refused);
    inspect(path);
    cr_assert_eq(told.summary.damages, 0);
    cr_assert_eq(told.newer, 1);
    cr_assert_eq(memory_fs_hash(memory), before, "it was changed");
}

Test(newer_versions, of_the_state)
{
    for (size_t slot = 0; slot < DGRAFT_STATE_SLOTS; slot++) {
        rewrite_block(bytes_of("node/state") + slot * DGRAFT_BLOCK_BYTES);
    }
    expect_newer("node/state");
}

Test(newer_versions, of_a_segment)
{
    rewrite_block(bytes_of(batch_path));
    expect_newer(batch_path);
}

Test(newer_versions, of_a_snapshot)
{
    rewrite_block(bytes_of(snapshot_path));
    expect_newer(snapshot_path);
}

/* An act that this version does not know. */
static void rewrite_batch(uint64_t offset)
{
    bytes_of(batch_path)[offset + 52] = 4;
    sum_batch(offset);
}

Test(newer_versions, of_a_batch)
{
    rewrite_batch(batch.offset);
    expect_newer(batch_path);
}

static void rewrite_record(size_t at, uint8_t value)
{
    uint8_t *record = bytes_of(batch_path) + batch.offset + DGRAFT_BATCH_HEADER_BYTES;
    record[at] = value;
    dgraft_put_u32(record + 36, dgraft_record_header_checksum(record));
    sum_batch(batch.offset);
    expect_newer(batch_path);
}

Test(newer_versions, of_a_records_kind)
{
    rewrite_record(4, 77);
}

Test(newer_versions, of_a_records_flags)
{
    rewrite_record(5, 0x80);
}

/* The batch before it has lost its header, and it is the last one. */
Test(newer_versions, behind_damage_is_not_overlooked)
{
    const uint64_t next = batch.offset + batch.length;
    uint64_t size;
    uint8_t *bytes = memory_fs_bytes(memory, batch_path, &size);
    const uint64_t end = next + dgraft_get_u64(bytes + next + 8);
    struct dgraft_storage *storage;
    memset(bytes + end, 0, size - end);
    rewrite_batch(next);
    bytes[batch.offset] ^= 1;
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &options, &storage, &why), DGRAFT_STATUS_TOO_NEW,
                 "%s", why.text);
}

/* Torn and damaged batches whose records still have the right CRC32C, in segments of both versions. */
#include "storage/history/storage_replay.h"
#include "storage/log/disk_format.h"
#include "storage_rig.h"

#include <criterion/criterion.h>
#include <string.h>
#include <xxhash.h>

enum { ROW_BYTES = 8, PAYLOAD_BYTES = 2048, RECORD_BYTES = DGRAFT_RECORD_HEADER_BYTES + PAYLOAD_BYTES };
enum { FEW = 3, MANY = 600 /* more than one read takes */, FIRST = 2 };

#define SEGMENT "node/log-0000000000000002"

enum rows { ROWS_INVERTED, ROWS_PLAIN };

static struct memory_fs *memory;
static struct dgraft_storage *storage;
static struct dgraft_found found;
static struct dgraft_why why;

/* Fills bytes with rows that each end with their own CRC32C. Without its inversions, zeros are such rows, too. */
static void fill_rows(uint8_t *bytes, size_t size, enum rows rows, uint32_t value)
{
    for (uint8_t *row = bytes; row < bytes + size; row += ROW_BYTES) {
        dgraft_put_u32(row, value++);
        dgraft_put_u32(row + 4, rows == ROWS_INVERTED ? dgraft_crc32c(0, row, 4) : ~dgraft_crc32c(UINT32_MAX, row, 4));
    }
}

static struct dgraft_entry write_header(uint8_t *record, dgraft_index index)
{
    const struct dgraft_entry entry = {.index = index,
                                       .term = 1,
                                       .payload_bytes = PAYLOAD_BYTES,
                                       .checksum = dgraft_crc32c(0, record + DGRAFT_RECORD_HEADER_BYTES, PAYLOAD_BYTES),
                                       .kind = DGRAFT_ENTRY_COMMAND};
    dgraft_record_encode_header(&(struct dgraft_record){.entry = entry}, record);
    return entry;
}

static enum dgraft_status open_storage(void)
{
    const enum dgraft_status status = dgraft_storage_open(memory_fs_seam(memory), "node", NULL, &storage, &why);
    if (status == DGRAFT_OK) {
        dgraft_storage_found(storage, &found);
    }
    return status;
}

static void append(dgraft_index first, uint32_t count, enum rows rows)
{
    static uint8_t bytes[MANY * RECORD_BYTES];
    static struct dgraft_entry entries[MANY];
    struct iovec pieces[2] = {{bytes, 100}, {bytes + 100, (size_t)count * RECORD_BYTES - 100}};
    for (uint32_t i = 0; i < count; i++) {
        uint8_t *record = bytes + (size_t)i * RECORD_BYTES;
        fill_rows(record + DGRAFT_RECORD_HEADER_BYTES, PAYLOAD_BYTES, rows, 1);
        entries[i] = write_header(record, first + i);
    }

    const struct dgraft_storage_write write = {.log = true,
                                               .keep = first - 1,
                                               .first = first,
                                               .count = count,
                                               .last = {first + count - 1, 1},
                                               .records = pieces,
                                               .record_pieces = 2,
                                               .entries = entries};
    cr_assert_eq(dgraft_storage_prepare(storage, &write), DGRAFT_OK);
    dgraft_storage_perform(storage);
    cr_assert_eq(dgraft_storage_complete(storage, &why), DGRAFT_OK, "%s", why.text);
}

/* Leaves an open storage whose second segment begins with a batch of `count` entries. */
static void begin(uint32_t count, enum rows rows)
{
    static struct rig_log log;
    memory = memory_fs_new();
    cr_assert_eq(rig_format(memory_fs_seam(memory), &log, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(open_storage(), DGRAFT_OK, "%s", why.text);
    append(FIRST, count, rows);
}

static void crash(void)
{
    dgraft_storage_abandon(storage);
    storage = NULL;
}

static void end(void)
{
    crash();
    memory_fs_free(memory);
}

/* Returns the header of that batch, or with `batches_before` of a later one. */
static uint8_t *batch_at(unsigned batches_before)
{
    uint64_t size;
    uint8_t *header = memory_fs_bytes(memory, SEGMENT, &size) + DGRAFT_BLOCK_BYTES;
    for (unsigned i = 0; i < batches_before; i++) {
        header += dgraft_get_u64(header + BATCH_AT_LENGTH);
    }
    return header;
}

static uint8_t *record_at(uint8_t *batch, size_t number)
{
    return batch + DGRAFT_BATCH_HEADER_BYTES + number * RECORD_BYTES;
}

static size_t records_bytes(const uint8_t *batch)
{
    return (size_t)dgraft_get_u64(batch + BATCH_AT_LENGTH) - DGRAFT_BATCH_HEADER_BYTES;
}

static void expect_same_crc(uint8_t *batch)
{
    cr_assert_eq(dgraft_crc32c(0, record_at(batch, 0), records_bytes(batch)),
                 dgraft_get_u32(batch + BATCH_AT_RECORDS_CHECKSUM), "the CRC32C sees this change");
}

/* The last record is an equal command of the segment's earlier use. */
static void keep_old_record(uint8_t *batch)
{
    (void)write_header(record_at(batch, FEW - 1), 1);
    expect_same_crc(batch);
}

/* A sector's worth of the second payload has other rows, or zeros. */
static void keep_old_rows(uint8_t *batch, enum rows rows)
{
    uint8_t *sector = record_at(batch, 1) + DGRAFT_RECORD_HEADER_BYTES + MEMORY_SECTOR_BYTES;
    memset(sector, 0, MEMORY_SECTOR_BYTES);
    if (rows == ROWS_INVERTED) {
        fill_rows(sector, MEMORY_SECTOR_BYTES, rows, 7777);
    }
    expect_same_crc(batch);
}

static void count_accepted(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                           enum dgraft_refusal refusal)
{
    (void)path;
    (void)offset;
    *(uint64_t *)context += refusal == DGRAFT_ACCEPT && record->entry.kind == DGRAFT_ENTRY_COMMAND ? 1 : 0;
}

/* Inspects the directory, and expects that so many commands are shown as intact. */
static struct dgraft_inspect_summary inspect(uint64_t commands)
{
    uint64_t accepted = 0;
    const struct dgraft_inspect_visitor visitor = {.context = &accepted, .record = count_accepted};
    struct dgraft_inspect_summary summary;
    cr_assert_eq(dgraft_inspect(memory_fs_seam(memory), "node", &visitor, &summary, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(accepted, commands);
    return summary;
}

static void expect_truncated(dgraft_index last)
{
    const struct dgraft_inspect_summary summary = inspect(last + 1 - FIRST);
    cr_assert(summary.damages == 0 && !summary.refused && summary.torn_bytes > 0 && summary.last.index == last);
    cr_assert_eq(open_storage(), DGRAFT_OK, "%s", why.text);
    cr_assert(found.last.index == last && found.damage_count == 0);
}

/* The first batch is damaged, and one of FEW entries follows it. */
static void expect_all_damaged(uint32_t count)
{
    const struct dgraft_inspect_summary summary = inspect(FEW);
    cr_assert(summary.damages > 0 && summary.salvaged == 0);
    cr_assert_eq(open_storage(), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(found.last.index, FIRST + count + FEW - 1);
    cr_assert(found.damage_count == 1 && found.damage[0].first == FIRST && found.damage[0].last == FIRST + count - 1);
}

static enum dgraft_status scrub(void)
{
    enum dgraft_status status = DGRAFT_OK;
    while (status == DGRAFT_OK && dgraft_storage_scrub_plan(storage)) {
        status = dgraft_storage_scrub(storage, &why);
    }
    return status;
}

Test(batch_sums, include_the_xxh3_of_the_records, .fini = end)
{
    begin(FEW, ROWS_PLAIN);
    uint8_t *batch = batch_at(0);
    cr_assert_eq(dgraft_get_u16(batch - DGRAFT_BLOCK_BYTES + 4), 2, "the segment's version");
    cr_assert_eq(dgraft_get_u64(batch + 112), XXH3_64bits(record_at(batch, 0), records_bytes(batch)));
    expect_same_crc(batch);
}

/* Recovery judges a segment's first batch and its later ones in different places. */
Test(batch_sums, let_old_records_in_a_last_batch_count_as_torn_in_both_versions)
{
    for (unsigned version = 1; version <= 2; version++) {
        for (unsigned before = 0; before < 2; before++) {
            begin(FEW, ROWS_PLAIN);
            if (before > 0) {
                append(FIRST + FEW, FEW, ROWS_PLAIN);
            }
            crash();
            if (version == 1) {
                rig_rewrite_as_version_1(memory);
            }
            keep_old_record(batch_at(before));
            expect_truncated(FIRST - 1 + before * FEW);
            end();
        }
    }
}

Test(batch_sums, reveal_old_rows_and_zeros_in_a_last_batch)
{
    for (enum rows rows = ROWS_INVERTED; rows <= ROWS_PLAIN; rows++) {
        begin(FEW, rows);
        crash();
        keep_old_rows(batch_at(0), rows);
        expect_truncated(FIRST - 1);
        end();
    }
}

Test(batch_sums, reveal_such_damage_to_an_acknowledged_batch_of_which_nothing_is_salvaged)
{
    for (uint32_t count = FEW; count <= MANY; count += MANY - FEW) {
        begin(count, ROWS_PLAIN);
        append(FIRST + count, FEW, ROWS_PLAIN);
        cr_assert_eq(scrub(), DGRAFT_OK, "%s", why.text);
        keep_old_rows(batch_at(0), ROWS_PLAIN);
        cr_assert_eq(scrub(), DGRAFT_STATUS_DAMAGED);
        crash();
        expect_all_damaged(count);
        end();
    }
}

static enum dgraft_status read_entries(dgraft_index first, uint32_t wanted)
{
    static uint8_t bytes[FEW * RECORD_BYTES];
    uint32_t count;
    size_t used;
    return dgraft_storage_read(storage, first, first + wanted - 1, bytes, (size_t)wanted * RECORD_BYTES, &count, &used,
                               &why);
}

Test(batch_sums, keep_a_running_node_from_reading_such_damage, .fini = end)
{
    begin(FEW, ROWS_PLAIN);
    cr_assert_eq(read_entries(FIRST, FEW), DGRAFT_OK, "%s", why.text);
    keep_old_rows(batch_at(0), ROWS_PLAIN);
    cr_assert_eq(read_entries(FIRST, FEW), DGRAFT_STATUS_DAMAGED);
    cr_assert_eq(read_entries(FIRST + 1, 1), DGRAFT_STATUS_DAMAGED, "a part of the batch");

    uint8_t bytes[RECORD_BYTES];
    uint32_t count;
    size_t used;
    cr_assert_eq(dgraft_storage_replay(storage, FIRST + 1, FIRST + 1, bytes, sizeof bytes, &count, &used, &why),
                 DGRAFT_STATUS_DAMAGED, "the batch is newer than the open");
}

static int64_t tell_no_free_bytes(struct dgraft_fs *fs, int file)
{
    (void)fs;
    (void)file;
    return 0;
}

Test(batch_sums, begin_in_the_old_segment_if_the_disk_is_full, .fini = end)
{
    begin(FEW, ROWS_INVERTED);
    cr_assert_eq(dgraft_storage_close(storage, &why), DGRAFT_OK, "%s", why.text);
    rig_rewrite_as_version_1(memory);
    static struct dgraft_fs_ops ops;
    ops = *memory_fs_seam(memory)->ops;
    ops.free_bytes = tell_no_free_bytes;
    memory_fs_seam(memory)->ops = &ops;
    memory_fs_free_space(memory, memory_fs_used(memory));
    cr_assert_eq(open_storage(), DGRAFT_OK, "%s", why.text);
    append(FIRST + FEW, FEW, ROWS_INVERTED);
    crash();
    cr_assert_eq(dgraft_get_u16(batch_at(0) - DGRAFT_BLOCK_BYTES + 4), 2, "the segment's version");

    memory_fs_free_space(memory, UINT64_MAX);
    keep_old_rows(batch_at(2), ROWS_INVERTED); /* after the old batch and its mark */
    expect_truncated(FIRST + FEW - 1);
}

Test(batch_sums, let_no_record_be_salvaged_that_ends_in_a_lost_sector, .fini = end)
{
    begin(FEW, ROWS_PLAIN);
    append(FIRST + FEW, FEW, ROWS_PLAIN);
    crash();
    uint8_t *batch = batch_at(0);
    const size_t last = (size_t)(record_at(batch, FEW - 1) - batch);
    cr_assert_neq(last % MEMORY_SECTOR_BYTES, 0, "the sector begins in the payload before");
    memset(batch + last - last % MEMORY_SECTOR_BYTES, 0, MEMORY_SECTOR_BYTES);
    cr_assert_eq(open_storage(), DGRAFT_OK, "%s", why.text);
    cr_assert(found.damage_count == 1 && found.damage[0].first == FIRST + FEW - 2);
}

Test(batch_sums, never_let_an_acknowledged_batch_of_version_1_count_as_torn, .fini = end)
{
    begin(FEW, ROWS_PLAIN);
    append(FIRST + FEW, FEW, ROWS_PLAIN);
    crash();
    rig_rewrite_as_version_1(memory);
    keep_old_record(batch_at(0));
    expect_all_damaged(FEW);
}

/* Memory flipped a bit before the batch's CRC32C was computed. The batch may have been acknowledged. */
Test(batch_sums, do_not_take_a_flipped_bit_in_version_1_for_a_tear, .fini = end)
{
    begin(FEW, ROWS_PLAIN);
    crash();
    uint8_t *batch = batch_at(0);
    record_at(batch, 1)[8] ^= 1;
    struct dgraft_batch decoded;
    const struct dgraft_place place = {rig_identity.store, 2, DGRAFT_BLOCK_BYTES};
    cr_assert_eq(dgraft_batch_decode(batch, &place, &decoded), DGRAFT_ACCEPT);
    decoded.records_checksum = dgraft_crc32c(0, record_at(batch, 0), records_bytes(batch));
    dgraft_batch_encode(&decoded, &place, batch);
    rig_rewrite_as_version_1(memory);
    cr_assert_eq(open_storage(), DGRAFT_STATUS_DAMAGED);
}

Test(batch_sums, begin_with_the_first_batch_after_an_upgrade_in_a_new_segment, .fini = end)
{
    uint64_t size;
    begin(MANY, ROWS_INVERTED);
    cr_assert_eq(dgraft_storage_close(storage, &why), DGRAFT_OK, "%s", why.text);
    rig_rewrite_as_version_1(memory);
    const uint64_t before = memory_fs_hash(memory);
    cr_assert_eq(open_storage(), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(scrub(), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(dgraft_storage_close(storage, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(memory_fs_hash(memory), before, "a start alone changes nothing");

    cr_assert_eq(open_storage(), DGRAFT_OK, "%s", why.text);
    append(FIRST + MANY, FEW, ROWS_INVERTED);
    cr_assert_eq(scrub(), DGRAFT_OK, "%s", why.text);
    crash();
    cr_assert_eq(memory_fs_bytes(memory, SEGMENT, &size)[4], 1);
    cr_assert(!dgraft_batch_begins(batch_at(2)), "only a mark follows the old batch");
    cr_assert_eq(memory_fs_bytes(memory, "node/log-0000000000000003", &size)[4], 2);
    cr_assert_eq(inspect(MANY + FEW).damages, 0);
    cr_assert_eq(open_storage(), DGRAFT_OK, "%s", why.text);
    cr_assert(found.last.index == FIRST + MANY + FEW - 1 && found.damage_count == 0);
}

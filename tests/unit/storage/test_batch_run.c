/* Runs of ordinary batches, against reading and applying each batch by itself. */
#include "storage/log/batch_run.h"
#include "storage/log/disk_format.h"

#include <criterion/criterion.h>
#include <string.h>
#include <xxhash.h>

enum { BATCHES = 8, CHANGED = 4, RECORDS = 2, RECORD_BYTES = 48, DISK_ID = 7, SEQUENCE = 3 };
enum { BATCH_BYTES = DGRAFT_BATCH_HEADER_BYTES + RECORDS * RECORD_BYTES };

static uint8_t file[(BATCHES + 1) * BATCH_BYTES];
static struct dgraft_scan scan;
static unsigned version = DGRAFT_SEGMENT_VERSION;

static void write_records(uint8_t *at, dgraft_index first)
{
    for (dgraft_index index = first; index < first + RECORDS; index++, at += RECORD_BYTES) {
        const struct dgraft_record record = {.entry = {.index = index,
                                                       .term = 2,
                                                       .payload_bytes = 5,
                                                       .checksum = dgraft_crc32c(0, at + DGRAFT_RECORD_HEADER_BYTES, 5),
                                                       .kind = DGRAFT_ENTRY_COMMAND}};
        dgraft_record_encode_header(&record, at);
    }
}

/* Gives a batch the checksums that fit its bytes, whatever they are. Returns that of its header. */
static uint32_t seal(size_t offset)
{
    uint8_t *header = file + offset;
    uint8_t place[24];
    for (uint8_t *record = header + DGRAFT_BATCH_HEADER_BYTES; record < header + BATCH_BYTES; record += RECORD_BYTES) {
        dgraft_put_u32(record + DGRAFT_RECORD_HEADER_BYTES - 4, dgraft_record_header_checksum(record));
    }
    dgraft_put_u32(header + 28,
                   dgraft_crc32c(0, header + DGRAFT_BATCH_HEADER_BYTES, BATCH_BYTES - DGRAFT_BATCH_HEADER_BYTES));
    if (version > 1) {
        dgraft_put_u64(header + BATCH_AT_RECORDS_HASH,
                       XXH3_64bits(header + DGRAFT_BATCH_HEADER_BYTES, BATCH_BYTES - DGRAFT_BATCH_HEADER_BYTES));
    }
    dgraft_put_u64(place, DISK_ID);
    dgraft_put_u64(place + 8, SEQUENCE);
    dgraft_put_u64(place + 16, offset);
    dgraft_put_u32(header + 4,
                   dgraft_crc32c(dgraft_crc32c(0, place, sizeof place), header + 8, DGRAFT_BATCH_HEADER_BYTES - 8));
    return dgraft_get_u32(header + 4);
}

/* Writes the batches. One bit of the batch CHANGED is flipped before it is sealed, unless `bit` is beyond its end. */
static void write_file(size_t bit)
{
    uint32_t chain = 0;
    memset(file, 0, sizeof file);
    for (size_t i = 0; i < BATCHES; i++) {
        const struct dgraft_place place = {DISK_ID, SEQUENCE, i * BATCH_BYTES};
        const dgraft_index keep = i * RECORDS;
        struct dgraft_batch batch = {.length = BATCH_BYTES,
                                     .number = i + 1,
                                     .previous = chain,
                                     .keep = keep,
                                     .first = keep + 1,
                                     .count = RECORDS,
                                     .floor = {keep, i > 0 ? 2 : 0},
                                     .commit = keep,
                                     .saves = 3,
                                     .term = 2};
        dgraft_batch_encode(&batch, &place, file + place.offset);
        write_records(file + place.offset + DGRAFT_BATCH_HEADER_BYTES, batch.first);
        if (i == CHANGED && bit / 8 < BATCH_BYTES) {
            file[place.offset + bit / 8] ^= (uint8_t)(1u << bit % 8);
        }
        chain = seal(place.offset);
    }
    scan = (struct dgraft_scan){
        .window = {.file = -1, .file_bytes = sizeof file, .bytes = file, .capacity = sizeof file, .size = sizeof file},
        .store = DISK_ID,
        .sequence = SEQUENCE};
}

/* Makes a log of the first batches, one by one; the last one stays in the plan. Returns whether all were accepted. */
static bool read_slowly(struct dgraft_log_index *log, struct dgraft_plan *plan, uint64_t count)
{
    struct dgraft_scanned scanned;
    cr_assert(dgraft_log_index_init(log, 8));
    dgraft_log_index_begin(log, (struct dgraft_position){0, 0});
    for (uint64_t i = 0; i < count; i++) {
        if (i > 0) {
            dgraft_log_index_apply(log, plan);
        }
        if (dgraft_scan_batch(&scan, i * BATCH_BYTES, &scanned, plan) != 0 || scanned.look != DGRAFT_LOOK_GOOD ||
            dgraft_scan_follows(log, &scanned.batch, plan, i + 1, log->newest.checksum) != DGRAFT_ACCEPT ||
            !dgraft_log_index_reserve(log, plan)) {
            return false;
        }
    }
    return true;
}

/* Checks the run after the first batch. Returns the number of its newest batch. */
static uint64_t check_run(uint64_t end, uint64_t limit)
{
    struct dgraft_log_index quick;
    struct dgraft_log_index slow;
    struct dgraft_plan plan = {0};
    struct dgraft_batch_run run;
    cr_assert(read_slowly(&quick, &plan, 1));
    cr_assert(dgraft_scan_run(&scan, &plan, end, limit, &run));
    dgraft_log_index_apply(&quick, &plan);
    dgraft_log_index_extend(&quick, &run);
    cr_assert(read_slowly(&slow, &plan, run.newest.number + 1), "the run or the batch after it is refused");
    cr_assert(dgraft_position_equal(quick.last, slow.last) && quick.commit == slow.commit && quick.bytes == slow.bytes);
    cr_assert(quick.run_count == slow.run_count && quick.membership_count == slow.membership_count);
    cr_assert(slow.extent_count == 1 && quick.extents[0].last == slow.extents[0].last);
    cr_assert_eq(quick.newest.checksum, slow.newest.checksum);
    dgraft_plan_free(&plan);
    dgraft_log_index_free(&quick);
    dgraft_log_index_free(&slow);
    return run.newest.number;
}

Test(batch_runs, end_before_the_last_batch_and_within_their_limits)
{
    write_file(SIZE_MAX);
    cr_assert_eq(check_run(65536, UINT64_MAX), BATCHES - 1);
    cr_assert_eq(check_run(65536, 5), 4);
    scan.window.size = 6 * BATCH_BYTES + DGRAFT_BATCH_HEADER_BYTES;
    cr_assert_eq(check_run(65536, UINT64_MAX), 5, "the seventh is not wholly in the window");
}

Test(batch_runs, end_before_any_damage)
{
    for (version = 1; version <= DGRAFT_SEGMENT_VERSION; version++) {
        for (size_t bit = 0; bit < (size_t)8 * BATCH_BYTES; bit++) {
            write_file(SIZE_MAX);
            file[(size_t)CHANGED * BATCH_BYTES + bit / 8] ^= (uint8_t)(1u << bit % 8);
            cr_assert_eq(check_run(65536, UINT64_MAX), CHANGED - 1, "version %u, bit %zu", version, bit);
        }
    }
}

Test(batch_runs, end_before_damage_that_keeps_the_crc)
{
    write_file(SIZE_MAX);
    uint8_t *record = file + (size_t)CHANGED * BATCH_BYTES + DGRAFT_BATCH_HEADER_BYTES;
    record[24] ^= 1; /* its time */
    dgraft_put_u32(record + DGRAFT_RECORD_HEADER_BYTES - 4, dgraft_record_header_checksum(record));
    cr_assert_eq(check_run(65536, UINT64_MAX), CHANGED - 1);
}

Test(batch_runs, hold_only_what_is_accepted_batch_by_batch_whatever_a_field_says)
{
    for (version = 1; version <= DGRAFT_SEGMENT_VERSION; version++) {
        for (size_t bit = 0; bit < (size_t)8 * BATCH_BYTES; bit++) {
            write_file(bit);
            cr_assert_geq(check_run(65536, UINT64_MAX), CHANGED - 1, "version %u, bit %zu", version, bit);
        }
    }
}

/* A record that memory spoiled after it was framed, and before it was written: the batch's checksum fits what is on the
 * disk, the record's own do not. Of a payload, opening a log trusts the first; whoever reads the entry does not.
 */
#include "storage_rig.h"

#include <criterion/criterion.h>
#include <dgraft/inspect.h>
#include <string.h>

enum { PAYLOAD_BYTES = 48, RECORD_BYTES = DGRAFT_RECORD_HEADER_BYTES + PAYLOAD_BYTES, SPOILED = 2, BATCH_MAX = 3 };

static struct memory_fs *memory;
static struct rig_log wanted;
static struct dgraft_storage *storage;
static struct dgraft_why why;

static void open_storage(void)
{
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", NULL, &storage, &why), DGRAFT_OK, "%s", why.text);
}

/* Writes entries from an index on as one batch; of the one SPOILED a bit was flipped at `offset`; 0: none. */
static void append(dgraft_index first, uint32_t count, size_t offset)
{
    uint8_t bytes[BATCH_MAX * RECORD_BYTES] = {0};
    struct dgraft_entry entries[BATCH_MAX];
    struct iovec piece = {bytes, count * RECORD_BYTES};
    for (uint32_t i = 0; i < count; i++) {
        uint8_t *record = bytes + (size_t)i * RECORD_BYTES;
        memset(record + DGRAFT_RECORD_HEADER_BYTES, 'a', PAYLOAD_BYTES);
        entries[i] =
            (struct dgraft_entry){.index = first + i,
                                  .term = 1,
                                  .payload_bytes = PAYLOAD_BYTES,
                                  .checksum = dgraft_crc32c(0, record + DGRAFT_RECORD_HEADER_BYTES, PAYLOAD_BYTES),
                                  .kind = DGRAFT_ENTRY_COMMAND};
        dgraft_record_encode_header(&(struct dgraft_record){.entry = entries[i]}, record);
        record[offset] ^= offset != 0 && first + i == SPOILED ? 1 : 0;
    }
    const struct dgraft_storage_write write = {.log = true,
                                               .keep = first - 1,
                                               .first = first,
                                               .count = count,
                                               .last = {first + count - 1, 1},
                                               .records = &piece,
                                               .record_pieces = 1,
                                               .entries = entries,
                                               .wall_clock_ns = 1000};
    cr_assert_eq(dgraft_storage_prepare(storage, &write), DGRAFT_OK);
    dgraft_storage_perform(storage);
    cr_assert_eq(dgraft_storage_complete(storage, &why), DGRAFT_OK, "%s", why.text);
}

static void setup(void)
{
    memory = memory_fs_new();
    cr_assert_eq(rig_format(memory_fs_seam(memory), &wanted, &why), DGRAFT_OK, "%s", why.text);
    open_storage();
}

static void teardown(void)
{
    dgraft_storage_abandon(storage);
    memory_fs_free(memory);
}

static void see(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                enum dgraft_refusal refusal)
{
    (void)context;
    (void)path;
    (void)offset;
    (void)record;
    (void)refusal;
}

Test(spoiled_records, of_which_the_payload_is_are_found_when_read, .init = setup, .fini = teardown)
{
    const struct dgraft_inspect_visitor visitor = {.record = see};
    struct dgraft_inspect_summary summary;
    uint8_t bytes[RECORD_BYTES];
    uint32_t count;
    size_t used;
    append(SPOILED, 1, DGRAFT_RECORD_HEADER_BYTES + 5);
    append(SPOILED + 1, 1, 0);
    cr_assert_eq(dgraft_storage_close(storage, &why), DGRAFT_OK, "%s", why.text);
    open_storage();
    cr_assert_eq(dgraft_storage_read(storage, SPOILED + 1, SPOILED + 1, bytes, sizeof bytes, &count, &used, &why),
                 DGRAFT_OK, "%s", why.text);
    cr_assert_eq(dgraft_storage_read(storage, SPOILED, SPOILED, bytes, sizeof bytes, &count, &used, &why),
                 DGRAFT_STATUS_DAMAGED, "it is never served");
    cr_assert_eq(dgraft_inspect(memory_fs_seam(memory), "node", &visitor, &summary, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_gt(summary.damages, 0, "whoever is shown records is told");
    /* What a read that finds damage leads to. */
    cr_assert_eq(dgraft_storage_reopen(NULL, &storage, &why), DGRAFT_STATUS_DAMAGED);
    cr_assert_not_null(strstr(why.text, "index 2"), "%s", why.text);
}

/* A node whose last entry states a higher term than it has would be voted for without what others committed. */
Test(spoiled_records, of_which_the_term_is_are_refused_at_once, .init = setup, .fini = teardown)
{
    append(SPOILED, 1, 17);
    cr_assert_eq(dgraft_storage_close(storage, &why), DGRAFT_OK, "%s", why.text);
    storage = NULL;
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", NULL, &storage, &why), DGRAFT_STATUS_DAMAGED);
    cr_assert_not_null(strstr(why.text, "index 2"), "%s", why.text);
}

/* Nearly all records are gone through as runs: in the midst of one, too, each header is compared with its checksum. */
Test(spoiled_records, among_others_are_refused_whatever_of_their_header_is_wrong)
{
    for (size_t offset = 0; offset < DGRAFT_RECORD_HEADER_BYTES; offset += 5) {
        setup();
        append(SPOILED - 1, BATCH_MAX, offset);
        cr_assert_eq(dgraft_storage_close(storage, &why), DGRAFT_OK, "%s", why.text);
        storage = NULL;
        cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", NULL, &storage, &why),
                     offset == 0 ? DGRAFT_OK : DGRAFT_STATUS_DAMAGED, "byte %zu", offset);
        teardown();
    }
}

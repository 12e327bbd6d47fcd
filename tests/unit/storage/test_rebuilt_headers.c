/* A header that is made from a segment's first batch says what the damaged one said. */
#include "storage_rig.h"

#include "storage/inspection/rebuilt_headers.h"
#include "storage/log/disk_format.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

/* Each start after a crash writes the last batch again, into a new segment. */
static void write_and_crash(struct dgraft_fs *fs, unsigned times)
{
    const struct dgraft_storage_options options = {.segment_bytes = 12288, .runs_max = 8};
    struct rig_log *log = calloc(1, sizeof *log);
    struct dgraft_why why;
    cr_assert_eq(rig_format(fs, log, &why), DGRAFT_OK);
    for (unsigned i = 0; i < times; i++) {
        const struct rig_write write = {.log = true, .keep = 1 + i, .count = 1, .entry_term = 1, .payload_bytes = 100};
        struct dgraft_storage *storage;
        cr_assert_eq(dgraft_storage_open(fs, "node", &options, &storage, &why), DGRAFT_OK, "%s", why.text);
        cr_assert_eq(rig_do(storage, log, &write), DGRAFT_OK);
        rig_apply(log, &write);
        dgraft_storage_abandon(storage);
    }
    free(log);
}

static struct dgraft_segment_header read_header(struct dgraft_fs *fs, const char *path)
{
    uint8_t block[DGRAFT_BLOCK_BYTES];
    struct dgraft_segment_header header;
    const int file = fs->ops->open(fs, path, DGRAFT_FS_READ);
    cr_assert_eq(fs->ops->pread(fs, file, block, sizeof block, 0), sizeof block, "%s", path);
    cr_assert_eq(fs->ops->close(fs, file), 0);
    dgraft_segment_decode(block, sizeof block, &header);
    return header;
}

Test(rebuilt_headers, equal_the_lost_ones_even_where_numbers_are_skipped)
{
    struct memory_fs *memory = memory_fs_new();
    struct dgraft_fs *fs = memory_fs_seam(memory);
    unsigned skips = 0;
    write_and_crash(fs, 3);
    for (unsigned sequence = 4; sequence > 0; sequence--) {
        struct rebuilt_headers view;
        char path[40];
        uint64_t size;
        (void)snprintf(path, sizeof path, "node/log-%016u", sequence);
        const struct dgraft_segment_header lost = read_header(fs, path);
        struct dgraft_fs *rebuilding = dgraft_rebuilt_headers_fs(&view, fs, &lost.identity);
        uint8_t *bytes = memory_fs_bytes(memory, path, &size);
        if (size == DGRAFT_BLOCK_BYTES) {
            continue; /* a later segment has its only batch */
        }
        bytes[2000] ^= 1;
        const struct dgraft_segment_header made = read_header(rebuilding, path);
        cr_assert(made.refusal == DGRAFT_ACCEPT && view.has_rebuilt && view.open == NULL, "%s", path);
        cr_assert(made.first_batch == lost.first_batch && made.follows == lost.follows && made.chain == lost.chain,
                  "%s", path);
        skips += lost.follows + 1 != lost.first_batch;
        bytes[DGRAFT_BLOCK_BYTES + 20] ^= 1;
        cr_assert_eq(read_header(rebuilding, path).refusal, DGRAFT_REFUSAL_CHECKSUM, "the first batch is damaged, too");
    }
    cr_assert_gt(skips, 0);
    memory_fs_free(memory);
}

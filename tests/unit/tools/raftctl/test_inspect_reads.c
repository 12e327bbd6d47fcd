/* `raftctl inspect` reads a healthy directory at most twice. */
#include "tests/unit/tools/log_rig.h"

#include <criterion/criterion.h>

TestSuite(inspect_reads, .init = setup, .fini = teardown);

static uint64_t read_bytes;

static ssize_t count_read(struct dgraft_fs *self, int file, void *bytes, size_t size, uint64_t offset)
{
    const ssize_t got = plain->pread(self, file, bytes, size, offset);
    read_bytes += got > 0 ? (uint64_t)got : 0;
    return got;
}

static void expect_reads(const struct inspect_options *view, uint64_t bytes_max)
{
    for (int json = 0; json < 2; json++) {
        free(out);
        FILE *stream = open_memstream(&out, &out_bytes);
        read_bytes = 0;
        cr_assert((json ? inspect_show_json : inspect_show_text)(stream, fs, "n1", view));
        cr_assert_eq(fclose(stream), 0);
        cr_assert_leq(read_bytes, bytes_max, "%zu of %zu", (size_t)read_bytes, (size_t)bytes_max);
    }
}

/* Headers are read more often, for which this allows a tenth. */
static void expect_two_reads(uint64_t quiet_reads)
{
    const uint64_t size = memory_fs_used(memory);
    struct inspect_options view = {.from = 1, .to = UINT64_MAX, .finds_owner = true};
    plain = fs->ops;
    hooked = *plain;
    hooked.pread = count_read;
    fs->ops = &hooked;
    for (view.rows = INSPECT_ROWS_SOME; view.rows <= INSPECT_ROWS_NONE; view.rows++) {
        expect_reads(&view, 2 * size + size / 10);
    }
    view.quiet = true;
    expect_reads(&view, quiet_reads * size + size / 10);
    fs->ops = plain;
}

/* Writes batches of `puts` entries each, with a small one before every batch. */
static void write_log(unsigned batches, unsigned puts)
{
    char value[4000] = "";
    struct dgraft_storage *storage;
    memset(value, 'v', sizeof value - 1);
    cr_assert_eq(
        dgraft_storage_open(fs, "n1", &(struct dgraft_storage_options){.segment_bytes = 1 << 21}, &storage, &why),
        DGRAFT_OK);
    for (unsigned i = 0; i < 2 * batches; i++) {
        while (count < (i % 2 == 1 ? puts : 1)) {
            add_put("key", value);
        }
        write_batch_to(storage, keep);
    }
    cr_assert_eq(dgraft_storage_close(storage, &why), DGRAFT_OK);
}

Test(inspect_reads, a_log_of_small_batches_twice)
{
    write_log(900, 1);
    expect_two_reads(1);
}

Test(inspect_reads, a_log_of_large_batches_twice)
{
    write_log(40, 70);
    expect_two_reads(1);
}

Test(inspect_reads, a_snapshot_twice)
{
    static uint8_t bytes[8192];
    char value[8000] = "";
    struct kv *store = kv_new();
    const struct dgraft_state_machine machine = kv_machine(store);
    memset(value, 'v', sizeof value - 1);
    for (unsigned i = 0; i < 500; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "%u", i);
        const struct dgraft_applied put = {.position = {2, 1},
                                           .tag = KV_PUT,
                                           .payload = bytes,
                                           .payload_bytes = (uint32_t)kv_bytes_entry(bytes, key, value)};
        machine.apply(machine.context, &put, 1);
    }
    add_put("key", "value");
    write_batch(2);
    write_snapshot(2, &(struct sessions){.count = 0}, store);
    kv_free(store);
    expect_two_reads(2);
}

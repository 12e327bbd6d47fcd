/* Terms that the storage no longer has in memory. A start that cannot read one fails, and can be repeated: an error of
 * the file system says nothing about the log. */
#include "storage_rig.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>

enum { TERMS = 30 };

static const struct dgraft_storage_options few_runs = {.segment_bytes = 8192, .runs_max = 4, .successor = 4711};

static struct memory_fs *memory;
static struct dgraft_storage *storage;
static struct rig_log *wanted;
static struct dgraft_why why;

static void open_storage(void)
{
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &few_runs, &storage, &why), DGRAFT_OK, "%s",
                 why.text);
}

static void do_one(struct rig_write write)
{
    cr_assert_eq(rig_do(storage, wanted, &write), DGRAFT_OK);
    rig_apply(wanted, &write);
}

/* A log with an entry of each term, far more than the storage remembers. */
static void setup(void)
{
    memory = memory_fs_new();
    wanted = calloc(1, sizeof *wanted);
    cr_assert_eq(rig_format(memory_fs_seam(memory), wanted, &why), DGRAFT_OK);
    open_storage();
    for (dgraft_term term = 2; term <= TERMS; term++) {
        do_one((struct rig_write){.state = true,
                                  .term = term,
                                  .log = true,
                                  .keep = wanted->last,
                                  .count = 1,
                                  .entry_term = term,
                                  .payload_bytes = 700});
    }
}

static void teardown(void)
{
    dgraft_storage_abandon(storage);
    memory_fs_free(memory);
    free(wanted);
}

/* Fails each call of a start, once or for ever. */
static void fail_starts(int error, bool for_ever)
{
    struct memory_fs *const before = memory;
    bool reached = true;
    for (uint64_t call = 1; reached; call++) {
        size_t failed;
        memory = memory_fs_copy(before);
        memory_fs_fail_at(memory, call, error, for_ever);
        const enum dgraft_status status =
            dgraft_storage_open(memory_fs_seam(memory), "node", &few_runs, &storage, &why);
        (void)memory_fs_failed(memory, &failed);
        reached = failed > 0;
        memory_fs_fail_at(memory, 0, 0, false);
        cr_assert(status == DGRAFT_OK || status == DGRAFT_STATUS_IO, "call %d: %s", (int)call, why.text);
        if (status != DGRAFT_OK) {
            open_storage();
        }
        const char *differs = rig_differs_beside_damage(storage, wanted);
        cr_assert_null(differs, "call %d: %s", (int)call, differs);
        struct dgraft_found found;
        dgraft_storage_found(storage, &found);
        cr_assert_eq(found.compacted.term, wanted->terms[found.compacted.index], "call %d", (int)call);
        dgraft_storage_abandon(storage);
        memory_fs_free(memory);
    }
    memory = before;
    storage = NULL;
}

TestSuite(unread_terms, .init = setup, .fini = teardown);

Test(unread_terms, of_the_first_entry_end_a_start)
{
    do_one((struct rig_write){.operation = RIG_SNAPSHOT, .keep = 20});
    do_one((struct rig_write){.operation = RIG_FORGET, .keep = 15});
    dgraft_storage_abandon(storage);
    fail_starts(EMFILE, false);
    fail_starts(EIO, true);
}

Test(unread_terms, of_the_entry_after_damage_end_a_start)
{
    uint64_t size;
    dgraft_storage_abandon(storage);
    uint8_t *bytes = memory_fs_bytes(memory, "node/log-0000000000000002", &size);
    bytes[4096 + 400] ^= 1;
    fail_starts(EMFILE, false);
    fail_starts(EIO, true);
}

Test(unread_terms, are_not_needed_to_plan_a_write)
{
    const struct dgraft_storage_write write = {.log = true, .keep = 9, .first = 10, .last = {9, 9}, .commit = 1};
    const uint64_t calls = memory_fs_calls(memory);
    cr_assert_eq(dgraft_storage_prepare(storage, &write), DGRAFT_OK);
    cr_assert_eq(memory_fs_calls(memory), calls);
    dgraft_storage_perform(storage);
    cr_assert_eq(dgraft_storage_complete(storage, &why), DGRAFT_OK);
    wanted->last = 9;
    do_one((struct rig_write){.log = true, .keep = 5, .count = 2, .entry_term = TERMS, .payload_bytes = 10});
    cr_assert_null(rig_differs(storage, wanted));
    cr_assert_eq(dgraft_storage_close(storage, &why), DGRAFT_OK);
    open_storage();
    cr_assert_null(rig_differs(storage, wanted));
}

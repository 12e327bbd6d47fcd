/* Bytes that read wrong at one start and right at the next one, as a bad cable, controller or memory makes them: what
 * was right comes back. */
#include "storage_rig.h"

#include <criterion/criterion.h>
#include <dgraft/inspect.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SECTOR = 512, SEEDS = 400, STEPS = 40 };

static const struct dgraft_storage_options refusing = {.segment_bytes = 12288, .runs_max = 8};
static const struct dgraft_storage_options forgetting = {.segment_bytes = 12288, .runs_max = 8, .successor = 4711};

static struct memory_fs *memory;
static struct dgraft_storage *storage;
static struct rig_log *wanted;
static struct dgraft_why why;
static struct dgraft_found found;

/* What a sector held, and holds while it reads wrong. */
struct misread {
    char path[MEMORY_PATH_BYTES];
    uint64_t at;
    uint8_t right[SECTOR];
    uint8_t wrong[SECTOR];
};

static void open_storage(const struct dgraft_storage_options *options)
{
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", options, &storage, &why), DGRAFT_OK, "%s",
                 why.text);
    dgraft_storage_found(storage, &found);
}

static void begin(void)
{
    memory = memory_fs_new();
    wanted = calloc(1, sizeof *wanted);
    cr_assert_eq(rig_format(memory_fs_seam(memory), wanted, &why), DGRAFT_OK);
    open_storage(&refusing);
}

static void end(void)
{
    dgraft_storage_abandon(storage);
    memory_fs_free(memory);
    free(wanted);
}

static void do_one(struct rig_write write)
{
    cr_assert_eq(rig_do(storage, wanted, &write), DGRAFT_OK);
    rig_apply(wanted, &write);
}

static void append(uint32_t count, uint32_t payload_bytes)
{
    do_one((struct rig_write){
        .log = true, .keep = wanted->last, .count = count, .entry_term = wanted->term, .payload_bytes = payload_bytes});
}

static void close_storage(void)
{
    cr_assert_eq(dgraft_storage_close(storage, &why), DGRAFT_OK, "%s", why.text);
    storage = NULL;
}

static void as_wanted(const char *when)
{
    struct rig_log log = *wanted;
    log.begin = log.snapshot > log.begin ? log.snapshot : log.begin; /* after damage it may begin there */
    const char *differs = rig_differs_beside_damage(storage, &log);
    cr_assert_null(differs, "%s: %s (%s)", when, differs, found.damage_found);
}

static uint8_t *sector(const struct misread *misread)
{
    uint64_t size;
    uint8_t *bytes = memory_fs_bytes(memory, misread->path, &size);
    return bytes == NULL || size < misread->at + SECTOR ? NULL : bytes + misread->at;
}

/* From now on the sector around `at` reads as zeros, or with one wrong bit. */
static struct misread spoil(const char *path, uint64_t at, bool zeros)
{
    struct misread misread = {.at = at / SECTOR * SECTOR};
    (void)snprintf(misread.path, sizeof misread.path, "%s", path);
    uint8_t *bytes = sector(&misread);
    cr_assert_not_null(bytes);
    memcpy(misread.right, bytes, SECTOR);
    if (zeros) {
        memset(bytes, 0, SECTOR);
    } else {
        bytes[at % SECTOR] ^= 4;
    }
    memcpy(misread.wrong, bytes, SECTOR);
    return misread;
}

/* It reads right again, unless something else was written there. */
static void heal(const struct misread *misread)
{
    uint8_t *bytes = sector(misread);
    if (bytes != NULL && memcmp(bytes, misread->wrong, SECTOR) == 0) {
        memcpy(bytes, misread->right, SECTOR);
    }
}

/* Four segments with the entries 1, 2 to 5, 6 to 9 and 10 to 13. The newest one has space for a few small batches. */
static void fill(void)
{
    begin();
    for (int i = 0; i < 6; i++) {
        append(2, i < 4 ? 1900 : 1200);
    }
}

Test(misreads, of_an_older_header_leave_the_segment_as_it_is)
{
    uint64_t size;
    fill();
    dgraft_storage_abandon(storage); /* the next start writes the newest batch again, and gives space back */
    const char *const path = "node/log-0000000000000002";
    const struct misread misread = spoil(path, 100, false);
    uint8_t *before = malloc(12288);
    memcpy(before, memory_fs_bytes(memory, path, &size), 12288);
    cr_assert_eq(size, 12288u);
    open_storage(&refusing);
    cr_assert_gt(found.damage_count, 0u);
    as_wanted("with the wrong byte");
    const uint8_t *after = memory_fs_bytes(memory, path, &size);
    cr_assert(size == 12288 && memcmp(before, after, size) == 0, "intact batches were destroyed");
    close_storage();
    heal(&misread);
    open_storage(&refusing);
    cr_assert_eq(found.damage_count, 0u);
    as_wanted("with the right byte");
    free(before);
    end();
}

/* While the storage is opened, all batches of the newest segment read as zeros: the log ends where `state` says. */
static void open_without_end(struct misread misreads[16])
{
    for (size_t i = 0; i < 16; i++) {
        misreads[i] = spoil("node/log-0000000000000004", 4096 + i * SECTOR, true);
    }
    open_storage(&refusing);
}

static void heal_end(const struct misread misreads[16])
{
    for (size_t i = 0; i < 16; i++) {
        heal(&misreads[i]);
    }
}

/* The end of the log as `state` knows it is where the next segment continues. */
Test(misreads, of_the_logs_end_do_not_contradict_what_follows)
{
    struct misread misreads[16];
    fill();
    close_storage();
    open_without_end(misreads);
    cr_assert_gt(found.damage_count, 0u);
    as_wanted("with zeros");
    cr_assert_eq(rig_repair(storage, wanted), DGRAFT_OK);
    append(1, 10);
    close_storage();
    heal_end(misreads);
    open_storage(&refusing);
    cr_assert_eq(found.damage_count, 0u);
    as_wanted("with the right bytes");
    end();
}

/* Nobody knows of batches after the end that `state` says. If they can be read again, they are not taken for later
 * ones, even if the header is damaged that says where the log continued. */
Test(misreads, of_the_logs_end_use_no_number_twice)
{
    struct misread misreads[16];
    fill();
    close_storage();
    open_storage(&refusing);
    struct rig_log *known = calloc(1, sizeof *known);
    *known = *wanted;
    for (int i = 0; i < 4; i++) {
        append(1, 10);
    }
    dgraft_storage_abandon(storage);
    *wanted = *known;
    open_without_end(misreads);
    do_one((struct rig_write){.state = true, .term = 2});
    for (int i = 0; i < 4; i++) {
        append(1, 3000);
    }
    close_storage();
    heal_end(misreads);
    (void)spoil("node/log-0000000000000005", 100, false);
    open_storage(&refusing);
    as_wanted("with the old batches");
    free(known);
    end();
}

/* The storage continues with what it could read, with another disk id. Nothing else counts from then on. */
Test(misreads, of_the_newest_header_stay_forgotten)
{
    fill();
    close_storage();
    const struct misread misread = spoil("node/log-0000000000000004", 100, false);
    open_storage(&forgetting);
    cr_assert(found.forgot);
    const struct dgraft_position last = found.last;
    cr_assert_lt(last.index, wanted->last);
    close_storage();
    heal(&misread);
    open_storage(&refusing);
    cr_assert_not(found.forgot);
    cr_assert_eq(found.damage_count, 0u);
    cr_assert_eq(found.last.index, last.index);
    cr_assert_eq(found.last.term, last.term);
    end();
}

Test(misreads, of_an_unused_segment_do_not_matter)
{
    const uint64_t places[] = {4096, 5000, 9000};
    for (size_t i = 0; i < 6; i++) {
        begin();
        append(1, 10);
        dgraft_storage_spare(storage);
        (void)spoil("node/log-0000000000000003", places[i / 2], false);
        if (i % 2 == 0) {
            dgraft_storage_abandon(storage);
            open_storage(&refusing);
        } else {
            (void)spoil("node/log-0000000000000003", 0, false);
            cr_assert_eq(dgraft_storage_reopen(&refusing, &storage, &why), DGRAFT_OK, "%s", why.text);
            dgraft_storage_found(storage, &found);
        }
        cr_assert_str_empty(found.damage_found);
        as_wanted("with a wrong byte in a segment that was never used");
        end();
    }
}

struct wanted_batch {
    dgraft_index first;
    uint32_t count;
    char path[MEMORY_PATH_BYTES];
    uint64_t offset;
};

static void note_batch(void *context, const char *path, const struct dgraft_batch *batch)
{
    struct wanted_batch *sought = context;
    if (batch->first == sought->first && batch->count == sought->count) {
        (void)snprintf(sought->path, sizeof sought->path, "%s", path);
        sought->offset = batch->offset;
    }
}

static void spoil_batch(dgraft_index first, uint32_t count)
{
    struct wanted_batch sought = {.first = first, .count = count};
    const struct dgraft_inspect_visitor visitor = {.context = &sought, .batch = note_batch};
    struct dgraft_inspect_summary summary;
    cr_assert_eq(dgraft_inspect(memory_fs_seam(memory), "node", &visitor, &summary, &why), DGRAFT_OK);
    cr_assert_neq(sought.offset, 0u);
    (void)spoil(sought.path, sought.offset + 20, false);
}

/* The first batch that can be read follows entry 6 of term 1, which a batch that cannot be read replaced. */
Test(misreads, the_log_begins_after_the_entry_that_the_snapshot_holds)
{
    begin();
    append(3, 2600);
    append(2, 2600);
    do_one((struct rig_write){.log = true, .keep = 6});
    do_one((struct rig_write){
        .state = true, .term = 2, .log = true, .keep = 4, .count = 4, .entry_term = 2, .payload_bytes = 10});
    append(1, 10);
    wanted->commit = 6;
    do_one((struct rig_write){.operation = RIG_SNAPSHOT, .keep = 6});
    do_one((struct rig_write){.operation = RIG_FORGET, .keep = 6});
    close_storage();
    spoil_batch(5, 2);
    spoil_batch(5, 4);
    for (int i = 0; i < 3; i++) {
        open_storage(&refusing);
        as_wanted(i == 0 ? "damaged" : i == 1 ? "repaired" : "with a newer snapshot");
        cr_assert_eq(rig_repair(storage, wanted), DGRAFT_OK);
        if (i == 1) {
            do_one((struct rig_write){.operation = RIG_SNAPSHOT, .keep = 8});
        }
        close_storage();
    }
    end();
}

/* The log is cut back to an entry that is damaged, but that the snapshot holds. */
Test(misreads, the_snapshot_knows_the_term_of_a_damaged_last_entry)
{
    fill();
    wanted->commit = 7;
    do_one((struct rig_write){.operation = RIG_SNAPSHOT, .keep = 7});
    close_storage();
    (void)spoil("node/log-0000000000000003", 100, false);
    open_storage(&refusing);
    do_one((struct rig_write){.state = true, .term = 2, .log = true, .keep = 7});
    dgraft_storage_abandon(storage);
    open_storage(&refusing);
    as_wanted("cut back");
    append(1, 10);
    as_wanted("continued");
    end();
}

Test(misreads, are_refused_before_a_write_if_a_complete_log_is_wanted)
{
    const struct dgraft_storage_options complete = {.segment_bytes = 12288, .runs_max = 8, .complete = true};
    fill();
    dgraft_storage_abandon(storage);
    const struct misread misread = spoil("node/log-0000000000000002", 100, false);
    const uint64_t before = memory_fs_hash(memory);
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &complete, &storage, &why), DGRAFT_STATUS_DAMAGED);
    cr_assert_not_null(strstr(why.text, "nothing was changed"), "%s", why.text);
    cr_assert_eq(memory_fs_hash(memory), before);
    heal(&misread);
    open_storage(&complete);
    as_wanted("complete");
    end();
}

Test(misreads, of_entries_that_the_snapshot_holds_leave_the_log_complete)
{
    const struct dgraft_storage_options complete = {.segment_bytes = 12288, .runs_max = 8, .complete = true};
    fill();
    wanted->commit = 5;
    do_one((struct rig_write){.operation = RIG_SNAPSHOT, .keep = 5});
    close_storage();
    (void)spoil("node/log-0000000000000002", 100, false);
    open_storage(&complete);
    cr_assert_eq(found.damage_count, 0u);
    as_wanted("with a snapshot");
    end();
}

static uint64_t random_state;

static uint64_t below(uint64_t limit)
{
    random_state ^= random_state << 13;
    random_state ^= random_state >> 7;
    random_state ^= random_state << 17;
    return (random_state >> 11) % limit;
}

/* Appends, truncates, marks, makes a snapshot, or drops what it holds. */
static void do_any(void)
{
    const dgraft_index low = wanted->commit > 0 ? wanted->commit : 1;
    const uint64_t what = below(16);
    if (what < 9) {
        append(1 + (uint32_t)below(5), (uint32_t)below(below(3) == 0 ? 2500 : 300));
        wanted->commit = low + below(wanted->last - low + 1);
    } else if (what < 12) {
        do_one((struct rig_write){.state = true,
                                  .term = wanted->term + 1,
                                  .vote = (dgraft_node_id)below(4),
                                  .log = true,
                                  .keep = low + below(wanted->last - low + 1),
                                  .count = (uint32_t)below(4),
                                  .entry_term = wanted->term + 1,
                                  .payload_bytes = 200});
    } else if (what < 14) {
        do_one((struct rig_write){.log = true, .keep = wanted->last});
    } else if (what == 14 && wanted->commit > wanted->snapshot) {
        do_one((struct rig_write){.operation = RIG_SNAPSHOT, .keep = wanted->commit});
    } else if (wanted->snapshot > 0) {
        do_one((struct rig_write){.operation = RIG_FORGET, .keep = wanted->snapshot});
    }
    if (below(3) == 0) {
        dgraft_storage_spare(storage);
    }
}

/* Returns the path of a segment, any of those in use. */
static void pick_segment(char path[MEMORY_PATH_BYTES], uint64_t *size)
{
    do {
        (void)snprintf(path, MEMORY_PATH_BYTES, "node/log-%016llu", (unsigned long long)(1 + below(64)));
    } while (memory_fs_bytes(memory, path, size) == NULL || *size < SECTOR);
}

/* One or two sectors of a closed log read wrong at one start, in any history. Returns whether the node forgot its
 * promises. */
static bool misread_any(void)
{
    struct misread misreads[2];
    const size_t count = 1 + below(2);
    for (size_t i = 0; i < count; i++) {
        char path[MEMORY_PATH_BYTES];
        uint64_t size;
        pick_segment(path, &size);
        misreads[i] = spoil(path, below(size / SECTOR * SECTOR), below(2) == 0);
    }
    const enum dgraft_status status = dgraft_storage_open(memory_fs_seam(memory), "node", &forgetting, &storage, &why);
    bool forgot = false;
    if (status == DGRAFT_OK) {
        dgraft_storage_found(storage, &found);
        forgot = found.forgot;
        if (!forgot) {
            as_wanted("with wrong bytes");
            cr_assert(below(2) == 0 || rig_repair(storage, wanted) == DGRAFT_OK);
        }
        if (below(2) == 0) {
            close_storage();
        } else {
            dgraft_storage_abandon(storage);
        }
    }
    for (size_t i = count; i > 0; i--) {
        heal(&misreads[i - 1]);
    }
    open_storage(&refusing);
    cr_assert_not(found.forgot);
    if (!forgot) {
        as_wanted("with the right bytes");
    }
    return forgot;
}

Test(misreads, in_any_history_cost_nothing_for_ever)
{
    unsigned forgotten = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        random_state = seed * 0x9E3779B97F4A7C15u;
        cr_log_info("seed %llu", (unsigned long long)seed);
        begin();
        for (uint64_t steps = 5 + below(STEPS); steps > 0; steps--) {
            do_any();
        }
        close_storage();
        forgotten += misread_any() ? 1 : 0;
        end();
    }
    cr_assert_lt(forgotten, SEEDS / 2u);
}

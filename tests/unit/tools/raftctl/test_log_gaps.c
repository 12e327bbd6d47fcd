/* What `raftctl log` and `raftctl inspect` say about repaired entries, and about missing kept segments. */
#include "tests/unit/tools/log_rig.h"

#include <criterion/criterion.h>
#include <dgraft/history.h>

TestSuite(gaps, .init = setup, .fini = teardown);

static void damage(const char *text)
{
    char path[64];
    for (unsigned sequence = 1; sequence < 20; sequence++) {
        uint64_t size = 0;
        uint8_t *bytes = has_segment(sequence, path) ? memory_fs_bytes(memory, path, &size) : NULL;
        for (uint8_t *at; bytes != NULL && (at = memmem(bytes, size, text, strlen(text))) != NULL;) {
            *at ^= 1;
        }
    }
}

/* Entries 3 to 5 are damaged, and entry 6 follows them. */
static void write_damaged_log(void)
{
    add_text("first");
    write_batch(2);
    for (int i = 0; i < 3; i++) {
        add_text("needle");
    }
    write_batch(2);
    add_text("last");
    write_batch(3);
    damage("needle");
}

static void repair(dgraft_index index, const char *text)
{
    const dgraft_index last = keep;
    struct dgraft_storage *storage = open_storage();
    keep = index - 1;
    add_text(text);
    const struct iovec piece = {records, records_bytes};
    const struct dgraft_storage_write write = {.log = true,
                                               .mends = true,
                                               .keep = last,
                                               .first = index,
                                               .count = 1,
                                               .last = {last, term},
                                               .records = &piece,
                                               .record_pieces = 1,
                                               .commit = 3,
                                               .membership = 1,
                                               .entries = entries};
    cr_assert_eq(dgraft_storage_prepare(storage, &write), DGRAFT_OK);
    dgraft_storage_perform(storage);
    cr_assert_eq(dgraft_storage_complete(storage, &why), DGRAFT_OK);
    cr_assert_eq(dgraft_storage_close(storage, &why), DGRAFT_OK);
    keep = last, count = 0, records_bytes = 0;
}

static void expect_in(const char *text, const char *part)
{
    cr_assert_not_null(strstr(text, part), "no \"%s\" in %s", part, text);
}

static void expect_no_gap(void)
{
    cr_assert(show(), "%s", messages);
    cr_assert_null(strstr(messages, "damaged here"), "%s", messages);
}

Test(gaps, shrink_with_each_repair)
{
    write_damaged_log();
    cr_assert_not(show());
    expect_in(story(), "gap:3-5 ");
    repair(4, "again");
    cr_assert_not(show());
    expect_in(story(), "gap:3-3 gap:5-5 ");
    repair(5, "again");
    repair(3, "again");
    expect_no_gap();

    options.mode = LOG_MODE_STATS;
    expect_no_gap();
    options.mode = LOG_MODE_FOLLOW, options.filter.to = 6;
    expect_no_gap();
    options.mode = LOG_MODE_RAW, options.json = false, options.filter.from = options.filter.to = 3;
    expect_no_gap();
    cr_assert_str_eq(out, "again");
}

Test(gaps, stay_if_the_repair_is_damaged)
{
    write_damaged_log();
    repair(3, "again");
    repair(4, "spoilt");
    repair(5, "again");
    damage("spoilt");
    cr_assert_not(show());
    expect_in(story(), "gap:4-4 ");
}

Test(gaps, end_where_a_leader_has_truncated_the_damage)
{
    write_damaged_log();
    repair(3, "again");
    keep = 3, term = 2;
    add_text("other");
    write_batch(4);
    expect_no_gap();
}

Test(gaps, do_not_follow_a_repair_whose_damaged_segment_was_dropped)
{
    write_damaged_log();
    fill_segment();
    repair(3, "again");
    write_snapshot(keep, &(struct sessions){.count = 0}, NULL);
    add_text("after");
    write_batch(keep + 1);
    char path[64];
    for (unsigned sequence = 1; has_segment(sequence, path); sequence++) {
        uint64_t size;
        const uint8_t *bytes = memory_fs_bytes(memory, path, &size);
        if (memmem(bytes, size, "again", 5) != NULL) {
            break;
        }
        cr_assert_eq(fs->ops->unlink(fs, path), 0);
    }
    expect_no_gap();
    expect_in(story(), "repaired:3-3 ");
}

static bool inspect_demands_backup(void)
{
    free(out);
    FILE *stream = open_memstream(&out, &out_bytes);
    (void)inspect_show_text(stream, fs, "n1", &(struct inspect_options){.rows = INSPECT_ROWS_NONE, .to = UINT64_MAX});
    cr_assert_eq(fclose(stream), 0);
    expect_in(out, "before a gap");
    return strstr(out, "need a backup") != NULL;
}

Test(gaps, need_a_backup_only_if_no_start_repairs_them)
{
    write_damaged_log();
    cr_assert_not(inspect_demands_backup(), "%s", out);

    write_snapshot(keep, &(struct sessions){.count = 0}, NULL);
    cr_assert(inspect_demands_backup(), "%s", out);

    add_text("needle");
    write_batch(keep);
    add_text("last");
    write_batch(keep + 1);
    damage("needle");
    cr_assert(inspect_demands_backup(), "the older gap stays: %s", out);
}

Test(gaps, in_the_kept_segments_are_named_with_a_command)
{
    struct dgraft_history_view view;
    char path[64];
    char kept[80];
    for (int i = 0; i < 9; i++) {
        fill_segment();
    }
    write_snapshot(keep, &(struct sessions){.count = 0}, NULL);
    cr_assert_eq(fs->ops->make_directory(fs, "n1/kept"), 0);
    for (unsigned sequence = 1; sequence <= 7 && has_segment(sequence, path); sequence++) {
        (void)snprintf(kept, sizeof kept, "n1/kept/%s", path + 3);
        const bool is_lost = sequence == 3 || sequence == 5 || sequence == 6;
        cr_assert_eq(is_lost ? fs->ops->unlink(fs, path) : fs->ops->rename(fs, path, kept), 0);
    }

    options.below = fs;
    fs = dgraft_history_fs(&view, fs, 1);
    cr_assert(show(), "%s", messages);
    cr_assert_null(strstr(messages, "not here"), "%s", messages);
    expect_in(messages, "entry 5 to 6: kept/log-0000000000000005 to log-0000000000000006 are");
    expect_in(messages, " raftctl log n1/kept/log-0000000000000004\n");
    expect_in(messages, "entry 3 to 3: kept/log-0000000000000003 is");
    expect_in(messages, " raftctl log n1/kept/log-0000000000000001 n1/kept/log-0000000000000002\n");
}

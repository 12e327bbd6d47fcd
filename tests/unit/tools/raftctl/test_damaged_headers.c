/* A damaged segment header is reported, and hides no entry from `raftctl inspect` and `log`. */
#include "tests/unit/tools/log_rig.h"
#include "tools/raftctl/log/log_raw.h"

#include <criterion/criterion.h>
#include <dgraft/history.h>

TestSuite(damaged_headers, .init = setup, .fini = teardown);

enum { BLOCK_BYTES = 4096, USED_BYTES = 152 };

static bool inspect(const char *path)
{
    const struct inspect_options all = {.rows = INSPECT_ROWS_ALL, .from = 1, .to = UINT64_MAX};
    free(out);
    FILE *stream = open_memstream(&out, &out_bytes);
    const bool healthy = inspect_show_json(stream, fs, path, &all);
    cr_assert_eq(fclose(stream), 0);
    return healthy;
}

static void expect_entries(const char *path, const char *expected)
{
    cr_assert_not(inspect(path));
    cr_assert_str_eq(story(), expected, "%s", out);
    cr_assert(strstr(out, "the segment's header") != NULL && strstr(out, "damage in 1 place") != NULL, "%s", out);
}

/* Damages each field of a header in turn, its padding, and all of it. */
static void damage_header(const char *path)
{
    uint64_t size;
    uint8_t good[BLOCK_BYTES];
    memcpy(good, memory_fs_bytes(memory, path, &size), sizeof good);
    cr_assert(inspect("n1"));
    char *all = strdup(story());
    (void)inspect(path);
    char *own = strdup(story());

    for (size_t at = 0; own[0] != '\0' && at <= USED_BYTES + 4; at += 4) {
        uint8_t *bytes = memory_fs_bytes(memory, path, &size);
        bytes[at] ^= 4;
        if (at > USED_BYTES) {
            memset(bytes, 0, BLOCK_BYTES);
        }
        expect_entries("n1", all);
        expect_entries(path, own);
        cr_assert_not_null(strstr(out, "One file cannot show whether its end is missing"));
        cr_assert_not(show());
        cr_assert_str_eq(story(), all);
        memcpy(memory_fs_bytes(memory, path, &size), good, sizeof good);
    }
    free(all);
    free(own);
}

Test(damaged_headers, hide_nothing_in_the_only_segment)
{
    damage_header("n1/log-0000000000000001");
}

Test(damaged_headers, hide_nothing_in_any_segment)
{
    char path[64];
    fill_segment();
    add_text("replaced");
    write_batch(2);
    keep = 2, term = 2;
    fill_segment();
    fill_segment();
    for (unsigned sequence = 1; has_segment(sequence, path); sequence++) {
        damage_header(path);
    }
}

static void damage_unneeded_header(void)
{
    uint64_t size;
    fill_segment();
    fill_segment();
    write_snapshot(3, &(struct sessions){.count = 0}, NULL);
    fill_segment();
    memory_fs_bytes(memory, "n1/log-0000000000000001", &size)[3000] ^= 4;
}

Test(damaged_headers, are_reported_by_log_where_the_node_does_not_need_them)
{
    damage_unneeded_header();
    cr_assert(show(), "nothing is missing");
    cr_assert_str_eq(story(), "1:ok 2:ok 3:ok 4:ok ");
    cr_assert_not_null(strstr(messages, "the segment's header"));
    cr_assert_null(strstr(messages, "missing"), "%s", messages);
}

Test(damaged_headers, are_not_called_batches_in_the_verdict)
{
    damage_unneeded_header();
    cr_assert(inspect("n1"));
    cr_assert_not_null(strstr(out, "1 place is damaged"), "%s", out);
}

Test(damaged_headers, are_reported_by_log_under_their_real_path)
{
    struct dgraft_history_view view;
    struct dgraft_fs *below = options.below = fs;
    damage_unneeded_header();
    fs = dgraft_history_fs(&view, below, 1);
    cr_assert(show());
    cr_assert_not_null(strstr(messages, "n1/log-0000000000000001"), "%s", messages);

    cr_assert_eq(below->ops->make_directory(below, "n1/kept"), 0);
    cr_assert_eq(below->ops->rename(below, "n1/log-0000000000000001", "n1/kept/log-0000000000000001"), 0);
    cr_assert(show());
    cr_assert_not_null(strstr(messages, "n1/kept/log-0000000000000001"), "%s", messages);
}

Test(damaged_headers, leave_one_match_for_raw_after_a_repair)
{
    const struct dgraft_record record = {
        .entry = {.index = 2, .term = 1, .kind = DGRAFT_ENTRY_COMMAND, .payload_bytes = 1},
        .payload = (const uint8_t *)"x"};
    struct log_line line = {.status = INSPECT_STATUS_OK};
    struct log_raw raw = {.matches = 0};
    log_entry_view(&record, LOG_OWNER_OTHER, &line.entry);
    cr_assert(log_raw_add(&raw, &line));
    cr_assert(log_raw_add(&raw, &line));
    cr_assert_eq(raw.matches, 1);
    free(raw.bytes);
}

Test(damaged_headers, show_no_stale_entry_of_a_reused_file_under_any_name)
{
    static uint8_t file[1 << 16];
    char path[64];
    uint64_t size;
    for (int i = 0; i < 8; i++) {
        add_text("stale");
        write_batch(keep);
    }
    cr_assert(has_segment(2, path));
    const uint8_t *bytes = memory_fs_bytes(memory, path, &size);
    memcpy(file + BLOCK_BYTES, bytes + BLOCK_BYTES, size - BLOCK_BYTES);

    /* The first batch of segment 1 lies over those of segment 2. */
    bytes = memory_fs_bytes(memory, "n1/log-0000000000000001", &size) + BLOCK_BYTES;
    memcpy(file + BLOCK_BYTES, bytes, dgraft_get_u64(bytes + 8));
    memory_fs_put(memory, "lone", "lone/copy", file, sizeof file);
    cr_assert_not_null(memmem(file, sizeof file, "stale", 5));
    cr_assert_not(inspect("lone/copy"));
    cr_assert(strncmp(story(), "1:", 2) == 0 && strstr(out, "stale") == NULL, "%s", out);
}

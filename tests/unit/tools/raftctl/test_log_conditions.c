/* What `raftctl log` says about writes with a condition. raftd's store is the oracle. */
#include "storage/names/file_names.h"
#include "tests/unit/tools/log_rig.h"

#include <criterion/criterion.h>

TestSuite(conditions, .init = setup, .fini = teardown);

enum { ENTRIES = 40 };

static unsigned draw(unsigned below)
{
    static unsigned seed = 1;
    return (unsigned)rand_r(&seed) % below;
}

static struct dgraft_applied add_random_write(void)
{
    static const uint16_t tags[] = {KV_PUT_IF_VALUE, KV_DELETE_IF_VALUE, KV_PUT_IF_ABSENT, KV_PUT, KV_DELETE};
    static const char *const texts[] = {"a", "b", ""};
    const unsigned kind = draw(8) % 5;
    const char *key = texts[draw(2)];
    const char *expected = kind < 2 ? texts[draw(3)] : "";
    return add_write(tags[kind], key, expected, kv_kind_puts(tags[kind]) ? texts[draw(3)] : "");
}

static void write_random_history(dgraft_index snapshot, bool failed[ENTRIES + 1])
{
    struct kv *store = kv_new();
    add_upgrade();
    write_batch(2);
    while (keep < ENTRIES) {
        if (draw(8) == 0) {
            (void)add_random_write();
            write_batch(keep);
            keep--, term++;
        }
        struct dgraft_remembered answer = {.size = 0};
        struct dgraft_applied applied = add_random_write();
        applied.remembered = &answer;
        kv_apply(store, &applied, 1);
        write_batch(keep + 1);
        failed[keep] = answer.size == 1 && answer.bytes[0] == KV_CONDITION_FAILED;
        if (keep == snapshot) {
            write_snapshot(keep, &(struct sessions){.upgraded_to = 2}, store);
        }
    }
    kv_free(store);
}

/* Checks the log from options.filter.from on. Returns how many outcomes are unknown. */
static unsigned check_outcomes(const bool *failed, dgraft_index known_after)
{
    unsigned unknown = 0;
    cr_assert(show(), "%s", messages);
    for (const char *at = story(); *at != '\0'; at = strchr(at, ' ') + 1) {
        char *status;
        const dgraft_index index = strtoul(at, &status, 10);
        if (strncmp(status, ":unknown", 8) == 0 && index <= known_after) {
            unknown++;
        } else if (status[1] != 'r' && status[1] != (failed[index] ? 'f' : 'o')) {
            cr_assert_fail("wrong from here on: %s", at);
        }
    }
    cr_assert_not_null(strstr(story(), "40:"));
    return unknown;
}

static void drop_segments(unsigned last)
{
    char path[64];
    for (unsigned sequence = 1; sequence <= last; sequence++) {
        cr_assert(has_segment(sequence, path) && fs->ops->unlink(fs, path) == 0);
    }
}

Test(conditions, have_the_outcome_that_the_store_found)
{
    unsigned unknown = 0;
    for (int round = 0; round < 60; round++) {
        bool failed[ENTRIES + 1] = {false};
        const dgraft_index snapshot = 25 + draw(10);
        write_random_history(snapshot, failed);
        options.filter.from = 1 + draw(ENTRIES) * draw(2);
        (void)check_outcomes(failed, 0);
        drop_segments(2);
        unknown += check_outcomes(failed, snapshot);
        teardown();
        setup();
    }
    cr_assert_gt(unknown, 0);
}

Test(conditions, ignore_retries_and_fail_before_the_upgrade)
{
    (void)add_write(KV_PUT_IF_ABSENT, "k", "", "0");
    add_upgrade();
    add_session((struct dgraft_session_entry){.act = DGRAFT_SESSION_OPEN, .timeout_ns = 5 * S});
    session = (struct dgraft_session_head){4, 1};
    (void)add_write(KV_PUT_IF_ABSENT, "k", "", "1");
    session.sequence = 2;
    (void)add_write(KV_DELETE, "k", "", "");
    session.sequence = 1;
    (void)add_write(KV_PUT_IF_ABSENT, "k", "", "1");
    session.sequence = 3;
    (void)add_write(KV_PUT_IF_VALUE, "k", "1", "2");
    write_batch(7);
    cr_assert(show());
    cr_assert_str_eq(story(), "1:ok 2:failed 3:ok 4:ok 5:ok 6:ok 7:duplicate 8:uncommitted ", "%s", story());
    options.mode = LOG_MODE_RAW, options.filter.from = 8;
    cr_assert_not(show(), "committed or not, the key never has this value");
}

Test(conditions, use_a_snapshot_only_if_it_is_intact)
{
    struct sessions sessions = {.upgraded_to = 2};
    struct kv *store = kv_new();
    char path[MEMORY_PATH_BYTES] = "n1/";
    uint64_t size;
    add_upgrade();
    const struct dgraft_applied put = add_write(KV_PUT, "key", "", "old");
    kv_apply(store, &put, 1);
    write_batch(3);
    for (char unused[64]; !has_segment(3, unused);) {
        add_put("other", "");
        write_batch(keep + 1);
    }
    session = (struct dgraft_session_head){2, 1};
    const struct dgraft_position remembered = add_write(KV_PUT_IF_ABSENT, "key", "", "new").position;
    cr_assert(dgraft_sessions_reserve(&sessions));
    dgraft_sessions_advance(&sessions, time_ns);
    dgraft_sessions_open(&sessions, 2, 60 * S);
    (void)dgraft_sessions_take(&sessions, &session, remembered, NULL);
    dgraft_sessions_remember(&sessions, &session,
                             &(struct dgraft_remembered){.size = 1, .bytes = {KV_CONDITION_FAILED}});
    session.sequence++;
    (void)add_write(KV_PUT_IF_VALUE, "key", "old", "new");
    write_batch(keep + 2);
    write_snapshot(remembered.index, &sessions, store);
    drop_segments(2);
    options.last = 2;
    cr_assert(show() && strstr(story(), ":failed") != NULL && strstr(story(), ":ok") != NULL, "%s", story());
    dgraft_snapshot_name(remembered, path + 3);
    uint8_t *bytes = memory_fs_bytes(memory, path, &size);
    ((uint8_t *)memmem(bytes, size, "keyold", 6))[5] ^= 1;
    cr_assert(!show() && strstr(story(), ":failed") == NULL && strstr(story(), ":ok") == NULL, "%s", story());
    dgraft_sessions_free(&sessions);
    kv_free(store);
}

Test(conditions, do_not_take_a_restored_store_for_empty)
{
    const struct sessions sessions = {.upgraded_to = 2};
    struct kv *store = kv_new();
    write_snapshot(1, &sessions, store);
    restart = term;
    write_batch(1);
    (void)add_write(KV_PUT_IF_ABSENT, "k", "", "1");
    write_batch(2);
    write_snapshot(2, &sessions, store);
    kv_free(store);
    cr_assert(show());
    cr_assert_not_null(strstr(story(), "2:unknown"), "%s", story());
}

static void replace_deletion(void)
{
    keep = 4, term = 2;
    (void)add_write(KV_DELETE_IF_VALUE, "k", "1", "");
    add_put("end", "");
    write_batch(6);
}

Test(conditions, are_confirmed_and_survive_a_truncation_while_followed)
{
    add_upgrade();
    add_put("k", "1");
    (void)add_write(KV_PUT_IF_ABSENT, "k", "", "2");
    (void)add_write(KV_DELETE, "k", "", "");
    write_batch(3);
    cr_assert(follow(4, 6, replace_deletion), "%s", messages);
    cr_assert_str_eq(story(), "4:uncommitted 5:uncommitted 4:failed replaced:5-5 5:ok 6:ok ", "%s", story());
    cr_assert_not_null(strstr(out, "\"type\":\"committed\""));
}

/* Searches for each short part of each line. A bare number is not looked for in the first columns. */
static void expect_lines_found(void)
{
    options = (struct log_options){.filter = LOG_FILTER_ALL};
    cr_assert(show());
    char *lines = strdup(out);
    for (char *rest = lines, *line; *(line = strsep(&rest, "\n")) != '\0';) {
        for (size_t i = 0; i < 3 * strlen(line); i++) {
            char *text = strndup(line + i / 3, 2 + i % 3 * 3);
            options.filter.text = text, options.filter.text_bytes = strlen(text);
            if (strspn(text, "0123456789") < strlen(text) && (!show() || strstr(out, line) == NULL)) {
                cr_assert_fail("'%s' is not found in %s", text, line);
            }
            free(text);
        }
    }
    free(lines);
}

Test(conditions, and_all_else_that_a_line_shows_can_be_searched)
{
    add_upgrade();
    add_session((struct dgraft_session_entry){.act = DGRAFT_SESSION_OPEN, .timeout_ns = 5 * S});
    add_session((struct dgraft_session_entry){.act = DGRAFT_SESSION_CLOSE, .session = 3});
    add_put("one\ntwo\xfe\\three/\x1bxyz", "");
    (void)add_write(KV_DELETE_IF_VALUE, "k", "1", "");
    (void)add_write(KV_PUT_IF_ABSENT, "k", "", "1");
    (void)add_write(KV_DELETE, "k", "", "");
    add(DGRAFT_ENTRY_NOOP, 0, 0, "", 0);
    write_batch(8);
    expect_lines_found();
    options.filter.text = "1970", options.filter.text_bytes = 4;
    cr_assert(show() && out_bytes == 0, "%s", out);
    options.filter.text = "failed", options.filter.text_bytes = 6, options.json = true, options.mode = LOG_MODE_STATS;
    cr_assert(show() && strstr(out, "\"total\",\"count\":1,") != NULL, "%s", out);
}

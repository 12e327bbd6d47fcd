/* What `raftctl log` and `raftctl inspect` say about logs that the tests write entry by entry. */
#include "tests/unit/tools/log_rig.h"

#include <criterion/criterion.h>

TestSuite(log, .init = setup, .fini = teardown);

/* Both commands must tell the same. */
static void expect_story(const char *expected)
{
    const struct inspect_options all = {.rows = INSPECT_ROWS_ALL, .from = options.filter.from, .to = UINT64_MAX};
    cr_assert(show(), "%s", messages);
    cr_assert_str_eq(story(), expected, "%s", story());
    free(out);
    FILE *stream = open_memstream(&out, &out_bytes);
    cr_assert(inspect_show_json(stream, fs, "n1", &all) && fclose(stream) == 0);
    cr_assert_str_eq(story(), expected, "%s", story());
}

Test(log, marks_replaced_and_uncommitted_entries)
{
    add_text("kept");
    add_text("lost");
    write_batch(1);
    add_text("lost too");
    write_batch(2);
    keep = 3, term = 2;
    add_text("lost in the second truncation");
    write_batch(2);
    keep = 2, term = 3;
    add_text("new");
    add_text("newest");
    write_batch(3);
    expect_story("1:ok 2:ok 3:replaced 4:replaced 4:replaced 3:ok 4:uncommitted ");

    options.mode = LOG_MODE_RAW;
    options.filter.from = options.filter.to = 3;
    cr_assert(show());
    cr_assert_str_eq(out, "new");
    options.filter.text = "lost", options.filter.text_bytes = 4;
    cr_assert_not(show(), "the bytes of a write that never took effect");
}

Test(log, marks_commands_that_sessions_kept_from_being_applied)
{
    add_session((struct dgraft_session_entry){.act = DGRAFT_SESSION_OPEN, .timeout_ns = 5 * S});
    add_session((struct dgraft_session_entry){.act = DGRAFT_SESSION_OPEN, .timeout_ns = 60 * S});
    add_in_session(2, 1);
    write_batch(3);
    keep = 3, term = 2;
    add_in_session(2, 1); /* its first copy was replaced */
    add_in_session(2, 1);
    time_ns += 6 * S;
    add_in_session(2, 2); /* expired */
    add_in_session(3, 100);
    add_in_session(3, 1); /* too far behind */
    add_session((struct dgraft_session_entry){.act = DGRAFT_SESSION_CLOSE, .session = 3});
    add_in_session(3, 101);
    write_batch(10);
    options.filter.from = 4;
    expect_story("4:replaced 4:ok 5:duplicate 6:rejected 7:ok 8:rejected 9:ok 10:rejected ");
}

Test(log, takes_sessions_from_the_snapshot_of_a_compacted_log)
{
    struct sessions sessions = {.count = 0};
    cr_assert(dgraft_sessions_reserve(&sessions));
    dgraft_sessions_advance(&sessions, time_ns);
    dgraft_sessions_open(&sessions, 2, 60 * S);
    (void)dgraft_sessions_take(&sessions, &(struct dgraft_session_head){2, 1}, (struct dgraft_position){3, 1}, NULL);
    (void)dgraft_sessions_take(&sessions, &(struct dgraft_session_head){2, 2}, (struct dgraft_position){5, 1}, NULL);
    fill_segment();
    fill_segment();
    add_in_session(2, 1);
    add_in_session(2, 2);
    add_in_session(1, 9); /* of a session that ended before the snapshot */
    add_in_session(2, 2);
    add_in_session(2, 3);
    add_in_session(1, 10);
    write_batch(9);
    write_snapshot(6, &sessions, NULL);
    dgraft_sessions_free(&sessions);
    compact();
    expect_story("3:ok 4:duplicate 5:ok 6:unverified 7:duplicate 8:ok 9:rejected ");
    cr_assert_not_null(strstr(messages, "begins at entry 3"), "%s", messages);
}

Test(log, does_not_trust_entries_that_a_damaged_batch_may_have_replaced)
{
    uint64_t size;
    add_text("ghost");
    write_batch(1);
    keep = 1, term = 2;
    add_text("its replacement");
    write_batch(1);
    add_text("later");
    write_batch(3);
    uint8_t *bytes = memory_fs_bytes(memory, "n1/log-0000000000000002", &size);
    uint8_t *payload = memmem(bytes, size, "its replacement", 15);
    cr_assert_not_null(payload);
    payload[-60] ^= 1; /* in the batch's header */
    cr_assert_not(show());
    cr_assert_str_eq(story(), "1:ok 2:uncommitted 3:ok ", "%s", story());
    options.filter.text = "nowhere", options.filter.text_bytes = 7;
    cr_assert_not(show(), "a search must not hide that it could not read everything");
}

Test(log, gives_back_whole_keys_and_exact_bytes)
{
    char key[KV_KEY_BYTES_MAX + 1] = {0};
    memset(key, 'k', KV_KEY_BYTES_MAX);
    add_put(key, "C:\\a\n");
    add_put("\xff\x1b[2J", "\xc3\xa4\xc2\x9b\x7f");
    write_batch(3);
    cr_assert(show());
    cr_assert(strstr(out, key) != NULL && strstr(out, "\"value\":\"C:\\\\a\\n\"") != NULL);
    cr_assert_not_null(strstr(out, "\"key_hex\":\"ff1b5b324a\",\"value\":\"\xc3\xa4\\u009b\\u007f\""));
    cr_assert_not_null(strstr(out, "\"time\":\"1970-01-01T00:16:40.000000Z\""));
    options.json = false;
    cr_assert(show());
    cr_assert(strstr(out, key) != NULL && strstr(out, "PUT \\xff\\x1b[2J (5 bytes)\n") != NULL);

    add_in_session(1, 1); /* it is not raftd's, so neither are the others */
    write_batch(4);
    cr_assert(show());
    cr_assert(strstr(out, "PUT") == NULL && strstr(out, "  hi\n") != NULL);
}

Test(log, finds_text_at_every_place)
{
    uint8_t bytes[600];
    const struct log_filter filter = {.text = "abcde", .text_bytes = 5};
    for (size_t size = 5; size <= sizeof bytes; size += size < 40 ? 1 : 37) {
        for (size_t at = 0; at + 5 <= size; at++) {
            memset(bytes, 'a', sizeof bytes);
            memcpy(bytes + at, filter.text, 5);
            const bool whole = log_filter_finds(&filter, bytes, size);
            const bool shortened = log_filter_finds(&filter, bytes, at + 4);
            bytes[at + 1] = 'x';
            if (!whole || shortened || log_filter_finds(&filter, bytes, size)) {
                cr_assert_fail("at %zu of %zu", at, size);
            }
        }
    }
}

Test(log, counts_exactly_although_prefixes_are_merged)
{
    char key[32];
    for (unsigned i = 0; i < 3000; i++) {
        (void)snprintf(key, sizeof key, "%04u", i);
        add_put(key, "");
    }
    add_put("a-late-prefix/x", "12345678");
    add_put("a-late-prefix/y", "12345678");
    write_batch(1);
    options.mode = LOG_MODE_STATS;
    cr_assert(show());
    cr_assert_not_null(strstr(out, "\"count\":2,\"bytes\":176,\"name\":\"a-late-prefix/\""));
    cr_assert_not_null(strstr(out, "\"count\":10,\"bytes\":720,\"name\":\"000\""));
    cr_assert_not_null(strstr(out, "\"count\":3002,\"bytes\":216176,\"name\":\"PUT\""));
}

static void truncate_last(void)
{
    keep = 2, term = 2;
    add_text("new");
    add_text("newest");
    write_batch(3);
}

Test(log, follow_says_that_entries_were_replaced)
{
    add_text("kept");
    add_text("lost");
    write_batch(2);
    cr_assert(follow(2, 4, truncate_last), "%s", messages);
    cr_assert_str_eq(story(), "2:ok 3:uncommitted replaced:3-3 3:ok 4:uncommitted ", "%s", story());
}

static void overtake(void)
{
    for (int i = 0; i < 3; i++) {
        fill_segment();
    }
    compact();
}

Test(log, follow_says_that_compaction_overtook_it)
{
    add_text("seen");
    write_batch(2);
    cr_assert_not(follow(2, 5, overtake));
    cr_assert_str_eq(story(), "2:ok gap:3-4 5:ok ", "%s", story());
}

static void commit_all(void)
{
    add_text("newest");
    write_batch(keep);
}

Test(log, follow_says_that_entries_were_committed)
{
    add_text("one");
    add_text("two");
    write_batch(1);
    options.json = false;
    cr_assert(follow(2, 4, commit_all), "%s", messages);
    cr_assert_not_null(strstr(messages, "entries 2 to 3 are committed: ok"), "%s", messages);
}

Test(log, selects_an_exact_key_and_the_last_matches)
{
    add_put("a", "1");
    add_put("a", "2");
    write_batch(3);
    add_put("ab", "a");
    add_put("a", "3");
    add_put("b", "a");
    write_batch(6);
    options.filter.key = "a", options.filter.key_bytes = 1;
    for (options.last = 1; options.last <= 4; options.last++) {
        cr_assert(show());
        cr_assert_str_eq(story(), options.last == 1 ? "5:ok " : options.last == 2 ? "3:ok 5:ok " : "2:ok 3:ok 5:ok ");
    }
}

Test(log, fails_at_a_gap_that_may_hide_a_match)
{
    add_text("before");
    write_batch(2);
    write_snapshot(9, &(struct sessions){.count = 0}, NULL);
    keep = 9, restart = term, time_ns += 10 * S;
    add_text("after");
    write_batch(10);
    cr_assert_not(show());
    cr_assert_str_eq(story(), "1:ok 2:ok gap:3-9 10:ok ", "%s", story());
    options.mode = LOG_MODE_STATS;
    cr_assert_not(show());
    options = (struct log_options){.filter = LOG_FILTER_ALL, .last = 1};
    cr_assert(show(), "%s", messages);
    options.last = 0, options.filter.from = 10;
    cr_assert(show(), "%s", messages);
    options.filter.from = 1, options.filter.since_ns = time_ns + 1;
    cr_assert(show(), "%s", messages);
    options.filter.since_ns = 0, options.filter.until_ns = 999 * S;
    cr_assert(show(), "%s", messages);
}

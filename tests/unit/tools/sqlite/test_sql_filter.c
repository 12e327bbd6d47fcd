/* Which entries of a stopped member's log count as applied. */
#include "tools/sqlite/state/sql_filter.h"

#include <criterion/criterion.h>

static struct sql_filter filter;
static dgraft_index last;
static uint64_t now_ns = 1;

static void free_filter(void)
{
    sql_filter_free(&filter);
}

TestSuite(sql_filter, .fini = free_filter);

static bool take(struct dgraft_record record)
{
    struct sql_command command;
    record.entry.index = ++last;
    record.entry.term = 1;
    record.log_time_ns = now_ns;
    return sql_filter_take(
        &filter, &(struct dgraft_walk_step){.what = DGRAFT_WALKED_ENTRY, .first = last, .last = last, .record = record},
        &command);
}

static dgraft_index open_session(void)
{
    uint8_t bytes[DGRAFT_SESSION_BYTES];
    dgraft_session_entry_encode(&(struct dgraft_session_entry){.act = DGRAFT_SESSION_OPEN, .timeout_ns = NS_PER_S},
                                bytes);
    cr_assert_not(take((struct dgraft_record){.entry = {.kind = DGRAFT_ENTRY_SESSION, .payload_bytes = sizeof bytes},
                                              .payload = bytes}));
    return last;
}

/* The command is the first PART of a transaction. */
static bool passes(dgraft_index session, uint64_t sequence)
{
    static const uint8_t before[SQL_BLOCK_BYTES];
    static const uint8_t after[SQL_BLOCK_BYTES] = {1};
    uint8_t bytes[DGRAFT_SESSION_BYTES + SQL_COMMAND_HEAD_BYTES + SQL_CHANGE_BYTES_MAX];
    dgraft_session_head_encode(&(struct dgraft_session_head){session, sequence}, bytes);
    const struct sql_command part = {
        .kind = SQL_COMMAND_PART, .member = 1, .transaction = sequence, .file_bytes = SQL_BLOCK_BYTES};
    size_t size = DGRAFT_SESSION_BYTES;
    size += sql_command_encode(&part, bytes + size);
    size += sql_change_encode(0, before, after, bytes + size);
    return take((struct dgraft_record){.entry = {.kind = DGRAFT_ENTRY_COMMAND, .payload_bytes = (uint32_t)size},
                                       .flags = DGRAFT_RECORD_IN_SESSION,
                                       .payload = bytes});
}

Test(sql_filter, a_command_that_was_sent_twice_passes_once)
{
    const dgraft_index first = open_session();
    const dgraft_index second = open_session();
    cr_assert(passes(first, 1));
    cr_assert(passes(second, 1));
    cr_assert_not(passes(first, 1));
    cr_assert(passes(first, 2));
}

Test(sql_filter, a_command_whose_session_has_ended_does_not_pass)
{
    const dgraft_index session = open_session();
    cr_assert(passes(session, 1));
    now_ns += 2 * NS_PER_S;
    cr_assert_not(passes(session, 2));
}

Test(sql_filter, after_a_gap_an_unknown_session_may_have_been_opened)
{
    const dgraft_index known = open_session();
    cr_assert(passes(known, 1));
    const dgraft_index missed = ++last;
    cr_assert(passes(missed, 1));
    cr_assert_not(passes(missed, 1));
    cr_assert(passes(missed, 2));
    cr_assert_not(passes(known, 1));
}

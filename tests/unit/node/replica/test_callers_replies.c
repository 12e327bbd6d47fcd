/* The table of replies to callers tells apart a reply, an empty one, and one that is lost. */
#include "node/replica/callers/callers_replies.h"

#include <criterion/criterion.h>
#include <string.h>

#define MIB ((size_t)1024 * 1024)

static struct caller_replies table;

static void clear_table(void)
{
    dgraft_callers_replies_clear(&table);
    cr_assert_eq(table.bytes, 0);
}

TestSuite(caller_replies, .fini = clear_table);

static void keep_reply(dgraft_index index, size_t size)
{
    static uint8_t bytes[MIB];
    memset(bytes, (int)index, size);
    dgraft_callers_replies_keep(&table, index, &(struct call_reply){.bytes = bytes, .size = size, .known = true});
}

static void expect_reply(dgraft_index index, size_t size)
{
    const struct call_reply reply = dgraft_callers_replies_find(&table, index);
    cr_assert(reply.known && reply.size == size, "entry %u", (unsigned)index);
    cr_assert(size == 0 || (reply.bytes[0] == (uint8_t)index && reply.bytes[size - 1] == (uint8_t)index));
}

static void expect_lost(dgraft_index index)
{
    const struct call_reply reply = dgraft_callers_replies_find(&table, index);
    cr_assert(!reply.known && reply.size == 0, "entry %u", (unsigned)index);
}

Test(caller_replies, are_found_by_their_entry)
{
    keep_reply(5, 10);
    keep_reply(6, 0);
    dgraft_callers_replies_keep(&table, 7, &(struct call_reply){.known = false});
    keep_reply(9, 20);
    expect_lost(4);
    expect_reply(5, 10);
    expect_reply(6, 0);
    expect_lost(7);
    expect_reply(9, 20);
}

Test(caller_replies, take_no_memory_if_they_are_empty)
{
    keep_reply(5, 0);
    expect_reply(5, 0);
    cr_assert_eq(table.bytes, 0);
}

Test(caller_replies, are_lost_oldest_first_beyond_the_limit)
{
    for (dgraft_index index = 1; index <= 40; index++) {
        keep_reply(index, MIB);
        cr_assert_leq(table.bytes, CALLER_REPLIES_BYTES_MAX);
    }
    for (dgraft_index index = 1; index <= 25; index++) {
        expect_lost(index);
    }
    for (dgraft_index index = 26; index <= 40; index++) {
        expect_reply(index, MIB);
    }
}

Test(caller_replies, of_a_failed_batch_are_replaced)
{
    keep_reply(5, 10);
    keep_reply(6, 10);
    keep_reply(7, 10);
    keep_reply(6, 0);
    keep_reply(7, 30);
    expect_reply(5, 10);
    expect_reply(6, 0);
    expect_reply(7, 30);
    keep_reply(3, 40);
    expect_reply(3, 40);
}

Test(caller_replies, are_lost_when_the_state_is_replaced)
{
    keep_reply(5, 10);
    clear_table();
    expect_lost(5);
    keep_reply(20, 0);
    expect_lost(5);
    expect_lost(19);
    expect_reply(20, 0);
}

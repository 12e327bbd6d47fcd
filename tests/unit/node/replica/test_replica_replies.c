/* The bounds of the replies that are kept for retries, and the bookmark's bytes. */
#include "node/replica/calls/replica_call.h"

#include <criterion/criterion.h>
#include <stdlib.h>

static struct kept_replies table;

static void keep(uint64_t sequence, size_t size)
{
    struct call_reply reply = {.bytes = malloc(1), .size = size, .known = true}; /* nothing reads the bytes */
    dgraft_replies_keep(&table, &(struct dgraft_session_head){7, sequence}, &reply);
}

static bool has(uint64_t sequence)
{
    return dgraft_replies_have(&table, &(struct dgraft_session_head){7, sequence});
}

Test(kept_replies, give_way_to_newer_ones)
{
    for (uint64_t sequence = 1; sequence <= DGRAFT_REPLICA_KEPT_REPLIES_MAX + 1; sequence++) {
        keep(sequence, 0);
    }
    cr_assert(!has(1) && has(2));
    keep(3, DGRAFT_REPLICA_KEPT_REPLY_BYTES_MAX / 2);
    keep(4, DGRAFT_REPLICA_KEPT_REPLY_BYTES_MAX / 2);
    cr_assert(has(3) && has(4));
    keep(5, 1);
    cr_assert(has(2) && !has(3) && has(4));
    keep(6, 2 * (size_t)DGRAFT_REPLICA_KEPT_REPLY_BYTES_MAX);
    keep(7, 0);
    cr_assert(!has(4) && !has(5) && has(6));
    dgraft_replies_free(&table);
}

Test(kept_replies, do_not_hide_that_a_snapshot_has_lost_the_result)
{
    const struct dgraft_remembered *lost = dgraft_sessions_lost_answer();
    struct call call = {.kind = CALL_RETRY, .fate = DGRAFT_PROPOSAL_COMMITTED, .size = lost->size, .reply.known = true};
    struct dgraft_replica_result result;
    memcpy(call.bytes, lost->bytes, lost->size);
    cr_assert_eq(dgraft_calls_report(&call, COMMAND_ENDED, &result), DGRAFT_REPLICA_DONE);
    cr_assert(result.result_lost && result.size == 0 && !result.reply_lost);
}

Test(replica_bookmark, of_version_1_is_read)
{
    static const uint8_t stored[DGRAFT_REPLICA_BOOKMARK_BYTES] = {
        'd', 'g', 'b', 'm', 1, [8] = 2, [16] = 3, [24] = 4, [32] = 5, [40] = 6, [60] = 0xae, 0x30, 0x9e, 0x2f};
    struct dgraft_bookmark bookmark;
    cr_assert(dgraft_replica_bookmark_decode(stored, &bookmark));
    cr_assert_arr_eq(&bookmark, (&(struct dgraft_bookmark){2, 3, {4, 5}, 6}), sizeof bookmark);
}

/* Which chunks of a snapshot leave on a connection. */
#include "node/driver/snapshot/chunk_window.h"

#include <criterion/criterion.h>

#define KIB UINT64_C(1024)

static const struct dgraft_snapshot snapshot = {.position = {9, 2}, .size = 3000 * KIB, .digest = 7};
static struct chunk_window window;

static void request(uint64_t offset, bool is_lost)
{
    const struct dgraft_message message = {.type = DGRAFT_MESSAGE_SNAPSHOT_CHUNK,
                                           .term = 2,
                                           .u.snapshot_chunk = {.snapshot = snapshot, .offset = offset, .bytes = 1}};
    dgraft_chunk_window_request(&window, &message, is_lost);
}

/* Returns how many bytes count as delivered; -1: it is no progress. */
static int64_t acknowledge(dgraft_term term, uint64_t offset)
{
    const struct dgraft_message message = {
        .type = DGRAFT_MESSAGE_SNAPSHOT_ACK, .term = term, .u.snapshot_ack = {.snapshot = snapshot, .offset = offset}};
    uint64_t bytes = 0;
    return dgraft_chunk_window_acknowledge(&window, &message, &bytes) ? (int64_t)bytes : -1;
}

/* Sends all that may leave, and expects `count` chunks that reach from `begin` to `end`. All sizes are in KiB. */
static void expect_chunks(uint32_t size, unsigned count, uint64_t begin, uint64_t end)
{
    uint64_t at = begin * KIB;
    for (unsigned i = 0; i < count; i++) {
        const struct dgraft_snapshot_chunk chunk = dgraft_chunk_window_next(&window, size * 1024);
        cr_assert(chunk.bytes > 0 && chunk.offset == at, "chunk %u", i);
        at += chunk.bytes;
        dgraft_chunk_window_note_sent(&window);
    }
    cr_assert_eq(at, end * KIB);
    cr_assert_eq(dgraft_chunk_window_next(&window, size * 1024).bytes, 0);
}

static void begin(void)
{
    request(0, false);
    expect_chunks(1000, 1, 0, 64);
    cr_assert_eq(acknowledge(2, 64 * KIB), 64 * KIB);
    expect_chunks(100, 4, 64, 464);
}

TestSuite(chunk_window, .init = begin);

Test(chunk_window, follows_acknowledgements_in_the_present_size_up_to_the_end)
{
    cr_assert_eq(acknowledge(2, 264 * KIB), 200 * KIB);
    expect_chunks(1000, 2, 464, 2464);
    cr_assert_eq(acknowledge(2, 464 * KIB), 200 * KIB);
    expect_chunks(1000, 1, 2464, 3000);
}

Test(chunk_window, does_not_repeat_what_still_waits_in_the_connection)
{
    request(64 * KIB, false);
    request(1088 * KIB, true);
    expect_chunks(100, 0, 0, 0);
}

Test(chunk_window, repeats_one_chunk_and_then_the_rest_with_their_old_boundaries)
{
    request(64 * KIB, true);
    expect_chunks(70, 1, 64, 164);
    cr_assert_eq(acknowledge(2, 164 * KIB), 100 * KIB);
    expect_chunks(70, 4, 164, 534);
}

Test(chunk_window, skips_what_the_follower_had_before)
{
    cr_assert_eq(acknowledge(2, 200 * KIB), 100 * KIB);
    expect_chunks(100, 4, 200, 600);
    cr_assert_eq(acknowledge(2, 2000 * KIB), 400 * KIB);
    expect_chunks(100, 4, 2000, 2400);
}

Test(chunk_window, begins_again_where_the_core_says)
{
    request(0, false);
    expect_chunks(100, 1, 0, 64);
}

Test(chunk_window, ignores_old_and_impossible_acknowledgements)
{
    cr_assert_eq(acknowledge(2, 64 * KIB), -1);
    cr_assert_eq(acknowledge(1, 164 * KIB), -1);
    cr_assert_eq(acknowledge(2, 3001 * KIB), -1);
    expect_chunks(100, 0, 0, 0);
}

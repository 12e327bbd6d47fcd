/* Wide lanes: more than four messages at once between a client and a member (fragment_private.h). End 0 sends. */
#include "tests/unit/wire/lossy_net.h"
#include "wire/fragments/fragment_private.h"

#include <dgraft/record.h>

#include <criterion/criterion.h>

#define MS      UINT64_C(1000000)
#define TRIP_NS (100 * MS)

enum { SMALL_BYTES = 2000, LARGE_BYTES = 100000, MEMORY_BYTES = 32 << 20 };

static struct lossy_net net;
static struct dgraft_fragments *ends[2];
static unsigned delivered;
static uint64_t newest_begun; /* the highest number of a message of which a piece has arrived */

static void open_end(int end, enum wide_lanes lanes, size_t message_bytes_max)
{
    const struct dgraft_fragments_options options = {.seed = 1,
                                                     .message_bytes_max = message_bytes_max,
                                                     .incoming_bytes_max = MEMORY_BYTES,
                                                     .outgoing_bytes_max = MEMORY_BYTES};
    dgraft_fragments_close(ends[end]);
    cr_assert_eq(dgraft_fragments_open(&options, &net.ends[end].transport, &ends[end]), DGRAFT_OK);
    dgraft_fragments_widen(ends[end], lanes);
}

static void open_ends(void)
{
    lossy_net_init(&net, 1, 1400);
    net.now_ns = 1000 * MS;
    net.latency_ns = TRIP_NS / 2;
    open_end(0, WIDE_NON_PEERS, LARGE_BYTES);
    open_end(1, WIDE_NON_PEERS, LARGE_BYTES);
}

static void close_ends(void)
{
    dgraft_fragments_close(ends[0]);
    dgraft_fragments_close(ends[1]);
    lossy_net_close(&net);
}

TestSuite(wide, .init = open_ends, .fini = close_ends);

static void send_messages(unsigned count, size_t size)
{
    static uint8_t bytes[LARGE_BYTES];
    const struct dgraft_address to = lossy_address(1);
    for (unsigned i = 0; i < count; i++) {
        cr_assert_eq(dgraft_fragments_send(ends[0], net.now_ns, &to, 0, &(struct iovec){bytes, size}, 1), DGRAFT_OK);
    }
}

static void run_for(dgraft_time_ns duration_ns)
{
    for (const dgraft_time_ns end_ns = net.now_ns + duration_ns; net.now_ns < end_ns;) {
        struct dgraft_datagram datagram;
        struct dgraft_datagram message;
        int to = 0;
        net.now_ns += MS;
        while (lossy_take(&net, &datagram, &to)) {
            if (to == 1 && dgraft_get_u64(datagram.bytes + 32) > newest_begun) {
                newest_begun = dgraft_get_u64(datagram.bytes + 32);
            }
            if (dgraft_fragments_receive(ends[to], net.now_ns, &datagram, &message, NULL)) {
                delivered++;
                dgraft_buffer_release(message.buffer);
            }
            dgraft_buffer_release(datagram.buffer);
        }
        (void)dgraft_fragments_wake(ends[0], net.now_ns);
        (void)dgraft_fragments_wake(ends[1], net.now_ns);
    }
}

/* Lets the sender learn the round trip, and open its window. */
static void warm_up(size_t size)
{
    const struct dgraft_address to = lossy_address(1);
    send_messages(40, size);
    while (dgraft_fragments_under_way(ends[0], &to)) {
        run_for(MS);
    }
    cr_assert_eq(delivered, 40);
}

/* Sends more messages. Returns how many of them begin before any can be acknowledged. */
static uint64_t begun_at_once(unsigned count, size_t size)
{
    const uint64_t before = newest_begun;
    send_messages(count, size);
    run_for(TRIP_NS - 2 * MS);
    return newest_begun - before;
}

Test(wide, lanes_carry_64_small_messages_at_once)
{
    warm_up(LARGE_BYTES);
    cr_assert_eq(begun_at_once(100, SMALL_BYTES), WIDE_MESSAGES_MAX);
}

Test(wide, lanes_carry_256_kib_at_once)
{
    warm_up(LARGE_BYTES);
    cr_assert_eq(begun_at_once(100, 8192), WIDE_BYTES_MAX / 8192);
}

Test(wide, lanes_carry_four_messages_of_any_size)
{
    warm_up(LARGE_BYTES);
    cr_assert_eq(begun_at_once(8, 70000), 4);
}

Test(wide, lanes_lose_no_message_on_a_path_that_reorders)
{
    net.jitter_ns = 30 * MS;
    send_messages(200, 4000);
    run_for(30 * TRIP_NS); /* four at a time would need 50 round trips */
    cr_assert_geq(delivered, 200);
}

Test(wide, an_older_receiver_gets_four_messages_at_once)
{
    open_end(1, WIDE_NONE, LARGE_BYTES);
    warm_up(LARGE_BYTES);
    cr_assert_eq(begun_at_once(100, SMALL_BYTES), 4);
}

Test(wide, peers_get_four_messages_at_once)
{
    net.peers_known = true;
    open_end(1, WIDE_ALL, LARGE_BYTES);
    warm_up(LARGE_BYTES);
    cr_assert_eq(begun_at_once(100, SMALL_BYTES), 4);
}

Test(wide, a_receiver_that_takes_only_small_messages_gets_four_at_once)
{
    open_end(1, WIDE_NON_PEERS, LARGE_BYTES / 2);
    warm_up(LARGE_BYTES / 2);
    cr_assert_eq(begun_at_once(100, SMALL_BYTES), 4);
}

Test(wide, lanes_are_narrow_after_a_pause)
{
    warm_up(LARGE_BYTES);
    run_for(5 * TRIP_NS);
    cr_assert_eq(begun_at_once(100, SMALL_BYTES), 4);
}

Test(wide, lanes_are_narrow_after_a_timeout)
{
    warm_up(LARGE_BYTES);
    net.loss_percent = 100;
    send_messages(1, SMALL_BYTES);
    run_for(2 * TRIP_NS);
    net.loss_percent = 0;
    cr_assert_eq(begun_at_once(100, SMALL_BYTES), 4, "with the one that was lost");
}

Test(wide, lanes_are_narrow_once_an_older_receiver_acknowledges)
{
    warm_up(LARGE_BYTES);
    open_end(1, WIDE_NONE, LARGE_BYTES);
    send_messages(1, SMALL_BYTES);
    run_for(TRIP_NS + 2 * MS);
    cr_assert_eq(begun_at_once(100, SMALL_BYTES), 4);
}

Test(wide, lanes_do_not_repeat_a_message_that_has_just_arrived)
{
    static uint8_t bytes[SMALL_BYTES];
    const struct iovec piece = {bytes, sizeof bytes};
    const struct dgraft_address to = lossy_address(1);
    warm_up(LARGE_BYTES);
    for (uint64_t sent = 0; sent < 64; sent++) {
        cr_assert_eq(dgraft_fragments_send(ends[0], net.now_ns, &to, 1 + sent % 32, &piece, 1), DGRAFT_OK);
        if (sent == 31) {
            run_for(TRIP_NS + 10 * MS);
            cr_assert_not(dgraft_fragments_under_way(ends[0], &to));
        }
    }
    cr_assert_not(dgraft_fragments_under_way(ends[0], &to));

    run_for(10 * TRIP_NS);
    cr_assert_not(dgraft_fragments_has_key(ends[0], net.now_ns, &to, 1), "its receiver may have dropped it");
}

/* Gives the receiver the first piece of each of 80 messages. Returns the memory that it then uses. */
static size_t memory_after_announcing(size_t size)
{
    struct dgraft_fragments_stats stats;
    const struct dgraft_address to = lossy_address(1);
    for (unsigned i = 0; i < 80; i++) {
        struct dgraft_datagram datagram;
        struct dgraft_datagram message;
        int end = 0;
        send_messages(1, size);
        dgraft_fragments_cancel(ends[0], &to);
        const dgraft_time_ns now_ns = net.now_ns;
        net.now_ns = UINT64_MAX;
        for (bool is_first = true; lossy_take(&net, &datagram, &end); is_first = false) {
            cr_assert(!is_first || !dgraft_fragments_receive(ends[1], now_ns, &datagram, &message, NULL));
            dgraft_buffer_release(datagram.buffer);
        }
        net.now_ns = now_ns;
    }

    dgraft_fragments_stats(ends[1], &stats);
    return stats.incoming_bytes;
}

Test(wide, a_receiver_enforces_the_limits)
{
    cr_assert_lt(memory_after_announcing(SMALL_BYTES), WIDE_MESSAGES_MAX * (SMALL_BYTES + 256));
    cr_assert_eq(memory_after_announcing(32768) / 32768, WIDE_BYTES_MAX / 32768);
    cr_assert_eq(memory_after_announcing(LARGE_BYTES) / LARGE_BYTES, 4);
}

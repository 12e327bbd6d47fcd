/* Messages over a network that loses, repeats and reorders: each arrives, once, whole, within window and memory. */
#include "tests/unit/wire/lossy_net.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MS     (UINT64_C(1000) * 1000)
#define SECOND (UINT64_C(1000) * MS)
#define MIB    (1024u * 1024)
#define WINDOW (64u * 1024)

struct bench {
    struct lossy_net net;
    struct dgraft_fragments *sides[LOSSY_ENDS];
    uint32_t delivered[LOSSY_MESSAGES]; /* by the first byte of the message */
    size_t expected_bytes[LOSSY_MESSAGES];
    dgraft_time_ns delivered_ns[LOSSY_MESSAGES];
    size_t incoming_bytes_max_seen;
    uint32_t order[LOSSY_MESSAGES];
    uint32_t delivered_total;
    dgraft_time_ns hold_ns; /* the network delivers for so long, and then holds its datagrams for as long; 0: never */
    dgraft_time_ns lossless_from_ns; /* 0: never */
};

static dgraft_time_ns give_up_ns = 30 * SECOND;

static struct dgraft_fragments_options options_of(int side)
{
    return (struct dgraft_fragments_options){.seed = 7 + (uint64_t)side,
                                             .message_bytes_max = 4 * MIB,
                                             .incoming_bytes_max = 8 * MIB,
                                             .outgoing_bytes_max = 16 * MIB,
                                             .give_up_ns = give_up_ns};
}

static struct bench *bench_open(uint64_t seed, size_t datagram_bytes)
{
    struct bench *bench = calloc(1, sizeof *bench);
    cr_assert_not_null(bench);
    lossy_net_init(&bench->net, seed, datagram_bytes);
    for (int i = 0; i < LOSSY_ENDS; i++) {
        const struct dgraft_fragments_options options = options_of(i);
        cr_assert_eq(dgraft_fragments_open(&options, &bench->net.ends[i].transport, &bench->sides[i]), DGRAFT_OK);
    }
    return bench;
}

static void bench_close(struct bench *bench)
{
    for (int i = 0; i < LOSSY_ENDS; i++) {
        dgraft_fragments_close(bench->sides[i]);
    }
    lossy_net_close(&bench->net);
    free(bench);
}

/* The byte at a place of message `name`: any mix-up of pieces or messages shows. */
static uint8_t byte_at(uint32_t name, size_t at)
{
    return at == 0 ? (uint8_t)name : (uint8_t)((at * 2654435761u >> 11) + name * 97);
}

static void send_message(struct bench *bench, uint32_t name, size_t size)
{
    uint8_t *bytes = malloc(size);
    cr_assert_not_null(bytes);
    for (size_t i = 0; i < size; i++) {
        bytes[i] = byte_at(name, i);
    }
    /* In three uneven pieces, as a gathered command comes. */
    const size_t a = size / 7;
    const size_t b = size / 2;
    const struct iovec pieces[] = {{bytes, a}, {bytes + a, b - a}, {bytes + b, size - b}};
    const struct dgraft_address to = lossy_address(1);
    cr_assert_eq(dgraft_fragments_send(bench->sides[0], bench->net.now_ns, &to, 0, pieces, 3), DGRAFT_OK);
    bench->expected_bytes[name] = size;
    free(bytes);
}

static void check_delivery(struct bench *bench, const struct dgraft_datagram *message)
{
    const uint32_t name = message->bytes[0];
    cr_assert(name < LOSSY_MESSAGES);
    cr_assert_eq(message->size, bench->expected_bytes[name]);
    for (size_t i = 0; i < message->size; i++) {
        cr_assert_eq(message->bytes[i], byte_at(name, i), "message %u differs at %zu", name, i);
    }
    bench->delivered[name]++;
    bench->delivered_ns[name] = bench->net.now_ns;
    bench->order[bench->delivered_total++ % LOSSY_MESSAGES] = name;
}

/* The window may be larger where the path is longer; the jitter may delay both ways. */
static size_t window_most(const struct lossy_net *net)
{
    return WINDOW * (1 + 4 * 2 * (size_t)(net->latency_ns + net->jitter_ns) / MS);
}

/* Returns when the network delivers a datagram that is due at this time. */
static dgraft_time_ns released_at(const struct bench *bench, dgraft_time_ns at_ns)
{
    const bool is_held = bench->hold_ns != 0 && at_ns != UINT64_MAX && at_ns / bench->hold_ns % 2 == 1;
    return is_held ? (at_ns / bench->hold_ns + 1) * bench->hold_ns : at_ns;
}

/* Runs until nothing is under way any more. */
static void run(struct bench *bench)
{
    struct lossy_net *net = &bench->net;
    for (;;) {
        struct dgraft_datagram datagram;
        int to = 0;
        while (released_at(bench, net->now_ns) == net->now_ns && lossy_take(net, &datagram, &to)) {
            struct dgraft_datagram message;
            enum dgraft_refusal refusal = DGRAFT_ACCEPT;
            if (dgraft_fragments_receive(bench->sides[to], net->now_ns, &datagram, &message, &refusal)) {
                check_delivery(bench, &message);
                dgraft_buffer_release(message.buffer);
            }
            cr_assert_eq(refusal, DGRAFT_ACCEPT, "%s", dgraft_refusal_text(refusal));
            dgraft_buffer_release(datagram.buffer);
            struct dgraft_fragments_stats stats;
            dgraft_fragments_stats(bench->sides[1], &stats);
            cr_assert(stats.incoming_bytes <= options_of(1).incoming_bytes_max);
            cr_assert(net->unacknowledged_bytes_max <= window_most(net));
        }
        dgraft_time_ns next = UINT64_MAX;
        for (int i = 0; i < LOSSY_ENDS; i++) {
            const dgraft_time_ns wake = dgraft_fragments_wake(bench->sides[i], net->now_ns);
            cr_assert(wake > net->now_ns);
            next = wake < next ? wake : next;
        }
        const dgraft_time_ns arrival = released_at(bench, lossy_next(net));
        next = arrival < next ? arrival : next;
        if (next == UINT64_MAX) {
            break;
        }
        net->now_ns = next;
        if (bench->lossless_from_ns != 0 && next >= bench->lossless_from_ns) {
            net->loss_percent = 0;
        }
    }
    cr_assert(net->burst_bytes_max <= 60 * 1024);
    cr_assert(net->burst_count_max <= 64);
}

static void one_mib_arrives(uint32_t loss_percent, uint64_t seeds, dgraft_time_ns within_ns)
{
    dgraft_time_ns slowest = 0;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        struct bench *bench = bench_open(seed, 1400);
        bench->net.loss_percent = loss_percent;
        bench->net.repeat_percent = loss_percent > 0 ? 5 : 0;
        bench->net.jitter_ns = loss_percent > 0 ? 300 * 1000 : 0;
        const dgraft_time_ns begin = bench->net.now_ns;
        send_message(bench, 1, MIB);
        run(bench);
        struct dgraft_fragments_stats stats;
        dgraft_fragments_stats(bench->sides[0], &stats);
        cr_assert_eq(bench->delivered[1], 1u, "seed %lu: delivered %u times", (unsigned long)seed, bench->delivered[1]);
        cr_assert_eq(stats.messages_sent, 1u);
        cr_assert_eq(stats.outgoing_bytes, 0u);
        cr_assert(loss_percent > 0 || stats.pieces_sent_again == 0);
        cr_assert(loss_percent == 0 || (bench->net.lost > 0 && bench->net.repeated > 0 && bench->net.overtaken > 0));
        const dgraft_time_ns took = bench->delivered_ns[1] - begin;
        slowest = took > slowest ? took : slowest;
        bench_close(bench);
    }
    printf("1 MiB at %u %% loss, round trip 1 to 1.6 ms: slowest of %lu seeds %.1f ms\n", loss_percent,
           (unsigned long)seeds, (double)slowest / 1e6);
    cr_assert(slowest <= within_ns);
}

Test(fragments, carry_a_mebibyte_without_loss_and_repeat_nothing)
{
    one_mib_arrives(0, 1, 100 * MS);
}

Test(fragments, carry_a_mebibyte_at_5_percent_loss_exactly_once)
{
    one_mib_arrives(5, 10, 400 * MS);
}

Test(fragments, carry_a_mebibyte_at_20_percent_loss_exactly_once)
{
    one_mib_arrives(20, 10, 600 * MS);
}

/* As many round trips as TCP needs: the first window doubles until it is as large as the message. */
Test(fragments, cross_long_paths_in_few_round_trips)
{
    static const uint32_t trips_ms[] = {1, 20, 60, 80, 200, 400};
    for (size_t i = 0; i < sizeof trips_ms / sizeof trips_ms[0]; i++) {
        struct bench *bench = bench_open(1, 1232);
        struct dgraft_fragments_stats stats;
        bench->net.latency_ns = trips_ms[i] * MS / 2;
        const dgraft_time_ns begin = bench->net.now_ns;
        send_message(bench, 1, 1000 * 1000);
        run(bench);
        dgraft_fragments_stats(bench->sides[0], &stats);
        const double trips = (double)(bench->delivered_ns[1] - begin) / (double)(trips_ms[i] * MS);
        printf("1 MB at %u ms: %.1f round trips, %lu pieces, %lu of them again\n", trips_ms[i], trips,
               (unsigned long)stats.pieces_sent, (unsigned long)stats.pieces_sent_again);
        cr_expect(trips <= 8.5, "%u ms: %.1f", trips_ms[i], trips);
        cr_expect(stats.pieces_sent_again * 10 < stats.pieces_sent, "%u ms: %lu again", trips_ms[i],
                  (unsigned long)stats.pieces_sent_again);
        bench_close(bench);
    }
}

/* Returns how long the slower of two messages of 1 MB takes over a path that delays each datagram on its own. */
static dgraft_time_ns slower_of_two(dgraft_time_ns latency_ns, dgraft_time_ns jitter_ns)
{
    struct bench *bench = bench_open(1, 1232);
    dgraft_time_ns slower = 0;
    bench->net.latency_ns = latency_ns;
    bench->net.jitter_ns = jitter_ns;
    for (uint32_t name = 1; name <= 2; name++) {
        const dgraft_time_ns begin = bench->net.now_ns;
        send_message(bench, name, 1000 * 1000);
        run(bench);
        const dgraft_time_ns took = bench->delivered_ns[name] - begin;
        slower = took > slower ? took : slower;
    }
    bench_close(bench);
    return slower;
}

Test(fragments, that_overtake_each_other_are_hardly_slower)
{
    static const struct {
        dgraft_time_ns latency_ns;
        dgraft_time_ns jitter_ns;
    } paths[] = {{MS, MS}, {20 * MS, 2 * MS}, {20 * MS, 10 * MS}, {50 * MS, 20 * MS}};
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        const dgraft_time_ns without_ns = slower_of_two(paths[i].latency_ns, 0);
        const dgraft_time_ns with_ns = slower_of_two(paths[i].latency_ns, paths[i].jitter_ns);
        printf("1 MB over %lu ms: %lu ms, with a jitter of %lu ms: %lu ms\n", (unsigned long)(paths[i].latency_ns / MS),
               (unsigned long)(without_ns / MS), (unsigned long)(paths[i].jitter_ns / MS),
               (unsigned long)(with_ns / MS));
        cr_expect_leq(with_ns, 2 * without_ns);
    }
}

/* The parts of a snapshot are several large messages at once. Their acknowledgements overtake each other; the pieces do
 * not, and none is sent again, but for two after a timeout. */
Test(fragments, of_several_large_messages_are_not_taken_for_lost)
{
    static const uint32_t trips_ms[] = {1, 20, 200};
    for (size_t i = 0; i < sizeof trips_ms / sizeof trips_ms[0]; i++) {
        struct bench *bench = bench_open(1, 1472);
        struct dgraft_fragments_stats before;
        struct dgraft_fragments_stats stats;
        bench->net.latency_ns = trips_ms[i] * MS / 2;
        send_message(bench, 4, 2000); /* after this one the round trip is known */
        run(bench);
        dgraft_fragments_stats(bench->sides[0], &before);
        for (uint32_t name = 1; name <= 3; name++) {
            send_message(bench, name, MIB);
        }
        run(bench);
        dgraft_fragments_stats(bench->sides[0], &stats);
        cr_expect_eq(bench->delivered_total, 4u);
        cr_expect_leq(stats.pieces_sent_again, before.pieces_sent_again + 2, "%u ms: %lu of %lu again", trips_ms[i],
                      (unsigned long)(stats.pieces_sent_again - before.pieces_sent_again),
                      (unsigned long)stats.pieces_sent);
        bench_close(bench);
    }
}

/* However long it takes: what a peer goes on acknowledging is not given up, nor what waits behind it. */
Test(fragments, carry_what_is_too_large_for_the_time_to_a_peer_that_goes_on_taking_it)
{
    give_up_ns = 2 * SECOND;
    struct bench *bench = bench_open(5, 1400);
    struct dgraft_fragments_stats stats;
    const dgraft_time_ns begin = bench->net.now_ns;
    bench->net.peers_known = true;
    bench->net.latency_ns = 500 * MS;
    for (uint32_t name = 1; name <= 7; name++) { /* some eight round trips in all */
        send_message(bench, name, 300 * 1024);
    }
    run(bench);
    dgraft_fragments_stats(bench->sides[0], &stats);
    cr_assert_eq(bench->delivered_total, 7u, "%u delivered, %lu given up", bench->delivered_total,
                 (unsigned long)stats.messages_given_up);
    cr_assert_gt(bench->net.now_ns - begin, 6 * SECOND);
    bench_close(bench);
}

/* The same between a client and a node, for twelve times as long as one that takes nothing is waited for. */
Test(fragments, carry_what_is_too_large_for_the_time_to_a_client_that_goes_on_taking_it)
{
    give_up_ns = 2 * SECOND;
    struct bench *bench = bench_open(5, 1400);
    const dgraft_time_ns begin = bench->net.now_ns;
    bench->net.latency_ns = 500 * MS;
    send_message(bench, 1, 300 * 1024);
    run(bench);
    cr_assert_eq(bench->delivered_total, 1u);
    cr_assert_gt(bench->net.now_ns - begin, 2 * SECOND);
    bench->net.latency_ns = 5 * SECOND;
    send_message(bench, 2, 300 * 1024);
    run(bench);
    cr_assert_eq(bench->delivered_total, 1u, "not for ever");
    bench_close(bench);
}

/* What is sent behind a very large message does not wait for all of it. */
Test(fragments, of_later_small_messages_do_not_wait_for_a_large_one)
{
    struct bench *bench = bench_open(3, 1400);
    bench->net.loss_percent = 2;
    send_message(bench, 1, MIB);
    for (uint32_t name = 2; name <= 4; name++) {
        send_message(bench, name, 10000);
    }
    run(bench);
    cr_assert_eq(bench->delivered_total, 4u, "%u", bench->delivered_total);
    cr_assert_eq(bench->order[3], 1u, "the large one is last");
    bench_close(bench);
}

/* Appends come in the order they were sent: out of it a follower would refuse them. */
Test(fragments, of_messages_up_to_64_kib_arrive_in_order)
{
    struct bench *bench = bench_open(4, 1400);
    for (uint32_t name = 1; name <= 12; name++) {
        send_message(bench, name, name % 2 == 0 ? 3000 : 60000);
    }
    run(bench);
    cr_assert_eq(bench->delivered_total, 12u);
    for (uint32_t i = 0; i < 12; i++) {
        cr_assert_eq(bench->order[i], i + 1, "place %u", i);
    }
    bench_close(bench);
}

/* Transports of any datagram: from the smallest pieces, far more than one acknowledgement can name, to four to a window.
 */
Test(fragments, carry_messages_over_datagrams_of_any_size)
{
    const size_t datagrams[] = {112, 120, 500, 1400, 9000, 65000};
    for (size_t i = 0; i < sizeof datagrams / sizeof datagrams[0]; i++) {
        struct bench *bench = bench_open(i + 1, datagrams[i]);
        bench->net.loss_percent = 10;
        bench->net.repeat_percent = 10;
        bench->net.jitter_ns = 300 * 1000;
        for (uint32_t name = 1; name <= 12; name++) {
            send_message(bench, name, name == 1 ? 64 * 4000 : name * 9999);
        }
        run(bench);
        for (uint32_t name = 1; name <= 12; name++) {
            cr_assert_eq(bench->delivered[name], 1u, "message %u over %zu", name, datagrams[i]);
        }
        bench_close(bench);
    }
}

static uint64_t pieces_sent_again(const struct bench *bench)
{
    struct dgraft_fragments_stats stats;
    dgraft_fragments_stats(bench->sides[0], &stats);
    return stats.pieces_sent_again;
}

Test(fragments, lose_few_pieces_on_a_host_that_drops_every_batch)
{
    struct bench *bench = bench_open(1, 1400);
    bench->net.latency_ns = MS;
    bench->net.drops_batches = true;
    for (uint32_t name = 0; name < 50; name++) {
        send_message(bench, name, 4000);
        run(bench);
        cr_assert_eq(bench->delivered[name], 1);
    }
    cr_assert_lt(pieces_sent_again(bench), 10);
    bench_close(bench);
}

/* A repeated piece cannot be timed, so a sender that repeats too early never learns the round trip. */
Test(fragments, send_a_peer_nothing_twice_before_its_long_round_trip_is_known)
{
    struct bench *bench = bench_open(1, 1400);
    bench->net.latency_ns = 25 * MS;
    bench->net.peers_known = true;
    for (uint32_t name = 0; name < 5; name++) {
        send_message(bench, name, 4000);
        run(bench);
    }
    cr_assert(bench->delivered_total == 5 && pieces_sent_again(bench) == 0);
    bench_close(bench);
}

/* As on Wi-Fi. The first losses make the window small, and so most round trips short. Each hold then outlasts the wait
 * that they suggest. */
Test(fragments, regain_their_window_if_the_network_often_holds_datagrams)
{
    dgraft_time_ns total_ns = 0;
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct bench *bench = bench_open(seed, 1400);
        const dgraft_time_ns begun_ns = bench->net.now_ns;
        bench->hold_ns = 25 * MS;
        bench->net.loss_percent = 4;
        bench->lossless_from_ns = begun_ns + 100 * MS;
        send_message(bench, 1, 4 * MIB);
        run(bench);
        cr_assert_eq(bench->delivered[1], 1);
        total_ns += bench->delivered_ns[1] - begun_ns;
        bench_close(bench);
    }
    cr_assert_lt(total_ns, 2500 * MS, "%u ms", (unsigned)(total_ns / MS));
}

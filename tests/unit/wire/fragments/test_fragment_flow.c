/* The window and the wait of fragments, as RFC 5681 and RFC 6298 have them. */
#include "wire/fragments/fragment_flow.h"

#include <criterion/criterion.h>

#define UNIT   1400u
#define WINDOW (64u * 1024)
#define FIRST  (WINDOW / 8 * 5)
#define MS     (UINT64_C(1000) * 1000)

static const struct dgraft_flow_bounds bounds = {.unit_bytes = UNIT, .window_bytes_max = WINDOW, .retry_ns = 20 * MS};

/* A full window is sent and acknowledged. */
static void round_trip(struct dgraft_flow *flow)
{
    const size_t units = flow->window_bytes / UNIT;
    flow->in_flight_bytes = units * UNIT;
    flow->next_order += units;
    for (size_t i = 0; i < units; i++) {
        dgraft_flow_acknowledged(flow, &bounds, UNIT);
    }
}

Test(flow, begins_with_five_eighths_and_grows_up_to_the_bound)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    cr_assert_eq(flow.window_bytes, FIRST);
    for (int i = 0; i < 20; i++) {
        round_trip(&flow);
        cr_assert(flow.window_bytes <= WINDOW);
    }
    cr_assert_eq(flow.window_bytes, WINDOW);
}

/* The next loss is one too many. */
static void tolerate_no_more(struct dgraft_flow *flow)
{
    const size_t window = flow->window_bytes;
    while (flow->window_bytes == window) {
        dgraft_flow_lost(flow, &bounds, flow->next_order);
    }
    flow->window_bytes = window;
    flow->recovery_order = 0;
}

Test(flow, halves_once_for_all_losses_of_one_round_trip)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    tolerate_no_more(&flow);
    flow.window_bytes = 40 * UNIT;
    flow.next_order = 100;
    dgraft_flow_lost(&flow, &bounds, 60);
    cr_assert_eq(flow.window_bytes, 20 * UNIT);
    dgraft_flow_lost(&flow, &bounds, 70);
    dgraft_flow_lost(&flow, &bounds, 99);
    cr_assert_eq(flow.window_bytes, 20 * UNIT);
    flow.next_order = 140;
    dgraft_flow_lost(&flow, &bounds, 100);
    cr_assert_eq(flow.window_bytes, 10 * UNIT);
}

/* Each round trip of a window of 100 datagrams loses `losses` of them. Returns the window after 50 of them. */
static size_t window_with_losses(unsigned losses)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    dgraft_flow_measured(&flow, &bounds, flow.next_order, 100 * MS);
    for (int trip = 0; trip < 50; trip++) {
        flow.window_bytes = 100 * UNIT;
        flow.next_order += 100;
        flow.in_flight_bytes = 100 * UNIT;
        for (unsigned i = 0; i < 100; i++) {
            if (i % 10 == 0 && i / 10 < losses) {
                flow.in_flight_bytes -= UNIT;
                dgraft_flow_lost(&flow, &bounds, flow.next_order - 100 + i);
            } else {
                dgraft_flow_acknowledged(&flow, &bounds, UNIT);
            }
        }
    }
    return flow.window_bytes;
}

Test(flow, grows_though_one_of_a_hundred_is_lost_and_shrinks_for_four)
{
    cr_assert_gt(window_with_losses(1), 120 * UNIT);
    cr_assert_lt(window_with_losses(4), 100 * UNIT);
}

Test(flow, grows_by_a_datagram_per_round_trip_after_a_loss)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    tolerate_no_more(&flow);
    flow.window_bytes = 20 * UNIT;
    dgraft_flow_lost(&flow, &bounds, flow.next_order);
    for (int i = 0; i < 10; i++) {
        const size_t before = flow.window_bytes;
        round_trip(&flow);
        cr_assert(flow.window_bytes > before && flow.window_bytes <= before + UNIT + UNIT / 8);
    }
}

Test(flow, that_is_not_used_does_not_grow)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    flow.in_flight_bytes = UNIT;
    dgraft_flow_acknowledged(&flow, &bounds, UNIT);
    cr_assert_eq(flow.window_bytes, FIRST);
}

Test(flow, waits_longer_and_sends_little_into_silence)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    cr_assert_eq(dgraft_flow_wait(&flow, &bounds), 20 * MS);
    const uint64_t waits_ms[] = {40, 80, 160, 320, 640, 640};
    for (size_t i = 0; i < sizeof waits_ms / sizeof waits_ms[0]; i++) {
        flow.in_flight_bytes = 2 * UNIT;
        dgraft_flow_timed_out(&flow, &bounds);
        cr_assert_eq(dgraft_flow_wait(&flow, &bounds), waits_ms[i] * MS);
        cr_assert(flow.window_bytes == 2 * UNIT && flow.in_flight_bytes == 0);
    }
    flow.in_flight_bytes = UNIT;
    dgraft_flow_acknowledged(&flow, &bounds, UNIT);
    cr_assert_eq(dgraft_flow_wait(&flow, &bounds), 640 * MS, "until it is known how long a round trip takes");
    dgraft_flow_measured(&flow, &bounds, flow.next_order, 8 * MS);
    cr_assert_eq(dgraft_flow_wait(&flow, &bounds), 24 * MS);
}

Test(flow, takes_back_what_a_timeout_did_that_came_too_early)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    flow.next_order = 10;
    dgraft_flow_probed(&flow);
    dgraft_flow_timed_out(&flow, &bounds);
    cr_assert_eq(flow.window_bytes, 2 * UNIT);
    dgraft_flow_found(&flow, 10);
    cr_assert_eq(flow.window_bytes, 2 * UNIT, "sent later");
    dgraft_flow_found(&flow, 9);
    cr_assert_eq(flow.window_bytes, FIRST);
    cr_assert_eq(flow.threshold_bytes, SIZE_MAX);
    flow.window_bytes = 2 * UNIT;
    dgraft_flow_found(&flow, 9);
    cr_assert_eq(flow.window_bytes, 2 * UNIT, "once");
}

Test(flow, takes_back_a_reduction_when_what_was_lost_arrives)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    dgraft_flow_measured(&flow, &bounds, flow.next_order, 40 * MS);
    tolerate_no_more(&flow);
    flow.next_order = 100;
    dgraft_flow_lost(&flow, &bounds, 60);
    cr_assert_lt(flow.window_bytes, FIRST);
    dgraft_flow_reordered(&flow, &bounds, 60, 50 * MS);
    cr_assert_eq(flow.window_bytes, FIRST);
    dgraft_flow_lost(&flow, &bounds, 100);
    cr_assert_eq(flow.window_bytes, FIRST, "the mistake is not held against it");
}

Test(flow, keeps_a_reduction_when_only_some_of_what_was_lost_arrives)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    dgraft_flow_measured(&flow, &bounds, flow.next_order, 40 * MS);
    tolerate_no_more(&flow);
    flow.next_order = 100;
    dgraft_flow_lost(&flow, &bounds, 60);
    dgraft_flow_lost(&flow, &bounds, 61);
    dgraft_flow_reordered(&flow, &bounds, 61, 50 * MS);
    cr_assert_lt(flow.window_bytes, FIRST);
    dgraft_flow_reordered(&flow, &bounds, 60, 50 * MS);
    cr_assert_eq(flow.window_bytes, FIRST);
}

Test(flow, waits_longer_for_overtaken_datagrams_that_may_still_arrive)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    dgraft_flow_measured(&flow, &bounds, flow.next_order, 40 * MS);
    cr_assert_eq(dgraft_flow_late(&flow), 45 * MS);
    dgraft_flow_reordered(&flow, &bounds, flow.next_order, 41 * MS);
    cr_assert_eq(dgraft_flow_late(&flow), 45 * MS);
    dgraft_flow_reordered(&flow, &bounds, flow.next_order, 56 * MS);
    cr_assert_eq(dgraft_flow_late(&flow), 56 * MS);
    dgraft_flow_reordered(&flow, &bounds, flow.next_order, 500 * MS);
    cr_assert_eq(dgraft_flow_late(&flow), 80 * MS, "twice the round trip at most");
    dgraft_flow_lost(&flow, &bounds, flow.next_order);
    cr_assert_lt(dgraft_flow_late(&flow), 80 * MS, "it was lost in spite of that");
    for (int i = 0; i < 100; i++) {
        dgraft_flow_lost(&flow, &bounds, flow.next_order);
    }
    cr_assert_eq(dgraft_flow_late(&flow), 45 * MS);
}

Test(flow, may_hold_as_much_as_the_path_does)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    dgraft_flow_measured(&flow, &bounds, flow.next_order, MS / 10);
    cr_assert_eq(dgraft_flow_most(&flow, &bounds), WINDOW);
    dgraft_flow_init(&flow, &bounds);
    dgraft_flow_measured(&flow, &bounds, flow.next_order, 10 * MS);
    cr_assert_eq(dgraft_flow_most(&flow, &bounds), 41 * WINDOW);
    dgraft_flow_init(&flow, &bounds);
    dgraft_flow_measured(&flow, &bounds, flow.next_order, 400 * MS);
    cr_assert_eq(dgraft_flow_most(&flow, &bounds), 128 * WINDOW);
}

Test(flow, waits_longer_after_a_probe_and_sends_as_much)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    flow.in_flight_bytes = 2 * UNIT;
    dgraft_flow_probed(&flow);
    cr_assert_eq(dgraft_flow_wait(&flow, &bounds), 40 * MS);
    cr_assert(flow.window_bytes == FIRST && flow.in_flight_bytes == 2 * UNIT);
}

Test(flow, takes_for_late_what_is_an_eighth_beyond_the_round_trip)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    cr_assert(dgraft_flow_late(&flow) > 320 * MS, "nothing is known: nothing is late before the wait is over");
    dgraft_flow_measured(&flow, &bounds, flow.next_order, 8 * MS);
    cr_assert_eq(dgraft_flow_late(&flow), 9 * MS);
    for (int i = 0; i < 200; i++) {
        dgraft_flow_measured(&flow, &bounds, flow.next_order, MS / 10);
    }
    cr_assert_eq(dgraft_flow_late(&flow), MS, "clocks and processes are not finer");
}

Test(flow, waits_for_what_it_has_measured)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    dgraft_flow_measured(&flow, &bounds, flow.next_order, 100 * MS);
    cr_assert_eq(dgraft_flow_wait(&flow, &bounds), 300 * MS, "R + 4 * R/2");
    for (int i = 0; i < 200; i++) {
        dgraft_flow_measured(&flow, &bounds, flow.next_order, MS / 10);
    }
    cr_assert_eq(dgraft_flow_wait(&flow, &bounds), 5 * MS, "no less than a quarter of the first wait");
    for (int i = 0; i < 200; i++) {
        dgraft_flow_measured(&flow, &bounds, flow.next_order, 10000 * MS);
    }
    cr_assert_gt(dgraft_flow_wait(&flow, &bounds), 9000 * MS, "however long that is");
}

/* A receiver that was stopped for a while answers all at once: the path is no longer for that. */
Test(flow, forgets_how_long_a_receiver_was_silent)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    dgraft_flow_measured(&flow, &bounds, 1, 10 * MS);
    flow.next_order = 10;
    for (int i = 0; i < 6; i++) {
        dgraft_flow_probed(&flow);
    }
    dgraft_flow_measured(&flow, &bounds, 8, 600 * MS);
    dgraft_flow_measured(&flow, &bounds, 9, 600 * MS);
    cr_assert_eq(dgraft_flow_wait(&flow, &bounds), 30 * MS, "what is lost next is soon sent again");
    dgraft_flow_probed(&flow);
    cr_assert_gt(dgraft_flow_wait(&flow, &bounds), 600 * MS, "it may be the path's after all");
    dgraft_flow_measured(&flow, &bounds, 10, 8 * MS);
    cr_assert_eq(dgraft_flow_wait(&flow, &bounds), 24 * MS);
}

Test(flow, spreads_a_large_window_over_a_long_path)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    flow.window_bytes = 16 * 1024 * 1024;
    dgraft_flow_measured(&flow, &bounds, flow.next_order, MS);
    cr_assert_eq(dgraft_flow_pace(&flow), SIZE_MAX, "a short path is full at once");
    dgraft_flow_init(&flow, &bounds);
    flow.window_bytes = 16 * 1024 * 1024;
    dgraft_flow_measured(&flow, &bounds, flow.next_order, 64 * MS);
    cr_assert_eq(dgraft_flow_pace(&flow), 768u * 1024, "three times as fast as it would be taken");
    flow.window_bytes = WINDOW;
    cr_assert_eq(dgraft_flow_pace(&flow), 16u * 1024);
}

/* Round trips take this long on a path whose base is 1 ms. */
static void measure(struct dgraft_flow *flow, dgraft_time_ns trip_ns)
{
    flow->base_ns = MS;
    for (int i = 0; i < 10; i++) {
        dgraft_flow_measured(flow, &bounds, flow->next_order, trip_ns);
    }
}

static void lose_until_one_is_left(struct dgraft_flow *flow)
{
    for (int i = 0; i < 20 && flow->window_bytes >= 2 * UNIT; i++) {
        dgraft_flow_lost(flow, &bounds, flow->next_order++);
    }
    cr_assert_lt(flow->window_bytes, 2 * UNIT);
}

Test(flow, keeps_to_its_limit_but_lets_one_datagram_pass)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    flow.limit_bytes = 3 * UNIT;
    flow.in_flight_bytes = UNIT;
    cr_assert_eq(dgraft_flow_available(&flow, &bounds), 2 * UNIT);
    flow.limit_bytes = 0;
    cr_assert_eq(dgraft_flow_available(&flow, &bounds), 0);
    flow.in_flight_bytes = 0;
    cr_assert_eq(dgraft_flow_available(&flow, &bounds), UNIT);
}

Test(flow, stays_small_after_a_short_queue_has_overflowed)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    measure(&flow, 3 * MS);
    lose_until_one_is_left(&flow);
    dgraft_flow_lost(&flow, &bounds, flow.next_order++);
    for (int i = 0; i < 20; i++) {
        dgraft_flow_anew(&flow);
        round_trip(&flow);
    }
    cr_assert_lt(flow.window_bytes, 2 * UNIT);
    cr_assert(dgraft_flow_singly(&flow, &bounds));
}

/* Returns the window 20 round trips after an overflow on a long path whose own round trips show no queue. Another path
 * has overflowed a queue with a window of `other_bytes`; 0: none has. */
static size_t regrown_bytes(size_t other_bytes)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    measure(&flow, 20 * MS);
    lose_until_one_is_left(&flow);
    dgraft_flow_lost(&flow, &bounds, flow.next_order++);
    flow.base_ns = 20 * MS;
    flow.queued_trips = 0;
    flow.crowded = other_bytes != 0;
    flow.crowded_window_bytes = other_bytes;
    for (int i = 0; i < 20; i++) {
        round_trip(&flow);
    }
    return flow.window_bytes;
}

Test(flow, grows_sooner_after_an_overflow_on_a_long_path_without_a_queue)
{
    cr_assert(regrown_bytes(0) >= 2 * UNIT && regrown_bytes(0) < 4 * UNIT);
    cr_assert_eq(regrown_bytes(10 * UNIT), regrown_bytes(0));
}

Test(flow, grows_slowly_beside_a_path_that_overflows_a_queue_with_a_few_datagrams)
{
    cr_assert_lt(regrown_bytes(2 * UNIT), 2 * UNIT);
}

/* Returns whether a path sees a queue when its round trips rise from 12 to 50 ms after `trips` short ones. */
static bool sees_queue_after(struct dgraft_flow *flow, int trips)
{
    flow->base_ns = 12 * MS;
    for (int i = 0; i < trips + 6; i++) {
        const dgraft_time_ns trip_ns = i < trips ? 12 * MS : 50 * MS;
        dgraft_flow_check_held(flow, 1000 * MS, trip_ns, trip_ns);
        dgraft_flow_measured(flow, &bounds, flow->next_order++, trip_ns);
    }
    return dgraft_flow_queued(flow);
}

Test(flow, takes_a_delay_for_a_queue_until_its_round_trip_has_settled)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    cr_assert(sees_queue_after(&flow, 2));
    dgraft_flow_init(&flow, &bounds);
    cr_assert_not(sees_queue_after(&flow, 20));

    dgraft_flow_init(&flow, &bounds);
    for (int i = 0; i < 20; i++) {
        dgraft_flow_measured(&flow, &bounds, flow.next_order++, 12 * MS);
    }
    dgraft_flow_idle(&flow, &bounds);
    cr_assert(sees_queue_after(&flow, 2));
}

Test(flow, keeps_four_datagrams_on_a_link_that_loses_single_ones)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    measure(&flow, MS);
    lose_until_one_is_left(&flow);
    for (int i = 0; i < 10; i++) {
        dgraft_flow_tail_lost(&flow, &bounds, flow.next_order++);
        cr_assert_eq(flow.window_bytes, 4 * UNIT);
    }
}

/* Its own round trips show no queue, because other paths kept that filled while its base was measured. */
Test(flow, takes_a_loss_for_an_overflow_if_another_path_has_had_one)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    flow.crowded = true;
    measure(&flow, MS);
    lose_until_one_is_left(&flow);
    dgraft_flow_lost(&flow, &bounds, flow.next_order++);
    cr_assert_lt(flow.window_bytes, 4 * UNIT);
}

/* Returns a flow whose window of one datagram has just been lost. */
static struct dgraft_flow lose_the_only_one(dgraft_time_ns trip_ns, struct dgraft_flow from)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    flow.shared = from.shared;
    flow.base_ns = from.base_ns;
    for (int i = 0; i < 30; i++) {
        dgraft_flow_measured(&flow, &bounds, flow.next_order++, trip_ns);
    }
    for (int losses = 0; flow.window_bytes >= 2 * UNIT; losses++) {
        cr_assert_lt(losses, 1000, "the window does not shrink");
        dgraft_flow_lost(&flow, &bounds, flow.next_order++);
    }
    dgraft_flow_lost(&flow, &bounds, flow.next_order++);
    return flow;
}

/* Loses a datagram after each round trip. Returns how many arrive until the window is below two datagrams. */
static size_t arrive_until_one_is_left(struct dgraft_flow *flow)
{
    size_t units = 0;
    while (flow->window_bytes >= 2 * UNIT && units < 5000) {
        units += flow->window_bytes / UNIT;
        round_trip(flow);
        dgraft_flow_lost(flow, &bounds, flow->next_order++);
    }
    return units;
}

Test(flow, does_not_blame_the_link_for_a_datagram_that_waited_in_a_queue)
{
    const struct dgraft_flow path = {.base_ns = 32 * MS, .shared = true};
    cr_assert_eq(lose_the_only_one(32 * MS, path).window_bytes, 4 * UNIT);
    cr_assert_eq(lose_the_only_one(46 * MS, path).window_bytes, UNIT);
}

Test(flow, blames_a_shared_link_for_longer_each_time)
{
    struct dgraft_flow flow = lose_the_only_one(MS, (struct dgraft_flow){.base_ns = MS, .shared = true});
    size_t before = 0;
    for (int verdict = 0; verdict < 3; verdict++) {
        const size_t units = arrive_until_one_is_left(&flow);
        cr_assert(units > 2 * before && units < 500, "%zu after %zu", units, before);
        before = units;
        dgraft_flow_lost(&flow, &bounds, flow.next_order++);
    }
    cr_assert_geq(arrive_until_one_is_left(&flow), 5000);
}

Test(flow, takes_a_burst_of_losses_for_an_overflow_even_on_a_lossy_link)
{
    struct dgraft_flow flow = lose_the_only_one(MS, (struct dgraft_flow){.base_ns = MS});
    const uint64_t first = flow.next_order;
    flow.next_order += 20;
    for (uint64_t order = first; order < first + 20; order++) {
        dgraft_flow_lost(&flow, &bounds, order);
    }
    dgraft_flow_anew(&flow);
    round_trip(&flow);
    cr_assert_lt(flow.window_bytes, 5 * UNIT);
}

Test(flow, halves_what_was_in_flight_when_a_queue_overflows)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    measure(&flow, 3 * MS);
    flow.in_flight_bytes = 10 * UNIT;
    dgraft_flow_acknowledged(&flow, &bounds, UNIT);
    dgraft_flow_lost(&flow, &bounds, flow.next_order++);
    cr_assert_eq(flow.window_bytes, 5 * UNIT);
}

Test(flow, waits_for_a_datagram_behind_heartbeats_in_a_full_queue)
{
    const struct dgraft_flow flow = lose_the_only_one(12 * MS, (struct dgraft_flow){.base_ns = MS});
    cr_assert_geq(dgraft_flow_wait(&flow, &bounds), 20 * MS);
}

Test(flow, grows_quickly_again_for_the_next_message)
{
    struct dgraft_flow flow;
    dgraft_flow_init(&flow, &bounds);
    flow.window_bytes = flow.threshold_bytes = 10 * UNIT;
    const size_t before = flow.window_bytes;
    dgraft_flow_anew(&flow);
    cr_assert_eq(flow.window_bytes, before);
    round_trip(&flow);
    cr_assert_gt(flow.window_bytes, before + 3 * UNIT);
}

/* The limit that a path's delivery rate and base round trip time put on the window. */
#include "wire/fragments/fragment_path.h"

#include <criterion/criterion.h>

#define MS     UINT64_C(1000000)
#define SECOND (1000 * MS)
#define UNIT   1250u
#define RING   65536u

/* A link with a queue that never overflows, and a sender that always fills its window. */
static struct link {
    struct dgraft_path path;
    dgraft_time_ns now_ns;
    dgraft_time_ns free_ns;
    dgraft_time_ns sent_ns[RING];
    dgraft_time_ns acknowledged_ns[RING];
    uint32_t sent;
    uint32_t acknowledged;
    dgraft_time_ns longest_queue_ns;
} wire;

static void begin(void)
{
    wire.path.bounds = dgraft_delivery_bounds_for(120 * MS, 2);
    wire.now_ns = SECOND;
    dgraft_delivery_resume(&wire.path.delivery, wire.now_ns);
}

/* Returns which percentage of the link's rate was used. */
static uint64_t run(uint64_t megabits, dgraft_time_ns trip_ns, dgraft_time_ns for_ns)
{
    const dgraft_time_ns unit_ns = 10 * MS / megabits;
    const dgraft_time_ns until_ns = wire.now_ns + for_ns;
    const uint32_t before = wire.acknowledged;
    while (wire.now_ns < until_ns) {
        while (wire.sent == wire.acknowledged ||
               (size_t)(wire.sent - wire.acknowledged + 1) * UNIT <= dgraft_path_window(&wire.path)) {
            cr_assert_lt(wire.sent - wire.acknowledged, RING);
            wire.free_ns = (wire.free_ns > wire.now_ns ? wire.free_ns : wire.now_ns) + unit_ns;
            if (wire.free_ns - wire.now_ns > wire.longest_queue_ns) {
                wire.longest_queue_ns = wire.free_ns - wire.now_ns;
            }
            wire.sent_ns[wire.sent % RING] = wire.now_ns;
            wire.acknowledged_ns[wire.sent++ % RING] = wire.free_ns + trip_ns;
        }
        const uint32_t at = wire.acknowledged++ % RING;
        wire.now_ns = wire.acknowledged_ns[at];
        dgraft_delivery_add(&wire.path.delivery, wire.now_ns, UNIT);
        dgraft_path_measured(&wire.path, wire.now_ns, wire.now_ns - wire.sent_ns[at]);
        dgraft_path_adapt_modestly(&wire.path, wire.now_ns, wire.now_ns - wire.sent_ns[at],
                                   (size_t)(wire.sent - wire.acknowledged + 1) * UNIT);
    }
    return (wire.acknowledged - before) * unit_ns * 100 / for_ns;
}

TestSuite(path, .init = begin);

Test(path, keeps_the_queue_of_a_slow_link_short_for_minutes)
{
    cr_assert_geq(run(1, MS, 300 * SECOND), 95);
    cr_assert_leq(wire.longest_queue_ns, 120 * MS);
}

Test(path, does_not_take_its_own_queue_for_the_base)
{
    cr_assert_geq(run(10, 10 * MS, 100 * SECOND), 95);
    cr_assert_leq(wire.longest_queue_ns, 120 * MS);
    cr_assert_eq(wire.path.delivery.base_ns, 11 * MS);
}

/* Its base may have been measured while the others filled that queue. */
Test(path, grows_slowly_beside_a_queue_that_another_path_has_met)
{
    (void)run(1, 100 * MS, 150 * MS);
    const size_t alone = dgraft_path_window(&wire.path);
    wire.path.beside_queue = true;
    cr_assert_lt(dgraft_path_window(&wire.path), alone);
}

Test(path, fills_a_link_that_has_become_longer)
{
    (void)run(20, MS, SECOND);
    cr_assert_lt(run(20, 200 * MS, 4 * SECOND), 50);
    (void)run(20, 200 * MS, 6 * SECOND);
    cr_assert_geq(run(20, 200 * MS, 16 * SECOND), 90);
}

Test(path, forgets_its_rate_after_a_pause)
{
    (void)run(100, MS, SECOND);
    dgraft_delivery_resume(&wire.path.delivery, wire.now_ns + 10 * MS);
    cr_assert_gt(dgraft_path_window(&wire.path), 500000);
    dgraft_delivery_resume(&wire.path.delivery, wire.now_ns + 100 * MS);
    cr_assert_eq(dgraft_path_window(&wire.path), 7500);
}

Test(path, with_a_modest_window_uses_most_of_a_distant_link_and_hardly_queues)
{
    wire.path.modest.bytes = MODEST_BYTES_FIRST;
    (void)run(7, 200 * MS, 10 * SECOND);
    cr_assert_geq(run(7, 200 * MS, 60 * SECOND), 75);
    cr_assert_leq(wire.longest_queue_ns, 90 * MS);
}

Test(path, with_a_modest_window_recovers_when_it_has_become_longer)
{
    wire.path.modest.bytes = MODEST_BYTES_FIRST;
    (void)run(7, MS, 5 * SECOND);
    (void)run(7, 26 * MS, 5 * SECOND);
    cr_assert_geq(run(7, 26 * MS, 10 * SECOND), 75);
}

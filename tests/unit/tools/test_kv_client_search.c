/* When a client leaves a server to search for the leader, and when it stays, on a virtual clock. */
#include "client_world.h"

#include <criterion/criterion.h>

#define ALL "10.0.0.1:7001,10.0.0.2:7001,10.0.0.3:7001"

#define SUCCEEDS(kind) cr_assert_eq(call(kind), DGRAFT_KV_DONE, "%s", last.why)

TestSuite(search, .init = world_begin, .fini = world_end);

static void meet_leader(dgraft_time_ns timeout_ns)
{
    open_client(ALL, timeout_ns, KV_LASTING);
    SUCCEEDS(KV_PUT);
    keep_reading(SECOND);
}

static void expect_put_within(unsigned calls)
{
    while (call(KV_PUT) != DGRAFT_KV_DONE) {
        cr_assert_gt(--calls, 0, "%s", last.why);
    }
}

Test(search, short_calls_leave_a_silent_leader)
{
    meet_leader(100 * MS);
    world.servers[1].is_down = true;
    elect(3);
    expect_put_within(3);
}

Test(search, short_calls_leave_a_server_of_another_cluster)
{
    meet_leader(100 * MS);
    world.now_ns += 60 * SECOND;
    start_other(1, OTHER);
    elect(3);
    expect_put_within(3);
}

Test(search, short_calls_stay_with_a_leader_that_had_no_time_to_answer)
{
    meet_leader(100 * MS);
    world.round_trip_ns = 70 * MS;
    elect(3);
    expect_put_within(2);
}

/* What a client does before its time is up, and what it says then, on a virtual clock. */
#include "client_world.h"

#include <criterion/criterion.h>
#include <string.h>

#define ALL "10.0.0.1:7001,10.0.0.2:7001,10.0.0.3:7001"

#define SAYS(words)     cr_assert_not_null(strstr(last.outcome.why, words), "%s", last.outcome.why)
#define SAYS_NOT(words) cr_assert_null(strstr(last.outcome.why, words), "%s", last.outcome.why)

TestSuite(expire, .init = world_begin, .fini = world_end);

/* Node 4 has replaced node 1, which still runs, and still names the leader that it last heard. Node 3 is down. */
static void expect_put_past_removed_node(enum client_mode life)
{
    world.members[1] = NULL;
    world.members[4] = "10.0.0.4:7001";
    world.servers[4].is_down = false;
    world.servers[3].is_down = true;
    elect(2);
    world.servers[1].heard_ms = 7000;
    open_client(ALL, 6 * SECOND, life);
    const dgraft_time_ns begun_ns = world.now_ns;
    cr_assert_eq(call(KV_PUT), DGRAFT_KV_DONE, "%s", last.outcome.why);
    cr_assert_lt(world.now_ns - begun_ns, 100 * MS);
    cr_assert_eq(world.servers[2].puts, 1);
}

Test(expire, a_removed_node_hides_no_leader_from_a_brief_client)
{
    expect_put_past_removed_node(CLIENT_BRIEF);
}

Test(expire, a_removed_node_hides_no_leader_from_a_persistent_client)
{
    expect_put_past_removed_node(CLIENT_PERSISTENT);
}

Test(expire, calls_no_server_the_leader_because_it_runs)
{
    elect(2);
    world.servers[1].is_stuck = true;
    open_client("10.0.0.1:7001", 2 * SECOND, CLIENT_BRIEF);
    cr_assert_eq(call(KV_PUT), DGRAFT_KV_NOT_DONE);
    SAYS("10.0.0.1:7001 runs");
    SAYS_NOT("leader at");
    SAYS_NOT("commit");
}

Test(expire, names_only_the_servers_that_were_asked)
{
    world.servers[1].is_down = true;
    elect(2);
    open_client(ALL, 10 * MS, CLIENT_BRIEF);
    cr_assert_eq(call(KV_GET), DGRAFT_KV_NOT_DONE);
    cr_assert_eq(world.servers[2].requests + world.servers[3].requests, 0);
    SAYS("10.0.0.1:7001");
    SAYS_NOT("10.0.0.2:7001");
}

Test(expire, names_all_servers_that_were_asked)
{
    elect(0);
    open_client(ALL, 2 * SECOND, CLIENT_BRIEF);
    cr_assert_eq(call(KV_GET), DGRAFT_KV_NOT_DONE);
    SAYS("10.0.0.1:7001, 10.0.0.2:7001, 10.0.0.3:7001");
}

Test(expire, names_the_answer_of_each_server_and_the_silent_ones)
{
    world.servers[2].is_down = true;
    elect(0);
    open_client(ALL, 2 * SECOND, CLIENT_BRIEF);
    cr_assert_eq(call(KV_GET), DGRAFT_KV_NOT_DONE);
    SAYS("10.0.0.1:7001, 10.0.0.3:7001 answered \"not the leader\", and no leader was named");
    SAYS("; 10.0.0.2:7001 did not answer");
}

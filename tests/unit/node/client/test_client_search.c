/* When a client leaves a server to search for the leader, and when it stays, on a virtual clock. */
#include "client_world.h"
#include "node/client/caller/caller_request.h"
#include "node/client/client_state.h"

#include <criterion/criterion.h>

#define ALL "10.0.0.1:7001,10.0.0.2:7001,10.0.0.3:7001"

#define SUCCEEDS(kind) cr_assert_eq(call(kind), DGRAFT_KV_DONE, "%s", last.outcome.why)

TestSuite(search, .init = world_begin, .fini = world_end);

static void meet_leader(dgraft_time_ns timeout_ns)
{
    open_client(ALL, timeout_ns, CLIENT_PERSISTENT);
    SUCCEEDS(KV_PUT);
    keep_reading(SECOND);
}

static void expect_put_within(unsigned calls)
{
    while (call(KV_PUT) != DGRAFT_KV_DONE) {
        cr_assert_gt(--calls, 0, "%s", last.outcome.why);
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

enum { TWO_MBIT_BYTE_NS = 4000 };

static enum dgraft_kv_end put_bytes(uint32_t bytes)
{
    static uint8_t payload[KV_VALUE_BYTES_MAX];
    (void)dgraft_client_payload_begin(payload, "k", 1);
    last = (struct client_request){.kind = KV_PUT, .payload = payload, .payload_bytes = bytes, .server = CLIENT_LEADER};
    cr_assert(dgraft_client_begin(world.client, &last));
    finish(&last);
    return dgraft_client_kv_end(&last);
}

Test(search, a_large_value_crosses_a_slow_link_once)
{
    meet_leader(10 * SECOND);
    world.byte_ns = TWO_MBIT_BYTE_NS;
    for (unsigned i = 0; i < 4; i++) {
        world.round_trip_ns = 40 * MS * i;
        world.sent_bytes = 0;
        cr_assert_eq(put_bytes(KV_VALUE_BYTES_MAX), DGRAFT_KV_DONE, "%u: %s", i, last.outcome.why);
        cr_assert_lt(world.sent_bytes, KV_VALUE_BYTES_MAX * 11 / 10, "%u: %zu", i, world.sent_bytes);
    }
}

Test(search, leaves_a_server_that_only_acknowledges_fragments)
{
    meet_leader(SECOND);
    world.servers[1].is_stuck = true;
    elect(3);
    cr_assert_eq(put_bytes(5000), DGRAFT_KV_DONE, "%s", last.outcome.why);
}

Test(search, a_transfer_ends_with_its_call)
{
    meet_leader(SECOND);
    world.byte_ns = TWO_MBIT_BYTE_NS;
    cr_assert_eq(put_bytes(KV_VALUE_BYTES_MAX), DGRAFT_KV_UNKNOWN);
    world.sent_bytes = 0;
    keep_reading(2 * SECOND);
    cr_assert_lt(world.sent_bytes, 10000);
}

Test(search, a_large_value_reaches_a_leader_that_needs_a_new_socket)
{
    meet_leader(10 * SECOND);
    world.byte_ns = TWO_MBIT_BYTE_NS;
    world.stuck_socket = world.stuck_server = 1;
    cr_assert_eq(put_bytes(100000), DGRAFT_KV_DONE, "%s", last.outcome.why);
}

/* The members' own addresses lead nowhere, so only the name can be used. */
Test(search, follows_the_leader_among_the_addresses_of_one_name)
{
    world.members[1] = "10.9.0.1:7001";
    world.members[2] = "10.9.0.2:7001";
    world.second_address = 2;
    world.members[3] = NULL;
    open_client("db1:7001", SECOND, CLIENT_PERSISTENT);
    keep_reading(SECOND);
    for (unsigned i = 1; i <= 4; i++) {
        const dgraft_time_ns begun_ns = world.now_ns;
        elect(1 + i % 2);
        SUCCEEDS(KV_PUT);
        cr_assert_lt(world.now_ns - begun_ns, 100 * MS, "%u", i);
    }
}

Test(search, a_name_for_several_hosts_does_not_stand_for_a_member)
{
    world.second_address = 2;
    open_client("db1:7001", SECOND, CLIENT_PERSISTENT);
    keep_reading(SECOND);
    world.second_address = 0;
    for (uint32_t node = 1; node <= 2; node++) {
        cr_assert_eq(dgraft_client_member_add(world.client, node, world.members[node]), (int)node);
    }
    cr_assert_eq(dgraft_client_member_add(world.client, 2, "db2:7001"), 2);
}

Test(search, a_change_that_was_never_sent_is_not_done)
{
    for (unsigned i = 0; i < 2; i++) {
        meet_leader(15 * SECOND);
        world.now_ns += 6 * SECOND;
        for (unsigned server = 1; server <= 3; server++) {
            start_other(server, OTHER);
            world.servers[server].is_down = i == 0;
        }
        cr_assert_eq(call(KV_PUT), DGRAFT_KV_NOT_DONE, "%u: %s", i, last.outcome.why);
        cr_assert_neq(last.outcome.state, CLIENT_UNKNOWN, "%u", i);
        cr_assert_eq(world.servers[1].puts + world.servers[2].puts + world.servers[3].puts, 0);
        world_end();
        world_begin();
    }
}

Test(search, leaves_a_follower_that_stays_busy)
{
    meet_leader(SECOND);
    elect(3);
    world.servers[1].busy_answers = 1000;
    SUCCEEDS(KV_PUT);
}

Test(search, returns_to_a_busy_leader)
{
    meet_leader(SECOND);
    world.servers[1].busy_answers = 1;
    SUCCEEDS(KV_PUT);
    cr_assert_eq(world.servers[2].requests + world.servers[3].requests, 0);
    world.servers[1].busy_answers = 5;
    SUCCEEDS(KV_PUT);
}

/* Returns the node that answers at a server; 0: none. */
static uint32_t node_at(int server)
{
    struct client_request ask = {.kind = DGRAFT_ADMIN_STATUS, .server = server};
    cr_assert(server >= 0 && dgraft_client_begin(world.client, &ask));
    finish(&ask);
    return ask.outcome.node;
}

Test(search, a_watch_forgets_the_old_address_of_a_name_although_it_answers)
{
    open_client("db1:7001", SECOND, CLIENT_WATCHING);
    world.round_trip_ns = 20 * MS;
    cr_assert_eq(node_at(0), 1);
    world.names[1] = 2;
    world.now_ns += 11 * SECOND;
    (void)node_at(0);
    cr_assert_eq(node_at(0), 2);
}

Test(search, a_watch_looks_up_the_name_of_a_member_that_has_fallen_silent)
{
    open_client(ALL, SECOND, CLIENT_WATCHING);
    cr_assert_eq(node_at(1), 2);
    world.client->servers.max_wait_ns = 0;
    world.servers[2].is_down = true;
    world.servers[4].is_down = false;
    world.servers[4].node = 2;
    world.servers[4].disk = world.servers[2].disk;
    world.names[2] = 4;
    cr_assert_eq(node_at(1), 0);
    cr_assert_eq(node_at(dgraft_client_member_add(world.client, 2, "db2:7001")), 2);
}

static dgraft_time_ns time_put(void)
{
    const dgraft_time_ns begun_ns = world.now_ns;
    SUCCEEDS(KV_PUT);
    return world.now_ns - begun_ns;
}

Test(search, each_lost_datagram_costs_less_than_200_ms)
{
    meet_leader(10 * SECOND);
    for (unsigned i = 0; i < 3; i++) {
        world.servers[1].lost_requests = 1;
        cr_assert_lt(time_put(), 200 * MS);
    }
}

Test(search, a_lost_datagram_costs_no_more_if_the_followers_take_no_calls)
{
    world.frontend = dgraft_client_caller_frontend();
    world.servers[2].declines = world.servers[3].declines = true;
    open_client(ALL, 10 * SECOND, CLIENT_PERSISTENT);
    SUCCEEDS(CALLER_QUERY);
    for (unsigned i = 0; i < 3; i++) {
        const dgraft_time_ns begun_ns = world.now_ns;
        world.servers[1].lost_requests = 1;
        SUCCEEDS(CALLER_QUERY);
        cr_assert_lt(world.now_ns - begun_ns, 200 * MS);
    }
}

Test(search, a_leader_that_hangs_gets_one_more_attempt_and_another_when_it_is_named_anew)
{
    meet_leader(10 * SECOND);
    struct client_request get = last;
    world.servers[1].is_stuck = true;
    world.servers[1].requests = 0;
    cr_assert(dgraft_client_begin(world.client, &get));
    run_for(100 * MS);
    world.servers[1].requests = 1; /* copies are no attempts */
    run_for(300 * MS);
    cr_assert_eq(world.servers[1].requests, 2);
    world.servers[1].is_stuck = false;
    elect(0);
    run_for(125 * MS);
    elect(1);
    run_for(175 * MS); /* its silence would last another 100 ms */
    cr_assert_eq(get.outcome.state, CLIENT_DONE);
    dgraft_client_clear(&get);
}

Test(search, a_request_that_gets_no_answer_is_repeated_ever_more_rarely)
{
    meet_leader(10 * SECOND);
    unsigned requests = 0;
    for (unsigned i = 1; i <= 3; i++) {
        world.servers[i].is_stuck = true;
        world.servers[i].requests = 0;
    }
    cr_assert_eq(call(KV_GET), DGRAFT_KV_NOT_DONE);
    for (unsigned i = 1; i <= 3; i++) {
        requests += world.servers[i].requests;
    }
    cr_assert_leq(requests, 17, "%u requests", requests);
}

Test(search, a_client_that_waits_for_an_election_asks_each_server_three_times_a_second)
{
    meet_leader(10 * SECOND);
    for (unsigned i = 1; i <= 3; i++) {
        world.servers[i].is_stuck = true;
    }
    elect(0);
    world.now_ns += SECOND;
    world.statuses = 0;
    cr_assert_eq(call(KV_GET), DGRAFT_KV_NOT_DONE);
    cr_assert_leq(world.statuses, 3 * 3 * 10, "%u statuses", world.statuses);
    cr_assert_eq(world.whole_statuses, 0, "a flooded member drops only the brief one");
}

Test(search, a_client_seldom_asks_members_that_are_flooded)
{
    meet_leader(10 * SECOND);
    for (unsigned i = 1; i <= 3; i++) {
        world.servers[i].is_stuck = world.servers[i].is_flooded = true;
    }
    world.statuses = 0;
    cr_assert_eq(call(KV_GET), DGRAFT_KV_NOT_DONE);
    cr_assert_leq(world.statuses, 3 * 8, "%u statuses", world.statuses);
}

static enum dgraft_port_report report_nothing(struct dgraft_transport *transport, dgraft_node_id id)
{
    (void)transport, (void)id;
    return DGRAFT_PORT_NO_NEWS;
}

/* Makes the client's socket one that could report a closed port, as UDP does. */
static void watch_ports(void)
{
    static struct dgraft_transport_ops ops;
    struct client_socket *socket = &world.client->socket;
    ops = *socket->transport->ops;
    ops.port_report = report_nothing;
    socket->transport->ops = &ops;
    socket->watched = world.client->servers.items[0].addresses[0];
}

Test(search, only_a_busy_client_tests_the_port_of_a_slow_leader)
{
    meet_leader(10 * SECOND);
    watch_ports();
    SUCCEEDS(KV_PUT); /* the copies of a read would test the port instead */
    world.round_trip_ns = 50 * MS;
    world.statuses = 0;
    SUCCEEDS(KV_PUT);
    run_for(200 * MS);
    cr_assert_eq(world.statuses, 1);

    world.round_trip_ns = 140 * MS;
    SUCCEEDS(KV_PUT);
    run_for(200 * MS);
    cr_assert_eq(world.statuses, 1);
}

/* A client that stays open while members, names, keys and clusters change, on a virtual clock. */
#include "client_world.h"
#include "node/client/client_report.h"
#include "node/client/client_state.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#define ALL   "10.0.0.1:7001,10.0.0.2:7001,10.0.0.3:7001"
#define NAMES "db1:7001,db2:7001,db3:7001"

#define SUCCEEDS(kind) cr_assert_eq(call(kind), DGRAFT_KV_DONE, "%s", last.outcome.why)

TestSuite(persistent, .init = world_begin, .fini = world_end);

static void stop_members(void)
{
    for (unsigned i = 1; i <= 3; i++) {
        world.servers[i].is_down = true;
    }
}

Test(persistent, survives_its_only_server_after_a_single_call)
{
    open_client("10.0.0.1:7001", 2 * SECOND, CLIENT_PERSISTENT);
    SUCCEEDS(KV_GET);
    world.now_ns += 3600 * SECOND;
    world.servers[1].is_down = true;
    elect(3);
    SUCCEEDS(KV_PUT);
    cr_assert_eq(world.servers[3].puts, 1);
}

Test(persistent, follows_more_replacements_than_it_has_room_for_servers)
{
    static char addresses[2 * CLIENT_SERVERS_MAX][32];
    open_client("10.0.0.1:7001", 2 * SECOND, CLIENT_PERSISTENT);
    for (unsigned i = 0; i < 2 * CLIENT_SERVERS_MAX; i++) {
        (void)snprintf(addresses[i], sizeof addresses[i], "10.0.1.%u:7001", i);
        world.members[2] = world.members[3] = addresses[i];
        keep_reading(2200 * MS);
    }
    world.members[4] = "10.0.0.4:7001";
    world.servers[4].is_down = false;
    keep_reading(2200 * MS);
    cr_assert_eq(dgraft_client_server_count(world.client), 3);
    cr_assert_str_eq(dgraft_client_server(world.client, 0), "10.0.0.1:7001");
    stop_members();
    elect(4);
    SUCCEEDS(KV_PUT);
}

/* The members' own addresses lead nowhere, as behind forwarded ports. */
Test(persistent, loses_no_time_at_learned_addresses_that_it_cannot_reach)
{
    world.members[1] = "10.9.0.1:7001";
    world.members[2] = "10.9.0.2:7001";
    world.members[3] = "10.9.0.3:7001";
    open_client(ALL, 2 * SECOND, CLIENT_PERSISTENT);
    keep_reading(SECOND);
    elect(0);
    cr_assert_eq(call(KV_GET), DGRAFT_KV_NOT_DONE);
    cr_assert_eq(last.history.tried, 7, "each unreachable address would cost 150 ms");
    elect(3);
    const dgraft_time_ns begun_ns = world.now_ns;
    SUCCEEDS(KV_GET);
    cr_assert_lt(world.now_ns - begun_ns, 100 * MS);
}

/* Node 2 is at a given address, 4, and at its own. */
Test(persistent, prefers_a_given_address_of_the_leader)
{
    world.servers[4].is_down = false;
    world.servers[4].node = 2;
    world.servers[4].disk = world.servers[2].disk;
    open_client("10.0.0.1:7001,10.0.0.4:7001", 2 * SECOND, CLIENT_PERSISTENT);
    keep_reading(SECOND);
    world.servers[4].is_down = true;
    elect(2);
    SUCCEEDS(KV_PUT);
    world.servers[4].is_down = false;
    elect(0);
    cr_assert_eq(call(KV_GET), DGRAFT_KV_NOT_DONE);
    elect(1);
    keep_reading(SECOND);
    elect(2);
    SUCCEEDS(KV_PUT);
    cr_assert(world.servers[2].puts == 1 && world.servers[4].puts == 1);
}

Test(persistent, leaves_a_server_that_answers_only_status_polls)
{
    open_client(ALL, 2 * SECOND, CLIENT_PERSISTENT);
    world.servers[1].is_stuck = true;
    elect(2);
    SUCCEEDS(KV_PUT);
}

static void give_address_to(uint64_t cluster)
{
    open_client(NAMES, 2 * SECOND, CLIENT_PERSISTENT);
    keep_reading(SECOND);
    world.servers[4].is_down = false;
    world.servers[4].node = 1;
    world.servers[4].disk = world.servers[1].disk;
    world.names[1] = 4;
    start_other(1, cluster);
    SUCCEEDS(KV_GET);
    cr_assert_gt(world.servers[4].requests, 0);
}

Test(persistent, sends_nothing_that_another_cluster_accepts)
{
    give_address_to(OTHER);
    cr_assert_eq(world.servers[1].requests, 0);
}

Test(persistent, takes_no_answer_from_another_cluster_with_the_same_number)
{
    give_address_to(OWN);
}

Test(persistent, accepts_a_leader_whose_disk_was_replaced)
{
    open_client(ALL, 2 * SECOND, CLIENT_PERSISTENT);
    keep_reading(SECOND);
    world.servers[1].disk += 2;
    SUCCEEDS(KV_PUT);
}

Test(persistent, looks_names_up_again_before_it_meets_a_cluster)
{
    open_client("db1:7001", 2 * SECOND, CLIENT_PERSISTENT);
    world.now_ns += 3600 * SECOND;
    world.names[1] = 2;
    elect(2);
    start_other(1, OTHER);
    SUCCEEDS(KV_PUT);
    cr_assert_eq(world.servers[2].puts, 1);
}

Test(persistent, uses_a_name_that_did_not_exist_when_it_was_opened)
{
    /* The second status poll looks it up after 2.3 s, and the next attempt follows within a second. */
    open_client("db1:7001,db4:7001", 3400 * MS, CLIENT_PERSISTENT);
    stop_members();
    world.names[4] = 4;
    world.servers[4].is_down = false;
    elect(4);
    SUCCEEDS(KV_PUT);
}

/* Returns how long it takes until a call succeeds, at most a minute. */
static dgraft_time_ns time_to_succeed(void)
{
    const dgraft_time_ns begun_ns = world.now_ns;
    while (world.now_ns - begun_ns < 60 * SECOND && call(KV_GET) != DGRAFT_KV_DONE) {
    }
    return world.now_ns - begun_ns;
}

static void restore_at(unsigned count, uint64_t cluster)
{
    keep_reading(SECOND);
    world.now_ns += 3600 * SECOND; /* idle time does not count */
    stop_members();
    for (unsigned i = 1; i <= count; i++) {
        start_other(i, cluster);
    }
}

Test(persistent, changes_to_a_restored_cluster_after_ten_seconds)
{
    static const dgraft_time_ns timeouts[] = {100 * MS, 3 * SECOND, 30 * SECOND};
    for (unsigned i = 0; i < 6; i++) {
        open_client(ALL, timeouts[i / 2], CLIENT_PERSISTENT);
        restore_at(2, i % 2 == 0 ? OTHER : OWN);
        const dgraft_time_ns time_ns = time_to_succeed();
        cr_assert(time_ns >= 10 * SECOND && time_ns < 12 * SECOND, "%u: %llu", i, (unsigned long long)time_ns);
        world_end();
        world_begin();
    }
}

Test(persistent, stays_if_only_half_of_the_given_servers_answer_for_another_cluster)
{
    open_client("10.0.0.1:7001,10.0.0.2:7001", 2 * SECOND, CLIENT_PERSISTENT);
    restore_at(1, OTHER);
    start_other(3, OTHER); /* a learned one */
    cr_assert_geq(time_to_succeed(), 60 * SECOND);
    cr_assert_not_null(strstr(last.outcome.why, "another cluster"), "%s", last.outcome.why);
}

/* The name server fails just when the member moves. */
Test(persistent, does_not_change_the_cluster_on_an_old_lookup)
{
    open_client("db1:7001", 2 * SECOND, CLIENT_PERSISTENT);
    restore_at(1, OTHER);
    world.names[1] = 0;
    cr_assert_geq(time_to_succeed(), 60 * SECOND);
    world.names[1] = 1;
    cr_assert_lt(time_to_succeed(), 3 * SECOND);
}

/* The client cannot reach node 4. A learner goes on naming it after it has died. */
Test(persistent, stays_while_a_member_hears_a_leader)
{
    world.members[4] = "10.0.0.4:7001";
    open_client(ALL, 2 * SECOND, CLIENT_PERSISTENT);
    restore_at(2, OTHER);
    world.servers[3].is_down = false;
    elect(4);
    cr_assert_geq(time_to_succeed(), 60 * SECOND);
    world.servers[3].heard_ms = 60000;
    cr_assert_lt(time_to_succeed(), 12 * SECOND);
}

Test(persistent, does_not_repeat_a_change_in_a_restored_cluster)
{
    open_client(ALL, 30 * SECOND, CLIENT_PERSISTENT);
    SUCCEEDS(KV_PUT);
    stop_members();
    start_other(1, OTHER);
    start_other(2, OTHER);
    cr_assert_eq(call(KV_PUT), DGRAFT_KV_UNKNOWN);
    cr_assert_not(dgraft_client_timed_out(&last));
    cr_assert_eq(world.servers[1].requests + world.servers[2].requests, 0);
    SUCCEEDS(KV_PUT);
}

Test(persistent, holds_a_change_back_while_another_cluster_may_take_over)
{
    open_client(ALL, 4 * SECOND, CLIENT_PERSISTENT);
    SUCCEEDS(KV_PUT);
    stop_members();
    start_other(1, OTHER);
    start_other(2, OTHER);
    cr_assert_eq(call(KV_PUT), DGRAFT_KV_UNKNOWN);
    cr_assert_eq(call(KV_PUT), DGRAFT_KV_NOT_DONE);
    SUCCEEDS(KV_PUT);
}

Test(persistent, keeps_its_session_if_its_own_cluster_returns)
{
    open_client(ALL, 4 * SECOND, CLIENT_PERSISTENT);
    SUCCEEDS(KV_PUT);
    const uint64_t session = last.session;
    stop_members();
    start_other(1, OTHER);
    start_other(2, OTHER);
    cr_assert_eq(call(KV_PUT), DGRAFT_KV_UNKNOWN);
    world.servers[3].is_down = false;
    elect(3);
    SUCCEEDS(KV_PUT);
    cr_assert_eq(last.session, session);
}

Test(persistent, a_command_of_raftctl_follows_no_redirect_into_another_cluster)
{
    open_client("10.0.0.2:7001", 2 * SECOND, CLIENT_BRIEF);
    start_other(1, OTHER);
    cr_assert_eq(call(KV_PUT), DGRAFT_KV_NOT_DONE);
    cr_assert_eq(world.servers[1].requests, 0);
}

/* Asks server 1 for its status, with a new client each time, as `raftctl serve` does when nobody answers. */
static bool watch_once(void)
{
    struct client_engine *before = world.client;
    struct client_request ask = {.kind = DGRAFT_ADMIN_STATUS, .server = 0};
    open_client("10.0.0.1:7001", SECOND, CLIENT_BRIEF);
    dgraft_client_watch(world.client, before);
    dgraft_client_close(before);
    cr_assert(dgraft_client_begin(world.client, &ask));
    finish(&ask);
    return ask.outcome.state == CLIENT_DONE;
}

Test(persistent, a_watch_keeps_its_cluster_for_ten_seconds)
{
    cr_assert(watch_once());
    start_other(1, OTHER);
    const dgraft_time_ns begun_ns = world.now_ns;
    while (!watch_once()) {
        cr_assert_lt(world.now_ns - begun_ns, 12 * SECOND);
    }
    cr_assert_geq(world.now_ns - begun_ns, 10 * SECOND);
}

static void open_with_key(void)
{
    use_keys(1, 0);
    world.key_file = key_of(1);
    open_client(ALL, 2 * SECOND, CLIENT_PERSISTENT);
    keep_reading(SECOND);
}

Test(persistent, takes_a_key_that_changed_while_it_was_idle)
{
    open_with_key();
    world.now_ns += 3600 * SECOND;
    use_keys(2, 0);
    world.key_file = key_of(2);
    const dgraft_time_ns begun_ns = world.now_ns;
    SUCCEEDS(KV_PUT);
    cr_assert_lt(world.now_ns - begun_ns, 100 * MS);
}

Test(persistent, keeps_its_key_while_the_file_is_damaged_or_ahead_of_the_servers)
{
    open_with_key();
    world.key_file = key_of(0);
    keep_reading(3 * SECOND);
    world.key_file = key_of(2);
    keep_reading(3 * SECOND);
    world.key_file = key_of(0);
    use_keys(2, 0);
    SUCCEEDS(KV_PUT);
}

Test(persistent, forgets_the_old_key)
{
    open_with_key();
    use_keys(2, 1);
    world.key_file = key_of(2);
    keep_reading(2 * SECOND);
    use_keys(1, 0);
    cr_assert_eq(call(KV_GET), DGRAFT_KV_NOT_DONE);
}

Test(persistent, takes_a_new_socket_after_five_silent_seconds)
{
    for (unsigned i = 0; i < 4; i++) {
        open_client(ALL, i < 2 ? 100 * MS : 10 * SECOND, CLIENT_PERSISTENT);
        keep_reading(20 * SECOND);
        world.stuck_socket = 1;
        world.stuck_server = i % 2; /* all, or only the leader */
        const dgraft_time_ns time_ns = time_to_succeed();
        cr_assert(time_ns >= 5 * SECOND && time_ns < 6 * SECOND, "%u: %llu", i, (unsigned long long)time_ns);
        cr_assert_eq(world.sockets, 2);
        world_end();
        world_begin();
    }
}

/* The given addresses 4 and 5 are forwarded to nodes 2 and 1. Another cluster is at the address that node 2 names. */
static void forward_ports(void)
{
    for (unsigned i = 4; i <= 5; i++) {
        world.servers[i].is_down = false;
        world.servers[i].node = 6 - i;
        world.servers[i].disk = world.servers[6 - i].disk;
    }
    stop_members();
    world.servers[1].is_down = false;
    world.servers[6].is_down = false;
    start_other(6, OWN);
    world.servers[6].node = world.servers[6].leader = 1;
    world.members[1] = "10.0.0.6:7001";
}

/* The other cluster's status names none of the client's disks, so only the follower's list tells them apart. */
Test(persistent, follows_no_redirect_into_a_cluster_with_the_same_number)
{
    for (unsigned i = 0; i < 2; i++) {
        forward_ports();
        open_client("10.0.0.4:7001,10.0.0.5:7001", 2 * SECOND, i == 0 ? CLIENT_BRIEF : CLIENT_PERSISTENT);
        SUCCEEDS(KV_PUT);
        cr_assert(world.servers[5].puts == 1 && world.servers[6].requests == 0, "%u", i);
        world_end();
        world_begin();
    }
}

Test(persistent, follows_a_redirect_at_once_if_no_status_names_disks)
{
    for (unsigned i = 0; i < 2; i++) {
        world.servers[1].hides_status = world.servers[2].hides_status = i == 0;
        world.servers[1].hides_disks = world.servers[2].hides_disks = true;
        open_client("10.0.0.2:7001", 100 * MS, CLIENT_BRIEF);
        SUCCEEDS(KV_PUT);
        world_end();
        world_begin();
    }
}

Test(persistent, sends_no_change_to_a_cluster_that_came_while_it_was_idle)
{
    open_client(ALL, 2 * SECOND, CLIENT_PERSISTENT);
    SUCCEEDS(KV_PUT);
    keep_reading(SECOND);
    world.now_ns += 20 * SECOND;
    stop_members();
    start_other(1, OWN);
    cr_assert_neq(call(KV_PUT), DGRAFT_KV_DONE);
    cr_assert_eq(world.servers[1].requests, 0);
}

Test(persistent, stays_after_two_short_outages_that_are_far_apart)
{
    open_client("10.0.0.1:7001", SECOND, CLIENT_PERSISTENT);
    restore_at(1, OTHER);
    for (unsigned i = 0; i < 2; i++) {
        cr_assert_eq(call(KV_GET), DGRAFT_KV_NOT_DONE);
        world.now_ns += 3600 * SECOND;
    }
    cr_assert_eq(world.servers[1].requests, 0);
}

Test(persistent, follows_a_restore_with_rare_and_short_calls)
{
    unsigned calls = 0;
    open_client(NAMES, 100 * MS, CLIENT_PERSISTENT);
    restore_at(3, OTHER);
    while (calls < 200 && call(KV_GET) != DGRAFT_KV_DONE) {
        world.now_ns += 3600 * SECOND;
        calls++;
    }
    cr_assert(calls >= 90 && calls <= 110, "%u", calls);
}

Test(persistent, follows_a_restore_although_names_have_silent_addresses)
{
    world.second_address = 7;
    open_client(NAMES, 2 * SECOND, CLIENT_PERSISTENT);
    restore_at(3, OTHER);
    cr_assert_lt(time_to_succeed(), 12 * SECOND);
}

Test(persistent, stays_if_a_name_stands_for_both_clusters)
{
    world.second_address = 3;
    open_client("db1:7001", 2 * SECOND, CLIENT_PERSISTENT);
    restore_at(1, OTHER);
    world.servers[3].is_down = false;
    elect(0);
    cr_assert_geq(time_to_succeed(), 60 * SECOND);
}

/* Asks the given servers as `raftctl serve` does. Returns a bit for each that has answered for another cluster. */
static unsigned foreign_servers(unsigned count)
{
    struct client_request asks[4];
    unsigned foreign = 0;
    for (unsigned i = 0; i < count; i++) {
        asks[i] = (struct client_request){.kind = DGRAFT_ADMIN_STATUS, .server = (int)i};
        cr_assert(dgraft_client_begin(world.client, &asks[i]));
    }
    for (unsigned i = 0; i < count; i++) {
        finish(&asks[i]);
        foreign |= asks[i].outcome.state != CLIENT_DONE && asks[i].outcome.foreign ? 1u << i : 0;
    }
    return foreign;
}

Test(persistent, a_watch_leaves_a_stray_node_for_the_cluster_of_most_given_servers)
{
    for (unsigned i = 0; i < 2; i++) {
        stop_members();
        start_other(4, i == 0 ? OTHER : OWN);
        world.servers[4].node = world.servers[4].leader = 1;
        open_client(ALL ",10.0.0.4:7001", SECOND, CLIENT_WATCHING);
        cr_assert_eq(foreign_servers(4), 0);
        world.servers[1].is_down = world.servers[2].is_down = world.servers[3].is_down = false;
        (void)foreign_servers(4);
        (void)foreign_servers(4);
        cr_assert_eq(foreign_servers(4), 8, "%u", i);
        stop_members();
        for (unsigned round = 0; round < 20; round++) {
            cr_assert_eq(foreign_servers(4), 8, "%u", i);
        }
        world_end();
        world_begin();
    }
}

/* Gives all members new disks while the client is idle. The first `replaced` of them say that they are replacements. */
static void renew_disks(unsigned replaced)
{
    open_client("10.0.0.1:7001,10.0.0.6:7001,10.0.0.7:7001", 2 * SECOND, CLIENT_PERSISTENT);
    SUCCEEDS(KV_PUT);
    keep_reading(SECOND);
    world.now_ns += 20 * SECOND;
    for (unsigned i = 1; i <= 3; i++) {
        world.servers[i].disk += 2;
        world.servers[i].generation = i <= replaced ? 1 : 0;
    }
}

Test(persistent, knows_its_cluster_after_all_disks_were_replaced)
{
    renew_disks(3);
    world.servers[3].is_down = true;
    SUCCEEDS(KV_PUT);
    cr_assert_eq(world.servers[1].puts, 2);
}

Test(persistent, does_not_take_a_cluster_with_some_replaced_disks_for_its_own)
{
    for (unsigned replaced = 1; replaced <= 2; replaced++) {
        renew_disks(replaced);
        world.servers[2].is_down = world.servers[3].is_down = replaced == 1;
        cr_assert_neq(call(KV_PUT), DGRAFT_KV_DONE);
        cr_assert_eq(world.servers[1].puts, 1);
        world_end();
        world_begin();
    }
}

Test(persistent, a_renewed_watch_keeps_its_key_until_the_new_one_works)
{
    use_keys(1, 0);
    world.key_file = key_of(1);
    cr_assert(watch_once());
    world.key_file = key_of(2);
    cr_assert(watch_once());
    cr_assert(watch_once());
    use_keys(2, 0);
    cr_assert(watch_once());
}

Test(persistent, lets_no_other_cluster_confirm_a_key)
{
    const struct dgraft_key key = key_of(2);
    const struct dgraft_seal_options options = {.side = DGRAFT_SIDE_SERVER, .key = &key};
    open_with_key();
    start_other(3, OTHER);
    cr_assert_eq(dgraft_sealed_change_keys(world.servers[3].transport, &options), DGRAFT_OK);
    world.key_file = key;
    keep_reading(3 * SECOND);
}

Test(persistent, does_not_change_to_a_key_for_monitors)
{
    open_with_key();
    use_keys(1, 2);
    for (uint8_t byte = 1; byte <= 2; byte++) {
        const struct dgraft_key key = key_of(byte);
        dgraft_key_for_monitors(&key, &world.key_file);
        keep_reading(3 * SECOND);
    }
}

Test(report, has_only_the_fields_of_the_outer_object)
{
    static const char text[] = "{\"cluster\": \"\\\",\\\"leader\\\":7}\", \"leader\": 2, \"kv\": {\"leader\": 9},\n"
                               "\"members\": [{\"id\": 65}, {\"store\": null, \"id\": 1, \"address\": \"a\\\\b:1\"},\n"
                               "{\"id\": 2, \"address\": \"[::1]:7002\", \"store\": \"00000000000000a1\"}]}";
    struct client_report report;
    cr_assert(dgraft_client_report_read((const uint8_t *)text, strlen(text), &report));
    cr_assert(report.leader == 2 && report.member_count == 2 && !report.clients_apart);
    cr_assert(report.members[0].id == 1 && report.members[0].disk == 0 && report.members[0].address_bytes == 0);
    cr_assert(report.members[1].disk == 0xa1 && report.members[1].address_bytes == 10);
    for (size_t size = 0; size < strlen(text); size++) {
        cr_assert_not(dgraft_client_report_read((const uint8_t *)text, size, &report), "%zu", size);
    }
}

static void show_fingerprints(void)
{
    for (unsigned i = 1; i < SERVERS; i++) {
        world.servers[i].fingerprint = 77;
    }
}

Test(persistent, ignores_a_cluster_with_the_same_number_and_other_node_ids)
{
    show_fingerprints();
    start_other(4, OWN);
    world.servers[4].fingerprint = 99;
    open_client("10.0.0.1:7001,10.0.0.4:7001", 2 * SECOND, CLIENT_PERSISTENT);
    keep_reading(SECOND);
    stop_members();
    cr_assert_neq(call(KV_PUT), DGRAFT_KV_DONE);
    cr_assert_eq(world.servers[4].requests, 0);
}

Test(persistent, knows_its_cluster_by_the_fingerprint_when_no_known_disk_is_left)
{
    show_fingerprints();
    open_client(ALL, 2 * SECOND, CLIENT_PERSISTENT);
    keep_reading(SECOND);
    world.now_ns += 3600 * SECOND;
    stop_members();
    world.members[1] = world.members[2] = NULL;
    world.servers[3].is_down = false;
    world.servers[3].disk += 2;
    elect(3);
    SUCCEEDS(KV_PUT);
}

Test(persistent, polls_for_the_brief_status)
{
    open_client(ALL, 2 * SECOND, CLIENT_PERSISTENT);
    keep_reading(5 * SECOND);
    cr_assert_eq(world.whole_statuses, 0);
}

Test(persistent, stays_if_only_one_of_the_two_addresses_of_its_name_answers_for_another_cluster)
{
    world.second_address = 2;
    open_client("db1:7001", 2 * SECOND, CLIENT_PERSISTENT);
    restore_at(1, OTHER);
    cr_assert_geq(time_to_succeed(), 60 * SECOND);
}

Test(persistent, follows_a_restore_over_a_long_way)
{
    for (unsigned i = 0; i < 2; i++) {
        open_client(ALL, i == 0 ? 3 * SECOND : 100 * MS, CLIENT_PERSISTENT);
        restore_at(3, OTHER);
        world.round_trip_ns = i == 0 ? 600 * MS : 60 * MS;
        cr_assert_lt(time_to_succeed(), 15 * SECOND, "%u", i);
        world_end();
        world_begin();
    }
}

Test(persistent, needs_two_round_trips_for_a_change_after_a_pause)
{
    open_client(ALL, 2 * SECOND, CLIENT_PERSISTENT);
    SUCCEEDS(KV_PUT);
    keep_reading(SECOND);
    world.round_trip_ns = 200 * MS;
    for (unsigned i = 0; i < 6; i++) {
        world.now_ns += 6 * SECOND;
        const dgraft_time_ns begun_ns = world.now_ns;
        SUCCEEDS(KV_PUT);
        cr_assert_lt(world.now_ns - begun_ns, 450 * MS, "%u", i);
    }
}

Test(persistent, looks_up_the_names_of_members_only_when_it_needs_them)
{
    world.members[2] = "db2:7001";
    world.members[3] = "db3:7001";
    open_client("10.0.0.1:7001", 2 * SECOND, CLIENT_PERSISTENT);
    keep_reading(SECOND);
    cr_assert_eq(world.lookups, 0);
    world.servers[1].is_down = true;
    elect(3);
    SUCCEEDS(KV_PUT);
}

/* Makes a large put that no server completes, while one of them keeps answering and acknowledging fragments. */
static void put_while_acknowledged_by(unsigned index)
{
    static const uint8_t payload[100000] = {1, 0, 0, 0, 0, 0, 0, 0, 'k'};
    struct client_request ask = {
        .kind = KV_PUT, .payload = payload, .payload_bytes = sizeof payload, .server = CLIENT_LEADER};
    const struct iovec piece = {(void *)(uintptr_t)payload, sizeof payload};
    open_client(ALL, 8 * SECOND, CLIENT_PERSISTENT);
    SUCCEEDS(KV_PUT);
    keep_reading(SECOND);
    stop_members();
    cr_assert(dgraft_client_begin(world.client, &ask));
    for (struct client_server *server = &world.client->servers.items[index]; ask.outcome.state == CLIENT_UNDER_WAY;
         world.now_ns += 5 * MS) {
        server->fragment_at_ns = world.now_ns;
        server->heard_at_ns = ask.attempt.sent_at_ns - 1;
        if (ask.attempt.server != 0) { /* a follower names the leader */
            world.client->search.target = 0;
            dgraft_client_send(world.client, &ask, world.now_ns);
        }
        cr_assert_eq(dgraft_fragments_send(world.client->socket.fragments, world.now_ns, server->addresses,
                                           ask.sequence, &piece, 1),
                     DGRAFT_OK);
        (void)dgraft_client_step(world.client);
    }
}

Test(persistent, keeps_its_socket_while_a_large_value_is_under_way)
{
    put_while_acknowledged_by(0);
    cr_assert_eq(world.sockets, 1);
}

Test(persistent, takes_a_new_socket_although_a_follower_acknowledges_a_large_value)
{
    put_while_acknowledged_by(1);
    cr_assert_eq(world.sockets, 2);
}

Test(persistent, a_watch_takes_a_new_socket_only_when_no_answer_is_under_way)
{
    open_client("10.0.0.1:7001,10.0.0.7:7001", SECOND, CLIENT_BRIEF);
    dgraft_client_watch(world.client, NULL);
    world.round_trip_ns = 600 * MS;
    for (unsigned i = 0; i < 20; i++) {
        struct client_request asks[2] = {{.kind = DGRAFT_ADMIN_STATUS, .server = 0},
                                         {.kind = DGRAFT_ADMIN_STATUS, .server = 1}};
        cr_assert(dgraft_client_begin(world.client, &asks[0]) && dgraft_client_begin(world.client, &asks[1]));
        finish(&asks[0]);
        finish(&asks[1]);
        cr_assert_eq(asks[0].outcome.state, CLIENT_DONE, "%u: %s", i, asks[0].outcome.why);
        world.now_ns += 150 * MS;
    }
    cr_assert_gt(world.sockets, 1);
}

Test(persistent, ignores_a_cluster_with_other_node_ids_if_only_one_of_the_two_has_a_fingerprint)
{
    for (unsigned i = 0; i < 2; i++) {
        world.servers[1].fingerprint = i == 0 ? 77 : 0;
        open_client("10.0.0.1:7001,10.0.0.4:7001", 2 * SECOND, CLIENT_PERSISTENT);
        keep_reading(SECOND);
        stop_members();
        start_other(4, OWN);
        world.servers[4].fingerprint = i == 0 ? 0 : 99;
        cr_assert_neq(call(KV_PUT), DGRAFT_KV_DONE, "%u", i);
        cr_assert_eq(world.servers[4].requests, 0, "%u", i);
        world_end();
        world_begin();
    }
}

Test(persistent, checks_an_address_again_at_which_an_unknown_node_answers)
{
    for (unsigned i = 0; i < 2; i++) {
        show_fingerprints();
        open_client("10.0.0.1:7001", 2 * SECOND, CLIENT_PERSISTENT);
        keep_reading(SECOND);
        stop_members();
        start_other(1, OWN);
        world.servers[1].node = world.servers[1].leader = 5;
        world.members[1] = NULL;
        world.servers[1].fingerprint = 99;
        world.servers[1].hides_status = i == 1; /* then nothing speaks against it */
        cr_assert_eq(call(KV_GET), i == 0 ? DGRAFT_KV_NOT_DONE : DGRAFT_KV_DONE, "%u", i);
        world_end();
        world_begin();
    }
}

/* Server 4 is a learner whose voters are gone. Their restored cluster runs at the same addresses. */
Test(persistent, is_not_bound_by_a_learner_that_names_a_leader_which_it_does_not_hear)
{
    for (unsigned i = 0; i < 4; i++) {
        world.members[4] = "10.0.0.4:7001";
        world.servers[4].is_down = false;
        world.members[5] = "10.0.0.1:7001";
        world.servers[4].leader = 5;
        world.servers[4].heard_ms = 20000;
        for (unsigned server = 1; server <= 3; server++) {
            start_other(server, i < 2 ? OTHER : OWN);
            world.servers[server].leader = 2;
        }
        open_client("10.0.0.4:7001," ALL, SECOND, i % 2 == 0 ? CLIENT_PERSISTENT : CLIENT_BRIEF);
        SUCCEEDS(KV_PUT);
        cr_assert_eq(world.servers[2].puts, 1, "%u", i);
        world_end();
        world_begin();
    }
}

Test(persistent, does_not_trust_a_status_that_has_waited_in_its_socket)
{
    open_client("10.0.0.1:7001", 2 * SECOND, CLIENT_PERSISTENT);
    SUCCEEDS(KV_GET); /* the answer to the status poll that follows stays unread */
    world.now_ns += 60 * SECOND;
    start_other(1, OWN);
    world.servers[2].is_down = world.servers[3].is_down = true;
    cr_assert_neq(call(KV_PUT), DGRAFT_KV_DONE);
    cr_assert_eq(world.servers[1].requests, 0);
}

Test(persistent, a_watch_stays_if_only_one_of_the_two_addresses_of_its_name_answers_for_another_cluster)
{
    world.second_address = 2;
    for (unsigned round = 0; round < 40; round++) {
        struct client_engine *before = world.client;
        open_client("db1:7001", SECOND, CLIENT_BRIEF);
        dgraft_client_watch(world.client, before);
        dgraft_client_close(before);
        (void)foreign_servers(1);
        cr_assert_eq(world.client->cluster.number, OWN, "%u", round);
        if (round == 2) {
            restore_at(1, OTHER);
        }
    }
}

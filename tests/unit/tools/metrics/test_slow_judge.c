/* Which stage `raftctl status --slow` names, and what it advises. Node 1 leads. */
#include "tools/common/metrics/slow.h"

#include <criterion/criterion.h>
#include <string.h>

static struct slow_figures figures;
static struct slow_member *const node = figures.members;
static char text[512];

/* Makes a quick cluster of voters, with traffic at the leader. */
static void make_cluster(unsigned count)
{
    figures = (struct slow_figures){
        .seconds = 5, .leader = 1, .entries = 100, .commit_s = 0.001, .applied_s = 0.001, .count = count};
    for (unsigned i = 0; i < count; i++) {
        node[i] = (struct slow_member){.id = i + 1,
                                       .votes = true,
                                       .is_healthy = true,
                                       .sync_s = 0.0003 + 0.0001 * i,
                                       .round_trip_s = i == 0 ? SLOW_NONE : 0.0005,
                                       .shares = {0.01},
                                       .token_share = SLOW_UNKNOWN};
    }
}

static void make_three(void)
{
    make_cluster(3);
}

TestSuite(slowest, .init = make_three);

static void set_latency(double commit_s, double applied_s)
{
    figures.commit_s = commit_s;
    figures.applied_s = applied_s;
}

static struct slow_verdict expect(enum slow_stage stage, dgraft_node_id member)
{
    const struct slow_verdict verdict = slow_judge(&figures);
    slow_verdict_text(&figures, &verdict, text, sizeof text);
    cr_assert(verdict.stage == stage && verdict.member == member, "%s", text);
    cr_assert_gt(strlen(text), 0);
    return verdict;
}

Test(slowest, is_nothing_on_a_quick_cluster)
{
    node[0].sync_s = 0.004; /* ten times the others' */
    set_latency(0.001, 0.006);
    cr_assert_eq(expect(SLOW_STAGE_QUICK, 0).successor, 0);
    cr_assert_null(strchr(text, ';'), "%s", text);

    node[1].round_trip_s = node[2].round_trip_s = 0.012; /* one heartbeat was late */
    expect(SLOW_STAGE_QUICK, 0);
}

Test(slowest, is_unknown_without_traffic_or_without_the_leaders_figures)
{
    figures.entries = 0;
    set_latency(SLOW_NONE, SLOW_NONE);
    expect(SLOW_STAGE_IDLE, 0);
    figures.entries = SLOW_UNKNOWN;
    expect(SLOW_STAGE_UNKNOWN, 0);
    figures.leader = 0;
    expect(SLOW_STAGE_UNKNOWN, 0);
}

Test(slowest, is_a_snapshot_before_all_else)
{
    node[0].waits_for_snapshot = true;
    node[0].shares[SLOW_SAVE] = 0.9;
    expect(SLOW_STAGE_SNAPSHOT, 1);
}

Test(slowest, is_a_followers_snapshot_or_callback_only_if_calls_need_that_follower)
{
    node[2].waits_for_snapshot = true;
    expect(SLOW_STAGE_QUICK, 0);
    node[1].shares[SLOW_APPLY] = 0.9;
    expect(SLOW_STAGE_SNAPSHOT, 3);

    node[2].waits_for_snapshot = false;
    expect(SLOW_STAGE_QUICK, 0);
    node[1].has_calls = true;
    expect(SLOW_STAGE_CALLBACK, 2);

    node[1].has_calls = false;
    node[2].round_trip_s = SLOW_NONE; /* it is down */
    expect(SLOW_STAGE_CALLBACK, 2);
}

Test(slowest, is_the_largest_of_callbacks_that_together_fill_half_the_time)
{
    node[0].shares[SLOW_QUERY] = 0.3;
    expect(SLOW_STAGE_QUICK, 0);
    node[0].shares[SLOW_ACCEPT] = 0.2;
    cr_assert_eq(expect(SLOW_STAGE_CALLBACK, 1).callback, SLOW_QUERY);
    cr_assert_not_null(strstr(text, "30%"), "%s", text);
}

Test(slowest, is_a_callback_that_is_rare_and_long_or_has_not_returned)
{
    figures.entries = 0;
    node[0].call_s[SLOW_QUERY] = 0.4;
    cr_assert_eq(expect(SLOW_STAGE_CALLBACK, 1).callback, SLOW_QUERY);
    node[0].is_stuck = true;
    cr_assert_eq(expect(SLOW_STAGE_CALLBACK, 1).callback, SLOW_CALLBACKS);
}

Test(slowest, is_a_loop_that_does_not_dispatch)
{
    node[0].is_stuck = true;
    node[0].shares[SLOW_DISPATCH] = 0.1;
    cr_assert_eq(expect(SLOW_STAGE_CALLBACK, 1).callback, SLOW_CALLBACKS, "it is stuck in a callback");
    node[0].shares[SLOW_DISPATCH] = 1;
    cr_assert_eq(expect(SLOW_STAGE_CALLBACK, 1).callback, SLOW_DISPATCH);
    cr_assert_not_null(strstr(text, "dgraft_replica_dispatch"), "%s", text);
}

Test(slowest, is_loss_if_nothing_else_explains_the_commits)
{
    set_latency(0.08, 0.08);
    expect(SLOW_STAGE_LOSS, 0);
    node[1].sync_s = node[2].sync_s = 0.04;
    expect(SLOW_STAGE_DISK, 2);
}

Test(slowest, is_loss_and_not_distance_if_some_round_trips_are_quick)
{
    set_latency(0.03, 0.03);
    node[1].round_trip_s = node[2].round_trip_s = 0.03;
    node[1].quickest_s = node[2].quickest_s = 0.025;
    expect(SLOW_STAGE_NETWORK, 2);
    node[1].quickest_s = 0.0025;
    expect(SLOW_STAGE_LOSS, 2);
}

Test(slowest, mentions_a_slow_network_if_there_are_only_reads)
{
    figures.entries = 0;
    set_latency(SLOW_NONE, SLOW_NONE);
    node[1].round_trip_s = node[2].round_trip_s = 0.1;
    expect(SLOW_STAGE_IDLE, 2);
    cr_assert_not_null(strstr(text, "100 ms"), "%s", text);
}

Test(slowest, is_not_loss_if_a_disk_is_unknown_or_there_is_no_follower)
{
    set_latency(0.08, 0.08);
    node[1].sync_s = node[1].shares[SLOW_QUERY] = SLOW_UNKNOWN;
    cr_assert_eq(expect(SLOW_STAGE_UNEXPLAINED, 0).unmeasured, dgraft_node_set_of(2));
    cr_assert_not_null(strstr(text, "node 2"), "%s", text);

    make_cluster(1);
    set_latency(0.08, 0.08);
    expect(SLOW_STAGE_UNEXPLAINED, 0);
    node[0].shares[SLOW_SAVE] = 0.3;
    cr_assert_eq(expect(SLOW_STAGE_CALLBACK, 1).callback, SLOW_SAVE);
}

Test(slowest, is_the_leaders_disk_with_a_transfer_to_a_far_quicker_voter)
{
    node[0].sync_s = 0.2;
    set_latency(0.006, 0.3);
    cr_assert_eq(expect(SLOW_STAGE_DISK, 1).successor, 2);
    cr_assert(strstr(text, "transfer 2") != NULL && strstr(text, "leaders") == NULL, "%s", text);

    figures.leaders = (struct dgraft_leaders){.count = 1, .ids = {1}};
    expect(SLOW_STAGE_DISK, 1);
    cr_assert_not_null(strstr(text, "leaders"), "%s", text);
}

Test(slowest, gets_no_transfer_unless_a_whole_majority_is_quick)
{
    node[0].sync_s = 0.2;
    set_latency(0.006, 0.3);
    node[2].sync_s = 0.1;
    cr_assert_eq(expect(SLOW_STAGE_DISK, 1).successor, 0);
    node[2].sync_s = 0.001;
    node[2].is_healthy = false;
    cr_assert_eq(expect(SLOW_STAGE_DISK, 1).successor, 0);
}

Test(slowest, is_the_last_follower_of_the_quickest_majority)
{
    make_cluster(5);
    node[1].sync_s = 0.5;
    node[2].round_trip_s = 0.3;
    expect(SLOW_STAGE_QUICK, 0);

    node[4].round_trip_s = 0.05;
    set_latency(0.06, 0.06);
    expect(SLOW_STAGE_NETWORK, 5);
    node[4].votes = node[3].votes = false;
    expect(SLOW_STAGE_NETWORK, 3);
}

Test(slowest, is_the_disk_of_a_follower_with_calls_of_its_own)
{
    node[2].sync_s = 0.2;
    expect(SLOW_STAGE_QUICK, 0);
    node[2].has_calls = true;
    cr_assert_eq(expect(SLOW_STAGE_DISK, 3).successor, 0);
}

Test(slowest, is_the_write_token_unless_something_else_holds_the_writer_up)
{
    figures.entries = 0;
    node[1].token_share = 0.9;
    expect(SLOW_STAGE_TOKEN, 2);

    figures.entries = 10;
    node[0].sync_s = 0.2;
    expect(SLOW_STAGE_DISK, 1);
    cr_assert_not_null(strstr(text, "token"), "%s", text);
}

static void starve(struct slow_member *member, double share, double pause_s)
{
    member->late_share = share;
    member->pause_s = pause_s;
}

Test(slowest, is_the_processor_whatever_stage_the_pauses_fall_into)
{
    starve(&node[0], 0.4, 0.05);
    expect(SLOW_STAGE_PROCESSOR, 1); /* they fall between the commands */
    cr_assert_not_null(strstr(text, "40%"), "%s", text);

    set_latency(0.06, 0.06);
    expect(SLOW_STAGE_PROCESSOR, 1); /* not loss */
    node[1].round_trip_s = node[2].round_trip_s = 0.04;
    expect(SLOW_STAGE_PROCESSOR, 1);
    node[0].sync_s = 0.05;
    expect(SLOW_STAGE_PROCESSOR, 1);
    node[0].shares[SLOW_APPLY] = 0.6;
    expect(SLOW_STAGE_PROCESSOR, 1);
    cr_assert(strstr(text, "disk") == NULL && strstr(text, "network") == NULL, "%s", text);
}

Test(slowest, is_not_the_processor_if_a_stage_is_far_longer_than_the_pauses)
{
    starve(&node[0], 0.25, 0.005);
    expect(SLOW_STAGE_QUICK, 0);

    starve(&node[0], 0.25, 0.01);
    node[0].sync_s = 0.2;
    set_latency(0.006, 0.3);
    cr_assert_eq(expect(SLOW_STAGE_DISK, 1).starved, 1);
    cr_assert_not_null(strstr(text, "processor of node 1"), "%s", text);
    node[0].shares[SLOW_APPLY] = 0.9;
    expect(SLOW_STAGE_CALLBACK, 1);
}

Test(slowest, is_a_followers_processor_only_if_calls_need_that_follower)
{
    starve(&node[2], 0.9, 0.1);
    node[2].round_trip_s = 0.05;
    expect(SLOW_STAGE_QUICK, 0);

    node[1].round_trip_s = 0.2;
    set_latency(0.06, 0.06);
    expect(SLOW_STAGE_PROCESSOR, 3);

    node[2].round_trip_s = SLOW_NONE; /* it has answered no heartbeat in time */
    starve(&node[1], 0.6, 0.1);
    expect(SLOW_STAGE_PROCESSOR, 3);
}

Test(slowest, is_the_processor_if_a_member_mostly_waits_for_it_although_its_timers_are_punctual)
{
    starve(&node[0], 0.75, SLOW_NONE);
    expect(SLOW_STAGE_PROCESSOR, 1);
    set_latency(0.3, 0.3);
    node[1].round_trip_s = node[2].round_trip_s = 0.2;
    expect(SLOW_STAGE_PROCESSOR, 1);
    node[0].sync_s = 0.25;
    cr_assert_eq(expect(SLOW_STAGE_DISK, 1).starved, 1);
}

Test(slowest, is_a_save_that_has_not_returned)
{
    node[0].shares[SLOW_SAVE] = 0.3;
    cr_assert_eq(expect(SLOW_STAGE_CALLBACK, 1).callback, SLOW_SAVE);
    node[0].is_stuck = true;
    node[0].shares[SLOW_SAVE] = 0.4; /* it began two seconds ago */
    cr_assert_eq(expect(SLOW_STAGE_CALLBACK, 1).callback, SLOW_SAVE);
}

Test(slowest, is_bandwidth_and_not_loss_if_many_bytes_are_in_flight)
{
    set_latency(0.8, 0.8);
    figures.bytes = 100 * 200;
    expect(SLOW_STAGE_LOSS, 0);

    figures.bytes = 100 * 60000;
    expect(SLOW_STAGE_BANDWIDTH, 0);
    cr_assert(strstr(text, "1.2 MB a second") != NULL && strstr(text, "loss") == NULL, "%s", text);
    figures.entries = 6000;
    expect(SLOW_STAGE_BANDWIDTH, 0);

    node[1].round_trip_s = node[2].round_trip_s = 0.4;
    expect(SLOW_STAGE_NETWORK, 2);
    cr_assert_not_null(strstr(text, "1.2 MB a second"), "%s", text);

    figures.count = 1;
    expect(SLOW_STAGE_UNEXPLAINED, 0);
}

Test(slowest, is_bandwidth_if_one_command_outlasts_the_interval)
{
    figures.entries = 0;
    figures.entries_wait = true;
    figures.uncommitted_bytes = 1e6;
    set_latency(SLOW_NONE, SLOW_NONE);
    expect(SLOW_STAGE_BANDWIDTH, 0);
    cr_assert_not_null(strstr(text, "1.0 MB"), "%s", text);

    node[1].round_trip_s = node[2].round_trip_s = SLOW_NONE; /* they are down */
    expect(SLOW_STAGE_UNEXPLAINED, 0);
}

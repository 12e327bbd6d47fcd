/* When a node is healthy, and when a member is silent. The election timeout is 150 ms. */
#include "node/driver/peers/peers_parts.h"
#include "node/driver/private/driver_private.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <string.h>

static struct rig_cluster cluster;
static dgraft_node_id leader;
static dgraft_node_id first;
static dgraft_node_id second;
static struct lines {
    unsigned silent;
    unsigned back;
    unsigned unhealthy;
    unsigned healthy;
} lines[RIG_NODES + 1];
static struct dgraft_transport_ops probing_ops;

static void count_line(void *context, enum dgraft_log_level level, const char *text)
{
    struct lines *of_node = context;
    of_node->silent += level == DGRAFT_LOG_WARNING && strstr(text, "silent") != NULL;
    of_node->back += level == DGRAFT_LOG_WARNING && strstr(text, "is back") != NULL;
    of_node->unhealthy += level == DGRAFT_LOG_WARNING && strstr(text, "is not healthy") != NULL;
    of_node->healthy += level == DGRAFT_LOG_WARNING && strstr(text, "is healthy again") != NULL;
}

static void begin_with(uint32_t chunk_bytes, uint32_t padding)
{
    rig_open(&cluster, 3, 50, 5, chunk_bytes);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cluster.nodes[id].options.sink = (struct dgraft_log_sink){.context = &lines[id], .log = count_line};
        cluster.nodes[id].machine.padding = padding;
    }
    rig_start_all(&cluster);
    leader = rig_lead(&cluster);
    first = leader % 3 + 1;
    second = first % 3 + 1;
    rig_commit(&cluster, 3);
    rig_run(&cluster, 200);
}

static void begin(void)
{
    begin_with(256, 5000);
}

static void end(void)
{
    rig_close(&cluster);
}

TestSuite(health, .init = begin, .fini = end);

static enum dgraft_health health_of(dgraft_node_id id)
{
    const struct dgraft_driver_status status = rig_status(&cluster, id);
    cr_assert_eq(status.healthy, status.health == DGRAFT_HEALTH_OK);
    cr_assert_eq(status.healthy, status.unhealthy_why[0] == 0);
    return status.health;
}

static void restart(dgraft_node_id id)
{
    struct dgraft_why why;
    cr_assert_eq(rig_start(&cluster, id, &why), DGRAFT_OK, "%s", why.text);
}

/* Runs until a node is healthy. By then it must have applied all commands. */
static void await_health(dgraft_node_id id)
{
    for (unsigned ms = 0; health_of(id) != DGRAFT_HEALTH_OK; ms++) {
        cr_assert_lt(ms, 5000, "%s", rig_status(&cluster, id).unhealthy_why);
        rig_run(&cluster, 1);
    }
    cr_assert_eq(cluster.nodes[id].machine.count, cluster.proposed);
}

Test(health, lasts_under_load)
{
    for (unsigned i = 0; i < 300; i++) {
        rig_commit(&cluster, 2);
        cr_assert(health_of(leader) == DGRAFT_HEALTH_OK && health_of(first) == DGRAFT_HEALTH_OK, "round %u", i);
        rig_run(&cluster, 10);
    }
}

Test(health, waits_for_a_snapshot)
{
    rig_kill(&cluster, first, NULL, NULL);
    rig_run(&cluster, 1000);
    rig_commit(&cluster, 200);
    rig_run(&cluster, 500);
    restart(first);
    await_health(first);
    cr_assert(rig_installed(&cluster, first));
}

Test(health, waits_for_the_log_after_all_have_restarted)
{
    rig_commit(&cluster, 20);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        rig_kill(&cluster, id, NULL, NULL);
    }
    rig_start_all(&cluster);
    for (unsigned ms = 0; ms < 1000; ms++) {
        rig_run(&cluster, 1);
        for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
            cr_assert(health_of(id) != DGRAFT_HEALTH_OK || cluster.nodes[id].machine.count == cluster.proposed);
        }
    }
    await_health(first);
}

Test(health, ends_when_a_member_falls_behind)
{
    cluster.nodes[first].driver->applier.retry_at_ns = UINT64_MAX; /* it applies nothing */
    rig_commit(&cluster, 5);
    rig_run(&cluster, 1000);
    cr_assert_eq(health_of(first), DGRAFT_HEALTH_OK);
    rig_run(&cluster, 1500);
    cr_assert_eq(health_of(first), DGRAFT_HEALTH_CATCHING_UP);
    cluster.nodes[first].driver->applier.retry_at_ns = 0;
    await_health(first);
}

static void ignore_proposal(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context, (void)answer;
}

Test(health, names_hanging_disks_and_then_a_leader_that_commits_nothing)
{
    static uint64_t command;
    static const struct iovec piece = {&command, sizeof command};
    static struct dgraft_proposal proposal = {.pieces = &piece, .piece_count = 1, .answered = ignore_proposal};
    const dgraft_node_set both = dgraft_node_set_of(first) | dgraft_node_set_of(second);
    cluster.nodes[first].stalls = cluster.nodes[second].stalls = true;
    rig_run(&cluster, 20000);
    cr_assert_eq(health_of(first), DGRAFT_HEALTH_OK, "nothing is written to probe a disk");
    cr_assert_eq(dgraft_driver_propose(cluster.nodes[leader].driver, &proposal), DGRAFT_OK);
    rig_run(&cluster, 9000);
    cr_assert(health_of(first) == DGRAFT_HEALTH_OK && health_of(leader) == DGRAFT_HEALTH_OK);
    rig_run(&cluster, 6000);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cr_assert_eq(health_of(id), id == leader ? DGRAFT_HEALTH_NOT_COMMITTING : DGRAFT_HEALTH_DISK_HANGS);
        cr_assert_eq(rig_status(&cluster, id).unfit, both);
        cr_assert_not(rig_status(&cluster, id).restart_helps);
    }
    cluster.nodes[first].stalls = cluster.nodes[second].stalls = false;
    rig_run(&cluster, 1000);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cr_assert(health_of(id) == DGRAFT_HEALTH_OK && rig_status(&cluster, id).unfit == 0);
        cr_assert(lines[id].unhealthy == 1 && lines[id].healthy == 1);
    }
}

/* A new leader's only follower needs a snapshot of 2 MB, has so much room, and is busy between its turns. */
static void stalls_with_room_for(uint64_t bytes, uint64_t busy_ms)
{
    rig_close(&cluster);
    begin_with(200000, 2000000);
    cluster.cut = dgraft_node_set_of(second);
    for (unsigned i = 0; i < 4; i++) {
        rig_commit(&cluster, 60);
        rig_run(&cluster, 1000);
    }
    memory_fs_free_space(cluster.nodes[second].disk, memory_fs_used(cluster.nodes[second].disk) + bytes);
    rig_kill(&cluster, leader, NULL, NULL);
    cluster.cut = 0;
    for (uint64_t ms = 0; ms < 20000; ms += busy_ms + 1) {
        cluster.nodes[second].busy_until_ns = cluster.now_ns + busy_ms * RIG_MS;
        rig_run(&cluster, busy_ms + 1);
    }
    cr_assert_eq(health_of(first), DGRAFT_HEALTH_NOT_COMMITTING);
    memory_fs_free_space(cluster.nodes[second].disk, UINT64_MAX);
    cr_assert(rig_settled(&cluster, 20000));
    await_health(first);
}

Test(health, a_snapshot_that_is_sent_in_vain_is_no_progress)
{
    stalls_with_room_for(100000, 60); /* a chunk is nearly always under way */
    stalls_with_room_for(1500000, 0);
}

static enum dgraft_status send_nothing(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    (void)transport, (void)outgoing;
    return DGRAFT_OK;
}

Test(health, ends_for_a_follower_that_is_not_heard_even_if_it_starts_so)
{
    static struct dgraft_transport_ops mute;
    struct dgraft_why why;
    rig_kill(&cluster, first, NULL, NULL);
    rig_run(&cluster, 20000);
    cr_assert_eq(rig_start(&cluster, first, &why), DGRAFT_OK);
    const struct dgraft_transport_ops *own = cluster.nodes[first].transport->ops;
    mute = *own;
    mute.send = send_nothing;
    cluster.nodes[first].transport->ops = &mute;
    rig_run(&cluster, 5000);
    cr_assert_eq(health_of(first), DGRAFT_HEALTH_UNHEARD);
    cr_assert(health_of(leader) == DGRAFT_HEALTH_OK && health_of(second) == DGRAFT_HEALTH_OK);
    cluster.nodes[first].transport->ops = own;
    rig_run(&cluster, 500);
    cr_assert_eq(health_of(first), DGRAFT_HEALTH_OK);
}

Test(health, does_not_end_for_a_late_notice_from_before_the_start)
{
    const struct dgraft_about unheard = {.understands = 0x40};
    rig_kill(&cluster, first, NULL, NULL);
    rig_run(&cluster, 20000);
    restart(first);
    rig_run(&cluster, 1000);
    dgraft_peers_take_notices(&cluster.nodes[first].driver->peers, leader, &unheard);
    for (unsigned ms = 0; ms < 5000; ms++) {
        rig_run(&cluster, 1);
        cr_assert_eq(health_of(first), DGRAFT_HEALTH_OK);
    }
}

static void ignore_change(void *context, const struct dgraft_change_answer *answer)
{
    (void)context, (void)answer;
}

Test(health, says_removed_although_the_member_has_missed_its_removal)
{
    struct dgraft_change change = {.kind = DGRAFT_CHANGE_REMOVE, .member = first, .answered = ignore_change};
    struct dgraft_why why;
    rig_kill(&cluster, first, NULL, NULL);
    cr_assert_eq(dgraft_driver_change(cluster.nodes[leader].driver, &change), DGRAFT_OK);
    rig_run(&cluster, 5000);
    cr_assert_eq(rig_start(&cluster, first, &why), DGRAFT_OK);
    rig_run(&cluster, 1500);
    const struct dgraft_driver_status status = rig_status(&cluster, first);
    cr_assert(status.removed && strstr(status.unhealthy_why, "was removed") != NULL, "%s", status.unhealthy_why);
}

Test(health, needs_a_leader_and_is_about_one_member)
{
    cluster.cut = dgraft_node_set_of(leader);
    rig_run(&cluster, 1500);
    cr_assert_eq(health_of(leader), DGRAFT_HEALTH_NO_LEADER);
    cr_assert_eq(health_of(first), DGRAFT_HEALTH_OK);
}

Test(health, a_leader_whose_loop_hangs_claims_no_role)
{
    struct dgraft_driver_status status = rig_status(&cluster, leader);
    const struct dgraft_driver *driver = cluster.nodes[leader - 1].driver;
    dgraft_driver_status_age(driver, &status, status.at_ns + 100 * RIG_MS);
    cr_assert(status.core.role == DGRAFT_ROLE_LEADER && status.core.leader == leader);
    dgraft_driver_status_age(driver, &status, status.at_ns + 10000 * RIG_MS);
    cr_assert(status.health == DGRAFT_HEALTH_STUCK && status.core.role != DGRAFT_ROLE_LEADER &&
              status.core.leader == 0);
}

Test(health, the_time_before_a_turn_does_not_count_as_a_hang)
{
    struct dgraft_driver_status status = rig_status(&cluster, leader);
    const struct dgraft_driver *driver = cluster.nodes[leader - 1].driver;
    rig_run(&cluster, 3000);
    dgraft_driver_status_age(driver, &status, driver->base.now_ns + 100 * RIG_MS);
    cr_assert(status.healthy && status.core.leader == leader);
}

static dgraft_time_ns ten_seconds_later(void *context)
{
    (void)context;
    return cluster.now_ns + 10000 * RIG_MS;
}

Test(health, a_leader_whose_thread_does_not_run_claims_no_role)
{
    cluster.nodes[leader].driver->base.options.clock = ten_seconds_later;
    struct dgraft_driver_status status = rig_status(&cluster, leader);
    cluster.nodes[leader].driver->base.options.clock = cluster.nodes[leader].options.clock;
    cr_assert(dgraft_driver_judge_turns(cluster.nodes[leader].driver, &status, cluster.now_ns));
    cr_assert(status.health == DGRAFT_HEALTH_STUCK && status.core.role != DGRAFT_ROLE_LEADER && status.core.leader == 0,
              "%s", status.unhealthy_why);
}

Test(health, ends_with_the_membership_and_nobody_is_missed)
{
    static struct dgraft_change change = {.kind = DGRAFT_CHANGE_REMOVE, .answered = ignore_change};
    change.member = first;
    cr_assert_eq(dgraft_driver_change(cluster.nodes[leader].driver, &change), DGRAFT_OK);
    for (unsigned ms = 0; rig_status(&cluster, first).members.count == 3; ms++) {
        cr_assert_lt(ms, 1000);
        rig_run(&cluster, 1);
    }
    cr_assert_eq(health_of(first), DGRAFT_HEALTH_NOT_ACCEPTED);
    rig_run(&cluster, 7000);
    cr_assert_neq(health_of(first), DGRAFT_HEALTH_OK);
    cr_assert_eq(lines[leader].silent + lines[first].silent, 0);
}

Test(health, a_silent_member_is_logged_once_even_if_it_flaps)
{
    for (unsigned i = 0; i < 3; i++) {
        cluster.cut = dgraft_node_set_of(first);
        rig_run(&cluster, 5500);
        cr_assert_eq(rig_status(&cluster, leader).silent, dgraft_node_set_of(first));
        cluster.cut = 0;
        rig_run(&cluster, 500);
        cr_assert_eq(rig_status(&cluster, leader).silent, 0);
    }
    cr_assert(lines[leader].silent == 1 && lines[leader].back == 0);
    rig_run(&cluster, 6000);
    cr_assert(lines[leader].silent == 1 && lines[leader].back == 1);
    cr_assert_eq(lines[second].silent, 0);
}

Test(health, a_change_of_leader_makes_nobody_silent)
{
    rig_run(&cluster, 6000);
    cluster.cut = dgraft_node_set_of(leader);
    rig_run(&cluster, 1000);
    cluster.cut = 0;
    rig_run(&cluster, 6000);
    cr_assert_eq(lines[1].silent + lines[2].silent + lines[3].silent, 0);
}

/* Probes come from all running nodes. */
static void probing_stats(const struct dgraft_transport *transport, struct dgraft_transport_stats *stats)
{
    static uint8_t heard[RIG_NODES];
    (void)transport;
    *stats = (struct dgraft_transport_stats){.probes = true};
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        heard[id - 1] = cluster.nodes[id].driver != NULL ? (uint8_t)(cluster.now_ns / (500 * RIG_MS)) : heard[id - 1];
        stats->probes_heard[id - 1] = heard[id - 1];
    }
}

Test(health, with_probes_a_follower_misses_another_one)
{
    probing_ops = *cluster.nodes[first].transport->ops;
    probing_ops.stats = probing_stats;
    cluster.nodes[first].transport->ops = &probing_ops;
    rig_run(&cluster, 6000);
    cr_assert_eq(rig_status(&cluster, first).silent, 0);
    rig_kill(&cluster, second, NULL, NULL);
    rig_run(&cluster, 300);
    cluster.now_ns += 60000 * RIG_MS; /* a node that was paused has not listened */
    rig_run(&cluster, 300);
    cr_assert_eq(lines[first].silent, 0);
    rig_run(&cluster, 6000);
    cr_assert_eq(rig_status(&cluster, first).silent, dgraft_node_set_of(second));
    cr_assert(lines[first].silent == 1 && health_of(first) == DGRAFT_HEALTH_OK);
}

/* A leader uses its lease only while its voters have promised it. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>

#define DRIFT_PPM 1000u

static struct rig_cluster cluster;
static dgraft_node_id leader;

static dgraft_time_ns read_clock(void *context)
{
    (void)context;
    return cluster.now_ns;
}

static void start_with_leases(void)
{
    rig_open(&cluster, RIG_NODES, 0, 4, 1000);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cluster.nodes[id].options.core.lease_drift_ppm = DRIFT_PPM;
        cluster.nodes[id].options.clock = read_clock;
    }

    rig_start_all(&cluster);
    leader = rig_lead(&cluster);
    rig_commit(&cluster, 1);
    rig_run(&cluster, 2000);
}

static void close_cluster(void)
{
    rig_close(&cluster);
}

static void restart(dgraft_node_id id)
{
    struct dgraft_why why;
    rig_kill(&cluster, id, NULL, NULL);
    cr_assert_eq(rig_start(&cluster, id, &why), DGRAFT_OK, "%s", why.text);
}

static bool has_lease(void)
{
    return rig_status(&cluster, leader).core.lease_until_ns > cluster.now_ns;
}

static void expect_no_lease_beside(dgraft_node_id id)
{
    restart(id);
    rig_run(&cluster, 1000);
    cr_assert_eq(rig_status(&cluster, leader).core.role, DGRAFT_ROLE_LEADER);
    cr_assert_not(has_lease());
    cr_assert_eq(rig_status(&cluster, leader).unpromised, dgraft_node_set_of(id));
}

TestSuite(promises, .init = start_with_leases, .fini = close_cluster);

Test(promises, a_voter_without_leases_ends_the_lease_until_it_has_them_again)
{
    const dgraft_node_id follower = leader % RIG_NODES + 1;
    cr_assert(has_lease());
    cluster.nodes[follower].options.core.lease_drift_ppm = 0;
    expect_no_lease_beside(follower);

    cluster.nodes[follower].options.core.lease_drift_ppm = DRIFT_PPM;
    restart(follower);
    rig_run(&cluster, 1000);
    cr_assert(has_lease() && rig_status(&cluster, leader).unpromised == 0);
}

Test(promises, a_voter_with_a_shorter_timeout_ends_the_lease)
{
    const dgraft_node_id follower = leader % RIG_NODES + 1;
    cluster.nodes[follower].options.core.election_timeout_ns -= RIG_MS;
    expect_no_lease_beside(follower);
}

Test(promises, the_next_leader_has_a_lease_although_the_last_one_is_down)
{
    rig_kill(&cluster, leader, NULL, NULL);
    leader = rig_lead(&cluster);
    rig_run(&cluster, 10000);
    cr_assert(has_lease());
}

Test(promises, a_voter_that_restarts_with_other_settings_elects_nobody_during_the_lease)
{
    const dgraft_node_id near = leader % RIG_NODES + 1;
    const dgraft_node_id far = near % RIG_NODES + 1;
    cluster.cut = dgraft_node_set_of(far);
    rig_run(&cluster, 2000);

    cluster.cut = dgraft_node_set_of(leader);
    cluster.nodes[near].options.core.election_timeout_ns /= 10;
    cluster.nodes[near].options.core.heartbeat_interval_ns /= 10;
    restart(near);
    cr_assert(has_lease());
    while (has_lease()) {
        cr_assert_neq(rig_status(&cluster, near).core.role, DGRAFT_ROLE_LEADER);
        cr_assert_neq(rig_status(&cluster, far).core.role, DGRAFT_ROLE_LEADER);
        rig_run(&cluster, 1);
    }
    cr_assert_neq(rig_lead(&cluster), leader);
}

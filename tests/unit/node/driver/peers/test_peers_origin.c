/* Founders that were restored from different data exchange nothing. */
#include "node/driver/driver_top.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>

static struct rig_cluster cluster;

/* Starts a founder as if it had been restored with this fingerprint; 0: without one. */
static void start(dgraft_node_id id, uint64_t origin)
{
    struct dgraft_why why = {.text = ""};
    cluster.have_met = true; /* a restored log has entries, so it waits for nobody */
    cr_assert_eq(rig_start(&cluster, id, &why), DGRAFT_OK, "%s", why.text);
    cluster.nodes[id].driver->peers.admission.origin = origin;
}

static void expect_apart(dgraft_node_id id)
{
    rig_run(&cluster, 3000);
    const struct dgraft_driver_status status = rig_status(&cluster, id);
    cr_assert_eq(status.core.leader, 0u);
    cr_assert_eq(status.core.last.index, 1u, "it took no entry");
    cr_assert_neq(dgraft_peers_foreign(&cluster.nodes[id].driver->peers), 0u, "it names whom it refuses");
}

Test(restored_members, with_different_data_elect_nobody)
{
    rig_open(&cluster, 2, 0, 0, 700);
    start(1, 11);
    start(2, 22);
    expect_apart(1);
    expect_apart(2);
    rig_close(&cluster);
}

Test(restored_members, go_on_without_one_that_has_other_data)
{
    rig_open(&cluster, 3, 0, 0, 700);
    start(1, 11);
    start(2, 11);
    rig_commit(&cluster, 5);
    start(3, 22);
    expect_apart(3);
    rig_commit(&cluster, 5);
    rig_close(&cluster);
}

/* Node 1 stands for a member that joined later, or that an older version has made. */
static void lead_without_fingerprint(void)
{
    rig_open(&cluster, 3, 0, 0, 700);
    start(1, 0);
    cluster.nodes[2].options.core.election_timeout_ns *= 10;
    start(2, 11);
    rig_commit(&cluster, 5);
    cr_assert_eq(rig_lead(&cluster), 1u);
}

Test(restored_members, follow_a_leader_without_a_fingerprint)
{
    lead_without_fingerprint();
    start(3, 11);
    cr_assert(rig_settled(&cluster, 3000));
    rig_close(&cluster);
}

Test(restored_members, do_not_follow_it_if_another_initial_member_has_other_data)
{
    lead_without_fingerprint();
    start(3, 22);
    expect_apart(3);
    rig_close(&cluster);
}

/* Member 3 is removed, and added again on a new machine. The old machine goes on running, and must not pass for it. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>

static struct rig_cluster cluster;
static struct rig_cluster old; /* only its node 3 runs, on the hub of the other */

static void run(unsigned ms)
{
    for (unsigned i = 0; i < ms; i++) {
        rig_run(&cluster, 1);
        old.now_ns = cluster.now_ns;
        rig_run(&old, 1);
    }
}

static void expect_committed(void *context, const struct dgraft_change_answer *answer)
{
    (void)context;
    cr_assert_eq(answer->fate, DGRAFT_PROPOSAL_COMMITTED, "%s", answer->why);
}

static void change_third(enum dgraft_change_kind kind)
{
    static struct dgraft_change change;
    change = (struct dgraft_change){.kind = kind, .member = 3, .address = "new:3", .answered = expect_committed};
    cr_assert_eq(dgraft_driver_change(cluster.nodes[rig_lead(&cluster)].driver, &change), DGRAFT_OK);
    rig_run(&cluster, 3000);
}

static void start_at(struct rig_cluster *rig, dgraft_node_id id, const char *address)
{
    struct dgraft_why why;
    cr_assert_eq(dgraft_memory_open(cluster.hub, address, 1400, 4096, &rig->nodes[id].transport), DGRAFT_OK);
    cr_assert_eq(rig_start(rig, id, &why), DGRAFT_OK, "%s", why.text);
}

/* Only the new machine lacks version 2 of the commands. */
static void begin(void)
{
    struct rig_node *third = &cluster.nodes[3];
    struct dgraft_why why;
    rig_open(&cluster, 3, 0, 1000, 4096);
    rig_open(&old, 3, 0, 1000, 4096);
    cluster.nodes[1].options.machine.version = cluster.nodes[2].options.machine.version = 2;
    old.nodes[3].options.machine.version = 2;
    rig_start_all(&cluster);
    rig_commit(&cluster, 3);
    rig_run(&cluster, 2000);
    struct dgraft_identity identity = rig_status(&cluster, 3).identity;
    rig_kill(&cluster, 3, NULL, NULL);
    rig_commit(&cluster, 1);
    change_third(DGRAFT_CHANGE_REMOVE);

    memory_fs_free(old.nodes[3].disk);
    old.nodes[3].disk = third->disk;
    third->disk = memory_fs_new();
    identity.store *= 2;
    cr_assert_eq(dgraft_storage_format(memory_fs_seam(third->disk), "node", &identity, NULL, 0, &why), DGRAFT_OK);
    start_at(&cluster, 3, "new:3");
    change_third(DGRAFT_CHANGE_ADD_VOTER);
    cr_assert_eq(rig_status(&cluster, 1).core.membership.voters, 7);
    old.now_ns = cluster.now_ns;
    start_at(&old, 3, "node:3");
    run(2000);
}

static void end(void)
{
    rig_close(&old);
    rig_close(&cluster);
}

TestSuite(reused_id, .init = begin, .fini = end);

static void keep_fate(void *context, const struct dgraft_proposal_answer *answer)
{
    *(enum dgraft_proposal_fate *)context = answer->fate;
}

static enum dgraft_proposal_fate upgrade(void)
{
    enum dgraft_proposal_fate fate = 0;
    struct dgraft_proposal proposal = {.context = &fate, .answered = keep_fate};
    cr_assert_eq(dgraft_driver_upgrade(cluster.nodes[rig_lead(&cluster)].driver, &proposal, 2), DGRAFT_OK);
    run(4000);
    return fate;
}

Test(reused_id, the_old_machine_does_not_agree_to_an_upgrade_for_the_member)
{
    cr_assert_eq(upgrade(), DGRAFT_PROPOSAL_REFUSED);
    rig_kill(&cluster, 3, NULL, NULL);
    run(6000);
    cr_assert_eq(rig_status(&cluster, rig_lead(&cluster)).versions[2], 0);
    cr_assert_eq(upgrade(), DGRAFT_PROPOSAL_REFUSED);
}

Test(reused_id, the_old_machine_does_not_prevent_an_upgrade)
{
    rig_kill(&cluster, 3, NULL, NULL);
    cluster.nodes[3].options.machine.version = 2;
    start_at(&cluster, 3, "new:3");
    run(3000);
    cr_assert_eq(upgrade(), DGRAFT_PROPOSAL_COMMITTED);
}

Test(reused_id, old_lists_do_not_cut_the_member_off)
{
    static const struct dgraft_members given = {.count = 1, .items = {{.id = 3, .address = "node:3"}}};
    for (dgraft_node_id id = 1; id <= 2; id++) {
        rig_kill(&cluster, id, NULL, NULL);
        cluster.nodes[id].options.addresses = &given;
        start_at(&cluster, id, id == 1 ? "node:1" : "node:2");
        run(3000);
    }
    rig_kill(&cluster, 1, NULL, NULL);
    run(5000);
    cr_assert(rig_status(&cluster, 2).healthy && rig_status(&cluster, 3).healthy);
    cr_assert_str_eq(cluster.nodes[2].driver->peers.members.applied.items[2].address, "new:3");
}

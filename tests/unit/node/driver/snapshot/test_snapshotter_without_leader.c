/* A node with damage whose log is the only one long enough to lead: nobody leads, what it lacks is compacted, and the
 * other's snapshot mends it. Nothing of what stands behind is lost. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <stdio.h>

static struct rig_cluster cluster;

/* Of three nodes 1 has all that is committed, and lacks an entry at its log's beginning; one has less, and no longer
 * that entry in its log; the third is gone. */
static void leave_first_alone(uint64_t rotten_at)
{
    uint64_t size = 0;
    struct dgraft_why why = {.text = ""};
    rig_open(&cluster, 3, 10, 0, 700);
    cluster.payload_bytes = 500;
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cluster.nodes[id].options.storage.segment_bytes = 8192;
        cluster.nodes[id].machine.padding = 3000;
    }
    cluster.nodes[1].options.snapshot_every = 0;
    rig_start_all(&cluster);
    rig_commit(&cluster, 60);
    cr_assert(rig_settled(&cluster, 1000));
    const dgraft_node_id behind = rig_lead(&cluster) == 2 ? 3 : 2;
    cluster.cut = dgraft_node_set_of(behind);
    rig_commit(&cluster, 5);
    cr_assert(rig_settled(&cluster, 1000));
    rig_kill(&cluster, 5 - behind, NULL, NULL);
    rig_kill(&cluster, 1, NULL, NULL);
    uint8_t *bytes = memory_fs_bytes(cluster.nodes[1].disk, "node/log-0000000000000002", &size);
    cr_assert(bytes != NULL && rotten_at < size);
    bytes[rotten_at] ^= 16;
    cluster.cut = 0;
    cr_assert_eq(rig_start(&cluster, 1, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(rig_status(&cluster, 1).core.damage_count, 1u);
}

Test(given_snapshots, repair_a_node_that_nobody_can_lead_without)
{
    for (uint64_t at = 4200; at < 8000; at += 900) {
        leave_first_alone(at);
        const dgraft_index last = rig_status(&cluster, 1).core.last.index;
        cr_assert(rig_settled(&cluster, 5000), "what only 1 has left is committed, and applied by both");
        const struct dgraft_driver_status status = rig_status(&cluster, 1);
        cr_assert_not(status.core.repairing);
        cr_assert_eq(status.core.role, DGRAFT_ROLE_LEADER, "it alone can lead");
        cr_assert_gt(status.core.last.index, last);
        cr_assert_eq(status.snapshots.received, 1u);
        rig_commit(&cluster, 3);
        cr_assert(rig_settled(&cluster, 1000));
        rig_close(&cluster);
    }
}

/* Whoever gives need not lead to find out that what it gives is refused. */
Test(given_snapshots, are_made_again_when_they_rotted)
{
    char path[96];
    uint64_t size = 0;
    leave_first_alone(5000);
    const dgraft_node_id donor = cluster.nodes[2].driver != NULL ? 2 : 3;
    const struct dgraft_position at = rig_status(&cluster, donor).core.snapshot.position;
    (void)snprintf(path, sizeof path, "node/snapshot-%016llu-%016llu", (unsigned long long)at.index,
                   (unsigned long long)at.term);
    uint8_t *bytes = memory_fs_bytes(cluster.nodes[donor].disk, path, &size);
    cr_assert_not_null(bytes, "%s", path);
    bytes[size - 100] ^= 1;
    cr_assert(rig_settled(&cluster, 20000));
    cr_assert_gt(rig_status(&cluster, 1).snapshots.failed, 0u);
    cr_assert_not(rig_status(&cluster, 1).core.repairing);
    cr_assert_eq(rig_status(&cluster, donor).reopened, 0u);
    rig_close(&cluster);
}

Test(given_snapshots, may_be_cut_short_by_a_crash_at_any_step)
{
    struct rig_node *node = &cluster.nodes[1];
    struct dgraft_why why = {.text = ""};
    bool more = true;
    for (uint64_t at = 1; more; at++) {
        leave_first_alone(5000);
        node->steps = 0;
        node->crash_at = at;
        for (int i = 0; i < 3000 && node->steps < at && rig_status(&cluster, 1).core.repairing; i++) {
            rig_run(&cluster, 1);
        }
        more = node->steps == at;
        rig_kill(&cluster, 1, NULL, NULL);
        node->crash_at = 0;
        cr_assert_eq(rig_start(&cluster, 1, &why), DGRAFT_OK, "step %llu: %s", (unsigned long long)at, why.text);
        cr_assert(rig_settled(&cluster, 5000), "step %llu", (unsigned long long)at);
        rig_close(&cluster);
    }
}

/* The beacon that a node sends on a bus. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>

static struct rig_cluster cluster;
static const struct dgraft_transport_ops *memory_ops;
static unsigned beacons[RIG_NODES + 1];

/* Sends a beacon to all other nodes, as a bus does. */
static enum dgraft_status send_as_bus(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    struct dgraft_outgoing copy = *outgoing;
    for (dgraft_node_id id = 1; id <= 3; id++) {
        if (transport == cluster.nodes[id].transport && outgoing->to == dgraft_node_set_of(id)) {
            beacons[id]++;
            copy.to = 7 & ~dgraft_node_set_of(id);
        }
    }
    return memory_ops->send(transport, &copy);
}

static void run_for_ten_seconds(void)
{
    static struct dgraft_transport_ops ops;
    rig_start_all(&cluster);
    rig_commit(&cluster, 1);
    memory_ops = cluster.nodes[1].transport->ops;
    ops = *memory_ops;
    ops.send = send_as_bus;
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cluster.nodes[id].transport->ops = &ops;
        cluster.nodes[id].transport->overhears = true;
    }
    rig_run(&cluster, 9900);
}

static void begin(void)
{
    rig_open(&cluster, 3, 20, 2, 1000);
}

static void end(void)
{
    rig_close(&cluster);
}

TestSuite(beacon, .init = begin, .fini = end);

Test(beacon, is_sent_once_a_second_by_idle_nodes_and_only_overheard)
{
    cluster.has_connections = true;
    run_for_ten_seconds();
    for (dgraft_node_id id = 1; id <= 3; id++) {
        const struct dgraft_driver_status status = rig_status(&cluster, id);
        cr_assert_eq(beacons[id], 20, "node %u has sent %u", id, beacons[id]);
        cr_assert_eq(status.frames_overheard, 40);
        for (unsigned reason = 0; reason < DGRAFT_REFUSAL_TOTAL; reason++) {
            cr_assert_eq(status.refused[reason], 0, "%s", dgraft_refusal_name((enum dgraft_refusal)reason));
        }
    }
}

Test(beacon, is_not_sent_to_a_multicast_group)
{
    run_for_ten_seconds();
    cr_assert_eq(beacons[1] + beacons[2] + beacons[3], 0);
}

/* A snapshot's bytes are sent once, although a datagram is lost or the follower's address changes. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>

enum { CHUNK_BYTES = 6000, STATE_BYTES = 20 * CHUNK_BYTES, PIECE_KIND_AT = 17, NUMBER_AT = 18, MESSAGE_AT = 32 };

static struct rig_cluster cluster;
static dgraft_node_id leader;
static dgraft_node_id follower;
static struct dgraft_address listed; /* the follower's */
static uint64_t arrived_bytes;       /* of pieces to that address that were not lost */
static uint64_t first_message;
static uint64_t loss_ns; /* for so long the first piece of a late chunk is lost */
static dgraft_time_ns loss_until_ns;
static bool lost;

static void overhear(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                     const uint8_t *bytes, size_t size)
{
    (void)context, (void)from;
    cluster.lose_of_8 = 0;
    if (!dgraft_fragments_claims(bytes, size) || bytes[PIECE_KIND_AT] != 1 || !dgraft_address_equal(to, &listed)) {
        return;
    }
    const uint64_t message = dgraft_get_u64(bytes + MESSAGE_AT);
    first_message = arrived_bytes == 0 ? message : first_message;
    if (message == first_message + 12 && dgraft_get_u16(bytes + NUMBER_AT) == 0) {
        loss_until_ns = loss_until_ns != 0 ? loss_until_ns : cluster.now_ns + loss_ns;
        cluster.lose_of_8 = cluster.now_ns < loss_until_ns ? 8 : 0;
    }
    lost = lost || cluster.lose_of_8 != 0;
    arrived_bytes += cluster.lose_of_8 == 0 ? size - DGRAFT_FRAGMENT_HEADER_BYTES : 0;
}

/* Leaves a follower cut off, and in need of a snapshot. */
static void leave_behind(void)
{
    rig_open(&cluster, 3, 0, 0, CHUNK_BYTES);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cluster.nodes[id].machine.padding = STATE_BYTES;
        cluster.nodes[id].options.core.compact_slow_max = 0;
    }
    rig_start_all(&cluster);
    rig_commit(&cluster, 5);
    leader = rig_lead(&cluster);
    follower = leader % 3 + 1;
    const struct dgraft_transport *transport = cluster.nodes[leader].transport;
    cr_assert(transport->ops->peer_address(transport, follower, &listed));
    cluster.cut = dgraft_node_set_of(follower);
    rig_commit(&cluster, 20);
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[leader].driver), DGRAFT_OK);
    rig_run(&cluster, 1000);
    cluster.overhear = overhear;
}

static void end(void)
{
    rig_close(&cluster);
}

TestSuite(resends, .init = leave_behind, .fini = end);

static void expect_one_copy(void)
{
    cluster.cut = 0;
    cr_assert(rig_settled(&cluster, 5000));
    cr_assert(lost);
    cr_assert_eq(cluster.nodes[follower].machine.restored, 1);
    cr_assert_lt(arrived_bytes, STATE_BYTES + CHUNK_BYTES);
}

Test(resends, spare_the_chunks_that_overtake_a_lost_datagram)
{
    loss_ns = RIG_MS;
    expect_one_copy();
}

Test(resends, spare_them_also_if_the_leader_times_out_meanwhile)
{
    loss_ns = 3 * cluster.nodes[leader].options.core.heartbeat_interval_ns;
    expect_one_copy();
}

Test(resends, stop_at_an_address_that_is_no_longer_used)
{
    struct dgraft_transport *transport = cluster.nodes[leader].transport;
    cluster.cut = 0;
    for (uint32_t waited = 0; arrived_bytes == 0; waited++) {
        cr_assert_lt(waited, 1000);
        rig_run(&cluster, 1);
    }
    cluster.cut = dgraft_node_set_of(follower);
    cr_assert_eq(transport->ops->peer_add(transport, follower, "elsewhere:1"), DGRAFT_OK);
    rig_run(&cluster, 500);
    arrived_bytes = 0;
    rig_run(&cluster, 2000);
    cr_assert_eq(arrived_bytes, 0);
}

/* When a node polls: for the rest of a batch before it writes, and for more work after a large write. */
#include "node/driver/driver_top.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#define US UINT64_C(1000)

/* A datagram of the rig has room for this many commands of 8 bytes. */
#define FULL ((1400u - DGRAFT_FRAME_HEAD_MAX) / (DGRAFT_RECORD_HEADER_BYTES + 8))

enum { DATAGRAMS_MAX = 64, COMMANDS_MAX = 1000 };

static struct rig_cluster cluster;
static struct dgraft_driver *leader;
static struct dgraft_driver *follower;
static dgraft_time_ns spent_ns; /* since the turn began */
static dgraft_time_ns write_ns;

/* The datagrams of a batch on their way to the follower. */
static struct batch {
    struct dgraft_address from;
    struct dgraft_address to;
    uint8_t bytes[DATAGRAMS_MAX][1400];
    size_t sizes[DATAGRAMS_MAX];
    uint32_t count;
    uint32_t arrived;
    dgraft_time_ns gap_ns; /* between two of them */
    uint32_t with_first;   /* how many arrive together with the first */
    uint32_t waits;
} way;

static dgraft_time_ns look_at_clock(void *context)
{
    const struct rig_node *node = context;
    const bool writes = node->driver != NULL && atomic_load(&node->driver->log.writing.state) == WRITE_PERFORMING;
    spent_ns += writes ? write_ns : 0;
    return cluster.now_ns + spent_ns;
}

static void hold_back(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                      const uint8_t *bytes, size_t size)
{
    (void)context;
    if (dgraft_address_equal(to, &way.to)) {
        cr_assert_lt(way.count, DATAGRAMS_MAX);
        way.from = *from;
        way.sizes[way.count] = size;
        memcpy(way.bytes[way.count++], bytes, size);
    }
}

static void arrive(void)
{
    dgraft_memory_hub_inject(cluster.hub, &way.from, &way.to, way.bytes[way.arrived], way.sizes[way.arrived]);
    way.arrived++;
}

static bool await_peers(void *context, dgraft_time_ns until_ns)
{
    (void)context;
    way.waits++;
    if (way.arrived == way.count || cluster.now_ns + spent_ns + way.gap_ns > until_ns) {
        return false;
    }
    spent_ns += way.gap_ns;
    arrive();
    return true;
}

static void begin(dgraft_time_ns took_ns)
{
    char name[16];
    write_ns = took_ns;
    rig_open(&cluster, 3, 0, 10, 1000);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cluster.nodes[id].options.clock = look_at_clock;
        cluster.nodes[id].options.clock_context = &cluster.nodes[id];
    }
    rig_start_all(&cluster);
    rig_commit(&cluster, 1);
    cr_assert(rig_settled(&cluster, 1000));
    rig_run(&cluster, 200);
    const dgraft_node_id id = rig_lead(&cluster) % 3 + 1;
    leader = cluster.nodes[rig_lead(&cluster)].driver;
    leader->base.options.core.election_timeout_ns = UINT64_C(100000000000); /* the window is wide open */
    rig_pause_bursts(leader);
    follower = cluster.nodes[id].driver;
    dgraft_driver_set_threads(follower, &(struct driver_threads){.await_peers = await_peers});
    (void)snprintf(name, sizeof name, "node:%u", id);
    dgraft_memory_address(name, &way.to);
    cluster.cut = dgraft_node_set_of(id);
    cluster.overhear = hold_back;
}

static void end(void)
{
    rig_close(&cluster);
}

static void ignore(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    (void)answer;
}

static void turn(struct dgraft_driver *driver)
{
    spent_ns = 0;
    dgraft_driver_turn(driver, cluster.now_ns, cluster.now_ns);
}

/* The leader sends a batch, and the follower runs a turn when the first datagram has arrived. Returns how many entries
 * it is going to write. */
static uint32_t send_batch(uint32_t commands, size_t bytes, dgraft_time_ns gap_ns)
{
    static struct dgraft_proposal proposals[COMMANDS_MAX];
    static uint8_t payload[1000];
    static struct iovec piece;
    piece = (struct iovec){payload, bytes};
    for (uint32_t i = 0; i < commands; i++) {
        proposals[i] = (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .answered = ignore};
        cr_assert_eq(dgraft_driver_propose(leader, &proposals[i]), DGRAFT_OK);
    }
    way.gap_ns = gap_ns;
    turn(leader);
    cr_assert_gt(way.count, 0u);
    while (way.arrived <= way.with_first) {
        arrive();
    }
    turn(follower);
    cr_assert(dgraft_driver_write_ready(follower));
    return follower->log.writing.count;
}

TestSuite(driver_poll, .fini = end);

Test(driver_poll, a_follower_writes_a_batch_of_several_datagrams_at_once)
{
    begin(400 * US);
    cr_assert_eq(send_batch(3 * FULL + 1, 8, 20 * US), 3 * FULL + 1);
    cr_assert_eq(way.waits, 3u, "the last datagram is not full");
}

static uint32_t send_bursts(uint32_t commands, uint32_t fragments_of_first)
{
    begin(400 * US);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        leader->sender.flow.peers[id].burst_pause = (struct burst_pause){0};
    }

    way.with_first = fragments_of_first - 1;
    return send_batch(commands, 960, 1 * US);
}

Test(driver_poll, it_waits_for_all_fragments_of_the_burst_after_a_full_one)
{
    cr_assert_eq(send_bursts(70, 44), 70u);
}

Test(driver_poll, it_does_not_wait_after_a_burst_that_is_not_full)
{
    cr_assert_eq(send_bursts(10, 8), 10u);
    cr_assert_eq(way.waits, 0u);
}

Test(driver_poll, it_does_not_wait_for_a_datagram_that_is_late)
{
    begin(400 * US);
    cr_assert_eq(send_batch(3 * FULL + 1, 8, 60 * US), FULL);
    cr_assert_eq(way.waits, 1u);
}

Test(driver_poll, it_waits_for_half_the_time_of_a_write_in_all)
{
    begin(400 * US);
    cr_assert_eq(send_batch(20 * FULL, 8, 45 * US), 5 * FULL);
}

Test(driver_poll, it_does_not_wait_if_writes_are_quick)
{
    begin(40 * US);
    cr_assert_eq(send_batch(3 * FULL + 1, 8, 1 * US), FULL);
    cr_assert_eq(way.waits, 0u);
}

Test(driver_poll, a_large_command_does_not_make_it_wait)
{
    begin(400 * US);
    cr_assert_eq(send_batch(1, 1000, 1 * US), 1u);
    cr_assert_eq(way.waits, 0u);
}

/* Returns how long the leader polls after it has written this many commands. */
static dgraft_time_ns busy_after(uint32_t commands)
{
    begin(400 * US);
    cr_assert_lt(dgraft_driver_busy_until(leader), cluster.now_ns, "it is idle");
    (void)send_batch(commands, 8, 1 * US);
    dgraft_driver_perform(leader);
    turn(leader);
    return dgraft_driver_busy_until(leader) - cluster.now_ns;
}

Test(driver_poll, a_node_polls_for_a_microsecond_for_each_entry_that_it_wrote)
{
    cr_assert_eq(busy_after(100), 100 * US);
}

Test(driver_poll, but_not_for_long)
{
    cr_assert_eq(busy_after(COMMANDS_MAX), 400 * US);
}

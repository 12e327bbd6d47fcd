/* The rules for events that the simulator's act "feed" does not reach. */
#include "node/driver/driver_top.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>

static struct rig_cluster cluster;
static struct dgraft_feed_ring ring = {.bytes_max = 65536};
static struct dgraft_driver *driver;

static void publish(void *context, const struct dgraft_applied *entries, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        dgraft_feed_ring_add(
            &ring, &(struct dgraft_feed_event){
                       .kind = DGRAFT_FEED_EVENT, .index = entries[i].position.index, .topic = "", .data = ""});
    }
    rig_apply(context, entries, count);
}

static void open_leader(void)
{
    rig_open(&cluster, 1, 0, 0, 700);
    cluster.nodes[1].options.machine.apply = publish;
    cluster.nodes[1].options.machine.feed = &ring;
    rig_start_all(&cluster);
    rig_commit(&cluster, 3);
    rig_run(&cluster, 10);
    driver = cluster.nodes[1].driver;
    cr_assert(ring.floor == 0 && ring.count == 1);
}

static void close_leader(void)
{
    rig_close(&cluster);
    dgraft_feed_ring_reset(&ring, 0);
}

TestSuite(feed_events, .init = open_leader, .fini = close_leader);

/* Returns how many wait afterwards. */
static uint32_t ask(uint64_t sequence)
{
    uint8_t payload[FEED_REQUEST_BYTES];
    dgraft_feed_request_encode(FEED_EVENTS, &(struct feed_request){.after = ring.through}, payload);
    const struct dgraft_request request = {
        .request = {.sequence = sequence, .kind = FEED_EVENTS, .payload = payload, .payload_bytes = sizeof payload}};
    dgraft_driver_take_feed_request(driver, &request, "");
    return driver->feed.counts[FEED_OF_EVENTS];
}

Test(feed_events, a_diverged_leader_serves_none_and_drops_its_own)
{
    cr_assert_eq(ask(1), 1);
    rig_run(&cluster, 10);
    dgraft_applier_mark_diverged(&driver->applier, 1, 1000);
    cr_assert_eq(ask(2), 1);
    rig_run(&cluster, 10);
    cr_assert(driver->feed.counts[FEED_OF_EVENTS] == 0 && ring.count == 0 && ring.floor == driver->applier.applied);
}

Test(feed_events, of_commands_that_may_be_applied_twice_are_a_gap)
{
    const dgraft_index doubted = driver->applier.applied + 2;
    driver->applier.may_have_applied = (struct dgraft_position){doubted, rig_status(&cluster, 1).core.term};
    rig_commit(&cluster, 5);
    rig_run(&cluster, 10);
    cr_assert(ring.floor == doubted && ring.through == doubted + 3);
}

Test(feed_events, wait_for_4096_consumers_at_most_who_are_forgotten_in_silence)
{
    for (uint32_t i = 1; i <= FEED_EVENT_WAITERS_MAX + 1; i++) {
        cr_assert_eq(ask(i), dgraft_min32(i, 4096));
    }
    rig_run(&cluster, 4100);
    cr_assert_eq(driver->feed.counts[FEED_OF_EVENTS], 0);
}

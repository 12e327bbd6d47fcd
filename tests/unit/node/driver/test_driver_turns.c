/* One turn of the driver takes only so much in that heartbeats are not late, and leaves the rest to the next one. */
#include "driver_rig.h"

#include <criterion/criterion.h>
#include <string.h>

#define LARGE_BYTES    500000u
#define LARGE_COMMANDS 40u
#define SMALL_COMMANDS 2000u
#define DATAGRAMS      200u

static struct rig_cluster cluster;
static struct dgraft_proposal proposals[SMALL_COMMANDS];
static uint8_t bytes[LARGE_BYTES];
static uint32_t committed;

static void on_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    cr_assert_eq(context, &proposals[committed], "answered in order");
    cr_assert_eq(answer->fate, DGRAFT_PROPOSAL_COMMITTED);
    committed++;
}

static void ignore(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context;
    (void)entries;
    (void)count;
}

/* Starts the only member, which leads. */
static struct dgraft_driver *open_one(dgraft_time_ns (*clock)(void *context))
{
    rig_open(&cluster, 1, 0, 10, 1000);
    cluster.nodes[1].options.clock = clock;
    cluster.nodes[1].options.machine.apply = ignore;
    rig_start_all(&cluster);
    cr_assert_eq(rig_lead(&cluster), 1u);
    return cluster.nodes[1].driver;
}

static void turn(struct dgraft_driver *driver)
{
    cluster.now_ns += RIG_MS;
    dgraft_driver_turn(driver, cluster.now_ns, cluster.now_ns);
}

/* Proposes commands of this size together. Returns how many of them one turn appends. */
static uint64_t append_in_one_turn(struct dgraft_driver *driver, uint32_t count, size_t size)
{
    const struct iovec piece = {bytes, size};
    const dgraft_index before = rig_status(&cluster, 1).core.last.index;
    committed = 0;
    for (uint32_t i = 0; i < count; i++) {
        proposals[i] = (struct dgraft_proposal){
            .pieces = &piece, .piece_count = 1, .context = &proposals[i], .answered = on_answered};
        cr_assert_eq(dgraft_driver_propose(driver, &proposals[i]), DGRAFT_OK);
    }
    turn(driver);
    const dgraft_index after = rig_status(&cluster, 1).core.last.index;
    cr_assert_eq(dgraft_driver_wake_at(driver) == 0, after - before < count, "the next turn is due if some wait");
    rig_run(&cluster, count);
    cr_assert_eq(committed, count);
    return after - before;
}

Test(driver_turns, take_large_commands_little_by_little_and_small_ones_together)
{
    struct dgraft_driver *driver = open_one(NULL);
    const uint64_t large = append_in_one_turn(driver, LARGE_COMMANDS, LARGE_BYTES);
    cr_assert(large >= 1 && large <= 4, "%u appended", (unsigned)large);
    cr_assert_eq(append_in_one_turn(driver, SMALL_COMMANDS, 100), SMALL_COMMANDS);
    rig_close(&cluster);
}

static struct {
    dgraft_time_ns call_ns;  /* how long the next call takes */
    dgraft_time_ns delay_ns; /* of all calls so far */
    size_t most;             /* commands in one call */
} machine;

static void apply_slowly_once(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context;
    (void)entries;
    machine.delay_ns += machine.call_ns;
    machine.call_ns = 0;
    machine.most = count > machine.most ? count : machine.most;
    cr_assert_leq(count, APPLY_BATCH_MAX);
}

static dgraft_time_ns clock_with_delays(void *context)
{
    (void)context;
    return cluster.now_ns + machine.delay_ns;
}

/* The slow call halves the number of commands to one that is no power of two, and quick calls double it again. */
Test(driver_turns, give_a_machine_that_is_quick_again_no_more_commands_than_fit)
{
    struct dgraft_driver *driver = open_one(clock_with_delays);
    driver->base.options.machine.apply = apply_slowly_once;
    (void)append_in_one_turn(driver, SMALL_COMMANDS, 8);
    machine.call_ns = 100 * RIG_MS;
    (void)append_in_one_turn(driver, APPLY_BATCH_MAX * 3 / 4, 8);
    machine.most = 0;
    (void)append_in_one_turn(driver, SMALL_COMMANDS, 8);
    cr_assert_eq(machine.most, APPLY_BATCH_MAX);
    rig_close(&cluster);
}

static dgraft_time_ns look_at_clock(void *context)
{
    static dgraft_time_ns now_ns;
    (void)context;
    now_ns += RIG_MS; /* all that the node does takes long */
    return now_ns;
}

static uint64_t refused(void)
{
    const struct dgraft_driver_status status = rig_status(&cluster, 1);
    uint64_t count = 0;
    for (size_t i = 0; i < DGRAFT_REFUSAL_TOTAL; i++) {
        count += status.refused[i];
    }
    return count;
}

Test(driver_turns, do_not_receive_for_long)
{
    struct dgraft_driver *driver = open_one(look_at_clock);
    struct dgraft_address from;
    struct dgraft_address to;
    dgraft_memory_address("nobody:1", &from);
    dgraft_memory_address("node:1", &to);
    for (uint32_t i = 0; i < DATAGRAMS; i++) {
        dgraft_memory_hub_inject(cluster.hub, &from, &to, bytes, 100);
    }
    turn(driver);
    const uint64_t first = refused();
    cr_assert(first > 0 && first < DATAGRAMS / 2, "%u received", (unsigned)first);
    cr_assert_eq(dgraft_driver_wake_at(driver), 0u, "the others wait for the next turn");
    rig_run(&cluster, DATAGRAMS);
    cr_assert_eq(refused(), DATAGRAMS);
    rig_close(&cluster);
}

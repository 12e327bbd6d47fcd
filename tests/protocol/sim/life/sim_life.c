/* What a seed draws for the act "life", and what its operator does in turn (sim_life.h). Each step meets faults, and
 * ends when the cluster has recovered from them. */
#include "sim_life.h"

#include "sim_callers.h"
#include "tests/protocol/sim/archive/sim_archive.h"
#include "tests/protocol/sim/feed/sim_feed.h"

#include <stdlib.h>

#define BEGIN_NS     (1000 * NS_PER_S) /* the same with and without the other acts */
#define POLL_NS      (50 * NS_PER_MS)
#define SETTLE_NS    (15 * NS_PER_S)
#define RESTORES_MAX 4u
#define CLOCK_SEED   UINT64_C(0x636c6f636b736574)

static void draw_plan(struct sim_life_plan *plan, struct sim_random *random)
{
    plan->founders = sim_random_chance(random, SIM_PERCENT(40)) ? 1 : (uint32_t)sim_random_between(random, 2, 3);
    plan->joiners = (uint32_t)sim_random_below(random, plan->founders == 1 ? 3 : 2);
    plan->is_stored = sim_random_chance(random, SIM_PERCENT(60));
    plan->has_is_empty = sim_random_chance(random, SIM_PERCENT(75));
    plan->has_earlier_data = plan->is_stored && plan->founders == 1 && sim_random_chance(random, SIM_PERCENT(70));
    plan->keeps_log = sim_random_chance(random, SIM_PERCENT(50));
    plan->disk.block_bytes = sim_random_chance(random, SIM_PERCENT(50)) ? 512 : 4096;
    plan->disk.names_in_order = sim_random_chance(random, SIM_PERCENT(50)) ? 1000000 : 0;
    plan->disk.short_read = plan->disk.short_write = plan->disk.eintr =
        sim_random_chance(random, SIM_PERCENT(30)) ? 50000 : 0;
    plan->syncs = sim_random_chance(random, SIM_PERCENT(50)) ? 0 : (uint32_t)sim_random_below(random, 1000000);
    plan->struck_starts = (uint32_t)sim_random_below(random, 800000);
    plan->padding_bytes = (uint32_t)sim_random_below(random, SIM_LIFE_PADDING_MAX);
    plan->snapshot_every = sim_random_between(random, 10, sim_random_chance(random, SIM_PERCENT(20)) ? 1000 : 60);
    plan->call_every_ns = sim_random_between(random, 30, 100) * NS_PER_MS;
    plan->fault_every_ns = sim_random_between(random, 200, 1500) * NS_PER_MS;
}

static void add_member(void *context)
{
    struct sim_life_member *member = context;
    struct sim_life_world *world = member->world;
    const dgraft_node_id id = world->adding;
    char address[SIM_LIFE_TEXT_BYTES];
    sim_host_address(id, address);
    if (dgraft_replica_add_member(member->host.process.replica, id, address, NULL, 1000) == DGRAFT_REPLICA_DONE &&
        !sim_life_is_dead(member) && world->adding == id) {
        sim_life_note(&world->members[id], SIM_COUNT_LIFE_ADDED);
        world->adding = 0;
    }
}

bool sim_life_operate(struct sim_life_world *world, uint64_t duration_ns)
{
    for (const uint64_t until_ns = world->now_ns + duration_ns; world->now_ns < until_ns;) {
        struct sim_life_member *member = sim_life_draw_idle(world);
        if (world->callers != NULL) {
            sim_callers_operate(world);
        } else if (world->adding == 0) {
            sim_life_back_up(world);
        } else if (member != NULL && member->id != world->adding) {
            dgraft_sim_task_start(&member->host.process.task, add_member, member);
            sim_life_wake(member);
        }
        if (world->archive != NULL) {
            sim_archive_operate(world->archive);
        }
        if (world->feed != NULL) {
            sim_feed_operate(world->feed);
        }
        if (!sim_life_wait(world, POLL_NS)) {
            return false;
        }
    }
    return true;
}

/* Returns what a member still lacks; NULL: nothing. */
static const char *find_lack(const struct sim_life_member *member, uint32_t commands)
{
    const struct sim_life_world *world = member->world;
    struct dgraft_driver_status status;
    if (member->host.process.replica == NULL) {
        return "is not open";
    }

    dgraft_driver_status(member->host.process.driver, &status);
    const struct dgraft_membership *members = &status.core.membership;
    if (!status.healthy) {
        return "is not healthy";
    }
    const dgraft_node_set learners = world->learner != 0 ? dgraft_node_set_of(world->learner) : 0;
    if ((members->voters ^ learners) != dgraft_node_set_of(world->size + 1) - 1 || members->outgoing != 0 ||
        world->adding != 0) {
        return "does not count all members as voters";
    }
    if (member->state.data.count < commands) {
        return "does not get new commands";
    }
    if (!sim_life_has_commands(&member->state.data, &world->history, member->state.data.count)) {
        return "has loaded commands that were not committed";
    }
    return NULL;
}

bool sim_life_heals(struct sim_life_world *world)
{
    sim_life_end_faults(world);
    const uint64_t until_ns = world->now_ns + SETTLE_NS;
    const uint32_t commands = world->history.count + (world->submitted < SIM_LIFE_COMMANDS_MAX - 500 ? 3 : 0);
    for (dgraft_node_id id = 1; id <= world->size;) {
        const char *lack = find_lack(&world->members[id], commands);
        if (lack == NULL) {
            id++;
        } else if (world->now_ns > until_ns) {
            return sim_life_fail(&world->members[id], "L-OPEN", "%s, long after the faults: %s", lack,
                                 world->members[id].why.text);
        } else if (!sim_life_operate(world, POLL_NS)) {
            return false;
        }
    }
    return true;
}

bool sim_life_recovers(struct sim_life_world *world, uint64_t faulty_ms)
{
    if (!sim_life_operate(world, sim_life_draw_ms(world, 1, faulty_ms)) || !sim_life_heals(world)) {
        return false;
    }
    sim_life_begin_faults(world);
    return true;
}

static void start_soon(struct sim_life_world *world, dgraft_node_id id)
{
    world->members[id].listed = world->size;
    sim_life_later(world, sim_life_draw_ms(world, 0, 1500), SIM_LIFE_START, id);
}

static bool starts_all(struct sim_life_world *world)
{
    for (dgraft_node_id id = 1; id <= world->size; id++) {
        start_soon(world, id);
    }
    return sim_life_recovers(world, 5000);
}

bool sim_life_is_founded(struct sim_life_world *world)
{
    struct sim_life_member *first = &world->members[1];
    sim_trace_line(&world->run->trace, 0, "life: begins with %u founders; stored %d, is_empty %d, earlier data %d",
                   world->plan.founders, world->plan.is_stored, world->plan.has_is_empty, world->plan.has_earlier_data);
    (void)snprintf(world->directory, sizeof world->directory, "data");
    world->size = world->plan.founders;
    first->committed.data.earlier = first->synced.data.earlier = world->plan.has_earlier_data;
    sim_life_begin_faults(world);
    if (!starts_all(world)) {
        return false;
    }
    if (world->plan.has_earlier_data) {
        sim_life_note(first, SIM_COUNT_LIFE_FOUNDED_WITH_DATA);
    }
    return true;
}

static void restart_with_full_lists(struct sim_life_world *world)
{
    for (dgraft_node_id id = 1; id <= world->size; id++) {
        if (world->members[id].listed != world->size) {
            sim_life_crash(&world->members[id], SIM_CRASH_PROCESS);
            start_soon(world, id);
        }
    }
}

static bool gets_new_disk(struct sim_life_member *member)
{
    struct sim_life_world *world = member->world;
    sim_life_empty_state(member);
    return sim_life_mount(member, dgraft_sim_disk_open(sim_random_next(world->random), world->counts.of));
}

/* The operator adds a member by a call, or by restarting the others with a longer list. */
static bool grows(struct sim_life_world *world)
{
    if (!gets_new_disk(&world->members[++world->size])) {
        return false;
    }
    if (sim_random_chance(world->random, SIM_PERCENT(60))) {
        world->adding = world->size;
        start_soon(world, world->size);
    } else {
        sim_life_note(&world->members[world->size], SIM_COUNT_LIFE_JOINED);
        restart_with_full_lists(world);
    }
    return sim_life_recovers(world, 4000);
}

static bool replaces_disk(struct sim_life_world *world)
{
    struct sim_life_member *member = &world->members[sim_random_between(world->random, 1, world->size)];
    restart_with_full_lists(world);
    sim_life_crash(member, SIM_CRASH_POWER);
    member->has_lost_disk = true;
    return gets_new_disk(member) && sim_life_recovers(world, 4000);
}

bool sim_life_survives_its_loss(struct sim_life_world *world)
{
    if (!sim_life_operate(world, sim_life_draw_ms(world, 500, 4000))) {
        return false;
    }
    for (dgraft_node_id id = 1; id <= world->size; id++) {
        world->members[id].listed = 0;
        sim_life_crash(&world->members[id], SIM_CRASH_POWER);
    }
    if (world->archive != NULL) {
        sim_archive_note_loss(world->archive);
    }
    if (world->feed != NULL) {
        sim_feed_note_loss(world->feed);
    }
    return sim_life_restore(world, (uint32_t)sim_random_between(world->random, 1, 3)) && starts_all(world);
}

static bool lives(struct sim_life_world *world)
{
    bool holds = sim_life_is_founded(world);
    for (uint32_t i = 0; holds && i < world->plan.joiners; i++) {
        holds = grows(world);
    }

    if (holds && world->size >= 3 && sim_random_chance(world->random, SIM_PERCENT(40))) {
        holds = replaces_disk(world);
    }

    holds = holds && sim_life_survives_its_loss(world);
    if (holds && sim_random_chance(world->random, SIM_PERCENT(30))) {
        holds = grows(world) && sim_life_survives_its_loss(world);
    }
    while (holds && world->restores < RESTORES_MAX && sim_random_chance(world->random, SIM_PERCENT(35))) {
        holds = sim_life_survives_its_loss(world);
    }
    return holds;
}

bool sim_life_run(struct sim_run *run, struct sim_random *random, struct sim_callers *callers,
                  bool (*story)(struct sim_life_world *world))
{
    struct sim_life_world *world = calloc(1, sizeof *world);
    if (world == NULL) {
        return sim_check_fail(&run->check, "out of memory");
    }

    world->run = run;
    world->random = random;
    world->callers = callers;
    world->now_ns = run->trace.now_ns = BEGIN_NS;
    draw_plan(&world->plan, world->random);
    world->clock_random.state = run->options.seed ^ CLOCK_SEED;
    if (world->plan.keeps_log && callers == NULL && sim_random_chance(&world->clock_random, SIM_PERCENT(50))) {
        world->plan.date_ns = SIM_LIFE_DATE_NS;
    }

    const bool holds = sim_life_world_open(world) && story(world);
    sim_life_world_close(world);
    run->now_ns += world->now_ns - BEGIN_NS;
    free(world);
    return holds;
}

bool sim_life(struct sim_run *run)
{
    return !sim_does(run, SIM_ACT_LIFE) || sim_life_run(run, &run->act_random[SIM_ACT_LIFE], NULL, lives);
}

/* What a seed draws for the act "timers", and its scenes (sim_timers.h). */
#include "sim_timers.h"

#define OUTAGES       6u
#define FAULTS_END_NS (6 * NS_PER_S) /* the longest fault of sim_timers_faults.c */
#define SETTLE_NS     (SIM_TIMERS_GRACE_NS + NS_PER_S)
#define IDLE_NS       (6 * NS_PER_S)
#define IDLE_ASKS_MAX 8u /* the leader asks again whenever a member might have become silent */

enum outage { OUTAGE_KILL, OUTAGE_PAUSE, OUTAGE_HANG, OUTAGE_FULL, OUTAGE_BUSY, OUTAGE_CUT, OUTAGE_JUMP, OUTAGE_KINDS };

static const char *const outage_names[OUTAGE_KINDS] = {"kill", "pause", "hang", "full", "busy", "cut", "jump"};

void sim_timers_tick(struct sim_timers *timers)
{
    struct sim_life_world *world = timers->world;
    for (dgraft_node_id id = 1; id <= world->size; id++) {
        if (world->members[id].host.process.replica != NULL && world->now_ns >= timers->processes[id].paused_until_ns) {
            sim_timers_call(&world->members[id]);
        }
    }

    if (timers->heal_at_ns != 0 && world->now_ns >= timers->heal_at_ns) {
        timers->heal_at_ns = 0;
        dgraft_sim_network_heal(&world->network);
    }
    if (world->is_faulty && sim_random_chance(world->random, SIM_PERCENT(3))) {
        sim_timers_cause_fault(timers);
    }
}

static struct sim_life_member *find_leader(struct sim_life_world *world)
{
    struct sim_life_member *leader = &world->members[1];
    for (dgraft_node_id id = 2; id <= world->size; id++) {
        if (sim_timers_own_term(&world->members[id]) > sim_timers_own_term(leader)) {
            leader = &world->members[id];
        }
    }
    return leader;
}

/* Waits until the cluster serves again, and then for the grace and a second. L-DUE holds from then on. */
static bool settles(struct sim_timers *timers)
{
    struct sim_life_world *world = timers->world;
    if (!sim_life_heals(world)) {
        return false;
    }
    timers->punctual_ns = world->now_ns + SETTLE_NS;
    return sim_life_wait(world, SETTLE_NS + NS_PER_S);
}

static void raise_version(void *context)
{
    const struct sim_life_member *member = context;
    (void)dgraft_replica_upgrade(member->host.process.replica, member->world->timers->version, NULL, 1000);
}

/* The upgrade is no command of the program, so nothing else may make the leader ask again. */
static bool upgrades(struct sim_timers *timers)
{
    struct sim_life_world *world = timers->world;
    struct sim_life_member *leader = find_leader(world);
    world->is_idle = true;
    if (!sim_life_wait(world, SETTLE_NS + SIM_TIMERS_LEASE_NS)) {
        return false;
    }

    dgraft_sim_task_start(&leader->host.process.task, raise_version, leader);
    sim_life_wake(leader);
    if (!sim_life_wait(world, SETTLE_NS)) {
        return false;
    }
    if (timers->leases.deadlines_ns[0] != 0) {
        return sim_life_fail(leader, "L-DUE", "ends no lease after the upgrade");
    }

    sim_life_note(leader, SIM_COUNT_TIMERS_UPGRADED);
    world->is_idle = false;
    return true;
}

static void strike_member(struct sim_life_member *member, enum outage outage, uint64_t length_ns)
{
    struct sim_life_world *world = member->world;
    struct sim_timers_process *process = sim_timers_process_of(member);
    sim_trace_line(&world->run->trace, member->id, "timers: has the outage \"%s\" for %llu ms", outage_names[outage],
                   (unsigned long long)(length_ns / NS_PER_MS));
    switch (outage) {
    case OUTAGE_KILL:
        member->listed = 0;
        sim_life_crash(member, SIM_CRASH_POWER);
        break;
    case OUTAGE_PAUSE:
        process->paused_until_ns = world->now_ns + length_ns;
        break;
    case OUTAGE_HANG:
        process->hangs_until_ns = world->now_ns + length_ns;
        return; /* it stays in touch */
    case OUTAGE_FULL:
        member->disk_bytes = 0;
        break;
    case OUTAGE_BUSY:
        process->late_once_ns = length_ns;
        return;
    case OUTAGE_CUT:
        for (dgraft_node_id id = 1; id <= world->size; id++) {
            world->network.blocked[id][member->id] = world->network.blocked[member->id][id] = id != member->id;
        }
        break;
    case OUTAGE_JUMP:
    case OUTAGE_KINDS:
        member->clock_ahead_ns += length_ns;
        return;
    }
    world->timers->struck |= dgraft_node_set_of(member->id);
}

/* L-DUE for a follower that was just killed, beside a leader that keeps its majority. */
static bool notices_death(struct sim_timers *timers, dgraft_node_id id)
{
    struct sim_life_world *world = timers->world;
    if (!sim_life_wait(world, SIM_TIMERS_GRACE_NS + SIM_TIMERS_LATE_NS)) {
        return false;
    }
    sim_life_note(&world->members[id], SIM_COUNT_TIMERS_DEAD);
    return timers->leases.runs[id] == 0 ||
           sim_life_fail(find_leader(world), "L-DUE", "has not declared member %u gone, which was killed", id);
}

/* An outage that ends about when the leases do leaves the least time to notice it. */
static uint64_t draw_outage_ns(struct sim_life_world *world)
{
    if (sim_random_chance(world->random, SIM_PERCENT(40))) {
        return SIM_TIMERS_LEASE_NS - NS_PER_S + sim_life_draw_ms(world, 0, 1500);
    }
    return sim_life_draw_ms(world, 100, sim_random_chance(world->random, SIM_PERCENT(70)) ? 6000 : 20000);
}

/* I-DUE-KEPT. An outage strikes the leader, any one member, or all of them. */
static bool survives_outage(struct sim_timers *timers)
{
    struct sim_life_world *world = timers->world;
    const enum outage outage = (enum outage)sim_random_below(world->random, OUTAGE_KINDS);
    const uint64_t length_ns = draw_outage_ns(world);
    const uint64_t scope = sim_random_below(world->random, 3);
    const dgraft_node_id leader = find_leader(world)->id;
    const dgraft_node_id one = scope == 0 ? leader : (dgraft_node_id)sim_random_between(world->random, 1, world->size);

    timers->is_watching = true;

    /* Followers answer reads while their leader cannot apply, and so does not learn of new deadlines. */
    const bool holds_up_leader = (outage == OUTAGE_HANG || outage == OUTAGE_BUSY) && world->size > 1;
    timers->judges_reads = outage != OUTAGE_JUMP && outage != OUTAGE_FULL && !holds_up_leader;
    timers->punctual_ns = UINT64_MAX;
    timers->struck = 0;
    timers->outage_term = timers->newest.term;
    for (dgraft_node_id id = 1; id <= world->size; id++) {
        if (id == one || scope == 2) {
            strike_member(&world->members[id], outage, length_ns);
        }
    }

    const bool kills_follower = outage == OUTAGE_KILL && scope == 1 && one != leader && world->size > 2;
    if ((kills_follower && !notices_death(timers, one)) || !sim_life_wait(world, length_ns)) {
        return false;
    }

    for (dgraft_node_id id = 1; id <= world->size; id++) {
        timers->processes[id].late_once_ns = 0;
        world->members[id].listed = world->size;
        sim_life_start(&world->members[id]);
    }
    world->run->counts.of[SIM_COUNT_ACT_TIMERS]++;
    return settles(timers);
}

static dgraft_index last_index(const struct sim_life_member *member)
{
    struct dgraft_driver_status status;
    dgraft_driver_status(member->host.process.driver, &status);
    return status.core.last.index;
}

/* L-DUE without a command that would wake the leader, and then I-DUE-IDLE. */
static bool becomes_idle(struct sim_timers *timers)
{
    struct sim_life_world *world = timers->world;
    const struct sim_life_member *leader = find_leader(world);
    world->is_idle = true;
    timers->is_watching = false;
    if (!sim_life_wait(world, SIM_TIMERS_LEASE_NS + NS_PER_S)) {
        return false;
    }
    for (uint32_t holder = 0; holder < SIM_LIFE_HOLDERS; holder++) {
        if (timers->leases.deadlines_ns[holder] != 0) {
            return sim_life_fail(leader, "L-DUE", "does not end lease %u without further commands", holder);
        }
    }

    const dgraft_index last = last_index(leader);
    timers->asks = 0;
    if (!sim_life_wait(world, IDLE_NS)) {
        return false;
    }
    if (last_index(leader) != last || timers->asks > IDLE_ASKS_MAX) {
        return sim_life_fail(leader, "I-DUE-IDLE", "appends %llu entries, and calls `next_due` %llu times",
                             (unsigned long long)(last_index(leader) - last), (unsigned long long)timers->asks);
    }
    return true;
}

static void draw_timers(struct sim_timers *timers, struct sim_life_world *world)
{
    struct sim_random *random = world->random;
    *timers = (struct sim_timers){.world = world, .punctual_ns = UINT64_MAX};
    timers->has_own_loop = sim_random_chance(random, SIM_PERCENT(40));
    timers->election_timeout_ms = sim_random_chance(random, SIM_PERCENT(50)) ? 100 : 0;
    timers->version = sim_random_chance(random, SIM_PERCENT(25)) ? 2 : 1;
    timers->slow_calls = (uint32_t)sim_random_below(random, 10000);
    timers->brief_leases = sim_random_chance(random, SIM_PERCENT(50)) ? SIM_PERCENT(8) : SIM_PERCENT(1);

    world->timers = timers;
    world->plan.call_every_ns *= 4;
    world->plan.fault_every_ns *= 2; /* or leaders would seldom outlast the grace */
    if (world->plan.founders == 2 && sim_random_chance(random, SIM_PERCENT(60))) {
        world->plan.founders = 3;
    }
    for (dgraft_node_id id = 1; id <= SIM_LIFE_MEMBERS_MAX; id++) {
        sim_timers_extend_system(&world->members[id]);
    }
    sim_trace_line(&world->run->trace, 0, "timers: own loop %d, version %u", timers->has_own_loop, timers->version);
}

/* Lets the faults last for so long, and then lets those that are under way run out. */
static bool survives_faults(struct sim_timers *timers, uint64_t length_ns)
{
    struct sim_life_world *world = timers->world;
    sim_life_begin_faults(world);
    if (!sim_life_operate(world, length_ns)) {
        return false;
    }
    sim_life_end_faults(world);
    return sim_life_wait(world, FAULTS_END_NS);
}

static bool keeps_leases(struct sim_life_world *world)
{
    struct sim_timers timers;
    draw_timers(&timers, world);
    sim_life_later(world, 0, SIM_LIFE_HOLDER, 0);

    bool holds = sim_life_is_founded(world);
    if (holds && timers.version > 1) {
        holds = survives_faults(&timers, 0) && upgrades(&timers);
    }
    holds = holds && survives_faults(&timers, sim_life_draw_ms(world, 5000, 30000)) && settles(&timers);
    for (uint32_t i = 0; holds && i < OUTAGES; i++) {
        holds = survives_outage(&timers);
    }
    holds = holds && becomes_idle(&timers);

    for (dgraft_node_id id = 1; id <= world->size; id++) {
        sim_life_crash(&world->members[id], SIM_CRASH_PROCESS); /* their calls point into `timers` */
    }
    world->timers = NULL;
    return holds;
}

bool sim_timers(struct sim_run *run)
{
    return !sim_does(run, SIM_ACT_TIMERS) || sim_life_run(run, &run->act_random[SIM_ACT_TIMERS], NULL, keeps_leases);
}

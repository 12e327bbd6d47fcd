/* The faults that the act "timers" adds to those of "life", and the stalls that they cause (sim_timers.h). */
#include "node/driver/driver_top.h"
#include "sim_timers.h"

#include <string.h>

#define CLOCK_ERROR_MAX_NS (20 * NS_PER_S)

uint64_t sim_timers_log_time_ns(const struct sim_life_member *member)
{
    return dgraft_log_time_now_ns(&member->host.process.driver->log);
}

void sim_timers_note_onset(const struct sim_life_member *member)
{
    struct sim_timers *timers = member->world->timers;
    const dgraft_term term = sim_timers_own_term(member);
    if (term != 0) {
        const uint64_t time_ns = sim_timers_log_time_ns(member);
        timers->onsets[timers->onset_count++ % SIM_TIMERS_ONSETS] = (struct sim_timers_onset){term, time_ns};
    }
}

/* A leader's log time can fall, as far as it has stamped no entry with it. Its grace then begins earlier. */
static void note_step_back(struct sim_timers *timers, dgraft_term term, uint64_t time_ns)
{
    timers->stepped_back = term;
    for (struct sim_timers_onset *onset = timers->onsets; onset < timers->onsets + SIM_TIMERS_ONSETS; onset++) {
        if (onset->term == term) {
            onset->time_ns = dgraft_min(onset->time_ns, time_ns);
        }
    }
}

void sim_timers_note_turn(const struct sim_life_member *member)
{
    struct sim_timers_process *process = sim_timers_process_of(member);
    const dgraft_term term = sim_timers_own_term(member);
    const uint64_t time_ns = sim_timers_log_time_ns(member);
    if (member == member->world->busy) {
        return; /* its brief turns serve nobody */
    }

    if (term != process->term) {
        sim_timers_note_onset(member);
    } else if (term != 0 && time_ns > process->time_ns + SIM_TIMERS_STALL_NS) {
        sim_life_note(member, SIM_COUNT_TIMERS_STALL);
        sim_timers_note_onset(member);
    } else if (term != 0 && time_ns < process->time_ns) {
        note_step_back(member->world->timers, term, time_ns);
    }

    process->term = term;
    process->time_ns = time_ns;
}

/* Returns how long a fault lasts: often about as long as a stall must be. */
static uint64_t draw_length_ns(struct sim_life_world *world)
{
    return sim_life_draw_ms(world, 1, sim_random_chance(world->random, SIM_PERCENT(70)) ? 1500 : 6000);
}

/* Lets a callback or a dispatch take long, while the member runs brief turns and all else goes on. That happens within
 * this call, so only one member is busy at a time. */
static void take_long(void *context)
{
    struct sim_life_member *member = context;
    struct sim_life_world *world = member->world;
    struct sim_timers_process *process = sim_timers_process_of(member);
    if (world->busy != NULL || member->host.process.replica == NULL || member->host.process.task.is_under_way ||
        sim_life_is_dead(member)) {
        return;
    }

    uint64_t length_ns = process->late_once_ns;
    process->late_once_ns = 0;
    if (world->is_faulty && sim_random_chance(world->random, world->timers->slow_calls)) {
        length_ns = draw_length_ns(world);
    }
    if (length_ns == 0) {
        return;
    }

    sim_life_note(member, SIM_COUNT_TIMERS_BUSY);
    sim_timers_note_turn(member);
    world->busy = member;
    sim_host_plan_turn(&member->host, world->now_ns);
    while (sim_life_wait(world, length_ns) && process->paused_until_ns > world->now_ns) {
        length_ns = process->paused_until_ns - world->now_ns;
    }

    sim_life_step(member, SIM_HOST_TURN); /* for the present log time */
    world->busy = NULL;
    sim_timers_note_turn(member);
}

static void run_loop(void *context)
{
    struct sim_life_member *member = context;
    struct dispatcher *dispatcher = &member->host.process.replica->dispatcher;
    take_long(member);
    dgraft_dispatcher_dispatch(dispatcher);
    atomic_store(&dispatcher->thread, 0); /* the simulator's thread is the node's again */
}

static void leave_turn(void *context)
{
    (void)context;
}

static void run_driver(void *context, struct dgraft_driver *driver, atomic_bool *turn_wanted)
{
    struct sim_life_member *member = context;
    const struct driver_threads threads = {
        .leave = leave_turn, .reenter = take_long, .context = member, .snapshot_calls = SNAPSHOT_CALLS_LIKE_APPLY};
    member->host.process.driver = driver;
    member->host.process.turn_wanted = turn_wanted;
    if (driver != NULL) {
        dgraft_driver_set_threads(driver, &threads);
    }
}

void sim_timers_extend_system(struct sim_life_member *member)
{
    member->host.system.run_driver = run_driver;
    member->host.system.run_loop = run_loop;
}

bool sim_timers_holds_up(struct sim_life_member *member, enum sim_host_event event)
{
    struct sim_life_world *world = member->world;
    struct sim_timers_process *process = sim_timers_process_of(member);
    const bool uses_disk = event == SIM_HOST_PERFORM || event == SIM_HOST_WORK;
    const uint64_t until_ns = dgraft_max(process->paused_until_ns, uses_disk ? process->hangs_until_ns : 0);
    if (until_ns <= world->now_ns) {
        if (uses_disk && world->now_ns < process->slow_until_ns) {
            process->hangs_until_ns = world->now_ns + sim_life_draw_ms(world, 1, 400);
        }
        return false;
    }

    if (event == SIM_HOST_TURN) {
        member->host.process.turn_ns = until_ns;
    } else if (event == SIM_HOST_RESUME) {
        member->host.process.resume_ns = until_ns;
    }
    sim_host_later(&member->host, until_ns - world->now_ns, event);
    return true;
}

void sim_timers_delay_command(const struct sim_life_member *member)
{
    struct sim_life_world *world = member->world;
    if (!world->is_faulty || !sim_random_chance(world->random, SIM_PERCENT(20))) {
        return;
    }
    if (sim_random_chance(world->random, SIM_PERCENT(40))) {
        sim_timers_process_of(member)->late_once_ns = draw_length_ns(world);
        return;
    }

    /* Only its term stops the command if the member is elected again before the delay counts as a stall. */
    sim_timers_process_of(member)->late_once_ns = sim_life_draw_ms(world, 700, 1000);
    world->timers->heal_at_ns = world->now_ns + sim_life_draw_ms(world, 200, 600);
    memset(world->network.blocked, true, sizeof world->network.blocked);
}

void sim_timers_cause_fault(struct sim_timers *timers)
{
    struct sim_life_world *world = timers->world;
    struct sim_life_member *member = &world->members[sim_random_between(world->random, 1, world->size)];
    struct sim_timers_process *process = sim_timers_process_of(member);
    const uint64_t kind = sim_random_below(world->random, 4);
    const uint64_t until_ns = world->now_ns + draw_length_ns(world);
    if (member->host.process.replica == NULL) {
        return;
    }

    sim_trace_line(&world->run->trace, member->id, "timers: has a fault of kind %u until %llu ms", (unsigned)kind,
                   (unsigned long long)(until_ns / NS_PER_MS));
    if (kind == 0) {
        process->paused_until_ns = until_ns;
    } else if (kind == 1) {
        process->hangs_until_ns = until_ns;
    } else if (kind == 2) {
        process->slow_until_ns = until_ns;
    } else {
        member->clock_ahead_ns = sim_random_below(world->random, CLOCK_ERROR_MAX_NS);
    }
}

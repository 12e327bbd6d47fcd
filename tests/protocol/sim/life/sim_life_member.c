/* The process of a member of the act "life": it is opened as a program does, and the simulator stands in for the
 * threads of its node (sim_life.h). */
#include "tests/protocol/sim/feed/sim_feed.h"
#include "tests/protocol/sim/timers/sim_timers.h"
#include "wire/posix/min_max.h"

#include <string.h>

static void check_cluster(struct sim_life_member *member)
{
    struct sim_life_world *world = member->world;
    struct dgraft_driver_status status;
    dgraft_driver_status(member->host.process.driver, &status);
    if (world->cluster != 0 && status.identity.cluster != world->cluster) {
        sim_life_fail(member, "I-ONE", "has begun another cluster");
    } else if (member->has_lost_disk && !member->says_lost) {
        sim_life_fail(member, "I-ONE", "has lost its directory, and starts without `directory_lost`");
    } else if (!sim_life_is_dead(member)) {
        world->cluster = status.identity.cluster;
        member->has_lost_disk = member->says_lost = false;
        sim_life_note(member, SIM_COUNT_ACT_LIFE);
    }
}

/* Does what the message asks of the operator. */
static void check_refusal(struct sim_life_member *member, uint64_t began_ns)
{
    struct sim_life_world *world = member->world;
    sim_trace_line(&world->run->trace, member->id, "life: does not open: %s", member->why.text);
    if (member->has_lost_disk && !member->says_lost && strstr(member->why.text, "`directory_lost`") != NULL) {
        sim_life_note(member, SIM_COUNT_LIFE_LOST_DISK);
        member->says_lost = true;
    } else if (member->is_from_state && strstr(member->why.text, "the state machine's data") != NULL) {
        sim_life_empty_state(member); /* a power failure has brought its old bookmark back */
    } else if (member->disk->full_seen != 0) {
        sim_life_note(member, SIM_COUNT_LIFE_START_FULL);
    } else if (world->now_ns - began_ns < SIM_HOST_FIRST_START_MS * NS_PER_MS) {
        sim_life_fail(member, "L-OPEN", "does not open: %s", member->why.text);
    }
}

static void open_replica(void *context)
{
    struct sim_life_member *member = context;
    struct sim_process *process = &member->host.process;
    char list[SIM_LIFE_TEXT_BYTES];
    const uint64_t began_ns = member->world->now_ns;
    const struct dgraft_replica_options options = sim_life_program(member, list);

    process->replica =
        dgraft_open_replica(&options, &(struct replica_private_options){.system = &member->host.system}, &member->why);
    if (process->replica != NULL) {
        check_cluster(member);
        return;
    }
    if (sim_life_is_dead(member)) {
        sim_life_note(member, SIM_COUNT_LIFE_START_CRASHED);
    } else {
        check_refusal(member, began_ns);
    }
}

void sim_life_spawn(struct sim_life_member *member, void (*run)(void *member))
{
    sim_host_begin(&member->host);
    member->state = member->committed;
    sim_feed_note_new_state(member);
    member->disk->full_seen = 0;
    member->has_unset_clock = sim_random_chance(&member->world->clock_random, SIM_PERCENT(50));
    member->had_disk_limit = false;
    sim_life_measure(member);
    dgraft_sim_task_start(&member->host.process.task, run, member);
}

/* Plans what the node's threads would do next. The process ends if it could not open its replica. */
static void plan_steps(struct sim_life_member *member)
{
    struct sim_life_world *world = member->world;
    struct sim_process *process = &member->host.process;
    if (process->replica == NULL && !process->task.is_under_way && !sim_life_is_dead(member)) {
        sim_life_crash(member, SIM_CRASH_PROCESS);
    }
    if (process->driver == NULL) {
        return;
    }

    sim_host_plan_write(&member->host);
    if (!process->is_working && dgraft_driver_file_work_ready(process->driver)) {
        process->is_working = true;
        sim_host_later(&member->host, sim_life_draw_ms(world, 1, 20), SIM_HOST_WORK);
    }

    const uint64_t at_ns = dgraft_driver_wake_at(process->driver);
    const uint64_t again_ns = member == world->busy ? 10 * NS_PER_MS : NS_PER_US;
    sim_host_plan_turn(&member->host, at_ns > world->now_ns ? at_ns : world->now_ns + again_ns);
}

void sim_life_start(struct sim_life_member *member)
{
    if (member->host.process.runs || member->listed == 0) {
        return;
    }
    sim_trace_line(&member->world->run->trace, member->id, "life: starts with a list of %u", member->listed);
    sim_life_strike(member, sim_random_chance(member->world->random, SIM_PERCENT(50)) ? 20 : 100);
    sim_life_spawn(member, open_replica);
    plan_steps(member);
}

void sim_life_crash(struct sim_life_member *member, enum sim_crash how)
{
    struct sim_life_world *world = member->world;
    if (!member->host.process.runs) {
        return;
    }

    sim_trace_line(&world->run->trace, member->id, how == SIM_CRASH_POWER ? "life: loses power" : "life: ends");
    dgraft_sim_disk_power_off(member->disk);
    if (member == world->busy) { /* it ends when its turn has returned */
        return;
    }

    sim_host_end(&member->host);
    if (how == SIM_CRASH_POWER) {
        dgraft_sim_disk_power_on(member->disk);
        dgraft_sim_disk_drop_orphans(member->disk);
        if (sim_random_chance(world->random, SIM_PERCENT(50))) {
            member->committed = member->synced;
        }
        member->synced = member->committed;
    } else {
        dgraft_sim_disk_kill(member->disk);
    }

    member->disk->crash_in = 0;
    sim_life_later(world, sim_life_draw_ms(world, 1, world->is_faulty ? 800 : 100), SIM_LIFE_START, member->id);
}

void sim_life_restart(struct sim_life_member *member)
{
    sim_trace_line(&member->world->run->trace, member->id, "life: closes");
    member->disk->crash_in = 0;
    sim_host_end(&member->host);
    sim_life_later(member->world, sim_life_draw_ms(member->world, 1, 100), SIM_LIFE_START, member->id);
}

void sim_life_wake(struct sim_life_member *member)
{
    if (member->host.process.runs && member->host.process.replica == NULL) {
        sim_host_resume(&member->host);
        plan_steps(member);
    }
    sim_host_plan_turn(&member->host, member->world->now_ns);
}

void sim_life_step(struct sim_life_member *member, enum sim_host_event event)
{
    struct sim_life_world *world = member->world;
    struct sim_process *process = &member->host.process;
    if (world->timers != NULL && sim_timers_holds_up(member, event)) {
        return;
    }

    sim_life_measure(member);
    if (world->feed != NULL && process->driver != NULL) {
        sim_feed_note_step(member);
    }

    if (event == SIM_HOST_PERFORM) {
        sim_host_perform(&member->host);
    } else if (event == SIM_HOST_WORK) {
        sim_host_work(&member->host);
    } else if (event == SIM_HOST_TURN) {
        process->turn_ns = UINT64_MAX;
        sim_turn(world->run, process->driver, world->now_ns, sim_life_wall_ns(member, world->now_ns));
        if (world->timers != NULL) {
            sim_timers_note_turn(member);
        }
    }
    if (event == SIM_HOST_TURN || event == SIM_HOST_RESUME) {
        sim_host_resume(&member->host);
    }

    plan_steps(member);
    if (event != SIM_HOST_TURN) {
        sim_host_plan_turn(&member->host, world->now_ns);
    }
}

struct sim_life_member *sim_life_draw_idle(struct sim_life_world *world)
{
    struct sim_life_member *member = &world->members[sim_random_between(world->random, 1, world->size)];
    return member->host.process.replica != NULL && !member->host.process.task.is_under_way ? member : NULL;
}

/* The program's own loop in the acts "stored" and "space", and the rules *-LOOP (sim_stored.h).
 *
 * The simulator runs one thread at a time. That is the program's during an open or a dispatch, and the node's at all
 * other times. While a loop is late, all else goes on within the wait of its node. So only one loop is late at a
 * time. */
#include "node/replica/replica_save.h"
#include "sim_stored.h"
#include "wire/posix/min_max.h"

#include <string.h>
#include <xxhash.h>

#define BRIEF_MAX_MS 30u
#define LATE_MAX_MS  12000u

/* replica.h names a late loop after two seconds. The node notes the beginning of the wait in its next turn. */
#define NAMED_NS (2 * NS_PER_S + SIM_STORED_POLL_NS)

/* A leader has handed over this long after the write-stall time. */
#define HANDED_OVER_NS NS_PER_S

/* No member refuses to lead any more, and every call has run out of time. */
#define QUIET_NS (SIM_STORED_WRITE_STALL_NS / 2 + NS_PER_S)

#define BURST_COMMANDS 8u
#define BURST_TRIES    4u
#define BURST_LATE_NS  (100 * NS_PER_MS) /* an `apply` that takes this long gets smaller batches */

void sim_stored_draw_loops(struct sim_stored_world *world)
{
    struct sim_stored_loops *loops = &world->loops;
    loops->random.state = XXH3_64bits_withSeed("own_loop", strlen("own_loop"), world->random->state);
    loops->are_on = sim_random_chance(&loops->random, SIM_PERCENT(25));
    loops->brief_delays = (uint32_t)sim_random_below(&loops->random, SIM_PERCENT(50));
    loops->long_delays = (uint32_t)sim_random_below(&loops->random, 4000);
}

void sim_stored_check_thread(const struct sim_stored_member *member, const char *function)
{
    if (member->world->loops.are_on && !member->process->is_in_loop) {
        sim_stored_fail(member, "I-LOOP", "calls `%s` outside a dispatch", function);
    }
}

static uint64_t draw_delay_ns(struct sim_stored_member *member)
{
    struct sim_stored_loops *loops = &member->world->loops;
    if (member->late_once_ns != 0) {
        const uint64_t delay_ns = member->late_once_ns;
        member->late_once_ns = 0;
        return delay_ns;
    }
    if (!member->world->faulty) {
        return member->late_always_ns;
    }

    if (sim_random_chance(&loops->random, loops->long_delays)) {
        return sim_random_between(&loops->random, BRIEF_MAX_MS * NS_PER_MS, LATE_MAX_MS * NS_PER_MS);
    }
    if (sim_random_chance(&loops->random, loops->brief_delays)) {
        return sim_random_between(&loops->random, 1, BRIEF_MAX_MS * NS_PER_MS);
    }
    return 0;
}

static bool names_loop(const struct dgraft_driver_status *status)
{
    return status->health == DGRAFT_HEALTH_STUCK && strstr(status->unhealthy_why, "dgraft_replica_dispatch") != NULL &&
           strstr(status->unhealthy_why, "apply") == NULL;
}

/* Nothing else is wrong with a leader on trial. */
static void check_late_leader(struct sim_stored_member *member, uint64_t late_ns)
{
    const unsigned long long late_ms = late_ns / NS_PER_MS;
    struct dgraft_driver_status status;
    dgraft_driver_status(member->host.process.driver, &status);

    if (late_ns < SIM_STORED_WRITE_STALL_NS || member->world->plan.members == 1) {
        if (status.core.role != DGRAFT_ROLE_LEADER || status.core.term != member->world->loops.term) {
            sim_stored_fail(member, "L-LOOP", "no longer leads, although its loop is late by only %llu ms", late_ms);
        }
    } else if (late_ns < SIM_STORED_WRITE_STALL_NS + HANDED_OVER_NS) {
        return; /* its status may rightly say that nobody leads */
    } else if (status.core.leader == 0 || status.core.leader == member->id) {
        sim_stored_fail(member, "L-LOOP", "has not handed over, although its loop is late by %llu ms", late_ms);
    }

    if (late_ns >= NAMED_NS && !names_loop(&status)) {
        sim_stored_fail(member, "I-LOOP", "does not name its loop, which is late by %llu ms: %s", late_ms,
                        status.unhealthy_why);
    }
}

/* During the faults, the status may name another trouble instead. */
static void check_late_member(struct sim_stored_member *member, uint64_t late_ns)
{
    struct dgraft_driver_status status;
    if (member == member->world->loops.leader) {
        check_late_leader(member, late_ns);
    } else if (late_ns >= NAMED_NS) {
        dgraft_driver_status(member->host.process.driver, &status);
        if ((status.healthy || status.health == DGRAFT_HEALTH_STUCK) && !names_loop(&status)) {
            sim_stored_fail(member, "I-LOOP", "does not name its loop, which is late by %llu ms: %s",
                            (unsigned long long)(late_ns / NS_PER_MS), status.unhealthy_why);
        }
    }
}

/* Lets the time pass, or less if the member is killed. */
static void delay_loop(struct sim_stored_member *member, uint64_t delay_ns)
{
    struct sim_stored_world *world = member->world;
    const uint64_t since_ns = world->now_ns;
    const uint64_t until_ns = since_ns + delay_ns;

    sim_stored_note(member, delay_ns < NAMED_NS ? SIM_COUNT_STORED_LOOP_LATE : SIM_COUNT_STORED_LOOP_STUCK);
    world->busy = member;
    sim_host_plan_turn(&member->host, world->now_ns);
    while (world->now_ns < until_ns &&
           sim_stored_wait(world, dgraft_min(until_ns - world->now_ns, SIM_STORED_POLL_NS))) {
        if (sim_stored_is_dead(member)) {
            sim_stored_note(member, SIM_COUNT_STORED_LOOP_KILLED);
            break;
        }
        check_late_member(member, world->now_ns - since_ns);
    }
    world->busy = NULL;
}

void sim_stored_enter_loop(struct sim_stored_member *member)
{
    struct dgraft_replica *replica = member->host.process.replica;
    member->process->is_in_loop = true;
    if (replica != NULL && replica->dispatcher.is_on) {
        dgraft_dispatcher_dispatch(&replica->dispatcher); /* nothing is offered, so this only claims the thread */
    }
}

void sim_stored_leave_loop(struct sim_stored_member *member)
{
    member->process->is_in_loop = false;
    if (member->host.process.replica != NULL) {
        atomic_store(&member->host.process.replica->dispatcher.thread, 0);
    }
}

/* Checks what the loop would see if it read the state now. */
static void check_dispatched(struct sim_stored_member *member, uint32_t replacements, uint32_t losses)
{
    const struct sim_stored_process *process = member->process;
    struct dgraft_bookmark bookmark = {.cluster = 0};
    if (process->batch != SIM_STORED_CLOSED) {
        sim_stored_fail(member, "I-LOOP", "returns to its loop with an open batch");
    } else if (process->replacements != replacements && process->losses == losses) {
        sim_stored_note(member, SIM_COUNT_STORED_LOOP_REPLACED);
        (void)dgraft_replica_bookmark_decode(process->state.bookmark, &bookmark);
        if (bookmark.position.index != 0) {
            sim_stored_fail(member, "I-LOOP", "commits a replaced state with a bookmark");
        }
    }
}

void sim_stored_run_loop(void *context)
{
    struct sim_stored_member *member = context;
    struct sim_stored_world *world = member->world;
    struct sim_stored_process *process = member->process;
    if (!process->has_left_turn) {
        sim_stored_fail(member, "L-LOOP", "waits for its loop, and lets no brief turn run meanwhile");
    } else if (sim_stored_may_be_late(member)) {
        const uint64_t delay_ns = draw_delay_ns(member);
        if (delay_ns != 0) {
            delay_loop(member, delay_ns);
        }
    }

    const uint32_t replacements = process->replacements;
    const uint32_t losses = process->losses;
    world->run->counts.of[SIM_COUNT_STORED_LOOP_DISPATCH]++;
    process->is_in_loop = true;
    dgraft_replica_dispatch(member->host.process.replica);
    if (atomic_load(&member->host.process.replica->dispatcher.shared.stage) != DISPATCH_IDLE) {
        sim_stored_fail(member, "L-LOOP", "does not run its work in a dispatch");
        dgraft_dispatcher_dispatch(&member->host.process.replica->dispatcher); /* or the node would wait for ever */
    }

    sim_stored_leave_loop(member);
    check_dispatched(member, replacements, losses);
}

void sim_stored_check_blame(const struct sim_stored_member *member)
{
    const struct metrics *metrics = dgraft_driver_recorded(member->host.process.driver);
    const uint64_t blamed_ns = metrics->callbacks_ns[CALLBACK_APPLY] + metrics->callbacks_ns[CALLBACK_SAVE];
    if (member->world->loops.are_on && blamed_ns > member->process->slow_ns) {
        sim_stored_fail(member, "I-LOOP", "counts %llu ns for `apply` and `save`, but its functions took %llu",
                        (unsigned long long)blamed_ns, (unsigned long long)member->process->slow_ns);
    }
}

static bool has_ended_calls(const struct sim_stored_world *world)
{
    for (const struct sim_stored_call *call = world->calls; call < world->calls + world->call_count; call++) {
        if (call->open_in == call->member->host.starts && call->member->process != NULL) {
            return sim_stored_fail(call->member, "I-DONE", "does not end call %u", (unsigned)(call - world->calls));
        }
    }
    return true;
}

/* Returns the leader if nothing is wrong in the cluster; otherwise NULL. */
static struct sim_stored_member *find_sound_leader(struct sim_stored_world *world)
{
    struct sim_stored_member *leader = NULL;
    for (struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        if (member->process == NULL || !member->status.healthy || sim_stored_log_is_damaged(member)) {
            return NULL;
        }
        if (member->status.core.role == DGRAFT_ROLE_LEADER) {
            leader = member;
        }
    }
    return world->errors == 0 ? leader : NULL;
}

/* Submits several commands at once. Returns whether they were applied in one batch. */
static bool applies_burst_whole(struct sim_stored_member *member, uint64_t late_ns)
{
    for (uint32_t i = 0; i < BURST_COMMANDS; i++) {
        (void)sim_stored_submit(member, sizeof(uint32_t), 3000);
    }

    member->largest_batch = 0;
    member->late_always_ns = late_ns;
    (void)sim_stored_wait(member->world, 100 * NS_PER_MS + 10 * late_ns);
    member->late_always_ns = 0;
    return member->largest_batch == BURST_COMMANDS;
}

/* A snapshot or a digest may split a burst, too, but not each time. */
static bool keeps_batches(struct sim_stored_member *member)
{
    struct sim_run *run = member->world->run;
    uint32_t shrunk = 0;
    for (uint32_t i = 0; i < 3 * BURST_TRIES && shrunk < BURST_TRIES && !sim_is_at_last_step(run); i++) {
        if (applies_burst_whole(member, 0) && applies_burst_whole(member, BURST_LATE_NS)) {
            if (applies_burst_whole(member, 0)) {
                sim_stored_note(member, SIM_COUNT_STORED_LOOP_BATCH_KEPT);
                break;
            }
            shrunk++;
        }
    }
    return shrunk < BURST_TRIES || sim_stored_fail(member, "L-LOOP", "applies smaller batches after its loop was late");
}

/* check_late_leader judges the leader while its loop is late. */
static bool leads_until_stall(struct sim_stored_member *member)
{
    struct sim_stored_world *world = member->world;
    struct sim_stored_loops *loops = &world->loops;
    const bool stalls = sim_random_chance(&loops->random, SIM_PERCENT(50));

    sim_stored_note(member, stalls ? SIM_COUNT_STORED_LOOP_STALLED : SIM_COUNT_STORED_LOOP_LED);
    loops->leader = member;
    loops->term = member->status.core.term;
    member->late_once_ns = stalls ? LATE_MAX_MS * NS_PER_MS
                                  : sim_random_between(&loops->random, NS_PER_S, SIM_STORED_WRITE_STALL_NS - NS_PER_MS);
    world->calling = true;
    const bool holds = sim_stored_submit(member, sizeof(uint32_t), 3000) != NULL && sim_stored_wait(world, NS_PER_S) &&
                       sim_stored_wait(world, NS_PER_S); /* the first one ends with the delay */
    loops->leader = NULL;
    if (holds && !stalls && member->status.core.term != loops->term) {
        return sim_stored_fail(member, "L-LOOP", "no longer leads after its loop has caught up");
    }
    return holds;
}

bool sim_stored_try_loop(struct sim_stored_world *world)
{
    if (!world->loops.are_on || world->is_unsaved) {
        return true;
    }

    world->calling = false;
    if (!sim_stored_wait(world, QUIET_NS) || !has_ended_calls(world)) {
        return false;
    }

    struct sim_stored_member *leader = find_sound_leader(world);
    return (leader == NULL || (keeps_batches(leader) && leads_until_stall(leader))) && sim_stored_recovers(world);
}

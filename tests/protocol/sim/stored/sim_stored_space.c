/* The act "space": a state on a disk that behaves like replicated SQLite, on volumes that it shares with other files.
 * Its one writer sends a commit only if its own member and a majority have room. The rules of sim_stored.h hold, and:
 *
 *   I-REFUSE   No commit is refused on volumes without other files, while nothing fails.
 *   L-SMALL    While commits are refused and the disks are not full, small commands are done, also after a restart.
 *   L-SPACE    Once the other files are gone, all members take a third of a volume of commits, and save their states.
 *   L-DELETE   A state that grows too large to be saved takes commits until its disk is full. A member that
 *              falls behind may have no room for a snapshot before that, and the others must then go on. */
#include "sim_stored.h"
#include "wire/posix/min_max.h"

#define STEP_NS       (5 * NS_PER_MS)
#define MAX_WAIT_NS   (20 * NS_PER_S)
#define TIMEOUT_MS    1000u
#define COMMIT_BYTES  SIM_STORED_COMMAND_BYTES_MAX
#define SMALL_BYTES   8u
#define REMOVAL_STEPS 12u

enum commit_end { COMMIT_DONE, COMMIT_REFUSED, COMMIT_FAILED };

/* The largest state that keeps its bound. Five segments are for the shortest log, five for spare and small files, and
 * six for the sessions in two snapshots, which grow with each restart. */
static uint64_t largest_state_bytes(uint64_t volume_bytes)
{
    return (volume_bytes - 16 * SIM_HOST_SEGMENT_BYTES) / 3;
}

static void draw_plan(struct sim_stored_plan *plan, struct sim_random *random)
{
    const uint64_t volume_bytes = sim_random_between(random, 60, 80) * SIM_HOST_SEGMENT_BYTES;
    *plan = (struct sim_stored_plan){
        .has_roll_back = true, .has_clear = true, .snapshot_every = SIM_STORED_CALLS_MAX, .volume_bytes = volume_bytes};
    plan->members = sim_random_chance(random, SIM_PERCENT(20)) ? 1 : SIM_STORED_MEMBERS_MAX;
    plan->has_is_empty = plan->members > 1;
    plan->work_ms = sim_random_between(random, 8, 100);
    plan->late_saves = sim_random_chance(random, SIM_PERCENT(20)) ? 900000 : 0;

    /* A commit that inserts rows adds as much to the state as to the log. */
    plan->command_bytes = sim_random_between(random, COMMIT_BYTES / 2, COMMIT_BYTES);

    plan->state_bytes_max =
        dgraft_min(volume_bytes * sim_random_between(random, 10, 33) / 100, largest_state_bytes(volume_bytes));
}

static struct sim_stored_member *draw_member(struct sim_stored_world *world)
{
    return &world->members[sim_random_between(world->random, 1, world->plan.members)];
}

static bool is_running(const struct sim_stored_member *member)
{
    return member->process != NULL && member->process->usable;
}

static bool is_disk_full(struct sim_stored_member *member)
{
    (void)sim_stored_measure(member);
    return member->disk->free_bytes < SIM_HOST_SEGMENT_BYTES + 2 * COMMIT_BYTES;
}

/* Returns whether the command was done. */
static bool await_command(struct sim_stored_member *member, uint32_t bytes)
{
    const uint64_t starts = member->host.starts;
    const struct sim_stored_call *call = sim_stored_submit(member, bytes, TIMEOUT_MS);
    while (call != NULL && !call->has_ended && is_running(member) && member->host.starts == starts) {
        if (!sim_stored_wait(member->world, STEP_NS)) {
            return false;
        }
    }
    return call != NULL && member->world->done == call;
}

static enum commit_end try_commit(struct sim_stored_member *member)
{
    if (!is_running(member)) {
        return COMMIT_FAILED;
    }
    if (is_disk_full(member) || member->status.lacks_room || member->status.majority_lacks_room) {
        sim_host_plan_turn(&member->host, member->world->now_ns); /* a transaction begins with a read */
        return COMMIT_REFUSED;
    }
    return await_command(member, COMMIT_BYTES) ? COMMIT_DONE : COMMIT_FAILED;
}

/* Writes through any member, and gives up after some attempts in vain. Returns false after a finding. */
static bool offer_commits(struct sim_stored_world *world, uint64_t bytes)
{
    for (uint32_t left = (uint32_t)(bytes / COMMIT_BYTES), misses = 0; left > 0 && misses < 25;) {
        const bool is_done = try_commit(draw_member(world)) == COMMIT_DONE;
        misses = is_done ? 0 : misses + 1;
        left -= is_done;
        if (!sim_stored_wait(world, misses > 3 ? SIM_STORED_POLL_NS : 0)) {
            return false;
        }
    }
    return true;
}

static void trace_files(const struct sim_stored_member *member)
{
    const struct sim_disk *disk = member->disk;
    for (const struct sim_name *name = disk->names; name < disk->names + disk->slots; name++) {
        if (name->path[0] != '\0' && name->now >= 0) {
            sim_trace_line(&member->world->run->trace, member->id, "has %s with %llu bytes", name->path,
                           (unsigned long long)disk->inodes[name->now].now_size);
        }
    }
}

/* Returns whether a member has fallen behind the snapshot of a state that is too large, and has no room for that. */
static bool is_stranded(struct sim_stored_member *member)
{
    const struct sim_stored_world *world = member->world;
    if (world->done == NULL || world->plan.state_bytes_max <= largest_state_bytes(world->plan.volume_bytes)) {
        return false;
    }

    for (const struct sim_stored_member *other = &world->members[1]; other <= world->last; other++) {
        const struct dgraft_snapshot *needed = &other->status.core.snapshot;
        if (member->status.core.last.index < needed->position.index &&
            sim_stored_measure(member) + needed->size > world->plan.volume_bytes) {
            return true;
        }
    }
    return false;
}

/* Repeats a command until it is done. A small one ignores shortages, as a FENCE does. */
static bool demand_command(struct sim_stored_member *member, uint32_t bytes, const char *rule)
{
    struct sim_stored_world *world = member->world;
    for (const uint64_t until_ns = world->now_ns + MAX_WAIT_NS; world->now_ns < until_ns;) {
        for (struct sim_stored_member *other = &world->members[1]; other <= world->last; other++) {
            sim_stored_start(other);
        }
        if (is_stranded(member)) {
            member = world->done->member;
        }
        if (bytes == SMALL_BYTES ? is_running(member) && await_command(member, bytes)
                                 : try_commit(member) == COMMIT_DONE) {
            return true;
        }
        if (!sim_stored_wait(world, SIM_STORED_POLL_NS)) {
            return false;
        }
    }

    trace_files(member);
    return sim_stored_fail(member, rule, "does no command, and its files take %llu of %llu bytes: %s",
                           (unsigned long long)sim_stored_measure(member), (unsigned long long)world->plan.volume_bytes,
                           member->status.unhealthy_why);
}

/* A state beyond the manual's eighth of the volume does not grow much during the faults. A member that has crashed
 * might otherwise have no room for its leader's snapshot. */
static bool refuses_nothing(struct sim_stored_world *world)
{
    const struct sim_stored_plan *plan = &world->plan;
    uint64_t count = sim_random_below(world->random, plan->volume_bytes / 4 / COMMIT_BYTES);
    if (plan->state_bytes_max > plan->volume_bytes / 8) {
        count = dgraft_max(count, (plan->state_bytes_max - plan->volume_bytes / 128) / plan->command_bytes);
    }

    for (; count > 0; count--) {
        struct sim_stored_member *member = draw_member(world);
        if (try_commit(member) == COMMIT_REFUSED) {
            trace_files(member);
            return sim_stored_fail(member, "I-REFUSE", "refuses a commit");
        }
    }
    return sim_stored_wait(world, 0);
}

static void leave_free(struct sim_stored_member *member, uint64_t free_bytes)
{
    member->disk_bytes = dgraft_min(sim_stored_measure(member) + free_bytes, member->world->plan.volume_bytes);
    sim_trace_line(&member->world->run->trace, member->id, "space: has other files of %llu bytes",
                   (unsigned long long)(member->world->plan.volume_bytes - member->disk_bytes));
}

static void crash_all(struct sim_stored_world *world)
{
    for (struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        sim_stored_crash(member, SIM_CRASH_POWER);
    }
}

static void cause_fault(struct sim_stored_world *world)
{
    struct sim_stored_member *member = draw_member(world);
    const uint64_t kind = sim_random_below(world->random, 8);
    dgraft_sim_network_heal(&world->network);

    if (kind == 0) {
        crash_all(world);
    } else if (kind == 1) {
        sim_stored_crash(member, SIM_CRASH_PROCESS);
    } else if (kind == 2 && is_running(member)) {
        member->disk->crash_in = sim_random_between(world->random, 1, 30);
    } else if (kind == 3 && world->plan.members > 1) {
        dgraft_sim_network_part(&world->network, world->plan.members);
    }
}

/* Other files fill some volumes. They go in steps that are each too small for a snapshot. */
static bool remove_files_in_steps(struct sim_stored_world *world)
{
    const dgraft_node_set crowded = dgraft_node_set_of(draw_member(world)->id) | sim_random_next(world->random);
    world->faulty = true;

    for (uint32_t step = 0; step < REMOVAL_STEPS; step++) {
        for (struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
            if (dgraft_node_set_has(crowded, member->id)) {
                leave_free(member, sim_stored_state_bytes(world, &member->versions[member->newest]) * 3 / 4);
            }
        }
        cause_fault(world);
        if (!offer_commits(world, world->plan.volume_bytes / REMOVAL_STEPS)) {
            return false;
        }
    }
    return true;
}

/* L-SMALL: other files always leave room for the log, but none for a snapshot. */
static bool does_small_commands(struct sim_stored_world *world)
{
    const uint64_t free_bytes = 4 * SIM_HOST_SEGMENT_BYTES;
    struct sim_stored_member *writer;
    do {
        for (struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
            leave_free(member, free_bytes);
        }
        (void)try_commit(draw_member(world));
        if (!sim_stored_wait(world, STEP_NS)) {
            return false;
        }
        writer = world->done->member; /* it has not fallen behind */
    } while (!writer->status.majority_lacks_room);

    sim_stored_note(writer, SIM_COUNT_SPACE_REFUSED);
    crash_all(world);
    return demand_command(writer, SMALL_BYTES, "L-SMALL");
}

/* L-SPACE. */
static bool resumes(struct sim_stored_world *world)
{
    const dgraft_index before = world->done->index;
    sim_stored_end_faults(world);

    for (uint64_t bytes = 0; bytes < world->plan.volume_bytes / 3; bytes += COMMIT_BYTES) {
        if (!demand_command(draw_member(world), COMMIT_BYTES, "L-SPACE")) {
            return false;
        }
    }
    for (struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        if (member->status.core.snapshot.position.index < before) {
            return sim_stored_fail(member, "L-SPACE", "has made no snapshot");
        }
    }
    sim_stored_note(world->last, SIM_COUNT_ACT_SPACE);
    return true;
}

/* Returns whether any volume is about to be full. */
static bool fills_up(struct sim_stored_world *world)
{
    for (struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        const bool is_too_large =
            3 * sim_stored_state_bytes(world, &member->versions[member->newest]) > world->plan.volume_bytes;
        if (is_too_large && sim_stored_measure(member) + 3 * SIM_HOST_SEGMENT_BYTES > world->plan.volume_bytes) {
            return true;
        }
    }
    return false;
}

/* L-DELETE. */
static bool outgrows_volume(struct sim_stored_world *world)
{
    world->plan.command_bytes = COMMIT_BYTES;
    world->plan.state_bytes_max = world->plan.volume_bytes / 100 * 35;
    while (!fills_up(world)) {
        if (!demand_command(draw_member(world), COMMIT_BYTES, "L-DELETE")) {
            return false;
        }
    }
    sim_stored_note(world->last, SIM_COUNT_SPACE_OUTGROWN);
    return true;
}

static bool keeps_space(struct sim_stored_world *world)
{
    const uint64_t scene = sim_random_below(world->random, 8);
    if (!demand_command(world->last, COMMIT_BYTES, "L-SPACE")) {
        return false;
    }

    if (scene == 0) {
        return outgrows_volume(world);
    }
    return refuses_nothing(world) && (scene < 3 ? does_small_commands(world) : remove_files_in_steps(world)) &&
           resumes(world) && sim_stored_slow_down(world) && demand_command(draw_member(world), COMMIT_BYTES, "L-SPACE");
}

bool sim_stored_space(struct sim_run *run)
{
    return sim_stored_run(run, SIM_ACT_SPACE, draw_plan, keeps_space);
}

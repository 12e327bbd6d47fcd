/* The last scenes of the act "space": one writer fills the logs while some members' snapshots are slow, or hang. It
 * waits for each commit as SQLite does, with `keeps_waiting`.
 *
 *   L-WAIT       No commit times out while the snapshots advance, on whichever member, and the leader stays.
 *   L-END        A commit times out if nothing advances, although its bytes are sent again and again.
 *   L-HAND-OVER  If only the leader's snapshot hangs, another member takes over, and its commits go on. If all hang,
 *                each member hands over at most once. */
#include "node/replica/calls/replica_call.h"
#include "sim_stored.h"
#include "storage/names/file_names.h"

#define STEP_NS    (5 * NS_PER_MS)
#define TIMEOUT_NS (2 * NS_PER_S)

/* A snapshot counts as hanging after the write-stall time, and a commit may meet that of each member in turn. */
#define END_NS (SIM_STORED_MEMBERS_MAX * SIM_STORED_WRITE_STALL_NS + 2 * TIMEOUT_NS)

/* No snapshot of these scenes takes as long. */
#define SLOW_MAX_NS (300 * NS_PER_S)

/* So many long waits end a scene. */
#define WAITS 3u

enum commit_end { COMMIT_DONE, COMMIT_TIMED_OUT, COMMIT_ENDLESS, COMMIT_BROKEN };

static bool keeps_waiting(void *argument, uint64_t *progress)
{
    (void)argument;
    *progress = 0;
    return true;
}

/* The simulator has no thread to block, so this looks at the progress as dgraft_calls_wait does. A command that times
 * out stays in flight. */
static enum commit_end commit(struct sim_stored_member *writer, uint64_t limit_ns)
{
    static const struct dgraft_replica_call options = {.keeps_waiting = keeps_waiting};
    struct sim_stored_world *world = writer->world;
    const uint64_t end_ns = world->now_ns + limit_ns;
    struct progress_timeout timeout = {
        .options = &options, .timeout_ns = TIMEOUT_NS, .until_ns = world->now_ns + TIMEOUT_NS};
    const struct sim_stored_call *call = sim_stored_submit(writer, SIM_STORED_LARGE_BYTES, 2 * limit_ns / NS_PER_MS);

    for (uint64_t check_ns = dgraft_progress_first_check(&timeout); call != NULL && !call->has_ended;) {
        if (world->now_ns >= check_ns) {
            check_ns = dgraft_progress_check(writer->host.process.replica, &timeout);
        }
        if (world->now_ns >= check_ns) {
            return COMMIT_TIMED_OUT;
        }
        if (world->now_ns >= end_ns) {
            return COMMIT_ENDLESS;
        }
        if (!sim_stored_wait(world, STEP_NS)) {
            return COMMIT_BROKEN;
        }
    }
    return call != NULL && world->done == call ? COMMIT_DONE : COMMIT_BROKEN;
}

static bool fail_commit(struct sim_stored_member *writer, const char *rule, enum commit_end end)
{
    static const char *const texts[] = {[COMMIT_TIMED_OUT] = "lets a commit time out",
                                        [COMMIT_ENDLESS] = "lets a commit wait for ever",
                                        [COMMIT_BROKEN] = "fails a commit"};
    return !sim_check_broken(&writer->world->run->check) && !sim_is_at_last_step(writer->world->run) &&
           sim_stored_fail(writer, rule, "%s: %s", texts[end], writer->status.unhealthy_why);
}

/* Returns one member, or all, or some. */
static dgraft_node_set draw_members(struct sim_stored_world *world)
{
    const dgraft_node_set all = (dgraft_node_set_of(world->last->id) << 1) - dgraft_node_set_of(1);
    const dgraft_node_id one = (dgraft_node_id)sim_random_between(world->random, 1, world->plan.members);
    return dgraft_node_set_of(one) | (all & sim_random_next(world->random));
}

static uint64_t commits_per_volume(const struct sim_stored_world *world)
{
    return world->plan.volume_bytes / SIM_STORED_LARGE_BYTES;
}

static bool outwaits_slow_snapshots(struct sim_stored_member *writer)
{
    struct sim_stored_world *world = writer->world;
    const dgraft_node_set slow = draw_members(world);
    const dgraft_term term = writer->status.core.term;
    for (struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        member->slow_work_ns = dgraft_node_set_has(slow, member->id) ? sim_stored_draw_ms(world, 1000, 4000) : 0;
    }

    for (uint64_t left = commits_per_volume(world), waits = 0; left > 0 && waits < WAITS; left--) {
        const uint64_t begun_ns = world->now_ns;
        const enum commit_end end = commit(writer, SLOW_MAX_NS);
        if (end != COMMIT_DONE) {
            return fail_commit(writer, "L-WAIT", end);
        }
        if (world->now_ns - begun_ns > TIMEOUT_NS) {
            sim_stored_note(writer, SIM_COUNT_SPACE_WAITED);
            waits++;
        }
    }
    return writer->status.core.term == term || sim_stored_fail(writer, "L-WAIT", "has seen the leader change");
}

static bool outlives_hanging_snapshots(struct sim_stored_member *writer)
{
    struct sim_stored_world *world = writer->world;
    const dgraft_node_set leader = dgraft_node_set_of(writer->status.core.leader);
    const dgraft_node_set hanging = sim_random_chance(world->random, SIM_PERCENT(30)) ? leader : draw_members(world);
    const dgraft_term term = writer->status.core.term;
    for (struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        member->draft_hangs = dgraft_node_set_has(hanging, member->id);
    }

    enum commit_end end = COMMIT_DONE;
    for (uint64_t left = commits_per_volume(world); left > 0 && end == COMMIT_DONE; left--) {
        end = commit(writer, END_NS);
    }
    if (end == COMMIT_ENDLESS || end == COMMIT_BROKEN) {
        return fail_commit(writer, "L-END", end);
    }
    if (end == COMMIT_TIMED_OUT && !writer->draft_hangs && dgraft_node_set_count(hanging) == 1) {
        return fail_commit(writer, "L-HAND-OVER", end);
    }
    if (end == COMMIT_TIMED_OUT) {
        sim_stored_note(writer, SIM_COUNT_SPACE_TIMED_OUT);
    }

    return sim_stored_wait(world, 2 * SIM_STORED_WRITE_STALL_NS) &&
           (writer->status.core.term <= term + dgraft_node_set_count(hanging) ||
            sim_stored_fail(writer, "L-HAND-OVER", "has seen %llu new terms",
                            (unsigned long long)(writer->status.core.term - term)));
}

static bool has_draft(const struct sim_stored_member *member)
{
    uint64_t size = 0;
    return dgraft_sim_disk_peek(member->disk, SIM_STORED_DIRECTORY "/" DGRAFT_SNAPSHOT_DRAFT, &size) != NULL;
}

/* Other jobs are slow only while the log waits. The bound relies on old files going faster than the log grows. */
uint64_t sim_stored_work_delay_ns(const struct sim_stored_member *member)
{
    if (member->draft_hangs && has_draft(member)) {
        return UINT64_MAX;
    }
    const bool is_slow = member->slow_work_ns != 0 && (has_draft(member) || member->status.snapshot_wait_ns != 0);
    return is_slow ? member->slow_work_ns : 0;
}

bool sim_stored_slow_down(struct sim_stored_world *world)
{
    struct sim_stored_member *writer = &world->members[sim_random_between(world->random, 1, world->plan.members)];
    const bool hangs = sim_random_chance(world->random, SIM_PERCENT(50));
    if (!sim_stored_wait(world, SIM_STORED_SETTLE_NS) ||
        !(hangs ? outlives_hanging_snapshots(writer) : outwaits_slow_snapshots(writer))) {
        return false;
    }

    for (struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        member->slow_work_ns = 0;
        member->draft_hangs = false;
        sim_host_plan_turn(&member->host, world->now_ns);
    }
    return true;
}

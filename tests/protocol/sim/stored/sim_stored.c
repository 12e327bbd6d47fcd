/* What a seed draws for the act "stored", and what its members must do once the faults have ended (sim_stored.h). */
#include "sim_stored.h"
#include "storage/names/file_names.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>
#include <string.h>

#define BEGIN_NS (1000 * NS_PER_S) /* the same with and without the other acts */

/* A member that saves this often soon has to save a wrong state, too. */
#define SPREADS_SAVING_EVERY 14u

/* The first pause of replica.h between two attempts to rebuild a state. */
#define REBUILD_FIRST_NS (250 * NS_PER_MS)

/* A leader repeats that it withholds a snapshot more often than this. */
#define WITHHELD_NS NS_PER_S

/* Returns 0 for some seeds, so that a fault is also seen without the others. */
static uint32_t draw_rate(struct sim_random *random, uint32_t seeds, uint32_t most)
{
    return sim_random_chance(random, seeds) ? (uint32_t)sim_random_between(random, 1, most) : 0;
}

static void draw_plan(struct sim_stored_plan *plan, struct sim_random *random)
{
    plan->members = sim_random_chance(random, SIM_PERCENT(20)) ? 1 : SIM_STORED_MEMBERS_MAX;
    plan->has_digest = sim_random_chance(random, SIM_PERCENT(75));
    plan->has_roll_back = sim_random_chance(random, SIM_PERCENT(75));
    plan->has_clear = sim_random_chance(random, SIM_PERCENT(75));
    plan->has_is_empty = sim_random_chance(random, SIM_PERCENT(75)) || plan->members > 1;
    plan->has_load_from = sim_random_chance(random, SIM_PERCENT(50));
    plan->replaces_in_place = sim_random_chance(random, SIM_PERCENT(25));
    plan->has_map = sim_random_chance(random, SIM_PERCENT(60));
    plan->relief = (uint32_t)sim_random_below(random, 4);
    plan->syncs = draw_rate(random, 500000, 1000000);
    plan->wrong_loads = plan->has_digest ? draw_rate(random, 500000, 1000000) : 0;
    plan->wrong_applies = plan->has_digest ? draw_rate(random, 400000, 6000) : 0;
    plan->losses = draw_rate(random, 600000, 2000);
    plan->crashes = draw_rate(random, 500000, 2000);
    plan->failed_saves = draw_rate(random, 200000, 400000);
    plan->late_saves = draw_rate(random, 300000, 800000);
    plan->slow_calls = draw_rate(random, 500000, 100000);
    plan->rotting = plan->members > 1 ? draw_rate(random, 400000, plan->members) : 0;
    plan->snapshot_every = sim_random_between(random, 5, sim_random_chance(random, SIM_PERCENT(20)) ? 400 : 40);
    plan->command_bytes = sim_random_between(random, 8, 400);
    plan->work_ms = 8 + draw_rate(random, 400000, 150);
    plan->call_every_ns = sim_random_between(random, 25, 80) * NS_PER_MS;
    plan->fault_every_ns = sim_random_between(random, 150, 800) * NS_PER_MS;
    plan->loads_after_clear = plan->has_clear && !plan->replaces_in_place && sim_random_chance(random, SIM_PERCENT(20));
    if (plan->members == 1 && sim_random_chance(random, SIM_PERCENT(50))) {
        plan->has_is_empty = false;
        plan->has_earlier_data = sim_random_chance(random, SIM_PERCENT(60));
        plan->late_saves = draw_rate(random, 800000, 1000000); /* other faults then come before the first save */

        /* The open waits for that save, so a loss rarely comes first otherwise. */
        if (plan->has_earlier_data && sim_random_chance(random, SIM_PERCENT(50))) {
            plan->late_saves = 1000000;
            plan->losses = dgraft_max32(plan->losses, 1);
        }
    }
}

/* Starts the members that are down, and those that have nothing to load and cannot clear their state. */
static void start_members(struct sim_stored_world *world)
{
    for (struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        const bool is_unsaved = strstr(member->status.unhealthy_why, DGRAFT_UNSAVED_FILE) != NULL;
        if ((!world->plan.has_clear || is_unsaved) && member->status.health == DGRAFT_HEALTH_STATE_LOST &&
            member->status.core.snapshot.size == 0) {
            sim_stored_crash(member, SIM_CRASH_PROCESS);
        }
        sim_stored_start(member);
    }
}

static bool is_withheld_from(const struct sim_stored_member *member)
{
    return member->process != NULL && member->withheld_ns != 0 &&
           member->world->now_ns - member->withheld_ns < WITHHELD_NS;
}

/* A lost state has no `wrong_from` until it is loaded again, but a suspect snapshot can only give it a wrong one. */
static bool is_trusted(const struct sim_stored_member *member)
{
    if (sim_stored_is_lost(member) && sim_stored_has_suspect_snapshot(member)) {
        return false;
    }
    return !sim_stored_distrusts(&member->status);
}

/* Returns the members from which a wrong leader withholds its snapshot, unless a trusted voter can take over. */
static dgraft_node_set find_stranded(const struct sim_stored_world *world)
{
    dgraft_node_set stranded = 0;
    for (const struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        const bool can_run = member->process != NULL && member->map_bytes != 0;
        if (is_withheld_from(member)) {
            stranded |= dgraft_node_set_of(member->id);
        } else if (can_run && is_trusted(member)) {
            return 0;
        }
    }
    return stranded;
}

/* Returns whether a member cannot do a command, because it or a majority is stranded. */
static bool needs_operator(const struct sim_stored_member *member)
{
    const dgraft_node_set stranded = find_stranded(member->world);
    return dgraft_node_set_has(stranded, member->id) ||
           2 * dgraft_node_set_count(stranded) > member->world->plan.members;
}

/* Returns whether a member disputes with one whose state is another indeed, or is not there to be compared. */
static bool is_rightly_disputed(const struct sim_stored_member *member)
{
    for (dgraft_node_set left = member->status.comparison.disputed_by; left != 0; left &= left - 1) {
        const struct sim_stored_member *other = &member->world->members[dgraft_node_set_first(left)];
        if (other->process == NULL || sim_stored_is_lost(other) ||
            other->process->state.data.error != member->process->state.data.error) {
            return true;
        }
    }
    return false;
}

/* Returns what a member still lacks; NULL: nothing. A save that the program has refused is repeated after a pause. */
static const char *find_lack(const struct sim_stored_member *member, uint64_t since_ns, uint64_t applied)
{
    const struct sim_stored_world *world = member->world;
    const struct dgraft_driver_status *status = &member->status;
    if (member->process == NULL) {
        return "does not start";
    }
    if (!status->healthy && !(status->health == DGRAFT_HEALTH_DIFFERS && world->errors > 0)) {
        return "is not healthy";
    }
    const bool owes_answer =
        status->wrong_from == 0 && !is_rightly_disputed(member) && world->done_ns[member->id] <= since_ns;
    if (member->versions[member->newest].data.count < applied || owes_answer) {
        return "has not done a command";
    }

    /* A leader's routine snapshot waits for a follower that needs the last one, even if that is withheld. */
    const bool awaits_follower = status->core.role == DGRAFT_ROLE_LEADER && find_stranded(world) != 0;
    const bool may_pause =
        world->plan.failed_saves != 0 || world->plan.has_map || status->keeps_snapshot || awaits_follower;
    return status->snapshot_failed && !may_pause ? "has not repeated its save" : NULL;
}

/* Returns how long members may wait before they try again. A leader with a wrong state withholds its snapshot until a
 * voter with a right one has taken over. */
static uint64_t longest_pause_ns(struct sim_stored_world *world)
{
    bool has_diverged_leader = false;
    bool has_right_voter = false;
    for (const struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        const struct dgraft_driver_status *status = &member->status;
        has_diverged_leader =
            has_diverged_leader || (status->core.role == DGRAFT_ROLE_LEADER && status->wrong_from != 0);
        has_right_voter = has_right_voter || status->healthy;
    }
    return has_diverged_leader && has_right_voter ? SIM_STORED_HANDOVER_MAX_NS
           : world->losses < 7                    ? REBUILD_FIRST_NS << world->losses
                                                  : SIM_STORED_REBUILD_MAX_NS;
}

static bool rests_after_save(const struct sim_stored_member *member)
{
    return member->status.snapshot_failed && member->world->now_ns < member->world->saves_from_ns + NS_PER_S;
}

/* L-ROOM. */
bool sim_stored_recovers(struct sim_stored_world *world)
{
    const uint64_t since_ns = world->now_ns;
    const uint64_t applied = world->applied;
    uint64_t limit_ns = 0;

    for (dgraft_node_id id = 1; id <= world->plan.members;) {
        const struct sim_stored_member *member = &world->members[id];
        const uint64_t pause_ns = longest_pause_ns(world);
        limit_ns = dgraft_max(limit_ns, pause_ns);
        start_members(world);
        const char *lack = find_lack(member, since_ns, applied);
        if (lack == NULL || world->is_unsaved || needs_operator(member)) {
            id++;
        } else if (world->now_ns - since_ns > SIM_STORED_SETTLE_NS + limit_ns && !rests_after_save(member)) {
            return sim_stored_fail(member, "L-ROOM", "%s, %llu s after it has got room: %s", lack,
                                   (unsigned long long)((world->now_ns - since_ns) / NS_PER_S),
                                   member->status.unhealthy_why);
        } else {
            world->calling = member->status.health != DGRAFT_HEALTH_STATE_LOST; /* a pause would use up the calls */
            if (!sim_stored_wait(world, SIM_STORED_POLL_NS)) {
                return false;
            }
        }
    }

    world->calling = true;
    return true;
}

/* Returns whether this member is stranded, or all the others that run. */
static bool lacks_majority(const struct sim_stored_world *world, const struct sim_stored_member *whole)
{
    const dgraft_node_set stranded = find_stranded(world);
    dgraft_node_set others = 0;
    for (const struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        others |= member != whole && member->process != NULL ? dgraft_node_set_of(member->id) : 0;
    }
    return dgraft_node_set_has(stranded, whole->id) || (stranded != 0 && stranded == others);
}

/* L-NEEDED: one member's state is full, and the member may stop storing. Then another one fills up, or dies. */
static bool commits_with_full_members(struct sim_stored_world *world)
{
    const dgraft_node_id first = (dgraft_node_id)sim_random_below(world->random, SIM_STORED_MEMBERS_MAX);
    struct sim_stored_member *full = &world->members[first + 1];
    struct sim_stored_member *other = &world->members[(first + 1) % SIM_STORED_MEMBERS_MAX + 1];
    const struct sim_stored_member *whole = &world->members[(first + 2) % SIM_STORED_MEMBERS_MAX + 1];
    if (find_stranded(world) != 0) {
        return true; /* the cluster has no member to spare */
    }

    sim_trace_line(&world->run->trace, full->id, "stored: has a full map");
    world->plan.has_map = true;
    full->map_bytes = 0;
    if (!sim_stored_wait(world, sim_stored_draw_ms(world, 300, 1500))) {
        return false;
    }
    if (full->status.core.durable + 10 < whole->status.core.commit) {
        sim_stored_note(full, SIM_COUNT_STORED_PAUSED);
    }
    if (sim_random_chance(world->random, SIM_PERCENT(50))) {
        sim_stored_crash(other, SIM_CRASH_PROCESS);
    }

    other->map_bytes = 0;
    const uint64_t since_ns = world->now_ns + NS_PER_S;
    while (world->done_ns[whole->id] < since_ns && !lacks_majority(world, whole) &&
           !sim_stored_distrusts(&whole->status)) {
        if (world->now_ns > since_ns + SIM_STORED_SETTLE_NS) {
            return sim_stored_fail(whole, "L-NEEDED", "does no command while member %u is full: %s", full->id,
                                   whole->status.unhealthy_why);
        }
        if (!sim_stored_wait(world, SIM_STORED_POLL_NS)) {
            return false;
        }
    }

    sim_stored_end_faults(world);
    return sim_stored_recovers(world);
}

/* A power failure brings back a mark whose removal was not synced. */
static bool syncs_marks_away(struct sim_stored_member *member)
{
    struct dgraft_fs *fs = &member->disk->fs;
    return fs->ops->sync_directory(fs, SIM_STORED_DIRECTORY) == 0 && !sim_stored_has_lost_mark(member);
}

/* I-ERASE: a database that the cluster has never seen takes the place of a state. The first starts with it meet a full
 * disk or a power failure. */
static bool keeps_foreign_data(struct sim_stored_world *world)
{
    struct sim_stored_member *member = &world->members[1];
    if (member->status.core.snapshot.size == 0 || world->errors > 0) {
        return true;
    }

    sim_stored_crash(member, SIM_CRASH_PROCESS);
    if (!syncs_marks_away(member)) {
        return sim_stored_recovers(world);
    }

    member->versions[0] = (struct sim_stored_state){.damage = SIM_STORED_FOREIGN};
    member->newest = 0;
    member->disk_bytes = sim_stored_measure(member) + sim_random_below(world->random, 10000);
    sim_stored_start(member);
    sim_stored_crash(member, SIM_CRASH_POWER);
    sim_stored_end_faults(world);
    member->disk->crash_in = sim_random_between(world->random, 1, 40);
    sim_stored_start(member);
    sim_stored_crash(member, SIM_CRASH_POWER);
    sim_stored_end_faults(world);
    return sim_stored_recovers(world) &&
           (sim_stored_has_copy(member) || sim_stored_fail(member, "I-ERASE", "has no backup of the foreign data"));
}

/* I-ERASE: the state is that of the snapshot, and has no bookmark, as after a restore. A power failure may undo the
 * bookmark that the first start gives it. */
static bool keeps_restored_state(struct sim_stored_world *world)
{
    struct sim_stored_member *member = &world->members[1];
    struct sim_stored_state restored = {.damage = SIM_STORED_WHOLE};
    uint64_t size = 0;
    if (member->status.core.snapshot.size == 0 || world->errors > 0 || world->plan.rotting == member->id ||
        !world->plan.has_clear) {
        return true;
    }

    sim_stored_crash(member, SIM_CRASH_PROCESS);
    if (!syncs_marks_away(member)) {
        return sim_stored_recovers(world);
    }

    const uint8_t *bytes = dgraft_sim_disk_peek(member->disk, sim_stored_snapshot_before(member, NULL), &size);
    memcpy(&restored.data, bytes + size - sizeof restored.data, sizeof restored.data);
    member->versions[0] = restored;
    member->newest = 0;
    for (int starts = 0; starts < 2 && restored.data.count > 0; starts++) {
        sim_stored_start(member);
        sim_stored_note(member, SIM_COUNT_STORED_RESTORED);
        if (member->process != NULL && member->process->replacements > 0) {
            return sim_stored_fail(member, "I-ERASE", "replaces it, although it equals the snapshot");
        }
        sim_stored_crash(member, SIM_CRASH_POWER);
    }
    return sim_stored_recovers(world);
}

/* I-ERASE: the marks of a member that has recovered make no start replace its state. */
static bool keeps_states(struct sim_stored_world *world)
{
    if (!sim_stored_wait(world, NS_PER_S) || !sim_stored_recovers(world)) {
        return false;
    }
    if (world->is_unsaved) {
        return true;
    }
    for (struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        member->doubted = member->process->state.misloaded_in != 0 || sim_stored_is_lost(member);
        sim_stored_crash(member, SIM_CRASH_PROCESS);
    }
    return sim_stored_recovers(world) && keeps_restored_state(world) && keeps_foreign_data(world);
}

/* I-ERASE: the state of an only member is the last copy of the entries that its log has lost. */
static bool keeps_last_copy(struct sim_stored_world *world)
{
    struct sim_stored_member *member = &world->members[1];
    world->may_refuse = true;
    if (sim_stored_damage_log(member)) {
        sim_stored_lose_state(member);
    }
    if (!sim_stored_wait(world, sim_stored_draw_ms(world, 0, 2000))) {
        return false;
    }
    sim_stored_crash(member, SIM_CRASH_PROCESS);
    sim_stored_start(member);
    return sim_stored_wait(world, NS_PER_S);
}

/* While one member is down, the others load wrongly, and have to save that. So their snapshots are withheld. */
static bool spread_error(struct sim_stored_world *world)
{
    struct sim_stored_member *away = world->last;
    const uint32_t wrong_loads = world->plan.wrong_loads;
    if (!sim_stored_wait(world, sim_stored_draw_ms(world, 1000, 2000))) {
        return false;
    }

    away->stays_down = true;
    sim_stored_crash(away, SIM_CRASH_PROCESS);
    world->plan.wrong_loads = 1000000;
    for (struct sim_stored_member *member = &world->members[1]; member < away; member++) {
        if (sim_stored_is_open(member)) {
            sim_stored_lose_state(member);
        }
    }

    const bool holds = sim_stored_wait(world, sim_stored_draw_ms(world, 3000, 5000));
    world->plan.wrong_loads = wrong_loads;
    away->stays_down = false;
    sim_stored_later(world, 0, SIM_STORED_START, away->id);
    return holds;
}

static bool survives(struct sim_stored_world *world)
{
    if (world->plan.has_is_empty && sim_random_chance(world->random, SIM_PERCENT(20))) {
        world->members[1].versions[0].damage = SIM_STORED_FOREIGN;
    }

    world->members[1].versions[0].data.earlier = world->plan.has_earlier_data;
    world->faulty = world->calling = true;
    for (struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        sim_stored_later(world, 0, SIM_STORED_START, member->id);
    }

    sim_stored_later(world, 0, SIM_STORED_CALL, 0);
    if (world->plan.members > 1 && world->plan.has_digest && world->plan.snapshot_every <= SPREADS_SAVING_EVERY &&
        !spread_error(world)) {
        return false;
    }

    sim_stored_later(world, sim_stored_draw_ms(world, 1, 2000), SIM_STORED_FAULT, 0);
    if (!sim_stored_wait(world, sim_stored_draw_ms(world, 4000, 16000))) {
        return false;
    }

    sim_stored_end_faults(world);
    return sim_stored_recovers(world) && sim_stored_try_loop(world) &&
           (sim_random_chance(world->random, SIM_PERCENT(50)) ? keeps_states(world)
            : world->plan.members == 1                        ? keeps_last_copy(world)
                                                              : commits_with_full_members(world)) &&
           sim_stored_try_trust(world);
}

bool sim_stored_run(struct sim_run *run, enum sim_act act, void (*draw)(struct sim_stored_plan *, struct sim_random *),
                    bool (*play)(struct sim_stored_world *))
{
    if (!sim_does(run, act)) {
        return true;
    }

    struct sim_stored_world *world = calloc(1, sizeof *world);
    if (world == NULL) {
        return sim_check_fail(&run->check, "out of memory");
    }

    world->run = run;
    world->random = &run->act_random[act];
    world->now_ns = run->trace.now_ns = BEGIN_NS;
    sim_stored_draw_loops(world);
    draw(&world->plan, world->random);
    sim_trace_line(&run->trace, 0, "stored: begins with %u members; digest %d, roll_back %d, clear %d",
                   world->plan.members, world->plan.has_digest, world->plan.has_roll_back, world->plan.has_clear);
    const bool holds = sim_stored_world_open(world) && play(world);
    sim_stored_world_close(world);
    run->now_ns += world->now_ns - BEGIN_NS;
    free(world);
    return holds;
}

bool sim_stored(struct sim_run *run)
{
    return sim_stored_run(run, SIM_ACT_STORED, draw_plan, survives);
}

/* The trials of the rules I-TRUST and L-SENT, which end the act "stored" (sim_stored.h). */
#include "sim_stored.h"
#include "wire/posix/min_max.h"

/* Idle members have compared their states by then. */
#define JUDGED_NS (4 * NS_PER_S)

/* A member that saves this often has to save a wrong state within the trial. */
#define SAVES_SOON_EVERY 25u

#define SHARED_ERROR_RESTARTS 4u
#define SHARED_ERROR_LOSS     300000u /* datagrams per million */

static bool has_judged(struct sim_stored_world *world, const struct sim_stored_member *rebuilt)
{
    const bool has_diverged = rebuilt->process->state.data.error != 0;
    for (const struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        if ((member->status.comparison.states.members != 0) != has_diverged ||
            (member->status.wrong_from != 0) != (has_diverged && member == rebuilt)) {
            return sim_stored_fail(member, "I-TRUST", "has not judged the %s state of member %u",
                                   has_diverged ? "wrong" : "right", rebuilt->id);
        }
    }
    return true;
}

/* A member is outvoted, and reports its state as lost when the commands have ended. The rebuild may repeat the
 * error. */
static bool judges_rebuilt_state(struct sim_stored_world *world)
{
    if (!world->plan.has_clear) {
        return true;
    }

    struct sim_stored_member *member = &world->members[sim_random_between(world->random, 1, world->plan.members)];
    member->wrong_place = world->applied + 1;
    if (!sim_stored_recovers(world)) {
        return false;
    }

    world->calling = false;
    const uint64_t pause_ns = dgraft_sub_or_zero(world->digests_from_ns, world->now_ns);
    if (!sim_stored_wait(world, pause_ns + JUDGED_NS) || !has_judged(world, member)) {
        return false;
    }
    if (!sim_random_chance(world->random, SIM_PERCENT(50))) {
        member->wrong_place = 0;
    }

    sim_stored_note(member, SIM_COUNT_STORED_OUTVOTED_REBUILDS);
    sim_stored_lose_state(member);
    const uint64_t until_ns = world->now_ns + SIM_STORED_SETTLE_NS + SIM_STORED_REBUILD_MAX_NS;
    do {
        if (!sim_stored_wait(world, SIM_STORED_POLL_NS)) {
            return false;
        }
    } while (sim_stored_is_lost(member) && world->now_ns < until_ns);
    if (member->process->state.data.error != 0 && member->status.wrong_from == 0) {
        return sim_stored_fail(member, "I-TRUST", "trusts a state that a rebuild has made wrong again");
    }
    return sim_stored_wait(world, JUDGED_NS) && has_judged(world, member);
}

/* Two members have the same bug in `load`. They are rebuilt and restarted while many datagrams are lost. */
static bool keeps_right_member(struct sim_stored_world *world)
{
    struct sim_stored_member *right = world->last;
    const uint64_t error = ++world->errors;
    const uint64_t installed = right->status.snapshots.installed;

    for (struct sim_stored_member *member = &world->members[1]; member < right; member++) {
        if (member->status.core.snapshot.size == 0) {
            return true;
        }
        member->load_error = error;
        sim_stored_lose_state(member);
    }

    sim_stored_note(right, SIM_COUNT_STORED_SHARED_ERRORS);
    world->network.rates.lost = SHARED_ERROR_LOSS;
    for (uint32_t i = 0; i < SHARED_ERROR_RESTARTS; i++) {
        if (!sim_stored_wait(world, sim_stored_draw_ms(world, 500, 2500))) {
            return false;
        }
        if (right->status.wrong_from != 0 && right->status.snapshots.installed == installed) {
            return sim_stored_fail(right, "I-TRUST", "is outvoted by members that know their state to be wrong");
        }
        struct sim_stored_member *member = &world->members[sim_random_between(world->random, 1, right->id - 1)];
        sim_stored_crash(member, SIM_CRASH_PROCESS);
        sim_stored_start(member);
    }
    return true;
}

/* L-SENT: one member is down, one is wrong and has to save that, and the third is right but does not lead, because its
 * state has no room. When the first is back, the third gets room. */
static bool serves_member_behind(struct sim_stored_world *world)
{
    struct sim_stored_member *wrong = &world->members[1];
    struct sim_stored_member *full = &world->members[2];
    struct sim_stored_member *behind = world->last;
    if (wrong->status.core.snapshot.size == 0) {
        return true;
    }

    behind->stays_down = true;
    sim_stored_crash(behind, SIM_CRASH_PROCESS);
    wrong->load_error = ++world->errors;
    sim_stored_lose_state(wrong);
    world->plan.has_map = true;
    full->map_bytes = 0;
    sim_trace_line(&world->run->trace, behind->id, "stored: falls behind");
    for (uint64_t seconds = sim_random_between(world->random, 5, 10); seconds > 0; seconds--) {
        if (!sim_stored_wait(world, NS_PER_S)) {
            return false;
        }
        if (full->status.core.role == DGRAFT_ROLE_LEADER) {
            sim_stored_crash(full, SIM_CRASH_PROCESS);
            sim_stored_start(full);
        }
    }

    behind->stays_down = false;
    sim_stored_start(behind);
    if (!sim_stored_wait(world, sim_stored_draw_ms(world, 0, 8000))) {
        return false;
    }

    full->map_bytes = UINT64_MAX;
    const uint64_t since_ns = world->now_ns;
    const uint64_t limit_ns =
        SIM_STORED_SETTLE_NS + SIM_STORED_HANDOVER_MAX_NS + (sim_stored_is_lost(wrong) ? SIM_STORED_REBUILD_MAX_NS : 0);
    while (world->done_ns[behind->id] <= since_ns) {
        if (world->now_ns - since_ns > limit_ns) {
            return sim_stored_fail(behind, "L-SENT", "does no command: %s", behind->status.unhealthy_why);
        }
        if (!sim_stored_wait(world, SIM_STORED_POLL_NS)) {
            return false;
        }
    }
    return true;
}

bool sim_stored_try_trust(struct sim_stored_world *world)
{
    if (world->plan.members == 1 || !world->plan.has_digest || world->errors > 0) {
        return true;
    }
    if (world->plan.snapshot_every <= SAVES_SOON_EVERY && sim_random_chance(world->random, SIM_PERCENT(50))) {
        return serves_member_behind(world);
    }
    return sim_random_chance(world->random, SIM_PERCENT(50)) ? judges_rebuilt_state(world) : keeps_right_member(world);
}

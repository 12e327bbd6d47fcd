/* The faults of the act "stored" that come from outside a member's functions (sim_stored.h). */
#include "sim_stored.h"
#include "storage/names/file_names.h"

#include <dgraft/inspect.h>

/* The command that is to be damaged. */
struct victim {
    dgraft_index after;
    dgraft_index index; /* 0: none was found */
    char path[SIM_DISK_PATH_BYTES];
    uint64_t offset;
};

/* The last record of an index is the one in force. */
static void find_victim(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                        enum dgraft_refusal refusal)
{
    struct victim *victim = context;
    if (refusal != DGRAFT_ACCEPT || record->entry.index <= victim->after ||
        (victim->index != 0 && record->entry.index > victim->index)) {
        return;
    }
    victim->index = record->entry.kind == DGRAFT_ENTRY_COMMAND ? record->entry.index : 0;
    victim->offset = offset + DGRAFT_RECORD_HEADER_BYTES;
    (void)snprintf(victim->path, sizeof victim->path, "%s", path);
}

bool sim_stored_log_is_damaged(struct sim_stored_member *member)
{
    struct dgraft_inspect_summary summary;
    struct dgraft_why why;
    return member->damaged != 0 &&
           dgraft_inspect(&member->disk->fs, SIM_STORED_DIRECTORY, &(struct dgraft_inspect_visitor){.context = NULL},
                          &summary, &why) == DGRAFT_OK &&
           (summary.refused || summary.missing_count > 0);
}

bool sim_stored_damage_log(struct sim_stored_member *member)
{
    struct victim victim = {.after = member->status.core.snapshot.position.index};
    struct dgraft_inspect_summary summary;
    struct dgraft_why why;
    if (!sim_stored_is_open(member) || member->host.process.is_working || member == member->world->busy ||
        sim_stored_log_is_damaged(member) || sim_stored_is_lost(member) ||
        dgraft_inspect(&member->disk->fs, SIM_STORED_DIRECTORY,
                       &(struct dgraft_inspect_visitor){.context = &victim, .record = find_victim}, &summary,
                       &why) != DGRAFT_OK ||
        victim.index == 0 || victim.index > summary.commit || victim.index > summary.floor.index) {
        return false;
    }

    sim_stored_note(member, SIM_COUNT_STORED_LOG_DAMAGED);
    dgraft_sim_disk_rot(member->disk, victim.path, victim.offset, 0);
    member->damaged = victim.index;
    return true;
}

/* Without rebuilt.mark, a start cannot know a state from before the last rebuild. */
static void damage_marks(struct sim_stored_member *member)
{
    const bool is_rebuilt = sim_random_chance(member->world->random, SIM_PERCENT(30));
    const char *path =
        is_rebuilt ? SIM_STORED_DIRECTORY "/" DGRAFT_REBUILT_FILE : SIM_STORED_DIRECTORY "/" DGRAFT_SUSPECT_FILE;
    uint64_t size = 0;
    if (dgraft_sim_disk_peek(member->disk, path, &size) == NULL || size == 0) {
        return;
    }

    sim_stored_note(member, SIM_COUNT_STORED_MARK_DAMAGED);
    dgraft_sim_disk_rot(member->disk, path, sim_random_below(member->world->random, size), 1);
    member->unloaded[0] = '\0'; /* the mark may have named any snapshot */
    for (struct sim_stored_state *state = member->versions; is_rebuilt && state <= &member->versions[member->newest];
         state++) {
        if (state->damage == SIM_STORED_MARKED) {
            state->damage = SIM_STORED_UNMARKED;
        }
        state->misloaded_in = 0;
    }
}

static void limit_room(struct sim_stored_member *member, uint64_t kind)
{
    struct sim_stored_world *world = member->world;
    const uint64_t most = sim_random_chance(world->random, SIM_PERCENT(50)) ? 2000 : 30000;
    if (kind == 0 && world->plan.has_map) {
        member->map_bytes = sim_stored_state_bytes(world, &member->versions[member->newest]) + most / 100;
    } else {
        member->disk_bytes = sim_stored_measure(member) + sim_random_below(world->random, most);
        (void)sim_stored_measure(member);
    }
    sim_trace_line(&world->run->trace, member->id, "stored: has %lld free bytes, and a map of %lld",
                   (long long)member->disk->free_bytes, (long long)member->map_bytes);
}

static void give_room(struct sim_stored_member *member)
{
    member->disk_bytes = sim_stored_whole_disk(member->world);
    member->map_bytes = UINT64_MAX;
    (void)sim_stored_measure(member);
    sim_trace_line(&member->world->run->trace, member->id, "stored: has room");
}

static void change_room(struct sim_stored_member *chosen)
{
    struct sim_stored_world *world = chosen->world;
    const uint64_t kind = sim_random_below(world->random, 2 + world->plan.relief);
    const bool is_for_all = sim_random_chance(world->random, kind < 2 ? SIM_PERCENT(25) : SIM_PERCENT(60));
    for (struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        if ((is_for_all || member == chosen) && kind < 2) {
            limit_room(member, kind);
        } else if (is_for_all || member == chosen) {
            give_room(member);
        }
    }
}

static void crash_some(struct sim_stored_member *chosen)
{
    struct sim_stored_world *world = chosen->world;
    const bool is_for_all = sim_random_chance(world->random, SIM_PERCENT(15));
    const enum sim_crash how = sim_random_chance(world->random, SIM_PERCENT(60)) ? SIM_CRASH_POWER : SIM_CRASH_PROCESS;
    for (struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        if (is_for_all || member == chosen) {
            sim_stored_crash(member, how);
        }
    }
    if (chosen->process == NULL && sim_random_chance(world->random, SIM_PERCENT(30))) {
        damage_marks(chosen);
    }
}

/* The same disk then damages the state, or loses power and comes back nearly full. */
static void fail_disk(struct sim_stored_member *member)
{
    if (!sim_stored_damage_log(member)) {
        return;
    }
    if (sim_random_chance(member->world->random, SIM_PERCENT(50))) {
        sim_stored_lose_state(member);
    } else {
        sim_stored_crash(member, SIM_CRASH_POWER);
        limit_room(member, 0);
    }
}

void sim_stored_cause_fault(struct sim_stored_world *world)
{
    if (!world->faulty) {
        return;
    }

    struct sim_stored_member *member = &world->members[sim_random_between(world->random, 1, world->plan.members)];
    const uint64_t kind = sim_random_below(world->random, 20);
    const bool runs = member->host.process.driver != NULL && !sim_stored_is_dead(member);
    if (world->plan.rotting != 0) {
        sim_stored_damage_snapshot(&world->members[world->plan.rotting]);
    }
    if (kind < 8) {
        change_room(member);
    } else if (kind < 11) {
        crash_some(member);
    } else if (kind < 13 && runs) {
        member->disk->crash_in = sim_random_between(world->random, 1, 30);
    } else if (kind < 15 && runs && sim_stored_is_open(member) && world->plan.losses != 0) {
        member->disk->crash_in =
            sim_random_chance(world->random, SIM_PERCENT(50)) ? sim_random_between(world->random, 1, 30) : 0;
        sim_stored_lose_state(member);
    } else if (kind == 15 && world->plan.rotting != 0) {
        fail_disk(&world->members[world->plan.rotting]);
    } else if (kind == 16 && runs) {
        const enum dgraft_status status = dgraft_driver_snapshot(member->host.process.driver);
        (void)status;
        sim_host_plan_turn(&member->host, world->now_ns);
    } else if (kind == 17 && world->plan.members > 1) {
        dgraft_sim_network_part(&world->network, world->plan.members);
    } else {
        dgraft_sim_network_heal(&world->network);
    }
    sim_stored_later(world, sim_random_between(world->random, 1, 2 * world->plan.fault_every_ns), SIM_STORED_FAULT, 0);
}

void sim_stored_end_faults(struct sim_stored_world *world)
{
    struct sim_network_rates *rates = &world->network.rates;
    *rates = (struct sim_network_rates){.delay_min_ns = rates->delay_min_ns, .delay_max_ns = rates->delay_max_ns};
    dgraft_sim_network_heal(&world->network);
    world->faulty = false;
    sim_trace_line(&world->run->trace, 0, "stored: the faults end");
    for (struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        member->disk->crash_in = 0;
        give_room(member);
    }
}

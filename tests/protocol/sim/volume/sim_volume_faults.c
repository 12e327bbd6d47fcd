/* Mixes the faults that hinder snapshots, ends them, and checks that all members recover (sim_volume.h). */
#include "node/driver/private/driver_backup.h"
#include "sim_volume.h"
#include "storage/names/file_names.h"
#include "wire/posix/min_max.h"

#define STRIKES       8u
#define REMOVAL_STEPS 4u

enum volume_fault {
    FAULT_FAILED_SAVES,
    FAULT_DEFERRED_SAVES,
    FAULT_FOREIGN_FILES,
    FAULT_ABANDONED_BACKUP,
    FAULT_CRASH_IN_DRAFT,
    FAULT_NO_COMMITS,
    FAULT_GROWTH,
    FAULT_TOTAL
};

#define REFUSALS (1u << FAULT_FAILED_SAVES | 1u << FAULT_DEFERRED_SAVES)

/* Returns all members, or some, or none. */
static dgraft_node_set draw_members(const struct sim_volume_trial *trial)
{
    if (sim_random_chance(trial->random, SIM_PERCENT(40))) {
        return trial->members;
    }
    return trial->members & sim_random_next(trial->random);
}

static void set_foreign_bytes(struct sim_node *node, uint64_t bytes)
{
    sim_trace_line(&node->run->trace, node->id, "has foreign files of %llu bytes", (unsigned long long)bytes);
    node->disk->foreign_bytes = bytes;
}

static void add_foreign_files(struct sim_volume_trial *trial)
{
    for (dgraft_node_set left = draw_members(trial); left != 0; left &= left - 1) {
        struct sim_node *node = sim_volume_first(trial, left);
        const uint64_t unused_bytes = dgraft_sub_or_zero(trial->volume_bytes, dgraft_sim_disk_taken_bytes(node->disk));
        set_foreign_bytes(node, unused_bytes * sim_random_between(trial->random, 5, 10) / 10);
        trial->crowded |= dgraft_node_set_of(node->id);
    }
}

/* The log gets time to take the space that each step frees. */
static bool remove_foreign_files(struct sim_volume_trial *trial)
{
    for (uint64_t steps = REMOVAL_STEPS; steps > 0; steps--) {
        bool has_removed = false;
        for (dgraft_node_set left = trial->members; left != 0; left &= left - 1) {
            struct sim_node *node = sim_volume_first(trial, left);
            if (node->disk->foreign_bytes != 0) {
                set_foreign_bytes(node, node->disk->foreign_bytes / steps * (steps - 1));
                has_removed = true;
            }
        }
        if (has_removed && !sim_volume_load_for(trial, sim_random_between(trial->random, 100, 1200) * NS_PER_MS)) {
            return false;
        }
    }
    return true;
}

static void abandon_backup(struct sim_volume_trial *trial, struct sim_node *node)
{
    struct dgraft_why why;
    const enum backup_method method =
        sim_random_chance(trial->random, SIM_PERCENT(75)) ? BACKUP_FROM_DISK : BACKUP_FROM_MEMORY;
    if (node->driver != NULL &&
        dgraft_driver_backup_begin(node->driver, sim_random_next(trial->random), method, &why) == DGRAFT_OK) {
        sim_trace_line(&trial->run->trace, node->id, "begins a backup that nobody reads");
        sim_node_plan_turn(node, trial->run->now_ns);
        trial->crowded |= dgraft_node_set_of(node->id);
    }
}

static bool has_draft(const struct sim_node *node)
{
    const uint64_t half_bytes = node->run->plan.snapshots.filler_least_bytes / 2;
    uint64_t size = 0;
    return (dgraft_sim_disk_peek(node->disk, "data/" DGRAFT_SNAPSHOT_DRAFT, &size) != NULL && size > half_bytes) ||
           (dgraft_sim_disk_peek(node->disk, "data/" DGRAFT_SNAPSHOT_PART_FILE, &size) != NULL && size > half_bytes);
}

/* If the node begins no draft soon, it crashes without one. */
static bool crash_in_draft(struct sim_volume_trial *trial, struct sim_node *node)
{
    for (const uint64_t until_ns = trial->run->now_ns + NS_PER_S; !has_draft(node) && trial->run->now_ns < until_ns;) {
        if (!sim_volume_load_for(trial, SIM_VOLUME_STEP_NS)) {
            return false;
        }
    }
    sim_node_crash(node, sim_random_chance(trial->random, SIM_PERCENT(50)) ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
    return true;
}

/* Cuts the leader off, and offers it half a volume of commands that it cannot commit. */
static bool prevent_commits(struct sim_volume_trial *trial)
{
    struct sim_run *run = trial->run;
    struct sim_node *leader = sim_volume_leader(trial);
    if (leader == NULL) {
        return true;
    }

    sim_trace_line(&run->trace, leader->id, "is cut off");
    dgraft_sim_network_isolate(&run->network, run->plan.nodes, leader->id);
    const uint32_t bytes = 3 * trial->command_bytes;
    for (uint64_t offered = 0; offered < trial->volume_bytes / 2; offered += bytes) {
        (void)sim_propose(run, leader, bytes);
    }

    const bool is_good = sim_volume_load_for(trial, sim_random_between(trial->random, 1, 3) * run->election_timeout_ns);
    dgraft_sim_network_heal(&run->network);
    return is_good;
}

static bool strike(struct sim_volume_trial *trial, enum volume_fault fault, uint64_t state_max_percent)
{
    struct sim_snapshot_plan *plan = &trial->run->plan.snapshots;
    struct sim_node *node = sim_stage_pick(trial->run, SIM_ACT_VOLUME, trial->members);
    switch (fault) {
    case FAULT_FAILED_SAVES:
        plan->failing = draw_members(trial);
        break;
    case FAULT_DEFERRED_SAVES:
        plan->deferring = draw_members(trial);
        break;
    case FAULT_FOREIGN_FILES:
        add_foreign_files(trial);
        break;
    case FAULT_ABANDONED_BACKUP:
        abandon_backup(trial, node);
        break;
    case FAULT_CRASH_IN_DRAFT:
        return crash_in_draft(trial, node);
    case FAULT_NO_COMMITS:
        return prevent_commits(trial);
    case FAULT_GROWTH:
    case FAULT_TOTAL:
        sim_volume_grow_state(trial, state_max_percent);
        break;
    }
    return true;
}

bool sim_volume_mix_faults(struct sim_volume_trial *trial)
{
    struct sim_run *run = trial->run;
    if (sim_volume_begin_scene(trial) == NULL) {
        return false;
    }
    trial->term = 0;
    trial->large = sim_random_chance(trial->random, SIM_PERCENT(50)) ? 100000 : 0;
    sim_volume_slow_down(trial, 100 * NS_PER_MS);

    /* A seed has about half of the kinds, because one fault may hide another. While a program refuses to save, its state
     * may only grow as far as the manual's table allows. */
    const uint64_t kinds = sim_random_between(trial->random, 1, (1u << FAULT_TOTAL) - 1);
    const uint64_t state_max_percent = (kinds & REFUSALS) != 0 ? 25 : 40;
    for (uint32_t strikes = 0; strikes < STRIKES;) {
        const enum volume_fault fault = (enum volume_fault)sim_random_below(trial->random, FAULT_TOTAL);
        if ((kinds >> fault & 1u) == 0) {
            continue;
        }
        if (!strike(trial, fault, state_max_percent) ||
            !sim_volume_load_for(trial, sim_random_below(trial->random, 600 * NS_PER_MS))) {
            return false;
        }
        strikes++;
    }

    sim_trace_line(&run->trace, 0, "the faults end");
    run->plan.snapshots.failing = run->plan.snapshots.deferring = 0;
    if (!remove_foreign_files(trial)) {
        return false;
    }
    sim_volume_slow_down(trial, 5 * NS_PER_MS);
    run->counts.of[SIM_COUNT_VOLUME_RECOVERED]++;
    return sim_volume_apply(trial, trial->volume_bytes);
}

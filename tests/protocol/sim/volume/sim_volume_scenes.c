/* The staged scenes of the act "volume" (sim_volume.h). */
#include "sim_volume.h"

#define JOB_MAX_NS   (150 * NS_PER_MS)
#define SERVE_MAX_NS (10 * NS_PER_S)
#define STALL_MAX_NS (250 * NS_PER_MS) /* the other followers may be making their own snapshots */
#define QUICK_TIMES  4u  /* the full load; a state of two fifths of the volume leaves the log little room */
#define PAUSE_STEPS  7u  /* between the steps of a lighter load */
#define MADE_MAX     20u /* by the leader, before a transfer has begun and after it */
#define INSTALLS_MAX 2u  /* the leader may have begun its next snapshot when the first transfer begins */

/* Goes on until every member has a snapshot of entries that are not committed yet. */
static bool await_snapshots(struct sim_volume_trial *trial)
{
    const dgraft_index before = trial->run->check.committed_last;
    const uint64_t begun_bytes = trial->committed_bytes;
    for (dgraft_node_set left = trial->members; left != 0; left &= left - 1) {
        while (sim_volume_seen(sim_volume_first(trial, left))->snapshot.position.index <= before) {
            if (!sim_volume_await_member(trial, begun_bytes, "L-BOUND: a member gets no new snapshot")) {
                return false;
            }
        }
    }
    return true;
}

bool sim_volume_outrun_snapshots(struct sim_volume_trial *trial)
{
    sim_volume_slow_down(trial, JOB_MAX_NS);
    return sim_volume_begin_scene(trial) != NULL && sim_volume_apply(trial, trial->volume_bytes);
}

/* A small state leaves the log much room. It becomes as large as it may, and is saved slowly while the log is short. */
bool sim_volume_jump(struct sim_volume_trial *trial)
{
    sim_volume_slow_down(trial, JOB_MAX_NS);
    struct sim_node *leader = sim_volume_begin_scene(trial);
    if (leader == NULL || !sim_volume_apply(trial, trial->command_bytes)) {
        return false;
    }

    sim_volume_grow_state(trial, 40);
    if (dgraft_driver_snapshot(leader->driver) == DGRAFT_OK) {
        sim_node_plan_turn(leader, trial->run->now_ns);
    }
    return await_snapshots(trial);
}

static bool serve_each_writer(struct sim_volume_trial *trial)
{
    for (const struct sim_writer *writer = trial->writers; writer < trial->writers + SIM_VOLUME_WRITERS; writer++) {
        do {
            if (!sim_volume_step(trial, "L-FAIR: a writer is never served")) {
                return false;
            }
        } while (writer->waits);
    }
    return true;
}

/* The commands are so large that each snapshot makes room for only a few. Small ones come first: a follower sends no
 * command until it has applied the entry that opens its session, and the large ones may leave it behind. */
bool sim_volume_compete(struct sim_volume_trial *trial)
{
    sim_volume_slow_down(trial, 20 * NS_PER_MS);
    trial->large = 0;
    if (sim_volume_begin_scene(trial) == NULL || !serve_each_writer(trial)) {
        return false;
    }

    trial->large = 1000000;
    trial->checks_fairness = true;
    if (!sim_volume_apply(trial, 2 * trial->volume_bytes)) {
        return false;
    }

    /* A long wait is only a miss if it ends. */
    return (trial->run->targets.missed & SIM_TARGET_BIT(SIM_TARGET_FAIR)) == 0 || serve_each_writer(trial);
}

/* A member with a wrong state keeps its last snapshot, but must not stop at its bound for that. */
static bool quarantine_member(struct sim_volume_trial *trial, struct sim_node *node)
{
    sim_trace_line(&trial->run->trace, node->id, "loads a wrong state");
    trial->run->check.flawed = true;
    trial->crowded |= dgraft_node_set_of(node->id); /* by the snapshot that it sets aside */
    node->flaw = SIM_FLAW_LOAD;
    sim_stage_restart(node);
    return sim_volume_apply(trial, trial->volume_bytes);
}

static bool has_caught_up(const struct sim_node *leader, const struct sim_node *node)
{
    const struct dgraft_core_status core = sim_stage_status(leader).core;
    return dgraft_membership_store(&core.membership, node->id) == node->check->ghosts[node->id].store &&
           core.membership.promote == 0 && core.membership.outgoing == 0 &&
           sim_stage_status(node).core.last.index >= core.commit;
}

static uint64_t load_bytes_per_s(const struct sim_volume_trial *trial)
{
    return NS_PER_S / SIM_VOLUME_STEP_NS * SIM_VOLUME_WRITERS * trial->command_bytes;
}

/* Gives a follower an empty volume of the same size, behind a link that carries a part of the load. */
static bool replace_disk(struct sim_volume_trial *trial, struct sim_node *node)
{
    struct sim_run *run = trial->run;
    sim_node_crash(node, SIM_CRASH_POWER);
    if (sim_check_broken(&run->check) || !sim_node_replace_disk(node, SIM_DISK_REPLACES)) {
        return false;
    }
    node->disk->rates = (struct sim_disk_rates){.block_bytes = run->plan.disk.block_bytes};
    sim_volume_limit(node, trial->volume_bytes);
    trial->crowded &= ~dgraft_node_set_of(node->id);

    run->network.link =
        (struct sim_link){.bytes_per_s = load_bytes_per_s(trial) / sim_random_between(trial->random, 4, 9),
                          .queue_bytes = 16384,
                          .only_to = node->id};
    sim_trace_line(&run->trace, node->id, "is replaced, behind a link of %llu bytes a second",
                   (unsigned long long)run->network.link.bytes_per_s);
    sim_node_open(node);
    return true;
}

/* While the member is too slow for the load, the others go on without it. */
static bool leave_behind(struct sim_volume_trial *trial, const struct sim_node *node)
{
    struct sim_run *run = trial->run;
    const uint64_t goal_bytes = trial->committed_bytes + 2 * trial->volume_bytes;
    uint64_t committed_at_ns = run->now_ns;
    while (trial->committed_bytes < goal_bytes) {
        const dgraft_index before = trial->counted;
        if (!sim_volume_step(trial, "L-MINORITY: the others do not go on without a slow member")) {
            return false;
        }

        if (trial->counted != before) {
            committed_at_ns = run->now_ns;
        } else if (run->now_ns - committed_at_ns > STALL_MAX_NS) {
            return sim_check_fail(&run->check, "L-MINORITY: writes wait while node %u is slow", node->id);
        }
    }
    return true;
}

/* Snapshots are quick here: the sooner the next one is ready, the harder it is for the member. */
bool sim_volume_replace_member(struct sim_volume_trial *trial)
{
    struct sim_run *run = trial->run;
    if (dgraft_node_set_count(trial->voters) < 3) {
        return true;
    }
    struct sim_node *leader = sim_volume_begin_scene(trial);
    if (leader == NULL) {
        return false;
    }

    struct sim_node *node = sim_stage_pick(run, SIM_ACT_VOLUME, trial->voters & ~dgraft_node_set_of(leader->id));
    const bool fits_three_times = run->plan.snapshots.filler_least_bytes < trial->volume_bytes / 4;
    if (fits_three_times && !quarantine_member(trial, node)) {
        return false;
    }
    if (!replace_disk(trial, node) || !leave_behind(trial, node)) {
        return false;
    }

    run->network.link.bytes_per_s = QUICK_TIMES * load_bytes_per_s(trial);
    const uint64_t made = sim_stage_status(leader).snapshots.made;
    const uint64_t installed = sim_stage_status(node).snapshots.installed;
    while (!has_caught_up(leader, node)) {
        if (sim_stage_status(leader).snapshots.made > made + MADE_MAX) {
            return sim_check_fail(&run->check, "L-CATCH-UP: the leader's snapshots do not wait for node %u", node->id);
        }
        if (!sim_volume_step(trial, "L-CATCH-UP: a replaced member does not catch up under load") ||
            !sim_go_on(run, run->now_ns + PAUSE_STEPS * SIM_VOLUME_STEP_NS)) {
            return false;
        }
        if (sim_stage_status(node).snapshots.installed > installed + INSTALLS_MAX) {
            return sim_check_fail(&run->check, "L-CATCH-UP: node %u installs one snapshot after the other", node->id);
        }
    }

    run->network.link = (struct sim_link){.bytes_per_s = 0};
    run->counts.of[SIM_COUNT_VOLUME_REPLACED]++;
    return true;
}

/* Goes on under load until nothing is committed for a second. */
static bool fill_logs(struct sim_volume_trial *trial)
{
    dgraft_index before;
    do {
        before = trial->counted;
        if (!sim_volume_load_for(trial, NS_PER_S)) {
            return false;
        }
    } while (trial->counted != before);

    for (dgraft_node_set left = trial->members; left != 0; left &= left - 1) {
        if (sim_stage_status(sim_volume_first(trial, left)).snapshot_hindrance != NULL) {
            return true;
        }
    }
    return sim_check_fail(&trial->run->check, "L-SERVE: writes wait, and no member says why");
}

/* Returns whether a majority of the voters has the longest log. */
static bool is_majority_up_to_date(const struct sim_volume_trial *trial)
{
    dgraft_index longest = 0;
    uint32_t count = 0;
    for (dgraft_node_set left = trial->voters; left != 0; left &= left - 1) {
        const dgraft_index last = sim_volume_seen(sim_volume_first(trial, left))->last.index;
        if (last > longest) {
            longest = last;
            count = 0;
        }
        count += last == longest;
    }
    return 2 * count > dgraft_node_set_count(trial->voters);
}

static bool await_read(struct sim_volume_trial *trial)
{
    struct sim_run *run = trial->run;
    const struct sim_operation *read = NULL;
    for (const uint64_t until_ns = run->now_ns + SERVE_MAX_NS; read == NULL || !read->counts;) {
        struct sim_node *leader = sim_volume_leader(trial);
        if (run->now_ns > until_ns) {
            return sim_check_fail(&run->check, "L-SERVE: no leader answers a read while saves fail");
        }
        if (leader != NULL && (read == NULL || read->ended)) {
            sim_read(run, leader);
            read = run->operations[run->operation_count - 1];
        }
        if (!sim_volume_load_for(trial, run->election_timeout_ns)) {
            return false;
        }
    }
    return true;
}

static dgraft_node_id find_last_voter(const struct sim_volume_trial *trial)
{
    const struct sim_node *last = sim_volume_first(trial, trial->voters);
    for (dgraft_node_set left = trial->voters; left != 0; left &= left - 1) {
        const struct sim_node *node = sim_volume_first(trial, left);
        if (sim_volume_seen(node)->last.index < sim_volume_seen(last)->last.index) {
            last = node;
        }
    }
    return last->id;
}

static bool remove_voter(struct sim_volume_trial *trial, dgraft_node_id id)
{
    struct sim_run *run = trial->run;
    const uint64_t until_ns = run->now_ns + SERVE_MAX_NS;
    while (dgraft_node_set_has(dgraft_membership_all(&sim_members_committed(&run->check)->membership), id)) {
        if (run->now_ns > until_ns) {
            return sim_check_fail(&run->check, "L-SERVE: node %u is not removed while saves fail", id);
        }
        (void)sim_ask(run, DGRAFT_CHANGE_REMOVE, id);
        if (!sim_volume_load_for(trial, run->election_timeout_ns)) {
            return false;
        }
    }

    run->counts.of[SIM_COUNT_VOLUME_REMOVED]++;
    return true;
}

bool sim_volume_fail_all_saves(struct sim_volume_trial *trial)
{
    struct sim_run *run = trial->run;
    if (sim_volume_begin_scene(trial) == NULL) {
        return false;
    }
    sim_trace_line(&run->trace, 0, "all saves fail");
    trial->term = 0;
    run->plan.snapshots.failing = trial->members;
    if (sim_random_chance(trial->random, SIM_PERCENT(30))) {
        run->plan.snapshots.deferring = trial->members;
    }
    if (!fill_logs(trial)) {
        return false;
    }

    for (uint64_t elections = sim_random_below(trial->random, 3); elections > 0; elections--) {
        struct sim_node *leader = sim_volume_leader(trial);
        if (leader != NULL) {
            sim_stage_restart(leader);
        }
        if (!sim_volume_load_for(trial, NS_PER_S)) {
            return false;
        }
    }

    /* One large command can take a follower from its notice to its bound. */
    if (trial->large != 0 && !is_majority_up_to_date(trial)) {
        return true;
    }
    return await_read(trial) &&
           (dgraft_node_set_count(trial->voters) == 1 || remove_voter(trial, find_last_voter(trial)));
}

/* Prepares the cluster for the act "volume", and chooses its scenes (sim_volume.h). */
#include "sim_volume.h"
#include "node/driver/private/driver_private.h"
#include "node/state/sessions.h"

#define SEGMENT_BYTES 16384u

/* Fewer entries than arrive during a slow transfer. */
#define FEW_ENTRIES 16u

/* Starts all nodes again with a larger state, and with the proportions that raftd has on a small volume. */
static void restart_with_large_state(struct sim_volume_trial *trial, uint64_t percent)
{
    struct sim_run *run = trial->run;
    struct sim_snapshot_plan *plan = &run->plan.snapshots;
    run->plan.segment_bytes = SEGMENT_BYTES;
    run->plan.inflight_max = 64;
    run->plan.digests = UINT64_MAX;

    *plan = (struct sim_snapshot_plan){.every = UINT32_MAX,
                                       .on_volume = true,
                                       .tail = 1024,
                                       .slow_max = UINT32_MAX,
                                       .chunk_bytes = 8192,
                                       .work_max_ns = NS_PER_MS};
    plan->tells_size = sim_random_chance(trial->random, SIM_PERCENT(50));
    plan->by_bytes = sim_random_chance(trial->random, SIM_PERCENT(50));
    if (plan->by_bytes) {
        plan->tail = plan->slow_max = FEW_ENTRIES;
    }
    sim_volume_grow_state(trial, percent);

    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        sim_stage_restart(&run->nodes[id]);
    }
}

/* Lets each member save that state, which drops the log of the earlier phases. Then limits its volume. */
static bool limit_volumes(struct sim_volume_trial *trial, uint64_t old_segment_bytes)
{
    struct sim_run *run = trial->run;
    if (sim_volume_begin_scene(trial) == NULL) {
        return false;
    }
    if (old_segment_bytes > SEGMENT_BYTES && !sim_volume_apply(trial, 2 * (old_segment_bytes + SEGMENT_BYTES))) {
        return false; /* this uses up the current segment and the prepared one, which are too large */
    }

    for (dgraft_node_set left = trial->members; left != 0; left &= left - 1) {
        struct sim_node *node = sim_volume_first(trial, left);
        if (dgraft_driver_snapshot(node->driver) == DGRAFT_OK) { /* otherwise one is under way */
            sim_node_plan_turn(node, run->now_ns);
        }
    }
    if (!sim_go_on(run, run->now_ns + NS_PER_S)) {
        return false;
    }

    run->plan.snapshots.keeps_history = sim_random_chance(trial->random, SIM_PERCENT(50));
    for (dgraft_node_set left = trial->members; left != 0; left &= left - 1) {
        struct sim_node *node = sim_volume_first(trial, left);
        while (dgraft_driver_fill(node->driver)) { /* removes the spares that a larger disk had room for */
        }
        if (dgraft_sim_disk_taken_bytes(node->disk) > trial->volume_bytes) {
            trial->crowded |= dgraft_node_set_of(node->id); /* by the history of that disk, so it begins full */
        }
        sim_volume_limit(node, trial->volume_bytes);
        sim_stage_restart(node); /* it has set its bound on a larger disk */
    }
    return true;
}

void sim_volume_draw(struct sim_run *run)
{
    if (run->options.manner.told && run->plan.acts == SIM_ACT_BIT(SIM_ACT_VOLUME)) { /* these would rule the act out */
        run->plan.durable = 0;
        run->plan.rot = 0;
        run->plan.forgets = false;
    }
}

/* A seed has one of the staged scenes, which keeps it short. */
static bool play_scenes(struct sim_volume_trial *trial)
{
    static const struct {
        bool (*play)(struct sim_volume_trial *trial);
        uint32_t state_min_percent;
        uint32_t state_max_percent;
    } scenes[] = {{sim_volume_outrun_snapshots, 5, 30},
                  {sim_volume_jump, 5, 12},
                  {sim_volume_compete, 25, 40},
                  {sim_volume_replace_member, 15, 40}};
    const uint64_t drawn = sim_random_below(trial->random, sizeof scenes / sizeof scenes[0]);
    const uint64_t old_segment_bytes = trial->run->plan.segment_bytes;

    restart_with_large_state(
        trial, sim_random_between(trial->random, scenes[drawn].state_min_percent, scenes[drawn].state_max_percent));
    return limit_volumes(trial, old_segment_bytes) && scenes[drawn].play(trial) && sim_volume_mix_faults(trial) &&
           sim_volume_fail_all_saves(trial);
}

bool sim_volume(struct sim_run *run)
{
    const struct sim_node *leader = sim_only_leader(run);
    if (!sim_does(run, SIM_ACT_VOLUME) || !sim_stage_is_clear(run) || leader == NULL || run->plan.durable != 0 ||
        run->crowd != NULL) {
        return true;
    }

    const struct dgraft_membership membership = sim_stage_status(leader).core.membership;
    struct sim_volume_trial trial = {.run = run,
                                     .random = &run->act_random[SIM_ACT_VOLUME],
                                     .members = dgraft_membership_all(&membership),
                                     .voters = membership.voters};
    trial.volume_bytes = SEGMENT_BYTES * sim_random_between(trial.random, 64, 72);
    dgraft_index applied = 0;
    trial.session_bytes = dgraft_sessions_encoded_bytes(dgraft_driver_sessions(leader->driver, &applied));
    trial.command_bytes = (uint32_t)sim_random_between(trial.random, 1000, 4000);
    if (sim_random_chance(trial.random, SIM_PERCENT(50))) {
        run->plan.acts |= SIM_ACT_BIT(SIM_ACT_FORWARD);
    }
    run->stages_health = true;

    const bool is_good = play_scenes(&trial);
    run->counts.of[SIM_COUNT_ACT_VOLUME] += trial.has_leader_waited;
    return is_good;
}

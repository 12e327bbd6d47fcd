/* Compares what nodes say about their health with the truth.
 *
 *   I-ALARM    no node blames a disk that answers, a leader that commits, or a network that has healed
 *   L-HEALTH   in the act "health", disks hang or followers are not heard, in the healthy cluster at the end of a run.
 *              Each member that cannot do its part names the true cause in time, the others stay healthy, the leader
 *              knows which voters count, and all are healthy again afterwards */
#include "tests/protocol/sim/acts/sim_stage.h"

#define SILENCE_NS    (5000 * NS_PER_MS)
#define STALL_NS      (10000 * NS_PER_MS) /* without a write-stall time */
#define HANG_MIN_NS   (1900 * NS_PER_MS)  /* two seconds on a fast clock */
#define NOTICE_MAX_NS (2560 * NS_PER_MS)  /* half of SILENCE_NS on a slow clock */
#define STEP_NS       (100 * NS_PER_MS)

/* A notice counts for half the silence limit. During the faults its withdrawal may be lost, or may arrive before it. So
 * a follower may repeat for that long what its leader no longer says. */
static bool may_have_old_notice(const struct sim_run *run, const struct dgraft_core_status *core)
{
    return run->now_ns < run->faulty_arrival_ns + NOTICE_MAX_NS &&
           !dgraft_node_set_has(sim_stage_status(&run->nodes[core->leader]).unfit, core->self);
}

void sim_health_turned(struct sim_node *node, const struct dgraft_driver_status *status)
{
    const struct sim_run *run = node->run;
    const uint64_t now_ns = run->now_ns;
    if (status->core.commit != node->commit_seen || status->core.commit == status->core.last.index) {
        node->commit_seen = status->core.commit;
        node->committed_at_ns = now_ns;
    }

    const bool is_calm = run->phase == SIM_PHASE_QUIET && !run->stages_health;
    const bool hangs = node->performing && now_ns >= node->performing_since_ns + HANG_MIN_NS;
    const bool commits = now_ns < node->committed_at_ns + HANG_MIN_NS;
    if (node->state_lost && status->healthy) {
        sim_check_fail(node->check, "L-HEALTH: node %u has lost its state, and says that it is healthy", node->id);
    }
    if ((status->health == DGRAFT_HEALTH_DISK_HANGS && !hangs) ||
        (status->health == DGRAFT_HEALTH_STATE_LOST && node->losses == 0) ||
        (status->health == DGRAFT_HEALTH_NOT_COMMITTING && (commits || is_calm)) ||
        (status->health == DGRAFT_HEALTH_UNHEARD && is_calm && !may_have_old_notice(run, &status->core))) {
        sim_check_fail(node->check, "I-ALARM: node %u says without cause: %.200s", node->id, status->unhealthy_why);
    }
}

struct trial {
    struct sim_run *run;
    struct dgraft_membership membership;
    dgraft_node_set hanging; /* their disks */
    dgraft_node_set unheard; /* all that they send is lost */
    bool loaded;             /* clients go on writing; otherwise there is one write */
};

static bool has_majority(const struct trial *trial)
{
    return dgraft_node_set_majority(~(trial->hanging | trial->unheard), trial->membership.voters);
}

static bool go_on(const struct trial *trial, uint64_t duration_ns)
{
    struct sim_run *run = trial->run;
    for (const uint64_t until_ns = run->now_ns + duration_ns; run->now_ns < until_ns;) {
        struct sim_node *leader = sim_only_leader(run);
        if (trial->loaded && leader != NULL) {
            (void)sim_propose(run, leader, SIM_COMMAND_BYTES_MIN);
        }
        if (!sim_go_on(run, run->now_ns + STEP_NS)) {
            return false;
        }
    }
    return true;
}

/* Returns whether a member's status is the truth. Without a majority, a sound follower may have a leader or not. An
 * unheard one loses its leader if another is elected, which does not know where it is. */
static bool tells_truth(const struct trial *trial, const struct dgraft_driver_status *status)
{
    const dgraft_node_id id = status->core.self;
    const dgraft_node_set unfit = trial->hanging | trial->unheard;
    if (dgraft_node_set_has(trial->hanging, id)) {
        return status->health == DGRAFT_HEALTH_DISK_HANGS;
    }
    if (status->health == DGRAFT_HEALTH_NO_LEADER) {
        return !has_majority(trial) || dgraft_node_set_has(trial->unheard, id);
    }
    if (status->core.role == DGRAFT_ROLE_LEADER) {
        return status->unfit == unfit &&
               status->health == (has_majority(trial) ? DGRAFT_HEALTH_OK : DGRAFT_HEALTH_NOT_COMMITTING);
    }

    return (status->unfit & ~unfit) == 0 &&
           status->health == (dgraft_node_set_has(trial->unheard, id) ? DGRAFT_HEALTH_UNHEARD : DGRAFT_HEALTH_OK);
}

static bool check_members(const struct trial *trial)
{
    for (dgraft_node_set left = dgraft_membership_all(&trial->membership); left != 0; left &= left - 1) {
        const struct dgraft_driver_status status = sim_stage_status(&trial->run->nodes[dgraft_node_set_first(left)]);
        if (!tells_truth(trial, &status)) {
            return sim_check_fail(
                &trial->run->check,
                "L-HEALTH: with the sets %llx hanging and %llx unheard, node %u takes %llx for unfit, "
                "and says \"%.200s\"",
                (unsigned long long)trial->hanging, (unsigned long long)trial->unheard, status.core.self,
                (unsigned long long)status.unfit, status.unhealthy_why);
        }
    }
    return true;
}

static void begin_faults(struct trial *trial, const struct sim_node *leader, uint64_t until_ns)
{
    struct sim_run *run = trial->run;
    for (dgraft_node_set left = dgraft_membership_all(&trial->membership); left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        const uint64_t fault = sim_random_below(&run->act_random[SIM_ACT_HEALTH], 6);
        if (fault < 2) {
            sim_trace_line(&run->trace, id, "disk hangs");
            trial->hanging |= dgraft_node_set_of(id);
            run->nodes[id].slow_until_ns = until_ns;
        } else if (fault == 2 && id != leader->id) {
            sim_trace_line(&run->trace, id, "is not heard");
            trial->unheard |= dgraft_node_set_of(id);
            for (dgraft_node_id to = 1; to <= run->plan.nodes; to++) {
                run->network.blocked[id][to] = true;
            }
        }
    }
}

bool sim_health(struct sim_run *run)
{
    struct sim_node *leader = sim_only_leader(run);
    if (!sim_does(run, SIM_ACT_HEALTH) || !sim_stage_is_clear(run) || leader == NULL) {
        return true;
    }

    struct trial trial = {.run = run,
                          .membership = sim_stage_status(leader).core.membership,
                          .loaded = sim_random_chance(&run->act_random[SIM_ACT_HEALTH], SIM_PERCENT(50))};
    const dgraft_node_set members = dgraft_membership_all(&trial.membership);
    const uint64_t limit_ns = (run->plan.write_stall_ns != 0 ? run->plan.write_stall_ns : STALL_NS) + SILENCE_NS;
    leader = sim_stage_settle(run, members);
    if (leader == NULL) {
        return false;
    }

    run->stages_health = true;
    begin_faults(&trial, leader, run->now_ns + limit_ns + 2 * STEP_NS);
    (void)sim_propose(run, leader, SIM_COMMAND_BYTES_MIN);
    if (!go_on(&trial, limit_ns) || !check_members(&trial)) {
        return false;
    }

    run->counts.of[SIM_COUNT_ACT_HEALTH]++;
    dgraft_sim_network_heal(&run->network);
    trial = (struct trial){.run = run, .membership = trial.membership};
    const bool healed = go_on(&trial, SILENCE_NS) && sim_stage_settle(run, members) != NULL && check_members(&trial);
    run->stages_health = false;
    return healed;
}

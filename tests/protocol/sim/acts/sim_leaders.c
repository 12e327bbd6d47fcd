/* The act "leaders": all nodes have a drawn list of leaders during the faults. Trials in the healthy cluster follow.
 *
 *   L-PREFER  the best living voter leads within ten election timeouts, and stays. After faults that have spoiled
 *             handovers, their doubled pause is added, which is at most twice as long as the faults
 *   L-STEADY  with opposite lists, or a best member that restarts every second, the leadership is handed over at most
 *             ten times in ten minutes. Most seeds watch only the first seconds */
#include "sim_stage.h"
#include "wire/posix/time_units.h"

#include <string.h>

#define PREFER_TIMEOUTS 10u
#define HANDOVERS_MAX   10u
#define STEP_NS         (10 * NS_PER_MS)

/* A leader that finds damage steps down, however long after the faults. */
static bool has_lists(const struct sim_run *run)
{
    return sim_does(run, SIM_ACT_LEADERS) && run->plan.rot == 0;
}

static void append_leader(struct sim_node *node, dgraft_node_id id)
{
    const size_t used = strlen(node->leaders);
    (void)snprintf(node->leaders + used, sizeof node->leaders - used, "%u,", id);
}

void sim_leaders_draw(struct sim_run *run)
{
    dgraft_node_set left = has_lists(run) ? (UINT64_C(1) << run->plan.nodes) - 1 : 0;
    while (left != 0) {
        const dgraft_node_id next = sim_stage_pick(run, SIM_ACT_LEADERS, left)->id;
        for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
            append_leader(&run->nodes[id], next);
        }
        left = sim_random_chance(&run->act_random[SIM_ACT_LEADERS], SIM_PERCENT(30)) ? 0
                                                                                     : left & ~dgraft_node_set_of(next);
    }
}

static bool node_leads(const struct sim_run *run, dgraft_node_id id)
{
    return run->nodes[id].driver != NULL && run->check.ghosts[id].seen.role == DGRAFT_ROLE_LEADER;
}

static bool await_leader(struct sim_run *run, dgraft_node_id id, uint64_t pause_ns)
{
    const uint64_t limit_ns = PREFER_TIMEOUTS * run->election_timeout_ns + pause_ns;
    const uint64_t until_ns = run->now_ns + limit_ns;
    while (!node_leads(run, id)) {
        if (run->now_ns >= until_ns) {
            return sim_check_fail(&run->check, "L-PREFER: node %u does not lead after %llu ms", id,
                                  (unsigned long long)(limit_ns / NS_PER_MS));
        }
        if (!sim_go_on(run, run->now_ns + STEP_NS)) {
            return false;
        }
    }
    return true;
}

/* L-QUIET follows, and checks that it stays. */
bool sim_leaders_healed(struct sim_run *run, uint64_t healed_ns)
{
    struct dgraft_driver_status status;
    dgraft_driver_status(sim_only_leader(run)->driver, &status);
    for (uint32_t rank = 0; rank < status.leaders.count; rank++) {
        if (dgraft_node_set_has(status.core.membership.voters, status.leaders.ids[rank])) {
            const bool leads = await_leader(run, status.leaders.ids[rank], 2 * healed_ns);
            run->counts.of[SIM_COUNT_ACT_LEADERS]++;
            run->counts.of[SIM_COUNT_LEADERS_SOON] +=
                run->now_ns <= healed_ns + PREFER_TIMEOUTS * run->election_timeout_ns;
            return leads && sim_stage_settle(run, dgraft_membership_all(&status.core.membership)) != NULL;
        }
    }
    return true;
}

struct trial {
    struct sim_run *run;
    struct dgraft_membership membership;
    dgraft_node_id best; /* 0: there is no list */
    dgraft_node_id second;
    dgraft_node_id opposed; /* its list is reversed; 0: none is */
    bool restarts;          /* the best member does, every second */
};

static bool restart_with_lists(const struct trial *trial)
{
    const dgraft_node_set members = dgraft_membership_all(&trial->membership);
    for (dgraft_node_set left = members; left != 0; left &= left - 1) {
        struct sim_node *node = &trial->run->nodes[dgraft_node_set_first(left)];
        node->leaders[0] = '\0';
        if (trial->best != 0) {
            append_leader(node, node->id == trial->opposed ? trial->second : trial->best);
            append_leader(node, node->id == trial->opposed ? trial->best : trial->second);
        }
        sim_stage_restart(node);
    }
    return sim_stage_settle(trial->run, members) != NULL;
}

/* The best member leads, is cut off, and returns. */
static bool try_absence(const struct trial *trial)
{
    struct sim_run *run = trial->run;
    if (!await_leader(run, trial->best, 0) || !sim_go_on(run, run->now_ns + run->election_timeout_ns)) {
        return false;
    }
    if (dgraft_node_set_count(trial->membership.voters) < 3) {
        return true;
    }

    dgraft_sim_network_isolate(&run->network, run->plan.nodes, trial->best);
    const dgraft_node_set others = dgraft_membership_all(&trial->membership) & ~dgraft_node_set_of(trial->best);
    const bool replaced = sim_stage_settle(run, others) != NULL && await_leader(run, trial->second, 0) &&
                          sim_go_on(run, run->now_ns + NS_PER_S);
    dgraft_sim_network_heal(&run->network);
    return replaced && await_leader(run, trial->best, 0);
}

/* Counts how often a leader that runs loses its role. */
static bool try_steadiness(const struct trial *trial, uint64_t duration_ns)
{
    struct sim_run *run = trial->run;
    dgraft_node_set led = 0;
    uint32_t handovers = 0;

    for (uint64_t passed_ns = 0; passed_ns < duration_ns && handovers <= HANDOVERS_MAX; passed_ns += STEP_NS) {
        if (trial->restarts && passed_ns % NS_PER_S == 0) {
            sim_stage_restart(&run->nodes[trial->best]);
            led &= ~dgraft_node_set_of(trial->best);
        }
        if (!sim_go_on(run, run->now_ns + STEP_NS)) {
            return false;
        }
        dgraft_node_set leading = 0;
        for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
            leading |= node_leads(run, id) ? dgraft_node_set_of(id) : 0;
        }
        handovers += dgraft_node_set_count(led & ~leading);
        led = leading;
    }

    if (handovers > HANDOVERS_MAX) {
        return sim_check_fail(&run->check, "L-STEADY: the leadership was handed over %u times", handovers);
    }
    return !trial->restarts || await_leader(run, trial->best, 0);
}

/* The leader is killed, and is back within a second. In most seeds the others replace it by an early election. */
static bool try_crash(const struct trial *trial, uint64_t pause_ns)
{
    struct sim_run *run = trial->run;
    const dgraft_node_set members = dgraft_membership_all(&trial->membership);
    struct sim_node *leader = sim_go_on(run, run->now_ns + NS_PER_S) ? sim_stage_settle(run, members) : NULL;
    if (leader == NULL) {
        return false;
    }
    sim_node_crash(leader, SIM_CRASH_PROCESS);
    return sim_go_on(run, run->now_ns + NS_PER_S) && sim_stage_settle(run, members) != NULL &&
           (trial->opposed != 0 || await_leader(run, trial->best, pause_ns));
}

bool sim_leaders(struct sim_run *run)
{
    struct sim_random *random = &run->act_random[SIM_ACT_LEADERS];
    if (!has_lists(run)) {
        return true;
    }

    struct trial trial = {.run = run, .membership = sim_members_committed(&run->check)->membership};
    const dgraft_node_set voters = trial.membership.voters;
    if (dgraft_node_set_count(voters) > 1) {
        const uint64_t kind = sim_random_below(random, 6);
        const uint64_t duration_ns = (sim_random_chance(random, SIM_PERCENT(2)) ? 600 : 13) * NS_PER_S;
        trial.best = sim_stage_pick(run, SIM_ACT_LEADERS, voters)->id;
        trial.second = sim_stage_pick(run, SIM_ACT_LEADERS, voters & ~dgraft_node_set_of(trial.best))->id;
        trial.opposed = kind == 0 ? trial.best : kind == 1 ? trial.second : 0;
        trial.restarts = kind >= 4;
        if (!restart_with_lists(&trial) ||
            !(trial.opposed != 0 || trial.restarts ? try_steadiness(&trial, duration_ns) : try_absence(&trial)) ||
            !try_crash(&trial, trial.restarts ? 2 * duration_ns : 2 * NS_PER_S)) {
            return false;
        }
    }

    trial.best = 0;
    return restart_with_lists(&trial);
}

/* Followers whose programs are slower than the leader's, in the healthy cluster at the end of a run.
 *
 *   L-LAG  in the act "lag", clients offer more commands than the followers can apply. After some seconds, commands
 *          are still being committed
 *   T-LAG  they are at least a quarter of what the followers can apply, and a majority needs little more than a second
 *          for what is committed */
#include "sim_stage.h"
#include "wire/posix/min_max.h"

#define COMMAND_MIN_NS (4 * NS_PER_MS)
#define COMMAND_MAX_NS (16 * NS_PER_MS)
#define OFFER_EVERY_NS NS_PER_MS
#define UNDER_WAY      64u
#define SETTLE_NS      (8000 * NS_PER_MS)
#define MEASURE_NS     (2000 * NS_PER_MS)
#define BACKLOG_MAX_NS (1500 * NS_PER_MS)

struct trial {
    struct sim_run *run;
    dgraft_node_set voters;
    uint64_t command_ns[SIM_NODES_MAX + 1]; /* how long each program takes for a command while it follows */
    const struct sim_operation *under_way[UNDER_WAY];
};

/* A node that takes over becomes quick, because a slow leader needs no backpressure. */
static bool offer_commands(struct trial *trial, uint64_t duration_ns)
{
    struct sim_run *run = trial->run;
    const uint64_t until_ns = run->now_ns + duration_ns;
    for (uint32_t i = 0; run->now_ns < until_ns; i = (i + 1) % UNDER_WAY) {
        struct sim_node *leader = sim_only_leader(run);
        for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
            run->nodes[id].command_ns = &run->nodes[id] == leader ? 0 : trial->command_ns[id];
        }
        if (leader != NULL && (trial->under_way[i] == NULL || trial->under_way[i]->ended)) {
            trial->under_way[i] = sim_propose(run, leader, SIM_COMMAND_BYTES_MIN);
        }
        if (!sim_go_on(run, run->now_ns + OFFER_EVERY_NS)) {
            return false;
        }
    }
    return true;
}

static dgraft_index highest_commit(const struct trial *trial)
{
    dgraft_index highest = 0;
    for (dgraft_node_set left = trial->voters; left != 0; left &= left - 1) {
        const dgraft_index commit = sim_stage_status(&trial->run->nodes[dgraft_node_set_first(left)]).core.commit;
        highest = dgraft_max(highest, commit);
    }
    return highest;
}

static bool check_backlogs(const struct trial *trial, dgraft_index commit_before)
{
    struct sim_run *run = trial->run;
    const dgraft_index commit = highest_commit(trial);
    dgraft_node_set near = 0;

    for (dgraft_node_set left = trial->voters; left != 0; left &= left - 1) {
        const struct sim_node *node = &run->nodes[dgraft_node_set_first(left)];
        const uint64_t backlog_ns = (commit - sim_stage_status(node).core.applied) * node->command_ns;
        sim_trace_line(&run->trace, node->id, "has a backlog of %llu ms", (unsigned long long)(backlog_ns / NS_PER_MS));
        near |= backlog_ns <= BACKLOG_MAX_NS ? dgraft_node_set_of(node->id) : 0;
    }

    if (commit == commit_before) {
        return sim_check_fail(&run->check, "L-LAG: slow followers let no command through in two seconds");
    }
    sim_target_judge(run, SIM_TARGET_LAG, dgraft_node_set_majority(near, trial->voters),
                     "of the voters %llx, only %llx are near the commit index %llu", (unsigned long long)trial->voters,
                     (unsigned long long)near, (unsigned long long)commit);
    sim_target_judge(run, SIM_TARGET_LAG, commit - commit_before >= MEASURE_NS / COMMAND_MAX_NS / 4,
                     "slow followers let only %llu commands through in two seconds",
                     (unsigned long long)(commit - commit_before));
    return true;
}

bool sim_lag(struct sim_run *run)
{
    const struct sim_node *leader = sim_only_leader(run);
    if (!sim_does(run, SIM_ACT_LAG) || !sim_stage_is_clear(run) || leader == NULL) {
        return true;
    }

    const struct dgraft_membership membership = sim_stage_status(leader).core.membership;
    struct trial trial = {.run = run, .voters = membership.voters};
    if (sim_stage_settle(run, dgraft_membership_all(&membership)) == NULL) {
        return false;
    }

    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        trial.command_ns[id] = sim_random_between(&run->act_random[SIM_ACT_LAG], COMMAND_MIN_NS, COMMAND_MAX_NS);
    }

    run->stages_health = true;
    if (!offer_commands(&trial, SETTLE_NS)) {
        return false;
    }

    const dgraft_index commit_before = highest_commit(&trial);
    if (!offer_commands(&trial, MEASURE_NS) || !check_backlogs(&trial, commit_before)) {
        return false;
    }

    run->counts.of[SIM_COUNT_ACT_LAG]++;
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        run->nodes[id].command_ns = 0;
    }

    const bool settled = sim_stage_settle(run, dgraft_membership_all(&membership)) != NULL;
    run->stages_health = false;
    return settled;
}

/* Leases under wrong clocks, in the healthy cluster at the end of a run. Each command renews a lease, which a program
 * measures in log time. So the log time between two commands must be the time that has really passed.
 *
 *   I-SKEW  in the act "skew", the clocks of a minority neither shorten nor prolong a lease, under any leader, and also
 *           across a full stop
 *   L-SKEW  if all clocks are set later, the log time follows within seconds */
#include "sim_stage.h"
#include "wire/posix/min_max.h"

#define ROUNDS 4u

/* The leader's own clock counts if it is half a second from the majority's. The rest is for the drift of timers. */
#define MARGIN_NS (1000 * NS_PER_MS)

#define FOLLOW_NS    (3000 * NS_PER_MS)
#define ERROR_MAX_NS (365 * NS_PER_DAY)
#define ATTEMPTS     50u

enum scene { SCENE_WRONG_LEADS, SCENE_FULL_STOP, SCENE_ALL_SET, SCENES };

struct trial {
    struct sim_run *run;
    struct sim_random *random;
    dgraft_node_set members;
    dgraft_node_set voters;
    uint64_t right_offset_ns; /* the right time of day, less the simulator's time */
};

static void set_clock(struct sim_node *node, uint64_t offset_ns)
{
    node->wall_offset_ns = offset_ns;
    node->run->wall_offset_most_ns = dgraft_max(node->run->wall_offset_most_ns, offset_ns);
    sim_trace_line(&node->run->trace, node->id, "its clock is now ahead by %llu ms",
                   (unsigned long long)(offset_ns / NS_PER_MS));
}

static void set_all_right(struct trial *trial)
{
    for (dgraft_node_id id = 1; id <= trial->run->plan.nodes; id++) {
        set_clock(&trial->run->nodes[id], trial->right_offset_ns);
    }
}

/* Corrects all clocks, and makes those of a new minority wrong in the same moment. Returns one of its voters. */
static struct sim_node *spoil_minority(struct trial *trial)
{
    struct sim_node *wrong = NULL;
    dgraft_node_set right = trial->voters;
    set_all_right(trial);

    for (uint32_t left = (dgraft_node_set_count(trial->voters) - 1) / 2; left > 0; left--) {
        const uint64_t error_ns = sim_random_between(trial->random, 2 * MARGIN_NS, ERROR_MAX_NS);
        const bool is_ahead = sim_random_chance(trial->random, SIM_PERCENT(60));
        wrong = sim_stage_pick(trial->run, SIM_ACT_SKEW, right);
        right &= ~dgraft_node_set_of(wrong->id);
        set_clock(wrong,
                  is_ahead ? trial->right_offset_ns + error_ns : dgraft_sub_or_zero(trial->right_offset_ns, error_ns));
    }
    return wrong;
}

/* Returns a committed command; NULL after a finding. */
static const struct sim_operation *commit_command(struct trial *trial)
{
    struct sim_run *run = trial->run;
    for (uint32_t attempt = 0; attempt < ATTEMPTS; attempt++) {
        struct sim_node *leader = sim_stage_settle(run, trial->members);
        const struct sim_operation *command = leader != NULL ? sim_propose(run, leader, SIM_COMMAND_BYTES_MIN) : NULL;
        if (command == NULL || sim_stage_settle(run, trial->members) == NULL) {
            return NULL;
        }
        if (command->done_by != 0) {
            return command;
        }
    }
    (void)sim_check_fail(&run->check, "L-COMMIT: a cluster with wrong clocks commits nothing");
    return NULL;
}

/* A lease ends on time if its grant and every later command have the right time. */
static bool renew_lease(struct trial *trial, const char *rule)
{
    struct sim_run *run = trial->run;
    const struct sim_operation *command = commit_command(trial);
    if (command == NULL) {
        return false;
    }

    const uint64_t log_ns = run->check.committed[command->done_by].log_time_ns;
    const uint64_t early_ns = dgraft_sub_or_zero(log_ns, trial->right_offset_ns + run->now_ns);
    const uint64_t late_ns = dgraft_sub_or_zero(trial->right_offset_ns + command->begun_ns, log_ns);
    if (early_ns > MARGIN_NS) {
        return sim_check_fail(&run->check, "%s: entry %llu ends leases %llu ms early", rule,
                              (unsigned long long)command->done_by, (unsigned long long)(early_ns / NS_PER_MS));
    }
    if (late_ns > MARGIN_NS) {
        return sim_check_fail(&run->check, "%s: entry %llu grants a lease from %llu ms ago", rule,
                              (unsigned long long)command->done_by, (unsigned long long)(late_ns / NS_PER_MS));
    }
    return true;
}

static bool set_all_later(struct trial *trial)
{
    trial->right_offset_ns += sim_random_between(trial->random, 2 * MARGIN_NS, ERROR_MAX_NS);
    set_all_right(trial);
    return sim_go_on(trial->run, trial->run->now_ns + FOLLOW_NS) && renew_lease(trial, "L-SKEW");
}

static bool let_wrong_clock_lead(struct trial *trial)
{
    struct sim_node *leader = sim_stage_settle(trial->run, trial->members);
    if (leader == NULL) {
        return false;
    }
    sim_hand_over(leader, spoil_minority(trial)->id);
    return renew_lease(trial, "I-SKEW") && renew_lease(trial, "I-SKEW");
}

/* The time of the stop passes only on the clocks. */
static bool stop_and_start(struct trial *trial)
{
    struct sim_run *run = trial->run;
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        sim_node_crash(&run->nodes[id], SIM_CRASH_PROCESS);
    }

    trial->right_offset_ns += sim_random_between(trial->random, 2 * MARGIN_NS, NS_PER_DAY);
    (void)spoil_minority(trial);
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        sim_node_open(&run->nodes[id]);
    }
    return renew_lease(trial, "I-SKEW");
}

static bool play_scene(struct trial *trial, enum scene scene)
{
    switch (scene) {
    case SCENE_WRONG_LEADS:
        /* The second fault comes while the reports of the first are fresh. */
        return let_wrong_clock_lead(trial) && let_wrong_clock_lead(trial);
    case SCENE_FULL_STOP:
        return stop_and_start(trial);
    case SCENE_ALL_SET:
    case SCENES:
        break;
    }
    return set_all_later(trial);
}

bool sim_skew(struct sim_run *run)
{
    const struct sim_node *leader = sim_only_leader(run);
    if (!sim_does(run, SIM_ACT_SKEW) || !sim_stage_is_clear(run) || leader == NULL) {
        return true;
    }

    const struct dgraft_membership membership = sim_stage_status(leader).core.membership;
    struct trial trial = {.run = run,
                          .random = &run->act_random[SIM_ACT_SKEW],
                          .members = dgraft_membership_all(&membership),
                          .voters = membership.voters,
                          .right_offset_ns = run->wall_offset_most_ns + run->now_ns}; /* after any log time so far */
    const bool has_minority = dgraft_node_set_count(trial.voters) >= 3;

    run->stages_health = true;
    bool holds = set_all_later(&trial);
    for (uint32_t round = 0; holds && has_minority && round < ROUNDS; round++) {
        holds = play_scene(&trial, (enum scene)sim_random_below(trial.random, SCENES));
    }
    run->stages_health = false;
    run->counts.of[SIM_COUNT_ACT_SKEW] += has_minority;
    return holds;
}

/* Stages a trial in the healthy cluster at the end of a run (sim_stage.h). */
#include "sim_stage.h"

#define SETTLE_TIMEOUTS 200u /* a member may need a snapshot with a full session table */

bool sim_stage_is_clear(const struct sim_run *run)
{
    return !sim_does(run, SIM_ACT_SHORT) && !sim_does(run, SIM_ACT_LINK) && !run->check.flawed && run->plan.rot == 0;
}

struct dgraft_driver_status sim_stage_status(const struct sim_node *node)
{
    struct dgraft_driver_status status = {.generation = 0};
    if (node->driver != NULL) {
        dgraft_driver_status(node->driver, &status);
    }
    return status;
}

struct sim_node *sim_stage_pick(struct sim_run *run, enum sim_act act, dgraft_node_set set)
{
    for (uint64_t nth = sim_random_below(&run->act_random[act], dgraft_node_set_count(set)); nth > 0; nth--) {
        set &= set - 1;
    }
    return &run->nodes[dgraft_node_set_first(set)];
}

void sim_stage_restart(struct sim_node *node)
{
    sim_node_crash(node, SIM_CRASH_PROCESS);
    sim_node_open(node);
}

static struct sim_node *settled_leader(struct sim_run *run, dgraft_node_set members)
{
    const dgraft_node_id id = sim_stage_status(&run->nodes[dgraft_node_set_first(members)]).core.leader;
    if (!dgraft_node_set_has(members, id)) {
        return NULL;
    }
    const struct dgraft_core_status leader = sim_stage_status(&run->nodes[id]).core;
    bool settled = leader.role == DGRAFT_ROLE_LEADER && leader.membership.outgoing == 0;
    for (; members != 0 && settled; members &= members - 1) {
        const struct dgraft_core_status core = sim_stage_status(&run->nodes[dgraft_node_set_first(members)]).core;
        settled = core.leader == id && core.applied == leader.last.index;
    }
    return settled ? &run->nodes[id] : NULL;
}

struct sim_node *sim_stage_settle(struct sim_run *run, dgraft_node_set members)
{
    const uint64_t until_ns = run->now_ns + SETTLE_TIMEOUTS * run->election_timeout_ns;
    while (sim_go_on(run, run->now_ns + 10 * NS_PER_MS)) {
        struct sim_node *leader = settled_leader(run, members);
        if (leader != NULL) {
            return leader;
        }
        if (run->now_ns >= until_ns) {
            (void)sim_check_fail(&run->check, "L-COMMIT: the members of a healthy cluster do not settle");
        }
    }
    return NULL;
}

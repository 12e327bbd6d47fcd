/* At the end of a run, the disks of a healthy cluster all run out of space. As long as writes fit into the existing
 * segments, there must be a leader that commits, even if a new one has to be elected. If snapshots have failed, that
 * leader may take no commands (decision 28), but it must still commit its first entry. */
#include "tests/protocol/sim/sim_run.h"

#define WRITES_MAX     4000u /* until no node has space for another segment */
#define WRITE_BYTES    400u
#define APART_TIMEOUTS 4u
#define LEAD_TIMEOUTS  40u

static bool all_short(const struct sim_run *run)
{
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        if (run->nodes[id].driver == NULL || !dgraft_driver_lacks_room(run->nodes[id].driver)) {
            return false;
        }
    }
    return true;
}

/* Returns whether a disk is full already: the others' segments have slightly different amounts of space left. */
static bool any_full(const struct sim_run *run)
{
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        const struct sim_node *node = &run->nodes[id];
        if (node->driver == NULL || (node->disk->full_seen > 0 && node->space_at_ns != 0)) {
            return true;
        }
    }
    return false;
}

static bool run_short(struct sim_run *run)
{
    for (uint32_t i = 0; i < WRITES_MAX && !all_short(run) && !any_full(run); i++) {
        struct sim_node *leader = sim_only_leader(run);
        if (leader != NULL) {
            (void)sim_propose(run, leader, WRITE_BYTES);
        }
        if (!sim_go_on(run, run->now_ns + 5 * NS_PER_MS)) {
            return false;
        }
    }
    return true;
}

/* Returns whether a leader has committed all of its log, and keeps the remaining space for a snapshot that has failed,
 * or because the voters that it needs say that their logs end. */
static bool keeps_room_for_snapshot(struct sim_run *run)
{
    const struct sim_node *leader = sim_only_leader(run);
    if (leader == NULL) {
        return false;
    }

    struct dgraft_driver_status status;
    dgraft_driver_status(leader->driver, &status);
    return (status.snapshot_failed || status.majority_lacks_room) && status.snapshot_wait_ns != 0 &&
           status.core.commit == status.core.last.index;
}

/* Returns whether some leader commits a small command. */
static bool commits(struct sim_run *run)
{
    const uint64_t deadline = run->now_ns + LEAD_TIMEOUTS * run->election_timeout_ns;
    const struct sim_operation *operation = NULL;
    while (run->now_ns < deadline) {
        struct sim_node *leader = sim_only_leader(run);
        if (operation != NULL && operation->ended && operation->counts && operation->end != UINT64_MAX) {
            return true;
        }
        if (leader != NULL && (operation == NULL || operation->ended)) {
            operation = sim_propose(run, leader, SIM_COMMAND_BYTES_MIN);
        }
        if (!sim_go_on(run, run->now_ns + 10 * NS_PER_MS)) {
            return false;
        }
    }

    if (any_full(run) || keeps_room_for_snapshot(run)) {
        return true;
    }
    return sim_check_fail(&run->check, "L-ROOM: all disks are low on space, and nobody %s",
                          operation == NULL ? "leads" : "commits what would fit");
}

bool sim_low_on_space(struct sim_run *run)
{
    if (!sim_does(run, SIM_ACT_SHORT)) {
        return true;
    }

    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        run->nodes[id].disk->free_bytes = 0;
        run->nodes[id].disk->refused_opens = 0;
        run->nodes[id].disk->full_seen = 0;
    }

    if (!run_short(run)) {
        return false;
    }

    const struct sim_node *leader = sim_only_leader(run);
    if (any_full(run) || !all_short(run)) {
        return true;
    }

    run->counts.of[SIM_COUNT_ACT_SHORT]++;
    sim_trace_line(&run->trace, 0, "no disk has space for another segment");
    if (leader != NULL && run->plan.nodes > 1) {
        dgraft_sim_network_isolate(&run->network, run->plan.nodes, leader->id);
    }
    if (!sim_go_on(run, run->now_ns + APART_TIMEOUTS * run->election_timeout_ns)) {
        return false;
    }

    dgraft_sim_network_heal(&run->network);
    return commits(run);
}

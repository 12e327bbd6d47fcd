/* The act "leave": at the end of a run, members of the healthy cluster prepare to close (dgraft_driver_leave).
 *
 *   L-CLOSE   a member ends its sessions, and gives that up after an election timeout if it is cut off
 *   L-HAND    a leader hands over within a few round trips, although a minority of the voters has just stopped. Each
 *             voter that answers and does not take over may cost one more heartbeat. The election may cost two: address
 *             translation may drop a vote request, and a voter may drop the next to ask who the candidate is */
#include "node/driver/private/driver_private.h"
#include "sim_stage.h"

#define COMMANDS_MAX 150u /* for three sessions */
#define STEP_NS      (NS_PER_MS / 2)

/* Datagrams and syncs, one after the other, that closing sessions and a handover need together. */
#define HAND_HOPS 16u

struct departure {
    struct sim_node *node;
    bool left;
    dgraft_node_id successor;
};

static void note_left(void *context, dgraft_node_id successor)
{
    struct departure *departure = context;
    departure->left = true;
    departure->successor = successor;
}

static void begin_leaving(struct departure *departure, struct sim_node *node)
{
    *departure = (struct departure){.node = node};
    sim_trace_line(&node->run->trace, node->id, "leaves");
    dgraft_driver_leave(node->driver, note_left, departure);
    sim_node_plan_turn(node, node->run->now_ns);
}

/* Returns whether the node has left in time, without a finding. */
static bool await_left(const struct departure *departure, uint64_t limit_ns)
{
    struct sim_run *run = departure->node->run;
    const uint64_t until_ns = run->now_ns + limit_ns;
    while (!departure->left && run->now_ns < until_ns && sim_go_on(run, run->now_ns + STEP_NS)) {
    }
    return departure->left && !sim_check_broken(&run->check);
}

static bool await_answer(struct sim_run *run, const struct sim_operation *operation)
{
    const uint64_t until_ns = run->now_ns + 20 * run->election_timeout_ns;
    while (operation != NULL && !operation->ended && run->now_ns < until_ns &&
           sim_go_on(run, run->now_ns + NS_PER_MS)) {
    }
    return operation != NULL && operation->ended;
}

/* Restarts a member, so that it has no older sessions, gives it commands, and lets it leave. */
static void try_sessions(struct sim_run *run, dgraft_node_set members)
{
    struct sim_random *random = &run->act_random[SIM_ACT_LEAVE];
    struct sim_node *node = sim_stage_pick(run, SIM_ACT_LEAVE, members);
    const struct sim_operation *last = NULL;
    struct departure departure;

    sim_stage_restart(node);
    if (sim_stage_settle(run, members) == NULL) {
        return;
    }

    const struct dgraft_driver_status before = sim_stage_status(node);
    for (uint64_t left = sim_random_between(random, 1, COMMANDS_MAX); left > 0; left--) {
        last = sim_propose(run, node, SIM_COMMAND_BYTES_MIN);
    }

    if (!await_answer(run, last) || sim_stage_settle(run, members) == NULL) {
        return;
    }

    const bool cut_off = sim_random_chance(random, SIM_PERCENT(30));
    if (cut_off) {
        dgraft_sim_network_isolate(&run->network, run->plan.nodes, node->id);
    }

    /* Its clock may be slow. A leader that is cut off steps down meanwhile, or with leases half a timeout later. */
    const bool hands_over = sim_stage_status(node).core.role == DGRAFT_ROLE_LEADER && run->plan.leases;
    const uint64_t limit_ns = (hands_over ? 2 : 1) * (run->election_timeout_ns + run->election_timeout_ns / 20);
    begin_leaving(&departure, node);
    if (!await_left(&departure, limit_ns)) {
        (void)sim_check_fail(&run->check, "L-CLOSE: node %u has not left after an election timeout", node->id);
    }

    const bool sees_all = !cut_off && sim_stage_status(node).snapshots.installed == before.snapshots.installed;
    dgraft_sim_network_heal(&run->network);
    sim_stage_restart(node);
    struct sim_node *leader = sees_all ? sim_stage_settle(run, members) : NULL; /* a snapshot hides what it opened */
    if (leader != NULL && sim_stage_status(leader).sessions.open > before.sessions.open) {
        (void)sim_check_fail(&run->check, "L-CLOSE: node %u leaves %u sessions open", node->id,
                             (unsigned)(sim_stage_status(leader).sessions.open - before.sessions.open));
    }
}

enum absence { ABSENT_KILLED = 0, ABSENT_PAUSED, ABSENT_CUT_OFF, ABSENT_LEAVING, ABSENT_TOTAL };

/* Stops a minority of the voters. Returns those that still answer, because they are leaving, too. */
static dgraft_node_set stop_voters(struct sim_run *run, dgraft_node_set followers, struct departure *departures)
{
    struct sim_random *random = &run->act_random[SIM_ACT_LEAVE];
    dgraft_node_set leaving = 0;
    dgraft_node_set cut_off = 0;

    for (uint64_t left = sim_random_below(random, dgraft_node_set_count(followers) / 2 + 1); left > 0; left--) {
        struct sim_node *node = sim_stage_pick(run, SIM_ACT_LEAVE, followers);
        followers &= ~dgraft_node_set_of(node->id);
        switch ((enum absence)sim_random_below(random, ABSENT_TOTAL)) {
        case ABSENT_KILLED:
            sim_node_crash(node, SIM_CRASH_PROCESS);
            break;
        case ABSENT_PAUSED:
            sim_trace_line(&run->trace, node->id, "paused");
            node->paused_until_ns = run->now_ns + 3 * run->election_timeout_ns;
            break;
        case ABSENT_CUT_OFF:
            cut_off |= dgraft_node_set_of(node->id);
            break;
        case ABSENT_LEAVING:
        case ABSENT_TOTAL:
            begin_leaving(&departures[node->id], node);
            leaving |= dgraft_node_set_of(node->id);
            break;
        }
    }

    dgraft_sim_network_split(&run->network, run->plan.nodes, cut_off);
    return leaving;
}

static void try_handover(struct sim_run *run, struct sim_node *leader, dgraft_node_set voters)
{
    struct departure departures[SIM_NODES_MAX];
    const uint64_t timeout_ns = run->election_timeout_ns;
    const uint64_t heartbeat_ns = timeout_ns / 5 + timeout_ns / 100; /* on a slow clock */
    dgraft_node_set leaving = stop_voters(run, voters & ~dgraft_node_set_of(leader->id), departures);
    const uint64_t limit_ns =
        HAND_HOPS * run->network.rates.delay_max_ns + dgraft_node_set_count(leaving) * heartbeat_ns;
    if (sim_go_on(run, run->now_ns + sim_random_below(&run->act_random[SIM_ACT_LEAVE], timeout_ns))) {
        struct departure *departure = &departures[leader->id];
        const dgraft_term term = sim_stage_status(leader).core.term;
        begin_leaving(departure, leader);
        if (!await_left(departure, limit_ns) && !sim_check_broken(&run->check) &&
            sim_stage_status(leader).core.term == term + 1) { /* a voter campaigns */
            (void)await_left(departure, 2 * heartbeat_ns);
        }
        if (!departure->left || departure->successor == 0) {
            (void)sim_check_fail(&run->check, "L-HAND: node %u has no successor %llu ms after it began to leave",
                                 leader->id, (unsigned long long)(limit_ns / NS_PER_MS));
        } else if (dgraft_node_set_has(leaving, departure->successor)) {
            (void)sim_check_fail(&run->check, "L-HAND: node %u takes over while it leaves", departure->successor);
        }
        run->counts.of[SIM_COUNT_ACT_LEAVE]++;
    }

    dgraft_sim_network_heal(&run->network);
    for (leaving |= dgraft_node_set_of(leader->id); leaving != 0; leaving &= leaving - 1) {
        sim_stage_restart(&run->nodes[dgraft_node_set_first(leaving)]);
    }
}

bool sim_leave(struct sim_run *run)
{
    struct sim_node *leader = sim_only_leader(run);
    if (!sim_does(run, SIM_ACT_LEAVE) || !sim_stage_is_clear(run) || leader == NULL) {
        return true;
    }

    const struct dgraft_membership membership = sim_stage_status(leader).core.membership;
    const dgraft_node_set members = dgraft_membership_all(&membership);
    if (sim_forwards(run)) {
        try_sessions(run, members);
    }

    leader = sim_stage_settle(run, members);
    if (leader != NULL && dgraft_node_set_count(membership.voters) > 1) {
        try_handover(run, leader, membership.voters);
    }
    return sim_stage_settle(run, members) != NULL;
}

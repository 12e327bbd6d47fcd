/* Simulates an operator who follows the manual at any time, even if nodes are down or changes are under way. Removed
 * nodes return with an empty disk or at another address, and lost disks are replaced. One thing is avoided, because no
 * cluster could survive it: while one member's disk is gone, no other disk is taken. */
#include "tests/protocol/sim/sim_run.h"

#include <string.h>

/* Returns whether a member's disk is not the one in the newest committed membership, or is an older copy that lacks
 * acknowledged entries. */
static bool disk_gone(const struct sim_run *run, const struct dgraft_membership *members, dgraft_node_id id)
{
    const uint64_t store = sim_members_disk_id(&run->check, members, id);
    return (store != 0 && store != run->check.ghosts[id].store) || run->nodes[id].check != &run->check ||
           (run->set_back == id && sim_ghost_last(&run->check.ghosts[id]) < run->held);
}

static bool any_disk_gone(const struct sim_run *run, const struct dgraft_membership *members)
{
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        if (disk_gone(run, members, id)) {
            return true;
        }
    }
    return false;
}

/* Returns a node that is not a member: the newest committed membership does not include it, and no change adds it. 0:
 * none. */
static dgraft_node_id pick_non_member(struct sim_run *run)
{
    const struct sim_membership *now = sim_members_committed(&run->check);
    const dgraft_node_id from = (dgraft_node_id)sim_random_between(&run->acts_random, 1, run->plan.nodes);
    for (uint32_t i = 0; now != NULL && i < run->plan.nodes; i++) {
        const dgraft_node_id id = 1 + (from + i) % run->plan.nodes;
        bool wanted = dgraft_node_set_has(dgraft_membership_all(&now->membership), id);
        for (dgraft_node_id other = 1; other <= run->plan.nodes; other++) {
            const struct sim_node *asked = &run->nodes[other];
            const struct dgraft_membership *seen = &run->check.ghosts[other].seen.membership;
            wanted = wanted || (asked->changing && asked->change.member == id) ||
                     (seen->index > now->position.index && dgraft_node_set_has(dgraft_membership_all(seen), id));
        }
        if (!wanted) {
            return id;
        }
    }
    return 0;
}

/* While a node with an empty disk catches up, the network may be partitioned. */
static void disturb(struct sim_run *run, dgraft_node_id joiner)
{
    if (sim_random_chance(&run->acts_random, SIM_PERCENT(70))) {
        sim_later(run, sim_random_between(&run->acts_random, 1, 60) * NS_PER_MS, SIM_PLAN_PART, joiner, 0, NULL);
    }
}

/* The log of a node that catches up has old lists of members. So has, among the others, that of the node that lags
 * most. */
void sim_part_joiner(struct sim_run *run, struct sim_node *joiner)
{
    struct sim_node *last = NULL;
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        const struct sim_ghost *ghost = &run->check.ghosts[id];
        if (id != joiner->id && ghost->last > 0 && (last == NULL || ghost->last < run->check.ghosts[last->id].last)) {
            last = &run->nodes[id];
        }
    }

    if (last == NULL || run->plan.nodes < 3) {
        return;
    }

    dgraft_sim_network_heal(&run->network);
    dgraft_sim_network_split(&run->network, run->plan.nodes,
                             dgraft_node_set_of(joiner->id) | dgraft_node_set_of(last->id));
    run->parted_ns = run->now_ns + 3000 * NS_PER_MS;
    sim_trace_line(&run->trace, joiner->id, "is parted from all but node %u", last->id);
    sim_node_open(last);
    sim_later(run, sim_random_between(&run->acts_random, 200, 3000) * NS_PER_MS, SIM_PLAN_HEAL, 0, 0, NULL);
}

/* Returns the next voter to remove, so that it can join again; 0: none can be spared. */
static dgraft_node_id pick_leaver(struct sim_run *run)
{
    const struct sim_membership *now = sim_members_committed(&run->check);
    const dgraft_node_id id = (dgraft_node_id)sim_random_between(&run->acts_random, 1, run->plan.nodes);
    return now != NULL && dgraft_node_set_count(now->membership.voters) >= 3 &&
                   dgraft_node_set_has(now->membership.voters, id) && !any_disk_gone(run, &now->membership)
               ? id
               : 0;
}

/* `raftctl member remove N`, `raftctl format --join`, `raftctl member add`, each after the previous one has
 * succeeded. */
static void rejoin(struct sim_run *run)
{
    const dgraft_node_id id = pick_non_member(run);
    struct sim_node *node = &run->nodes[id];
    if (id == 0) {
        const dgraft_node_id leaver = pick_leaver(run);
        if (leaver != 0) {
            (void)sim_ask(run, DGRAFT_CHANGE_REMOVE, leaver);
        }
    } else if (sim_ghost_last(&run->check.ghosts[id]) == 0) {
        if (node->driver != NULL && sim_ask(run, DGRAFT_CHANGE_ADD_VOTER, id)) {
            disturb(run, id);
        }
    } else {
        sim_node_crash(node, SIM_CRASH_PROCESS);
        if (!sim_check_broken(&run->check) && sim_node_replace_disk(node, SIM_DISK_JOINS)) {
            run->counts.of[SIM_COUNT_ACT_REJOIN]++;
            sim_trace_line(&run->trace, id, "was removed, and is to join with an empty disk");
        }
    }
}

/* `raftctl format --replace`: a server must answer that leads. */
static void replace(struct sim_run *run)
{
    const struct sim_membership *now = sim_members_committed(&run->check);
    const dgraft_node_id id = (dgraft_node_id)sim_random_between(&run->acts_random, 1, run->plan.nodes);
    struct sim_node *node = &run->nodes[id];
    bool led = false;
    bool changing = sim_calls_operating(run);

    for (dgraft_node_id other = 1; other <= run->plan.nodes; other++) {
        changing = changing || run->nodes[other].changing;
        led = led || (other != id && run->nodes[other].driver != NULL &&
                      run->check.ghosts[other].seen.role == DGRAFT_ROLE_LEADER);
    }

    if (now == NULL || !led || changing || run->plan.rot != 0 || !sim_others_do(run) ||
        !dgraft_node_set_has(now->membership.voters, id) || any_disk_gone(run, &now->membership)) {
        return;
    }

    sim_node_crash(node, SIM_CRASH_POWER);
    if (!sim_check_broken(&run->check) && sim_node_replace_disk(node, SIM_DISK_REPLACES)) {
        run->counts.of[SIM_COUNT_ACT_REPLACE]++;
        sim_trace_line(&run->trace, id, "has lost its disk, and gets a new one in its place");
        disturb(run, id);
    }
}

/* Starts a node that is not a member at another address, at which it will be added. */
static void move(struct sim_run *run)
{
    const dgraft_node_id id = pick_non_member(run);
    struct sim_node *node = &run->nodes[id];
    if (id == 0 || sim_calls_operating(run) || run->address_next >= SIM_ADDRESSES) {
        return;
    }
    sim_node_crash(node, SIM_CRASH_PROCESS);
    run->at[node->address] = 0;
    node->address = node->home = run->address_next++;
    run->at[node->address] = id;
    run->counts.of[SIM_COUNT_ACT_MOVE]++;
    sim_trace_line(&run->trace, id, "moves to address %u", node->address);
}

/* Starts two nodes at each other's addresses, without telling the members. */
static void swap(struct sim_run *run)
{
    struct sim_node *a = &run->nodes[sim_random_between(&run->acts_random, 1, run->plan.nodes)];
    struct sim_node *b = &run->nodes[sim_random_between(&run->acts_random, 1, run->plan.nodes)];
    if (a == b) {
        return;
    }

    sim_node_crash(a, SIM_CRASH_PROCESS);
    sim_node_crash(b, SIM_CRASH_PROCESS);
    const uint32_t address = a->address;
    a->address = b->address;
    b->address = address;
    run->at[a->address] = a->id;
    run->at[b->address] = b->id;
    run->counts.of[SIM_COUNT_ACT_SWAP]++;
    sim_trace_line(&run->trace, a->id, "and node %u come back at each other's address", b->id);
}

void sim_addresses_restore(struct sim_run *run)
{
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        struct sim_node *node = &run->nodes[id];
        if (node->address != node->home) {
            sim_node_crash(node, SIM_CRASH_PROCESS);
            node->address = node->home;
        }
    }
    memset(run->at, 0, sizeof run->at);
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        run->at[run->nodes[id].home] = id;
    }
}

void sim_operator_act(struct sim_run *run)
{
    static const struct {
        enum sim_act act;
        void (*does)(struct sim_run *run);
    } acts[] = {{SIM_ACT_REJOIN, rejoin},     {SIM_ACT_REPLACE, replace},       {SIM_ACT_MOVE, move},
                {SIM_ACT_SWAP, swap},         {SIM_ACT_RECREATE, sim_recreate}, {SIM_ACT_COPY, sim_set_back},
                {SIM_ACT_NAT, sim_nat_expire}};
    const uint32_t count = sizeof acts / sizeof acts[0];
    const uint32_t from = (uint32_t)sim_random_below(&run->acts_random, count);
    for (uint32_t i = 0; i < count; i++) {
        if (sim_does(run, acts[(from + i) % count].act)) {
            acts[(from + i) % count].does(run);
            sim_later(run, sim_random_between(&run->acts_random, 20, 1000) * NS_PER_MS, SIM_PLAN_ACT, 0, 0, NULL);
            return;
        }
    }
}

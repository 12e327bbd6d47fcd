/* Creates a cluster again with the same commands, while an old disk is still in use: it was forgotten, or the other
 * disks came back empty and a start script did the same as on the first day. From then on there are two histories, and
 * each disk belongs to one of them. Any entry that passes between the two breaks the rules of both. Clients use the new
 * cluster, and no node may answer them for the old one.
 *
 * Two cases are avoided: that the old disks could continue as a cluster, and that there are too few new initial members
 * to form one. */
#include "tests/protocol/sim/sim_run.h"

#include <dgraft/inspect.h>

#include <stdlib.h>
#include <string.h>

/* After this many election timeouts, all leases of the old cluster have expired. */
#define LEASE_TIMEOUTS 2u

/* How long a node that remembers the old cluster must have been running, reachable for all, before new disks must know
 * of it. */
#define REMEMBERED_TIMEOUTS 12u

/* The operator gives up the old cluster after this time without a leader. */
#define MAX_WAIT_TIMEOUTS 10u

/* Returns whether the nodes of a set could commit anything, with a membership that one of them knows. */
static bool decides(const struct dgraft_membership *membership, dgraft_node_set set)
{
    return sim_members_majority(membership, set);
}

/* Returns whether a disk itself shows that something was committed, and which disks the members had. Otherwise it
 * contradicts no new cluster, and is like a new one, whatever its log contains. */
static bool remembers(const struct sim_node *node)
{
    const struct sim_ghost *ghost = &node->check->ghosts[node->id];
    const struct dgraft_membership *members = &ghost->seen.membership;
    for (dgraft_node_set left = dgraft_membership_all(members); left != 0; left &= left - 1) {
        if (dgraft_membership_store(members, dgraft_node_set_first(left)) == 0 || ghost->last < members->index) {
            return false;
        }
    }
    const struct dgraft_inspect_visitor silent = {.context = NULL};
    struct dgraft_inspect_summary summary = {.commit = 0};
    struct dgraft_why why;
    return dgraft_inspect(&node->disk->fs, "data", &silent, &summary, &why) == DGRAFT_OK && summary.commit >= 2;
}

bool sim_initial_members_could_begin(const struct sim_run *run, const struct dgraft_membership *members)
{
    uint32_t count = 1;
    for (dgraft_node_id id = 1; id <= run->plan.initial_members; id++) {
        count += !dgraft_node_set_has(dgraft_membership_all(members), id) && !remembers(&run->nodes[id]);
    }
    return 2 * count > run->plan.initial_members;
}

/* Returns the nodes whose old disks stay in use; 0: none can. */
static dgraft_node_set pick_left(struct sim_run *run)
{
    const struct sim_membership *now = sim_members_committed(&run->check);
    const dgraft_node_set initial_members = (UINT64_C(1) << run->plan.initial_members) - 1;
    const dgraft_node_id first = (dgraft_node_id)sim_random_between(&run->acts_random, 1, run->plan.nodes);
    const dgraft_node_id second = (dgraft_node_id)sim_random_between(&run->acts_random, 1, run->plan.nodes);
    const dgraft_node_set left = dgraft_node_set_of(first) | dgraft_node_set_of(second);
    if (now == NULL || decides(&now->membership, left) ||
        !dgraft_node_set_majority(initial_members & ~left, initial_members)) {
        return 0;
    }

    for (dgraft_node_set rest = left; rest != 0; rest &= rest - 1) {
        const struct sim_ghost *ghost = &run->check.ghosts[dgraft_node_set_first(rest)];
        if (!remembers(&run->nodes[dgraft_node_set_first(rest)]) || decides(&ghost->seen.membership, left)) {
            return 0;
        }
    }
    return left;
}

/* A deposed leader repeats the fragments of an append for some seconds. A node that waits to join would take them, as it
 * would from a leader. */
static bool has_led(const struct sim_check *check, dgraft_node_id id)
{
    bool found = false;
    for (dgraft_term term = 1; term < check->term_capacity; term++) {
        found = found || check->terms[term].leader == id;
    }
    return found;
}

static void go_home(struct sim_run *run, struct sim_node *node)
{
    if (run->at[node->address] == node->id) {
        run->at[node->address] = 0;
    }
    node->address = node->home = node->id;
    run->at[node->id] = node->id;
}

/* Begins a new history. The old one is kept for the nodes that still belong to it. */
static bool begin_anew(struct sim_run *run)
{
    run->before = malloc(sizeof *run->before);
    if (run->before == NULL) {
        return sim_check_fail(&run->check, "out of memory");
    }

    *run->before = run->check;
    run->before->newer = &run->check;
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        run->nodes[id].check = run->before;
    }

    memset(run->actors, 0, sizeof run->actors);
    run->began_ns = run->now_ns;
    run->operations_before = run->operation_count;
    return sim_begin_history(run);
}

void sim_recreate(struct sim_run *run)
{
    if (run->before != NULL || run->reformatted || run->plan.rot != 0 || run->plan.initial_members < 3) {
        return;
    }

    const dgraft_node_set left = pick_left(run);
    if (left == 0) {
        return;
    }

    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        /* An operator does not format a disk before a leader without followers has stepped down. */
        const bool leads = run->check.ghosts[id].seen.role == DGRAFT_ROLE_LEADER;
        const bool elsewhere = run->nodes[id].address != id;
        if (!dgraft_node_set_has(left, id) || leads || elsewhere ||
            sim_random_chance(&run->acts_random, SIM_PERCENT(60)) || has_led(&run->check, id)) {
            sim_node_crash(&run->nodes[id], SIM_CRASH_PROCESS);
        }
    }

    if (sim_check_broken(&run->check) || !begin_anew(run)) {
        return;
    }

    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        struct sim_node *node = &run->nodes[id];
        go_home(run, node);
        if (!dgraft_node_set_has(left, id) && !sim_node_replace_disk(node, SIM_DISK_FIRST)) {
            return;
        }
    }

    run->counts.of[SIM_COUNT_ACT_RECREATE]++;
    sim_trace_line(&run->trace, 0, "the cluster is created again; the disks of %llx are left over",
                   (unsigned long long)left);
}

void sim_give_up_old(struct sim_run *run, bool led, uint64_t since_ns)
{
    const bool patient = run->now_ns < since_ns + MAX_WAIT_TIMEOUTS * run->election_timeout_ns;
    for (dgraft_node_id id = 1; id <= run->plan.nodes && (led || !patient); id++) {
        struct sim_node *node = &run->nodes[id];
        if (node->check == &run->check) {
            continue;
        }
        sim_node_crash(node, SIM_CRASH_PROCESS);
        const bool initial = id <= run->plan.initial_members;
        sim_trace_line(&run->trace, id, led ? "gets a new disk in the place of the old cluster's" : "starts over");
        if (!sim_node_replace_disk(node, led && initial ? SIM_DISK_REPLACES : SIM_DISK_FIRST)) {
            return;
        }
    }
}

bool sim_of_before(const struct sim_run *run, const struct sim_operation *operation)
{
    return operation->number <= run->operations_before || operation->check != &run->check;
}

void sim_served(struct sim_run *run, const struct sim_operation *operation)
{
    const uint64_t over_ns = run->began_ns + LEASE_TIMEOUTS * run->election_timeout_ns;
    if (run->before != NULL && operation->check == run->before && operation->begun_ns > over_ns) {
        sim_check_fail(&run->check, "I-ONE: node %u serves operation %llu for a cluster that is no more",
                       operation->node, (unsigned long long)operation->number);
    }
}

/* Returns whether the new disks that a node of the old cluster does not remember are a majority of the initial members.
 * They may elect a leader: their predecessors were removed from the old cluster, or never belonged to it. */
static bool others_elect(const struct sim_run *run, dgraft_node_id old)
{
    const struct dgraft_membership *known = &run->before->ghosts[old].seen.membership;
    uint32_t count = 0;
    for (dgraft_node_id id = 1; id <= run->plan.initial_members; id++) {
        count += run->nodes[id].check == &run->check && dgraft_membership_store(known, id) == 0;
    }
    return 2 * count > run->plan.initial_members;
}

/* Whether or not its node runs, the old disk of an initial member prevents a first election. */
static void check_all_are_new(struct sim_run *run, const struct sim_node *leader)
{
    for (dgraft_node_id id = 1; id <= run->plan.initial_members; id++) {
        if (run->nodes[id].check == run->before) {
            sim_check_fail(&run->check, "I-FOUND: new disks elect node %u, although node %u has the old cluster's data",
                           leader->id, id);
        }
    }
}

void sim_check_creation(struct sim_run *run, const struct sim_node *leader)
{
    const uint64_t long_ns = REMEMBERED_TIMEOUTS * run->election_timeout_ns;
    if (leader->check == &run->check && !run->plan.members_have_met) {
        check_all_are_new(run, leader);
    }
    if (run->before == NULL || leader->check != &run->check || run->check.committed_last > 1 || run->storming ||
        run->now_ns < run->parted_ns + long_ns) {
        return;
    }

    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        if (run->nodes[id].address != run->nodes[id].home) {
            return; /* they may have asked another one */
        }
    }

    for (dgraft_node_id id = 1; id <= run->plan.initial_members;
         id++) { /* new disks do not know of other nodes to ask */
        const struct sim_node *node = &run->nodes[id];
        if (node->check == run->before && node->driver != NULL && run->now_ns > node->awake_ns + long_ns &&
            !others_elect(run, id)) {
            sim_check_fail(&run->check, "I-FOUND: new disks elect node %u, and node %u answers, which remembers others",
                           leader->id, id);
        }
    }
}

/* Simulates an operator, and somebody who replaces disks. Members are added, removed, promoted and demoted at random,
 * and a disk is wiped and returned under its old id. While a member's disk is gone, usually only its removal is
 * requested (except in the act "careless"). A disk is taken only if every other voter knows its identity;
 * sim_operator.c takes one at any time. */
#include "tests/protocol/sim/sim_run.h"

#include <stdlib.h>

static const struct dgraft_core_status *seen(const struct sim_run *run, dgraft_node_id id)
{
    return &run->check.ghosts[id].seen;
}

static struct sim_node *leader_of(struct sim_run *run)
{
    struct sim_node *leader = NULL;
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        struct sim_node *node = &run->nodes[id];
        if (node->driver != NULL && seen(run, id)->role == DGRAFT_ROLE_LEADER &&
            (leader == NULL || seen(run, id)->term > seen(run, leader->id)->term)) {
            leader = node;
        }
    }
    return leader;
}

/* Returns a member of the newest committed membership whose disk is not the recorded one; 0: none. */
static dgraft_node_id wiped_member(const struct sim_run *run)
{
    const struct sim_membership *now = sim_members_committed(&run->check);
    for (dgraft_node_id id = 1; now != NULL && id <= run->plan.nodes; id++) {
        const uint64_t store = sim_members_disk_id(&run->check, &now->membership, id);
        const bool old = run->nodes[id].check != &run->check;
        if ((store != 0 && store != run->check.ghosts[id].store) ||
            (old && dgraft_node_set_has(dgraft_membership_all(&now->membership), id))) {
            return id;
        }
    }
    return 0;
}

/* Returns whether the leader will accept the node's new disk id by itself. */
static bool comes_back(const struct sim_node *node)
{
    return node->successor != 0 || node->replaced;
}

static void answered(void *context, const struct dgraft_change_answer *answer)
{
    struct sim_node *node = context;
    uint64_t *counts = node->run->counts.of;
    node->changing = false;
    if (node->cause != NULL && !node->dying) {
        node->cause->refused = answer->fate == DGRAFT_PROPOSAL_REFUSED;
    }
    counts[SIM_COUNT_CHANGE_DONE] += answer->fate == DGRAFT_PROPOSAL_COMMITTED;
    counts[SIM_COUNT_CHANGE_REFUSED] += answer->fate == DGRAFT_PROPOSAL_REFUSED;
    counts[SIM_COUNT_CHANGE_UNKNOWN] += answer->fate == DGRAFT_PROPOSAL_UNKNOWN;
    sim_trace_line(&node->run->trace, node->id, "answers the change: %s", answer->why != NULL ? answer->why : "done");
}

static bool others_away(const struct sim_run *run, dgraft_node_id member)
{
    const struct sim_membership *now = sim_members_committed(&run->check);
    for (dgraft_node_id id = 1; now != NULL && id <= run->plan.nodes; id++) {
        if (id != member && run->nodes[id].driver == NULL && dgraft_node_set_has(now->membership.voters, id)) {
            return true;
        }
    }
    return wiped_member(run) != 0;
}

static void ask(struct sim_run *run, struct sim_node *node, enum dgraft_change_kind kind, dgraft_node_id member)
{
    if (node->driver == NULL || node->changing) {
        return;
    }

    node->change = (struct dgraft_change){.kind = kind,
                                          .member = member,
                                          .address = sim_address(run->nodes[member].home),
                                          .store = run->check.ghosts[member].store,
                                          .context = node,
                                          .answered = answered};
    if (dgraft_driver_change(node->driver, &node->change) == DGRAFT_OK) {
        run->counts.of[SIM_COUNT_ACT_CARELESS] += sim_does(run, SIM_ACT_CARELESS) && others_away(run, member);
        node->changing = true;
        node->cause = kind == DGRAFT_CHANGE_REMOVE      ? sim_cause_new(run, SIM_REMOVES, member)
                      : kind <= DGRAFT_CHANGE_ADD_VOTER ? sim_cause_new(run, SIM_ADDS, member)
                                                        : NULL;
        sim_trace_line(&run->trace, node->id, "is asked for change %u of node %u", (unsigned)kind, member);
        sim_node_plan_turn(node, run->now_ns);
    }
}

bool sim_ask(struct sim_run *run, enum dgraft_change_kind kind, dgraft_node_id member)
{
    struct sim_node *leader = leader_of(run);
    if (leader == NULL || leader->changing) {
        return false;
    }
    ask(run, leader, kind, member);
    return leader->changing;
}

/* Returns a random id from the set; 0 if it is empty. */
static dgraft_node_id pick(struct sim_run *run, dgraft_node_set set)
{
    uint32_t count = dgraft_node_set_count(set);
    if (count == 0) {
        return 0;
    }
    for (uint64_t nth = sim_random_below(&run->random, count); nth > 0; nth--) {
        set &= set - 1;
    }
    return dgraft_node_set_first(set);
}

void sim_change(struct sim_run *run, struct sim_node *node)
{
    const struct dgraft_membership *now = &seen(run, node->id)->membership;
    const dgraft_node_set everybody = (UINT64_C(1) << run->plan.nodes) - 1;
    const dgraft_node_set non_members = everybody & ~dgraft_membership_all(now);
    const dgraft_node_id wiped = wiped_member(run);
    const uint64_t drawn = sim_random_below(&run->random, 100);
    enum dgraft_change_kind kind = DGRAFT_CHANGE_REMOVE;
    dgraft_node_id member = 0;

    const bool careless =
        wiped != 0 && sim_does(run, SIM_ACT_CARELESS) && sim_random_chance(&run->acts_random, SIM_PERCENT(50));
    if (wiped != 0 && comes_back(&run->nodes[wiped]) && drawn < 80 && !careless) {
        return; /* the leader accepts such a disk by itself; now and then an operator is faster */
    }
    if (wiped != 0 && !careless) {
        member = wiped;
    } else if (drawn < 45 && non_members != 0) {
        kind = drawn < 12 ? DGRAFT_CHANGE_ADD_LEARNER : DGRAFT_CHANGE_ADD_VOTER;
        member = pick(run, non_members);
    } else if (drawn < 60 && now->learners != 0) {
        kind = DGRAFT_CHANGE_PROMOTE;
        member = pick(run, now->learners);
    } else if (drawn < 68) {
        kind = DGRAFT_CHANGE_DEMOTE;
        member = pick(run, now->voters);
    } else if (drawn < 78 && dgraft_node_set_has(now->voters, node->id)) {
        member = node->id; /* the leader removes itself */
    } else {
        member = pick(run, now->voters | now->learners);
    }

    /* Entries on only one disk are lost if that disk is damaged. */
    const bool leaves = kind == DGRAFT_CHANGE_REMOVE || kind == DGRAFT_CHANGE_DEMOTE;
    const dgraft_node_set left = now->voters & ~dgraft_node_set_of(member);
    if (member != 0 && !(leaves && run->plan.rot != 0 && left == dgraft_node_set_of(run->plan.rotting)) &&
        !sim_calls_take_change(run, kind, member)) {
        ask(run, node, kind, member);
    }
}

/* Returns whether all nodes but one (0: all) know the newest membership, which must not be joint, and no newer one is
 * under way. */
static bool members_stable(const struct sim_run *run, const struct sim_membership *now, dgraft_node_id but)
{
    if (now == NULL || now->membership.outgoing != 0 || now->membership.promote != 0 || sim_calls_operating(run)) {
        return false;
    }

    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        const struct sim_ghost *ghost = &run->check.ghosts[id];
        const bool member = dgraft_node_set_has(dgraft_membership_all(&now->membership), id);
        if (id == but) {
            continue;
        }
        if (run->nodes[id].changing) {
            return false;
        }
        if (member && (run->nodes[id].driver == NULL || ghost->seen.membership.index != now->position.index ||
                       ghost->last < now->position.index)) {
            return false;
        }
        if (member && dgraft_membership_store(&now->membership, id) != ghost->store) {
            return false; /* not recorded, or wiped already */
        }
    }
    return true;
}

bool sim_members_stable_without(const struct sim_run *run, dgraft_node_id node)
{
    const struct sim_membership *now = sim_members_committed(&run->check);
    return members_stable(run, now, node) && dgraft_node_set_count(now->membership.voters) >= 3 &&
           dgraft_node_set_has(now->membership.voters, node);
}

/* Chooses how to format a disk: usually as one that replaces a lost one; now and then as on the first day. But two of
 * three initial members that begin again are a cluster of their own, which nothing distinguishes from the first one;
 * sim_recreate.c tries that. */
static enum sim_disk_use draw_use(struct sim_run *run, const struct sim_node *node, const struct sim_membership *now)
{
    const bool initial = node->id <= run->plan.initial_members && run->plan.initial_members >= 3 && !run->reformatted &&
                         sim_random_chance(&run->random, SIM_PERCENT(50)) &&
                         !sim_initial_members_could_begin(run, &now->membership);
    run->reformatted = run->reformatted || initial;
    return initial ? SIM_DISK_INITIAL : SIM_DISK_JOINS;
}

void sim_wipe(struct sim_run *run, struct sim_node *node)
{
    const struct sim_membership *now = sim_members_committed(&run->check);

    if (run->plan.rot != 0 || node->driver == NULL || !members_stable(run, now, 0) ||
        dgraft_node_set_count(now->membership.voters) < 3 || !dgraft_node_set_has(now->membership.voters, node->id)) {
        return;
    }
    sim_node_crash(node, SIM_CRASH_POWER);
    if (!sim_check_broken(&run->check) && sim_node_replace_disk(node, draw_use(run, node, now))) {
        run->counts.of[SIM_COUNT_WIPED]++;
        sim_trace_line(&run->trace, node->id, "comes back with an empty disk");
    }
}

void sim_operate(struct sim_run *run)
{
    struct sim_node *leader = leader_of(run);
    const dgraft_node_id wiped = wiped_member(run);
    if (leader != NULL && wiped != 0 && !comes_back(&run->nodes[wiped])) {
        ask(run, leader, DGRAFT_CHANGE_REMOVE, wiped);
    }
}

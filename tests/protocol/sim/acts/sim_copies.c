/* Replaces a node's directory by an older copy: from a backup, a virtual machine's snapshot, or because a disk lost
 * writes.
 *
 * Such a disk has forgotten votes and acknowledgements without knowing it. The simulator does this only when it cannot
 * lose committed entries. All other voters, present and since the copy was made, must hold everything that the disk
 * holds, follow the leader of the newest term, and have longer logs than the copy. Then no committed entry depends on
 * this disk, and its vote cannot elect a node with a shorter log. This includes voters that were removed since, because
 * the copy still counts them. A copy from a time when the node was the only voter is never used, because that node
 * would lead without asking any other. The test is that the node catches up again, even with a leader that remembers
 * its acknowledgements.
 *
 * The act "revert" sets back all voters but one, in the healthy cluster at the end of a run. That one keeps running, or
 * starts first. I-LC must still hold: the others elect none of themselves while they lack its entries. */
#include "sim_stage.h"

#include <stdlib.h>

#define REVERTED_ENTRIES  6u
#define REVERTED_TIMEOUTS 40u /* longer than a report stays fresh */

struct sim_copy {
    dgraft_node_id node;
    struct sim_disk *disk;
    struct sim_ghost ghost;
    uint64_t successor;
};

static void free_copy(struct sim_copy *copy)
{
    if (copy != NULL) {
        dgraft_sim_disk_close(copy->disk);
        sim_ghost_free(&copy->ghost);
        free(copy);
    }
}

void sim_copy_free(struct sim_run *run)
{
    free_copy(run->copy);
    run->copy = NULL;
}

/* Kills a node, and copies its directory. Returns NULL after a finding. */
static struct sim_copy *copy_directory(struct sim_node *node)
{
    struct sim_run *run = node->run;
    sim_node_crash(node, SIM_CRASH_PROCESS);
    struct sim_copy *copy = calloc(1, sizeof *copy);
    if (copy == NULL || (copy->disk = dgraft_sim_disk_copy(node->disk)) == NULL ||
        !sim_ghost_copy(node->check, node->id, &copy->ghost)) {
        free(copy);
        sim_check_fail(&run->check, "out of memory");
        return NULL;
    }

    copy->node = node->id;
    copy->successor = node->successor;
    sim_trace_line(&run->trace, node->id, "its directory is copied");
    return copy;
}

/* Gives the copy's disk to its node, which must be down. */
static void put_back(struct sim_node *node, struct sim_copy *copy)
{
    dgraft_sim_disk_close(node->disk);
    node->disk = copy->disk;
    copy->disk = NULL;
    node->stored_elsewhere = true;
    sim_check_set_back(node->check, node->id, &copy->ghost);
    sim_trace_line(&node->run->trace, node->id, "its directory is set back to the copy");
}

static void take_copy(struct sim_run *run)
{
    struct sim_node *node = &run->nodes[sim_random_between(&run->acts_random, 1, run->plan.nodes)];
    if (node->driver != NULL && node->check == &run->check) {
        run->copy = copy_directory(node);
    }
}

/* Returns whether a voter has everything on the disk that will be replaced, and more than the copy. */
static bool holds_more(const struct sim_run *run, dgraft_node_id id, dgraft_term term)
{
    const struct sim_ghost *other = &run->check.ghosts[id];
    const struct sim_ghost *ghost = &run->check.ghosts[run->copy->node];
    const dgraft_index last = sim_ghost_last(ghost);
    const dgraft_index copied = sim_ghost_last(&run->copy->ghost);
    const dgraft_term copied_term = sim_ghost_term(&run->check, &run->copy->ghost, copied);
    const bool led = other->seen.role == DGRAFT_ROLE_FOLLOWER || other->seen.role == DGRAFT_ROLE_LEADER;
    return run->nodes[id].driver != NULL && led && other->seen.term == term && other->state_term == term &&
           sim_ghost_last(other) >= last && sim_ghost_last(other) > copied &&
           sim_ghost_term(&run->check, other, last) == sim_ghost_term(&run->check, ghost, last) &&
           sim_ghost_term(&run->check, other, copied) == copied_term;
}

/* Returns the membership in force at the end of the copy; NULL if there is none yet. */
static const struct sim_membership *copied_members(const struct sim_run *run)
{
    const struct sim_ghost *ghost = &run->copy->ghost;
    const dgraft_index last = sim_ghost_last(ghost);
    return sim_members_at(&run->check, (struct dgraft_position){last, sim_ghost_term(&run->check, ghost, last)});
}

/* Returns all voters of the copy's membership and of those since. */
static dgraft_node_set voters_since(const struct sim_run *run)
{
    const struct sim_members *members = &run->check.members;
    const struct sim_membership *copied = copied_members(run);
    dgraft_node_set voters = 0;
    for (uint32_t i = 0; i < members->count; i++) {
        const struct sim_membership *item = &members->items[i];
        if (copied == NULL || item->position.index >= copied->position.index) {
            voters |= item->membership.voters | item->membership.outgoing;
        }
    }
    return voters;
}

static bool costs_nothing(const struct sim_run *run)
{
    const struct sim_ghost *ghost = &run->check.ghosts[run->copy->node];
    const dgraft_term term = ghost->seen.term;
    if (!sim_members_stable_without(run, run->copy->node) || term >= run->check.term_capacity ||
        run->check.terms[term].leader == 0 || ghost->state_term != term) {
        return false;
    }

    for (dgraft_node_set left = voters_since(run) & ~dgraft_node_set_of(run->copy->node); left != 0; left &= left - 1) {
        if (!holds_more(run, dgraft_node_set_first(left), term)) {
            return false;
        }
    }
    return true;
}

/* Returns whether the node, started from the copy, would lead without asking any other node. */
static bool leads_alone(const struct sim_run *run)
{
    const struct sim_membership *members = copied_members(run);
    return members == NULL || sim_members_majority(&members->membership, dgraft_node_set_of(run->copy->node));
}

void sim_set_back(struct sim_run *run)
{
    if (run->plan.forgets) {
        return; /* another disk may be lost while this node is not a voter */
    }
    if (run->copy == NULL) {
        take_copy(run);
        return;
    }

    struct sim_node *node = &run->nodes[run->copy->node];
    const bool same = run->copy->ghost.store == run->check.ghosts[node->id].store && node->check == &run->check;
    if (!same || leads_alone(run)) { /* it has another disk since, or would lead besides the others */
        sim_copy_free(run);
        return;
    }
    if (node->driver == NULL || !costs_nothing(run)) {
        return;
    }

    sim_node_crash(node, SIM_CRASH_PROCESS);
    if (sim_check_broken(&run->check)) {
        return;
    }

    run->set_back = node->id;
    run->held = sim_ghost_last(&run->check.ghosts[node->id]);
    put_back(node, run->copy);
    sim_copy_free(run);
    run->counts.of[SIM_COUNT_ACT_COPY]++;
}

/* A start knows the commit index of the last write, which trails the log. So one command would not be enough. */
static bool commit_commands(struct sim_run *run, dgraft_node_set members)
{
    const dgraft_index enough = run->check.committed_last + REVERTED_ENTRIES;
    struct sim_node *leader = sim_stage_settle(run, members);
    while (leader != NULL && run->check.committed_last < enough) {
        (void)sim_propose(run, leader, SIM_COMMAND_BYTES_MIN);
        leader = sim_stage_settle(run, members);
    }
    return leader != NULL;
}

static bool revert_voters(struct sim_run *run, const struct dgraft_membership *membership, struct sim_copy **copies)
{
    struct sim_node *survivor = sim_stage_pick(run, SIM_ACT_REVERT, membership->voters);
    const dgraft_node_set reverted = membership->voters & ~dgraft_node_set_of(survivor->id);
    for (dgraft_node_set left = reverted; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        copies[id] = copy_directory(&run->nodes[id]);
        sim_node_open(&run->nodes[id]);
    }
    if (!commit_commands(run, dgraft_membership_all(membership))) {
        return false;
    }

    for (dgraft_node_set left = reverted; left != 0; left &= left - 1) {
        sim_node_crash(&run->nodes[dgraft_node_set_first(left)], SIM_CRASH_PROCESS);
    }
    if (sim_random_chance(&run->act_random[SIM_ACT_REVERT], SIM_PERCENT(50))) {
        sim_stage_restart(survivor);
    }
    for (dgraft_node_set left = reverted; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        put_back(&run->nodes[id], copies[id]);
        sim_node_open(&run->nodes[id]);
    }

    run->counts.of[SIM_COUNT_ACT_REVERT]++;
    return sim_go_on(run, run->now_ns + REVERTED_TIMEOUTS * run->election_timeout_ns);
}

bool sim_revert(struct sim_run *run)
{
    const struct sim_node *leader = sim_only_leader(run);
    if (!sim_does(run, SIM_ACT_REVERT) || sim_does(run, SIM_ACT_VOLUME) || !sim_stage_is_clear(run) || leader == NULL) {
        return true;
    }

    const struct dgraft_membership membership = sim_stage_status(leader).core.membership;
    if (dgraft_node_set_count(membership.voters) < 3) {
        return true; /* no majority can do without the survivor */
    }

    struct sim_copy *copies[SIM_NODES_MAX] = {NULL};
    run->stages_health = true;
    const bool holds =
        sim_stage_settle(run, dgraft_membership_all(&membership)) != NULL && revert_voters(run, &membership, copies);
    for (dgraft_node_id id = 1; id <= run->plan.nodes; id++) {
        free_copy(copies[id]);
    }
    return holds;
}

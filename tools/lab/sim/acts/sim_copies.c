/* Replaces a node's directory by an older copy: from a backup, a virtual machine's snapshot, or because a disk lost
 * writes.
 *
 * Such a disk has forgotten votes and acknowledgements without knowing it. The simulator does this only when it cannot
 * lose committed entries. All other voters, present and since the copy was made, must hold everything that the disk
 * holds, follow the leader of the newest term, and have longer logs than the copy. Then no committed entry depends on
 * this disk, and its vote cannot elect a node with a shorter log. This includes voters that were removed since, because
 * the copy still counts them. A copy from a time when the node was the only voter is never used, because that node
 * would lead without asking any other. The test is that the node catches up again, even with a leader that remembers
 * its acknowledgements. */
#include "sim_run.h"

#include <stdlib.h>

struct sim_copy {
    dgraft_node_id node;
    struct sim_disk *disk;
    struct sim_ghost ghost;
    uint64_t successor;
};

void sim_copy_free(struct sim_run *run)
{
    if (run->copy != NULL) {
        dgraft_sim_disk_close(run->copy->disk);
        sim_ghost_free(&run->copy->ghost);
        free(run->copy);
        run->copy = NULL;
    }
}

static void take_copy(struct sim_run *run)
{
    struct sim_node *node = &run->nodes[sim_random_between(&run->acts_random, 1, run->plan.nodes)];
    if (node->driver == NULL || node->check != &run->check) {
        return;
    }

    sim_node_crash(node, SIM_CRASH_PROCESS);
    struct sim_copy *copy = calloc(1, sizeof *copy);
    if (copy == NULL || (copy->disk = dgraft_sim_disk_copy(node->disk)) == NULL ||
        !sim_ghost_copy(node->check, node->id, &copy->ghost)) {
        free(copy);
        sim_check_fail(&run->check, "out of memory");
        return;
    }

    copy->node = node->id;
    copy->successor = node->successor;
    run->copy = copy;
    sim_trace_line(&run->trace, node->id, "its directory is copied");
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

    dgraft_sim_disk_close(node->disk);
    run->set_back = node->id;
    run->held = sim_ghost_last(&run->check.ghosts[node->id]);
    node->disk = run->copy->disk;
    run->copy->disk = NULL;
    node->stored_elsewhere = true;
    sim_check_set_back(node->check, node->id, &run->copy->ghost);
    sim_copy_free(run);
    run->counts.of[SIM_COUNT_ACT_COPY]++;
    sim_trace_line(&run->trace, node->id, "its directory is set back to the copy");
}

/* The act "forward": nodes have the option `forward`, and clients propose at any of them. Besides the rules for all
 * commands, those of one node must take effect in the order in which it accepted them (I-ORDER). */
#include "tests/protocol/sim/sim_run.h"

#define AT_ANY_NODE 550000u /* per million proposals */

bool sim_forwards(const struct sim_run *run)
{
    return sim_does(run, SIM_ACT_FORWARD) || sim_does(run, SIM_ACT_CALLS);
}

bool sim_forwards_proposals(const struct sim_run *run)
{
    return sim_does(run, SIM_ACT_FORWARD) && !sim_does(run, SIM_ACT_CALLS);
}

bool sim_forward_at_any_node(struct sim_run *run)
{
    return sim_does(run, SIM_ACT_FORWARD) && sim_random_chance(&run->act_random[SIM_ACT_FORWARD], AT_ANY_NODE);
}

dgraft_node_set sim_forward_removed(const struct sim_run *run)
{
    dgraft_node_set removed = 0;
    for (dgraft_node_id id = 1; id <= run->plan.initial_members; id++) {
        const struct dgraft_core_status *seen = &run->check.ghosts[id].seen;
        if (seen->membership.index != 0 && seen->applied >= seen->membership.index &&
            !dgraft_node_set_has(dgraft_membership_all(&seen->membership), id)) {
            removed |= dgraft_node_set_of(id);
        }
    }
    return removed;
}

/* Commands in a client's own session are exempt, because the client also tries them at other nodes. */
bool sim_forward_check_order(struct sim_run *run)
{
    const struct sim_operation *newest[SIM_NODES_MAX] = {NULL};

    for (uint64_t i = 0; i < run->operation_count; i++) {
        const struct sim_operation *operation = run->operations[i];
        const struct sim_operation *before = newest[operation->node];
        if (operation->proposal.answered == NULL || operation->done_by == 0) {
            continue;
        }
        if (before != NULL && before->incarnation == operation->incarnation && before->done_by >= operation->done_by) {
            return sim_check_fail(&run->check, "I-ORDER: node %u accepted operation %llu before %llu", operation->node,
                                  (unsigned long long)before->number, (unsigned long long)operation->number);
        }
        newest[operation->node] = operation;
    }
    return true;
}

/* A leader follows one stream of each node. If frames of two processes overtake each other, it may store items of
 * either again, and only their sessions keep them from being applied twice. */
bool sim_forward_check_copies(struct sim_run *run)
{
    for (dgraft_index index = 1; index <= run->check.committed_last; index++) {
        const struct sim_committed *committed = &run->check.committed[index];
        struct sim_operation *operation = committed->operation != 0 ? run->operations[committed->operation - 1] : NULL;
        if (operation == NULL || operation->proposal.answered == NULL ||
            dgraft_node_set_has(run->check.terms[committed->term].restarted, operation->node)) {
            continue;
        }
        if (operation->stored_in == committed->term) {
            return sim_check_fail(&run->check, "I-ONCE: the leader of term %llu stores operation %llu twice",
                                  (unsigned long long)committed->term, (unsigned long long)operation->number);
        }
        operation->stored_in = committed->term;
    }
    return true;
}

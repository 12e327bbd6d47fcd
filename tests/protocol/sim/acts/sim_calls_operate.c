/* Programs that change the members, transfer the leadership, raise the version and save, on any member
 * (sim_calls.h). */
#include "sim_calls.h"

#include <stdio.h>

static struct sim_random *random_of(struct sim_run *run)
{
    return &run->act_random[SIM_ACT_CALLS];
}

static bool concerns_learner(enum operation_kind kind)
{
    return kind == OPERATION_ADD_LEARNER || kind == OPERATION_PROMOTE || kind == OPERATION_DEMOTE;
}

static bool is_operating(const struct sim_run *run, dgraft_node_id id)
{
    const struct sim_call *call = run->calls->operations[id];
    return call != NULL && sim_call_waits(call);
}

bool sim_calls_operating(const struct sim_run *run)
{
    for (dgraft_node_id id = 1; run->calls != NULL && id <= run->plan.nodes; id++) {
        if (is_operating(run, id)) {
            return true;
        }
    }
    return run->calls != NULL && run->phase != SIM_PHASE_FAULTS && run->now_ns < run->calls->may_take_effect_ns;
}

static void operate(struct sim_replica *replica, enum operation_kind kind, uint32_t subject)
{
    struct sim_run *run = replica->node->run;
    struct operation operation = {.kind = kind, .id = kind != OPERATION_UPGRADE ? subject : 0, .version = subject};
    struct sim_call *call = is_operating(run, replica->node->id) ? NULL : sim_call_new(replica, SIM_CALL_OPERATION);
    if (call == NULL) {
        return;
    }
    if (dgraft_operation_adds(kind)) {
        call->address = run->nodes[subject].home;
        (void)snprintf(operation.address, sizeof operation.address, "%s", sim_address(run->nodes[subject].home));
    }
    if (dgraft_operation_adds(kind) || kind == OPERATION_REMOVE || kind == OPERATION_UPGRADE) {
        const enum sim_effect_kind effect = dgraft_operation_adds(kind) ? SIM_ADDS
                                            : kind == OPERATION_REMOVE  ? SIM_REMOVES
                                                                        : SIM_UPGRADES;
        call->cause = sim_cause_new(run, effect, subject);
    }

    call->what = kind;
    call->subject = subject;
    call->begun_commit = run->check.committed_last;
    run->calls->operations[call->node] = call;
    sim_trace_line(&run->trace, call->node, "calls operation kind %d for %u", (int)kind, subject);
    const bool patient = sim_random_chance(random_of(run), SIM_PERCENT(70));
    const struct dgraft_replica_call options =
        sim_call_options(call, replica, patient ? 3000 : sim_call_draw_timeout_ms(run));
    (void)sim_call_started(call, dgraft_calls_operate_async(&replica->replica, &operation, &options));
}

/* Makes an operation on any member, instead of the request that an operator was about to give a driver. */
static bool take_over(struct sim_run *run, enum operation_kind kind, uint32_t subject)
{
    if (run->calls == NULL || !sim_random_chance(random_of(run), SIM_PERCENT(80))) {
        return false;
    }

    const uint64_t first = sim_random_below(random_of(run), run->plan.nodes);
    for (uint32_t i = 0; i < run->plan.nodes; i++) {
        struct sim_replica *replica = sim_replica_of(run, (dgraft_node_id)(1 + (first + i) % run->plan.nodes));
        if (replica != NULL) {
            operate(replica, kind, subject);
            return true;
        }
    }
    return false;
}

/* With a damaged log it matters which voters are left, and a call may take effect much later. */
bool sim_calls_take_change(struct sim_run *run, enum dgraft_change_kind kind, dgraft_node_id member)
{
    static const enum operation_kind kinds[] = {[DGRAFT_CHANGE_ADD_LEARNER] = OPERATION_ADD_LEARNER,
                                                [DGRAFT_CHANGE_ADD_VOTER] = OPERATION_ADD,
                                                [DGRAFT_CHANGE_PROMOTE] = OPERATION_PROMOTE,
                                                [DGRAFT_CHANGE_DEMOTE] = OPERATION_DEMOTE,
                                                [DGRAFT_CHANGE_REMOVE] = OPERATION_REMOVE};
    return run->plan.rot == 0 && kind != DGRAFT_CHANGE_MOVE && take_over(run, kinds[kind], member);
}

bool sim_calls_take_upgrade(struct sim_run *run, uint32_t version)
{
    return take_over(run, OPERATION_UPGRADE, version);
}

void sim_calls_operate(struct sim_replica *replica)
{
    struct sim_run *run = replica->node->run;
    const uint64_t drawn = sim_random_below(random_of(run), 100);
    if (drawn < 20) {
        operate(replica, OPERATION_TRANSFER, (uint32_t)sim_random_below(random_of(run), run->plan.nodes + 1));
    } else if (drawn < 30 && run->plan.snapshots.every != 0) {
        operate(replica, OPERATION_SAVE, 0);
    } else if (drawn >= 70 && run->plan.churn != 0) {
        sim_change(run, replica->node);
    }
}

void sim_calls_operation_turned(struct sim_run *run, dgraft_node_id id)
{
    struct sim_call *call = run->calls->operations[id];
    if (call == NULL || call->pending) {
        return;
    }

    run->calls->operations[id] = NULL;
    if (call->end == DGRAFT_REPLICA_UNKNOWN) {
        run->calls->may_take_effect_ns = run->now_ns + run->election_timeout_ns;
    }

    call->ended_commit = run->check.committed_last;
    run->counts.of[SIM_COUNT_CALLS_OPERATED] += call->end == DGRAFT_REPLICA_DONE;
    run->counts.of[SIM_COUNT_CALLS_LEARNERS] += call->end == DGRAFT_REPLICA_DONE && concerns_learner(call->what);
    if (call->cause != NULL) {
        call->cause->refused = call->end == DGRAFT_REPLICA_NOT_DONE;
    }

    for (struct sim_call *earlier = call->earlier; earlier != NULL && call->end == DGRAFT_REPLICA_NOT_DONE;
         earlier = earlier->earlier) {
        if (earlier->cause != NULL) {
            earlier->cause->settled_at = call->ended_commit;
        }
    }

    struct sim_replica *replica = sim_replica_of(run, id);
    if (call->end == DGRAFT_REPLICA_UNKNOWN && run->phase == SIM_PHASE_FAULTS && replica != NULL &&
        call->incarnation == replica->node->incarnation && sim_random_chance(random_of(run), SIM_PERCENT(70))) {
        operate(replica, call->what, call->subject);
        struct sim_call *again = run->calls->operations[id];
        if (again != NULL && again->address == call->address) {
            again->earlier = call;
        }
    }
}

/* Returns the nodes that are as a change of this kind leaves them. */
static dgraft_node_set nodes_after(enum operation_kind kind, const struct dgraft_membership *members)
{
    if (kind == OPERATION_ADD || kind == OPERATION_PROMOTE) {
        return members->voters | members->promote;
    }
    return kind == OPERATION_REMOVE ? ~dgraft_membership_all(members) : members->learners & ~members->promote;
}

/* Returns whether a committed membership had the result of a call at some time during it. A member that knows of
 * its own removal cannot ask whether it was added again. */
static bool members_showed(const struct sim_call *call)
{
    const struct sim_check *check = &call->run->check;
    const bool removes_itself = call->what == OPERATION_REMOVE && call->subject == call->node;
    for (dgraft_index index = removes_itself ? 1 : call->begun_commit; index <= call->ended_commit; index++) {
        const struct sim_membership *found =
            index != 0 ? sim_members_at(check, (struct dgraft_position){index, check->committed[index].term}) : NULL;
        const struct dgraft_membership *members = found != NULL ? &found->membership : NULL;
        if (members != NULL && members->outgoing == 0 &&
            dgraft_node_set_has(nodes_after(call->what, members), call->subject)) {
            return true;
        }
    }
    return false;
}

/* Returns whether the node has led a term that was not over before the call. */
static bool has_led(const struct sim_call *call)
{
    const struct sim_check *check = &call->run->check;
    for (dgraft_term term = call->begun_commit != 0 ? check->committed[call->begun_commit].term : 1;
         term < check->term_capacity; term++) {
        if (check->terms[term].leader == call->subject) {
            return true;
        }
    }
    return false;
}

static bool was_in_force(const struct sim_call *call)
{
    switch (call->what) {
    case OPERATION_ADD:
    case OPERATION_ADD_LEARNER:
    case OPERATION_PROMOTE:
    case OPERATION_DEMOTE:
    case OPERATION_REMOVE:
        return members_showed(call);
    case OPERATION_TRANSFER:
        return call->subject == 0 || has_led(call);
    case OPERATION_UPGRADE:
        return sim_version_at(&call->run->check, call->ended_commit) >= call->subject;
    case OPERATION_SAVE:
        break;
    }
    return true;
}

bool sim_calls_check_operation(const struct sim_call *call)
{
    return call->end != DGRAFT_REPLICA_DONE || call->ended_commit == 0 || was_in_force(call) ||
           sim_check_fail(&call->run->check,
                          "I-CALL: operation kind %d for %u is DONE on node %u at %llu ms, and was "
                          "not in force",
                          (int)call->what, call->subject, call->node, (unsigned long long)(call->ended_ns / NS_PER_MS));
}

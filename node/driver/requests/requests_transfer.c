/* Transfers of leadership: one at a time is requested, and its result is reported once. */
#include "requests_parts.h"

enum dgraft_status dgraft_transfer_submit(struct requests *requests, struct dgraft_transfer *transfer)
{
    if (transfer->ended == NULL) {
        return DGRAFT_STATUS_MISUSE;
    }

    struct inbox *inbox = dgraft_inbox_lock(requests);
    enum dgraft_status status = DGRAFT_OK;
    if (inbox->closed) {
        status = DGRAFT_STATUS_CLOSED;
    } else if (inbox->transferring) {
        status = DGRAFT_STATUS_BUSY;
    } else {
        inbox->transfer = transfer;
        inbox->transferring = true;
    }
    dgraft_inbox_unlock(requests);
    return status;
}

/* Returns a transfer requested since the last turn; NULL: none. */
static struct dgraft_transfer *take_in_transfer(struct requests *requests)
{
    if (!dgraft_inbox_has(requests, WAITING_TRANSFER)) {
        return NULL;
    }
    struct inbox *inbox = dgraft_inbox_lock(requests);
    struct dgraft_transfer *came = inbox->transfer;
    inbox->transfer = NULL;
    dgraft_inbox_unlock(requests);
    return came;
}

static void end_transfer(struct requests *requests, enum dgraft_outcome how, dgraft_node_id leader)
{
    struct dgraft_transfer *transfer = requests->transfer.asked;
    requests->transfer.asked = NULL;
    dgraft_inbox_lock(requests)->transferring = false; /* `ended` may request the next one */
    dgraft_inbox_unlock(requests);
    dgraft_base_call_ended(requests->base, transfer, how, leader);
}

/* Returns whether the target is another voter that has not answered since the request. If it was paused, it would take
 * over when it continues, long after the transfer has failed. And writes would stop for nothing. */
static bool awaits_target(const struct pending_transfer *transfer, const struct dgraft_core_status *core)
{
    if (core->role != DGRAFT_ROLE_LEADER || core->transfer_target != 0) {
        return false; /* there is nothing to wait for: the core decides at once */
    }

    for (uint32_t i = 0; i < core->peer_count; i++) {
        if (core->peers[i].id == transfer->asked->target) {
            return core->peers[i].voter && core->peers[i].answered_round <= transfer->round;
        }
    }
    return false; /* the target is no peer: it is this node, no member, or 0, which lets the core choose */
}

bool dgraft_transfer_next_event(struct requests *requests, struct dgraft_event *event)
{
    const struct base *base = requests->base;
    struct pending_transfer *transfer = &requests->transfer;
    struct dgraft_transfer *came = take_in_transfer(requests);
    struct dgraft_core_status core;
    if (came == NULL && (transfer->asked == NULL || transfer->id != 0)) {
        return false; /* there is no transfer, or the core has it already */
    }

    dgraft_core_status(base->core, &core);
    if (came != NULL) {
        *transfer = (struct pending_transfer){.asked = came, .round = core.round, .since_ns = base->now_ns};
    }
    if (!awaits_target(transfer, &core)) {
        transfer->id = dgraft_base_next_id(requests->base);
        *event = (struct dgraft_event){.kind = DGRAFT_EVENT_TRANSFER};
        event->u.transfer = (struct dgraft_event_transfer){.id = transfer->id, .target = transfer->asked->target};
        return true;
    }

    /* A new request starts a round of heartbeats at once. The target has an election timeout to answer one. */
    if (came != NULL) {
        dgraft_reads_begin_round(requests);
    } else if (base->now_ns - transfer->since_ns >= base->options.core.election_timeout_ns) {
        end_transfer(requests, DGRAFT_OUTCOME_EXPIRED, core.self);
    }
    return false;
}

/* The driver also starts transfers of its own, and no request waits for their outcomes. */
void dgraft_transfer_take_outcome(struct requests *requests, const struct dgraft_action_outcome *outcome)
{
    if (requests->transfer.asked != NULL && requests->transfer.id == outcome->id) {
        end_transfer(requests, outcome->outcome, outcome->leader);
    }
}

/* Ends a transfer because the node closes or opens its storage again: it is unknown whether the target will lead. A
 * request in the inbox can wait for the next turn, unless the node closes. */
void dgraft_transfer_end(struct requests *requests)
{
    if (requests->base->closing && requests->transfer.asked == NULL) {
        requests->transfer.asked = take_in_transfer(requests);
    }
    if (requests->transfer.asked != NULL) {
        end_transfer(requests, DGRAFT_OUTCOME_UNKNOWN, 0);
    }
}

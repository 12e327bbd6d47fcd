/* Leadership transfer [§3.10]: the leader accepts no more proposals, waits until the target has its whole log, and
 * tells it to campaign at once. It keeps leading until the target's newer term deposes it, so the cluster is without a
 * leader only for the time of an election. If an election timeout passes first, it accepts proposals again.
 *
 * A transfer may be to any voter. Then the leader sends a round of heartbeats, and tells the first voter that answers
 * it and has the whole log: one that was heard a moment ago may have stopped since. If that voter does not campaign,
 * the leader tells the next.
 *
 * A voter is young for one election timeout after its process has started. Behind address translation it may ignore
 * votes during that time, and the cluster would have no leader meanwhile. So it comes after the other voters. */
#include "../parts.h"

/* A voter has this part of an election timeout to campaign. It must sync its vote first, and if the next ones were told
 * meanwhile, they could split the votes. An eighth still leaves time to try several before the transfer expires. */
#define MAX_WAIT_SHARE 8u

/* If a young voter answers first, the others have this part of an election timeout to answer, too. That is less than
 * for a campaign, because an answer needs no sync. */
#define YOUNG_WAIT_SHARE 16u

static void end_transfer(struct step *step, enum dgraft_outcome how)
{
    struct dgraft_core *core = step->core;
    const struct transfer transfer = core->transfer;
    core->transfer = (struct transfer){.target = 0};
    if (transfer.asked) {
        dgraft_core_emit(step, DGRAFT_ACTION_OUTCOME)->u.outcome = (struct dgraft_action_outcome){
            .outcome = how, .of = DGRAFT_OUTCOME_OF_TRANSFER, .leader = core->leader, .id = transfer.id};
    } else if (how == DGRAFT_OUTCOME_EXPIRED && core->leaving_round != 0) {
        dgraft_core_become_follower(step); /* this node is no longer a voter, and the target did not take over */
    }
}

/* Returns whether this peer is a voter and was heard lately: an absent one cannot take over. */
static bool can_take_over(const struct dgraft_core *core, const struct peer *peer)
{
    return dgraft_node_set_has(core->membership.voters, peer->id) &&
           core->now_ns - peer->answered_at_ns < core->config.election_timeout_ns;
}

dgraft_node_id dgraft_core_transfer_best(const struct dgraft_core *core)
{
    const struct peer *best = NULL;
    for (uint32_t i = 0; i < core->peer_count; i++) {
        const struct peer *peer = &core->peers[i];
        if (can_take_over(core, peer) && (best == NULL || peer->match > best->match)) {
            best = peer;
        }
    }
    return best == NULL ? 0 : best->id;
}

static void begin_transfer(struct step *step, dgraft_node_id target)
{
    struct dgraft_core *core = step->core;
    DGRAFT_CORE_ASSERT(core->role == DGRAFT_ROLE_LEADER && target != 0 && target != core->config.self);
    core->transfer = (struct transfer){.target = target,
                                       .term = core->term,
                                       .membership = core->membership.index,
                                       .deadline_ns = dgraft_core_after(core, core->config.election_timeout_ns),
                                       .repeat_ns = core->now_ns};
    dgraft_core_thrift_release(core);
    step->consider_sends = true;
}

void dgraft_core_transfer_to_any(struct step *step, uint64_t round)
{
    struct dgraft_core *core = step->core;
    begin_transfer(step, dgraft_core_transfer_best(core));
    core->transfer.round = round;
    step->broadcast = step->broadcast || round > core->round;
}

/* Returns the outcome of a transfer that does not begin; 0: it may begin. A target of 0 means any voter. */
static enum dgraft_outcome judge_transfer(const struct dgraft_core *core, dgraft_node_id target)
{
    if (core->halted) {
        return DGRAFT_OUTCOME_DISK;
    }
    if (core->role != DGRAFT_ROLE_LEADER) {
        return DGRAFT_OUTCOME_NOT_LEADER;
    }
    if (core->transfer.target != 0) {
        return DGRAFT_OUTCOME_TRANSFERRING; /* two targets would split the votes */
    }

    const dgraft_node_id successor = target != 0 ? target : dgraft_core_transfer_best(core);
    if (successor == core->config.self) {
        return DGRAFT_OUTCOME_DONE;
    }
    if (!dgraft_node_set_has(core->membership.voters, successor)) {
        return DGRAFT_OUTCOME_INVALID; /* it could not be elected, or no voter was heard lately */
    }
    return 0;
}

/* TRANSFER: begins a transfer, or refuses it with the reason. */
enum dgraft_status dgraft_core_transfer(struct step *step)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_event_transfer *event = &step->event->u.transfer;
    const enum dgraft_outcome outcome = judge_transfer(core, event->target);
    if (outcome != 0) {
        dgraft_core_emit(step, DGRAFT_ACTION_OUTCOME)->u.outcome = (struct dgraft_action_outcome){
            .outcome = outcome, .of = DGRAFT_OUTCOME_OF_TRANSFER, .leader = core->leader, .id = event->id};
        return DGRAFT_OK;
    }

    if (event->target == 0) {
        dgraft_core_transfer_to_any(step, core->round + 1);
    } else {
        begin_transfer(step, event->target);
    }
    core->transfer.id = event->id;
    core->transfer.asked = true;
    return DGRAFT_OK;
}

/* Returns the voters that have answered since the transfer began, and have the whole log. */
static dgraft_node_set ready_voters(const struct dgraft_core *core)
{
    dgraft_node_set ready = 0;
    for (uint32_t i = 0; i < core->peer_count; i++) {
        const struct peer *peer = &core->peers[i];
        if (peer->acked_round >= core->transfer.round && peer->match == core->last.index) {
            ready |= dgraft_node_set_of(peer->id);
        }
    }
    return ready & core->membership.voters;
}

/* PEER_STARTED */
void dgraft_core_peer_started(struct step *step)
{
    struct dgraft_core *core = step->core;
    struct peer *peer = dgraft_core_peer(core, step->event->u.peer_started.peer);
    if (peer != NULL) {
        peer->young_until_ns = dgraft_core_after(core, core->config.election_timeout_ns);
    }
}

/* Returns the eligible voters that are not young. */
static dgraft_node_set mature_voters(const struct dgraft_core *core)
{
    dgraft_node_set mature = 0;
    for (uint32_t i = 0; i < core->peer_count; i++) {
        const struct peer *peer = &core->peers[i];
        if (can_take_over(core, peer) && core->now_ns >= peer->young_until_ns) {
            mature |= dgraft_node_set_of(peer->id);
        }
    }
    return mature;
}

/* Returns whether the young voters that are ready still have to wait for a mature one. */
static bool awaits_mature_voter(struct dgraft_core *core)
{
    struct transfer *transfer = &core->transfer;
    if (transfer->young_ns == 0) {
        transfer->young_ns = dgraft_core_after(core, core->config.election_timeout_ns / YOUNG_WAIT_SHARE);
    }
    return core->now_ns < transfer->young_ns;
}

/* Returns the ready voters that should be tried next. One that was told to campaign before has probably declined, even
 * if that was in an earlier transfer. So it comes after the others. */
static dgraft_node_set next_in_turn(struct dgraft_core *core, dgraft_node_set ready)
{
    struct transfer *transfer = &core->transfer;
    const bool has_told_one = transfer->next_ns != 0;
    if ((ready & ~core->told_to_lead) == 0 && has_told_one) {
        if ((ready & ~transfer->told) == 0) {
            transfer->told = 0; /* each has been tried */
        }
        core->told_to_lead = transfer->told; /* voters that only an earlier transfer has tried come next */
    }

    const dgraft_node_set untried = ready & ~core->told_to_lead;
    return untried != 0 ? untried : ready;
}

/* Chooses the target of a transfer to any voter, unless the current one still has time. Returns false if no voter is
 * ready. */
static bool choose_target(struct dgraft_core *core)
{
    struct transfer *transfer = &core->transfer;
    if (core->now_ns < transfer->next_ns) {
        return true;
    }

    const dgraft_node_set ready = ready_voters(core);
    if (ready == 0) {
        return false;
    }

    /* awaits_mature_voter starts a timer, so it is called only if a mature voter may still answer. */
    const dgraft_node_set mature = mature_voters(core);
    const bool mature_may_answer = mature != 0 && (ready & mature) == 0;
    if (mature_may_answer && awaits_mature_voter(core)) {
        return false;
    }

    const dgraft_node_set choice = next_in_turn(core, ready);
    transfer->target = dgraft_node_set_first((choice & mature) != 0 ? choice & mature : choice);
    transfer->next_ns = dgraft_core_after(core, core->config.election_timeout_ns / MAX_WAIT_SHARE);
    transfer->told |= dgraft_node_set_of(transfer->target);
    core->told_to_lead |= dgraft_node_set_of(transfer->target);
    return true;
}

/* Sends TIMEOUT_NOW, and repeats it until the transfer ends; a second copy does no harm. */
static void tell_target(struct step *step)
{
    struct dgraft_core *core = step->core;
    struct transfer *transfer = &core->transfer;
    if (core->now_ns < transfer->repeat_ns) {
        return;
    }

    const bool to_any_voter = transfer->round != 0;
    if (to_any_voter && !choose_target(core)) {
        return;
    }

    const struct peer *peer = dgraft_core_peer(core, transfer->target);
    if (peer == NULL || peer->match != core->last.index) {
        return; /* without the whole log, the target could lose its election [§3.10] */
    }

    struct dgraft_action_send *send =
        dgraft_core_emit_send(step, dgraft_node_set_of(transfer->target), DGRAFT_MESSAGE_TIMEOUT_NOW);
    send->message.u.timeout_now = (struct dgraft_timeout_now){.last = core->last};
    transfer->repeat_ns = dgraft_core_after(core, core->config.heartbeat_interval_ns);
    core->lease_void = true; /* from now on the target may be elected at any time, whatever others have promised */
}

/* Returns whether this node has stepped down by itself before it told anybody to campaign, so that no election is
 * due. */
static bool is_abandoned(const struct dgraft_core *core)
{
    return core->role != DGRAFT_ROLE_LEADER && core->term == core->transfer.term && !core->lease_void;
}

static bool has_succeeded(const struct dgraft_core *core)
{
    const bool to_any_voter = core->transfer.round != 0;
    if (to_any_voter) {
        return core->leader != 0 && core->leader != core->config.self;
    }
    return core->leader == core->transfer.target;
}

/* Continues the transfer under way, or ends it. */
void dgraft_core_transfer_progress(struct step *step)
{
    struct dgraft_core *core = step->core;
    const struct transfer *transfer = &core->transfer;
    if (transfer->target == 0) {
        return;
    }
    if (core->halted) {
        end_transfer(step, DGRAFT_OUTCOME_DISK);
    } else if (has_succeeded(core)) {
        end_transfer(step, DGRAFT_OUTCOME_DONE);
    } else if (core->leader != 0 && core->term != transfer->term) {
        end_transfer(step, DGRAFT_OUTCOME_NOT_LEADER); /* another node than the target leads */
    } else if (core->membership.index != transfer->membership) {
        end_transfer(step, DGRAFT_OUTCOME_CHANGING); /* the target may no longer be a voter */
    } else if (core->now_ns >= transfer->deadline_ns || is_abandoned(core)) {
        end_transfer(step, DGRAFT_OUTCOME_EXPIRED); /* proposals must not wait for a target that has failed [§3.10] */
    } else if (core->role == DGRAFT_ROLE_LEADER && dgraft_core_state_durable(core)) {
        tell_target(step);
    }
}

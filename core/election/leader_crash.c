/* Replaces a crashed leader before the election timeout. The host reports that the leader's port is closed (event
 * LEADER_PORT). The follower then forgets its leader, so it grants votes, and begins an early pre-vote.
 *
 * The rule that protects a living leader stays [§4.2.3]: a voter refuses until it has a report of its own, so a false
 * report at a minority causes no election. Only timing changes, and safety does not depend on timing, except with
 * leases. So reports are ignored with leases.
 *
 * All followers get their reports at almost the same time, so random timeouts do not keep them apart. Three rules do:
 *   - A voter that has refused a pre-vote grants it when its own report arrives, instead of campaigning.
 *   - Of two early pre-candidates, the one with the longer log, or else the lower id, goes on. The other gives up.
 *   - If the vote is split all the same, the first candidacy ends after one or two heartbeat intervals (campaign.c). */
#include "../parts.h"

static bool ranks_higher(struct dgraft_position last, dgraft_node_id id, struct dgraft_position other_last,
                         dgraft_node_id other_id)
{
    return dgraft_position_equal(last, other_last) ? id < other_id : dgraft_position_before(other_last, last);
}

/* Remembers the best pre-vote request that was refused since the leader was last heard. */
void dgraft_core_pre_vote_defer(struct dgraft_core *core, const struct dgraft_message *message)
{
    const struct dgraft_position last = message->u.vote_request.last;
    if (message->term != core->term) {
        return; /* its sender did not follow this term's leader */
    }
    if (core->deferred == 0 || ranks_higher(last, message->from, core->deferred_last, core->deferred)) {
        core->deferred = message->from;
        core->deferred_last = last;
    }
}

/* Decides between this node's early pre-vote, if it has one, and a request that it could grant. Returns whether it
 * grants the request. Otherwise it repeats its own, which the rival may have refused before it had a report. */
bool dgraft_core_pre_vote_yield(struct step *step, const struct dgraft_message *message)
{
    struct dgraft_core *core = step->core;
    if (core->crashed == 0 || core->role != DGRAFT_ROLE_PRE_CANDIDATE) {
        return true;
    }
    if (message->term == core->term &&
        ranks_higher(core->last, core->config.self, message->u.vote_request.last, message->from)) {
        core->requests_due = true;
        return false;
    }
    dgraft_core_become_follower(step);
    return true;
}

/* Grants the pre-vote that was refused, if the candidate's log is complete enough [§3.6.1]. Otherwise begins one,
 * unless this node would rather leave that to the others. */
static void forget_leader(struct step *step)
{
    struct dgraft_core *core = step->core;
    core->crashed = core->leader;
    core->leader = 0;
    if (core->deferred != 0 && !dgraft_position_before(core->deferred_last, core->last)) {
        struct dgraft_message request = {
            .type = DGRAFT_MESSAGE_PRE_VOTE_REQUEST, .from = core->deferred, .term = core->term};
        request.u.vote_request = (struct dgraft_vote_request){.term = core->term + 1, .last = core->deferred_last};
        dgraft_core_recv_pre_vote_request(step, &request);
    } else if (!dgraft_core_avoids_leading(core)) {
        dgraft_core_pre_vote_begin(step);
    }
    core->deferred = 0;
}

void dgraft_core_leader_port(struct step *step)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_event_leader_port *port = &step->event->u.leader_port;
    if (port->leader == 0 || core->halted || core->config.lease_drift_ppm != 0) {
        return;
    }

    /* A report about any other node is outdated. */
    const bool follows_it = core->role == DGRAFT_ROLE_FOLLOWER && port->leader == core->leader;
    if (port->closed && follows_it) {
        forget_leader(step);
    } else if (!port->closed && port->leader == core->crashed) {
        /* The port is open after all, so the node takes its report back and protects that leader again. */
        dgraft_core_become_follower(step);
        core->leader = core->crashed;
        core->crashed = 0;
    }
}

/* Campaigns: a pre-vote, which disturbs no other node, and then a real election [§3.4, §9.6].
 *
 * A slow disk delays a candidacy, but does not prevent it (rule C4):
 *   - A node sends its requests when its term and vote are durable, and only then starts the timer of the candidacy.
 *   - The voters must write their votes, too, so a vote may arrive after that timer has expired. It still counts, until
 *     the node enters another term or follows a leader. Until then its log and its membership cannot change, so the
 *     vote means what it meant when it was requested.
 *   - A voter does not campaign while its own vote is being written, because the candidate may win with it. */
#include "../parts.h"

/* Returns whether this node may campaign. A node whose disk is slow or nearly full may, but waits longer
 * (deadlines.c). */
bool dgraft_core_may_campaign(const struct dgraft_core *core)
{
    return dgraft_core_promotable(core) && core->term < DGRAFT_CORE_TERM_MAX;
}

/* Begins a pre-vote, which asks the voters whether a campaign could be won. */
void dgraft_core_pre_vote_begin(struct step *step)
{
    struct dgraft_core *core = step->core;
    DGRAFT_CORE_ASSERT(core->role != DGRAFT_ROLE_LEADER);
    core->campaign_by_transfer = false;
    if (core->grant_due) { /* its vote for another node is being written, and that node may win with it */
        dgraft_core_election_reset(core);
        return;
    }
    if (!dgraft_core_may_campaign(core)) {
        dgraft_core_become_follower(step);
        dgraft_core_election_reset(core);
        return;
    }

    core->role = DGRAFT_ROLE_PRE_CANDIDATE;
    core->leader = 0;
    core->granted = 0;
    core->requests_due = true;
    core->election_deadline_ns = DGRAFT_CORE_NEVER;
    core->resend_at_ns = DGRAFT_CORE_NEVER;
}

/* Becomes a candidate in the next term, and votes for itself [§3.4]. */
void dgraft_core_campaign_begin(struct dgraft_core *core)
{
    core->role = DGRAFT_ROLE_CANDIDATE;
    core->campaign_early = core->crashed != 0;
    dgraft_core_term_enter(core, core->term + 1, core->config.self);
    core->granted = 0;
    core->votes = dgraft_node_set_of(core->config.self);
    core->requests_due = true;
    core->election_deadline_ns = DGRAFT_CORE_NEVER;
    core->resend_at_ns = DGRAFT_CORE_NEVER;
    core->elections++;
}

/* Sends requests to the voters that have not granted their vote, including those that refused: the reason may no longer
 * apply, for example because their leader has failed. */
static void requests_send(struct step *step)
{
    struct dgraft_core *core = step->core;
    const bool pre_vote = core->role == DGRAFT_ROLE_PRE_CANDIDATE;
    const dgraft_node_set others = dgraft_core_voters(core) & ~(pre_vote ? core->granted : core->votes);

    core->requests_due = false;
    const bool are_first_requests = core->election_deadline_ns == DGRAFT_CORE_NEVER;
    if (are_first_requests) {
        dgraft_core_election_reset(core);
        if (!pre_vote && core->campaign_early) {
            /* The leader is known to be gone, so a split vote need not last for a timeout (leader_crash.c). */
            const dgraft_time_ns interval_ns = core->config.heartbeat_interval_ns;
            core->election_deadline_ns = dgraft_core_after(core, interval_ns + core->election_drawn_ns % interval_ns);
        }
    }

    core->resend_at_ns = dgraft_core_after(core, dgraft_core_resend_interval(core));
    struct dgraft_action_send *send =
        dgraft_core_emit_send(step, others, pre_vote ? DGRAFT_MESSAGE_PRE_VOTE_REQUEST : DGRAFT_MESSAGE_VOTE_REQUEST);
    send->message.u.vote_request = (struct dgraft_vote_request){
        .term = pre_vote ? core->term + 1 : core->term, .last = core->last, .transfer = core->campaign_by_transfer};
}

/* Returns whether this node knows that it lacks committed entries. Then the members whom its log names may not be
 * today's, and their grants prove nothing:
 *   1. 1 and 2 are the voters. The disk of 2 is copied.
 *   2. 1 is removed, so that 2 is the only voter. Then 1 and 3 join.
 *   3. 2 is put back to the copy. 1 leads, and sends it the log.
 *   4. 1 fails when the log of 2 says that 2 is the only voter. */
static bool lacks_entries(const struct dgraft_core *core)
{
    return core->lacks > core->last.index;
}

/* Continues a campaign as far as grants and the disk allow. A node that was removed or became a learner meanwhile gives
 * up: a snapshot may have told it so without making it follow a leader of this term. Its own vote counts only when it
 * is durable, like any other. This also applies to a sole voter, which begins a new term like any candidate, so that no
 * two nodes can lead in one term. */
void dgraft_core_campaign_progress(struct step *step)
{
    struct dgraft_core *core = step->core;
    if (!dgraft_core_promotable(core)) {
        dgraft_core_become_follower(step);
        return;
    }
    if (!dgraft_core_state_durable(core)) {
        return;
    }
    if (dgraft_core_decides(core, core->votes)) { /* also at a pre-candidate, whose last votes have come late */
        dgraft_core_become_leader(step);
        return;
    }
    if (core->role == DGRAFT_ROLE_PRE_CANDIDATE) {
        core->granted |= dgraft_node_set_of(core->config.self);
        if (dgraft_core_decides(core, core->granted)) {
            if (lacks_entries(core)) {
                dgraft_core_become_follower(step);
                dgraft_core_election_reset(core);
            } else {
                dgraft_core_campaign_begin(core); /* a majority would vote, so a new term disturbs nobody [§9.6] */
            }
            return;
        }
    }
    if (core->requests_due) {
        requests_send(step);
    }
}

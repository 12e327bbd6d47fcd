/* A follower whose disk is an older copy: from a backup, a virtual machine's snapshot, or because writes were lost. It
 * has forgotten what it acknowledged and does not know it. A leader sends nothing at or below `match`, so the follower
 * would never receive those entries again.
 *
 * The leader can tell:
 *   1. The follower acknowledges entry m. The leader receives this in round r.
 *   2. The leader sends an append in a later round. The follower refuses it because its log ends below m.
 *   3. It processed that append after it had stored m, so it has lost m.
 * A refusal that echoes round r or an older one may have been overtaken by the acknowledgement, and proves nothing.
 *
 * A follower that has found damage refuses appends in the same way. It repairs itself by sending FETCH to one member
 * after the other, so a refusal counts only if the leader has received no FETCH for long enough to have been asked.
 *
 * The leader then ignores the old acknowledgements and sends the log from where the follower's ends. If the other
 * voters are a majority, the follower becomes a learner meanwhile (change.c): should the leader fail, its vote could
 * elect a node that lacks what it has forgotten.
 */
#include "../parts.h"

/* Returns whether a refusal shows that the peer lacks an entry that it has acknowledged. */
static bool proves_loss(const struct peer *peer, const struct dgraft_append_refuse *refuse)
{
    if (refuse->reason != DGRAFT_REFUSE_MISMATCH) {
        return false;
    }
    if (refuse->prev < peer->match) {
        return false; /* its hint cannot be after `prev`, so it says nothing about `match` */
    }
    return refuse->hint.index < peer->match && refuse->round > peer->match_round;
}

void dgraft_core_check_rollback(struct step *step, struct peer *peer, const struct dgraft_append_refuse *refuse)
{
    struct dgraft_core *core = step->core;
    if (!proves_loss(peer, refuse)) {
        return;
    }
    if (peer->log_short_since_ns == 0) {
        peer->log_short_since_ns = core->now_ns;
    }

    /* A node that repairs its log asks the members in turn. An election timeout for each allows for lost requests. */
    if (core->now_ns - peer->log_short_since_ns < (core->peer_count + 1) * core->config.election_timeout_ns) {
        return;
    }

    dgraft_core_emit(step, DGRAFT_ACTION_NOTICE)->u.notice = (struct dgraft_action_notice){
        .kind = DGRAFT_NOTICE_WENT_BACK, .peer = peer->id, .before = peer->match, .after = refuse->hint.index};
    dgraft_core_peer_begin(core, peer);
    peer->added = true; /* ignores acknowledgements of earlier rounds */
    peer->first_round = core->round + 1;
    peer->rolled_back = true;
    step->broadcast = true;
    core->members_due = true;
}

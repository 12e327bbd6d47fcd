/* Handles TIMEOUT_NOW at the node that is to become the leader [§3.10]. */
#include "parts.h"

/* Campaigns at once, without a pre-vote, because the leader requested it. The node ignores the request in three cases.
 * It does not come from the leader of this term: a late copy must not disturb a newer leader. The node's log is not
 * equal to the leader's, or not durable yet: the campaign would be lost or slow. Or it avoids leading (disk_alarm.c):
 * the leader then keeps leading, or asks another node. */
void dgraft_core_recv_timeout_now(struct step *step, const struct dgraft_message *message)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_position last = message->u.timeout_now.last;
    if (message->term != core->term || core->role != DGRAFT_ROLE_FOLLOWER || core->leader != message->from ||
        !dgraft_position_equal(last, core->last) || core->durable != core->last.index ||
        !dgraft_core_may_campaign(core) || dgraft_core_avoids_leading(core)) {
        core->ignored++;
        return;
    }
    dgraft_core_campaign_begin(core);
    core->campaign_by_transfer = true;
}

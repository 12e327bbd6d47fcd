/* Handles TIMEOUT_NOW at the node that is to become the leader [§3.10]. */
#include "../parts.h"

/* If this node declines, the leader keeps leading, or asks another one. */
static bool accepts_transfer(const struct dgraft_core *core, const struct dgraft_message *message)
{
    /* A late copy must not disturb a newer leader. */
    const bool from_own_leader =
        message->term == core->term && core->role == DGRAFT_ROLE_FOLLOWER && core->leader == message->from;
    if (!from_own_leader) {
        return false;
    }
    if (!dgraft_position_equal(message->u.timeout_now.last, core->last)) {
        return false; /* voters would refuse a log that is behind [§3.6.1] */
    }
    if (core->durable != core->last.index) {
        return false; /* its own vote would wait for the disk, behind these entries */
    }
    return dgraft_core_may_campaign(core) && !dgraft_core_avoids_leading(core);
}

/* Campaigns at once, without a pre-vote, because the leader has requested it. */
void dgraft_core_recv_timeout_now(struct step *step, const struct dgraft_message *message)
{
    struct dgraft_core *core = step->core;
    if (!accepts_transfer(core, message)) {
        core->ignored++;
        return;
    }

    dgraft_core_campaign_begin(core);
    core->campaign_by_transfer = true; /* voters then grant their votes although they hear a leader [§4.2.3] */
}

/* Tells other nodes what they cannot see themselves: that this node cannot store or vote, or has a diverged state;
 * and, as the leader, that it does not hear them, or that they are no members.
 *
 * Notices are bits of an ABOUT. A notice is repeated while it holds, and a healthy cluster sends none. */
#include "peers_parts.h"

/* Values in `understands`. The first three exclude each other. */
#define NOTICE_UNFIT    0x20u
#define NOTICE_UNHEARD  0x40u
#define NOTICE_REMOVED  0x60u
#define NOTICE_STANDING 0x60u /* their mask */
#define NOTICE_DIVERGED 0x80u

/* A notice counts for half the silence limit, and is sent this often in that time. */
#define REPEATS 5u

static dgraft_time_ns valid_ns(const struct peers *peers)
{
    return dgraft_peers_silence_ns(peers) / 2;
}

uint32_t dgraft_peers_notices_for(const struct peers *peers, dgraft_node_id id)
{
    const struct own_notices *own = &peers->notices;
    const struct base *base = peers->base;
    if (dgraft_members_find(&peers->members.now, id) == NULL) {
        return base->leads && peers->members.index <= base->commit ? NOTICE_REMOVED : 0;
    }
    const uint32_t standing = dgraft_node_set_has(own->unheard, id) ? NOTICE_UNHEARD : own->unfit ? NOTICE_UNFIT : 0;
    return standing | (own->diverged ? NOTICE_DIVERGED : 0);
}

/* Returns whether a member has stopped repeating that its state has diverged. It must be asked, because it is either
 * down or right again. */
static bool may_be_withdrawn(const struct peers *peers, dgraft_node_id id)
{
    return dgraft_peers_says_diverged(peers, id) &&
           peers->base->now_ns >= peers->of[id].notices.received_at_ns + valid_ns(peers) / 2;
}

/* They are sent as questions, because routes and round trips take any other ABOUT for an answer. */
void dgraft_peers_send_notices(struct peers *peers, const struct own_notices *own)
{
    const struct base *base = peers->base;
    peers->notices = *own;
    for (uint32_t i = 0; i < peers->members.now.count; i++) {
        const dgraft_node_id id = peers->members.now.items[i].id;
        struct peer_notices *notices = &peers->of[id].notices;
        const uint32_t due = id != base->identity.node ? dgraft_peers_notices_for(peers, id) : 0;
        const bool repeats = due != 0 || may_be_withdrawn(peers, id);
        if (due != notices->sent || (repeats && base->now_ns >= notices->sent_at_ns + valid_ns(peers) / REPEATS)) {
            notices->sent = due;
            notices->sent_at_ns = base->now_ns;
            dgraft_peers_send_about(peers, id, NULL, ABOUT_QUESTION);
        }
    }
}

void dgraft_peers_take_notices(struct peers *peers, dgraft_node_id id, const struct dgraft_about *about)
{
    peers->of[id].notices.received = (uint32_t)about->understands & (NOTICE_STANDING | NOTICE_DIVERGED);
    peers->of[id].notices.received_at_ns = peers->base->now_ns;
}

static uint32_t standing_from(const struct peers *peers, dgraft_node_id id)
{
    const struct peer_notices *notices = &peers->of[id].notices;
    return peers->base->now_ns < notices->received_at_ns + valid_ns(peers) ? notices->received & NOTICE_STANDING : 0;
}

bool dgraft_peers_says_unheard(const struct peers *peers, dgraft_node_id id, dgraft_time_ns since_ns)
{
    return standing_from(peers, id) == NOTICE_UNHEARD && peers->of[id].notices.received_at_ns >= since_ns;
}

bool dgraft_peers_says_removed(const struct peers *peers, dgraft_node_id id)
{
    return standing_from(peers, id) == NOTICE_REMOVED;
}

dgraft_node_set dgraft_peers_unfit(const struct peers *peers)
{
    dgraft_node_set unfit = 0;
    for (uint32_t i = 0; i < peers->members.now.count; i++) {
        const dgraft_node_id id = peers->members.now.items[i].id;
        unfit |= standing_from(peers, id) == NOTICE_UNFIT ? dgraft_node_set_of(id) : 0;
    }
    return unfit;
}

/* This notice does not expire, because a member that is down keeps its state. Its next ABOUT replaces it. */
bool dgraft_peers_says_diverged(const struct peers *peers, dgraft_node_id id)
{
    return (peers->of[id].notices.received & NOTICE_DIVERGED) != 0;
}

static bool is_unfit_or_short(const struct peers *peers, dgraft_node_id id)
{
    const enum dgraft_consent_kind room = dgraft_peers_consent_kind(peers, id, &peers->of[id].room);
    return standing_from(peers, id) == NOTICE_UNFIT || room == DGRAFT_CONSENT_ROOM_SHORT ||
           room == DGRAFT_CONSENT_ROOM_ENDS;
}

bool dgraft_peers_may_not_store(const struct peers *peers, dgraft_node_id id)
{
    return is_unfit_or_short(peers, id) || dgraft_peers_consent_kind(peers, id, &peers->of[id].pause_request) != 0;
}

bool dgraft_peers_would_all_lead(const struct peers *peers)
{
    for (uint32_t i = 0; i < peers->members.now.count; i++) {
        const dgraft_node_id id = peers->members.now.items[i].id;
        if (is_unfit_or_short(peers, id) || dgraft_peers_says_diverged(peers, id)) {
            return false;
        }
    }
    return true;
}

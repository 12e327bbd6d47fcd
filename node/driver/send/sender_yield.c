/* Decides which followers leave the link to the commands (sender_yield.h). */
#include "fragment_private.h"
#include "min_max.h"
#include "sender_parts.h"

/* A commit is late after this time and two round trips. A full link delays it by less (delivery.h). */
#define LATE_NS (150 * NS_PER_MS)

/* Commits have stopped after this time, which is twice what a frame of a backlog may take. */
#define STOPPED_NS (2 * NS_PER_S)

/* A follower is far behind if it lacks more than this, and more than the link carries in a quarter of a second. A
 * nearer one delays little, because it is soon part of the majority. */
#define NEAR_BYTES (UINT64_C(64) * 1024)

/* A follower whose program has waited for the log within this time may lack so many times as much. */
#define WAITING_NS    (10 * NS_PER_S)
#define WAITING_TIMES 16u

#define REST_TIMES  3u
#define REST_MAX_NS NS_PER_S

void dgraft_commit_watch_update(struct commit_watch *watch, dgraft_index commit, dgraft_index last,
                                dgraft_time_ns now_ns)
{
    if (commit != watch->commit) {
        watch->commit = commit;
        watch->advanced_ns = now_ns;
    }
    if (commit >= watch->watched) {
        const bool was_idle = watch->since_ns == 0;
        watch->took_ns = was_idle || commit == last ? 0 : now_ns - watch->since_ns;
        watch->watched = last;
        watch->since_ns = commit == last ? 0 : now_ns;
    }
}

bool dgraft_commit_watch_is_late(const struct commit_watch *watch, dgraft_time_ns trip_ns, dgraft_time_ns now_ns)
{
    if (watch->since_ns == 0 || now_ns - watch->advanced_ns >= STOPPED_NS) {
        return false;
    }
    return dgraft_max(watch->took_ns, now_ns - watch->since_ns) > LATE_NS + 2 * trip_ns;
}

/* Returns the longest base round trip to a voter that keeps up. */
static dgraft_time_ns majority_trip_ns(const struct sender *sender)
{
    const dgraft_node_set voters = dgraft_core_membership(sender->base->core)->voters;
    dgraft_time_ns longest_ns = 0;
    for (dgraft_node_set left = voters & ~sender->yield.far_behind; left != 0; left &= left - 1) {
        longest_ns = dgraft_max(longest_ns, sender->flow.peers[dgraft_node_set_first(left)].delivery.base_ns);
    }
    return longest_ns;
}

void dgraft_sender_yield_update(struct sender *sender)
{
    const struct base *base = sender->base;
    struct sender_yield *yield = &sender->yield;
    if (base->leads) {
        dgraft_commit_watch_update(&yield->watch, base->commit, sender->log->cache.end - 1, base->now_ns);
    } else {
        yield->watch = (struct commit_watch){0};
        yield->far_behind = 0;
    }

    const dgraft_node_set before = yield->yielding;
    const bool is_late =
        yield->far_behind != 0 && dgraft_commit_watch_is_late(&yield->watch, majority_trip_ns(sender), base->now_ns);
    yield->yielding = is_late ? yield->far_behind : 0;

    const struct dgraft_transport *transport = base->options.transport;
    for (dgraft_node_set left = before | yield->yielding; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        struct dgraft_address address;
        if (transport->ops->peer_address(transport, id, &address)) {
            dgraft_fragments_set_pace(sender->fragments, &address,
                                      dgraft_node_set_has(yield->yielding, id) ? LANE_YIELDS : LANE_AT_FULL_SPEED);
        }
    }
}

/* Estimates the size of the committed entries that a follower was not sent yet, from those that it was sent last. */
static uint64_t lacking_bytes(const struct peer_flow *peer, const struct dgraft_append *append)
{
    const uint64_t sent = dgraft_sub_or_zero(peer->newest.last, peer->newest.prev.index);
    const uint64_t entry_bytes = sent != 0 ? peer->newest.bytes / sent : DGRAFT_RECORD_HEADER_BYTES;
    return dgraft_min(append->commit - append->prev.index, UINT32_MAX) * entry_bytes;
}

static uint64_t link_rate(const struct sender *sender)
{
    uint64_t rate = 0;
    for (dgraft_node_set left = sender->peers->members.reached; left != 0; left &= left - 1) {
        rate += dgraft_delivery_rate(&sender->flow.peers[dgraft_node_set_first(left)].delivery);
    }
    return rate;
}

void dgraft_sender_yield_note_entries(struct sender *sender, const struct dgraft_action_send *send)
{
    const struct dgraft_append *append = &send->message.u.append;
    struct sender_yield *yield = &sender->yield;
    yield->far_behind &= ~send->receivers;
    if (append->prev.index >= append->commit) {
        return;
    }

    const uint64_t near_bytes = dgraft_max(link_rate(sender) / 4, NEAR_BYTES);
    for (dgraft_node_set left = send->receivers; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        const uint64_t times = sender->base->now_ns < yield->peers[id].waits_until_ns ? WAITING_TIMES : 1;
        if (lacking_bytes(&sender->flow.peers[id], append) > times * near_bytes) {
            yield->far_behind |= dgraft_node_set_of(id);
        }
    }
}

void dgraft_sender_yield_note_chunk(struct sender *sender, dgraft_node_id id)
{
    sender->yield.far_behind |= dgraft_node_set_of(id);
}

void dgraft_sender_yield_note_sent(struct sender *sender, dgraft_node_id id)
{
    sender->yield.peers[id].sent_at_ns = sender->base->now_ns;
}

void dgraft_sender_yield_note_delivered(struct sender *sender, dgraft_node_id id)
{
    struct peer_yield *peer = &sender->yield.peers[id];
    const dgraft_time_ns now_ns = sender->base->now_ns;
    if (dgraft_node_set_has(sender->yield.yielding, id)) {
        peer->rests_until_ns = now_ns + dgraft_min(REST_TIMES * (now_ns - peer->sent_at_ns), REST_MAX_NS);
    }
}

bool dgraft_sender_yield_rests(const struct sender *sender, dgraft_node_id id)
{
    const struct sender_yield *yield = &sender->yield;
    return dgraft_node_set_has(yield->yielding & yield->far_behind, id) &&
           sender->base->now_ns < yield->peers[id].rests_until_ns;
}

void dgraft_sender_yield_note_waiting(struct sender *sender, dgraft_node_id id)
{
    sender->yield.peers[id].waits_until_ns = sender->base->now_ns + WAITING_NS;
}

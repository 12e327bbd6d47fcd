/* Decides which followers leave the link to the commands (sender_yield.h). */
#include "sender_parts.h"
#include "wire/fragments/fragment_private.h"
#include "wire/posix/min_max.h"

/* A commit is late after this time. On a path that is shorter, a transfer at full speed soon recovers from an overflow
 * that it has caused. */
#define LATE_NS (50 * NS_PER_MS)

/* The link holds up a follower if a heartbeat takes this much longer than usual, or a frame of entries this much longer
 * than so many round trips. */
#define HELD_UP_NS  (100 * NS_PER_MS)
#define FRAME_TRIPS 4u

/* Commits have stopped after this time, which is twice what a frame of a backlog may take. */
#define STOPPED_NS (2 * NS_PER_S)

/* A follower is far behind if it lacks more than this, and more than the link carries in NEAR_NS and two round
 * trips. A nearer one delays little, because it is soon part of the majority. */
#define NEAR_BYTES (UINT64_C(64) * 1024)
#define NEAR_NS    (250 * NS_PER_MS)

/* A follower whose program has waited for the log within this time may lack more. */
#define WAITING_NS         (10 * NS_PER_S)
#define WAITING_NEAR_BYTES (UINT64_C(256) * 1024)
#define WAITING_NEAR_NS    (500 * NS_PER_MS)

#define LOCAL_TRIP_NS (5 * NS_PER_MS)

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
        watch->watched = last;
        watch->since_ns = commit == last ? 0 : now_ns;
    }
}

bool dgraft_commit_watch_advances(const struct commit_watch *watch, dgraft_time_ns now_ns)
{
    return now_ns - watch->advanced_ns < STOPPED_NS;
}

bool dgraft_commit_watch_is_late(const struct commit_watch *watch, dgraft_time_ns now_ns)
{
    return watch->since_ns != 0 && now_ns - watch->since_ns > LATE_NS;
}

/* This holds until the next heartbeat is answered. */
void dgraft_sender_yield_note_trip(struct sender *sender, dgraft_node_id id, dgraft_time_ns trip_ns)
{
    const struct base *base = sender->base;
    struct sender_yield *yield = &sender->yield;
    if (!dgraft_node_set_has(yield->far_behind, id) && trip_ns > sender->flow.peers[id].delivery.base_ns + HELD_UP_NS) {
        const dgraft_time_ns until_ns = base->now_ns + trip_ns + base->options.core.heartbeat_interval_ns;
        yield->heartbeats_late_until_ns = dgraft_max(yield->heartbeats_late_until_ns, until_ns);
    }
}

/* Returns the followers that are not far behind, and whose frame is on the link. While one syncs, the link is free. */
static dgraft_node_set find_transferring(const struct sender *sender)
{
    dgraft_node_set transferring = 0;
    for (dgraft_node_set left = sender->flow.busy & ~sender->yield.far_behind; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        if (dgraft_sender_flow_is_transferring(sender, id)) {
            transferring |= dgraft_node_set_of(id);
        }
    }
    return transferring;
}

/* Returns whether the link holds up a follower that is not behind. A backlog in fragments waits in this node, where no
 * heartbeat meets it.
 *
 * The frame after one that was held up counts from its start. Otherwise those that yield would overflow a short queue at
 * the start of each frame, and the follower's window would never recover. */
static bool detect_full_link(struct sender *sender)
{
    struct sender_yield *yield = &sender->yield;
    const dgraft_time_ns now_ns = sender->base->now_ns;
    const dgraft_node_set transferring = find_transferring(sender);
    for (dgraft_node_set left = transferring; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        if (now_ns - yield->peers[id].sent_at_ns > FRAME_TRIPS * sender->flow.peers[id].delivery.base_ns + HELD_UP_NS) {
            yield->held_up |= dgraft_node_set_of(id);
        }
    }

    return (transferring & (yield->held_up | yield->held_up_before)) != 0 || now_ns < yield->heartbeats_late_until_ns;
}

static enum lane_pace pace_of(const struct sender_yield *yield, dgraft_node_id id)
{
    if (dgraft_node_set_has(yield->trickling, id)) {
        return LANE_TRICKLES;
    }
    return dgraft_node_set_has(yield->yielding, id) ? LANE_AVOIDS_QUEUES : LANE_AT_FULL_SPEED;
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
    if (!dgraft_commit_watch_advances(&yield->watch, base->now_ns)) {
        yield->yielding = 0;
    } else if (dgraft_commit_watch_is_late(&yield->watch, base->now_ns)) {
        yield->yielding = yield->far_behind;
    } else {
        yield->yielding &= yield->far_behind;
    }
    yield->trickling = yield->yielding != 0 && detect_full_link(sender) ? yield->yielding : 0;

    const struct dgraft_transport *transport = base->options.transport;
    for (dgraft_node_set left = before | yield->yielding; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        struct dgraft_address address;
        if (transport->ops->peer_address(transport, id, &address)) {
            dgraft_fragments_set_pace(sender->fragments, &address, pace_of(yield, id));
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

/* Returns how much a follower may lack without being far behind. */
static uint64_t near_bytes(const struct sender *sender, dgraft_node_id id)
{
    if (dgraft_node_set_has(sender->yield.yielding, id)) {
        return NEAR_BYTES; /* more would leave at once, overflow the queue, and set it back again */
    }

    const bool waits = sender->base->now_ns < sender->yield.peers[id].waits_until_ns;
    const dgraft_time_ns near_ns = (waits ? WAITING_NEAR_NS : NEAR_NS) + 2 * sender->flow.peers[id].delivery.base_ns;
    return dgraft_max(link_rate(sender) / 1000 * (near_ns / NS_PER_MS), waits ? WAITING_NEAR_BYTES : NEAR_BYTES);
}

void dgraft_sender_yield_note_entries(struct sender *sender, const struct dgraft_action_send *send)
{
    const struct dgraft_append *append = &send->message.u.append;
    sender->yield.far_behind &= ~send->receivers;
    if (append->prev.index >= append->commit) {
        return;
    }

    for (dgraft_node_set left = send->receivers; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        if (lacking_bytes(&sender->flow.peers[id], append) > near_bytes(sender, id)) {
            sender->yield.far_behind |= dgraft_node_set_of(id);
        }
    }
}

void dgraft_sender_yield_note_chunk(struct sender *sender, dgraft_node_id id)
{
    sender->yield.far_behind |= dgraft_node_set_of(id);
}

void dgraft_sender_yield_note_sent(struct sender *sender, dgraft_node_id id)
{
    struct sender_yield *yield = &sender->yield;
    const dgraft_node_set peer = dgraft_node_set_of(id);
    yield->peers[id].sent_at_ns = sender->base->now_ns;
    yield->held_up_before = (yield->held_up_before & ~peer) | (yield->held_up & peer);
    yield->held_up &= ~peer;
}

void dgraft_sender_yield_note_delivered(struct sender *sender, dgraft_node_id id)
{
    struct peer_yield *peer = &sender->yield.peers[id];
    const dgraft_time_ns now_ns = sender->base->now_ns;
    if (dgraft_node_set_has(sender->yield.trickling, id)) {
        peer->rests_until_ns = now_ns + dgraft_min(REST_TIMES * (now_ns - peer->sent_at_ns), REST_MAX_NS);
    }
}

/* On a fast local network, only datagrams outrun a heavy load. A slower path gets its backlog in fragments anyway. */
bool dgraft_sender_yield_needs_fragments(const struct sender *sender, dgraft_node_id id)
{
    const struct sender_yield *yield = &sender->yield;
    const bool is_local = sender->flow.peers[id].delivery.base_ns < LOCAL_TRIP_NS;
    return dgraft_node_set_has(yield->far_behind & (is_local ? yield->trickling : yield->yielding), id);
}

bool dgraft_sender_yield_rests(const struct sender *sender, dgraft_node_id id)
{
    const struct sender_yield *yield = &sender->yield;
    return dgraft_node_set_has(yield->trickling & yield->far_behind, id) &&
           sender->base->now_ns < yield->peers[id].rests_until_ns;
}

void dgraft_sender_yield_note_waiting(struct sender *sender, dgraft_node_id id)
{
    sender->yield.peers[id].waits_until_ns = sender->base->now_ns + WAITING_NS;
}

/* Decides which followers leave the link to the commands (sender_yield.h). A follower that is far behind *yields* once
 * commits are late: its fragments slow down when they meet a queue. If the link still holds up the other followers, it
 * only *trickles*: it has one small message in flight, with rests in between.
 *
 * The thresholds weigh the latency of commands against the time that a follower needs to catch up. */
#include "sender_parts.h"
#include "wire/fragments/fragment_private.h"
#include "wire/posix/min_max.h"

/* A commit is late after this time, so on a path with a longer round trip every commit is. On a shorter path, a
 * transfer at full speed soon recovers from an overflow that it has caused. */
#define LATE_NS (50 * NS_PER_MS)

/* The link holds up a follower if a heartbeat takes this much longer than usual, or a frame of entries this much longer
 * than so many round trips. Less would mistake a peer that is busy for a moment for a full link. */
#define HELD_UP_NS  (100 * NS_PER_MS)
#define FRAME_TRIPS 4u

/* Commits have stopped after this time, which is twice what a frame of a backlog may take: it has a second's data. */
#define STOPPED_NS (2 * NS_PER_S)

/* A follower is far behind if it lacks more than this, and more than the link carries in NEAR_NS and two round
 * trips. A nearer one delays little, because it is soon part of the majority. */
#define NEAR_BYTES (UINT64_C(64) * 1024)
#define NEAR_NS    (250 * NS_PER_MS)

/* A follower whose program has waited for the log within this time may lack more, because its calls wait until it
 * has caught up. */
#define WAITING_NS         (10 * NS_PER_S)
#define WAITING_NEAR_BYTES (UINT64_C(256) * 1024)
#define WAITING_NEAR_NS    (500 * NS_PER_MS)

/* A path with a shorter round trip counts as a local network. */
#define LOCAL_TRIP_NS (5 * NS_PER_MS)

/* On a connection, a follower that trickles rests three times as long as its message took, and so uses about a quarter
 * of the link's time. The limit keeps one slow message from stopping it for long. */
#define REST_TIMES  3u
#define REST_MAX_NS NS_PER_S

void dgraft_commit_watch_update(struct commit_watch *watch, dgraft_index commit, dgraft_index last,
                                dgraft_time_ns now_ns)
{
    if (commit != watch->commit) {
        watch->commit = commit;
        watch->advanced_ns = now_ns;
    }

    /* One entry is timed at a time. Once it is committed, the log's last entry follows, unless that is committed,
     * too. */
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
    return watch->since_ns != 0 && now_ns - watch->since_ns > LATE_NS; /* 0: all entries are committed */
}

/* The heartbeat of a follower that is far behind may have waited behind its own backlog, which does no harm. For any
 * other, a slow heartbeat shows that the link is full. That holds until the next heartbeat should have been
 * answered. */
void dgraft_sender_yield_note_trip(struct sender *sender, dgraft_node_id id, dgraft_time_ns trip_ns)
{
    const struct base *base = sender->base;
    struct sender_yield *yield = &sender->yield;
    const bool was_held_up = trip_ns > sender->flow.peers[id].delivery.base_ns + HELD_UP_NS;
    if (was_held_up && !dgraft_node_set_has(yield->far_behind, id)) {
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

/* Returns whether the link holds up a follower that is not far behind, and notes which. Late heartbeats show that, but
 * frames must be timed, too: a backlog in fragments waits in this node, where it delays no heartbeat.
 *
 * If a frame was held up, the next one counts as held up from its start. Otherwise the followers that yield would
 * overflow a short queue at the start of each frame, and this follower's window would never recover. */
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

    const bool holds_up_frame = (transferring & (yield->held_up | yield->held_up_before)) != 0;
    return holds_up_frame || now_ns < yield->heartbeats_late_until_ns;
}

static enum lane_pace pace_of(const struct sender_yield *yield, dgraft_node_id id)
{
    if (dgraft_node_set_has(yield->trickling, id)) {
        return LANE_TRICKLES;
    }
    return dgraft_node_set_has(yield->yielding | yield->unawaited, id) ? LANE_AVOIDS_QUEUES : LANE_AT_FULL_SPEED;
}

static bool is_quorum(dgraft_node_set ids, const struct dgraft_membership *members)
{
    return dgraft_node_set_majority(ids, members->voters) && dgraft_node_set_majority(ids, members->outgoing);
}

/* Returns the followers that no call waits for, and that a commit does not need. With even shares of a full link, all
 * followers would be slow until one falls behind by chance. If that one's program has calls, they would time out
 * although their commands are committed: a follower's call ends only when that follower has the entry. */
static dgraft_node_set find_unawaited(const struct sender *sender)
{
    const struct base *base = sender->base;
    const struct dgraft_membership *members = dgraft_core_membership(base->core);
    dgraft_node_set awaited = dgraft_node_set_of(base->identity.node);
    for (dgraft_node_set left = sender->peers->members.reached & ~sender->yield.far_behind; left != 0;
         left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        if (base->now_ns < sender->yield.peers[id].waits_until_ns) {
            awaited |= dgraft_node_set_of(id);
        }
    }

    /* Complete the quorum with followers that were part of it before. */
    dgraft_node_set more = sender->peers->members.reached & ~sender->yield.far_behind & ~sender->yield.unawaited;
    for (more &= members->voters | members->outgoing; more != 0 && !is_quorum(awaited, members); more &= more - 1) {
        awaited |= dgraft_node_set_of(dgraft_node_set_first(more));
    }
    return is_quorum(awaited, members) ? sender->peers->members.reached & ~awaited : 0;
}

void dgraft_sender_yield_update(struct sender *sender)
{
    const struct base *base = sender->base;
    struct sender_yield *yield = &sender->yield;
    if (base->leads) {
        dgraft_commit_watch_update(&yield->watch, base->commit, sender->log->cache.end - 1, base->now_ns);
    } else { /* only a leader feeds followers, and a later leadership starts afresh */
        yield->watch = (struct commit_watch){0};
        yield->far_behind = 0;
    }

    const dgraft_node_set before = yield->yielding | yield->unawaited;
    const bool advances = dgraft_commit_watch_advances(&yield->watch, base->now_ns);
    const bool is_late = dgraft_commit_watch_is_late(&yield->watch, base->now_ns);
    if (!advances) {
        yield->yielding = 0; /* there are no commands, or the majority may need a follower that is behind */
    } else if (is_late) {
        yield->yielding = yield->far_behind;
    } else {
        /* A follower yields until it has caught up. Each return to full speed would overflow the queue again. */
        yield->yielding &= yield->far_behind;
    }

    const bool is_full = (is_late || before != 0) && detect_full_link(sender);
    yield->trickling = is_full ? yield->yielding : 0;
    yield->unawaited = is_full && advances ? find_unawaited(sender) : 0;
    yield->link_is_full = is_full && is_late;

    /* The fragments keep their pace, so it must also be reset for a follower that has stopped yielding. */
    const struct dgraft_transport *transport = base->options.transport;
    for (dgraft_node_set left = before | yield->yielding | yield->unawaited; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        struct dgraft_address address;
        if (transport->ops->peer_address(transport, id, &address)) {
            dgraft_fragments_set_pace(sender->fragments, &address, pace_of(yield, id));
        }
    }
}

/* Estimates the size of the committed entries that a follower was not sent yet, from those that it was sent last.
 * Without any, it assumes the smallest record. The count is capped so that the product does not overflow. */
static uint64_t lacking_bytes(const struct peer_flow *peer, const struct dgraft_append *append)
{
    const uint64_t sent = dgraft_sub_or_zero(peer->newest.last, peer->newest.prev.index);
    const uint64_t entry_bytes = sent != 0 ? peer->newest.bytes / sent : DGRAFT_RECORD_HEADER_BYTES;
    return dgraft_min(append->commit - append->prev.index, UINT32_MAX) * entry_bytes;
}

uint64_t dgraft_sender_link_rate(const struct sender *sender)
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
        /* A larger remainder would leave at full speed, overflow the queue, and set the follower back again. */
        return NEAR_BYTES;
    }

    const bool program_waits = sender->base->now_ns < sender->yield.peers[id].waits_until_ns;
    const dgraft_time_ns near_ns =
        (program_waits ? WAITING_NEAR_NS : NEAR_NS) + 2 * sender->flow.peers[id].delivery.base_ns;
    return dgraft_max(dgraft_sender_link_rate(sender) / 1000 * (near_ns / NS_PER_MS),
                      program_waits ? WAITING_NEAR_BYTES : NEAR_BYTES);
}

void dgraft_sender_yield_note_entries(struct sender *sender, const struct dgraft_action_send *send)
{
    const struct dgraft_append *append = &send->message.u.append;
    sender->yield.far_behind &= ~send->receivers;
    if (append->prev.index >= append->commit) {
        return; /* they have been sent all committed entries */
    }

    for (dgraft_node_set left = send->receivers; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        if (lacking_bytes(&sender->flow.peers[id], append) > near_bytes(sender, id)) {
            sender->yield.far_behind |= dgraft_node_set_of(id);
        }
    }
}

/* A follower that is sent a snapshot always counts as far behind, whatever the snapshot's size. */
void dgraft_sender_yield_note_chunk(struct sender *sender, dgraft_node_id id)
{
    sender->yield.far_behind |= dgraft_node_set_of(id);
}

void dgraft_sender_yield_note_sent(struct sender *sender, dgraft_node_id id)
{
    struct sender_yield *yield = &sender->yield;
    const dgraft_node_set peer = dgraft_node_set_of(id);
    yield->peers[id].sent_at_ns = sender->base->now_ns;

    /* A new frame begins, so the peer's bit moves from `held_up` to `held_up_before`. */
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

/* Only fragments can slow down. But on a fast local network, only datagrams outrun a heavy load, so a follower keeps
 * them until it must trickle. A slower path gets its backlog in fragments anyway. */
bool dgraft_sender_yield_needs_fragments(const struct sender *sender, dgraft_node_id id)
{
    const struct sender_yield *yield = &sender->yield;
    const bool is_local = sender->flow.peers[id].delivery.base_ns < LOCAL_TRIP_NS;
    const dgraft_node_set slowed = is_local ? yield->trickling : yield->yielding;

    /* Those sets date from the last update, and the present SEND may have shown that the follower has caught up. */
    return dgraft_node_set_has(slowed & yield->far_behind, id);
}

/* A rest ends early if the follower no longer trickles, or has caught up since that was decided. */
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

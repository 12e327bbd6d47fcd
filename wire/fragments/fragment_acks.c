/* Handles acknowledgements and timeouts for the sending part of the fragment layer: decides which pieces are lost, and
 * ends messages that have arrived or are given up. fragment_sender.c then sends what the window allows.
 *
 * A piece is unsent, in flight, lost (to be sent again), or acknowledged. It is regarded as lost if one later datagram
 * was acknowledged and the piece is late, if three later ones of the same message were (RFC 9002 §6.1), or if nothing
 * was acknowledged for long. Each message is acknowledged by itself, and their acknowledgements overtake each other.
 * Only late pieces are regarded as lost (RFC 8985) once a piece has arrived that three later ones had overtaken, and on
 * every path that is long enough to be timed. */
#include "fragment_lane.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#define REORDER_TOLERANCE 3u
#define SHORT_TRIP_NS     NS_PER_MS
#define PROBES            2u
#define SINGLY_PIECES     256u /* after a loss that only a timeout has revealed */
#define SILENCES_NARROW   3u
#define SILENCES_LAST     16u /* timeouts in a row after which a client's messages are dropped: 6 to 10 seconds */
#define CROWDED_NS        NS_PER_S
#define CROWDED_ROUNDS    3u
#define ACK_WAIT_SHARE    10u /* of give_up_ns: the longest wait for the answer to a message that was slow to send */
#define WRITE_NS_PER_BYTE 16u /* the speed of a slow disk: while a receiver writes a message, it does not answer */

/* What an acknowledgement reports. */
struct newly_acked {
    size_t bytes;           /* that were in flight */
    uint32_t pieces;        /* that were not acknowledged before */
    uint32_t reordered;     /* those of them that were wrongly regarded as lost */
    uint64_t newest;        /* number of the newest of these */
    uint64_t measured;      /* number of the newest one that was sent only once; 0: none */
    dgraft_time_ns trip_ns; /* how long its round trip took */
};

/* Returns whether an acknowledgement is for a piece as it was last sent. If it arrives sooner than a round trip takes,
 * or the path has held the piece beyond a timeout, it is for an earlier sending, and says nothing about datagrams sent
 * since (RFC 8985 §6.2). */
static bool of_last_sending(const struct dgraft_lane *lane, const struct piece *piece, dgraft_time_ns now_ns)
{
    if (!piece->again) {
        return true;
    }
    if (!piece->overtaken && piece->sent_at_ns < lane->flow.held_at_ns) {
        return false;
    }
    return lane->flow.base_ns != 0 && now_ns - piece->sent_at_ns >= lane->flow.base_ns / 2;
}

static void acknowledge(struct dgraft_lane *lane, struct outgoing *message, uint32_t number, dgraft_time_ns now_ns,
                        struct newly_acked *newly_acked)
{
    struct piece *piece = &message->pieces[number];
    if (piece->state == ACKNOWLEDGED) {
        return;
    }

    const uint32_t bytes = datagram_bytes(message, number);
    const bool first_sending = !piece->again || !of_last_sending(lane, piece, now_ns);
    if (piece->overtaken && first_sending) {
        newly_acked->reordered++;
        dgraft_flow_reordered(&lane->flow, &lane->bounds, piece->first_order, now_ns - piece->first_at_ns);
    }
    if (piece->probed && !first_sending) {
        dgraft_flow_tail_lost(&lane->flow, &lane->bounds, piece->first_order);
    }
    if (piece->probed && (!first_sending || lane->flow.base_ns == 0)) {
        lane->singly_left = SINGLY_PIECES; /* the host may drop every batch; then no round trip was ever timed */
    }
    if (piece->state == LOST) {
        message->lost_count--;
        if (!piece->again && !piece->overtaken) {
            dgraft_flow_found(&lane->flow, piece->order);
        }
    } else {
        newly_acked->bytes += bytes;
    }

    piece->state = ACKNOWLEDGED;
    message->acknowledged_count++;
    lane->unacknowledged_bytes -= bytes;
    newly_acked->pieces++;
    if (piece->order > newly_acked->newest && of_last_sending(lane, piece, now_ns)) {
        newly_acked->newest = piece->order;
    }
    if (!piece->again && piece->order > newly_acked->measured) {
        newly_acked->measured = piece->order;
        newly_acked->trip_ns = now_ns - piece->sent_at_ns;
    }
}

static void lose(struct dgraft_lane *lane, struct outgoing *message, uint32_t number)
{
    message->pieces[number].state = LOST;
    message->pieces[number].overtaken = false;
    message->lost_count++;
    lane->flow.in_flight_bytes -= datagram_bytes(message, number);
}

static void note_queue(struct dgraft_fragments *fragments, const struct dgraft_lane *lane, dgraft_time_ns now_ns)
{
    if (!lane->peer) {
        fragments->clients.queued_at_ns = now_ns;
    }
}

/* A client that was briefly off its CPU acknowledges late, too, but only the pieces that were under way. */
static void count_queued_round(struct dgraft_lane *lane, dgraft_time_ns now_ns, dgraft_time_ns trip_ns)
{
    if (lane->path.queued_ns != now_ns) {
        lane->queued_rounds = 0;
    } else if (lane->queued_rounds == 0 || now_ns - trip_ns >= lane->queued_round_ns) {
        lane->queued_rounds++;
        lane->queued_round_ns = now_ns;
    }
    if (lane->queued_rounds >= CROWDED_ROUNDS) {
        lane->crowded_at_ns = now_ns;
    }
}

/* Marks the pieces that later ones have overtaken as lost, in all messages: the end of one is overtaken by the next. */
static void find_lost(struct dgraft_fragments *fragments, struct dgraft_lane *lane, dgraft_time_ns now_ns)
{
    const dgraft_time_ns late = dgraft_flow_late(&lane->flow);
    const bool in_order = lane->flow.reorder_ns == 0 && lane->flow.smoothed_ns < SHORT_TRIP_NS;
    lane->late_ns = DGRAFT_FRAGMENT_NEVER;
    for (struct outgoing *message = lane->first; message != NULL; message = message->next) {
        for (uint32_t i = message->base; i < message->unsent; i++) {
            struct piece *piece = &message->pieces[i];
            if (piece->state != IN_FLIGHT || piece->order >= lane->newest) {
                continue;
            }
            if ((in_order && piece->order + REORDER_TOLERANCE <= message->newest) ||
                now_ns >= piece->sent_at_ns + late) {
                lose(lane, message, i);
                piece->overtaken = !piece->again;
                fragments->stats.pieces_overtaken++;
                note_queue(fragments, lane, now_ns);
                lane->crowded_at_ns = now_ns;
                dgraft_flow_lost(&lane->flow, &lane->bounds, piece->order);
            } else if (piece->sent_at_ns + late < lane->late_ns) {
                lane->late_ns = piece->sent_at_ns + late;
            }
        }
    }
}

/* Returns whether the acknowledgement names a piece that was never sent. */
static bool acknowledges_unsent(const struct outgoing *message, const struct dgraft_fragment *ack)
{
    if (ack->number > message->unsent) {
        return true;
    }
    for (uint32_t bit = message->unsent - ack->number; bit < ack->payload_bytes * 8; bit++) {
        if (dgraft_fragment_bit(ack, bit)) {
            return true;
        }
    }
    return false;
}

static struct outgoing *find_message(const struct dgraft_lane *lane, uint64_t number)
{
    struct outgoing *message = lane != NULL ? lane->first : NULL;
    while (message != NULL && message->number != number) {
        message = message->next;
    }
    return message;
}

/* Postpones the deadlines after an acknowledgement. Otherwise a very large entry would never get through a bad path,
 * because it would always begin again. All other messages wait for the oldest, so its progress counts for all of them.
 * Progress of a newer message counts only for those that have not begun, so that a message without progress is given up
 * in the end. */
static void extend_deadlines(const struct dgraft_fragments *fragments, struct dgraft_lane *lane,
                             const struct outgoing *message, dgraft_time_ns now_ns)
{
    const dgraft_time_ns deadline_ns = now_ns + fragments->options.give_up_ns;
    for (struct outgoing *waits = lane->first; waits != NULL; waits = waits->next) {
        if (message == lane->first || waits == message || waits->unsent == 0) {
            waits->deadline_ns = dgraft_min(deadline_ns, waits->latest_ns);
        }
    }
}

/* Ends a message that has arrived. The longer it took, the more a needless copy would cost, and the longer its receiver
 * may take to answer. Messages that have overtaken it are answered after it. */
static void complete(struct dgraft_fragments *fragments, struct dgraft_lane *lane, struct outgoing *message,
                     dgraft_time_ns now_ns)
{
    const dgraft_time_ns most_ns = fragments->options.give_up_ns / ACK_WAIT_SHARE;
    const dgraft_time_ns took_ns = dgraft_min(now_ns - message->begun_ns, most_ns);
    const dgraft_time_ns write_ns = (dgraft_time_ns)message->message_bytes * WRITE_NS_PER_BYTE;
    const dgraft_time_ns due_ns = now_ns + dgraft_flow_wait(&lane->flow, &lane->bounds) + write_ns + took_ns;

    for (uint32_t i = 0; i < dgraft_lane_delivered_ring_size(lane); i++) {
        struct delivered *other = &lane->delivered[i];
        if (other->number > message->number && other->ack_due_ns < due_ns + DELIVERED_MAX * write_ns) {
            other->ack_due_ns = due_ns + DELIVERED_MAX * write_ns;
        }
    }

    lane->delivered[lane->delivered_count++ % dgraft_lane_delivered_ring_size(lane)] =
        (struct delivered){.key = message->key, .number = message->number, .ack_due_ns = due_ns};
    fragments->stats.messages_sent++;
    dgraft_lane_end_message(fragments, lane, message);
}

static void note_round_trip(struct dgraft_fragments *fragments, struct dgraft_lane *lane,
                            const struct newly_acked *newly_acked, dgraft_time_ns now_ns)
{
    dgraft_path_measured(&lane->path, now_ns, newly_acked->trip_ns);
    if (!lane->peer) {
        dgraft_lane_pace_client(fragments, lane, now_ns);
        count_queued_round(lane, now_ns, newly_acked->trip_ns);
    }
    if (!lane->trickles) {
        dgraft_path_adapt_modestly(&lane->path, now_ns, newly_acked->trip_ns,
                                   lane->flow.in_flight_bytes + newly_acked->bytes);
    }
    if (lane->path.queued_ns == now_ns) {
        fragments->queued_until_ns = now_ns + CROWDED_NS;
        note_queue(fragments, lane, now_ns);
    }
    /* A short queue never drains while several lanes share it, so a longer base is not believed then. */
    if (!lane->flow.crowded || lane->flow.base_ns == 0 || lane->path.delivery.base_ns < lane->flow.base_ns) {
        lane->flow.base_ns = lane->path.delivery.base_ns;
    }
    dgraft_flow_measured(&lane->flow, &lane->bounds, newly_acked->measured, newly_acked->trip_ns);
}

enum dgraft_refusal dgraft_fragments_take_ack(struct dgraft_fragments *fragments, dgraft_time_ns now_ns,
                                              const struct dgraft_fragment *ack)
{
    struct dgraft_lane *lane = dgraft_lane_find(fragments, ack->stream);
    struct outgoing *message = find_message(lane, ack->message);
    if (message == NULL) {
        return DGRAFT_ACCEPT; /* late: the message is complete or was given up */
    }
    if (ack->message_bytes != message->message_bytes || ack->fragment_bytes != message->fragment_bytes ||
        acknowledges_unsent(message, ack)) {
        return DGRAFT_REFUSAL_FIELD;
    }
    if (lane->flow.overflow_bytes != 0 && dgraft_flow_queued(&lane->flow)) {
        fragments->crowded_until_ns = now_ns + CROWDED_NS;
        fragments->crowded_window_bytes = lane->flow.window_bytes;
    }

    if (ack->number == message->count) {
        lane->is_wide = ack->payload_bytes > 0 && dgraft_fragments_may_be_wide(fragments, lane->peer);
    }

    lane->flow.crowded = now_ns < fragments->crowded_until_ns;
    lane->flow.crowded_window_bytes = fragments->crowded_window_bytes;
    if (ack->number > message->base) {
        const dgraft_time_ns trip_ns = now_ns - message->pieces[message->base].first_at_ns;
        dgraft_flow_check_held(&lane->flow, now_ns, trip_ns, now_ns - lane->used_ns);
    }

    struct newly_acked newly_acked = {.bytes = 0};
    for (uint32_t i = message->base; i < message->unsent; i++) {
        if (i < ack->number || dgraft_fragment_bit(ack, i - ack->number)) {
            acknowledge(lane, message, i, now_ns, &newly_acked);
        }
    }

    if (newly_acked.pieces == 0) {
        return DGRAFT_ACCEPT;
    }

    while (message->base < message->count && message->pieces[message->base].state == ACKNOWLEDGED) {
        message->base++;
    }

    fragments->stats.pieces_reordered += newly_acked.reordered;
    fragments->stats.peer_bytes += lane->peer ? newly_acked.bytes : 0;
    fragments->clients.delivered_bytes += lane->peer ? 0 : newly_acked.bytes;
    dgraft_flow_acknowledged(&lane->flow, &lane->bounds, newly_acked.bytes);
    dgraft_delivery_add(&lane->path.delivery, now_ns, newly_acked.bytes);
    lane->advanced_ns = now_ns;
    if (newly_acked.measured != 0) {
        note_round_trip(fragments, lane, &newly_acked, now_ns);
    }
    if (newly_acked.newest != 0) { /* otherwise it may have come for datagrams from before the timeout */
        lane->flow.silences = 0;
    }

    message->newest = dgraft_max(newly_acked.newest, message->newest);
    lane->newest = dgraft_max(newly_acked.newest, lane->newest);
    find_lost(fragments, lane, now_ns);
    extend_deadlines(fragments, lane, message, now_ns);
    if (message->acknowledged_count == message->count) {
        lane->completed++;
        complete(fragments, lane, message, now_ns);
    }

    lane->timer_ns = DGRAFT_FRAGMENT_NEVER; /* dgraft_lane_send_window starts it again */
    lane->used_ns = now_ns;
    dgraft_lane_send_window(fragments, lane, now_ns);
    return DGRAFT_ACCEPT;
}

/* Handles a timeout: regards the oldest pieces as lost, or if that has not helped, all. */
static void time_out(struct dgraft_lane *lane)
{
    const bool first = lane->flow.silences == 0;
    uint32_t left = first ? PROBES : UINT32_MAX;
    for (struct outgoing *message = lane->first; message != NULL; message = message->next) {
        for (uint32_t i = message->base; i < message->unsent && left > 0; i++) {
            if (message->pieces[i].state == IN_FLIGHT) {
                lose(lane, message, i);
                message->pieces[i].probed = first;
                left--;
            }
        }
    }

    if (first) {
        dgraft_flow_probed(&lane->flow);
    } else {
        dgraft_flow_timed_out(&lane->flow, &lane->bounds);
    }
    lane->is_wide = false; /* the receiver may have been replaced by one without wide lanes */
    lane->timer_ns = DGRAFT_FRAGMENT_NEVER;
}

static void give_up(struct dgraft_fragments *fragments, struct dgraft_lane *lane, dgraft_time_ns now_ns)
{
    struct outgoing *next = NULL;
    for (struct outgoing *message = lane->first; message != NULL; message = next) {
        next = message->next;
        if (now_ns >= message->deadline_ns) {
            fragments->stats.messages_given_up++;
            dgraft_lane_end_message(fragments, lane, message);
        } else {
            dgraft_fragments_wake_by(fragments, message->deadline_ns);
        }
    }
}

void dgraft_fragments_wake_lanes(struct dgraft_fragments *fragments, dgraft_time_ns now_ns)
{
    for (struct dgraft_lane *lane = fragments->lanes; lane != NULL; lane = lane->next) {
        give_up(fragments, lane, now_ns);
        if (lane->flow.in_flight_bytes == 0) {
            lane->timer_ns = DGRAFT_FRAGMENT_NEVER;
        } else if (now_ns >= lane->timer_ns) {
            /* Where the path now carries only smaller datagrams, it may never deliver these. Their sender will send the
             * messages again. One timeout does not prove it, because a full queue drops path MTU probes, too. */
            const bool too_large = lane->flow.silences >= SILENCES_NARROW &&
                                   lane->first->fragment_bytes > dgraft_fragments_piece_bytes_to(fragments, lane->peer);
            if (too_large || (!lane->peer && lane->flow.silences >= SILENCES_LAST)) {
                dgraft_lane_give_up(fragments, lane);
            } else {
                time_out(lane);
            }
        }
        if (now_ns >= lane->late_ns) {
            find_lost(fragments, lane, now_ns);
        }
        if (lane->first != NULL) {
            dgraft_lane_send_window(fragments, lane, now_ns);
        }
    }
}

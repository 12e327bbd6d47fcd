/* Turns a message into a frame, which is encoded once for all its receivers, and sends it. */
#include "node/driver/base/promise.h"
#include "sender_parts.h"

/* Drops the fragments that wait at a peer's earlier address. If that one works again, too, they would arrive twice. */
static void cancel_at_old_addresses(struct sender *sender, dgraft_node_set peers)
{
    const struct dgraft_transport *transport = sender->base->options.transport;
    for (; peers != 0; peers &= peers - 1) {
        const dgraft_node_id id = dgraft_node_set_first(peers);
        struct dgraft_address *before = &sender->fragments_to[id];
        struct dgraft_address address;
        if (transport->ops->peer_address(transport, id, &address) && !dgraft_address_equal(&address, before)) {
            dgraft_fragments_cancel(sender->fragments, before);
            *before = address;
        }
    }
}

struct frame_sent dgraft_sender_send_frame(struct sender *sender, const struct dgraft_outgoing *frame,
                                           struct frame_options options)
{
    const struct base *base = sender->base;
    /* A frame without peers in `to` goes to an address. Clients may have a transport of their own for that. */
    const bool uses_client_transport = frame->to == 0 && sender->client_fragments != NULL;
    sender->frames_sent++;
    sender->has_sent = true;
    const struct frame_sent sent = dgraft_frame_send(
        uses_client_transport ? base->options.client_transport : base->options.transport,
        uses_client_transport ? sender->client_fragments : sender->fragments, base->now_ns, frame, options);
    if (sent.fragmented) {
        cancel_at_old_addresses(sender, sent.taken);
        sender->fragments_at_ns = 0; /* the new fragments need a timer */
    }
    return sent;
}

/* Encodes the head of a message into the first piece. The other pieces follow it in its frame. */
static void encode_head(struct sender *sender, const struct dgraft_message *message, dgraft_node_set to)
{
    const struct dgraft_frame_header header = dgraft_base_frame_header(sender->base, to);
    struct iovec *pieces = sender->pieces.items;
    pieces[0].iov_len = dgraft_frame_encode(&header, message, pieces + 1, sender->pieces.count - 1, pieces[0].iov_base);
}

static struct frame_sent send_encoded(struct sender *sender, struct dgraft_outgoing frame, struct frame_options options)
{
    frame.pieces = sender->pieces.items;
    frame.piece_count = sender->pieces.count;
    return dgraft_sender_send_frame(sender, &frame, options);
}

struct frame_sent dgraft_sender_send_pieces(struct sender *sender, const struct dgraft_message *message,
                                            struct dgraft_outgoing frame, struct frame_options options)
{
    encode_head(sender, message, frame.to);
    return send_encoded(sender, frame, options);
}

/* Requests for votes are sent as questions, and their replies as answers, so that a transport can carry them in nng's
 * survey. A reply uses the token of the candidate's newest question. If that is another one by now, it does no harm,
 * because a reply itself says which request it answers. */
static void set_send_class(struct sender *sender, enum dgraft_message_type type, dgraft_time_ns wake_ns,
                           struct dgraft_outgoing *outgoing)
{
    static const enum dgraft_send_class classes[] = {
        [DGRAFT_MESSAGE_PRE_VOTE_REQUEST] = DGRAFT_SEND_QUESTION, [DGRAFT_MESSAGE_PRE_VOTE_GRANT] = DGRAFT_SEND_ANSWER,
        [DGRAFT_MESSAGE_PRE_VOTE_REFUSE] = DGRAFT_SEND_ANSWER,    [DGRAFT_MESSAGE_VOTE_REQUEST] = DGRAFT_SEND_QUESTION,
        [DGRAFT_MESSAGE_VOTE_GRANT] = DGRAFT_SEND_ANSWER,         [DGRAFT_MESSAGE_VOTE_REFUSE] = DGRAFT_SEND_ANSWER};
    if (type >= sizeof classes / sizeof classes[0]) {
        return; /* the types about votes have the lowest numbers, and all others stay one-way */
    }

    outgoing->class_ = classes[type];
    if (outgoing->class_ == DGRAFT_SEND_QUESTION) {
        /* The core asks again or gives up at wake_ns, so later answers need not be awaited. */
        outgoing->answers_within_ns = wake_ns > sender->base->now_ns ? wake_ns - sender->base->now_ns : 0;
    } else {
        uint64_t *token = &sender->asked[dgraft_node_set_first(outgoing->to)];
        outgoing->token = *token;
        *token = 0; /* a question has only one answer */
    }
}

/* A message about votes follows this node's news, in the same datagram: its time of day and its commit index. So a
 * candidate knows its voters' clocks when it stamps its first entry, and learns from a refusal what it lacks. This
 * node's promise precedes such a message, too, and with leases each answer to a leader. */
void dgraft_sender_send_message(struct sender *sender, const struct dgraft_message *message, dgraft_node_set receivers,
                                dgraft_time_ns wake_at_ns)
{
    uint8_t frames[BASE_NEWS_BYTES_MAX + 2 * DGRAFT_FRAME_HEAD_MAX]; /* the transport copies them */
    const struct dgraft_frame_header header = dgraft_base_frame_header(sender->base, receivers);
    struct iovec piece = {.iov_base = frames};
    struct dgraft_outgoing frame = {.to = receivers, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = &piece, .piece_count = 1};
    set_send_class(sender, message->type, wake_at_ns, &frame);

    const bool is_about_votes = frame.class_ != DGRAFT_SEND_ONE_WAY;
    if (is_about_votes) {
        piece.iov_len = dgraft_base_encode_news(sender->base, receivers, frames);
    }
    if (is_about_votes || (sender->base->options.core.lease_drift_ppm != 0 && dgraft_promise_covers(message->type))) {
        piece.iov_len += dgraft_promise_encode(sender->base, receivers, frames + piece.iov_len);
    }
    piece.iov_len += dgraft_frame_encode(&header, message, NULL, 0, frames + piece.iov_len);
    (void)dgraft_sender_send_frame(sender, &frame, (struct frame_options){0});
}

void dgraft_sender_send_payload(struct sender *sender, const struct dgraft_action_send *send,
                                const struct iovec *payload, const struct iovec *next_frame, uint64_t key)
{
    static const uint8_t zeros[8];
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    const struct dgraft_outgoing frame = {.to = send->receivers, .class_ = DGRAFT_SEND_ONE_WAY};

    sender->pieces.items[0] = (struct iovec){.iov_base = head, .iov_len = 0};
    sender->pieces.count = 1;
    if (!dgraft_pieces_add(&sender->pieces, payload->iov_base, payload->iov_len) ||
        !dgraft_pieces_add(&sender->pieces, zeros, dgraft_record_padding((uint32_t)payload->iov_len))) {
        return; /* without memory, the message counts as lost */
    }

    /* The head covers all pieces so far, so the next frame is added afterwards. Neither frame leaves without the
     * other. */
    encode_head(sender, &send->message, frame.to);
    if (next_frame == NULL || dgraft_pieces_add(&sender->pieces, next_frame->iov_base, next_frame->iov_len)) {
        (void)send_encoded(sender, frame, (struct frame_options){.key = key});
    }
}

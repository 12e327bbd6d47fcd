/* Turns a SEND into frames, each encoded once for all its receivers. Records are sent from the window without copying;
 * for a follower that lags further behind, they are read from the segments. A SEND consists of as many frames as the
 * kernel accepts in one message, each in a datagram that can be used alone, so the core learns only once how far the
 * SEND got. Frames larger than a datagram are sent as fragments; so is a backlog, as driver_flow.c decides. */
#include "driver_flow.h"
#include "driver_parts.h"

#include <string.h>

/* A follower must find room for all entries of a frame at once, so a frame in fragments takes only this share of the
 * window's slots. */
#define SLOTS_SHARE 64u

static void say_sent(struct dgraft_driver *driver, const struct dgraft_action_send *send, dgraft_node_set receivers,
                     dgraft_index last, uint64_t bytes)
{
    struct dgraft_event event = {.kind = DGRAFT_EVENT_SENT};
    if (receivers == 0) {
        return;
    }
    event.u.sent = (struct dgraft_event_sent){.receivers = receivers,
                                              .term = send->message.term,
                                              .prev = send->message.u.append.prev.index,
                                              .last = last,
                                              .bytes = bytes};
    dgraft_driver_answer_core(driver, &event);
}

/* Returns a key for an append's fragments, so that the same entries are not sent twice to one receiver. */
static uint64_t append_key(const struct dgraft_message *message, dgraft_index last)
{
    uint64_t key = message->term * UINT64_C(0x9e3779b97f4a7c15) + message->u.append.prev.index;
    return (key * UINT64_C(0xbf58476d1ce4e5b9) + last) | 1;
}

/* Returns the receivers to which the fragments could be sent within the limits. For the others it is as if nothing had
 * been sent. */
static dgraft_node_set send_in_fragments(struct dgraft_driver *driver, dgraft_node_set receivers, uint64_t key)
{
    struct dgraft_transport *transport = driver->options.transport;
    const struct pieces *pieces = &driver->sending.pieces;
    dgraft_node_set taken = 0;
    for (dgraft_node_set left = receivers; left != 0; left &= left - 1) {
        struct dgraft_address address;
        dgraft_node_id id = dgraft_node_set_first(left);
        if (transport->ops->peer_address(transport, id, &address) &&
            dgraft_fragments_send(driver->fragments, driver->now_ns, &address, key, pieces->items, pieces->count) ==
                DGRAFT_OK) {
            taken |= dgraft_node_set_of(id);
        }
    }
    driver->fragments_at_ns = 0;
    return taken;
}

/* Sends a frame, which consists of its head (the first piece) and records, as one datagram. */
static void send_pieces(struct dgraft_driver *driver, struct dgraft_outgoing *outgoing)
{
    struct dgraft_transport *transport = driver->options.transport;
    outgoing->pieces = driver->sending.pieces.items;
    outgoing->piece_count = driver->sending.pieces.count;
    /* The transport counts a failure, and the datagram counts as lost. */
    enum dgraft_status status = transport->ops->send(transport, outgoing);
    (void)status;
}

static void send_datagram(struct dgraft_driver *driver, dgraft_node_set receivers, enum dgraft_piece_life life)
{
    struct dgraft_outgoing outgoing = {.to = receivers, .class_ = DGRAFT_SEND_ONE_WAY, .life = life};
    send_pieces(driver, &outgoing);
}

/* Encodes the head into the first piece. Returns its size. */
static size_t encode_head(struct dgraft_driver *driver, const struct dgraft_message *message, dgraft_node_set receivers)
{
    struct dgraft_frame_header header = {
        .cluster = driver->identity.cluster, .group = driver->identity.group, .to = receivers};
    struct pieces *pieces = &driver->sending.pieces;
    size_t size =
        dgraft_frame_encode(&header, message, pieces->items + 1, pieces->count - 1, pieces->items[0].iov_base);
    pieces->items[0].iov_len = size;
    return size;
}

/* A SEND of entries that is being divided into frames. */
struct packing {
    const struct dgraft_action_send *send;
    struct dgraft_message message; /* of the next frame */
    uint64_t bytes;                /* bytes of records sent so far; 0: the next frame is the first */
    size_t frame_room;             /* room for records in a frame */
    size_t send_room;              /* room in all frames; if too little for two datagrams, there is one frame */
    uint32_t entries_max;          /* in a frame */
    const uint8_t *stored;         /* records read from the segments and not sent yet */
    size_t stored_bytes;
};

/* The records gathered for one frame. */
struct gathered {
    size_t room;
    uint32_t count;
    uint64_t bytes;
    dgraft_term last_term;
};

/* Prepares to send records of up to `bytes` in one frame, whatever the size of a datagram. */
static struct packing pack_as_one(const struct dgraft_driver *driver, const struct dgraft_action_send *send,
                                  size_t bytes)
{
    const size_t room = bytes < send->max_bytes ? bytes : (size_t)send->max_bytes;
    return (struct packing){.send = send,
                            .message = send->message,
                            .frame_room = room,
                            .send_room = room,
                            .entries_max = (uint32_t)(driver->window.capacity_max / SLOTS_SHARE) + 1};
}

/* Prepares to send records of up to `bytes` in frames that each fit into a datagram. */
static struct packing pack_in_datagrams(const struct dgraft_driver *driver, const struct dgraft_action_send *send,
                                        size_t bytes)
{
    const struct dgraft_transport *transport = driver->options.transport;
    const size_t datagram = dgraft_transport_peer_bytes(transport) - DGRAFT_FRAME_HEAD_MAX;
    /* A transport that can hold only a few messages needs each place. */
    const size_t most =
        transport->on_way_max == 0 && datagram < DRIVER_FRAGMENTED_BYTES ? DRIVER_FRAGMENTED_BYTES : datagram;
    struct packing packing = pack_as_one(driver, send, bytes < most ? bytes : most);
    packing.frame_room = datagram < packing.send_room ? datagram : packing.send_room;
    packing.entries_max = DGRAFT_FRAME_ENTRIES_MAX;
    return packing;
}

/* Returns whether a record fits into the frame. The first record of a SEND always does, as a datagram or in
 * fragments. */
static bool fits(const struct packing *packing, const struct gathered *gathered, uint64_t bytes)
{
    return (packing->bytes == 0 && gathered->count == 0) || gathered->bytes + bytes <= gathered->room;
}

static void gather_from_window(struct dgraft_driver *driver, const struct packing *packing, struct gathered *gathered)
{
    const dgraft_index last = packing->send->last.index;
    dgraft_index index = packing->message.u.append.prev.index + 1;
    while (index <= last && gathered->count < packing->entries_max) {
        const struct window_slot *slot = dgraft_window_at(&driver->window, index);
        if (slot == NULL || slot->record == NULL ||
            !fits(packing, gathered, dgraft_record_bytes(slot->entry.payload_bytes))) {
            return;
        }
        const uint32_t places = packing->entries_max - gathered->count;
        const struct window_run most = {.count = last - index < places ? (uint32_t)(last - index) + 1 : places,
                                        .bytes = gathered->room - gathered->bytes};
        const struct window_run run = dgraft_pieces_add_run(&driver->sending.pieces, &driver->window, index, most);
        slot = dgraft_window_at(&driver->window, index + run.count - 1);
        if (run.count == 0 || slot == NULL) {
            return;
        }
        index += run.count;
        gathered->count += run.count;
        gathered->bytes += run.bytes;
        gathered->last_term = slot->entry.term;
    }
}

/* Reads records that are no longer in the window, for all frames of the SEND at once. */
static void read_back(struct dgraft_driver *driver, struct packing *packing)
{
    dgraft_index first = packing->message.u.append.prev.index + 1;
    dgraft_index last = packing->send->last.index < driver->durable ? packing->send->last.index : driver->durable;
    uint32_t count = 0;
    size_t used = 0;
    struct dgraft_why why;
    if (first > last) {
        return;
    }
    dgraft_driver_take_back(driver); /* an earlier append may refer to the same buffer */
    size_t room = packing->send_room;
    if (!dgraft_driver_grow(&driver->sending.scratch, &driver->sending.scratch_bytes, room)) {
        room = driver->sending.scratch_bytes;
    }
    enum dgraft_status status =
        dgraft_storage_read(driver->storage, first, last, driver->sending.scratch, room, &count, &used, &why);
    if (status == DGRAFT_STATUS_TOO_LARGE &&
        dgraft_driver_grow(&driver->sending.scratch, &driver->sending.scratch_bytes, used)) {
        status = dgraft_storage_read(driver->storage, first, first, driver->sending.scratch, used, &count, &used, &why);
    }
    if (status != DGRAFT_OK) {
        if (status == DGRAFT_STATUS_DAMAGED) {
            driver->damage.noticed = true; /* for the next turn, because a step is under way */
            driver->damage.why = why;
            return;
        }
        dgraft_driver_unread(driver, first, status, &why);
        return;
    }
    packing->stored = driver->sending.scratch;
    packing->stored_bytes = used;
}

static void gather_from_storage(struct dgraft_driver *driver, struct packing *packing, struct gathered *gathered)
{
    if (packing->bytes == 0) {
        read_back(driver, packing);
    }
    struct dgraft_record record;
    while (gathered->bytes < packing->stored_bytes && gathered->count < packing->entries_max &&
           dgraft_record_decode_header(packing->stored + gathered->bytes, packing->stored_bytes - gathered->bytes,
                                       &record) == DGRAFT_ACCEPT) {
        const uint64_t bytes = dgraft_record_bytes(record.entry.payload_bytes);
        if (!fits(packing, gathered, bytes)) {
            break;
        }
        gathered->count++;
        gathered->bytes += bytes;
        gathered->last_term = record.entry.term;
    }
    if (gathered->count == 0 || !dgraft_pieces_add(&driver->sending.pieces, packing->stored, gathered->bytes)) {
        gathered->count = 0;
        return;
    }
    packing->stored += gathered->bytes;
    packing->stored_bytes -= gathered->bytes;
}

/* Returns whether the first and the last entry still have the terms that the core named: the log may have been
 * overwritten since. */
static bool ends_hold(const struct dgraft_driver *driver, const struct packing *packing,
                      const struct gathered *gathered)
{
    struct dgraft_position prev = packing->message.u.append.prev;
    const struct dgraft_position last = packing->send->last;
    const struct window_slot *slot = dgraft_window_at(&driver->window, prev.index);
    if (slot != NULL && slot->entry.term != prev.term) {
        return false;
    }
    if (slot == NULL && prev.index > 0 && packing->bytes == 0 &&
        dgraft_storage_term_at(driver->storage, prev.index) != prev.term) {
        return false;
    }
    if (prev.index + gathered->count == last.index) {
        return gathered->last_term == last.term;
    }
    return gathered->last_term <= last.term;
}

/* Gathers the records of the next frame after the place for its head. Returns false if there is nothing to send. */
static bool gather(struct dgraft_driver *driver, struct packing *packing, struct gathered *gathered)
{
    struct pieces *pieces = &driver->sending.pieces;
    pieces->items[0] = (struct iovec){.iov_base = driver->sending.heads, .iov_len = 0};
    pieces->count = 1;
    *gathered = (struct gathered){.room = packing->frame_room};
    if (packing->stored_bytes == 0) {
        gather_from_window(driver, packing, gathered);
    }
    if (gathered->count == 0) {
        pieces->count = 1;
        gather_from_storage(driver, packing, gathered);
    }
    /* Not earlier, because reading records may have flushed. */
    if (driver->sending.heads_count == DRIVER_HEADS_MAX) {
        dgraft_driver_flush(driver);
    }
    pieces->items[0].iov_base = driver->sending.heads[driver->sending.heads_count];
    return gathered->count > 0 && ends_hold(driver, packing, gathered);
}

/* Sends entries to some receivers of a SEND, and tells the core. Returns those that were sent any. */
static dgraft_node_set send_entries(struct dgraft_driver *driver, dgraft_node_set receivers, struct packing packing)
{
    const struct dgraft_action_send *send = packing.send;
    struct dgraft_append *append = &packing.message.u.append;
    struct gathered gathered;
    struct flow_sent newest = {.prev = append->prev};
    dgraft_node_set sent = 0;
    bool more = receivers != 0;
    while (more && gather(driver, &packing, &gathered)) {
        append->count = gathered.count;
        const size_t size = encode_head(driver, &packing.message, receivers);
        const dgraft_index last = append->prev.index + gathered.count;
        const bool fragmented = size + gathered.bytes > dgraft_transport_peer_bytes(driver->options.transport);
        driver->counts.frames_sent++;
        if (fragmented) {
            sent = send_in_fragments(driver, receivers, append_key(&packing.message, last));
        } else {
            sent = receivers;
            send_datagram(driver, receivers, DGRAFT_PIECES_UNTIL_FLUSH);
            driver->sending.heads_count++;
        }
        packing.bytes += gathered.bytes;
        newest.fragmented = fragmented;
        append->prev = (struct dgraft_position){.index = last, .term = gathered.last_term};
        more = !fragmented && last < send->last.index && packing.bytes + packing.frame_room <= packing.send_room;
    }
    newest.last = append->prev.index;
    newest.bytes = packing.bytes;
    dgraft_driver_flow_sent(driver, sent, &newest);
    say_sent(driver, send, sent, newest.last, newest.bytes);
    return sent;
}

static void send_append(struct dgraft_driver *driver, const struct dgraft_action_send *send)
{
    const dgraft_index prev = send->message.u.append.prev.index;
    const struct flow_choice choice = dgraft_driver_flow_choose(driver, send);
    dgraft_node_set sent =
        send_entries(driver, choice.in_datagrams, pack_in_datagrams(driver, send, choice.datagrams_bytes));
    sent |= send_entries(driver, choice.in_fragments, pack_as_one(driver, send, choice.fragments_bytes));
    say_sent(driver, send, send->receivers & ~sent, prev, 0);
}

/* Returns a key for the fragments of a snapshot's part, so that one which is still under way is not sent again. The term
 * is in it because a receiver ignores what arrives from an earlier one. */
static uint64_t chunk_key(const struct dgraft_message *message)
{
    const struct dgraft_snapshot_chunk *chunk = &message->u.snapshot_chunk;
    const uint64_t key = (chunk->snapshot.digest ^ chunk->snapshot.position.index) * UINT64_C(0x9e3779b97f4a7c15) +
                         message->term * UINT64_C(0xbf58476d1ce4e5b9);
    return (key + chunk->offset) | 1;
}

/* Sends a part of the store's newest snapshot. If the core meant an earlier one, or the snapshot cannot be read, the
 * part counts as lost. */
static void send_chunk(struct dgraft_driver *driver, const struct dgraft_action_send *send)
{
    static const uint8_t zeros[8];
    const struct dgraft_snapshot_chunk *chunk = &send->message.u.snapshot_chunk;
    const struct dgraft_snapshot stored = dgraft_storage_snapshot(driver->storage);
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    struct dgraft_why why;
    size_t got = 0;
    if (!dgraft_snapshot_equal(&stored, &chunk->snapshot) ||
        !dgraft_driver_grow(&driver->sending.chunk, &driver->sending.chunk_bytes, chunk->bytes)) {
        return;
    }
    dgraft_driver_flow_cancel(driver, dgraft_node_set_first(send->receivers));
    dgraft_driver_watch_snapshot(driver, send->receivers, chunk->offset, chunk->bytes);
    enum dgraft_status status =
        dgraft_storage_snapshot_read(driver->storage, chunk->offset, driver->sending.chunk, chunk->bytes, &got, &why);
    if (status != DGRAFT_OK || got != chunk->bytes) {
        driver->files.doubted = true;
        return;
    }
    driver->sending.pieces.items[0] = (struct iovec){.iov_base = head, .iov_len = 0};
    driver->sending.pieces.count = 1;
    if (!dgraft_pieces_add(&driver->sending.pieces, driver->sending.chunk, chunk->bytes) ||
        !dgraft_pieces_add(&driver->sending.pieces, zeros, dgraft_record_padding(chunk->bytes))) {
        return;
    }
    const size_t size = encode_head(driver, &send->message, send->receivers);
    driver->counts.frames_sent++;
    driver->files.stats.chunks_sent++;
    if (size + dgraft_record_padding(chunk->bytes) + chunk->bytes <=
        dgraft_transport_peer_bytes(driver->options.transport)) {
        send_datagram(driver, send->receivers, DGRAFT_PIECES_FOR_CALL);
    } else {
        (void)send_in_fragments(driver, send->receivers, chunk_key(&send->message));
    }
}

void dgraft_driver_send_records(struct dgraft_driver *driver, const struct dgraft_action_send *send,
                                const struct iovec *records, uint64_t key)
{
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    driver->sending.pieces.items[0] = (struct iovec){.iov_base = head, .iov_len = 0};
    driver->sending.pieces.count = 1;
    if (records->iov_len > 0 && !dgraft_pieces_add(&driver->sending.pieces, records->iov_base, records->iov_len)) {
        return;
    }
    const size_t size = encode_head(driver, &send->message, send->receivers);
    driver->counts.frames_sent++;
    if (size + records->iov_len <= dgraft_transport_peer_bytes(driver->options.transport)) {
        send_datagram(driver, send->receivers, DGRAFT_PIECES_FOR_CALL);
    } else {
        (void)send_in_fragments(driver, send->receivers, key);
    }
}

/* Vote requests are sent as questions. A reply uses the token of the candidate's newest question. If that is another
 * one by now, it does no harm, because a reply itself says which request it answers. */
static void classify(struct dgraft_driver *driver, enum dgraft_message_type type, struct dgraft_outgoing *outgoing)
{
    static const enum dgraft_send_class classes[] = {
        [DGRAFT_MESSAGE_PRE_VOTE_REQUEST] = DGRAFT_SEND_QUESTION, [DGRAFT_MESSAGE_PRE_VOTE_GRANT] = DGRAFT_SEND_ANSWER,
        [DGRAFT_MESSAGE_PRE_VOTE_REFUSE] = DGRAFT_SEND_ANSWER,    [DGRAFT_MESSAGE_VOTE_REQUEST] = DGRAFT_SEND_QUESTION,
        [DGRAFT_MESSAGE_VOTE_GRANT] = DGRAFT_SEND_ANSWER,         [DGRAFT_MESSAGE_VOTE_REFUSE] = DGRAFT_SEND_ANSWER};
    const dgraft_time_ns wake_ns = driver->actions->wake_at_ns; /* when the core asks again, or gives up */
    if (type >= sizeof classes / sizeof classes[0]) {
        return;
    }
    outgoing->class_ = classes[type];
    if (outgoing->class_ == DGRAFT_SEND_QUESTION) {
        outgoing->answers_within_ns = wake_ns > driver->now_ns ? wake_ns - driver->now_ns : 0;
    } else {
        uint64_t *token = &driver->asked[dgraft_node_set_first(outgoing->to)];
        outgoing->token = *token;
        *token = 0;
    }
}

/* Sends a message that has no records. */
static void send_head(struct dgraft_driver *driver, const struct dgraft_message *message, dgraft_node_set receivers)
{
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    /* The first piece is reserved for the head; dgraft_driver_open allocated it. A head is small, and copied. */
    driver->sending.pieces.items[0] = (struct iovec){.iov_base = head, .iov_len = 0};
    driver->sending.pieces.count = 1;
    (void)encode_head(driver, message, receivers);
    driver->counts.frames_sent++;
    struct dgraft_outgoing outgoing = {.to = receivers, .class_ = DGRAFT_SEND_ONE_WAY};
    classify(driver, message->type, &outgoing);
    send_pieces(driver, &outgoing);
}

static void send_heartbeat(struct dgraft_driver *driver, const struct dgraft_action_send *send)
{
    dgraft_node_set others = send->receivers;
    for (dgraft_node_set left = send->receivers; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        struct dgraft_message message = send->message;
        if (dgraft_driver_flow_overtakes(driver, id, &message.u.append.prev)) {
            send_head(driver, &message, dgraft_node_set_of(id));
            others &= ~dgraft_node_set_of(id);
        }
    }
    if (others != 0) {
        send_head(driver, &send->message, others);
    }
}

void dgraft_driver_send(struct dgraft_driver *driver, const struct dgraft_action_send *send)
{
    const struct dgraft_message *message = &send->message;
    if (message->type == DGRAFT_MESSAGE_SNAPSHOT_CHUNK) {
        send_chunk(driver, send);
        return;
    }
    if (message->type == DGRAFT_MESSAGE_FETCH_ANSWER) {
        dgraft_driver_send_fetched(driver, send);
        return;
    }
    if (message->type != DGRAFT_MESSAGE_APPEND) {
        send_head(driver, message, send->receivers);
        return;
    }
    dgraft_driver_flow_begin(driver, send);
    if (send->last.index > message->u.append.prev.index) {
        send_append(driver, send);
    } else {
        send_heartbeat(driver, send);
    }
}

/* Turns a SEND into frames, each encoded once for all its receivers. Records are sent from the window without copying;
 * for a follower that lags further behind, they are read from the segments. A SEND consists of as many frames as the
 * kernel accepts in one message, each in a datagram that can be used alone, so the core learns only once how far the
 * SEND got. Frames larger than a datagram are sent as fragments. */
#include "driver_parts.h"

#include <string.h>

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

/* Returns the receivers to which fragments are under way. Their appends wait. A small append sent at once would
 * overtake the large one before it and be refused because of the gap, and each refusal would make the leader send
 * everything again. The appends continue with the acknowledgement; no more than a window of fragments may be in flight
 * in any case. */
static dgraft_node_set behind_fragments(const struct dgraft_driver *driver, dgraft_node_set receivers)
{
    struct dgraft_transport *transport = driver->options.transport;
    dgraft_node_set behind = 0;
    for (dgraft_node_set left = receivers; left != 0; left &= left - 1) {
        struct dgraft_address address;
        dgraft_node_id id = dgraft_node_set_first(left);
        if (transport->ops->peer_address(transport, id, &address) &&
            dgraft_fragments_under_way(driver->fragments, &address)) {
            behind |= dgraft_node_set_of(id);
        }
    }
    return behind;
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
    size_t frame_room;             /* room for records in a datagram */
    size_t send_room;              /* room in all frames; if too little for two datagrams, there is one frame */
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

/* Returns the room in a frame: that of one datagram, or of the SEND if that is less. A first record that needs
 * fragments anyway gets more. */
static size_t room_for(const struct dgraft_driver *driver, const struct packing *packing)
{
    const struct window_slot *slot = dgraft_window_at(&driver->window, packing->message.u.append.prev.index + 1);
    size_t room = packing->frame_room;
    bool large = slot != NULL && dgraft_record_bytes(slot->entry.payload_bytes) > room;
    if (large && room < DRIVER_FRAGMENTED_BYTES) {
        room = DRIVER_FRAGMENTED_BYTES;
    }
    return room < packing->send->max_bytes ? room : (size_t)packing->send->max_bytes;
}

static void begin_packing(const struct dgraft_driver *driver, const struct dgraft_action_send *send,
                          struct packing *packing)
{
    const struct dgraft_transport *transport = driver->options.transport;
    *packing = (struct packing){.send = send, .message = send->message};
    packing->frame_room = dgraft_transport_peer_bytes(transport) - DGRAFT_FRAME_HEAD_MAX;
    packing->send_room = packing->frame_room;
    /* A transport that can hold only a few messages needs each place. */
    if (transport->on_way_max == 0 && packing->send_room < DRIVER_FRAGMENTED_BYTES) {
        packing->send_room = DRIVER_FRAGMENTED_BYTES;
    }
    if (packing->send_room > send->max_bytes) {
        packing->send_room = (size_t)send->max_bytes;
    }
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
    while (index <= last && gathered->count < DGRAFT_FRAME_ENTRIES_MAX) {
        const struct window_slot *slot = dgraft_window_at(&driver->window, index);
        if (slot == NULL || slot->record == NULL ||
            !fits(packing, gathered, dgraft_record_bytes(slot->entry.payload_bytes))) {
            return;
        }
        const uint32_t places = DGRAFT_FRAME_ENTRIES_MAX - gathered->count;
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
static void read_back(struct dgraft_driver *driver, struct packing *packing, size_t room)
{
    dgraft_index first = packing->message.u.append.prev.index + 1;
    dgraft_index last = packing->send->last.index < driver->durable ? packing->send->last.index : driver->durable;
    uint32_t count = 0;
    size_t used = 0;
    struct dgraft_why why;
    if (first > last) {
        return;
    }
    room = room < packing->send_room ? packing->send_room : room;
    dgraft_driver_take_back(driver); /* an earlier append may refer to the same buffer */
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
        read_back(driver, packing, gathered->room);
    }
    struct dgraft_record record;
    while (gathered->bytes < packing->stored_bytes && gathered->count < DGRAFT_FRAME_ENTRIES_MAX &&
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
    *gathered = (struct gathered){.room = room_for(driver, packing)};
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

static void send_append(struct dgraft_driver *driver, const struct dgraft_action_send *send)
{
    const dgraft_index prev = send->message.u.append.prev.index;
    const dgraft_node_set receivers = send->receivers & ~behind_fragments(driver, send->receivers);
    dgraft_node_set sent = 0;
    struct packing packing;
    struct gathered gathered;
    begin_packing(driver, send, &packing);
    struct dgraft_append *append = &packing.message.u.append;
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
        append->prev = (struct dgraft_position){.index = last, .term = gathered.last_term};
        more = !fragmented && last < send->last.index && packing.bytes + packing.frame_room <= packing.send_room;
    }
    say_sent(driver, send, sent, append->prev.index, packing.bytes);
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

void dgraft_driver_send(struct dgraft_driver *driver, const struct dgraft_action_send *send)
{
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    const struct dgraft_message *message = &send->message;
    if (message->type == DGRAFT_MESSAGE_SNAPSHOT_CHUNK) {
        send_chunk(driver, send);
        return;
    }
    if (message->type == DGRAFT_MESSAGE_FETCH_ANSWER) {
        dgraft_driver_send_fetched(driver, send);
        return;
    }
    if (message->type == DGRAFT_MESSAGE_APPEND && send->last.index > message->u.append.prev.index) {
        send_append(driver, send);
        return;
    }
    /* The first piece is reserved for the head; dgraft_driver_open allocated it. A head is small, and copied. */
    driver->sending.pieces.items[0] = (struct iovec){.iov_base = head, .iov_len = 0};
    driver->sending.pieces.count = 1;
    (void)encode_head(driver, message, send->receivers);
    driver->counts.frames_sent++;
    struct dgraft_outgoing outgoing = {.to = send->receivers, .class_ = DGRAFT_SEND_ONE_WAY};
    classify(driver, message->type, &outgoing);
    send_pieces(driver, &outgoing);
}

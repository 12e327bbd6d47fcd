/* The transport within one process. The hub's owner decides in `deliver` what happens to a datagram. Retained pieces
 * are read at flush, so simulations and tests detect a sender that changes them too early. */
#include "pieces.h"
#include "wire/posix/min_max.h"

#include <dgraft/transport.h>

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define NAME_BYTES_MAX 31u
#define RETAINED_MAX   64u /* how many sends may wait for a flush; one more flushes them */

struct queued_datagram {
    struct dgraft_buffer *buffer;
    size_t size;
    struct dgraft_address source;
};

struct endpoint {
    struct dgraft_transport transport;
    struct dgraft_memory_hub *hub; /* NULL after the hub was closed: datagrams are then lost */
    struct endpoint *next;         /* in the hub's list */
    struct dgraft_address self;
    struct dgraft_address peers[DGRAFT_NODE_ID_MAX]; /* id is at [id - 1]; size 0: none */
    struct dgraft_transport_stats stats;
    uint8_t *gathered;                             /* datagram_bytes_max bytes, to join the pieces of a datagram */
    struct dgraft_outgoing retained[RETAINED_MAX]; /* their arrays of pieces are on the heap */
    size_t retained_count;
    struct queued_datagram *inbox; /* a ring */
    size_t inbox_max;
    size_t inbox_first;
    size_t inbox_count;
};

struct dgraft_memory_hub {
    dgraft_memory_deliver *deliver;
    void *context;
    struct endpoint *endpoints;
};

static struct endpoint *endpoint_of(struct dgraft_transport *transport)
{
    return (struct endpoint *)(void *)transport;
}

static const struct endpoint *endpoint_of_const(const struct dgraft_transport *transport)
{
    return (const struct endpoint *)(const void *)transport;
}

static struct endpoint *hub_find(const struct dgraft_memory_hub *hub, const struct dgraft_address *address)
{
    struct endpoint *endpoint = hub->endpoints;
    while (endpoint != NULL && !dgraft_address_equal(&endpoint->self, address)) {
        endpoint = endpoint->next;
    }
    return endpoint;
}

static bool name_valid(const char *name)
{
    size_t size = strlen(name);
    if (size == 0 || size > NAME_BYTES_MAX) {
        return false;
    }
    for (size_t i = 0; i < size; i++) {
        if (name[i] < 0x20 || name[i] > 0x7e) {
            return false;
        }
    }
    return true;
}

void dgraft_memory_address(const char *name, struct dgraft_address *out)
{
    *out = (struct dgraft_address){0};
    out->size = (uint32_t)strnlen(name, NAME_BYTES_MAX);
    memcpy(out->bytes, name, out->size);
}

struct dgraft_memory_hub *dgraft_memory_hub_open(dgraft_memory_deliver *deliver, void *context)
{
    struct dgraft_memory_hub *hub = malloc(sizeof *hub);
    if (hub != NULL) {
        *hub = (struct dgraft_memory_hub){.deliver = deliver, .context = context};
    }
    return hub;
}

void dgraft_memory_hub_close(struct dgraft_memory_hub *hub)
{
    if (hub == NULL) {
        return;
    }
    for (struct endpoint *endpoint = hub->endpoints; endpoint != NULL; endpoint = endpoint->next) {
        endpoint->hub = NULL;
    }
    free(hub);
}

void dgraft_memory_hub_inject(struct dgraft_memory_hub *hub, const struct dgraft_address *from,
                              const struct dgraft_address *to, const uint8_t *bytes, size_t size)
{
    struct endpoint *endpoint = hub_find(hub, to);
    if (endpoint == NULL) {
        return;
    }

    struct dgraft_buffer *buffer = NULL;
    if (endpoint->inbox_count < endpoint->inbox_max) {
        buffer = dgraft_buffer_new(size);
    }
    if (buffer == NULL) {
        endpoint->stats.dropped_overflow++;
        return;
    }
    if (size > 0) {
        memcpy(buffer->bytes, bytes, size);
    }

    size_t at = (endpoint->inbox_first + endpoint->inbox_count) % endpoint->inbox_max;
    endpoint->inbox[at] = (struct queued_datagram){.buffer = buffer, .size = size, .source = *from};
    endpoint->inbox_count++;
}

static enum dgraft_status memory_peer_add(struct dgraft_transport *transport, dgraft_node_id id, const char *text)
{
    if (!dgraft_node_id_valid(id)) {
        return DGRAFT_STATUS_MISUSE;
    }
    if (!name_valid(text)) {
        return DGRAFT_STATUS_ADDRESS;
    }
    dgraft_memory_address(text, &endpoint_of(transport)->peers[id - 1]);
    return DGRAFT_OK;
}

static void memory_peer_remove(struct dgraft_transport *transport, dgraft_node_id id)
{
    if (dgraft_node_id_valid(id)) {
        endpoint_of(transport)->peers[id - 1].size = 0;
    }
}

static bool memory_peer_address(const struct dgraft_transport *transport, dgraft_node_id id, struct dgraft_address *out)
{
    const struct endpoint *endpoint = endpoint_of_const(transport);
    if (!dgraft_node_id_valid(id) || endpoint->peers[id - 1].size == 0) {
        return false;
    }
    *out = endpoint->peers[id - 1];
    return true;
}

/* Sends one datagram to one address. */
static void send_one(struct endpoint *endpoint, const struct dgraft_address *to, const uint8_t *bytes, size_t size)
{
    if (to->size == 0 || endpoint->hub == NULL) {
        endpoint->stats.send_failures++;
        return;
    }
    endpoint->stats.sent_datagrams++;
    endpoint->stats.sent_bytes += size;
    if (endpoint->hub->deliver != NULL) {
        endpoint->hub->deliver(endpoint->hub->context, &endpoint->self, to, bytes, size);
    } else {
        dgraft_memory_hub_inject(endpoint->hub, &endpoint->self, to, bytes, size);
    }
}

static void send_to_all(struct endpoint *endpoint, const struct dgraft_outgoing *outgoing, const uint8_t *bytes,
                        size_t size)
{
    if (outgoing->to == 0) {
        send_one(endpoint, &outgoing->address, bytes, size);
    }
    for (dgraft_node_set left = outgoing->to; left != 0; left &= left - 1) {
        send_one(endpoint, &endpoint->peers[dgraft_node_set_first(left) - 1], bytes, size);
    }
}

static void send_now(struct endpoint *endpoint, const struct dgraft_outgoing *outgoing)
{
    size_t left = dgraft_pieces_bytes(outgoing->pieces, outgoing->piece_count);
    const size_t datagram = outgoing->segment_bytes != 0 ? outgoing->segment_bytes : left;
    if (outgoing->segment_bytes == 0 && outgoing->piece_count == 1) {
        send_to_all(endpoint, outgoing, outgoing->pieces[0].iov_base, left);
        return;
    }

    struct dgraft_pieces pieces = {.items = outgoing->pieces, .count = outgoing->piece_count};
    do {
        size_t size = dgraft_min_size(left, datagram);
        dgraft_pieces_copy(&pieces, endpoint->gathered, size);
        send_to_all(endpoint, outgoing, endpoint->gathered, size);
        left -= size;
    } while (left > 0);
}

static void retained_free(const struct dgraft_outgoing *outgoing)
{
    free((void *)(uintptr_t)outgoing->pieces);
}

static void memory_flush(struct dgraft_transport *transport)
{
    struct endpoint *endpoint = endpoint_of(transport);
    for (size_t i = 0; i < endpoint->retained_count; i++) {
        send_now(endpoint, &endpoint->retained[i]);
        retained_free(&endpoint->retained[i]);
    }
    endpoint->retained_count = 0;
}

/* Keeps a datagram until flush. Returns false if there is no memory for its array of pieces. */
static bool retain(struct endpoint *endpoint, const struct dgraft_outgoing *outgoing)
{
    struct iovec *pieces = calloc(outgoing->piece_count, sizeof *pieces);
    if (pieces == NULL) {
        return false;
    }
    memcpy(pieces, outgoing->pieces, outgoing->piece_count * sizeof *pieces);
    struct dgraft_outgoing *kept = &endpoint->retained[endpoint->retained_count++];
    *kept = *outgoing;
    kept->pieces = pieces;
    return true;
}

static enum dgraft_status memory_send(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    struct endpoint *endpoint = endpoint_of(transport);
    const size_t datagram = outgoing->segment_bytes != 0 ? outgoing->segment_bytes
                                                         : dgraft_pieces_bytes(outgoing->pieces, outgoing->piece_count);
    if (datagram > transport->datagram_bytes_max) {
        return DGRAFT_STATUS_TOO_LARGE;
    }

    const bool waits = outgoing->life == DGRAFT_PIECES_UNTIL_FLUSH && outgoing->piece_count > 0;
    if (!waits || endpoint->retained_count == RETAINED_MAX) {
        memory_flush(transport); /* to keep the datagrams in order */
    }
    if (!waits || !retain(endpoint, outgoing)) {
        send_now(endpoint, outgoing);
    }
    return DGRAFT_OK;
}

static size_t memory_receive(struct dgraft_transport *transport, struct dgraft_datagram *out, size_t count)
{
    struct endpoint *endpoint = endpoint_of(transport);
    size_t taken = 0;
    for (; taken < count && endpoint->inbox_count > 0; taken++) {
        const struct queued_datagram *queued = &endpoint->inbox[endpoint->inbox_first];
        out[taken] = (struct dgraft_datagram){
            .bytes = queued->buffer->bytes, .size = queued->size, .buffer = queued->buffer, .source = queued->source};
        endpoint->stats.received_datagrams++;
        endpoint->stats.received_bytes += queued->size;
        endpoint->inbox_first = (endpoint->inbox_first + 1) % endpoint->inbox_max;
        endpoint->inbox_count--;
    }
    return taken;
}

static int memory_descriptor(const struct dgraft_transport *transport)
{
    (void)transport;
    return -1;
}

static void memory_local_address(const struct dgraft_transport *transport, char *text, size_t text_bytes)
{
    dgraft_address_text(&endpoint_of_const(transport)->self, text, text_bytes);
}

static void memory_stats(const struct dgraft_transport *transport, struct dgraft_transport_stats *stats)
{
    *stats = endpoint_of_const(transport)->stats;
}

static void hub_forget(struct endpoint *endpoint)
{
    struct endpoint **link = &endpoint->hub->endpoints;
    while (*link != endpoint) {
        link = &(*link)->next;
    }
    *link = endpoint->next;
}

static void memory_close(struct dgraft_transport *transport)
{
    struct endpoint *endpoint = endpoint_of(transport);
    if (endpoint->hub != NULL) {
        hub_forget(endpoint);
    }

    for (; endpoint->inbox_count > 0; endpoint->inbox_count--) {
        dgraft_buffer_release(endpoint->inbox[endpoint->inbox_first].buffer);
        endpoint->inbox_first = (endpoint->inbox_first + 1) % endpoint->inbox_max;
    }

    while (endpoint->retained_count > 0) {
        retained_free(&endpoint->retained[--endpoint->retained_count]);
    }

    free(endpoint->inbox);
    free(endpoint->gathered);
    free(endpoint);
}

static const struct dgraft_transport_ops memory_ops = {.name = "memory",
                                                       .peer_add = memory_peer_add,
                                                       .peer_remove = memory_peer_remove,
                                                       .peer_address = memory_peer_address,
                                                       .send = memory_send,
                                                       .flush = memory_flush,
                                                       .receive = memory_receive,
                                                       .descriptor = memory_descriptor,
                                                       .local_address = memory_local_address,
                                                       .stats = memory_stats,
                                                       .close = memory_close};

enum dgraft_status dgraft_memory_open(struct dgraft_memory_hub *hub, const char *name, size_t datagram_bytes_max,
                                      size_t inbox_max, struct dgraft_transport **out)
{
    if (datagram_bytes_max == 0 || inbox_max == 0 || inbox_max > SIZE_MAX / sizeof(struct queued_datagram)) {
        return DGRAFT_STATUS_CONFIG;
    }
    if (!name_valid(name)) {
        return DGRAFT_STATUS_ADDRESS;
    }

    struct dgraft_address self;
    dgraft_memory_address(name, &self);
    if (hub_find(hub, &self) != NULL) {
        return DGRAFT_STATUS_ADDRESS_IN_USE;
    }

    struct endpoint *endpoint = malloc(sizeof *endpoint);
    uint8_t *gathered = malloc(datagram_bytes_max);
    struct queued_datagram *inbox = calloc(inbox_max, sizeof *inbox);
    if (endpoint == NULL || gathered == NULL || inbox == NULL) {
        free(endpoint);
        free(gathered);
        free(inbox);
        return DGRAFT_STATUS_NO_MEMORY;
    }

    *endpoint = (struct endpoint){.transport = {.ops = &memory_ops, .datagram_bytes_max = datagram_bytes_max},
                                  .hub = hub,
                                  .next = hub->endpoints,
                                  .self = self,
                                  .gathered = gathered,
                                  .inbox = inbox,
                                  .inbox_max = inbox_max};
    hub->endpoints = endpoint;
    *out = &endpoint->transport;
    return DGRAFT_OK;
}

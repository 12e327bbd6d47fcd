/* The bus transport: nng's BUS protocol over tcp and ipc. Every connected peer receives everything that is sent, and
 * the frame names the receivers.
 *
 * Of two peers the one with the smaller id dials. But a node with an empty log, because it joins or its disk was
 * replaced, does not know any address to dial. So the peer with the larger id dials a peer that it has not heard for
 * SILENT_MS. It hangs up as soon as the other one has dialed, because over two connections every message would arrive
 * twice.
 *
 *   send -> one of 16 sends under way -> nng's thread copies it to each peer's queue of 16 -> tcp or ipc
 *
 * Names of peers are looked up on another thread (udp_names.h). A peer whose address changes is dialed again. If the
 * host of this node gets another address, the node listens there, and dials all peers again.
 *
 * If either limit is reached, the message is dropped. If no place is free here, it counts as failed. If a peer's queue
 * is full, nng drops the message silently, and bus_drops.c counts it. nng's threads use only atomic numbers of this
 * transport. */
#include "bus_parts.h"
#include "library_thread.h"
#include "min_max.h"
#include "nng_endpoints.h"
#include "pieces.h"
#include "time_units.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define BUS_CLOSE_PAUSE_NS (10 * NS_PER_MS)
#define BUS_SOURCES        64u

/* Peers with smaller ids are dialed after SILENT_MS without a message. This is checked every LOOK_MS. */
#define SILENT_MS 3000u
#define LOOK_MS   DGRAFT_NNG_LOOK_MS

/* Up to nng 1.5, received messages wait in the connections (see bus_close). From 1.6 on nng drops those that its queue
 * cannot hold, so that has space for everything that 16 peers may have in flight. */
#define BUS_RECEIVE_DROPPING (16 * (int)BUS_QUEUE_MESSAGES)

struct dgraft_bus;

/* A message that nng has not yet copied to the peers' queues. */
struct bus_send {
    nng_aio *aio;
    atomic_bool busy;
    struct dgraft_bus *bus;
};

/* The remembered source of a connection, because asking for it is a system call. */
struct bus_source {
    int pipe;
    int dialer; /* not above 0: the peer dialed this connection */
    struct dgraft_address address;
};

/* Looks since the first message that a peer has not answered. */
struct bus_silence {
    uint32_t looks;      /* until now; 0: there is no such message */
    uint32_t unanswered; /* until the newest message */
};

struct dgraft_bus {
    struct dgraft_transport transport;
    nng_socket socket;
    int descriptor;
    dgraft_node_id self;
    struct dgraft_nng_tls tls;
    char local[BUS_URL_BYTES];
    dgraft_node_set added;
    struct dgraft_nng_peer peers[DGRAFT_NODE_ID_MAX]; /* id is at [id - 1]; not known: its name has no address yet */
    const char *schemes[DGRAFT_NODE_ID_MAX];          /* of the URLs of peers with names */
    struct dgraft_udp_names *names;                   /* NULL: there are no names */
    uint64_t url_changes;                             /* of any peer, and of this node */
    nng_listener listener;
    char *listen_name; /* HOST:PORT, if HOST is a name; otherwise NULL */
    const char *listen_scheme;
    uint64_t heard_ms[DGRAFT_NODE_ID_MAX];    /* when each was added, or last heard on the bus, to within LOOK_MS */
    uint64_t answered_ms[DGRAFT_NODE_ID_MAX]; /* when it was last heard at the address that this node dials, if it does,
                                                 to within LOOK_MS */
    struct bus_silence silences[DGRAFT_NODE_ID_MAX];
    dgraft_node_set asked; /* peers that got a message since the last look, and were not heard after it */
    dgraft_node_set heard; /* peers that have ever been heard: the others may have no reason to answer */
    uint64_t look_at_ms;
    struct bus_send sends[BUS_QUEUE_MESSAGES];
    struct bus_source sources[BUS_SOURCES]; /* pipe is at [pipe % BUS_SOURCES] */
    struct dgraft_transport_stats stats;
    _Atomic uint64_t send_failures;
    struct dgraft_nng_connections connections;
    struct dgraft_bus_drops *drops;
};

static struct dgraft_bus *bus_of(struct dgraft_transport *transport)
{
    return (struct dgraft_bus *)(void *)transport;
}

static const struct dgraft_bus *bus_of_const(const struct dgraft_transport *transport)
{
    return (const struct dgraft_bus *)(const void *)transport;
}

/* Gives a peer an address, and dials it if this node is the one to dial. */
static enum dgraft_status place(struct dgraft_bus *bus, dgraft_node_id id, const char *url)
{
    struct dgraft_nng_peer *peer = &bus->peers[id - 1];
    if (peer->known && strcmp(peer->url, url) == 0) {
        return DGRAFT_OK;
    }
    bus->url_changes++;
    dgraft_nng_peer_set(peer, url, &bus->connections);
    return id > bus->self ? dgraft_nng_peer_dial(peer, bus->socket, &bus->tls) : DGRAFT_OK;
}

/* Reads the address at which this node listens. Returns false if that is not HOST:PORT. */
static bool own_address(const struct dgraft_bus *bus, struct dgraft_address *out)
{
    char url[BUS_URL_BYTES];
    const char *scheme = NULL;
    const char *host_port = NULL;
    return dgraft_bus_peer_url(bus->local, url, &scheme, &host_port) == DGRAFT_OK && host_port != NULL &&
           dgraft_udp_read_numbers(host_port, AF_UNSPEC, out) == DGRAFT_OK;
}

/* Looks up the name of this node if its host has lost the address. */
static void check_host(struct dgraft_bus *bus)
{
    struct dgraft_address own;
    if (bus->listen_name == NULL || bus->self == 0 || !own_address(bus, &own)) {
        return;
    }
    if (dgraft_udp_host_has(&own)) {
        dgraft_udp_names_remove(bus->names, bus->self);
    } else {
        (void)dgraft_udp_names_add(&bus->names, bus->self, bus->listen_name, AF_UNSPEC);
    }
}

/* Listens at another address of the host. All connections were at the old one, and are dead. */
static void follow_host(struct dgraft_bus *bus, const struct dgraft_address *address)
{
    struct dgraft_address gone;
    char url[BUS_URL_BYTES];
    char why[1];
    nng_listener listener;

    dgraft_bus_url_join(bus->listen_scheme, address, url);
    if (!own_address(bus, &gone) || !dgraft_udp_host_moved(&gone, address) ||
        dgraft_nng_listen(bus->socket, url, &bus->tls, &listener, why, sizeof why) != DGRAFT_OK) {
        return;
    }

    (void)nng_listener_close(bus->listener);
    bus->listener = listener;
    dgraft_bus_url_text(url, listener, bus->local);
    bus->url_changes++;
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        dgraft_nng_peer_hang_up(&bus->peers[id - 1]); /* look_at_peers dials them */
    }
}

/* Uses the addresses that were found for names. A peer that cannot be dialed now is dialed later (look_at_peers). */
static void names_take(struct dgraft_bus *bus)
{
    struct dgraft_address address;
    char url[BUS_URL_BYTES];
    for (dgraft_node_id id = dgraft_udp_names_found(bus->names, &address); id != 0;
         id = dgraft_udp_names_found(bus->names, &address)) {
        if (id == bus->self) {
            follow_host(bus, &address);
            continue;
        }
        dgraft_bus_url_join(bus->schemes[id - 1], &address, url);
        (void)place(bus, id, url);
    }
}

static enum dgraft_status bus_peer_add(struct dgraft_transport *transport, dgraft_node_id id, const char *text)
{
    struct dgraft_bus *bus = bus_of(transport);
    char url[BUS_URL_BYTES];
    const char *scheme = NULL;
    const char *host_port = NULL;
    if (!dgraft_node_id_valid(id)) {
        return DGRAFT_STATUS_MISUSE;
    }

    enum dgraft_status status = dgraft_bus_peer_url(text, url, &scheme, &host_port);
    if (status == DGRAFT_STATUS_NOT_FOUND) {
        bus->schemes[id - 1] = scheme;
        status = dgraft_udp_names_add(&bus->names, id, host_port, AF_UNSPEC);
        names_take(bus);
    } else if (status == DGRAFT_OK) {
        dgraft_udp_names_remove(bus->names, id);
        status = place(bus, id, url);
    }
    if (status == DGRAFT_OK) {
        if (!dgraft_node_set_has(bus->added, id)) {
            bus->heard_ms[id - 1] = dgraft_nng_now_ms();
        }
        bus->added |= dgraft_node_set_of(id);
    }
    return status;
}

const char *dgraft_bus_url_in_use(const struct dgraft_transport *transport, dgraft_node_id id)
{
    const struct dgraft_nng_peer *peer = &bus_of_const(transport)->peers[id - 1];
    return peer->known ? peer->url : NULL;
}

uint64_t dgraft_bus_url_changes(const struct dgraft_transport *transport)
{
    return bus_of_const(transport)->url_changes;
}

void dgraft_bus_ask(struct dgraft_transport *transport, dgraft_node_set peers)
{
    bus_of(transport)->asked |= peers;
}

uint32_t dgraft_bus_unanswered(const struct dgraft_transport *transport, dgraft_node_id id)
{
    return bus_of_const(transport)->silences[id - 1].unanswered;
}

/* A peer that gets messages rarely is also heard rarely. So only the time between messages counts, not that after the
 * newest one. */
static void look_at_silence(struct dgraft_bus *bus, dgraft_node_id id)
{
    struct bus_silence *silence = &bus->silences[id - 1];
    const bool asked = dgraft_node_set_has(bus->asked & bus->heard, id);
    silence->looks += asked || silence->looks > 0;
    if (asked) {
        silence->unanswered = silence->looks;
    }
}

/* Dials peers that do not answer, or that should have dialed this node and did not; and finds out which addresses of
 * names work. */
static void look_at_peers(struct dgraft_bus *bus)
{
    const uint64_t now = dgraft_nng_now_ms();
    dgraft_node_set answered = 0;
    dgraft_node_set held = 0;
    if (now < bus->look_at_ms) {
        return;
    }

    bus->look_at_ms = now + LOOK_MS;
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        struct dgraft_nng_peer *peer = &bus->peers[id - 1];
        const bool heard = now - bus->heard_ms[id - 1] < SILENT_MS;
        const bool dials = id > bus->self || !heard;
        if (peer->known && !peer->dialed && dials) {
            (void)dgraft_nng_peer_dial(peer, bus->socket, &bus->tls); /* after a failure it tries again */
        }
        look_at_silence(bus, id);
        dgraft_nng_peer_tend(peer, bus->socket, &bus->tls, &bus->connections, bus->silences[id - 1].unanswered);
        const bool connected = dgraft_nng_peer_connected(peer, &bus->connections);
        answered |= now - bus->answered_ms[id - 1] < SILENT_MS ? dgraft_node_set_of(id) : 0;
        held |= connected ? dgraft_node_set_of(id) : 0;
    }

    bus->asked = 0;
    dgraft_udp_names_judge(bus->names, answered, held);
    check_host(bus);
}

/* Returns the connection that an address belongs to; NULL: none of the bus. */
static const struct bus_source *connection_of(const struct dgraft_bus *bus, const struct dgraft_address *source)
{
    for (unsigned i = 0; i < BUS_SOURCES; i++) {
        if (dgraft_address_equal(&bus->sources[i].address, source)) {
            return &bus->sources[i];
        }
    }
    return NULL;
}

static void bus_peer_heard(struct dgraft_transport *transport, dgraft_node_id id, const struct dgraft_address *source)
{
    struct dgraft_bus *bus = bus_of(transport);
    if (!dgraft_node_id_valid(id)) {
        return;
    }

    struct dgraft_nng_peer *peer = &bus->peers[id - 1];
    const uint64_t now = dgraft_nng_now_ms();
    /* A survey does not show that the bus is connected. */
    if (now - bus->heard_ms[id - 1] >= LOOK_MS && connection_of(bus, source) != NULL) {
        bus->heard_ms[id - 1] = now;
    }
    bus->silences[id - 1] = (struct bus_silence){.looks = 0};
    bus->asked &= ~dgraft_node_set_of(id);
    bus->heard |= dgraft_node_set_of(id);
    if (id > bus->self && now - bus->answered_ms[id - 1] < LOOK_MS) {
        return;
    }

    const struct bus_source *connection = peer->dialed ? connection_of(bus, source) : NULL;
    if (!peer->dialed || (connection != NULL && connection->dialer == nng_dialer_id(peer->dialer))) {
        bus->answered_ms[id - 1] = now;
    } else if (id < bus->self && connection != NULL && connection->dialer <= 0) {
        dgraft_nng_peer_hang_up(peer);
    }
}

static void bus_peer_remove(struct dgraft_transport *transport, dgraft_node_id id)
{
    if (dgraft_node_id_valid(id)) {
        struct dgraft_bus *bus = bus_of(transport);
        bus->added &= ~dgraft_node_set_of(id);
        dgraft_udp_names_remove(bus->names, id);
        dgraft_nng_peer_clear(&bus->peers[id - 1]);
        bus->silences[id - 1] = (struct bus_silence){.looks = 0};
        bus->heard &= ~dgraft_node_set_of(id);
    }
}

/* The address is only a name: a message to it reaches all peers, like every other. */
static bool bus_peer_address(const struct dgraft_transport *transport, dgraft_node_id id, struct dgraft_address *out)
{
    if (!dgraft_node_id_valid(id) || !dgraft_node_set_has(bus_of_const(transport)->added, id)) {
        return false;
    }
    *out = (struct dgraft_address){0};
    int size = snprintf((char *)out->bytes, sizeof out->bytes, "bus peer %u", (unsigned)id);
    out->size = (uint32_t)size;
    return true;
}

/* Runs on a thread of nng, when the message is in each peer's queue, or the transport closes. */
static void send_done(void *context)
{
    struct bus_send *send = context;
    if (nng_aio_result(send->aio) != 0) {
        nng_msg_free(nng_aio_get_msg(send->aio));
        atomic_fetch_add(&send->bus->send_failures, 1);
    } else {
        atomic_fetch_add(&send->bus->drops->handed_over, 1);
    }
    atomic_store(&send->busy, false);
}

/* Sends the next `bytes` of the pieces. Returns false if there is no free place: they are lost. */
static bool send_message(struct dgraft_bus *bus, struct dgraft_pieces *pieces, size_t bytes)
{
    struct bus_send *send = NULL;
    nng_msg *message = NULL;
    for (unsigned i = 0; i < BUS_QUEUE_MESSAGES && send == NULL; i++) {
        send = atomic_load(&bus->sends[i].busy) ? NULL : &bus->sends[i];
    }

    if (send == NULL || nng_msg_alloc(&message, bytes) != 0) {
        atomic_fetch_add(&bus->send_failures, 1);
        return false;
    }

    dgraft_pieces_copy(pieces, nng_msg_body(message), bytes);
    bus->stats.sent_datagrams++;
    bus->stats.sent_bytes += bytes;
    atomic_store(&send->busy, true);
    nng_aio_set_msg(send->aio, message);
    dgraft_nng_send(bus->socket, send->aio);
    return true;
}

/* A node that does not know the members' addresses yet can still answer those that have dialed it. */
static bool reaches_somebody(const struct dgraft_bus *bus, const struct dgraft_outgoing *outgoing)
{
    return outgoing->to == 0 ? outgoing->address.size != 0
                             : (outgoing->to & bus->added) != 0 || atomic_load(&bus->connections.count) > 0;
}

static enum dgraft_status bus_send(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    struct dgraft_bus *bus = bus_of(transport);
    size_t left = dgraft_pieces_bytes(outgoing->pieces, outgoing->piece_count);
    size_t unit = outgoing->segment_bytes != 0 ? outgoing->segment_bytes : left;
    if (unit > transport->datagram_bytes_max) {
        return DGRAFT_STATUS_TOO_LARGE;
    }
    if (!reaches_somebody(bus, outgoing)) {
        atomic_fetch_add(&bus->send_failures, 1);
        return DGRAFT_OK;
    }

    bus->asked |= outgoing->to;
    struct dgraft_pieces pieces = {.items = outgoing->pieces, .count = outgoing->piece_count};
    while (left > 0 && send_message(bus, &pieces, dgraft_min_size(left, unit))) {
        left -= dgraft_min_size(left, unit);
    }
    return DGRAFT_OK;
}

static void bus_flush(struct dgraft_transport *transport)
{
    struct dgraft_bus *bus = bus_of(transport); /* messages are already in flight */
    names_take(bus);
    look_at_peers(bus);
}

/* nng does not use an id of a connection again before two billion others. */
static const struct dgraft_address *remembered_source(struct dgraft_bus *bus, nng_pipe pipe)
{
    int id = nng_pipe_id(pipe);
    struct bus_source *source = &bus->sources[(unsigned)id % BUS_SOURCES];
    if (source->pipe != id) {
        source->pipe = id;
        source->dialer = nng_dialer_id(nng_pipe_dialer(pipe));
        dgraft_bus_source(pipe, &source->address);
    }
    return &source->address;
}

static size_t bus_receive(struct dgraft_transport *transport, struct dgraft_datagram *out, size_t count)
{
    struct dgraft_bus *bus = bus_of(transport);
    size_t taken = 0;
    nng_msg *message = NULL;

    while (taken < count && nng_recvmsg(bus->socket, &message, NNG_FLAG_NONBLOCK) == 0) {
        const struct dgraft_address *source = remembered_source(bus, nng_msg_get_pipe(message));
        if (!dgraft_nng_datagram(message, &out[taken])) {
            bus->stats.dropped_overflow++;
            continue;
        }
        out[taken].source = *source;
        bus->stats.received_datagrams++;
        bus->stats.received_bytes += out[taken].size;
        taken++;
    }
    return taken;
}

static int bus_descriptor(const struct dgraft_transport *transport)
{
    return bus_of_const(transport)->descriptor;
}

static void bus_local_address(const struct dgraft_transport *transport, char *text, size_t text_bytes)
{
    snprintf(text, text_bytes, "%s", bus_of_const(transport)->local);
}

static void bus_stats(const struct dgraft_transport *transport, struct dgraft_transport_stats *stats)
{
    const struct dgraft_bus *bus = bus_of_const(transport);
    *stats = bus->stats;
    stats->send_failures = atomic_load(&bus->send_failures) + dgraft_bus_drops_count(bus->drops);
    stats->unresolved = dgraft_udp_names_unresolved(bus->names);
}

static void *close_socket(void *context)
{
    struct dgraft_bus *bus = context;
    dgraft_nng_close(bus->socket); /* ends all sends, whether successful or not */
    for (unsigned i = 0; i < BUS_QUEUE_MESSAGES; i++) {
        if (bus->sends[i].aio != NULL) {
            nng_aio_free(bus->sends[i].aio); /* waits for its callback */
        }
    }
    free(bus->listen_name);
    free(bus->drops);
    free(bus);
    return NULL;
}

/* Pauses before closing, without receiving. A busy connection then has a message waiting, does not request another one,
 * and can be closed safely (see nng_endpoints.c). The peer also has time to read what was sent to it. */
static void bus_close(struct dgraft_transport *transport)
{
    struct timespec pause = {.tv_nsec = BUS_CLOSE_PAUSE_NS};
    dgraft_udp_names_close(bus_of(transport)->names);
    (void)nanosleep(&pause, NULL);
    dgraft_nng_stop_receiving(bus_of(transport)->listener, bus_of(transport)->peers);
    dgraft_nng_close_in_time(close_socket, bus_of(transport));
}

static const struct dgraft_transport_ops bus_ops = {.name = "bus",
                                                    .peer_add = bus_peer_add,
                                                    .peer_remove = bus_peer_remove,
                                                    .peer_address = bus_peer_address,
                                                    .send = bus_send,
                                                    .flush = bus_flush,
                                                    .receive = bus_receive,
                                                    .descriptor = bus_descriptor,
                                                    .local_address = bus_local_address,
                                                    .stats = bus_stats,
                                                    .close = bus_close,
                                                    .peer_heard = bus_peer_heard};

/* Runs on a thread of nng, when a connection is ready for sending. */
static void connection_came(nng_pipe pipe, nng_pipe_ev event, void *drops)
{
    (void)event;
    dgraft_bus_drops_watch(drops, nng_pipe_id(pipe));
}

/* Sets the sizes of nng's queues. A send is complete when its message is in the queue of each peer. Up to nng 1.5 there
 * is another queue before these, which this switches off. From 1.6 on the option sets the length of the peers' queues,
 * and 0 is refused. The version of the linked library decides, which may differ from that of the headers. */
static int buffers_set(nng_socket socket)
{
    if (nng_socket_set_int(socket, NNG_OPT_SENDBUF, 0) == 0) {
        return dgraft_nng_receive_unqueued(socket);
    }
    int error = nng_socket_set_int(socket, NNG_OPT_SENDBUF, (int)BUS_QUEUE_MESSAGES);
    return error != 0 ? error : nng_socket_set_int(socket, NNG_OPT_RECVBUF, BUS_RECEIVE_DROPPING);
}

static int options_set(struct dgraft_bus *bus)
{
    nng_socket socket = bus->socket;
    int error = dgraft_nng_socket_prepare(socket, &bus->connections);
    if (error == 0) {
        error = buffers_set(socket);
    }
    if (error == 0) {
        error = nng_pipe_notify(socket, NNG_PIPE_EV_ADD_POST, connection_came, bus->drops);
    }
    if (error == 0) {
        error = dgraft_nng_receive_descriptor(socket, &bus->descriptor);
    }

    for (unsigned i = 0; i < BUS_QUEUE_MESSAGES && error == 0; i++) {
        bus->sends[i].bus = bus;
        error = nng_aio_alloc(&bus->sends[i].aio, send_done, &bus->sends[i]);
    }
    return error;
}

static enum dgraft_status start_listening(struct dgraft_bus *bus, const char *listen, char *why, size_t why_bytes)
{
    char url[BUS_URL_BYTES];
    const char *name = NULL;
    enum dgraft_status status = dgraft_bus_url(listen, DGRAFT_UDP_PORT_ANY, url, why, why_bytes);
    if (status != DGRAFT_OK) {
        return status;
    }

    status = dgraft_nng_listen(bus->socket, url, &bus->tls, &bus->listener, why, why_bytes);
    if (status != DGRAFT_OK) {
        return status;
    }

    dgraft_bus_url_text(url, bus->listener, bus->local);
    if (dgraft_bus_peer_url(listen, url, &bus->listen_scheme, &name) == DGRAFT_STATUS_NOT_FOUND) {
        bus->listen_name = strdup(name); /* NULL: the host's address is not followed */
    }
    return DGRAFT_OK;
}

enum dgraft_status dgraft_bus_open(const struct dgraft_bus_options *options, struct dgraft_transport **out, char *why,
                                   size_t why_bytes)
{
    size_t datagram = options->datagram_bytes_max != 0 ? options->datagram_bytes_max : DGRAFT_NNG_MESSAGE_BYTES;
    if (datagram > DGRAFT_NNG_MESSAGE_BYTES || options->self > DGRAFT_NODE_ID_MAX) {
        snprintf(why, why_bytes, "a message of %zu bytes is too large (at most %u), or %u is not a node's id", datagram,
                 DGRAFT_NNG_MESSAGE_BYTES, (unsigned)options->self);
        return DGRAFT_STATUS_CONFIG;
    }

    struct dgraft_bus *bus = calloc(1, sizeof *bus);
    struct dgraft_bus_drops *drops = calloc(1, sizeof *drops);
    if (bus == NULL || drops == NULL) {
        free(bus);
        free(drops);
        snprintf(why, why_bytes, "out of memory for a socket");
        return DGRAFT_STATUS_NO_MEMORY;
    }

    bus->self = options->self;
    bus->drops = drops;
    bus->tls = (struct dgraft_nng_tls){.identity = options->tls_identity, .authority = options->tls_authority};
    bus->transport = (struct dgraft_transport){.ops = &bus_ops,
                                               .datagram_bytes_max = datagram,
                                               .one_send_for_all = true,
                                               .overhears = true,
                                               .on_way_max = BUS_QUEUE_MESSAGES};
    snprintf(bus->local, sizeof bus->local, "nowhere");
    sigset_t signals;
    dgraft_signals_block(&signals); /* nng starts its threads here */
    int error = dgraft_nng_start();
    if (error == 0) {
        error = nng_bus0_open(&bus->socket);
    }

    dgraft_signals_restore(&signals);
    if (error != 0) {
        snprintf(why, why_bytes, "cannot make a bus: %s", dgraft_nng_error_text(error));
        free(drops);
        free(bus);
        return dgraft_nng_status(error);
    }

    enum dgraft_status status = DGRAFT_OK;
    error = options_set(bus);
    if (error != 0) {
        snprintf(why, why_bytes, "cannot set up a bus: %s", dgraft_nng_error_text(error));
        status = dgraft_nng_status(error);
    } else if (options->listen != NULL) {
        status = start_listening(bus, options->listen, why, why_bytes);
    }
    if (status != DGRAFT_OK) {
        bus_close(&bus->transport);
        return status;
    }

    *out = &bus->transport;
    return DGRAFT_OK;
}

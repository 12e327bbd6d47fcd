/* The survey transport. Questions are sent as surveys of nng, which match the answers with them. Everything else goes
 * over a bus (bus.c).
 *
 *   QUESTION -> surveyor -> every peer's respondent -> receive, with a token
 *   receive <- surveyor, until another question is asked <- respondent, by that token <- ANSWER
 *
 * One survey is open at a time, because a candidate asks one question at a time. The next question ends it, and answers
 * still in flight are lost. An answer goes over the bus if it is late, if 63 newer questions have replaced its token,
 * or if the question was answered before.
 *
 * Each question also goes over the bus. The surveys' connections are idle while a leader stays, so a firewall may have
 * forgotten them by the time that they are needed.
 *
 * A survey does not expire, because nng 1.5.2 would deadlock, most likely after a pause of the process:
 *   1. the survey's timer fires, and its callback is about to lock the socket;
 *   2. the next question locks the socket, and waits for that callback to end.
 *
 * The respondent is a raw socket. The connection and survey of a question are then 8 bytes, which this file keeps until
 * the answer. Contexts would keep them, too. But nng up to 1.9 has an error with contexts: if a connection is lost
 * while a question from it waits to be received, nng keeps using it, and crashes at the next question (its issue
 * 1959). */
#include "bus_parts.h"
#include "wire/transport/pieces.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

#define ANSWER_LATE_MS 50        /* time after which an answer goes over the bus */
#define SURVEY_MS      INT32_MAX /* 24 days, the most that nng accepts */
#define OPEN_TRIES     16
#define ASKED          64u /* how many questions are remembered for their answers: one from each node */
#define ROUTE_BYTES    8u  /* the connection and the survey of a question that came directly from its surveyor */

/* A received question that may still be answered. */
struct asked {
    uint64_t token; /* 0: answered */
    uint64_t at_ms;
    uint8_t route[ROUTE_BYTES];
};

struct survey {
    struct dgraft_transport transport;
    struct dgraft_transport *bus;
    struct dgraft_nng_tls tls;
    nng_socket surveyor;
    nng_socket respondent;
    struct dgraft_nng_peer peers[DGRAFT_NODE_ID_MAX]; /* their respondents; id is at [id - 1] */
    struct asked asked[ASKED];                        /* token is at [token % ASKED] */
    uint64_t next_token;
    int answers;                               /* polls readable if the surveyor has an answer */
    int descriptor;                            /* polls readable if one of the three sockets does */
    struct dgraft_nng_connections respondents; /* to other nodes' respondents */
    struct dgraft_nng_connections surveyors;   /* from other nodes' surveyors */
    uint64_t url_changes;                      /* of the bus, that are followed here */
    uint64_t poll_at_ms;
    char local[BUS_URL_BYTES]; /* address of the bus beside which `listener` is; empty: none */
    nng_listener listener;
    struct dgraft_transport_stats stats;
};

static struct survey *survey_of(struct dgraft_transport *transport)
{
    return (struct survey *)(void *)transport;
}

static const struct survey *survey_of_const(const struct dgraft_transport *transport)
{
    return (const struct survey *)(const void *)transport;
}

/* Makes a message of one datagram. Returns NULL if there is no memory. */
static nng_msg *message_of(struct survey *survey, const struct dgraft_outgoing *outgoing, size_t bytes)
{
    struct dgraft_pieces pieces = {.items = outgoing->pieces, .count = outgoing->piece_count};
    nng_msg *message = NULL;
    if (nng_msg_alloc(&message, bytes) != 0) {
        return NULL;
    }
    dgraft_pieces_copy(&pieces, nng_msg_body(message), bytes);
    survey->stats.sent_datagrams++;
    survey->stats.sent_bytes += bytes;
    return message;
}

static bool send_message(nng_socket socket, nng_msg *message)
{
    if (nng_sendmsg(socket, message, NNG_FLAG_NONBLOCK) != 0) {
        nng_msg_free(message);
        return false;
    }
    return true;
}

static void ask(struct survey *survey, const struct dgraft_outgoing *outgoing, size_t bytes)
{
    nng_msg *message = atomic_load(&survey->respondents.count) > 0 ? message_of(survey, outgoing, bytes) : NULL;
    if (message != NULL) {
        (void)send_message(survey->surveyor, message);
    }
}

/* Sends an answer to a survey. Returns false if that is impossible. */
static bool answer(struct survey *survey, const struct dgraft_outgoing *outgoing, size_t bytes)
{
    struct asked *asked = &survey->asked[outgoing->token % ASKED];
    if (outgoing->token == 0 || asked->token != outgoing->token ||
        dgraft_nng_now_ms() > asked->at_ms + ANSWER_LATE_MS) {
        return false;
    }

    asked->token = 0;
    nng_msg *message = message_of(survey, outgoing, bytes);
    if (message != NULL && nng_msg_header_append(message, asked->route, ROUTE_BYTES) != 0) {
        nng_msg_free(message);
        message = NULL;
    }
    return message != NULL && send_message(survey->respondent, message);
}

static enum dgraft_status survey_send(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    struct survey *survey = survey_of(transport);
    const size_t bytes = dgraft_pieces_bytes(outgoing->pieces, outgoing->piece_count);
    const bool fits = outgoing->to != 0 && outgoing->segment_bytes == 0 && bytes <= transport->datagram_bytes_max;
    if (fits && outgoing->class_ == DGRAFT_SEND_QUESTION) {
        ask(survey, outgoing, bytes);
    }
    if (fits && outgoing->class_ == DGRAFT_SEND_ANSWER && answer(survey, outgoing, bytes)) {
        return DGRAFT_OK;
    }
    return survey->bus->ops->send(survey->bus, outgoing);
}

/* Dials a peer's respondent, beside the address that the bus uses. */
static enum dgraft_status follow_peer(struct survey *survey, dgraft_node_id id, const char *bus_url)
{
    char url[BUS_URL_BYTES];
    char why[1];
    (void)snprintf(url, sizeof url, "%s", bus_url);
    const enum dgraft_status status = dgraft_bus_url_beside(url, why, sizeof why);
    struct dgraft_nng_peer *peer = &survey->peers[id - 1];
    if (status != DGRAFT_OK || (peer->known && strcmp(peer->url, url) == 0)) {
        return status;
    }
    dgraft_nng_peer_set(peer, url, &survey->respondents);
    return dgraft_nng_peer_dial(peer, survey->surveyor, &survey->tls);
}

/* Listens for surveyors, at the address next to that of the bus. */
static enum dgraft_status start_listening(struct survey *survey, char *why, size_t why_bytes)
{
    char text[BUS_URL_BYTES];
    char url[BUS_URL_BYTES];
    nng_listener listener;

    survey->bus->ops->local_address(survey->bus, text, sizeof text);
    enum dgraft_status status = dgraft_bus_url(text, DGRAFT_UDP_PORT_GIVEN, url, why, why_bytes);
    if (status == DGRAFT_OK) {
        status = dgraft_bus_url_beside(url, why, why_bytes);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_nng_listen(survey->respondent, url, &survey->tls, &listener, why, why_bytes);
    }
    if (status == DGRAFT_OK) {
        survey->listener = listener;
        (void)snprintf(survey->local, sizeof survey->local, "%s", text);
    }
    return status;
}

/* If the bus listens at another address, the host has lost the old one, and all connections are dead. */
static void follow_host(struct survey *survey)
{
    char text[BUS_URL_BYTES];
    char why[1];
    const nng_listener gone = survey->listener;
    survey->bus->ops->local_address(survey->bus, text, sizeof text);
    if (survey->local[0] != 0 && strcmp(survey->local, text) != 0 &&
        start_listening(survey, why, sizeof why) == DGRAFT_OK) {
        (void)nng_listener_close(gone);
        for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
            dgraft_nng_peer_clear(&survey->peers[id - 1]);
        }
    }
}

static void poll_peers(struct survey *survey)
{
    const uint64_t now = dgraft_nng_now_ms();
    if (now < survey->poll_at_ms) {
        return;
    }

    survey->poll_at_ms = now + DGRAFT_NNG_POLL_MS;
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        dgraft_nng_peer_redial_if_silent(&survey->peers[id - 1], survey->surveyor, &survey->tls, &survey->respondents,
                                         dgraft_bus_unanswered(survey->bus, id));
    }
}

static void survey_flush(struct dgraft_transport *transport)
{
    struct survey *survey = survey_of(transport);
    survey->bus->ops->flush(survey->bus);
    const uint64_t changes = dgraft_bus_url_changes(survey->bus);
    if (changes != survey->url_changes) {
        follow_host(survey);
    }

    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX && changes != survey->url_changes; id++) {
        const char *url = dgraft_bus_url_in_use(survey->bus, id);
        if (url != NULL) {
            (void)follow_peer(survey, id, url);
        }
    }

    survey->url_changes = changes;
    poll_peers(survey);
}

/* Turns a message into a datagram. Returns false if there is no memory. */
static bool take(struct survey *survey, nng_msg *message, struct dgraft_datagram *out)
{
    struct dgraft_address source;
    dgraft_bus_source(nng_msg_get_pipe(message), &source);
    if (!dgraft_nng_datagram(message, out)) {
        survey->stats.dropped_overflow++;
        return false;
    }
    out->source = source;
    survey->stats.received_datagrams++;
    survey->stats.received_bytes += out->size;
    return true;
}

/* Remembers the route of a question, and returns the token with which its answer finds it. A question that other nodes
 * passed on, which nng supports and dgraft does not use, gets no token. */
static uint64_t remember_route(struct survey *survey, nng_msg *message)
{
    struct asked *asked = &survey->asked[survey->next_token % ASKED];
    if (nng_msg_header_len(message) != ROUTE_BYTES) {
        return 0;
    }
    memcpy(asked->route, nng_msg_header(message), ROUTE_BYTES);
    asked->at_ms = dgraft_nng_now_ms();
    asked->token = survey->next_token++;
    return asked->token;
}

/* Newer versions of nng ignore NNG_FLAG_NONBLOCK on a surveyor, and wait for an answer until the survey ends. */
static bool may_receive(const struct survey *survey, nng_socket socket)
{
    struct pollfd ready = {.fd = survey->answers, .events = POLLIN};
    return socket.id != survey->surveyor.id || poll(&ready, 1, 0) == 1;
}

static size_t receive_from(struct survey *survey, nng_socket socket, struct dgraft_datagram *out, size_t count)
{
    size_t taken = 0;
    nng_msg *message = NULL;
    while (taken < count && may_receive(survey, socket) && nng_recvmsg(socket, &message, NNG_FLAG_NONBLOCK) == 0) {
        const uint64_t token = socket.id == survey->respondent.id ? remember_route(survey, message) : 0;
        if (take(survey, message, &out[taken])) {
            out[taken++].token = token;
        }
    }
    return taken;
}

static size_t survey_receive(struct dgraft_transport *transport, struct dgraft_datagram *out, size_t count)
{
    struct survey *survey = survey_of(transport);
    size_t taken = receive_from(survey, survey->surveyor, out, count);
    taken += receive_from(survey, survey->respondent, out + taken, count - taken);
    return taken < count ? taken + survey->bus->ops->receive(survey->bus, out + taken, count - taken) : taken;
}

static enum dgraft_status survey_peer_add(struct dgraft_transport *transport, dgraft_node_id id, const char *text)
{
    struct survey *survey = survey_of(transport);
    char port[BUS_URL_BYTES];
    char why[1];
    const enum dgraft_status status = survey->bus->ops->peer_add(survey->bus, id, text);
    const char *url = status == DGRAFT_OK ? dgraft_bus_url_in_use(survey->bus, id) : NULL;
    if (url != NULL) {
        return follow_peer(survey, id, url);
    }
    if (status == DGRAFT_OK) { /* a name that is not known yet: its port must have another one beside it */
        (void)snprintf(port, sizeof port, "%s", strrchr(text, ':'));
        return dgraft_bus_url_beside(port, why, sizeof why);
    }
    return status;
}

static void survey_peer_remove(struct dgraft_transport *transport, dgraft_node_id id)
{
    struct survey *survey = survey_of(transport);
    survey->bus->ops->peer_remove(survey->bus, id);
    if (dgraft_node_id_valid(id)) {
        dgraft_nng_peer_clear(&survey->peers[id - 1]);
    }
}

static bool survey_peer_address(const struct dgraft_transport *transport, dgraft_node_id id, struct dgraft_address *out)
{
    const struct dgraft_transport *bus = survey_of_const(transport)->bus;
    return bus->ops->peer_address(bus, id, out);
}

static void survey_peer_heard(struct dgraft_transport *transport, dgraft_node_id id,
                              const struct dgraft_address *source)
{
    struct dgraft_transport *bus = survey_of(transport)->bus;
    bus->ops->peer_heard(bus, id, source);
}

static int survey_descriptor(const struct dgraft_transport *transport)
{
    return survey_of_const(transport)->descriptor;
}

static void survey_local_address(const struct dgraft_transport *transport, char *text, size_t text_bytes)
{
    const struct dgraft_transport *bus = survey_of_const(transport)->bus;
    bus->ops->local_address(bus, text, text_bytes);
}

static void survey_stats(const struct dgraft_transport *transport, struct dgraft_transport_stats *stats)
{
    const struct survey *survey = survey_of_const(transport);
    survey->bus->ops->stats(survey->bus, stats);
    stats->sent_datagrams += survey->stats.sent_datagrams;
    stats->sent_bytes += survey->stats.sent_bytes;
    stats->received_datagrams += survey->stats.received_datagrams;
    stats->received_bytes += survey->stats.received_bytes;
    stats->dropped_overflow += survey->stats.dropped_overflow;
}

static void *close_sockets(void *context)
{
    struct survey *survey = context;
    dgraft_nng_close(survey->surveyor);
    dgraft_nng_close(survey->respondent);
    (void)close(survey->descriptor);
    free(survey);
    return NULL;
}

static void survey_close(struct dgraft_transport *transport)
{
    struct survey *survey = survey_of(transport);
    survey->bus->ops->close(survey->bus);
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        dgraft_nng_peer_stop_receiving(&survey->peers[id - 1]);
    }
    dgraft_nng_listener_stop_receiving(survey->listener);
    dgraft_nng_close_in_time(close_sockets, survey);
}

static const struct dgraft_transport_ops survey_ops = {.name = "survey",
                                                       .peer_add = survey_peer_add,
                                                       .peer_remove = survey_peer_remove,
                                                       .peer_address = survey_peer_address,
                                                       .send = survey_send,
                                                       .flush = survey_flush,
                                                       .receive = survey_receive,
                                                       .descriptor = survey_descriptor,
                                                       .local_address = survey_local_address,
                                                       .stats = survey_stats,
                                                       .close = survey_close,
                                                       .peer_heard = survey_peer_heard};

/* Opens both sockets. Returns 0 or an nng error. */
static int sockets_open(struct survey *survey)
{
    int error = nng_surveyor0_open(&survey->surveyor);
    if (error == 0) {
        error = nng_respondent0_open_raw(&survey->respondent);
    }
    if (error == 0) {
        error = dgraft_nng_socket_prepare(survey->surveyor, &survey->respondents);
    }
    if (error == 0) {
        error = dgraft_nng_socket_prepare(survey->respondent, &survey->surveyors);
    }
    if (error == 0) {
        error = nng_socket_set_ms(survey->surveyor, NNG_OPT_SURVEYOR_SURVEYTIME, SURVEY_MS);
    }
    if (error == 0) {
        error = dgraft_nng_receive_unqueued(survey->respondent);
    }
    return error != 0 ? error : nng_socket_set_int(survey->respondent, NNG_OPT_SENDBUF, (int)ASKED);
}

/* Combines the sockets' descriptors into one. Returns 0 or an nng error. */
static int descriptor_open(struct survey *survey)
{
    struct epoll_event readable = {.events = EPOLLIN};
    int of[3] = {survey->bus->ops->descriptor(survey->bus), -1, -1};
    int error = dgraft_nng_receive_descriptor(survey->surveyor, &of[1]);
    if (error == 0) {
        error = dgraft_nng_receive_descriptor(survey->respondent, &of[2]);
    }

    survey->answers = of[1];
    survey->descriptor = epoll_create1(EPOLL_CLOEXEC);
    for (int i = 0; i < 3 && error == 0; i++) {
        error = epoll_ctl(survey->descriptor, EPOLL_CTL_ADD, of[i], &readable) == 0 ? 0 : NNG_ENOFILES;
    }
    return error;
}

static enum dgraft_status open_once(const struct dgraft_bus_options *options, struct dgraft_transport **out, char *why,
                                    size_t why_bytes)
{
    struct dgraft_transport *bus = NULL;
    enum dgraft_status status = dgraft_bus_open(options, &bus, why, why_bytes);
    if (status != DGRAFT_OK) {
        return status;
    }

    struct survey *survey = calloc(1, sizeof *survey);
    if (survey == NULL) {
        bus->ops->close(bus);
        (void)snprintf(why, why_bytes, "out of memory for a socket");
        return DGRAFT_STATUS_NO_MEMORY;
    }

    survey->bus = bus;
    survey->tls = (struct dgraft_nng_tls){.identity = options->tls_identity, .authority = options->tls_authority};
    survey->next_token = 1;
    survey->descriptor = -1;
    int error = sockets_open(survey);
    if (error == 0) {
        error = descriptor_open(survey);
    }
    if (error != 0) {
        (void)snprintf(why, why_bytes, "cannot set up surveys: %s", dgraft_nng_error_text(error));
        status = dgraft_nng_status(error);
    } else if (options->listen != NULL) {
        status = start_listening(survey, why, why_bytes);
    }

    survey->transport = *bus;
    survey->transport.ops = &survey_ops;
    if (status != DGRAFT_OK) {
        survey_close(&survey->transport);
        return status;
    }

    *out = &survey->transport;
    return DGRAFT_OK;
}

/* If any port will do, the survey's port next to the one that the system chose may be in use: then tries again. */
enum dgraft_status dgraft_survey_open(const struct dgraft_bus_options *options, struct dgraft_transport **out,
                                      char *why, size_t why_bytes)
{
    const char *port = options->listen != NULL ? strrchr(options->listen, ':') : NULL;
    const unsigned tries = port != NULL && strcmp(port, ":0") == 0 ? OPEN_TRIES : 1;
    enum dgraft_status status = DGRAFT_STATUS_ADDRESS_IN_USE;
    for (unsigned i = 0; i < tries && status == DGRAFT_STATUS_ADDRESS_IN_USE; i++) {
        status = open_once(options, out, why, why_bytes);
    }
    return status;
}

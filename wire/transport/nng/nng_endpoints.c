/* How the transports over nng listen, dial and close; and how they avoid an error in nng. nng 1.5.2 can lose a
 * connection without noticing (fixed in 1.6):
 *   1. the length of a message has arrived, and its callback is about to ask the connection for the rest;
 *   2. the connection is closed, because its dialer is, or because sending has failed. Nothing is being received at
 *      that moment, so nothing is cancelled;
 *   3. the callback asks, is refused silently, and the receive that nng waits for never ends.
 * The only thread that cleans up connections waits for it for ever. All later closes in the process then hang, and a
 * lost peer is not dialed again. So a dialer or socket is closed only if its connections have accepted no message for a
 * moment (dgraft_nng_peer_clear, dgraft_nng_peer_stop_receiving), and a close that takes too long is abandoned
 * (dgraft_nng_close_in_time). One case cannot be avoided here: a send fails on a connection that has unread
 * messages. So a node warns of this version (dgraft_nng_warning).
 *
 * Two other races cannot be avoided either, because nng does not tell when a dialer or listener is busy. Both need a
 * thread of nng to be delayed at the moment of a close:
 *   - a connection that is closed during its handshake keeps its descriptor, and that of its listener;
 *   - nng 1.9 to 1.11 free a dialer whose attempt is just completing, and abort (nng's issue 2208). */
#include "nng_endpoints.h"

#include "wire/advice/words.h"
#include "wire/posix/clock.h"
#include "wire/posix/library_thread.h"
#include "wire/posix/time_units.h"

#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define RECONNECT_MIN_MS 10
#define RECONNECT_MAX_MS 100
#define CONNECTIONS_MAX  (4u * DGRAFT_NODE_ID_MAX) /* how many connections others may open to this node */
#define DIALED_MAX       (2u * DGRAFT_NODE_ID_MAX)
#define CLOSE_LIMIT_S    2
#define HANG_UP_PAUSE_NS NS_PER_MS

/* nng passes even a numeric host to getaddrinfo with AI_ADDRCONFIG, which does not count loopback addresses. */
#define LACKS_FAMILY (NNG_ESYSERR + EAI_ADDRFAMILY)

/* In polls, as in dgraft_nng_peer_redial_if_silent. Connecting takes a few round trips, and perhaps a packet is
 * repeated. An answer may take longer if a large message is in flight over a slow network, so the wait doubles each
 * time. */
#define DIAL_POLLS           5u
#define MAX_WAIT_LIMIT_POLLS 80u

enum dgraft_status dgraft_nng_status(int error)
{
    switch (error) {
    case NNG_ENOMEM:
        return DGRAFT_STATUS_NO_MEMORY;
    case NNG_EADDRINUSE:
        return DGRAFT_STATUS_ADDRESS_IN_USE;
    case NNG_EADDRINVAL:
        return DGRAFT_STATUS_ADDRESS;
    default:
        return DGRAFT_STATUS_NETWORK;
    }
}

uint64_t dgraft_nng_now_ms(void)
{
    return clock_now_ns(CLOCK_MONOTONIC) / NS_PER_MS;
}

/* Puts a connection into a free place. If all are taken, it does not count as dialed. */
static void note_dialed(struct dgraft_nng_connections *connections, int dialer, int pipe)
{
    for (unsigned i = 0; i < DIALED_MAX; i++) {
        uint64_t none = 0;
        if (atomic_compare_exchange_strong(&connections->dialed[i], &none, (uint64_t)dialer << 32 | (uint32_t)pipe)) {
            return;
        }
    }
}

static void forget_dialed(struct dgraft_nng_connections *connections, int pipe)
{
    for (unsigned i = 0; i < DIALED_MAX; i++) {
        if ((uint32_t)atomic_load(&connections->dialed[i]) == (uint32_t)pipe) {
            atomic_store(&connections->dialed[i], 0);
        }
    }
}

static bool connected(nng_dialer dialer, const struct dgraft_nng_connections *connections)
{
    for (unsigned i = 0; i < DIALED_MAX; i++) {
        if (atomic_load(&connections->dialed[i]) >> 32 == (uint64_t)nng_dialer_id(dialer)) {
            return true;
        }
    }
    return false;
}

bool dgraft_nng_peer_connected(const struct dgraft_nng_peer *peer, const struct dgraft_nng_connections *connections)
{
    return peer->dialed && connected(peer->dialer, connections);
}

/* Runs on a thread of nng, when a connection was opened or closed. Connections that this node dialed are always
 * accepted. */
static void connection_changed(nng_pipe pipe, nng_pipe_ev event, void *context)
{
    struct dgraft_nng_connections *connections = context;
    if (event == NNG_PIPE_EV_REM_POST) {
        atomic_fetch_sub(&connections->count, 1);
        forget_dialed(connections, nng_pipe_id(pipe));
        return;
    }

    const bool allowed = atomic_fetch_add(&connections->count, 1) < CONNECTIONS_MAX;
    const int dialer = nng_dialer_id(nng_pipe_dialer(pipe));
    if (dialer > 0) {
        note_dialed(connections, dialer, nng_pipe_id(pipe));
    } else if (!allowed) {
        (void)nng_pipe_close(pipe);
    }
}

int dgraft_nng_socket_prepare(nng_socket socket, struct dgraft_nng_connections *connections)
{
    int error = nng_socket_set_size(socket, NNG_OPT_RECVMAXSZ, DGRAFT_NNG_MESSAGE_BYTES);
    if (error == 0) {
        error = nng_socket_set_ms(socket, NNG_OPT_RECONNMINT, RECONNECT_MIN_MS);
    }
    if (error == 0) {
        error = nng_socket_set_ms(socket, NNG_OPT_RECONNMAXT, RECONNECT_MAX_MS);
    }
    if (error == 0) {
        error = nng_pipe_notify(socket, NNG_PIPE_EV_ADD_PRE, connection_changed, connections);
    }
    return error != 0 ? error : nng_pipe_notify(socket, NNG_PIPE_EV_REM_POST, connection_changed, connections);
}

/* A connection that closes while it delivers a message is entered among those that wait for the queue, if that has
 * room. Should others ahead of it take the room, nng 1.5.2 frees it while it waits, and crashes at the next message. A
 * queue of length 0 never has room. */
int dgraft_nng_receive_unqueued(nng_socket socket)
{
    return nng_socket_set_int(socket, NNG_OPT_RECVBUF, 0);
}

/* Says why nng cannot listen on `url`, whose host is numeric. */
static void explain_listen_error(int error, const char *url, char *why, size_t why_bytes)
{
    if (error == NNG_EADDRINUSE) {
        (void)snprintf(why, why_bytes, "%.80s is in use by another program: find out which one, or listen elsewhere",
                       url);
    } else if (error == LACKS_FAMILY) {
        (void)snprintf(why, why_bytes,
                       "cannot listen on %.80s: nng refuses %s on a host that has it only on loopback. Use another "
                       "address of this host, or %s on all nodes",
                       url, strchr(url, '[') != NULL ? "IPv6" : "IPv4", dgraft_words()->use_udp);
    } else if (error == NNG_EADDRINVAL && strstr(url, ":///") == NULL) {
        (void)snprintf(why, why_bytes, "cannot listen on %.80s: this host does not have that address", url);
    } else {
        (void)snprintf(why, why_bytes, "cannot listen on %.80s: %s", url, dgraft_nng_error_text(error));
    }
}

enum dgraft_status dgraft_nng_listen(nng_socket socket, const char *url, const struct dgraft_nng_tls *tls,
                                     nng_listener *out, char *why, size_t why_bytes)
{
    int error = nng_listener_create(out, socket, url);
    if (error == 0 && tls->identity != NULL) {
        error = dgraft_nng_listener_tls(*out, tls->identity, tls->authority);
    }
    if (error == 0) {
        (void)nng_listener_set_bool(*out, NNG_OPT_TCP_KEEPALIVE, true); /* ipc has no such option */
        error = nng_listener_start(*out, 0);
    }
    if (error != 0) {
        explain_listen_error(error, url, why, why_bytes);
    }
    return error != 0 ? dgraft_nng_status(error) : DGRAFT_OK;
}

/* From now on the next message counts as too large. That ends the connection from within its own callback, which is
 * safe. */
static void close_dialer(nng_dialer dialer)
{
    const struct timespec pause = {.tv_nsec = HANG_UP_PAUSE_NS};
    (void)nng_dialer_set_size(dialer, NNG_OPT_RECVMAXSZ, 1);
    (void)nanosleep(&pause, NULL);
    (void)nng_dialer_close(dialer);
}

void dgraft_nng_peer_stop_receiving(const struct dgraft_nng_peer *peer)
{
    if (peer->dialed) {
        (void)nng_dialer_set_size(peer->dialer, NNG_OPT_RECVMAXSZ, 1);
    }
    if (peer->leaving) {
        (void)nng_dialer_set_size(peer->earlier, NNG_OPT_RECVMAXSZ, 1);
    }
}

void dgraft_nng_listener_stop_receiving(nng_listener listener)
{
    const struct timespec pause = {.tv_nsec = HANG_UP_PAUSE_NS};
    (void)nng_listener_set_size(listener, NNG_OPT_RECVMAXSZ, 1);
    (void)nanosleep(&pause, NULL);
}

static void leave_earlier(struct dgraft_nng_peer *peer)
{
    if (peer->leaving) {
        close_dialer(peer->earlier);
        peer->leaving = false;
    }
}

static void stop_dialing(struct dgraft_nng_peer *peer)
{
    if (peer->dialed) {
        close_dialer(peer->dialer);
        peer->dialed = false;
    }
}

void dgraft_nng_peer_hang_up(struct dgraft_nng_peer *peer)
{
    leave_earlier(peer);
    stop_dialing(peer);
}

void dgraft_nng_peer_clear(struct dgraft_nng_peer *peer)
{
    dgraft_nng_peer_hang_up(peer);
    *peer = (struct dgraft_nng_peer){.known = false};
}

enum dgraft_status dgraft_nng_peer_dial(struct dgraft_nng_peer *peer, nng_socket socket,
                                        const struct dgraft_nng_tls *tls)
{
    int error = nng_dialer_create(&peer->dialer, socket, peer->url);
    if (error != 0) {
        return error == NNG_ENOMEM ? DGRAFT_STATUS_NO_MEMORY : DGRAFT_STATUS_ADDRESS;
    }

    peer->dialed = true;
    peer->connected = false;
    peer->polls = 0;
    if (tls->identity != NULL && dgraft_nng_dialer_tls(peer->dialer, tls->identity, tls->authority) != 0) {
        stop_dialing(peer);
        return DGRAFT_STATUS_CONFIG;
    }

    (void)nng_dialer_set_bool(peer->dialer, NNG_OPT_TCP_KEEPALIVE, true); /* ipc has no such option */

    /* nng dials in the background and repeats it, so the peer need not be there yet. */
    if (nng_dialer_start(peer->dialer, NNG_FLAG_NONBLOCK) != 0) {
        stop_dialing(peer);
        return DGRAFT_STATUS_NETWORK;
    }
    return DGRAFT_OK;
}

void dgraft_nng_peer_set(struct dgraft_nng_peer *peer, const char *url,
                         const struct dgraft_nng_connections *connections)
{
    if (dgraft_nng_peer_connected(peer, connections)) {
        leave_earlier(peer);
        peer->earlier = peer->dialer;
        peer->leaving = true;
        peer->dialed = false;
    }
    stop_dialing(peer);
    (void)snprintf(peer->url, sizeof peer->url, "%s", url);
    peer->known = true;
}

/* A local connection cannot die unnoticed, so its silent peer is paused. If a new connection were closed before that
 * peer accepts it, nng 1.5.2 would end its listener (nng's issue 1518). */
static bool is_local(const struct dgraft_nng_peer *peer)
{
    static const char scheme[] = "ipc://";
    return strncmp(peer->url, scheme, sizeof scheme - 1) == 0;
}

void dgraft_nng_peer_redial_if_silent(struct dgraft_nng_peer *peer, nng_socket socket, const struct dgraft_nng_tls *tls,
                                      const struct dgraft_nng_connections *connections, uint32_t unanswered)
{
    if (peer->known && !peer->dialed) {
        (void)dgraft_nng_peer_dial(peer, socket, tls); /* after a failure, the next poll tries again */
    }

    const bool here = dgraft_nng_peer_connected(peer, connections);
    if (unanswered == 0) {
        peer->max_wait = DIAL_POLLS;
    }

    const bool silent = unanswered > peer->max_wait;
    peer->polls = here == peer->connected ? peer->polls + 1 : 0;
    peer->connected = here;
    if (peer->leaving && (here || silent || !connected(peer->earlier, connections))) {
        leave_earlier(peer);
    }
    if (!peer->dialed || peer->polls <= (here ? peer->max_wait : DIAL_POLLS)) {
        return;
    }
    if (here && (!silent || is_local(peer))) {
        return;
    }
    if (here && peer->max_wait < MAX_WAIT_LIMIT_POLLS) {
        peer->max_wait *= 2;
    }

    stop_dialing(peer);
    (void)dgraft_nng_peer_dial(peer, socket, tls);
}

static void message_free(struct dgraft_buffer *buffer)
{
    nng_msg_free(buffer->owner);
    free(buffer);
}

bool dgraft_nng_datagram(nng_msg *message, struct dgraft_datagram *out)
{
    struct dgraft_buffer *buffer = malloc(sizeof *buffer);
    const size_t bytes = nng_msg_len(message);
    if (buffer == NULL) {
        nng_msg_free(message);
        return false;
    }
    *buffer = (struct dgraft_buffer){
        .bytes = nng_msg_body(message), .capacity = bytes, .references = 1, .free = message_free, .owner = message};
    *out = (struct dgraft_datagram){.bytes = buffer->bytes, .size = bytes, .buffer = buffer};
    return true;
}

void dgraft_nng_close_in_time(void *(*close)(void *context), void *context)
{
    pthread_t thread;
    if (dgraft_thread_create(&thread, NULL, close, context) != 0) {
        (void)close(context);
        return;
    }
    const struct timespec limit = clock_deadline(CLOCK_REALTIME, CLOSE_LIMIT_S * NS_PER_S);
    if (pthread_timedjoin_np(thread, NULL, &limit) != 0) {
        (void)pthread_detach(thread);
    }
}

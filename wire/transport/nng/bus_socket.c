/* Opens one BUS socket, and sends on it (bus_socket.h). */
#include "bus_socket.h"

#include <stdlib.h>

/* From 1.6 on nng drops received messages that its queue cannot hold. This is what 16 peers may have in flight. */
#define RECEIVE_QUEUE_MESSAGES (16 * (int)BUS_QUEUE_MESSAGES)

/* Runs on a thread of nng, when a connection is ready for sending. */
static void watch_connection(nng_pipe pipe, nng_pipe_ev event, void *context)
{
    const struct bus_socket *socket = context;
    (void)event;
    dgraft_bus_drops_watch(socket->drops, nng_pipe_id(pipe), &socket->handed_over);
}

static int set_queue_lengths(nng_socket handle)
{
    const int error = nng_socket_set_int(handle, NNG_OPT_SENDBUF, (int)BUS_QUEUE_MESSAGES);

    /* From 1.6 on nng refuses to do without a receive queue, which is safe there. */
    if (error != 0 || dgraft_nng_receive_unqueued(handle) == 0) {
        return error;
    }
    return nng_socket_set_int(handle, NNG_OPT_RECVBUF, RECEIVE_QUEUE_MESSAGES);
}

int dgraft_bus_socket_open(struct bus_inbox *inbox, struct bus_drops *drops, dgraft_node_id dialed,
                           struct bus_socket **out)
{
    struct bus_socket *socket = calloc(1, sizeof *socket);
    int error = socket != NULL ? nng_bus0_open(&socket->handle) : NNG_ENOMEM;
    if (error != 0) {
        free(socket);
        return error;
    }

    socket->drops = drops;
    error = dgraft_nng_socket_prepare(socket->handle, &socket->connections);
    if (error == 0) {
        error = set_queue_lengths(socket->handle);
    }
    if (error == 0) {
        error = nng_pipe_notify(socket->handle, NNG_PIPE_EV_ADD_POST, watch_connection, socket);
    }
    if (error == 0) {
        error = dgraft_bus_inbox_read(inbox, socket->handle, dialed);
    }
    if (error != 0) {
        dgraft_bus_socket_close(socket);
        return error;
    }

    *out = socket;
    return 0;
}

void dgraft_bus_socket_close(struct bus_socket *socket)
{
    if (socket != NULL) {
        dgraft_nng_close(socket->handle);
        free(socket);
    }
}

bool dgraft_bus_socket_is_connected(const struct bus_socket *socket)
{
    return socket != NULL && atomic_load(&socket->connections.count) > 0;
}

bool dgraft_bus_socket_send(struct bus_socket *socket, struct dgraft_pieces *pieces, size_t bytes)
{
    nng_msg *message = NULL;
    if (nng_msg_alloc(&message, bytes) != 0) {
        return false;
    }

    dgraft_pieces_copy(pieces, nng_msg_body(message), bytes);
    if (nng_sendmsg(socket->handle, message, NNG_FLAG_NONBLOCK) != 0) {
        nng_msg_free(message);
        return false;
    }
    atomic_fetch_add(&socket->handed_over, 1);
    return true;
}

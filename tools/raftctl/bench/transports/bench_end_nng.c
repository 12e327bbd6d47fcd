/* Plain sockets of nng: a bus, or a surveyor and a respondent, over tcp. The respondent is a raw socket, as in
 * wire/transport/nng/survey.c: an answer is sent with the header of its question. */
#include "bench_end.h"

#include <nng/nng.h>
#include <nng/protocol/bus0/bus.h>
#include <nng/protocol/survey0/respond.h>
#include <nng/protocol/survey0/survey.h>
#include <stdio.h>
#include <string.h>

#define WAIT_MS 100

static void nng_end_send(struct bench_end *end, size_t bytes)
{
    const nng_socket socket = {.id = end->socket};
    nng_msg *message = NULL;
    if (nng_msg_alloc(&message, bytes) == 0) {
        memcpy(nng_msg_body(message), end->memory, bytes);
        const size_t route_bytes = end->answers_surveys ? sizeof end->route : 0;
        if (nng_msg_header_append(message, end->route, route_bytes) != 0 || nng_sendmsg(socket, message, 0) != 0) {
            nng_msg_free(message);
        }
    }
}

static void nng_end_flush(struct bench_end *end)
{
    (void)end;
}

static unsigned nng_end_receive(struct bench_end *end)
{
    const nng_socket socket = {.id = end->socket};
    nng_msg *message = NULL;
    if (nng_recvmsg(socket, &message, 0) != 0) {
        return 0;
    }
    if (end->answers_surveys && nng_msg_header_len(message) == sizeof end->route) {
        memcpy(end->route, nng_msg_header(message), sizeof end->route);
    }
    nng_msg_free(message);
    return 1;
}

bool bench_end_open_nng(struct bench_end *end, struct dgraft_why *why)
{
    static const struct bench_end_ops ops = {nng_end_send, nng_end_flush, nng_end_receive};
    const bool first = end->setup.self == 1;
    char url[40];
    nng_socket socket = {0};
    int error = end->setup.kind == BENCH_TRANSPORT_BUS ? nng_bus0_open(&socket)
                : first                                ? nng_surveyor0_open(&socket)
                                                       : nng_respondent0_open_raw(&socket);
    if (error == 0) {
        error = nng_socket_set_ms(socket, NNG_OPT_RECVTIMEO, WAIT_MS);
    }
    if (error == 0) {
        error = nng_socket_set_ms(socket, NNG_OPT_RECONNMINT, 10);
    }

    (void)snprintf(url, sizeof url, "tcp://%s", end->setup.addresses[1]);
    if (error == 0) {
        error = first ? nng_dial(socket, url, NULL, NNG_FLAG_NONBLOCK) : nng_listen(socket, url, NULL, 0);
    }

    end->ops = &ops;
    end->answers_surveys = end->setup.kind == BENCH_TRANSPORT_SURVEY && !first;
    end->socket = socket.id;
    (void)snprintf(why->text, sizeof why->text, "a bare socket at %s: %s", url, nng_strerror(error));
    return error == 0;
}

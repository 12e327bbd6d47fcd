/* The differences between versions of nng. 1.5 and 1.11 are tested; 2.0 has other names for the same functions. No
 * other file may depend on the version of nng's headers. */
#ifndef DGRAFT_NNG_VERSION_H
#define DGRAFT_NNG_VERSION_H

#include <nng/nng.h>

#if NNG_MAJOR_VERSION < 2
#include <nng/protocol/bus0/bus.h>
#include <nng/protocol/survey0/respond.h>
#include <nng/protocol/survey0/survey.h>
#include <nng/supplemental/tls/tls.h>
#endif

/* Initializes the library, which starts its threads. Returns 0 or an nng error. */
static inline int dgraft_nng_initialize(void)
{
#if NNG_MAJOR_VERSION < 2
    nng_aio *first = NULL; /* it initializes itself at its first use */
    const int error = nng_aio_alloc(&first, NULL, NULL);
    if (error == 0) {
        nng_aio_free(first);
    }
    return error;
#else
    return (int)nng_init(NULL);
#endif
}

/* Writes the descriptor that polls readable while a message can be received. */
static inline int dgraft_nng_receive_descriptor(nng_socket socket, int *descriptor)
{
#if NNG_MAJOR_VERSION < 2
    return nng_socket_get_int(socket, NNG_OPT_RECVFD, descriptor);
#else
    return nng_socket_get_recv_poll_fd(socket, descriptor);
#endif
}

/* Writes the port that a tcp listener uses. */
static inline int dgraft_nng_bound_port(nng_listener listener, int *port)
{
#if NNG_MAJOR_VERSION < 2
    return nng_listener_get_int(listener, NNG_OPT_TCP_BOUND_PORT, port);
#else
    return nng_listener_get_int(listener, NNG_OPT_BOUND_PORT, port);
#endif
}

/* Writes the address of a connection's other end. */
static inline int dgraft_nng_pipe_source(nng_pipe pipe, nng_sockaddr *source)
{
#if NNG_MAJOR_VERSION < 2
    return nng_pipe_get_addr(pipe, NNG_OPT_REMADDR, source);
#else
    return (int)nng_pipe_peer_addr(pipe, source);
#endif
}

static inline void dgraft_nng_close(nng_socket socket)
{
#if NNG_MAJOR_VERSION < 2
    (void)nng_close(socket);
#else
    (void)nng_socket_close(socket);
#endif
}

/* Begins to receive a message into `aio`. */
static inline void dgraft_nng_receive(nng_socket socket, nng_aio *aio)
{
#if NNG_MAJOR_VERSION < 2
    nng_recv_aio(socket, aio);
#else
    nng_socket_recv(socket, aio);
#endif
}

/* nng's statistics, as a tree. */
#if NNG_MAJOR_VERSION < 2
typedef nng_stat dgraft_nng_stat;
#else
typedef const nng_stat dgraft_nng_stat;
#endif

/* Sets the certificates of an endpoint for tls+tcp, before it is started. It presents `identity` (a PEM file with a
 * certificate and its key), and requires a certificate that `authority` (a PEM file with certificates) has signed. */
static inline int dgraft_nng_listener_tls(nng_listener listener, const char *identity, const char *authority)
{
#if NNG_MAJOR_VERSION < 2
    int error = nng_listener_set_string(listener, NNG_OPT_TLS_CERT_KEY_FILE, identity);
    if (error == 0) {
        error = nng_listener_set_string(listener, NNG_OPT_TLS_CA_FILE, authority);
    }
    return error != 0 ? error : nng_listener_set_int(listener, NNG_OPT_TLS_AUTH_MODE, NNG_TLS_AUTH_MODE_REQUIRED);
#else
    (void)listener, (void)identity, (void)authority;
    return NNG_ENOTSUP;
#endif
}

static inline int dgraft_nng_dialer_tls(nng_dialer dialer, const char *identity, const char *authority)
{
#if NNG_MAJOR_VERSION < 2
    int error = nng_dialer_set_string(dialer, NNG_OPT_TLS_CERT_KEY_FILE, identity);
    if (error == 0) {
        error = nng_dialer_set_string(dialer, NNG_OPT_TLS_CA_FILE, authority);
    }
    return error != 0 ? error : nng_dialer_set_int(dialer, NNG_OPT_TLS_AUTH_MODE, NNG_TLS_AUTH_MODE_REQUIRED);
#else
    (void)dialer, (void)identity, (void)authority;
    return NNG_ENOTSUP;
#endif
}

static inline const char *dgraft_nng_error_text(int error)
{
#if NNG_MAJOR_VERSION < 2
    return nng_strerror(error);
#else
    return nng_strerror((nng_err)error);
#endif
}

#endif

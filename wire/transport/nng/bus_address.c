/* Converts the bus transport's addresses between the forms that people write, that nng needs, and that a received
 * message has. */
#include "bus_parts.h"
#include "wire/advice/words.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* These addresses are used as they are. Of the others, HOST:PORT is resolved. */
static const char ipc_scheme[] = "ipc://";
static const char inproc_scheme[] = "inproc://";
static const char tcp_scheme[] = "tcp://";
static const char *const streams[] = {tcp_scheme, "tls+tcp://", "ws://"};

static bool begins(const char *text, const char *scheme)
{
    return strncmp(text, scheme, strlen(scheme)) == 0;
}

static bool is_name(const char *url)
{
    return begins(url, ipc_scheme) || begins(url, inproc_scheme);
}

/* Copies an address that is used as it is. */
static enum dgraft_status copy_name(const char *text, char url[BUS_URL_BYTES], char *why, size_t why_bytes)
{
    const bool named = begins(text, ipc_scheme) ? text[strlen(ipc_scheme)] == '/' : text[strlen(inproc_scheme)] != 0;
    if (strlen(text) >= BUS_URL_BYTES || !named) {
        snprintf(why, why_bytes, "%.80s is not an address: write ipc:///PATH, of at most %u characters", text,
                 BUS_URL_BYTES - 1);
        return DGRAFT_STATUS_ADDRESS;
    }
    snprintf(url, BUS_URL_BYTES, "%s", text);
    return DGRAFT_OK;
}

/* Returns the scheme of a stream, and moves *text to the HOST:PORT. */
static const char *take_scheme(const char **text)
{
    for (size_t i = 0; i < sizeof streams / sizeof streams[0]; i++) {
        if (begins(*text, streams[i])) {
            *text += strlen(streams[i]);
            return streams[i];
        }
    }
    return tcp_scheme;
}

/* nng has no place for the interface that such an address needs. */
static bool is_link_local(const struct dgraft_address *address)
{
    struct sockaddr_in6 six;
    if (address->size != sizeof six) {
        return false;
    }
    memcpy(&six, address->bytes, sizeof six);
    return IN6_IS_ADDR_LINKLOCAL(&six.sin6_addr);
}

void dgraft_bus_url_join(const char *scheme, const struct dgraft_address *address, char url[BUS_URL_BYTES])
{
    char host_port[64];
    dgraft_address_text(address, host_port, sizeof host_port);
    snprintf(url, BUS_URL_BYTES, "%s%s", scheme, host_port);
}

enum dgraft_status dgraft_bus_peer_url(const char *text, char url[BUS_URL_BYTES], const char **scheme,
                                       const char **host_port)
{
    struct dgraft_address address;
    char why[1]; /* callers that need a message use the text */
    if (is_name(text)) {
        return copy_name(text, url, why, sizeof why);
    }

    *scheme = take_scheme(&text);
    *host_port = text;
    const enum dgraft_status status = dgraft_udp_read_numbers(text, AF_UNSPEC, &address);
    if (status == DGRAFT_OK && is_link_local(&address)) {
        return DGRAFT_STATUS_UNSUPPORTED;
    }
    if (status == DGRAFT_OK) {
        dgraft_bus_url_join(*scheme, &address, url);
    }
    return status;
}

enum dgraft_status dgraft_bus_url(const char *text, enum dgraft_udp_port port, char url[BUS_URL_BYTES], char *why,
                                  size_t why_bytes)
{
    struct dgraft_address address;
    if (is_name(text)) {
        return copy_name(text, url, why, why_bytes);
    }

    const char *scheme = take_scheme(&text);
    enum dgraft_status status = dgraft_udp_lookup(text, AF_UNSPEC, port, &address, why, why_bytes);
    if (status == DGRAFT_OK && is_link_local(&address)) {
        snprintf(
            why, why_bytes,
            "cannot listen on %.80s: only the udp transport supports IPv6 link-local addresses. Use another address "
            "of this host, or %s on all nodes",
            text, dgraft_words()->use_udp);
        return DGRAFT_STATUS_ADDRESS;
    }
    if (status == DGRAFT_OK) {
        dgraft_bus_url_join(scheme, &address, url);
    }
    return status;
}

bool dgraft_bus_url_is_loopback(const char *url)
{
    struct dgraft_address address;
    char why[1];
    if (is_name(url)) {
        return true;
    }

    /* The host is numeric, so nothing is looked up. A listener's port may be 0. */
    (void)take_scheme(&url);
    return dgraft_udp_lookup(url, AF_UNSPEC, DGRAFT_UDP_PORT_ANY, &address, why, sizeof why) == DGRAFT_OK &&
           dgraft_address_is_loopback(&address);
}

enum dgraft_status dgraft_bus_url_beside(char url[BUS_URL_BYTES], char *why, size_t why_bytes)
{
    static const char suffix[] = "-survey";
    char *colon = strrchr(url, ':');
    const size_t length = strlen(url);
    if (is_name(url)) {
        if (length + sizeof suffix > BUS_URL_BYTES) {
            (void)snprintf(why, why_bytes, "%.80s is too long for surveys, which want %zu characters more", url,
                           sizeof suffix - 1);
            return DGRAFT_STATUS_ADDRESS;
        }
        memcpy(url + length, suffix, sizeof suffix);
        return DGRAFT_OK;
    }

    const unsigned long port = strtoul(colon + 1, NULL, 10) + BUS_SURVEY_PORTS;
    if (port > UINT16_MAX) {
        (void)snprintf(why, why_bytes, "%.80s has no port for surveys, which is %u above: listen below %u", url,
                       BUS_SURVEY_PORTS, UINT16_MAX - BUS_SURVEY_PORTS + 1);
        return DGRAFT_STATUS_ADDRESS;
    }

    (void)snprintf(colon + 1, BUS_URL_BYTES - (size_t)(colon + 1 - url), "%lu", port);
    return DGRAFT_OK;
}

void dgraft_bus_url_text(const char *url, nng_listener listener, char text[BUS_URL_BYTES])
{
    int port = 0;
    const char *shown = begins(url, tcp_scheme) ? url + strlen(tcp_scheme) : url;
    const char *colon = strrchr(shown, ':');
    if (is_name(url) || dgraft_nng_bound_port(listener, &port) != 0 || port <= 0) {
        snprintf(text, BUS_URL_BYTES, "%s", shown);
    } else {
        snprintf(text, BUS_URL_BYTES, "%.*s:%d", (int)(colon - shown), shown, port);
    }
}

void dgraft_bus_source(nng_pipe pipe, struct dgraft_address *out)
{
    nng_sockaddr source = {.s_family = NNG_AF_UNSPEC};
    *out = (struct dgraft_address){0};
    if (dgraft_nng_pipe_source(pipe, &source) != 0) {
        source.s_family = NNG_AF_UNSPEC; /* the connection is already closed */
    }
    if (source.s_family == NNG_AF_INET) {
        struct sockaddr_in four = {.sin_family = AF_INET, .sin_port = source.s_in.sa_port};
        four.sin_addr.s_addr = source.s_in.sa_addr;
        out->size = sizeof four;
        memcpy(out->bytes, &four, sizeof four);
    } else if (source.s_family == NNG_AF_INET6) {
        struct sockaddr_in6 six = {.sin6_family = AF_INET6, .sin6_port = source.s_in6.sa_port};
        memcpy(&six.sin6_addr, source.s_in6.sa_addr, sizeof six.sin6_addr);
        out->size = sizeof six;
        memcpy(out->bytes, &six, sizeof six);
    } else {
        out->size = (uint32_t)snprintf((char *)out->bytes, sizeof out->bytes, "bus pipe %d", nng_pipe_id(pipe));
    }
}

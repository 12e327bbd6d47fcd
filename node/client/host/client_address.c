/* Tells a server's address from a name that must be looked up (client_host.h). */
#include "client_host.h"

#include "wire/transport/udp/link_local.h"

#include <dgraft/membership.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

/* Copies the host without the brackets of an IPv6 address. Returns the port; NULL if the text has another form, which
 * dgraft_udp_resolve then describes without a lookup. */
static const char *split_host_port(const char *text, char host[DGRAFT_ADDRESS_TEXT_BYTES])
{
    const char *colon = strrchr(text, ':');
    if (colon == NULL || colon == text || strchr(text, ' ') != NULL || strstr(text, "://") != NULL ||
        strlen(text) >= DGRAFT_ADDRESS_TEXT_BYTES) {
        return NULL;
    }

    const bool brackets = text[0] == '[';
    const char *begin = text + (brackets ? 1 : 0);
    const char *end = colon - (brackets ? 1 : 0);
    if (end <= begin || (brackets && *end != ']') || (!brackets && memchr(begin, ':', (size_t)(end - begin)) != NULL)) {
        return NULL;
    }

    memcpy(host, begin, (size_t)(end - begin));
    host[end - begin] = '\0';
    return colon + 1;
}

static bool is_numeric(const char *host)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICHOST | AI_NUMERICSERV};
    struct addrinfo *list = NULL;
    if (getaddrinfo(host, "1", &hints, &list) != 0) {
        return false;
    }
    freeaddrinfo(list);
    return true;
}

enum dgraft_status dgraft_client_address_read(const char *text, struct dgraft_address *out, char *why, size_t why_bytes)
{
    char host[DGRAFT_ADDRESS_TEXT_BYTES];
    char numbers[DGRAFT_ADDRESS_TEXT_BYTES + 16];
    const char *port = split_host_port(text, host);
    const bool names_interface = dgraft_names_interface(text);
    if (port == NULL || (!names_interface && is_numeric(host))) {
        dgraft_address_normalize(text, numbers, sizeof numbers); /* a server may send an address from its log */
        return dgraft_udp_resolve(numbers, out, why, why_bytes);
    }
    if (!names_interface && strchr(host, ':') != NULL) {
        (void)snprintf(why, why_bytes, "%.80s is not an address: an IPv6 address is written [ADDRESS]:PORT", text);
        return DGRAFT_STATUS_ADDRESS;
    }

    (void)snprintf(numbers, sizeof numbers, "127.0.0.1:%s", port);
    if (dgraft_udp_resolve(numbers, out, why, why_bytes) != DGRAFT_OK) {
        (void)snprintf(why, why_bytes, "the port in %.80s is not a number from 1 to 65535", text);
        return DGRAFT_STATUS_ADDRESS;
    }
    return DGRAFT_STATUS_NOT_FOUND;
}

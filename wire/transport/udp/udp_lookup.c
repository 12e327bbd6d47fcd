/* Resolves "HOST:PORT" to a socket address. */
#include "link_local.h"
#include "udp_parts.h"
#include "wire/posix/min_max.h"

#include <locale.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>

#define HOST_BYTES_MAX     255u
#define DEBIAN_OWN_ADDRESS 0x7f000101u /* 127.0.1.1 */

/* Returns the English text for an error of getaddrinfo, whatever the program's locale is. */
static const char *lookup_error_text(int error)
{
    const locale_t plain = newlocale(LC_ALL_MASK, "C", (locale_t)0);
    if (plain == (locale_t)0) {
        return "the lookup has failed";
    }

    const locale_t own = uselocale(plain);
    const char *text = gai_strerror(error);
    (void)uselocale(own);
    freelocale(plain);
    return text;
}

/* Splits a text into host and port. Returns false and a sentence if it has another form. */
static bool split(const char *text, char host[HOST_BYTES_MAX + 1], const char **port, char *why, size_t why_bytes)
{
    const char *colon = strrchr(text, ':');
    const char *begin = text;
    const char *end = colon;
    if (strncmp(text, "ipc://", 6) == 0) {
        snprintf(why, why_bytes,
                 "%.80s is not HOST:PORT: ipc:// is only for members of node.h or raftd whose carrier is bus or survey",
                 text);
        return false;
    }
    if (strstr(text, "://") != NULL) {
        snprintf(why, why_bytes, "%.80s is a URL: write HOST:PORT", text);
        return false;
    }
    if (strchr(text, ' ') != NULL) {
        snprintf(why, why_bytes, "\"%.80s\" has a space in it: write HOST:PORT, with commas between several", text);
        return false;
    }
    if (colon == NULL || colon == text) {
        snprintf(why, why_bytes, "%.80s is not an address: write HOST:PORT or [IPv6]:PORT", text);
        return false;
    }
    if (*begin == '[') {
        begin++;
        end--;
        if (*end != ']' || end <= begin) {
            snprintf(why, why_bytes, "%.80s is not an address: an IPv6 address is written [ADDRESS]:PORT", text);
            return false;
        }
    } else if (memchr(begin, ':', (size_t)(end - begin)) != NULL) {
        snprintf(why, why_bytes, "%.80s is not an address: write an IPv6 address in brackets, as [::1]:7001", text);
        return false;
    }

    size_t size = (size_t)(end - begin);
    if (size > HOST_BYTES_MAX) {
        snprintf(why, why_bytes, "the host's name in %.80s... is too long", text);
        return false;
    }

    memcpy(host, begin, size);
    host[size] = 0;
    *port = colon + 1;
    return true;
}

static bool port_valid(const char *port, enum dgraft_udp_port kind)
{
    size_t size = strlen(port);
    if (size == 0 || size > 5 || strspn(port, "0123456789") != size) {
        return false;
    }
    unsigned number = 0;
    for (size_t i = 0; i < size; i++) {
        number = number * 10 + (unsigned)(port[i] - '0');
    }
    return number <= 65535 && (number != 0 || kind == DGRAFT_UDP_PORT_ANY);
}

bool dgraft_udp_answers_have(const struct dgraft_udp_answers *answers, const struct dgraft_address *address)
{
    for (unsigned i = 0; i < answers->count; i++) {
        if (dgraft_address_equal(&answers->of[i], address)) {
            return true;
        }
    }
    return false;
}

/* Adds the addresses of one family, each once. */
static void collect(const struct addrinfo *list, int family, struct dgraft_udp_answers *out)
{
    for (const struct addrinfo *item = list; item != NULL && out->count < UDP_ANSWERS_MAX; item = item->ai_next) {
        if (item->ai_family == family) {
            struct dgraft_address *address = &out->of[out->count];
            *address = (struct dgraft_address){.size = (uint32_t)item->ai_addrlen};
            memcpy(address->bytes, item->ai_addr, item->ai_addrlen);
            out->count += !dgraft_udp_answers_have(out, address);
        }
    }
}

static enum dgraft_status look_up(const char *text, int family, int flags, enum dgraft_udp_port kind,
                                  struct dgraft_udp_answers *out, char *why, size_t why_bytes)
{
    char host[HOST_BYTES_MAX + 1];
    const char *port;
    if (!split(text, host, &port, why, why_bytes)) {
        return DGRAFT_STATUS_ADDRESS;
    }
    if (!port_valid(port, kind)) {
        snprintf(why, why_bytes, "the port in %.80s is not a number from %d to 65535", text,
                 kind == DGRAFT_UDP_PORT_ANY ? 0 : 1);
        return DGRAFT_STATUS_ADDRESS;
    }

    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICSERV | flags};
    struct addrinfo *list = NULL;
    int error = getaddrinfo(host, port, &hints, &list);
    if (error != 0) {
        snprintf(why, why_bytes, "the host in %.80s is unknown: %s", text, lookup_error_text(error));
        return error == EAI_NONAME || flags == 0 ? DGRAFT_STATUS_NOT_FOUND : DGRAFT_STATUS_ADDRESS;
    }

    out->count = 0;
    if (family != AF_INET6) {
        collect(list, AF_INET, out);
    }
    if (family != AF_INET) {
        collect(list, AF_INET6, out);
    }

    freeaddrinfo(list);
    if (out->count == 0) {
        snprintf(why, why_bytes, "%.80s has no %s address, and the socket reaches no other", text,
                 family == AF_INET ? "IPv4" : "IPv6");
    }
    return out->count > 0 ? DGRAFT_OK : DGRAFT_STATUS_UNSUPPORTED;
}

enum dgraft_status dgraft_udp_lookup_all(const char *text, int family, struct dgraft_udp_answers *out)
{
    char why[1];
    return look_up(text, family, 0, DGRAFT_UDP_PORT_GIVEN, out, why, sizeof why);
}

enum dgraft_status dgraft_udp_lookup(const char *text, int family, enum dgraft_udp_port kind,
                                     struct dgraft_address *out, char *why, size_t why_bytes)
{
    struct dgraft_udp_answers found;
    if (dgraft_address_check(text, why, why_bytes) != DGRAFT_OK) {
        return DGRAFT_STATUS_ADDRESS;
    }
    const enum dgraft_status status = look_up(text, family, 0, kind, &found, why, why_bytes);
    if (status == DGRAFT_OK) {
        *out = found.of[0];
    }
    return status == DGRAFT_OK ? DGRAFT_OK : DGRAFT_STATUS_ADDRESS;
}

enum dgraft_status dgraft_udp_read_numbers(const char *text, int family, struct dgraft_address *out)
{
    char why[1]; /* dgraft_udp_resolve returns the message */
    struct dgraft_udp_answers found;
    const enum dgraft_status status =
        look_up(text, family, AI_NUMERICHOST, DGRAFT_UDP_PORT_GIVEN, &found, why, sizeof why);
    if (status == DGRAFT_OK) {
        *out = found.of[0];
    }
    return status;
}

bool dgraft_udp_needs_lookups(const char *text, int family)
{
    struct dgraft_address address;
    const enum dgraft_status status = dgraft_udp_read_numbers(text, family, &address);
    return status == DGRAFT_STATUS_NOT_FOUND || (status == DGRAFT_OK && dgraft_names_interface(text));
}

enum dgraft_status dgraft_udp_resolve(const char *text, struct dgraft_address *out, char *why, size_t why_bytes)
{
    return dgraft_udp_lookup(text, AF_UNSPEC, DGRAFT_UDP_PORT_GIVEN, out, why, why_bytes);
}

/* Debian maps a host's own name to 127.0.1.1 even if it has only IPv6. A node there listens at [::], which takes no IPv4,
 * so a client on that host must try [::1], too. */
static void add_own_ipv6(const char *text, struct dgraft_udp_answers *found)
{
    struct sockaddr_in four;
    struct dgraft_address numbers;
    memcpy(&four, found->of[0].bytes, sizeof four);
    if (found->count == 1 && four.sin_family == AF_INET && ntohl(four.sin_addr.s_addr) == DEBIAN_OWN_ADDRESS &&
        dgraft_udp_read_numbers(text, AF_UNSPEC, &numbers) != DGRAFT_OK) {
        const struct sockaddr_in6 six = {
            .sin6_family = AF_INET6, .sin6_port = four.sin_port, .sin6_addr = IN6ADDR_LOOPBACK_INIT};
        found->of[1] = (struct dgraft_address){.size = sizeof six};
        memcpy(found->of[found->count++].bytes, &six, sizeof six);
    }
}

enum dgraft_status dgraft_udp_resolve_all(const char *text, struct dgraft_address *out, size_t *count, char *why,
                                          size_t why_bytes)
{
    struct dgraft_udp_answers found = {.count = 0};
    enum dgraft_status status = dgraft_address_check(text, why, why_bytes);
    if (status == DGRAFT_OK) {
        status = look_up(text, AF_UNSPEC, 0, DGRAFT_UDP_PORT_GIVEN, &found, why, why_bytes);
    }
    add_own_ipv6(text, &found);
    *count = dgraft_min_size(found.count, *count);
    memcpy(out, found.of, *count * sizeof *out);
    return status == DGRAFT_STATUS_UNSUPPORTED ? DGRAFT_STATUS_NOT_FOUND : status;
}

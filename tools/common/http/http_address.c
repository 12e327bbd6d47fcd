#include "http_address.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_number.h"
#include "tools/common/cli/cli_value.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

/* Copies the host at the start of a text. Returns what follows it; NULL: it is malformed or too long. */
static const char *read_host(const char *text, char host[HTTP_HOST_BYTES])
{
    const bool bracketed = text[0] == '[';
    const char *begin = bracketed ? text + 1 : text;
    const size_t size = strcspn(begin, bracketed ? "]" : ":");
    if (size >= HTTP_HOST_BYTES || (bracketed && (begin[size] != ']' || memchr(begin, ':', size) == NULL))) {
        return NULL;
    }
    memcpy(host, begin, size);
    host[size] = '\0';
    return bracketed ? begin + size + 1 : begin + size;
}

static bool is_numeric(const char *host)
{
    struct in6_addr address;
    return inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1;
}

bool http_address_parse(const char *text, struct http_address *address)
{
    struct http_address parsed = {.host = ""};
    struct in_addr short_form;
    uint64_t port = 0;
    if (!cli_number(text, 0, UINT16_MAX, &port)) {
        const char *rest = read_host(text, parsed.host);
        if (rest == NULL || rest[0] != ':' || !cli_number(rest + 1, 0, UINT16_MAX, &port)) {
            return false;
        }
    }

    /* The resolver would take "0" for all addresses, and "010.0.0.1" for 8.0.0.1. */
    if (!is_numeric(parsed.host) && inet_aton(parsed.host, &short_form) != 0) {
        return false;
    }
    if (parsed.host[0] == '\0') {
        (void)snprintf(parsed.host, sizeof(parsed.host), "127.0.0.1");
    }

    parsed.port = (uint16_t)port;
    *address = parsed;
    return true;
}

void http_address_option(const char *text, struct http_address *address, const struct argp_state *state)
{
    char escaped[80];
    if (!http_address_parse(text, address)) {
        cli_misuse(state, "--http wants PORT, HOST:PORT or [IPV6]:PORT, not '%s'",
                   cli_escape_text(text, escaped, sizeof(escaped)));
    }
}

bool http_address_matches(const struct http_address *address, const char *header)
{
    char host[HTTP_HOST_BYTES];
    return read_host(header, host) != NULL &&
           (is_numeric(host) || strcasecmp(host, "localhost") == 0 || strcasecmp(host, address->host) == 0);
}

/* The argument of --http, and the names by which clients may address the server. */
#ifndef HTTP_ADDRESS_H
#define HTTP_ADDRESS_H

#include <argp.h>
#include <stdbool.h>
#include <stdint.h>

#define HTTP_HOST_BYTES 256u

struct http_address {
    char host[HTTP_HOST_BYTES]; /* without brackets; empty: --http was not given */
    uint16_t port;              /* 0: any free one */
};

/* Parses "HOST:PORT" or "[IPV6]:PORT"; "PORT" and ":PORT" mean 127.0.0.1. Returns false for anything else. */
bool http_address_parse(const char *text, struct http_address *address);

/* The same for the argument of --http. Ends the process with a message if it is invalid. */
void http_address_option(const char *text, struct http_address *address, const struct argp_state *state);

/* Returns whether a Host header has a numeric address, localhost, or the host of `address`. A web site that points its
 * own name at 127.0.0.1 (DNS rebinding) makes the browser send that name, which is refused. */
bool http_address_matches(const struct http_address *address, const char *header);

#endif

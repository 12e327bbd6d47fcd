/* Types and functions that the files of the bus transport share. Private to this folder. */
#ifndef DGRAFT_BUS_PARTS_H
#define DGRAFT_BUS_PARTS_H

#include "nng_endpoints.h"
#include "wire/transport/udp/udp_parts.h"

#define BUS_URL_BYTES DGRAFT_NNG_URL_BYTES

/* Writes an address to listen at as a URL for nng, with tcp if no scheme is given. Names are resolved in the same way
 * as for udp, so that a name with an IPv4 and an IPv6 address means the same for listening and for dialing. */
enum dgraft_status dgraft_bus_url(const char *text, enum dgraft_udp_port port, char url[BUS_URL_BYTES], char *why,
                                  size_t why_bytes);

/* The same for a peer's address, without waiting for the name service. If the host is a name, returns NOT_FOUND, the
 * scheme for dgraft_bus_url_join, and where HOST:PORT begins in `text`. Returns UNSUPPORTED for an IPv6 link-local
 * address. */
enum dgraft_status dgraft_bus_peer_url(const char *text, char url[BUS_URL_BYTES], const char **scheme,
                                       const char **host_port);
void dgraft_bus_url_join(const char *scheme, const struct dgraft_address *address, char url[BUS_URL_BYTES]);

/* Returns whether such a URL stays on this machine: it has a loopback address, or is one of ipc or inproc. */
bool dgraft_bus_url_is_loopback(const char *url);

/* Returns the URL of a bus's peer, NULL: unknown; and how often any of them has changed. */
const char *dgraft_bus_url_in_use(const struct dgraft_transport *transport, dgraft_node_id id);
uint64_t dgraft_bus_url_changes(const struct dgraft_transport *transport);

/* Returns for how many polls a peer has not answered (see dgraft_nng_peer_redial_if_silent). */
uint32_t dgraft_bus_unanswered(const struct dgraft_transport *transport, dgraft_node_id id);

/* Changes the address of a bus into that of its surveys: a port that is BUS_SURVEY_PORTS higher, or a name followed by
 * "-survey". */
#define BUS_SURVEY_PORTS 1000u
enum dgraft_status dgraft_bus_url_beside(char url[BUS_URL_BYTES], char *why, size_t why_bytes);

/* Converts a URL back into the address for peers, with the port that the system chose if it was 0. */
void dgraft_bus_url_text(const char *url, nng_listener listener, char text[BUS_URL_BYTES]);

/* Writes the address of a connection's other end. */
void dgraft_bus_source(nng_pipe pipe, struct dgraft_address *out);

#endif

/* Opens bus transports for tests, and passes texts between them. */
#ifndef DGRAFT_TEST_BUS_RIG_H
#define DGRAFT_TEST_BUS_RIG_H

#include "held_clock.h"

#define TRY_MS   10  /* and a millisecond more with each try */
#define TRIES    350 /* about HANG_MS */
#define QUIET_MS 60
#define GREETING "hello "

enum dgraft_status try_open(const char *listen, dgraft_node_id self, struct dgraft_transport **out, char *why,
                            size_t why_bytes);
struct dgraft_transport *open_at(const char *listen, dgraft_node_id self);
void add_peer(struct dgraft_transport *transport, dgraft_node_id id, const struct dgraft_transport *peer);
enum dgraft_status send_bytes(struct dgraft_transport *transport, dgraft_node_set to, const void *bytes, size_t size);

/* Takes a datagram if one comes in time. */
bool take_any_within(struct dgraft_transport *transport, int wait_ms, struct dgraft_datagram *out);

/* The same, but skips greetings, which peers overhear. */
bool take_within(struct dgraft_transport *transport, int wait_ms, struct dgraft_datagram *out);
bool holds(const struct dgraft_datagram *datagram, const char *text);
void expect_text(struct dgraft_transport *transport, const char *text);

/* Sends numbered greetings until the newest is heard over so many connections, which come about in the background.
 * Connections keep the order, so no earlier message is in flight afterwards. */
void greet(struct dgraft_transport *from, struct dgraft_transport *by, int connections);

/* A socket that is not ours, connected to the transport as a peer of BUS. */
int non_peer_to(const struct dgraft_transport *transport);

#endif

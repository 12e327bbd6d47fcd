/* Without a key, a member opens no port, and nothing listens or sends beyond loopback (docs/security.md). The
 * transports enforce the second rule when they get the option `loopback_only`. This module has the exceptions that
 * DGRAFT_WITHOUT_KEY makes, and the words of the refusals. */
#ifndef DGRAFT_WITHOUT_KEY_H
#define DGRAFT_WITHOUT_KEY_H

#include <dgraft/transport.h>

/* Ends every refusal. */
#define WITHOUT_KEY_REMEDY                                                                                             \
    "make a key with `raftctl key new FILE` and give it to all members and clients, or set DGRAFT_WITHOUT_KEY=1 if "   \
    "you trust the network"

/* Takes the id and the address of a peer beyond loopback. */
#define WITHOUT_KEY_PEER_FORMAT "there is no key, so nothing is sent to node %u at %s: " WITHOUT_KEY_REMEDY

/* Returns whether the environment allows the network without a key. */
bool dgraft_key_is_waived(void);

/* Decides whether a member without a key may open a port at all, for one that must stay on loopback. Returns OK; or
 * NO_KEY and a sentence. */
enum dgraft_status dgraft_check_port_without_key(const char *address, char *why, size_t why_bytes);

/* Returns whether a socket address is in 127.0.0.0/8, even mapped to IPv6, or is [::1]. */
bool dgraft_address_is_loopback(const struct dgraft_address *address);

/* Writes why nothing may listen at this address. Returns NO_KEY. */
enum dgraft_status dgraft_refuse_to_listen(const char *address, char *why, size_t why_bytes);

#endif

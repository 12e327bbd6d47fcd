/* Looks up the addresses of "HOST:PORT", for clients and for a member's first start. A name server may be slow or
 * silent, and a lookup cannot be interrupted, so each runs on a thread of its own. */
#ifndef DGRAFT_NODE_NAME_LOOKUP_H
#define DGRAFT_NODE_NAME_LOOKUP_H

#include <dgraft/transport.h>

#define NAME_ADDRESSES_MAX 8u /* the most that are used of one name */
#define NAME_WHY_BYTES     200u

struct name_result {
    struct dgraft_address addresses[NAME_ADDRESSES_MAX]; /* IPv4 before IPv6 */
    unsigned count;
    enum dgraft_status status; /* as from dgraft_udp_resolve_all */
    char why[NAME_WHY_BYTES];  /* empty unless it has failed */
};

/* Waits for the name server. */
void dgraft_lookup_now(const char *text, struct name_result *out);

/* The lookups of struct client_host; `context` is not used. The thread of a lookup that is released ends later. */
void *dgraft_lookup_begin(void *context, const char *text);
bool dgraft_lookup_result(void *context, const void *handle, struct name_result *out);
void dgraft_lookup_release(void *context, void *handle);

#endif

/* Looks up the names of servers on threads of their own, so that a silent name server blocks no request. */
#ifndef KV_CLIENT_NAMES_H
#define KV_CLIENT_NAMES_H

#include "kv_host.h"

/* Reads "HOST:PORT" without asking a name server. Returns OK and the address if HOST is numeric; NOT_FOUND if it is a
 * name; otherwise ADDRESS and a sentence in `why`. */
enum dgraft_status dgraft_client_address_read(const char *text, struct dgraft_address *out, char *why,
                                              size_t why_bytes);

/* The lookups of the system's host (kv_host.h). The thread of a lookup that is released ends later. */
void *dgraft_client_lookup_begin(void *context, const char *text);
bool dgraft_client_lookup_result(void *context, const void *handle, struct kv_found *out);
void dgraft_client_lookup_release(void *context, void *handle);

#endif

/* The client as kv.h and raftctl use it: for raftd's requests, and for an operator's. */
#ifndef KV_FRONTEND_H
#define KV_FRONTEND_H

#include "kv_protocol.h"
#include "node/client/client_engine.h"

const struct client_frontend *dgraft_client_kv_frontend(void);

/* As dgraft_client_open_with, for a BRIEF client with this frontend on the system's host. */
DGRAFT_MUST_USE enum dgraft_status dgraft_client_open(const char *servers, const char *key_file,
                                                      dgraft_time_ns timeout_ns, struct client_engine **out, char *why,
                                                      size_t why_bytes);

/* Returns what kv.h reports for a request that has ended: DONE, NOT_DONE or UNKNOWN. */
enum dgraft_kv_end dgraft_client_kv_end(const struct client_request *request);

/* Writes the part of a payload before the value: head and key. Returns its size: 8 + key_bytes. */
size_t dgraft_client_payload_begin(uint8_t *out, const void *key, uint32_t key_bytes);

#endif

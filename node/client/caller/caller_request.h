/* Writes callers' requests, and reads how they have ended (caller_protocol.h). */
#ifndef CALLER_REQUEST_H
#define CALLER_REQUEST_H

#include "node/client/feed/feed_call.h"

/* The blocking calls of caller.h write no more of a result, because bindings declare that struct themselves. */
#define CALLER_RESULT_BYTES (offsetof(struct dgraft_replica_result, reply_size) + sizeof(size_t))

_Static_assert(sizeof(void *) != 8 ||
                   (CALLER_RESULT_BYTES == 632 && offsetof(struct dgraft_replica_result, cause) == 611),
               "bindings rely on this layout");

/* With 32 bits, the layout depends on whether a uint64_t is aligned at 8 bytes, as on ARM, or at 4, as on x86. */
_Static_assert(sizeof(void *) != 4 || CALLER_RESULT_BYTES == (_Alignof(struct dgraft_replica_result) == 8 ? 620 : 616),
               "bindings rely on this layout");

const struct client_frontend *dgraft_client_caller_frontend(void);

/* As dgraft_caller_open, on any host that has a scheduler. The host is retained until the caller is freed. */
struct dgraft_caller *dgraft_client_open_caller(const struct client_host *host,
                                                const struct dgraft_caller_options *options, char *why,
                                                size_t why_bytes);

/* Gives a SUBMIT, QUERY or EVENTS its payload, from the bytes of caller.h. `program` is from caller_program_sum, and
 * `size` is within the limits. A QUERY can wait only if it has a `timeout_ns`. Returns the payload, transferred; NULL
 * if there is no memory. */
uint8_t *dgraft_client_call_encode(struct client_request *request, uint32_t program, const void *bytes, size_t size);

/* Returns whether a ticket can be that of a caller's command. */
bool dgraft_client_ticket_is_valid(const struct client_ticket *ticket);

/* Fills in the result of a request that has ended. `answer` is a copy of its answer with a zero byte after it, and is
 * transferred; NULL if that is empty, or if there was no memory. Writes only CALLER_RESULT_BYTES of the result. */
enum dgraft_replica_end dgraft_client_call_report(const struct client_request *request, uint8_t *answer,
                                                  size_t answer_bytes, struct dgraft_replica_result *result);

#endif

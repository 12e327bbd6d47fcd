/* Writes the payloads of requests for keys, and reads the outcomes of changes (kv_protocol.h). */
#ifndef KV_REQUEST_H
#define KV_REQUEST_H

#include "kv_protocol.h"

/* A pointer may be NULL if its size is 0. */
struct kv_request {
    uint32_t kind;
    const void *key; /* of a listing: the prefix */
    size_t key_bytes;
    const void *value; /* of a listing: the first key */
    size_t value_bytes;
    const void *expected;
    size_t expected_bytes;
};

/* Returns the payload of a request whose sizes are within the limits, transferred; NULL if there is no memory. */
uint8_t *dgraft_client_kv_encode(const struct kv_request *request, uint32_t *payload_bytes);

/* Reads the answer to a change. One without a condition has always HELD. Returns UNDECIDED if the answer is invalid. */
enum kv_outcome dgraft_client_outcome_read(uint32_t kind, const uint8_t *answer, size_t size);

/* Returns the sentence for a failed condition of this kind. */
const char *dgraft_client_condition_failure(uint32_t kind);

#endif

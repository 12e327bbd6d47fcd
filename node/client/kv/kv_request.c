/* Writes the payloads of requests for keys, and reads the outcomes of changes (kv_request.h). */
#include "kv_request.h"

#include <dgraft/record.h>
#include <stdlib.h>
#include <string.h>

static uint8_t *append(uint8_t *out, const void *bytes, size_t size)
{
    return size > 0 ? (uint8_t *)memcpy(out, bytes, size) + size : out;
}

uint8_t *dgraft_client_kv_encode(const struct kv_request *request, uint32_t *payload_bytes)
{
    *payload_bytes =
        (uint32_t)(KV_KEY_HEAD_BYTES + request->key_bytes + request->expected_bytes + request->value_bytes);
    uint8_t *payload = malloc(*payload_bytes);
    if (payload != NULL) {
        dgraft_put_u32(payload, (uint32_t)request->key_bytes);
        dgraft_put_u32(payload + 4, (uint32_t)request->expected_bytes);
        uint8_t *at = append(payload + KV_KEY_HEAD_BYTES, request->key, request->key_bytes);
        at = append(at, request->expected, request->expected_bytes);
        (void)append(at, request->value, request->value_bytes);
    }
    return payload;
}

enum kv_outcome dgraft_client_outcome_read(uint32_t kind, const uint8_t *answer, size_t size)
{
    if (!kv_kind_has_condition(kind)) {
        return KV_CONDITION_HELD;
    }
    const bool valid = size == 1 && (answer[0] == KV_CONDITION_HELD || answer[0] == KV_CONDITION_FAILED);
    return valid ? (enum kv_outcome)answer[0] : KV_CONDITION_UNDECIDED;
}

const char *dgraft_client_condition_failure(uint32_t kind)
{
    return kind == KV_PUT_IF_ABSENT ? "the key exists already, so nothing was changed"
                                    : "the key is missing or has another value, so nothing was changed";
}

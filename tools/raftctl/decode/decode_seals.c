/* Opens sealed datagrams in a capture (decode_seals.h). */
#include "decode_seals.h"

#include <dgraft/record.h>
#include <stdio.h>
#include <string.h>

static bool add_sealer(struct decode_seals *seals, const struct dgraft_key *key, enum dgraft_seal_way way,
                       uint64_t cluster)
{
    return dgraft_sealer_init(&seals->sealers[seals->count++], key, way, cluster) == DGRAFT_OK;
}

/* Adds all directions that a key opens. A key that cannot be derived from it is a copy, which does no harm. */
static bool add_sealers(struct decode_seals *seals, const struct dgraft_key *key, uint64_t cluster)
{
    struct dgraft_key keys[3];
    dgraft_key_for_monitors(key, &keys[0]);
    dgraft_key_for_callers(key, &keys[1]);
    dgraft_key_for_clients(key, &keys[2]);
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        if (!add_sealer(seals, &keys[i], DGRAFT_SEAL_REQUESTS, cluster) ||
            !add_sealer(seals, &keys[i], DGRAFT_SEAL_ANSWERS, cluster)) {
            return false;
        }
    }
    return key->kind != DGRAFT_KEY_CLUSTER || cluster == 0 || add_sealer(seals, key, DGRAFT_SEAL_PEERS, cluster);
}

bool decode_seals_begin(struct decode_seals *seals, const char *key_file, uint64_t cluster, char *why, size_t why_bytes)
{
    struct dgraft_key keys[2];
    seals->count = 0;
    if (dgraft_keys_read(key_file, &keys[0], &keys[1], why, why_bytes) != DGRAFT_OK) {
        return false;
    }

    for (size_t i = 0; i < 2 && keys[i].kind != 0; i++) {
        if (!add_sealers(seals, &keys[i], cluster)) {
            (void)snprintf(why, why_bytes, "the system gives no random numbers");
            return false;
        }
    }
    return true;
}

bool decode_sealed(const uint8_t *bytes, size_t size)
{
    return size >= 4 && dgraft_get_u32(bytes) == DGRAFT_SEAL_MAGIC;
}

/* Returns where the next datagram of the same direction and key may begin. */
static size_t next_begin(const struct dgraft_sealer *sealer, const uint8_t *bytes, size_t size, size_t from)
{
    const uint8_t *next = memmem(bytes + from, size - from, bytes, 4);
    while (next != NULL && !dgraft_sealer_claims(sealer, next, size - (size_t)(next - bytes))) {
        from = (size_t)(next - bytes) + 1;
        next = memmem(bytes + from, size - from, bytes, 4);
    }
    return next != NULL ? (size_t)(next - bytes) : size;
}

size_t decode_seals_open(const struct decode_seals *seals, const uint8_t *bytes, size_t size, uint8_t *out,
                         size_t *out_bytes, enum dgraft_refusal *refusal)
{
    const struct dgraft_sealer *sealer = NULL;
    *refusal = size < DGRAFT_SEAL_BYTES ? DGRAFT_REFUSAL_SHORT : DGRAFT_REFUSAL_KEY;
    for (size_t i = 0; i < seals->count && sealer == NULL; i++) {
        sealer = dgraft_sealer_claims(&seals->sealers[i], bytes, size) ? &seals->sealers[i] : NULL;
    }

    if (size < DGRAFT_SEAL_BYTES || sealer == NULL) {
        return 0;
    }

    /* Such a header may also occur in the encrypted part, so the authenticator decides. */
    for (size_t end = DGRAFT_SEAL_BYTES; end <= size;) {
        end = next_begin(sealer, bytes, size, end);
        memcpy(out, bytes, end);
        *refusal = dgraft_sealer_open(sealer, out, end);
        if (*refusal == DGRAFT_ACCEPT) {
            *out_bytes = end - DGRAFT_SEAL_BYTES;
            memmove(out, out + DGRAFT_SEAL_HEADER_BYTES, *out_bytes);
            return end;
        }
        end++;
    }
    return 0;
}

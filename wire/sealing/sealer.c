/* Derives keys, writes and checks headers, and seals and opens datagrams of version 1.
 * seal_ciphers.c does version 2. */
#include "seal_ciphers.h"
#include "sealer_parts.h"
#include "wire/posix/fork_count.h"

#include <dgraft/record.h>

#include <assert.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#define AUTHENTICATOR  crypto_aead_xchacha20poly1305_ietf_ABYTES
#define FINGERPRINT_OF 0u /* number for deriving the bytes that identify a key */
#define MARKS_OF       1u /* number for deriving the key for marks */

_Static_assert(DGRAFT_KEY_BYTES == crypto_kdf_KEYBYTES, "a key makes keys");
_Static_assert(DGRAFT_KEY_BYTES == crypto_aead_xchacha20poly1305_ietf_KEYBYTES, "and seals");
_Static_assert(DGRAFT_MARK_KEY_BYTES == crypto_shorthash_KEYBYTES, "and marks");
_Static_assert(DGRAFT_SEAL_HEADER_BYTES == 8 + crypto_aead_xchacha20poly1305_ietf_NPUBBYTES,
               "the nonce ends the header");
_Static_assert(DGRAFT_SEAL_BYTES == DGRAFT_SEAL_HEADER_BYTES + AUTHENTICATOR, "nothing else is added");

/* Derives a key for a purpose (`context`, 8 bytes) and a number. */
static void derive(const uint8_t *from, const char *context, uint64_t number, uint8_t *out)
{
    const int failed = crypto_kdf_derive_from_key(out, DGRAFT_KEY_BYTES, number, context, from);
    assert(failed == 0); /* it only checks sizes */
    (void)failed;
}

enum dgraft_status dgraft_key_draw(struct dgraft_key *out)
{
    if (sodium_init() < 0) {
        return DGRAFT_STATUS_UNSUPPORTED;
    }
    out->kind = DGRAFT_KEY_CLUSTER;
    randombytes_buf(out->bytes, sizeof out->bytes);
    return DGRAFT_OK;
}

void dgraft_key_for_clients(const struct dgraft_key *key, struct dgraft_key *out)
{
    struct dgraft_key made = *key;
    if (key->kind == DGRAFT_KEY_CLUSTER) {
        made.kind = DGRAFT_KEY_CLIENTS;
        derive(key->bytes, "clients.", 1, made.bytes);
    }
    *out = made;
}

/* The holder of such a key cannot compute the name of the clients' key, so its own key begins with that. 224 secret bits
 * remain. */
static void derive_from_clients(const struct dgraft_key *key, enum dgraft_key_kind kind, const char *context,
                                struct dgraft_key *out)
{
    struct dgraft_key clients;
    const uint32_t name = dgraft_key_name(key);
    dgraft_key_for_clients(key, &clients);
    *out = clients;
    if (clients.kind == DGRAFT_KEY_CLIENTS) {
        out->kind = kind;
        derive(clients.bytes, context, 1, out->bytes);
        dgraft_put_u32(out->bytes, name);
    }
    sodium_memzero(&clients, sizeof clients);
}

void dgraft_key_for_monitors(const struct dgraft_key *key, struct dgraft_key *out)
{
    derive_from_clients(key, DGRAFT_KEY_MONITORS, "monitors", out);
}

void dgraft_key_for_callers(const struct dgraft_key *key, struct dgraft_key *out)
{
    derive_from_clients(key, DGRAFT_KEY_CALLERS, "callers.", out);
}

uint32_t dgraft_key_name(const struct dgraft_key *key)
{
    struct dgraft_key clients;
    uint8_t name[DGRAFT_KEY_BYTES];
    dgraft_key_for_clients(key, &clients);
    derive(clients.bytes, "name....", 1, name);
    sodium_memzero(&clients, sizeof clients);
    const bool has_name = key->kind == DGRAFT_KEY_MONITORS || key->kind == DGRAFT_KEY_CALLERS;
    const uint32_t number = dgraft_get_u32(has_name ? key->bytes : name);
    return number != 0 ? number : 1;
}

void dgraft_sealer_begin_start(struct dgraft_sealer *sealer)
{
    randombytes_buf(sealer->start, sizeof sealer->start);
    sealer->count &= DGRAFT_SEAL_COUNT_OPENS_AES;
    sealer->forks = dgraft_fork_count();
}

enum dgraft_status dgraft_sealer_init(struct dgraft_sealer *sealer, const struct dgraft_key *key,
                                      enum dgraft_seal_way way, uint64_t cluster)
{
    struct dgraft_key clients;
    uint8_t fingerprint[DGRAFT_KEY_BYTES];
    uint8_t marks[DGRAFT_KEY_BYTES];
    if (way == DGRAFT_SEAL_PEERS && key->kind != DGRAFT_KEY_CLUSTER) {
        return DGRAFT_STATUS_MISUSE;
    }
    if (sodium_init() < 0) {
        return DGRAFT_STATUS_UNSUPPORTED;
    }
    if (way == DGRAFT_SEAL_PEERS) {
        derive(key->bytes, "peers...", cluster, sealer->key);
    } else {
        dgraft_key_for_clients(key, &clients);
        derive(clients.bytes, way == DGRAFT_SEAL_REQUESTS ? "requests" : "answers.", 1, sealer->key);
        sodium_memzero(&clients, sizeof clients);
    }

    derive(sealer->key, "which...", FINGERPRINT_OF, fingerprint);
    derive(sealer->key, "marks...", MARKS_OF, marks);
    memcpy(sealer->mark_key, marks, sizeof sealer->mark_key);
    sodium_memzero(marks, sizeof marks);
    dgraft_put_u32(sealer->head, DGRAFT_SEAL_MAGIC);
    sealer->head[4] = SEAL_VERSION_XCHACHA;
    sealer->head[5] = (uint8_t)way;
    memcpy(sealer->head + 6, fingerprint, 2);
    const bool counts_forks = dgraft_fork_count_start();
    assert(counts_forks); /* otherwise a child would repeat nonces; there was memory for much more a moment ago */
    (void)counts_forks;
    sealer->count = 0;
    dgraft_sealer_begin_start(sealer);
    return DGRAFT_OK;
}

void dgraft_sealer_key_for_aes(const struct dgraft_sealer *sealer, const uint8_t start[16],
                               uint8_t out[DGRAFT_KEY_BYTES])
{
    static const uint8_t purpose[crypto_generichash_blake2b_PERSONALBYTES] = "aes-gcm.";
    const int failed = crypto_generichash_blake2b_salt_personal(out, DGRAFT_KEY_BYTES, NULL, 0, sealer->key,
                                                                sizeof sealer->key, start, purpose);
    assert(failed == 0); /* it only checks sizes */
    (void)failed;
}

void dgraft_sealer_write_header(struct dgraft_sealer *sealer, uint8_t version, uint8_t *bytes)
{
    const uint64_t sealed = sealer->count & ~DGRAFT_SEAL_COUNT_OPENS_AES;
    if (sealed == DGRAFT_SEAL_COUNT_MAX || sealer->forks != dgraft_fork_count()) {
        dgraft_sealer_begin_start(sealer);
    }
    memcpy(bytes, sealer->head, sizeof sealer->head);
    bytes[4] = version;
    memcpy(bytes + 8, sealer->start, sizeof sealer->start);
    dgraft_put_u64(bytes + 24, sealer->count++);
}

size_t dgraft_sealer_seal(struct dgraft_sealer *sealer, uint8_t *bytes, size_t size)
{
    uint8_t *inside = bytes + DGRAFT_SEAL_HEADER_BYTES;
    dgraft_sealer_write_header(sealer, SEAL_VERSION_XCHACHA, bytes);
    (void)crypto_aead_xchacha20poly1305_ietf_encrypt(inside, NULL, inside, size, bytes, sizeof sealer->head, NULL,
                                                     bytes + 8, sealer->key);
    return size + DGRAFT_SEAL_BYTES;
}

static bool is_known(uint8_t version)
{
    return version == SEAL_VERSION_XCHACHA || version == SEAL_VERSION_AES;
}

bool dgraft_sealer_claims(const struct dgraft_sealer *sealer, const uint8_t *bytes, size_t size)
{
    return size >= sizeof sealer->head && memcmp(bytes, sealer->head, 4) == 0 && is_known(bytes[4]) &&
           memcmp(bytes + 5, sealer->head + 5, sizeof sealer->head - 5) == 0;
}

bool dgraft_sealer_knows(const struct dgraft_sealer *sealer, const uint8_t *bytes, size_t size)
{
    uint8_t *copy = malloc(size + 1);
    bool knows = false;
    if (copy != NULL) {
        memcpy(copy, bytes, size);
        knows = dgraft_sealer_open(sealer, copy, size) == DGRAFT_ACCEPT;
        explicit_bzero(copy, size);
    }
    free(copy);
    return knows;
}

enum dgraft_refusal dgraft_sealer_check_header(const struct dgraft_sealer *sealer, const uint8_t *bytes, size_t size)
{
    if (size < 4 || dgraft_get_u32(bytes) != DGRAFT_SEAL_MAGIC) {
        return DGRAFT_REFUSAL_UNSEALED;
    }
    if (size < DGRAFT_SEAL_BYTES) {
        return DGRAFT_REFUSAL_SHORT;
    }
    if (!is_known(bytes[4])) {
        return DGRAFT_REFUSAL_VERSION;
    }
    return dgraft_sealer_claims(sealer, bytes, size) ? DGRAFT_ACCEPT : DGRAFT_REFUSAL_KEY;
}

enum dgraft_refusal dgraft_sealer_open_xchacha(const struct dgraft_sealer *sealer, uint8_t *bytes, size_t size)
{
    uint8_t *inside = bytes + DGRAFT_SEAL_HEADER_BYTES;
    const int failed =
        crypto_aead_xchacha20poly1305_ietf_decrypt(inside, NULL, NULL, inside, size - DGRAFT_SEAL_HEADER_BYTES, bytes,
                                                   sizeof sealer->head, bytes + 8, sealer->key);
    return failed == 0 ? DGRAFT_ACCEPT : DGRAFT_REFUSAL_SEAL;
}

enum dgraft_refusal dgraft_sealer_open(const struct dgraft_sealer *sealer, uint8_t *bytes, size_t size)
{
    enum dgraft_refusal refusal = dgraft_sealer_check_header(sealer, bytes, size);
    if (refusal == DGRAFT_ACCEPT && bytes[4] == SEAL_VERSION_XCHACHA) {
        refusal = dgraft_sealer_open_xchacha(sealer, bytes, size);
    } else if (refusal == DGRAFT_ACCEPT) {
        struct seal_senders senders = {.heard = 0};
        refusal = dgraft_seal_senders_open(&senders, sealer, bytes, size);
        dgraft_seal_senders_end(&senders);
    }
    return refusal;
}

uint64_t dgraft_sealer_mark(const struct dgraft_sealer *sealer, const uint8_t *bytes, size_t size)
{
    uint8_t mark[crypto_shorthash_BYTES];
    (void)crypto_shorthash(mark, bytes, size, sealer->mark_key);
    return dgraft_get_u64(mark);
}

/* Seals and opens datagrams of version 2, and keeps the senders' ciphers (seal_ciphers.h). */
#include "seal_ciphers.h"

#include "aes.h"
#include "sealer_parts.h"

#include <string.h>

#define START_AT 8u
#define NONCE_AT (DGRAFT_SEAL_HEADER_BYTES - AES_NONCE_BYTES) /* the end of the start, and the count */

_Static_assert(DGRAFT_SEAL_BYTES == DGRAFT_SEAL_HEADER_BYTES + AES_AUTHENTICATOR_BYTES, "as large as version 1");

/* Gives a cipher the key for one start of a sender. */
static bool set_key_of_start(struct seal_cipher *cipher, const struct dgraft_sealer *sealer, const uint8_t start[16])
{
    uint8_t key[DGRAFT_KEY_BYTES];
    if (cipher->aes != NULL && memcmp(cipher->start, start, sizeof cipher->start) == 0) {
        return true;
    }
    if (cipher->aes == NULL) {
        cipher->aes = dgraft_aes_new();
    }
    if (cipher->aes == NULL) {
        return false;
    }

    dgraft_sealer_key_for_aes(sealer, start, key);
    dgraft_aes_take_key(cipher->aes, key);
    memcpy(cipher->start, start, sizeof cipher->start);
    cipher->sealed_bytes = 0;
    explicit_bzero(key, sizeof key);
    return true;
}

bool dgraft_seal_cipher_begin(struct seal_cipher *cipher, const struct dgraft_sealer *sealer)
{
    return set_key_of_start(cipher, sealer, sealer->start);
}

void dgraft_seal_cipher_end(struct seal_cipher *cipher)
{
    dgraft_aes_free(cipher->aes);
    cipher->aes = NULL;
}

static struct aes_text text_of(uint8_t *bytes, size_t size)
{
    return (struct aes_text){.nonce = bytes + NONCE_AT,
                             .head = bytes,
                             .head_bytes = START_AT,
                             .bytes = bytes + DGRAFT_SEAL_HEADER_BYTES,
                             .size = size};
}

size_t dgraft_seal_cipher_seal(struct seal_cipher *cipher, struct dgraft_sealer *sealer, uint8_t *bytes, size_t size)
{
    const struct aes_text text = text_of(bytes, size);
    if (cipher->sealed_bytes + size > SEAL_START_BYTES_MAX) {
        dgraft_sealer_begin_start(sealer);
    }

    dgraft_sealer_write_header(sealer, SEAL_VERSION_AES, bytes);
    if (!set_key_of_start(cipher, sealer, bytes + START_AT) || !dgraft_aes_seal(cipher->aes, &text)) {
        explicit_bzero(text.bytes, size); /* nothing leaves unencrypted: the datagram is lost */
    }
    cipher->sealed_bytes += size;
    return size + DGRAFT_SEAL_BYTES;
}

static struct seal_sender *known_sender(struct seal_senders *senders, const uint8_t start[16])
{
    struct seal_sender *set = senders->known[start[0] % SEAL_SETS];
    for (unsigned i = 0; i < SEAL_WAYS; i++) {
        if (set[i].cipher.aes != NULL && memcmp(set[i].cipher.start, start, sizeof set[i].cipher.start) == 0) {
            set[i].heard = ++senders->heard;
            return &set[i];
        }
    }
    return NULL;
}

/* Remembers the last unknown sender, in place of the sender in its set that was silent longest. */
static void remember_sender(struct seal_senders *senders)
{
    struct seal_sender *set = senders->known[senders->unknown.start[0] % SEAL_SETS];
    struct seal_sender *oldest = &set[0];
    for (unsigned i = 1; i < SEAL_WAYS; i++) {
        if (set[i].heard < oldest->heard) {
            oldest = &set[i];
        }
    }
    const struct seal_cipher displaced = oldest->cipher;
    *oldest = (struct seal_sender){.cipher = senders->unknown, .heard = ++senders->heard};
    senders->unknown = displaced;
}

static enum dgraft_refusal open_aes(struct seal_senders *senders, const struct dgraft_sealer *sealer, uint8_t *bytes,
                                    size_t size)
{
    const struct aes_text text = text_of(bytes, size - DGRAFT_SEAL_BYTES);
    struct seal_sender *known = known_sender(senders, bytes + START_AT);
    struct seal_cipher *cipher = known != NULL ? &known->cipher : &senders->unknown;
    if (!set_key_of_start(cipher, sealer, bytes + START_AT)) {
        return DGRAFT_REFUSAL_VERSION;
    }
    if (!dgraft_aes_open(cipher->aes, &text)) {
        return DGRAFT_REFUSAL_SEAL;
    }
    if (known == NULL) {
        remember_sender(senders);
    }
    return DGRAFT_ACCEPT;
}

enum dgraft_refusal dgraft_seal_senders_open(struct seal_senders *senders, const struct dgraft_sealer *sealer,
                                             uint8_t *bytes, size_t size)
{
    const enum dgraft_refusal refusal = dgraft_sealer_check_header(sealer, bytes, size);
    if (refusal != DGRAFT_ACCEPT) {
        return refusal;
    }
    return bytes[4] == SEAL_VERSION_AES ? open_aes(senders, sealer, bytes, size)
                                        : dgraft_sealer_open_xchacha(sealer, bytes, size);
}

void dgraft_seal_senders_end(struct seal_senders *senders)
{
    for (unsigned i = 0; i < SEAL_SETS * SEAL_WAYS; i++) {
        dgraft_seal_cipher_end(&senders->known[i / SEAL_WAYS][i % SEAL_WAYS].cipher);
    }
    dgraft_seal_cipher_end(&senders->unknown);
}

const char dgraft_libcrypto_hook = 0; /* not in aes.c, because only references between files can be wrapped */

/* Datagrams sealed with AES-256-GCM, and the keys of their senders. */
#include "wire/sealing/seal_ciphers.h"

#include <dgraft/record.h>

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define CLUSTER    UINT64_C(0x1122334455667788)
#define TEXT_MAX   2000u
#define SEALED_MAX (TEXT_MAX + DGRAFT_SEAL_BYTES)

static struct dgraft_sealer peers_sealer(void)
{
    struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER};
    struct dgraft_sealer sealer;
    for (unsigned i = 0; i < DGRAFT_KEY_BYTES; i++) {
        key.bytes[i] = (uint8_t)i;
    }
    cr_assert_eq(dgraft_sealer_init(&sealer, &key, DGRAFT_SEAL_PEERS, CLUSTER), DGRAFT_OK);
    return sealer;
}

/* Seals `size` bytes as a new start of a sender, or as one that is given. */
static size_t seal(struct dgraft_sealer *sealer, const void *text, size_t size, uint8_t out[SEALED_MAX])
{
    struct seal_cipher cipher = {.aes = NULL};
    cr_assert(dgraft_seal_cipher_begin(&cipher, sealer));
    memcpy(out + DGRAFT_SEAL_HEADER_BYTES, text, size);
    const size_t sealed = dgraft_seal_cipher_seal(&cipher, sealer, out, size);
    dgraft_seal_cipher_end(&cipher);
    return sealed;
}

static enum dgraft_refusal open_copy(struct seal_senders *senders, const struct dgraft_sealer *sealer,
                                     const uint8_t *bytes, size_t size)
{
    uint8_t *copy = malloc(size + 1); /* exactly as long, so that sanitizers see what is read behind it */
    cr_assert_not_null(copy);
    memcpy(copy, bytes, size);
    const enum dgraft_refusal refusal = senders != NULL ? dgraft_seal_senders_open(senders, sealer, copy, size)
                                                        : dgraft_sealer_open(sealer, copy, size);
    free(copy);
    return refusal;
}

static void expect_hex(const uint8_t *bytes, size_t size, const char *expected)
{
    char hex[200];
    for (size_t i = 0; i < size; i++) {
        (void)snprintf(hex + 2 * i, 3, "%02x", bytes[i]);
    }
    cr_assert_str_eq(hex, expected);
}

/* Computed in Python: keys with hashlib's BLAKE2b, the rest with AESGCM of the package `cryptography`. The large one is
 * sealed by another library than the small one. */
Test(seal_ciphers, make_the_bytes_that_another_implementation_makes)
{
    static const struct {
        size_t size;
        size_t from; /* where the expected bytes begin */
        const char *expected;
    } golden[] = {
        {10, 0,
         "6467736c0201fb2ba0a1a2a3a4a5a6a7a8a9aaabacadaeaf050000000000008007a09b1e8c1cff48968f57338b7966020c09"
         "2151636e3a7b91a7"},
        {TEXT_MAX, TEXT_MAX + DGRAFT_SEAL_HEADER_BYTES, "5563d5a4af5bc13f616d84afb47e8377"}};
    uint8_t text[TEXT_MAX];
    uint8_t bytes[SEALED_MAX];
    for (unsigned i = 0; i < 2; i++) {
        struct dgraft_sealer sealer = peers_sealer();
        for (unsigned j = 0; j < TEXT_MAX; j++) {
            text[j] = (uint8_t)(j % 251);
        }
        for (unsigned j = 0; j < sizeof sealer.start; j++) {
            sealer.start[j] = (uint8_t)(0xa0 + j);
        }
        sealer.count = DGRAFT_SEAL_COUNT_OPENS_AES | 5;
        memcpy(text, i == 0 ? "a datagram" : (const char *)text, i == 0 ? 10 : 0);
        const size_t size = seal(&sealer, text, golden[i].size, bytes);
        cr_assert_eq(size, golden[i].size + DGRAFT_SEAL_BYTES);
        expect_hex(bytes + golden[i].from, size - golden[i].from, golden[i].expected);
        cr_assert_eq(dgraft_sealer_open(&sealer, bytes, size), DGRAFT_ACCEPT);
        cr_assert_eq(memcmp(bytes + DGRAFT_SEAL_HEADER_BYTES, text, golden[i].size), 0);
    }
}

Test(seal_ciphers, refuse_every_bit_that_is_flipped_and_every_length_that_is_cut)
{
    static const size_t sizes[] = {10, 1100};
    struct dgraft_sealer sealer = peers_sealer();
    struct seal_senders senders = {.heard = 0};
    uint8_t text[TEXT_MAX] = {0};
    uint8_t bytes[SEALED_MAX];
    for (unsigned i = 0; i < 2; i++) {
        const size_t size = seal(&sealer, text, sizes[i], bytes);
        for (size_t bit = 0; bit < 8 * size; bit++) {
            const enum dgraft_refusal expected = bit < 8 * 4   ? DGRAFT_REFUSAL_UNSEALED
                                                 : bit < 8 * 5 ? DGRAFT_REFUSAL_VERSION
                                                 : bit < 8 * 8 ? DGRAFT_REFUSAL_KEY
                                                               : DGRAFT_REFUSAL_SEAL;
            bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
            cr_assert_eq(open_copy(&senders, &sealer, bytes, size), expected, "bit %zu", bit);
            bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
        }
        for (size_t cut = DGRAFT_SEAL_BYTES; cut < size; cut++) {
            cr_assert_eq(open_copy(&senders, &sealer, bytes, cut), DGRAFT_REFUSAL_SEAL, "%zu bytes", cut);
        }
        bytes[4] = 1; /* the other cipher */
        cr_assert_eq(open_copy(&senders, &sealer, bytes, size), DGRAFT_REFUSAL_SEAL);
        bytes[4] = 2;
        cr_assert_eq(open_copy(&senders, &sealer, bytes, size), DGRAFT_ACCEPT);
    }
    dgraft_seal_senders_end(&senders);
}

static bool is_known(const struct seal_senders *senders, const uint8_t start[16])
{
    for (unsigned i = 0; i < SEAL_SETS * SEAL_WAYS; i++) {
        const struct seal_cipher *cipher = &senders->known[i / SEAL_WAYS][i % SEAL_WAYS].cipher;
        if (cipher->aes != NULL && memcmp(cipher->start, start, sizeof cipher->start) == 0) {
            return true;
        }
    }
    return false;
}

Test(seal_ciphers, of_known_senders_are_not_displaced_by_forged_datagrams)
{
    struct dgraft_sealer sealer = peers_sealer();
    struct seal_senders senders = {.heard = 0};
    uint8_t bytes[SEALED_MAX];
    uint8_t forged[SEALED_MAX];
    const size_t size = seal(&sealer, "a datagram", 10, bytes);
    cr_assert_eq(open_copy(&senders, &sealer, bytes, size), DGRAFT_ACCEPT);
    memcpy(forged, bytes, size);
    for (unsigned i = 0; i < 10000; i++) {
        dgraft_put_u32(forged + 9, i); /* the first byte chooses the set */
        cr_assert_eq(open_copy(&senders, &sealer, forged, size), DGRAFT_REFUSAL_SEAL);
    }
    cr_assert(is_known(&senders, sealer.start));
    cr_assert_not(is_known(&senders, forged + 8));
    dgraft_seal_senders_end(&senders);
}

/* As after many restarts of the other nodes. */
Test(seal_ciphers, are_made_again_for_senders_that_others_have_displaced)
{
    const struct dgraft_sealer opener = peers_sealer();
    struct seal_senders senders = {.heard = 0};
    static uint8_t bytes[3 * SEAL_SETS * SEAL_WAYS][SEALED_MAX];
    const unsigned count = sizeof bytes / sizeof bytes[0];
    for (unsigned i = 0; i < 2 * count; i++) {
        if (i < count) {
            struct dgraft_sealer sealer = peers_sealer();
            (void)seal(&sealer, "a datagram", 10, bytes[i]);
        }
        cr_assert_eq(open_copy(&senders, &opener, bytes[i % count], 10 + DGRAFT_SEAL_BYTES), DGRAFT_ACCEPT);
        cr_assert(is_known(&senders, bytes[i % count] + 8));
    }
    dgraft_seal_senders_end(&senders);
}

/* With the same start and count, two datagrams would have the same nonce. */
Test(seal_ciphers, begin_a_new_start_after_a_fork_and_before_the_count_ends)
{
    struct dgraft_sealer sealer = peers_sealer();
    struct dgraft_sealer before = sealer;
    uint8_t bytes[SEALED_MAX];
    int status = 0;
    sealer.count = DGRAFT_SEAL_COUNT_OPENS_AES | (DGRAFT_SEAL_COUNT_MAX - 1);
    (void)seal(&sealer, "", 0, bytes);
    cr_assert_eq(memcmp(bytes + 8, before.start, 16), 0);
    (void)seal(&sealer, "", 0, bytes);
    cr_assert_neq(memcmp(bytes + 8, before.start, 16), 0);
    cr_assert_eq(dgraft_get_u64(bytes + 24), DGRAFT_SEAL_COUNT_OPENS_AES);
    before = sealer;
    const pid_t child = fork();
    if (child == 0) {
        (void)dgraft_sealer_seal(&sealer, bytes, 0);
        _exit(memcmp(bytes + 8, before.start, 16) != 0 ? 0 : 1);
    }
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_assert_eq(status, 0, "parent and child seal with the same nonces");
    (void)dgraft_sealer_seal(&sealer, bytes, 0);
    cr_assert_eq(memcmp(bytes + 8, before.start, 16), 0, "the parent goes on");
}

Test(seal_ciphers, begin_a_new_start_before_one_key_has_sealed_too_much)
{
    struct dgraft_sealer sealer = peers_sealer();
    const struct dgraft_sealer opener = sealer;
    struct seal_cipher cipher = {.aes = NULL};
    uint8_t bytes[4][SEALED_MAX] = {{0}};
    cr_assert(dgraft_seal_cipher_begin(&cipher, &sealer));
    cipher.sealed_bytes = SEAL_START_BYTES_MAX - 2 * TEXT_MAX;
    for (unsigned i = 0; i < 4; i++) {
        const size_t size = dgraft_seal_cipher_seal(&cipher, &sealer, bytes[i], TEXT_MAX);
        cr_assert_eq(open_copy(NULL, &opener, bytes[i], size), DGRAFT_ACCEPT);
    }
    dgraft_seal_cipher_end(&cipher);

    cr_assert_eq(memcmp(bytes[1] + 8, opener.start, 16), 0);
    cr_assert_neq(memcmp(bytes[2] + 8, opener.start, 16), 0);
    cr_assert_eq(memcmp(bytes[3] + 8, bytes[2] + 8, 16), 0, "the new start has sealed little");
}

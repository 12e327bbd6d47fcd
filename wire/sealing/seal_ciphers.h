/* Seals and opens datagrams of version 2, with AES-256-GCM.
 *
 * The cipher's nonces have only 12 bytes, so each start of a sender has a key of its own, derived from the sealer's key
 * and the 16 random bytes that each datagram carries. To derive one costs as much as to open a small datagram, so the
 * keys of known senders are kept. Only an authentic datagram makes its sender known: forged ones share one place, and
 * displace nobody. Senders are stored as in replays.h. */
#ifndef DGRAFT_SEAL_CIPHERS_H
#define DGRAFT_SEAL_CIPHERS_H

#include <dgraft/sealing.h>

#define SEAL_SETS 16u
#define SEAL_WAYS 4u

/* A sender draws a new start after so many bytes. libsodium advises at most about 350 GB for one key of AES-GCM. */
#define SEAL_START_BYTES_MAX (UINT64_C(64) << 30)

/* The cipher of one start of a sender. Must be all zero at the beginning. */
struct seal_cipher {
    uint8_t start[16];
    struct aes *aes;       /* with the key for `start`; NULL: none yet */
    uint64_t sealed_bytes; /* with that key */
};

struct seal_sender {
    struct seal_cipher cipher;
    uint64_t heard; /* when it was heard, counted in datagrams */
};

/* Must be all zero at the beginning. */
struct seal_senders {
    struct seal_sender known[SEAL_SETS][SEAL_WAYS];
    struct seal_cipher unknown; /* of the last datagram whose sender is not known */
    uint64_t heard;
};

/* Prepares the cipher for what the sealer seals. Returns whether this program can seal and open version 2. */
bool dgraft_seal_cipher_begin(struct seal_cipher *cipher, const struct dgraft_sealer *sealer);
void dgraft_seal_cipher_end(struct seal_cipher *cipher);

/* As dgraft_sealer_seal. The cipher must have begun with this sealer. */
size_t dgraft_seal_cipher_seal(struct seal_cipher *cipher, struct dgraft_sealer *sealer, uint8_t *bytes, size_t size);

/* As dgraft_sealer_open, for both versions. The senders must be used with this sealer only. */
enum dgraft_refusal dgraft_seal_senders_open(struct seal_senders *senders, const struct dgraft_sealer *sealer,
                                             uint8_t *bytes, size_t size);
void dgraft_seal_senders_end(struct seal_senders *senders);

#endif

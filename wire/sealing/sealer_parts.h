/* What sealer.c does for seal_ciphers.c. */
#ifndef DGRAFT_SEALER_PARTS_H
#define DGRAFT_SEALER_PARTS_H

#include <dgraft/sealing.h>

#define SEAL_VERSION_XCHACHA 1u
#define SEAL_VERSION_AES     2u

/* Draws a new start, and counts from 0. With other random bytes, no nonce repeats. */
void dgraft_sealer_begin_start(struct dgraft_sealer *sealer);

/* Writes the header of the sender's next datagram. */
void dgraft_sealer_write_header(struct dgraft_sealer *sealer, uint8_t version, uint8_t *bytes);

/* Derives the key for AES-256-GCM of one start of a sender. */
void dgraft_sealer_key_for_aes(const struct dgraft_sealer *sealer, const uint8_t start[16],
                               uint8_t out[DGRAFT_KEY_BYTES]);

/* Checks a datagram's header. Returns ACCEPT, or the reason for a refusal. */
enum dgraft_refusal dgraft_sealer_check_header(const struct dgraft_sealer *sealer, const uint8_t *bytes, size_t size);

/* Opens a datagram of version 1 whose header was checked. */
enum dgraft_refusal dgraft_sealer_open_xchacha(const struct dgraft_sealer *sealer, uint8_t *bytes, size_t size);

#endif

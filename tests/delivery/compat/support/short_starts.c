/* Linked with --wrap, it makes a member draw a new start after 8 KiB instead of 64 GiB, and print a line each time. */
#include "wire/sealing/seal_ciphers.h"

#include <stdio.h>
#include <string.h>

#define START_BYTES 8192u

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl51-cpp): the linker's --wrap requires these names. */
__typeof__(dgraft_seal_cipher_seal) __real_dgraft_seal_cipher_seal, __wrap_dgraft_seal_cipher_seal;

size_t __wrap_dgraft_seal_cipher_seal(struct seal_cipher *cipher, struct dgraft_sealer *sealer, uint8_t *bytes,
                                      size_t size)
{
    uint8_t start[sizeof sealer->start];
    memcpy(start, sealer->start, sizeof start);
    if (cipher->sealed_bytes < SEAL_START_BYTES_MAX - START_BYTES) {
        cipher->sealed_bytes += SEAL_START_BYTES_MAX - START_BYTES;
    }

    const size_t sealed = __real_dgraft_seal_cipher_seal(cipher, sealer, bytes, size);
    if (memcmp(start, sealer->start, sizeof start) != 0) {
        (void)fputs("a new start\n", stderr);
    }
    return sealed;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl51-cpp) */

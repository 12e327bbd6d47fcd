/* seal_cost: what each cipher costs for a datagram, in nanoseconds; the best of several rounds. "forged" is a datagram
 * that says it comes from a new sender, and is refused. */
#include "tests/support/harness.h"
#include "wire/sealing/seal_ciphers.h"

#include <dgraft/record.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ROUNDS      20u
#define ROUND_BYTES 20000000u /* at least so many datagrams' bytes a round, counting 1,000 for each */
#define LARGEST     60000u

struct bench {
    struct dgraft_sealer sealer;
    struct seal_cipher cipher;
    struct seal_senders senders;
    bool aes;
    uint8_t bytes[LARGEST + DGRAFT_SEAL_BYTES];
};

static void seal(struct bench *bench, size_t size)
{
    (void)(bench->aes ? dgraft_seal_cipher_seal(&bench->cipher, &bench->sealer, bench->bytes, size)
                      : dgraft_sealer_seal(&bench->sealer, bench->bytes, size));
}

static void open_sealed(struct bench *bench, size_t size, enum dgraft_refusal expected)
{
    if (dgraft_seal_senders_open(&bench->senders, &bench->sealer, bench->bytes, size + DGRAFT_SEAL_BYTES) != expected) {
        exit(EXIT_FAILURE);
    }
}

static void measure(struct bench *bench, size_t size)
{
    const unsigned count = (unsigned)(ROUND_BYTES / (size + 1000));
    double best[3] = {1e18, 1e18, 1e18}; /* sealed; sealed and opened; forged */
    for (unsigned round = 0; round < ROUNDS; round++) {
        double at[4] = {(double)clock_ns()};
        for (unsigned i = 0; i < count; i++) {
            seal(bench, size);
        }
        at[1] = (double)clock_ns();
        for (unsigned i = 0; i < count; i++) {
            seal(bench, size);
            open_sealed(bench, size, DGRAFT_ACCEPT);
        }
        at[2] = (double)clock_ns();
        seal(bench, size);
        for (unsigned i = 0; i < count; i++) {
            dgraft_put_u32(bench->bytes + 8, i);
            open_sealed(bench, size, DGRAFT_REFUSAL_SEAL);
        }
        at[3] = (double)clock_ns();
        for (unsigned i = 0; i < 3; i++) {
            best[i] = at[i + 1] - at[i] < best[i] ? at[i + 1] - at[i] : best[i];
        }
    }
    (void)printf("%s %5zu bytes: %6.0f ns to seal, %6.0f ns to open, %6.0f ns if forged\n",
                 bench->aes ? "AES-256-GCM       " : "XChaCha20-Poly1305", size, best[0] / count,
                 (best[1] - best[0]) / count, best[2] / count);
}

int main(void)
{
    static const size_t sizes[] = {64, 1024, LARGEST};
    static struct bench bench;
    struct dgraft_key key;
    if (dgraft_key_draw(&key) != DGRAFT_OK ||
        dgraft_sealer_init(&bench.sealer, &key, DGRAFT_SEAL_PEERS, 1) != DGRAFT_OK) {
        return EXIT_FAILURE;
    }
    for (int aes = 0; aes < (dgraft_seal_cipher_begin(&bench.cipher, &bench.sealer) ? 2 : 1); aes++) {
        bench.aes = aes == 1;
        for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
            measure(&bench, sizes[i]);
        }
    }
    return EXIT_SUCCESS;
}

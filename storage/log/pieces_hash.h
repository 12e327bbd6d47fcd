/* The XXH3-64 of bytes that lie in several pieces. batch_sums.c compiles it with the library's functions, and
 * pieces_hash_avx2.c with those of the library's header and wider vectors. */
#ifndef DGRAFT_PIECES_HASH_H
#define DGRAFT_PIECES_HASH_H

#include <stdint.h>
#include <sys/uio.h>

#define XXH_STATIC_LINKING_ONLY /* declares the state's type, so that it can be on the stack */
#include <xxhash.h>

static inline uint64_t hash_pieces(const struct iovec *pieces, size_t count)
{
    if (count == 1) {
        return XXH3_64bits(pieces[0].iov_base, pieces[0].iov_len);
    }

    XXH3_state_t state;
    (void)XXH3_64bits_reset(&state);
    for (size_t i = 0; i < count; i++) {
        (void)XXH3_64bits_update(&state, pieces[i].iov_base, pieces[i].iov_len);
    }
    return XXH3_64bits_digest(&state);
}

/* The same, only for processors with AVX2. */
uint64_t dgraft_pieces_hash_avx2(const struct iovec *pieces, size_t count);

#endif

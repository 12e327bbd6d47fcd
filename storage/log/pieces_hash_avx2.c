/* This file is compiled for AVX2, and is called only if the processor has it. */
#define XXH_INLINE_ALL
#include "pieces_hash.h"

uint64_t dgraft_pieces_hash_avx2(const struct iovec *pieces, size_t count)
{
    return hash_pieces(pieces, count);
}

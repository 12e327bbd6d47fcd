/* Computes the checksums with vectors of 32 bytes. Only this file is compiled for AVX2, and it is called only if the
 * processor has it. It must not include headers with other inline functions: the linker could use their AVX2 versions
 * elsewhere. */
#define XXH_INLINE_ALL
#include "digest_sum.h"

uint64_t dgraft_digest_avx2(const uint8_t *bytes, size_t size)
{
    return sum_one(bytes, size);
}

uint64_t dgraft_digest_pieces_avx2(const uint8_t *head, size_t head_bytes, const struct iovec *pieces, size_t count)
{
    return sum_pieces(head, head_bytes, pieces, count);
}

/* Computes the checksums of digest.h. The distribution's library uses vectors of 16 bytes only. On a processor with
 * AVX2, the library's header compiled for AVX2 takes half the time: 1.3 instead of 3.0 us for 60,000 bytes, 63 instead
 * of 88 ns for a head and 1,300 bytes. AVX-512 would save another tenth on long inputs and nothing on short ones, so it
 * is not used. */
#include "digest_sum.h"

#if defined(DGRAFT_DIGEST_AVX2)
static bool has_avx2(void)
{
    return __builtin_cpu_supports("avx2") != 0; /* determined when the program was loaded */
}
#else
static bool has_avx2(void)
{
    return false;
}

uint64_t dgraft_digest_avx2(const uint8_t *bytes, size_t size)
{
    return dgraft_digest_plain(bytes, size);
}

uint64_t dgraft_digest_pieces_avx2(const uint8_t *head, size_t head_bytes, const struct iovec *pieces, size_t count)
{
    return dgraft_digest_pieces_plain(head, head_bytes, pieces, count);
}
#endif

uint64_t dgraft_digest_plain(const uint8_t *bytes, size_t size)
{
    return sum_one(bytes, size);
}

uint64_t dgraft_digest_pieces_plain(const uint8_t *head, size_t head_bytes, const struct iovec *pieces, size_t count)
{
    return sum_pieces(head, head_bytes, pieces, count);
}

uint64_t dgraft_digest(const uint8_t *bytes, size_t size)
{
    return has_avx2() ? dgraft_digest_avx2(bytes, size) : sum_one(bytes, size);
}

uint64_t dgraft_digest_pieces(const uint8_t *head, size_t head_bytes, const struct iovec *pieces, size_t count)
{
    if (count == 0) {
        return dgraft_digest(head, head_bytes);
    }
    return has_avx2() ? dgraft_digest_pieces_avx2(head, head_bytes, pieces, count)
                      : sum_pieces(head, head_bytes, pieces, count);
}

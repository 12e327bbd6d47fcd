/* Computes and compares the sums over a batch's records (batch_sums.h). */
#include "batch_sums.h"

#include "disk_format.h"
#include "pieces_hash.h"

/* The distribution's library uses vectors of 16 bytes only, and takes twice as long as AVX2. */
static uint64_t hash_quickly(const struct iovec *pieces, size_t count)
{
#if defined(DGRAFT_HASH_AVX2)
    if (__builtin_cpu_supports("avx2") != 0) {
        return dgraft_pieces_hash_avx2(pieces, count);
    }
#endif
    return hash_pieces(pieces, count);
}

uint64_t dgraft_records_hash(const uint8_t *records, size_t size)
{
    const struct iovec piece = {(void *)(uintptr_t)records, size};
    return hash_quickly(&piece, 1);
}

void dgraft_batch_sum(struct dgraft_batch *batch, const struct iovec *pieces, size_t count)
{
    batch->length = DGRAFT_BATCH_HEADER_BYTES;
    batch->records_checksum = 0;
    for (size_t i = 0; i < count; i++) {
        batch->length += pieces[i].iov_len;
        batch->records_checksum = dgraft_crc32c(batch->records_checksum, pieces[i].iov_base, pieces[i].iov_len);
    }
    batch->records_hash = hash_quickly(pieces, count);
}

bool dgraft_batch_matches(const struct dgraft_batch *batch, const uint8_t *records, size_t size)
{
    if (dgraft_batch_has_hash(batch)) {
        return dgraft_records_hash(records, size) == batch->records_hash;
    }
    return dgraft_crc32c(0, records, size) == batch->records_checksum;
}

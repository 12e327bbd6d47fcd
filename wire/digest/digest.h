/* The checksum of frames and fragments: XXH3-64 over everything from byte 16 on, seeded with bytes 0 to 7 (magic and
 * length), so that it covers the whole header except the checksum itself. Private to wire. */
#ifndef DGRAFT_DIGEST_H
#define DGRAFT_DIGEST_H

#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#define DGRAFT_DIGEST_FROM 16u

/* Returns the checksum of `size` contiguous bytes, at least DGRAFT_DIGEST_FROM. */
uint64_t dgraft_digest(const uint8_t *bytes, size_t size);

/* Returns the checksum of a head, which has at least DGRAFT_DIGEST_FROM bytes, followed by pieces. */
uint64_t dgraft_digest_pieces(const uint8_t *head, size_t head_bytes, const struct iovec *pieces, size_t count);

/* The two implementations: for every processor, and for processors with AVX2. The functions above choose between
 * them. */
uint64_t dgraft_digest_plain(const uint8_t *bytes, size_t size);
uint64_t dgraft_digest_pieces_plain(const uint8_t *head, size_t head_bytes, const struct iovec *pieces, size_t count);
uint64_t dgraft_digest_avx2(const uint8_t *bytes, size_t size);
uint64_t dgraft_digest_pieces_avx2(const uint8_t *head, size_t head_bytes, const struct iovec *pieces, size_t count);

#endif

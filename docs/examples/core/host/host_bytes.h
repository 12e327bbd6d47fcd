/* Turns values into little-endian bytes and back, for the codec and the store.
 *
 * A cursor either writes or reads, and each `pass_` function does what its cursor does. So one function describes a
 * layout for both directions. After an error a cursor moves no more bytes; check it once, at the end. */
#ifndef HOST_BYTES_H
#define HOST_BYTES_H

#include "host_types.h"

struct cursor {
    uint8_t *out;      /* NULL when reading */
    const uint8_t *in; /* NULL when writing */
    size_t size;
    size_t at;
    bool failed; /* the bytes ran out, or a number was beyond its limit */
};

/* Returns the CRC-32C of the bytes. It detects damage, but not a torn write of the user's data: rows that end with their
 * own CRC can replace each other, or zeros, without changing it. So commands and snapshots also get a hash. */
uint32_t checksum_of(const void *bytes, size_t size);

/* A snapshot's digest is a hash above the CRC. has_digest also accepts the CRC alone, as hosts before 0.9.0 wrote it. */
uint64_t digest_of(const void *bytes, size_t size);
bool has_digest(const void *bytes, size_t size, uint64_t digest);

void pass_bytes(struct cursor *cursor, void *bytes, size_t size);
void pass_u64(struct cursor *cursor, uint64_t *value);

/* For counts, ids, flags and enums, in four bytes. Returns the value that was written or read. If that is above `max`,
 * the cursor fails, and the result is 0. */
uint32_t pass_number(struct cursor *cursor, uint32_t value, uint32_t max);

/* Writes or verifies the checksum, or the hash, of all bytes before it. */
void pass_checksum(struct cursor *cursor);
void pass_hash(struct cursor *cursor);

void pass_position(struct cursor *cursor, struct dgraft_position *position);
void pass_snapshot(struct cursor *cursor, struct dgraft_snapshot *snapshot);
void pass_membership(struct cursor *cursor, struct dgraft_membership *membership);
void pass_entry(struct cursor *cursor, struct log_entry *entry);

#endif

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

/* Returns the CRC-32C of the bytes. */
uint32_t checksum_of(const void *bytes, size_t size);

void pass_bytes(struct cursor *cursor, void *bytes, size_t size);
void pass_u64(struct cursor *cursor, uint64_t *value);

/* For counts, ids, flags and enums, in four bytes. Returns the value that was written or read. If that is above `max`,
 * the cursor fails, and the result is 0. */
uint32_t pass_number(struct cursor *cursor, uint32_t value, uint32_t max);

/* Writes or verifies the checksum of all bytes before it. */
void pass_checksum(struct cursor *cursor);

void pass_position(struct cursor *cursor, struct dgraft_position *position);
void pass_snapshot(struct cursor *cursor, struct dgraft_snapshot *snapshot);
void pass_membership(struct cursor *cursor, struct dgraft_membership *membership);
void pass_entry(struct cursor *cursor, struct log_entry *entry);

#endif

/* The formats of a state slot, a segment's header and a batch's header, which docs/log-format.md describes.
 *
 * Decoders accept any bytes, and return a value or the reason for a refusal. Nothing here does I/O. */
#ifndef DGRAFT_DISK_FORMAT_H
#define DGRAFT_DISK_FORMAT_H

#include "storage/names/file_names.h"

#include <dgraft/inspect.h>

#define DGRAFT_BLOCK_BYTES        4096u
#define DGRAFT_STATE_SLOTS        4u
#define DGRAFT_STATE_BYTES        (DGRAFT_STATE_SLOTS * DGRAFT_BLOCK_BYTES)
#define DGRAFT_BATCH_HEADER_BYTES 128u
#define DGRAFT_SNAPSHOT_VERSION   1u
#define DGRAFT_SEGMENT_VERSION    2u /* the version that is written; version 1 is read, too */
#define DGRAFT_STATE_VERSION      6u /* the newest version; each slot is written in the oldest one that can hold it */

#define DGRAFT_BATCH_MAGIC UINT32_C(0x74626764) /* "dgbt" */

/* Offsets of the fields in a batch's header. */
enum {
    BATCH_AT_CHECKSUM = 4,
    BATCH_AT_LENGTH = 8,
    BATCH_AT_NUMBER = 16,
    BATCH_AT_PREVIOUS = 24,
    BATCH_AT_RECORDS_CHECKSUM = 28,
    BATCH_AT_KEEP = 32,
    BATCH_AT_FIRST = 40,
    BATCH_AT_COUNT = 48,
    BATCH_AT_KIND = 52,
    BATCH_AT_FLOOR = 56,
    BATCH_AT_FLOOR_TERM = 64,
    BATCH_AT_COMMIT = 72,
    BATCH_AT_MEMBERSHIP = 80,
    BATCH_AT_WALL_CLOCK = 88,
    BATCH_AT_SAVES = 96,
    BATCH_AT_TERM = 104,
    BATCH_AT_RECORDS_HASH = 112,
    BATCH_AT_PADDING = 120
};

/* Rounds an offset or a size up to whole blocks. */
static inline uint64_t dgraft_block_end(uint64_t offset)
{
    return (offset + DGRAFT_BLOCK_BYTES - 1) / DGRAFT_BLOCK_BYTES * DGRAFT_BLOCK_BYTES;
}

/* The place of a batch. It is part of the batch's checksum, so that bytes which were written elsewhere, for another
 * disk id, or which belong to a client's payload are not taken for a batch. */
struct dgraft_place {
    uint64_t store;
    uint64_t sequence;
    uint64_t offset;
};

/* `slot` and `version` determine the place; `refusal` and `offset` are not written. */
void dgraft_slot_encode(const struct dgraft_state_slot *slot, uint8_t out[DGRAFT_BLOCK_BYTES]);
void dgraft_slot_decode(const uint8_t *bytes, size_t size, uint32_t number, struct dgraft_state_slot *out);

/* Returns the first of the two slots to which a save of this version is written: 0 or 2. */
uint32_t dgraft_slot_of_version(uint64_t version);

/* `made_bytes` of a placeholder: the header of a prepared segment that is not used yet. No segment has this size. */
#define DGRAFT_PLACEHOLDER_BYTES 1u

/* header->refusal and file_bytes are not written; a decoder sets refusal. A `version` of 0 is written as 1. */
void dgraft_segment_encode(const struct dgraft_segment_header *header, uint8_t out[DGRAFT_BLOCK_BYTES]);
void dgraft_segment_decode(const uint8_t *bytes, size_t size, struct dgraft_segment_header *out);

/* Sets batch->checksum. */
void dgraft_batch_encode(struct dgraft_batch *batch, const struct dgraft_place *place,
                         uint8_t out[DGRAFT_BATCH_HEADER_BYTES]);

/* Returns ACCEPT, EMPTY (all zeros), or the reason for a refusal. `out` is valid after ACCEPT, and after VERSION: then
 * the header is intact, but has more than this version knows. An accepted header was written completely, at this place,
 * in this format. That says nothing about the records after it. */
enum dgraft_refusal dgraft_batch_decode(const uint8_t bytes[DGRAFT_BATCH_HEADER_BYTES],
                                        const struct dgraft_place *place, struct dgraft_batch *out);

/* Returns a disk id with which the checksum of a batch's header is correct at this sequence and offset. If the header
 * is intact, that id accepts exactly the batches that the real one accepts in the same segment. */
uint64_t dgraft_batch_solve_store(const uint8_t bytes[DGRAFT_BATCH_HEADER_BYTES], uint64_t sequence, uint64_t offset);

/* Returns whether the bytes begin as a batch does. */
bool dgraft_batch_begins(const uint8_t bytes[DGRAFT_BATCH_HEADER_BYTES]);

/* Returns true if all bytes are zero. */
bool dgraft_all_zero(const uint8_t *bytes, size_t size);

/* header->refusal and file_bytes are not written; a decoder sets refusal. */
void dgraft_snapshot_encode(const struct dgraft_snapshot_header *header, uint8_t out[DGRAFT_BLOCK_BYTES]);
void dgraft_snapshot_decode(const uint8_t *bytes, size_t size, struct dgraft_snapshot_header *out);

bool dgraft_identity_equal(const struct dgraft_identity *a, const struct dgraft_identity *b);

#endif

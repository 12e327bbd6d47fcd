/* The two sums that a batch's header has over its records.
 *
 * The XXH3-64 decides whether the records are those that were written. The CRC32C cannot: bytes that end with their own
 * CRC32C, as a record's header does, add the same to it whatever they hold. So the old records of a reused segment may
 * have the CRC32C of the new ones that a torn write has lost. Batches of version 1 have only the CRC32C. */
#ifndef DGRAFT_BATCH_SUMS_H
#define DGRAFT_BATCH_SUMS_H

#include <dgraft/inspect.h>

/* Sets the length and both sums of a batch whose records are these pieces. */
void dgraft_batch_sum(struct dgraft_batch *batch, const struct iovec *pieces, size_t count);

/* Returns false for a batch that version 0.8.0 or an earlier one has written. */
static inline bool dgraft_batch_has_hash(const struct dgraft_batch *batch)
{
    return batch->records_hash != 0;
}

/* Returns whether these bytes are all records of the batch, by its hash, or by its CRC32C if it has no hash. */
bool dgraft_batch_matches(const struct dgraft_batch *batch, const uint8_t *records, size_t size);

/* Returns the XXH3-64 of records. */
uint64_t dgraft_records_hash(const uint8_t *records, size_t size);

#endif

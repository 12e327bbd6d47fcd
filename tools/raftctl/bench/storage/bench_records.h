/* Makes records of equal size, as a node passes them to storage, in batches. */
#ifndef BENCH_RECORDS_H
#define BENCH_RECORDS_H

#include <dgraft/storage.h>

struct bench_records {
    uint32_t batch;
    uint32_t payload_bytes;
    size_t record_bytes;
    dgraft_index next; /* index of the first record in the next batch */
    uint8_t *bytes;    /* framed records: batch * record_bytes */
    struct dgraft_entry *entries;
    struct iovec piece;
};

/* Returns false if there is no memory. */
bool bench_records_init(struct bench_records *records, uint32_t batch, uint32_t payload_bytes);
void bench_records_free(struct bench_records *records);

/* Frames the next `count` records, at most a batch, and fills in their write. The records are views until the next
 * call. */
void bench_records_next(struct bench_records *records, uint32_t count, struct dgraft_storage_write *write);

#endif

/* Reads a segment from front to back through a window of limited size: its batches, their records, and what follows
 * them. Any bytes give a batch or the reason why they are none; only the file system can fail. */
#ifndef DGRAFT_SEGMENT_SCAN_H
#define DGRAFT_SEGMENT_SCAN_H

#include "full_io.h"
#include "log_index.h"
#include "segment_window.h"
#include "storage/recovery/recovery_table.h"

/* How to check records in a batch whose checksum, which covers all their bytes, is correct. A record may still have
 * been damaged in memory before it was written. */
enum dgraft_scan_records {
    DGRAFT_RECORDS_COVERED = 0, /* check the checksums of their headers, because a vote may depend on a record's term */
    DGRAFT_RECORDS_SUMMED = 1   /* check their payloads, too */
};

#define DGRAFT_WHOLE_BATCH_BYTES (20u << 20) /* `whole_bytes` for tools */

struct dgraft_scan {
    struct dgraft_window window;
    uint64_t store; /* of the directory; part of a batch's checksum */
    uint64_t sequence;
    enum dgraft_scan_records records;
    size_t whole_bytes; /* batches up to this size are read in one piece, even if the window must grow for them */
    bool trusts_ends;   /* an earlier scan found no damage, so the bytes after an empty header are not read */
};

/* Opens a segment's file (`sequence` is from its name), and switches the window to it. dgraft_scan_close closes it.
 * Returns 0 or a negative errno. */
DGRAFT_MUST_USE int dgraft_scan_open(struct dgraft_scan *scan, const char *name, uint64_t sequence);
void dgraft_scan_close(struct dgraft_scan *scan);

enum dgraft_segment_rank { DGRAFT_RANK_OLDER = 1, DGRAFT_RANK_NEWEST = 2 };

/* Reads the segment's header. A bad one is read again, because too much depends on it to trust a single read. *behind:
 * the header is bad, but batches were written after it. Those up to the number `older` do not count: they are from a
 * time when the file was another segment. In the newest segment a placeholder reads as zeros. In an older one it is an
 * ordinary header without a batch: an earlier version has skipped that segment. Returns 0 or a negative errno. */
DGRAFT_MUST_USE int dgraft_scan_header(struct dgraft_scan *scan, uint64_t older, enum dgraft_segment_rank rank,
                                       struct dgraft_segment_header *out, bool *behind);

/* Reads a record of a batch that may be broken and that ends at `end`. *refusal is ACCEPT or the reason why the record
 * is bad. *size is the record's size; 0 if its header is not reliable, so that the position of the next record is
 * unknown. Otherwise `out` has at least the header's fields. Returns 0 or a negative errno. */
DGRAFT_MUST_USE int dgraft_scan_record(struct dgraft_scan *scan, uint64_t at, uint64_t end, struct dgraft_record *out,
                                       size_t *size, enum dgraft_refusal *refusal);

struct dgraft_scanned {
    struct dgraft_batch batch; /* its `refusal` says why it is not good */
    bool header_good;          /* the fields of `batch` are reliable */
    bool behind;               /* `look` is NOTHING, but other bytes follow: those of an earlier use, or damage */
    /* `look` is BROKEN although the records have the right CRC32C. Their own CRC32Cs then prove nothing either. */
    bool fools_crc;
    enum dgraft_batch_look look;
};

/* Reads the batch at `offset`, and checks it and its records on their own: checksums, lengths, counts, order. The
 * caller must check whether it follows the previous batch. Fills `plan` (unless NULL) with the entries. `look` is GOOD,
 * NOTHING, BROKEN or WRONG; WRONG with refusal VERSION means that a newer version wrote it. Returns 0 or a negative
 * errno. */
DGRAFT_MUST_USE int dgraft_scan_batch(struct dgraft_scan *scan, uint64_t offset, struct dgraft_scanned *out,
                                      struct dgraft_plan *plan);

/* The same, but reads a bad batch again, because the wrong bits may come from memory or a cable. Not for the directory
 * of a running node: the second read may find a batch that was incomplete at the first. */
DGRAFT_MUST_USE int dgraft_scan_batch_twice(struct dgraft_scan *scan, uint64_t offset, struct dgraft_scanned *out,
                                            struct dgraft_plan *plan);

/* Checks the fields of a batch's header whose checksum is correct. Returns ACCEPT or what is wrong. */
enum dgraft_refusal dgraft_scan_fields(const struct dgraft_batch *batch);

/* Checks whether a good batch follows a log: number, chain, keep, floor, terms. Returns ACCEPT or the reason why
 * not. */
enum dgraft_refusal dgraft_scan_follows(const struct dgraft_log_index *log, const struct dgraft_batch *batch,
                                        const struct dgraft_plan *plan, uint64_t number, uint32_t chain);

/* Searches from `offset` on for a valid batch header with a higher number than `number`. *found is its offset; 0: none.
 * Returns 0 or a negative errno. */
DGRAFT_MUST_USE int dgraft_scan_later(struct dgraft_scan *scan, uint64_t offset, uint64_t number, uint64_t *found);

/* Finds the end of a write that was never finished. Returns 0 or a negative errno. */
DGRAFT_MUST_USE int dgraft_scan_torn(struct dgraft_scan *scan, const struct dgraft_scanned *torn, uint64_t *end);

/* Checks whether there are only zeros from `offset` on. *nonzero_end is the end of the last byte that is not zero, or
 * `offset`. Returns 0 or a negative errno. */
DGRAFT_MUST_USE int dgraft_scan_zeros(struct dgraft_scan *scan, uint64_t offset, uint64_t *nonzero_end);

#endif

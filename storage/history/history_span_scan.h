/* Reads segments to find the spans of a log that can be restored (history_spans.h).
 *
 * A node cannot read all kept segments at each start. So an empty file marks each one that has a break (log_breaks.h).
 * A quick scan reads these, their neighbours and the oldest segment. */
#ifndef DGRAFT_STORAGE_HISTORY_SPAN_SCAN_H
#define DGRAFT_STORAGE_HISTORY_SPAN_SCAN_H

#include "history_spans.h"
#include "log_breaks.h"

struct dgraft_disk;

enum span_scan_depth {
    SPAN_SCAN_NO_BATCH,
    SPAN_SCAN_FIRST_HEADER,
    SPAN_SCAN_HEADERS,
    SPAN_SCAN_CONTENTS,
    SPAN_SCAN_WHOLE_BATCHES /* as SPAN_SCAN_CONTENTS, but takes the memory to read a large batch only once */
};

/* The segments that a quick scan reads besides the oldest, in ascending order. */
struct span_scan_stops {
    uint64_t oldest; /* gaps before this segment were too many to note */
    uint32_t count;
    uint64_t items[LOG_BREAKS_MAX];
};

/* These add the stops for a break in a segment of the log, and in a kept one. */
void dgraft_span_scan_add_break(struct span_scan_stops *stops, uint64_t sequence);
void dgraft_span_scan_add_mark(struct span_scan_stops *stops, uint64_t sequence);

/* Lists the kept segments from `oldest` up to `end`, with which the log begins. Returns their number, or a negative errno.
 * *oldest becomes the first of them, or `end`. */
int64_t dgraft_span_scan_list(struct dgraft_disk *disk, uint64_t *oldest, uint64_t end, struct span_scan_stops *stops);

/* Takes the batches of a segment, kept or not. With SPAN_SCAN_HEADERS, they end at the first bad header. A file that cannot be
 * read counts as damaged. Returns 0 or a negative errno. */
int dgraft_span_scan_read(struct span_scan *span_scan, struct dgraft_disk *disk, uint64_t disk_id, uint64_t sequence,
                          enum span_scan_depth depth);

/* Takes the remaining batches of the segment that was read last, from `offset` on, as with SPAN_SCAN_HEADERS. */
void dgraft_span_scan_read_rest(struct span_scan *span_scan, struct dgraft_disk *disk, uint64_t disk_id,
                                uint64_t offset);

/* Gives a batch the time of its first record. A restore goes by the entries' own times, and a member that catches up
 * stores them much later. */
void dgraft_span_scan_date_batch(struct dgraft_batch *batch, const struct dgraft_record *first);

/* Reads the next segment of a quick scan, which begins with `oldest`. Returns false after the last one. */
bool dgraft_span_scan_step(struct span_scan *span_scan, struct dgraft_disk *disk, uint64_t disk_id, uint64_t oldest,
                           const struct span_scan_stops *stops);

#endif

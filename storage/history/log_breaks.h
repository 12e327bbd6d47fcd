/* Where a log tells the scan of its history (history_span_scan.h) to look. */
#ifndef DGRAFT_STORAGE_LOG_BREAKS_H
#define DGRAFT_STORAGE_LOG_BREAKS_H

#include <dgraft/storage.h>

enum { LOG_BREAKS_MAX = 128 };

/* The newest segments in which a gap in the log's history may begin, end or be closed: those with a restart, with damage,
 * with the first batch after damage, with a repair, or with a truncation of damaged entries. */
struct log_breaks {
    uint64_t noted;      /* changes whenever another break is noted */
    bool follows_damage; /* or a restart: the next batch with entries */
    uint32_t count;
    uint64_t segments[LOG_BREAKS_MAX]; /* ascending */
};

#endif

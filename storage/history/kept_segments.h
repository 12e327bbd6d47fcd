/* Keeps the segments that the log drops in a folder of their own, for `keep_log_ns`. No start reads them, and no failure
 * here affects the log. This is not a public interface. */
#ifndef DGRAFT_STORAGE_KEPT_SEGMENTS_H
#define DGRAFT_STORAGE_KEPT_SEGMENTS_H

#include "history_span_scan.h"
#include "kept_clock.h"

struct kept_limits {
    struct kept_moment moment;
    uint64_t reserve_bytes;   /* must stay free for the log and its snapshots */
    struct log_breaks breaks; /* from dgraft_kept_breaks */
};

/* Why history was given up before its time. */
enum kept_loss { KEPT_ALL = 0, KEPT_NO_SPACE, KEPT_UNWANTED, KEPT_NOT_MOVED };

struct kept_report {
    bool has_more; /* another call should follow at once; then the rest is not set */
    struct span_scan span_scan;
    uint64_t kept_segments;
    enum kept_loss loss;
};

/* Part of the storage. It belongs to the thread that drops files. */
struct kept_segments {
    uint64_t keep_ns;
    struct kept_clock clock;
    bool listed; /* the next four fields are valid */
    uint64_t count;
    uint64_t oldest;
    struct span_scan_stops stops;
    uint64_t end;
    uint64_t stamped;      /* the next one that gets its time */
    uint64_t oldest_at_ns; /* when the oldest was dropped; 0: not read yet */
    struct span_scan span_scan;
    uint64_t scanned_from; /* the oldest segment, the snapshot and the breaks when that began */
    uint64_t scanned_after;
    uint64_t scanned_breaks;
    enum kept_loss loss;
};

/* Only for the owner. */
const struct log_breaks *dgraft_kept_breaks(const struct dgraft_storage *storage);

/* Moves a segment into the folder. Returns false if it is not kept. The caller syncs the node's directory. */
bool dgraft_kept_add(struct dgraft_storage *storage, uint64_t sequence);

/* Does a bounded part of the work that is due: notes when segments were dropped, and removes those beyond the limits. */
void dgraft_kept_tend(struct dgraft_storage *storage, const struct kept_limits *limits, struct kept_report *report);

#endif

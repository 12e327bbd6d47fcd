/* Works out which entries of a log can be restored, from its batches in their order. It follows the rules of recovery
 * (recovery_gap.c), but keeps no index, so its caller may skip segments in which the log only grows.
 *
 * A span ends where the log restarts after a snapshot that it did not lead to, and where entries are lost. It may end in a
 * deposed leader's entries, so only those up to its own commit index count. A repair adds entries, and may join spans. */
#ifndef DGRAFT_STORAGE_HISTORY_SPANS_H
#define DGRAFT_STORAGE_HISTORY_SPANS_H

#include <dgraft/inspect.h>

/* With more gaps at one time, the oldest parts are left out. */
enum { SPAN_SCAN_PARTS_MAX = 128 };

/* Consecutive entries that can be read. */
struct span_scan_part {
    struct dgraft_history_span span; /* `last` is a commit index, and may lie outside the part */
    dgraft_index end;                /* its last entry; first - 1 if it has none */
    uint64_t damaged;                /* a segment whose damage has caused the gap before it; 0: none */
    bool is_sealed;                  /* the log has restarted since */
    bool is_patch;                   /* it has only repaired or salvaged entries, whose times are unknown */
};

/* All zero at the beginning. */
struct span_scan {
    uint32_t count;
    struct span_scan_part parts[SPAN_SCAN_PARTS_MAX]; /* ascending */
    bool is_open;                                     /* the next batch continues the last part */
    bool is_whole;                                    /* the oldest part begins where its directory was made */
    dgraft_index commit;
    dgraft_index last;
    dgraft_term last_term; /* of the last entry; 0: unknown */
    dgraft_index unsure;   /* the end of the oldest batch that is not known to be committed; 0: none */
    uint64_t unsure_wall_ns;

    struct span_scan_header {
        uint64_t first_batch; /* 0: no header waits for a batch */
        uint64_t follows;
        uint64_t lost_in; /* the segment that had any batches that are missing before it */
    } header;
    uint64_t number;            /* of the last batch; 0: unknown */
    struct dgraft_batch broken; /* the header of the next one, which is damaged or torn; number 0: none */
    uint64_t broken_in;         /* its segment */
    uint32_t intact_count;
    struct dgraft_inspect_stretch intact[SPAN_SCAN_PARTS_MAX / 4]; /* its first readable entries */
    bool lacks_headers; /* batches after the last one are lost with their headers */
    uint64_t damaged;   /* for the next part */
    uint64_t newest;    /* the last segment with an intact header */
    uint64_t sequence;  /* of the segment that is being read */
};

/* Takes a segment's intact header. */
void dgraft_span_scan_note_header(struct span_scan *span_scan, const struct dgraft_segment_header *header);

/* Takes an intact batch, and the term of its last entry; 0: unknown. */
void dgraft_span_scan_note_batch(struct span_scan *span_scan, const struct dgraft_batch *batch, dgraft_term last_term);

/* Takes the intact header of a batch that is damaged, and then each range of its entries that can be read. */
void dgraft_span_scan_note_broken(struct span_scan *span_scan, const struct dgraft_batch *batch);
void dgraft_span_scan_note_intact(struct span_scan *span_scan, dgraft_index first, dgraft_index last);

/* Notes that the log begins again with this entry, although no batch says so. */
void dgraft_span_scan_restart(struct span_scan *span_scan, dgraft_index first);

/* Returns the part with which the log ends; all zero if no batch was read. */
static inline struct span_scan_part dgraft_span_scan_newest(const struct span_scan *span_scan)
{
    return span_scan->count > 0 ? span_scan->parts[span_scan->count - 1] : (struct span_scan_part){.end = 0};
}

/* Returns the last spans before that part. */
struct dgraft_history_spans dgraft_span_scan_earlier(const struct span_scan *span_scan);

/* Returns the newest segment before `end` whose damage has left a gap; 0: none. */
uint64_t dgraft_span_scan_damaged(const struct span_scan *span_scan, uint64_t end);

/* Returns how much of the last `keep_ns` before `wall_ns` lies in no span. */
uint64_t dgraft_span_scan_missing_ns(const struct span_scan *span_scan, uint64_t keep_ns, uint64_t wall_ns);

#endif

/* Types and functions that the parts of recovery share. */
#ifndef DGRAFT_RECOVERY_PASS_H
#define DGRAFT_RECOVERY_PASS_H

#include "recovery.h"

enum { RECOVERY_WINDOW_BYTES = 262144 };

/* Batches that cannot be read, until a later header that can be read says what the log was then. */
struct dgraft_gap {
    bool open;
    bool lost;                 /* headers are lost, too: the number of batches and their contents are unknown */
    struct dgraft_batch batch; /* if not `lost`: the only bad batch, whose header is good */
    size_t salvage_count;      /* value in the recovery when the gap began */
};

struct dgraft_pass {
    struct dgraft_disk *disk;
    struct dgraft_recovery *out;
    struct dgraft_why *why;
    struct dgraft_scan scan;
    struct dgraft_scanned scanned;
    struct dgraft_plan plans[2]; /* used in turn, to avoid copying */
    struct dgraft_plan *plan;    /* of the batch being read */
    struct dgraft_plan *last;    /* of the newest batch in force */
    struct dgraft_gap gap;
    bool has_last;   /* `last` holds a batch that is not in the index yet */
    uint64_t number; /* number of the newest batch in force */
    uint32_t chain;
    uint64_t required; /* batches up to this number are known to have been synced */
    bool end_lost;     /* the newest segment cannot be read, or not to its end: its contents are unknown */
    bool is_span;      /* this is dgraft_recover_span */
    dgraft_index after;
};

/* The steps, in this order. `top` is the newest segment with a complete batch. A span ends with GONE at its restart. */
DGRAFT_MUST_USE enum dgraft_status dgraft_pass_read_headers(struct dgraft_pass *pass);
DGRAFT_MUST_USE enum dgraft_status dgraft_pass_find_top(struct dgraft_pass *pass, size_t *top);
DGRAFT_MUST_USE enum dgraft_status dgraft_pass_read_log(struct dgraft_pass *pass, size_t top);

/* Opens a segment and switches the window to it. */
DGRAFT_MUST_USE enum dgraft_status dgraft_pass_open_segment(struct dgraft_pass *pass, struct dgraft_segment *segment);

/* Adds the batch that was read last to the index. */
DGRAFT_MUST_USE enum dgraft_status dgraft_pass_index_last(struct dgraft_pass *pass);

/* Describes damage and its place in pass->why, and returns DAMAGED. */
enum dgraft_status dgraft_pass_damaged(struct dgraft_pass *pass, uint64_t sequence, uint64_t offset, dgraft_index index,
                                       const char *what);

/* Notes damage that recovery can skip. Only the first one is reported. */
void dgraft_pass_note(struct dgraft_pass *pass, uint64_t offset, dgraft_index index, const char *what);
enum dgraft_status dgraft_pass_failed(struct dgraft_pass *pass, uint64_t sequence, int error);

/* Finds the term of an entry in force. If the known runs do not have it, reads the batch that holds the entry. *term is
 * 0 if that is damaged. Returns OK, DAMAGED, IO, NO_MEMORY. */
DGRAFT_MUST_USE enum dgraft_status dgraft_pass_term(struct dgraft_pass *pass, dgraft_index index, dgraft_term *term);

/* Skips the broken batch that `scanned` describes, at *offset, where batch *number should be. Sets *offset and *number
 * to the next batch to read; *offset 0: nothing more in this segment. The index must contain everything before. Returns
 * OK, IO, NO_MEMORY, or DAMAGED if the batch has an intact header that no batch at this place could have. */
DGRAFT_MUST_USE enum dgraft_status dgraft_gap_pass(struct dgraft_pass *pass, uint64_t *offset, uint64_t *number);

/* Ends a gap at a header that can be read again, which says what the log was before it: missing entries become holes in
 * the index. *number, the number that the batch should have, becomes its real one if it is unknown how many are
 * missing. Returns OK, DAMAGED, IO, NO_MEMORY. */
DGRAFT_MUST_USE enum dgraft_status dgraft_gap_close(struct dgraft_pass *pass, const struct dgraft_batch *behind,
                                                    uint64_t *number);

/* Ends a gap after which nothing can be read. The state file then says what the log was, if no batches after those that
 * it mentions are known. Returns as dgraft_gap_close. */
DGRAFT_MUST_USE enum dgraft_status dgraft_gap_end(struct dgraft_pass *pass);

/* Ends a gap if nothing says what the log was: the log ends with the entries read so far, and the node has forgotten
 * its promises. Returns false, and changes nothing, if too little was read for that. */
bool dgraft_gap_forget(struct dgraft_pass *pass);

/* recovery_state.c: sets out->identity and out->slot. Returns OK, NOT_FOUND, DAMAGED, TOO_NEW, IO, READ_ONLY. */
DGRAFT_MUST_USE enum dgraft_status dgraft_pass_state(struct dgraft_pass *pass);

/* Assigns the new disk id. */
void dgraft_pass_forget(struct dgraft_pass *pass);

/* Begins a log whose first segments were removed, at the first batch that is left. The entries between the newest
 * snapshot and that batch may be in a newer segment, because they were damaged and written again. They count as damaged
 * until that segment is read. */
void dgraft_pass_begin(struct dgraft_pass *pass, const struct dgraft_batch *first);

/* Forgets readable records of entries after `keep`, which are superseded. */
void dgraft_salvage_clip(struct dgraft_recovery *recovery, dgraft_index keep);

#endif

/* Reads a directory and decides, with recovery_table.h, which of its contents are valid. Writes nothing. */
#ifndef DGRAFT_RECOVERY_H
#define DGRAFT_RECOVERY_H

#include "storage/log/segment_scan.h"

#include <dgraft/storage.h>

enum dgraft_segment_use {
    DGRAFT_USE_FORCE = 1,     /* its batches are part of the log */
    DGRAFT_USE_ABANDONED = 2, /* a later segment's header says that none of its batches is */
    DGRAFT_USE_VOID = 3,      /* it has a header, but no complete batch */
    DGRAFT_USE_SPARE = 4,     /* the newest one: prepared, but not used */
    DGRAFT_USE_LOST = 5       /* nothing in it can be read */
};

struct dgraft_segment {
    uint64_t sequence;
    uint64_t file_bytes;
    uint64_t end; /* end of its last batch in force */
    enum dgraft_segment_use use;
    struct dgraft_segment_header header;
};

/* Consecutive intact records in a broken batch. */
struct dgraft_salvage {
    dgraft_index first;
    dgraft_index last;
    uint64_t sequence;
    uint64_t batch; /* offset of that batch */
    uint64_t offset;
    uint64_t bytes;
};

struct dgraft_recovery {
    struct dgraft_identity identity;
    struct dgraft_state_slot slot; /* the slot in force */
    bool state_whole;
    struct dgraft_state_choice choice;
    uint64_t successor; /* as passed to dgraft_recover */
    bool forgot;        /* the node forgot its promises, and `slot` begins anew with the new disk id */

    struct dgraft_snapshot_header snapshot;  /* the newest intact snapshot; refusal EMPTY if there is none */
    struct dgraft_position damaged_snapshot; /* the newest damaged one, if it is newer than that; {0,0}: none */

    struct dgraft_segment *segments; /* ascending */
    size_t segment_count;

    /* The log. If its last batch contains anything that is not known to be durable, it is not included here. */
    struct dgraft_log_index log;
    bool maybe_unsynced; /* `last` must be written again */
    struct dgraft_plan last;
    size_t tail;          /* the segment of the last batch in force, even if that is `last` */
    uint64_t tail_end;    /* offset at which that batch ends */
    uint64_t next_number; /* higher than any number used before */
    bool torn;            /* other bytes follow the last batch, so nothing may be appended there */
    uint64_t torn_bytes;
    bool end_damaged; /* the newest batches cannot be read, and the state file says where the log ended */
    uint64_t saves;   /* version of the newest save that the log mentions */
    dgraft_term term;

    /* The entries in log.holes that can still be read, and must be written again. */
    struct dgraft_salvage *salvage;
    size_t salvage_count;
    size_t salvage_capacity;
    struct dgraft_why damage; /* the first damage found, even if it was repaired later; empty: none */
};

/* Uses `runs_max`, which must not be 0, `successor` and `unchecked_to` of the options. Returns OK, NOT_FOUND, DAMAGED,
 * FOREIGN, TOO_NEW, IO, READ_ONLY, NO_MEMORY; `why` says what is wrong, where, and what to do. The caller must free
 * `out` in any case. */
DGRAFT_MUST_USE enum dgraft_status dgraft_recover(struct dgraft_disk *disk,
                                                  const struct dgraft_storage_options *options,
                                                  enum dgraft_scan_records records, struct dgraft_recovery *out,
                                                  struct dgraft_why *why);

/* Reads segments, kept or not, by the same rules: from the one with entry `after` until the log restarts later than that.
 * Only `log` and `salvage` are set, and only committed entries count. `disk` must be a view of the history (history.h).
 * Returns OK, IO, NO_MEMORY. The caller must free `out` in any case. */
DGRAFT_MUST_USE enum dgraft_status dgraft_recover_span(struct dgraft_disk *disk, const struct dgraft_identity *identity,
                                                       dgraft_index after, struct dgraft_recovery *out,
                                                       struct dgraft_why *why);
void dgraft_recovery_free(struct dgraft_recovery *recovery);

/* Reads the state file's four slots. Returns OK, NOT_FOUND, IO, READ_ONLY. */
DGRAFT_MUST_USE enum dgraft_status dgraft_recover_slots(struct dgraft_disk *disk, const char *name,
                                                        struct dgraft_state_slot slots[DGRAFT_STATE_SLOTS],
                                                        struct dgraft_why *why);

/* Finds out from the log which node the directory belongs to. Returns 1; 0: no segment has a valid header; or a
 * negative errno if none is found and a file cannot be read. */
DGRAFT_MUST_USE int dgraft_recover_identity(struct dgraft_disk *disk, struct dgraft_identity *identity);

/* Finds the newest snapshot and checks it, as struct dgraft_storage_options says. out->refusal is EMPTY if there is
 * none. If it is damaged, *damaged (all zero before) becomes its position, `why` describes the last damaged one, and
 * the newest intact snapshot is used. With `damaged` NULL, a damaged one gives DAMAGED. Returns OK, DAMAGED, FOREIGN,
 * TOO_NEW, IO, READ_ONLY, NO_MEMORY. */
DGRAFT_MUST_USE enum dgraft_status
dgraft_recover_snapshot(struct dgraft_disk *disk, const struct dgraft_identity *identity, dgraft_index unchecked_to,
                        struct dgraft_snapshot_header *out, struct dgraft_position *damaged, struct dgraft_why *why);

/* Reads a snapshot's file and checks its bytes against their digest. out->refusal says whether its header is good.
 * Returns OK, DAMAGED, TOO_NEW, IO, READ_ONLY, NO_MEMORY. */
DGRAFT_MUST_USE enum dgraft_status dgraft_snapshot_examine(struct dgraft_disk *disk, const char *name,
                                                           struct dgraft_snapshot_header *out, struct dgraft_why *why);

/* Lists the sequences of all segments in ascending order. The caller frees *out. Returns 0 or a negative errno. */
DGRAFT_MUST_USE int dgraft_recover_list(struct dgraft_disk *disk, uint64_t **out, size_t *count);

struct dgraft_scan;

/* Returns false if there is no memory. */
typedef bool dgraft_salvage_found(void *context, const struct dgraft_salvage *salvage);

/* Reports each range of intact records in a broken batch whose header is good. Returns 0 or a negative errno. */
int dgraft_salvage_batch(struct dgraft_scan *scan, const struct dgraft_scanned *scanned, dgraft_salvage_found *found,
                         void *context);

#endif

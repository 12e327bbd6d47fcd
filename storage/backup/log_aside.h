/* Copies the log after the newest snapshot into a folder `aside-log-N`, before a suspect snapshot replaces it. A restore can
 * continue that snapshot with it. A complete copy is never replaced, because a later one may lack its entries, or have
 * those of a wrong state. If one has all these entries intact, no other is made. This is not a public interface. */
#ifndef DGRAFT_STORAGE_LOG_ASIDE_H
#define DGRAFT_STORAGE_LOG_ASIDE_H

#include <dgraft/storage.h>

struct log_aside {
    dgraft_index after; /* the entries to keep follow this one, up to `end` */
    struct dgraft_position end;
    uint64_t first; /* the sequences of the segments */
    uint64_t next;
    uint64_t last;
    uint64_t last_bytes; /* the part of the last one that has batches */
    unsigned copied_to;  /* the number of a folder that has got all files, also in an earlier try; 0: none */
    unsigned number;     /* of the folder, from the first step on */
};

/* Only for the owner. No snapshot may be adopted before the last step. */
struct log_aside dgraft_log_aside_plan(const struct dgraft_storage *storage);

/* Copies one segment, on the thread that works on snapshots. The first step removes what an interrupted copy has left,
 * and a failure removes this one. A block that cannot be read is a failure, because it may be readable later. Returns OK, FULL or IO. */
DGRAFT_MUST_USE enum dgraft_status dgraft_log_aside_step(struct dgraft_storage *storage, struct log_aside *aside,
                                                         bool *is_done, struct dgraft_why *why);

#endif

/* Where the record of a proposal is kept: in the ring, in a buffer of its own, or partly in the caller's memory. */
#ifndef DGRAFT_NODE_DRIVER_FRAME_H
#define DGRAFT_NODE_DRIVER_FRAME_H

#include "driver_parts.h"

/* SESSION entries have no pieces, whatever their proposal contains. */
static inline size_t piece_count(const struct dgraft_proposal *proposal)
{
    return proposal->kind == DGRAFT_ENTRY_SESSION ? 0 : proposal->piece_count;
}

/* Returns whether a payload is copied into the ring. */
static inline bool is_small(const struct dgraft_driver *driver, const struct dgraft_proposal *proposal, size_t bytes)
{
    return bytes <= driver->options.small_bytes || proposal->kind == DGRAFT_ENTRY_SESSION;
}

/* Returns whether a larger payload is copied, too. It is read in place only if the program has set `released`, to learn
 * when its bytes are no longer needed. */
static inline bool is_copied(const struct dgraft_driver *driver, const struct dgraft_proposal *proposal, size_t bytes)
{
    return !is_small(driver, proposal, bytes) && proposal->released == NULL;
}

static inline size_t ring_bytes_of(const struct dgraft_driver *driver, const struct dgraft_proposal *proposal,
                                   size_t bytes)
{
    if (is_copied(driver, proposal, bytes)) {
        return 0;
    }
    return is_small(driver, proposal, bytes) ? dgraft_record_bytes((uint32_t)bytes)
                                             : DGRAFT_RECORD_HEADER_BYTES + proposal->made_bytes;
}

#endif

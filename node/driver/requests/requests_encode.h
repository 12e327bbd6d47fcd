/* Where the record of a proposal is kept: in the record arena, in a buffer of its own, or partly in the caller's
 * memory. */
#ifndef DGRAFT_NODE_REQUESTS_ENCODE_H
#define DGRAFT_NODE_REQUESTS_ENCODE_H

#include "requests_parts.h"

/* SESSION entries have no pieces, whatever their proposal contains. */
static inline size_t piece_count(const struct dgraft_proposal *proposal)
{
    return proposal->kind == DGRAFT_ENTRY_SESSION ? 0 : proposal->piece_count;
}

/* Returns whether a payload is copied into the record arena. That of a SESSION entry always is: the driver has made it,
 * so there is nothing of the program's to read in place. */
static inline bool is_small(const struct requests *requests, const struct dgraft_proposal *proposal, size_t bytes)
{
    return bytes <= requests->base->options.small_bytes || proposal->kind == DGRAFT_ENTRY_SESSION;
}

/* Returns whether a larger payload is copied into a buffer of its own. It is read in place only if the program has set
 * `released`, to learn when its bytes are no longer needed. */
static inline bool is_copied(const struct requests *requests, const struct dgraft_proposal *proposal, size_t bytes)
{
    return !is_small(requests, proposal, bytes) && proposal->released == NULL;
}

/* Returns how much of a record lies in the record arena. For a payload that is read in place, that is only the header
 * and the session head that the driver has made. */
static inline size_t arena_bytes_of(const struct requests *requests, const struct dgraft_proposal *proposal,
                                    size_t bytes)
{
    if (is_copied(requests, proposal, bytes)) {
        return 0;
    }
    return is_small(requests, proposal, bytes) ? dgraft_record_bytes((uint32_t)bytes)
                                               : DGRAFT_RECORD_HEADER_BYTES + proposal->made_bytes;
}

#endif

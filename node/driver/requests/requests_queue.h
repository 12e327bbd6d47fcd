/* The queues of proposals, which the files that queue, group and answer them share. */
#ifndef DGRAFT_NODE_REQUESTS_QUEUE_H
#define DGRAFT_NODE_REQUESTS_QUEUE_H

#include "requests_encode.h"

/* Returns the value that marks a proposal as under way. A program does not set it by accident, even in uninitialized
 * fields. */
static inline uint64_t under_way_value(const struct dgraft_proposal *proposal)
{
    return (uintptr_t)proposal ^ UINT64_C(0x9d3f6e1b5c27a84e);
}

static inline void push_proposal(struct proposal_queue *queue, struct dgraft_proposal *proposal)
{
    proposal->next = NULL;
    proposal->under_way = under_way_value(proposal);
    if (queue->last != NULL) {
        queue->last->next = proposal;
    } else {
        queue->first = proposal;
    }
    queue->last = proposal;
    queue->count++;
}

static inline struct dgraft_proposal *pop_proposal(struct proposal_queue *queue)
{
    struct dgraft_proposal *proposal = queue->first;
    if (proposal != NULL) {
        queue->first = proposal->next;
        if (queue->first == NULL) {
            queue->last = NULL;
        }
        queue->count--;
    }
    return proposal;
}

/* Refuses a proposal that was not appended. */
static inline void refuse_proposal(struct requests *requests, struct dgraft_proposal *proposal,
                                   enum dgraft_outcome reason, dgraft_node_id leader)
{
    struct dgraft_proposal_answer reply = {.fate = DGRAFT_PROPOSAL_REFUSED, .reason = reason, .leader = leader};
    dgraft_proposals_end(requests, proposal, &reply);
}

static inline size_t payload_bytes(const struct dgraft_proposal *proposal)
{
    size_t bytes = proposal->made_bytes;
    for (size_t i = 0; i < piece_count(proposal); i++) {
        if (proposal->pieces[i].iov_len > SIZE_MAX - bytes) {
            return SIZE_MAX; /* the sum would overflow; this size is refused as too large */
        }
        bytes += proposal->pieces[i].iov_len;
    }
    return bytes;
}

#endif

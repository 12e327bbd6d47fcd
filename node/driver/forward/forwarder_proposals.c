/* Turns the proposals of a node with the option `forward` into commands. */
#include "forwarder_parts.h"
#include "wire/posix/sparse_memory.h"

#include <stdlib.h>

struct forwarded_proposal {
    struct driver_command command; /* first, so that answer_proposal can cast it to this struct */
    struct forwarder *forwarder;
    struct dgraft_proposal *proposal;
    struct forwarded_proposal *next_free;
};

bool dgraft_forwarder_open_proposals(struct forwarder *forwarder)
{
    forwarder->proposals.all = sparse_calloc(forwarder->base->options.proposals_max, sizeof *forwarder->proposals.all);
    return forwarder->proposals.all != NULL;
}

static bool answer_proposal(struct driver_command *command, const struct dgraft_proposal_answer *answer)
{
    struct forwarded_proposal *forwarded = (struct forwarded_proposal *)(void *)command;
    struct forwarder *forwarder = forwarded->forwarder;
    forwarded->next_free = forwarder->proposals.free;
    forwarder->proposals.free = forwarded;
    forwarder->proposals.in_use--;
    dgraft_proposals_end(forwarder->requests, forwarded->proposal, answer);
    return true; /* a proposal cannot be withdrawn, so its answer always reaches the program */
}

static void take_proposal(struct forwarder *forwarder, struct dgraft_proposal *proposal)
{
    struct forward_proposals *proposals = &forwarder->proposals;
    const struct dgraft_driver_options *options = &forwarder->base->options;
    size_t bytes = 0;

    for (size_t i = 0; i < proposal->piece_count; i++) {
        bytes += proposal->pieces[i].iov_len;
    }

    /* A forwarded command always gets a session head, which counts towards the size of its entry. */
    const bool too_large = DGRAFT_SESSION_BYTES + bytes > options->core.entry_bytes_max;
    const bool all_in_use = proposals->free == NULL && proposals->count == options->proposals_max;
    if (too_large || all_in_use) {
        const struct dgraft_proposal_answer refusal = {
            .fate = DGRAFT_PROPOSAL_REFUSED, .reason = too_large ? DGRAFT_OUTCOME_TOO_LARGE : DGRAFT_OUTCOME_BUSY};
        dgraft_proposals_end(forwarder->requests, proposal, &refusal);
        return;
    }

    /* Used slots come first, so that the rest of the array stays out of resident memory. A fresh slot is all zero. */
    struct forwarded_proposal *forwarded =
        proposals->free != NULL ? proposals->free : &proposals->all[proposals->count++];
    proposals->free = forwarded->next_free;
    proposals->in_use++;
    *forwarded = (struct forwarded_proposal){.command = {.bytes = (uint32_t)bytes,
                                                         .pieces = proposal->pieces,
                                                         .piece_count = proposal->piece_count,
                                                         .tag = proposal->tag,
                                                         .context = proposal->context,
                                                         .head = {proposal->session, proposal->sequence},
                                                         .token = proposal->session_token,
                                                         .ended = answer_proposal},
                                             .forwarder = forwarder,
                                             .proposal = proposal};
    dgraft_forwarder_submit(forwarder, &forwarded->command);
}

uint32_t dgraft_forwarder_take_proposals(struct forwarder *forwarder)
{
    struct dgraft_proposal *proposal = dgraft_proposals_take_commands(forwarder->requests);
    const uint32_t others = forwarder->requests->proposals.queue.count; /* a refusal's callback may add commands */
    while (proposal != NULL) {
        struct dgraft_proposal *next = proposal->next;
        take_proposal(forwarder, proposal);
        proposal = next;
    }
    return others;
}

/* Answers the proposals that this node will not apply, because their entries are overwritten, or because it halts or
 * closes. Also returns their payloads to the program: a large one may be read in place, as its slot's `gathered`. */
#include "requests_queue.h"
#include "wire/posix/min_max.h"

#include <assert.h>

/* Without `released`, the program may free the proposal once it is answered. So its fields are read first. */
void dgraft_proposals_end(struct requests *requests, struct dgraft_proposal *proposal,
                          const struct dgraft_proposal_answer *reply)
{
    void (*released)(void *) = proposal->released;
    void *context = proposal->context;
    dgraft_proposals_answer(requests, proposal, reply);
    dgraft_base_call_released(requests->base, released, context);
}

void dgraft_proposals_overwrite_after(struct requests *requests, dgraft_index keep)
{
    struct log_cache *cache = &requests->log->cache;
    bool writing = dgraft_log_write_state(requests->log) != WRITE_IDLE;
    if (cache->first != cache->end && cache->end - 1 > keep) {
        dgraft_sender_flush_appends(requests->sender); /* unsent appends point to the records that are freed below */
    }

    /* The fate is UNKNOWN, because another node may have the entry, and may yet lead and commit it. */
    while (cache->first != cache->end && cache->end - 1 > keep) {
        struct log_cache_slot slot = dgraft_log_cache_pop(cache);
        struct dgraft_proposal_answer reply = {.fate = DGRAFT_PROPOSAL_UNKNOWN,
                                               .reason = DGRAFT_OUTCOME_LOST,
                                               .position = {slot.entry.index, slot.entry.term}};
        dgraft_proposals_answer_slot(requests, &slot, &reply);

        /* A payload that is read in place returns to the program, but not before the write under way has ended. */
        if (slot.gathered != NULL && writing) {
            push_proposal(&requests->proposals.overwritten, slot.gathered);
        } else if (slot.gathered != NULL) {
            dgraft_proposals_release(requests, slot.gathered);
        }
        dgraft_buffer_release(slot.buffer);
    }

    if (cache->first == cache->end) {
        dgraft_log_cache_restart(cache, keep + 1); /* `keep` may lie before the entries that were cached */
    }
}

/* This node will not apply these entries, but other members may have them and commit them. So they are UNKNOWN. */
void dgraft_proposals_give_up_after(struct requests *requests, dgraft_index durable)
{
    const struct log_cache *cache = &requests->log->cache;
    dgraft_index index = dgraft_max(durable + 1, cache->first);
    for (; index < cache->end; index++) {
        struct log_cache_slot *slot = dgraft_log_cache_at(cache, index);
        assert(slot != NULL);
        struct dgraft_proposal_answer reply = {.fate = DGRAFT_PROPOSAL_UNKNOWN,
                                               .reason = DGRAFT_OUTCOME_UNKNOWN,
                                               .position = {slot->entry.index, slot->entry.term}};
        dgraft_proposals_answer_slot(requests, slot, &reply);
    }
}

void dgraft_proposals_close(struct requests *requests)
{
    struct log_cache *cache = &requests->log->cache;

    /* Queued proposals are in no log, so it is safe to refuse them. */
    (void)dgraft_proposals_take_in(requests);
    for (struct dgraft_proposal *proposal = pop_proposal(&requests->proposals.queue); proposal != NULL;
         proposal = pop_proposal(&requests->proposals.queue)) {
        refuse_proposal(requests, proposal, DGRAFT_OUTCOME_NOT_LEADER, 0);
    }

    dgraft_proposals_give_up_after(requests, 0);

    /* The payloads that were read in place return to the program. Unsent appends still point to them. */
    dgraft_sender_flush_appends(requests->sender);
    for (dgraft_index index = cache->first; index != cache->end; index++) {
        struct log_cache_slot *slot = dgraft_log_cache_at(cache, index);
        assert(slot != NULL);
        if (slot->gathered != NULL) {
            dgraft_proposals_release(requests, dgraft_log_cache_forget_payload(cache, slot));
        }
    }
}

/* Empties the log cache. Its proposals are answered first, because their entries may be on disk, and are not LOST. */
void dgraft_proposals_drop(struct requests *requests)
{
    dgraft_proposals_give_up_after(requests, 0);
    dgraft_proposals_overwrite_after(requests, requests->log->cache.first - 1);
}

void dgraft_proposals_release_written(struct requests *requests)
{
    struct proposal_queue *overwritten = &requests->proposals.overwritten;
    for (struct dgraft_proposal *proposal = pop_proposal(overwritten); proposal != NULL;
         proposal = pop_proposal(overwritten)) {
        proposal->under_way = 0; /* after this call it is the program's again */
        dgraft_proposals_release(requests, proposal);
    }
}

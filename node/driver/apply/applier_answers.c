/* Follows a batch that the state machine has applied: remembers the answers for retries, and answers the clients. */
#include "applier_parts.h"

#include <assert.h>

#define XXH_INLINE_ALL /* answers are short: a call would cost more than their hash */
#include <xxhash.h>

/* Answers the proposal of an applied entry, and releases a payload that was read in place. */
static inline void answer_applied(struct applier *applier, dgraft_index index, struct dgraft_proposal_answer *reply)
{
    struct log_cache_slot *slot = dgraft_log_cache_at(&applier->log->cache, index);
    if (slot == NULL || (slot->proposal == NULL && slot->gathered == NULL)) {
        return;
    }

    reply->leader = applier->base->identity.node;
    if (reply->position.index == 0) {
        reply->position = (struct dgraft_position){slot->entry.index, slot->entry.term};
    }

    dgraft_proposals_answer_slot(applier->requests, slot, reply);
    if (slot->gathered != NULL) {
        dgraft_proposals_release(applier->requests, dgraft_log_cache_forget_payload(&applier->log->cache, slot));
    }
}

void dgraft_applier_answer_entry(struct applier *applier, dgraft_index index, struct dgraft_proposal_answer *reply)
{
    answer_applied(applier, index, reply);
}

/* Returns the remembered answer to a command; NULL if the machine is durable by itself and remembers its own. */
static const struct dgraft_remembered *remembered_answer(const struct dgraft_applied *applied)
{
    static const struct dgraft_remembered nothing = {.size = 0};
    return applied->session != 0 && applied->remembered == NULL ? &nothing : applied->remembered;
}

/* Returns the last applied entry, up to `last`, whose proposal waits for an answer; 0: no proposal waits. */
static dgraft_index last_awaited(const struct applier *applier, dgraft_index last)
{
    for (; last > applier->applied; last--) {
        const struct log_cache_slot *slot = dgraft_log_cache_at(&applier->log->cache, last);
        if (slot != NULL && slot->proposal != NULL) {
            return last;
        }
    }
    return 0;
}

/* Answers the proposals of applied entries up to `last`, the last one that is awaited; `applied` advances with each.
 * None of them may be in a session, or be read in place. */
static void answer_plain_entries(struct applier *applier, dgraft_index last)
{
    const struct log_cache *cache = &applier->log->cache;
    struct dgraft_proposal_answer reply = {.fate = DGRAFT_PROPOSAL_COMMITTED, .leader = applier->base->identity.node};
    uint64_t answered = last > applier->applied ? last - applier->applied : 0; /* counted once, for speed */

    while (applier->applied < last) {
        const dgraft_index index = ++applier->applied;
        struct log_cache_slot *slot = dgraft_log_cache_at(cache, index);
        if (slot != NULL && slot->proposal != NULL) {
            reply.more = index < last;
            reply.position = (struct dgraft_position){index, slot->entry.term};
            struct dgraft_proposal *proposal = slot->proposal;
            slot->proposal = NULL;
            dgraft_proposals_answer_uncounted(applier->requests, proposal, &reply);
        } else {
            answered--;
        }
    }
    dgraft_counter_add(&applier->base->metrics.proposals[DGRAFT_PROPOSAL_COMMITTED], answered);
}

/* An empty answer adds nothing to a checkpoint. */
static uint64_t hash_answer(const struct dgraft_applied *applied)
{
    const struct dgraft_remembered *answer = applied->remembered;
    return answer->size != 0 ? XXH3_64bits_withSeed(answer->bytes, answer->size, applied->position.index) : 0;
}

/* Remembers the answers to the commands of the batch that are in sessions, and ends those that were submitted here. */
static void finish_in_sessions(struct applier *applier, size_t commands)
{
    struct dgraft_proposal_answer reply = {.fate = DGRAFT_PROPOSAL_COMMITTED, .leader = applier->forwarder->leader};
    for (size_t i = 0; i < commands; i++) {
        const struct dgraft_applied *applied = &applier->batch[i];
        if (applied->remembered != NULL) {
            const struct dgraft_session_head head = {applied->session, applied->sequence};
            assert(applied->remembered->size <= DGRAFT_SESSION_ANSWER_BYTES_MAX);
            dgraft_sessions_remember(&applier->sessions, &head, applied->remembered);
            if (applied->position.index > applier->checkpoints.after) { /* a batch may span periods */
                applier->checkpoints.results += hash_answer(applied);
            }
        }
        if (applied->position.index <= applier->may_have_applied.index) {
            dgraft_applier_omit_results(applier, applied->position.index);
        }
        if (applied->session != 0 && applier->awaiting[i] != NULL) {
            reply.position = applied->position;
            reply.remembered = remembered_answer(applied);
            reply.more = i + 1 < commands && applier->batch[i + 1].session != 0 && applier->awaiting[i + 1] != NULL;
            dgraft_forwarder_finish(applier->forwarder, applier->awaiting[i], &reply);
        }
    }
}

void dgraft_applier_abandon_batch(struct applier *applier, size_t commands)
{
    struct dgraft_proposal_answer reply = {.fate = DGRAFT_PROPOSAL_COMMITTED, .leader = applier->forwarder->leader};
    for (size_t i = 0; i < commands; i++) {
        struct driver_command *command = applier->batch[i].session != 0 ? applier->awaiting[i] : NULL;
        if (command != NULL && atomic_load(&command->state) == COMMAND_ENDED) {
            reply.position = applier->batch[i].position;
            reply.remembered = applier->batch[i].remembered;
            dgraft_forwarder_finish(applier->forwarder, command, &reply);
        }
    }
}

void dgraft_applier_finish_batch(struct applier *applier, size_t commands, dgraft_index last)
{
    size_t next = 0;
    atomic_store_explicit(&applier->machine_at, last, memory_order_release);
    const bool in_sessions = applier->in_sessions;
    applier->in_sessions = false;
    if (in_sessions) {
        finish_in_sessions(applier, commands);
    }
    if (applier->requests->proposals.unanswered == 0 && applier->log->cache.gathered == 0) {
        applier->applied = last; /* no proposal waits */
        return;
    }

    struct dgraft_proposal_answer reply = {.fate = DGRAFT_PROPOSAL_COMMITTED};
    const dgraft_index awaited = last_awaited(applier, last);
    if (!in_sessions && applier->log->cache.gathered == 0) {
        answer_plain_entries(applier, awaited);
        applier->applied = last;
    }

    while (applier->applied < last) {
        applier->applied++;
        reply.more = applier->applied < awaited;
        reply.position.index = 0;
        reply.remembered = NULL;
        if (next < commands && applier->batch[next].position.index == applier->applied) {
            reply.remembered = remembered_answer(&applier->batch[next]);
            next++;
        }
        answer_applied(applier, applier->applied, &reply);
    }
}

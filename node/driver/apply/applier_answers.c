/* Finishes a batch that the state machine has applied: remembers its answers for retries, advances `applied`, and
 * answers the clients. They wait in two places:
 *   - A proposal waits in the slot of its entry, on the node that appended it as the leader. If its payload is
 *     gathered, the log reads that from the proposal's own memory, which is released with the answer.
 *   - A command of a session waits in the forwarder of the node on which it was submitted (`awaiting`).
 * `more` in an answer says that another follows at once, so that the receiver can wake its threads together. */
#include "applier_parts.h"

#include <assert.h>

#define XXH_INLINE_ALL /* answers are short: a call would cost more than their hash */
#include <xxhash.h>

/* Answers the proposal of an applied entry, and releases its gathered payload. */
static inline void answer_applied(struct applier *applier, dgraft_index index, struct dgraft_proposal_answer *reply)
{
    struct log_cache_slot *slot = dgraft_log_cache_at(&applier->log->cache, index);
    if (slot == NULL || (slot->proposal == NULL && slot->gathered == NULL)) {
        return; /* nothing waits for this entry here, as on a follower or after a restart */
    }

    reply->leader = applier->base->identity.node;
    if (reply->position.index == 0) { /* otherwise this is a retry, and has the position of its first try */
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

/* Returns the answer that a command's client gets; NULL outside of a session. Within one there always is an answer: an
 * empty one if the machine is durable by itself and remembers its own. */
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
 * This is a quicker form of answer_applied, for entries that are neither in a session nor gathered. */
static void answer_plain_entries(struct applier *applier, dgraft_index last)
{
    const struct log_cache *cache = &applier->log->cache;
    struct dgraft_proposal_answer reply = {.fate = DGRAFT_PROPOSAL_COMMITTED, .leader = applier->base->identity.node};
    uint64_t answered = last > applier->applied ? last - applier->applied : 0; /* added to the metric at once */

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
            answered--; /* an entry without a proposal, such as a no-op */
        }
    }
    dgraft_counter_add(&applier->base->metrics.proposals[DGRAFT_PROPOSAL_COMMITTED], answered);
}

/* Returns what an answer adds to the checksum that members compare. The seed ties it to its entry. An empty answer
 * adds nothing, or a member whose machine remembers no answers would seem to differ. */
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
        if (applied->remembered != NULL) { /* it is in a session, and the machine writes answers */
            const struct dgraft_session_head head = {applied->session, applied->sequence};
            assert(applied->remembered->size <= DGRAFT_SESSION_ANSWER_BYTES_MAX);
            dgraft_sessions_remember(&applier->sessions, &head, applied->remembered);

            /* A batch may span periods of checkpoints, and only the last one's answers are summed. */
            if (applied->position.index > applier->checkpoints.after) {
                applier->checkpoints.results += hash_answer(applied);
            }
        }

        /* The stored state may have had this command before the start. Its answer may then differ from other members'
         * without any fault. */
        if (applied->position.index <= applier->may_have_applied.index) {
            dgraft_applier_omit_results(applier, applied->position.index);
        }

        /* `awaiting` is set only for commands of sessions. */
        if (applied->session != 0 && applier->awaiting[i] != NULL) {
            reply.position = applied->position;
            reply.remembered = remembered_answer(applied);
            reply.more = i + 1 < commands && applier->batch[i + 1].session != 0 && applier->awaiting[i + 1] != NULL;
            dgraft_forwarder_finish(applier->forwarder, applier->awaiting[i], &reply);
        }
    }
}

/* The state was lost during the batch. A command whose client already has its result from `apply` ends now; the others
 * end when they are applied again. */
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
    atomic_store_explicit(&applier->machine_at, last, memory_order_release);
    const bool in_sessions = applier->in_sessions;
    applier->in_sessions = false;
    if (in_sessions) {
        finish_in_sessions(applier, commands);
    }
    if (applier->requests->proposals.unanswered == 0 && applier->log->cache.gathered == 0) {
        applier->applied = last; /* no proposal waits for its answer or its payload, as usual on a follower */
        return;
    }

    struct dgraft_proposal_answer reply = {.fate = DGRAFT_PROPOSAL_COMMITTED};
    const dgraft_index awaited = last_awaited(applier, last);
    if (!in_sessions && applier->log->cache.gathered == 0) {
        answer_plain_entries(applier, awaited);
        applier->applied = last;
        return;
    }

    /* Entries without a command are not in the batch, so `next` advances only at those that are. */
    size_t next = 0;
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

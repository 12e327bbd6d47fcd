/* Opens and closes the requests, and handles what concerns all kinds of them (requests.h). */
#include "requests_parts.h"

#include <stdlib.h>

bool dgraft_requests_open(struct requests *requests, struct sender *sender, struct peers *peers)
{
    requests->base = sender->base;
    requests->log = sender->log;
    requests->peers = peers;
    requests->sender = sender;
    (void)pthread_mutex_init(&requests->inbox.lock, NULL); /* on Linux it cannot fail without attributes */
    requests->reads.groups_max = requests->base->options.core.reads_max;
    requests->reads.groups = calloc(requests->reads.groups_max, sizeof *requests->reads.groups);
    return requests->reads.groups != NULL;
}

void dgraft_requests_take_outcome(struct requests *requests, const struct dgraft_action_outcome *outcome)
{
    switch (outcome->of) {
    case DGRAFT_OUTCOME_OF_PROPOSALS:
        dgraft_proposals_take_outcome(requests, outcome);
        break;
    case DGRAFT_OUTCOME_OF_READ:
        dgraft_reads_take_outcome(requests, outcome);
        break;
    case DGRAFT_OUTCOME_OF_TRANSFER:
        dgraft_transfer_take_outcome(requests, outcome);
        break;
    case DGRAFT_OUTCOME_OF_CHANGE:
        dgraft_changes_take_outcome(requests, outcome);
        break;
    }
}

/* The storage is about to be opened again, so the proposals and reads that depend on the old log cannot complete. */
void dgraft_requests_reset(struct requests *requests)
{
    dgraft_proposals_drop(requests);
    dgraft_reads_drop(requests);
    dgraft_transfer_end(requests);
}

void dgraft_requests_end(struct requests *requests)
{
    dgraft_upgrades_refuse_all(requests);
    dgraft_proposals_close(requests);
    dgraft_reads_close(requests);
    dgraft_transfer_end(requests);
    dgraft_changes_close(requests);
}

void dgraft_requests_close(struct requests *requests)
{
    (void)pthread_mutex_destroy(&requests->inbox.lock);
    free(requests->reads.groups);
}

bool dgraft_requests_wait_for_step(const struct requests *requests)
{
    if (atomic_load(&requests->inbox.waiting) != 0) {
        return true;
    }

    const bool has_queued = requests->proposals.queue.first != NULL || requests->reads.queue.first != NULL;
    const bool has_upgrades = requests->upgrades.asking != NULL || requests->upgrades.later != NULL;
    return has_queued || has_upgrades;
}

bool dgraft_requests_have_operation(const struct requests *requests)
{
    return requests->changes.held != NULL || requests->changes.asked != NULL || requests->transfer.asked != NULL;
}

dgraft_time_ns dgraft_requests_wake_at(const struct requests *requests)
{
    const struct pending_reads *reads = &requests->reads;

    /* A request that a turn can serve, in the inbox or left by the last turn, needs that turn at once. */
    if (dgraft_inbox_waits(requests)) {
        return 0;
    }
    if (reads->queue.first != NULL && !reads->is_held && reads->groups_count < reads->groups_max) {
        return 0; /* these reads can be stepped, because a group is free */
    }

    /* Reads that have their index are given up at this time, unless the node makes progress. */
    return reads->indexed.first != NULL ? reads->give_up_at_ns : UINT64_MAX;
}

static uint32_t count_list(const struct dgraft_proposal *proposal)
{
    uint32_t count = 0;
    for (; proposal != NULL; proposal = proposal->next) {
        count++;
    }
    return count;
}

const char *dgraft_requests_check(const struct requests *requests, dgraft_index applied, uint32_t forwarded)
{
    const struct log_cache *cache = &requests->log->cache;
    uint32_t waiting = requests->proposals.queue.count + forwarded + count_list(requests->upgrades.asking) +
                       count_list(requests->upgrades.later);
    const dgraft_index first_unapplied = applied < cache->first ? cache->first : applied + 1; /* in the log cache */
    for (dgraft_index index = first_unapplied; index < cache->end; index++) {
        const struct log_cache_slot *slot = dgraft_log_cache_at(cache, index);
        waiting += slot != NULL && slot->proposal != NULL;
    }
    if (waiting != requests->proposals.unanswered) {
        return "every unanswered proposal is queued, forwarded, or in a slot after the applied index";
    }
    return NULL;
}

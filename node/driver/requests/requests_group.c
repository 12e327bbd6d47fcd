/* Takes waiting proposals from their queue in groups, each of which is stepped as one PROPOSE, and answers those that
 * the core refuses or gives up. A round (struct proposal_round) limits how many proposals and bytes a turn takes. The
 * accepted ones are encoded when the core has given them their positions (requests_encode.c). */
#include "requests_queue.h"
#include "wire/posix/min_max.h"

static uint32_t payload_checksum(const struct dgraft_proposal *proposal)
{
    uint32_t crc = proposal->made_bytes > 0 ? dgraft_crc32c(0, proposal->made, proposal->made_bytes) : 0;
    for (size_t i = 0; i < piece_count(proposal); i++) {
        crc = dgraft_crc32c(crc, proposal->pieces[i].iov_base, proposal->pieces[i].iov_len);
    }
    return crc;
}

/* Takes the first proposal from the queue if the session table already has its result, or if it is an upgrade that the
 * members must agree to first. Returns false if it is to be appended. Only a leader does this: another node's disk may
 * be from an earlier cluster, whose sessions had the same numbers. A proposal without `made_bytes` is a command in no
 * session. */
static bool answer_or_set_aside(struct requests *requests, const struct proposal_round *round,
                                struct dgraft_proposal *proposal)
{
    if (proposal->made_bytes == 0 || !requests->base->leads) {
        return false;
    }
    if (dgraft_upgrades_must_wait(requests, proposal)) {
        dgraft_upgrades_hold(requests, pop_proposal(&requests->proposals.queue));
        return true;
    }

    struct dgraft_proposal_answer reply = {.leader = requests->base->identity.node};
    if (!dgraft_proposals_answer_from_session(requests, round, proposal, &reply)) {
        return false;
    }

    (void)pop_proposal(&requests->proposals.queue);
    dgraft_proposals_end(requests, proposal, &reply);
    return true;
}

/* Returns whether a proposal is a small command in one piece and in no session. Runs of those are encoded together. */
static bool is_plain(const struct dgraft_proposal *proposal, size_t small_bytes)
{
    if (proposal->kind != DGRAFT_ENTRY_COMMAND || proposal->made_bytes != 0) {
        return false;
    }
    return proposal->piece_count == 1 && proposal->pieces[0].iov_len <= small_bytes;
}

/* Begins a group with the plain proposals at the front of the queue: at most `max`, until their records take
 * bytes_max. Their checksums are computed when they are encoded. Returns the size of their records. */
static size_t take_plain(struct requests *requests, uint32_t max, size_t bytes_max)
{
    struct pending_proposals *proposals = &requests->proposals;
    struct dgraft_proposal *proposal = proposals->queue.first;
    const size_t small_bytes = requests->base->options.small_bytes;
    size_t bytes = 0;
    uint32_t count = 0;

    for (; count < max && bytes < bytes_max && is_plain(proposal, small_bytes); count++) {
        const uint32_t size = (uint32_t)proposal->pieces[0].iov_len;
        proposals->entries[count] = (struct dgraft_entry){.payload_bytes = size, .kind = DGRAFT_ENTRY_COMMAND};
        proposals->copies[count] = NULL;
        proposals->group[count] = proposal;
        bytes += dgraft_record_bytes(size);
        proposal = proposal->next;
    }

    proposals->queue.first = proposal;
    if (proposal == NULL) {
        proposals->queue.last = NULL;
    }

    proposals->queue.count -= count;
    proposals->group_count = count;
    proposals->plain_count = count;
    return bytes;
}

/* Moves the first proposal of the queue, whose payload has this size, into the group. Returns false if it was refused
 * instead, because there is no memory for its copy. */
static bool add_to_group(struct requests *requests, struct dgraft_proposal *proposal, size_t bytes)
{
    struct pending_proposals *proposals = &requests->proposals;
    struct dgraft_buffer *copy = NULL;

    /* A large payload is read in place only if the program has set `released`, to learn when its bytes are free again.
     * Otherwise it needs a buffer, which is allocated now, while the proposal can still be refused. */
    if (is_copied(requests, proposal, bytes)) {
        copy = dgraft_buffer_new(dgraft_record_bytes((uint32_t)bytes));
        if (copy == NULL) {
            refuse_proposal(requests, pop_proposal(&proposals->queue), DGRAFT_OUTCOME_BUSY, 0);
            return false;
        }
    }

    proposals->copies[proposals->group_count] = copy;
    struct dgraft_entry *entry = &proposals->entries[proposals->group_count];
    *entry = (struct dgraft_entry){.payload_bytes = (uint32_t)bytes, .kind = proposal->kind};
    entry->checksum = payload_checksum(proposal);
    proposals->group[proposals->group_count++] = pop_proposal(&proposals->queue);
    return true;
}

/* Takes the next group from the queue, and subtracts its size from the round. Returns how many bytes its records need
 * in the record arena. */
static size_t take_group(struct requests *requests, struct proposal_round *round)
{
    struct pending_proposals *proposals = &requests->proposals;
    const size_t fitting = requests->log->arena.chunk_bytes - LOG_RESERVED_BYTES -
                           dgraft_record_bytes((uint32_t)requests->base->options.small_bytes);
    const uint32_t max = dgraft_min32(round->left, PROPOSAL_GROUP_MAX);

    /* take_plain postpones the checksums, which a flight record needs at once. It may also exceed its limit by one
     * small record, for which `fitting` leaves room. */
    size_t arena_bytes = take_plain(requests, round->recorded ? 0 : max, dgraft_min_size(round->budget, fitting));
    round->left -= proposals->group_count;
    round->budget -= dgraft_min_size(arena_bytes, round->budget);

    while (round->left > 0 && round->budget > 0 && proposals->group_count < PROPOSAL_GROUP_MAX) {
        struct dgraft_proposal *proposal = proposals->queue.first;
        const size_t bytes = payload_bytes(proposal);
        const size_t record = arena_bytes_of(requests, proposal, bytes);
        if (arena_bytes + record + LOG_RESERVED_BYTES > requests->log->arena.chunk_bytes) {
            break; /* a group is encoded into one chunk, which keeps space for the core's own entries */
        }
        if (proposals->group_count > 0 && proposals->entries[0].kind != proposal->kind) {
            break; /* the entries of a PROPOSE have one kind */
        }

        round->left--;
        if (answer_or_set_aside(requests, round, proposal)) {
            continue;
        }
        if (add_to_group(requests, proposal, bytes)) {
            arena_bytes += record;
            round->budget -= dgraft_min_size(dgraft_record_bytes((uint32_t)bytes), round->budget);
        }
    }
    return arena_bytes;
}

static void refuse_group(struct requests *requests, uint32_t skip, uint32_t count, enum dgraft_outcome reason,
                         dgraft_node_id leader)
{
    for (uint32_t i = skip; i < skip + count; i++) {
        struct dgraft_proposal *proposal = requests->proposals.group[i];
        dgraft_buffer_release(requests->proposals.copies[i]);
        refuse_proposal(requests, proposal, reason, leader);
    }
}

/* Reserves the memory for encoding the group, which must not fail once the core has appended it. This includes two
 * entries that the core may make itself. */
static bool reserve_group(struct requests *requests, size_t arena_bytes)
{
    return dgraft_record_arena_reserve(&requests->log->arena, arena_bytes + LOG_RESERVED_BYTES) &&
           dgraft_log_cache_reserve(&requests->log->cache, (size_t)requests->proposals.group_count + 2);
}

bool dgraft_proposals_next_event(struct requests *requests, struct proposal_round *round, struct dgraft_event *event)
{
    struct pending_proposals *proposals = &requests->proposals;

    /* While a leader's log has no space, it holds the proposals back: they stay queued, and so keep their order. */
    while (round->left > 0 && round->budget > 0 && !dgraft_log_holds_proposals(requests->log)) {
        /* A whole group could take the disk space of the next snapshot, so it gets only as much of the budget as the
         * log may still grow. A follower needs no limit: its core refuses the group, and names the leader. */
        const uint64_t room = requests->base->leads ? dgraft_log_room_bytes(requests->log) : UINT64_MAX;
        const size_t withheld = room != 0 && room < round->budget ? round->budget - (size_t)room : 0;
        round->budget -= withheld;
        const size_t bytes = take_group(requests, round);
        round->budget += withheld;
        if (proposals->group_count == 0) {
            continue; /* all that were taken are answered or set aside */
        }

        /* A log without space holds proposals back only for a while. If this one has none, that time is over.
         * Nothing was withheld then, so that there is a group to refuse. */
        if (room == 0 || !reserve_group(requests, bytes)) {
            refuse_group(requests, 0, proposals->group_count, DGRAFT_OUTCOME_BUSY, 0);
            continue;
        }

        /* A thrifty leader sends to a quorum first. That is avoided while a member does not want to lead: if only that
         * follower had the newest entries, the next election would wait for it. */
        *event = (struct dgraft_event){.kind = DGRAFT_EVENT_PROPOSE};
        event->u.propose = (struct dgraft_event_propose){.entries = proposals->entries,
                                                         .count = proposals->group_count,
                                                         .kind = proposals->entries[0].kind,
                                                         .id = dgraft_base_next_id(requests->base),
                                                         .is_thrifty = dgraft_peers_would_all_lead(requests->peers)};
        return true;
    }
    return false;
}

/* If no earlier proposal is under way, the followers are idle. Half of the proposals are then sent ahead, so that the
 * followers work while this node encodes the rest. That costs them a second sync, so it is done only while this node's
 * own writes are quick. */
uint32_t dgraft_proposals_ahead(const struct requests *requests)
{
    const uint32_t waiting = requests->proposals.queue.count;
    const bool idle = requests->proposals.unanswered == waiting;
    return requests->log->writing.quick && idle ? waiting / 2 : 0;
}

void dgraft_proposals_take_outcome(struct requests *requests, const struct dgraft_action_outcome *outcome)
{
    const bool were_appended = outcome->outcome == DGRAFT_OUTCOME_UNKNOWN || outcome->outcome == DGRAFT_OUTCOME_LOST;
    if (!were_appended) { /* the core refuses a part of the group that is being stepped, or all of it */
        refuse_group(requests, outcome->skip, outcome->count, outcome->outcome, outcome->leader);
        return;
    }

    /* Another leader may still commit these entries, so they must not be answered as refused. An entry without a slot
     * has left the log cache, so its proposal is answered already. */
    for (dgraft_index index = outcome->first; index <= outcome->last; index++) {
        struct log_cache_slot *slot = dgraft_log_cache_at(&requests->log->cache, index);
        if (slot != NULL) {
            struct dgraft_proposal_answer reply = {.fate = DGRAFT_PROPOSAL_UNKNOWN,
                                                   .reason = outcome->outcome,
                                                   .position = {slot->entry.index, slot->entry.term},
                                                   .leader = outcome->leader};
            dgraft_proposals_answer_slot(requests, slot, &reply);
        }
    }
}

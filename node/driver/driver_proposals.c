/* Proposals: queued by the user, stepped together in the next turn, framed when the core has given them their
 * positions (driver_frame.c), and answered exactly once. */
#include "driver_frame.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* Returns the value that marks a proposal as under way. A program does not set it by accident, even in uninitialized
 * fields. */
static uint64_t mark_of(const struct dgraft_proposal *proposal)
{
    return (uintptr_t)proposal ^ UINT64_C(0x9d3f6e1b5c27a84e);
}

static void push_proposal(struct proposal_queue *queue, struct dgraft_proposal *proposal)
{
    proposal->next = NULL;
    proposal->under_way = mark_of(proposal);
    if (queue->last != NULL) {
        queue->last->next = proposal;
    } else {
        queue->first = proposal;
    }
    queue->last = proposal;
    queue->count++;
}

static struct dgraft_proposal *pop_proposal(struct proposal_queue *queue)
{
    struct dgraft_proposal *proposal = queue->first;
    if (proposal != NULL) {
        queue->first = proposal->next;
        queue->last = queue->first == NULL ? NULL : queue->last;
        queue->count--;
    }
    return proposal;
}

/* Only one thread at a time changes the number. */
static void count_unanswered(struct dgraft_driver *driver, uint32_t more)
{
    const uint32_t before = atomic_load_explicit(&driver->proposals.unanswered, memory_order_relaxed);
    atomic_store_explicit(&driver->proposals.unanswered, before + more, memory_order_relaxed);
}

static void answer(struct dgraft_driver *driver, struct dgraft_proposal *proposal,
                   const struct dgraft_proposal_answer *said)
{
    assert(driver->proposals.unanswered > 0);
    count_unanswered(driver, UINT32_MAX); /* one less */
    proposal->under_way = 0;
    dgraft_driver_call_answered(driver, proposal, said);
}

/* Answers a proposal that is no longer in use. Without `released`, the program may free it once it is answered. */
static void end(struct dgraft_driver *driver, struct dgraft_proposal *proposal,
                const struct dgraft_proposal_answer *said)
{
    void (*released)(void *) = proposal->released;
    void *context = proposal->context;
    answer(driver, proposal, said);
    dgraft_driver_call_released(driver, released, context);
}

/* Refuses a proposal that was not appended. */
static void refuse(struct dgraft_driver *driver, struct dgraft_proposal *proposal, enum dgraft_outcome reason,
                   dgraft_node_id leader)
{
    struct dgraft_proposal_answer said = {.fate = DGRAFT_PROPOSAL_REFUSED, .reason = reason, .leader = leader};
    end(driver, proposal, &said);
}

static size_t payload_bytes(const struct dgraft_proposal *proposal)
{
    size_t bytes = proposal->made_bytes;
    for (size_t i = 0; i < piece_count(proposal); i++) {
        if (proposal->pieces[i].iov_len > SIZE_MAX - bytes) {
            return SIZE_MAX;
        }
        bytes += proposal->pieces[i].iov_len;
    }
    return bytes;
}

static uint32_t payload_checksum(const struct dgraft_proposal *proposal)
{
    uint32_t crc = proposal->made_bytes > 0 ? dgraft_crc32c(0, proposal->made, proposal->made_bytes) : 0;
    for (size_t i = 0; i < piece_count(proposal); i++) {
        crc = dgraft_crc32c(crc, proposal->pieces[i].iov_base, proposal->pieces[i].iov_len);
    }
    return crc;
}

static enum dgraft_status admit(const struct dgraft_driver *driver, const struct dgraft_proposal *proposal,
                                uint32_t waiting)
{
    if (payload_bytes(proposal) > driver->options.core.entry_bytes_max) {
        return DGRAFT_STATUS_TOO_LARGE;
    }
    const uint32_t unanswered = atomic_load(&driver->proposals.unanswered);
    return unanswered + waiting >= driver->options.proposals_max ? DGRAFT_STATUS_BUSY : DGRAFT_OK;
}

__attribute__((noinline)) static enum dgraft_status queue_at_door(struct dgraft_driver *driver,
                                                                  struct dgraft_proposal *proposal)
{
    struct driver_door *door = dgraft_driver_door_lock(driver);
    const enum dgraft_status status =
        door->closed ? DGRAFT_STATUS_CLOSED : admit(driver, proposal, door->proposals.count);
    if (status == DGRAFT_OK) {
        push_proposal(&door->proposals, proposal);
    }
    dgraft_driver_door_unlock(driver);
    return status;
}

static inline enum dgraft_status queue_proposal(struct dgraft_driver *driver, struct dgraft_proposal *proposal,
                                                enum dgraft_entry_kind kind, const uint8_t *made)
{
    if (proposal->answered == NULL || proposal->under_way == mark_of(proposal)) {
        return DGRAFT_STATUS_MISUSE;
    }
    proposal->kind = kind;
    proposal->made_bytes = made != NULL ? DGRAFT_SESSION_BYTES : 0;
    if (made != NULL) {
        memcpy(proposal->made, made, DGRAFT_SESSION_BYTES);
    }
    /* Proposals from a callback need no lock, unless earlier ones are still in the queue for other threads. */
    if (!dgraft_driver_in_callback(driver) || dgraft_driver_door_has(driver, WAITING_PROPOSALS)) {
        return queue_at_door(driver, proposal);
    }
    const enum dgraft_status status = admit(driver, proposal, 0);
    if (status == DGRAFT_OK) {
        push_proposal(&driver->proposals.queue, proposal);
        count_unanswered(driver, 1);
        driver->proposals.total++;
    }
    return status;
}

enum dgraft_status dgraft_driver_queue_proposal(struct dgraft_driver *driver, struct dgraft_proposal *proposal,
                                                enum dgraft_entry_kind kind, const uint8_t *made)
{
    return queue_proposal(driver, proposal, kind, made);
}

/* Takes the proposals made since the last turn. */
static void take_in(struct dgraft_driver *driver)
{
    struct proposal_queue *queue = &driver->proposals.queue;
    if (!dgraft_driver_door_has(driver, WAITING_PROPOSALS)) {
        return;
    }
    struct driver_door *door = dgraft_driver_door_lock(driver);
    const struct proposal_queue came = door->proposals;
    door->proposals = (struct proposal_queue){0};
    count_unanswered(driver, came.count);
    dgraft_driver_door_unlock(driver);
    *(queue->last != NULL ? &queue->last->next : &queue->first) = came.first;
    queue->last = came.last;
    queue->count += came.count;
    driver->proposals.total += came.count;
}

__attribute__((noinline)) static enum dgraft_status propose_in_session(struct dgraft_driver *driver,
                                                                       struct dgraft_proposal *proposal)
{
    const struct dgraft_session_head head = {.session = proposal->session, .sequence = proposal->sequence};
    uint8_t made[DGRAFT_SESSION_BYTES];
    if (head.session > DGRAFT_RECORD_NUMBER_MAX || head.sequence == 0 || head.sequence > DGRAFT_RECORD_NUMBER_MAX) {
        return DGRAFT_STATUS_MISUSE;
    }
    dgraft_session_head_encode(&head, made);
    return dgraft_driver_queue_proposal(driver, proposal, DGRAFT_ENTRY_COMMAND, made);
}

enum dgraft_status dgraft_driver_propose(struct dgraft_driver *driver, struct dgraft_proposal *proposal)
{
    return proposal->session == 0 ? queue_proposal(driver, proposal, DGRAFT_ENTRY_COMMAND, NULL)
                                  : propose_in_session(driver, proposal);
}

/* Answers a leader's proposal if the result is already known. Returns false if it is not. Only a leader does this:
 * another node's disk may be from an earlier cluster, whose sessions had the same numbers. */
static bool settle(struct dgraft_driver *driver, struct dgraft_proposal *proposal)
{
    if (proposal->made_bytes == 0 || !driver->leads) {
        return false;
    }
    struct dgraft_proposal_answer said = {.leader = driver->identity.node};
    if (!dgraft_driver_settle(driver, proposal, &said)) {
        return false;
    }
    (void)pop_proposal(&driver->proposals.queue);
    end(driver, proposal, &said);
    return true;
}

/* Returns whether a proposal is a small command in one piece and in no session. Runs of those are framed together. */
static bool is_plain(const struct dgraft_proposal *proposal, size_t small_bytes)
{
    return proposal->kind == DGRAFT_ENTRY_COMMAND && proposal->made_bytes == 0 && proposal->piece_count == 1 &&
           proposal->pieces[0].iov_len <= small_bytes;
}

/* Begins a group with the plain proposals at the front of the queue: at most `most`, until their records take
 * bytes_max. Their checksums are computed when they are framed. Returns the size of their records. */
static size_t take_plain(struct dgraft_driver *driver, uint32_t most, size_t bytes_max)
{
    struct driver_proposals *proposals = &driver->proposals;
    struct dgraft_proposal *proposal = proposals->queue.first;
    const size_t small_bytes = driver->options.small_bytes;
    size_t bytes = 0;
    uint32_t count = 0;
    for (; count < most && bytes < bytes_max && is_plain(proposal, small_bytes); count++) {
        const uint32_t size = (uint32_t)proposal->pieces[0].iov_len;
        proposals->entries[count] = (struct dgraft_entry){.payload_bytes = size, .kind = DGRAFT_ENTRY_COMMAND};
        proposals->copies[count] = NULL;
        proposals->group[count] = proposal;
        bytes += dgraft_record_bytes(size);
        proposal = proposal->next;
    }
    proposals->queue.first = proposal;
    proposals->queue.last = proposal == NULL ? NULL : proposals->queue.last;
    proposals->queue.count -= count;
    proposals->group_count = count;
    proposals->plain_count = count;
    return bytes;
}

/* Takes the next group, all of one kind, from the queue, and subtracts its size from `left` and `room`. Returns how many
 * bytes its records need in the ring. */
static size_t take_group(struct dgraft_driver *driver, uint32_t *left, size_t *room)
{
    const size_t fitting =
        driver->ring.chunk_bytes - DRIVER_MADE_ROOM - dgraft_record_bytes((uint32_t)driver->options.small_bytes);
    const uint32_t most = *left < DRIVER_GROUP_MAX ? *left : DRIVER_GROUP_MAX;
    /* A flight record has the checksums of proposed entries. */
    size_t ring_bytes =
        take_plain(driver, driver->recorder.flight == NULL ? most : 0, *room < fitting ? *room : fitting);
    *left -= driver->proposals.group_count;
    *room -= ring_bytes < *room ? ring_bytes : *room;
    while (*left > 0 && *room > 0 && driver->proposals.group_count < DRIVER_GROUP_MAX) {
        struct dgraft_proposal *proposal = driver->proposals.queue.first;
        size_t bytes = payload_bytes(proposal);
        size_t record = ring_bytes_of(driver, proposal, bytes);
        if (ring_bytes + record + DRIVER_MADE_ROOM > driver->ring.chunk_bytes ||
            (driver->proposals.group_count > 0 && driver->proposals.entries[0].kind != proposal->kind)) {
            break;
        }
        (*left)--;
        if (settle(driver, proposal)) {
            continue;
        }
        struct dgraft_buffer *copy = NULL;
        if (is_copied(driver, proposal, bytes)) {
            copy = dgraft_buffer_new(dgraft_record_bytes((uint32_t)bytes));
            if (copy == NULL) {
                refuse(driver, pop_proposal(&driver->proposals.queue), DGRAFT_OUTCOME_BUSY, 0);
                continue;
            }
        }
        driver->proposals.copies[driver->proposals.group_count] = copy;
        ring_bytes += record;
        const size_t cost = dgraft_record_bytes((uint32_t)bytes);
        *room -= cost < *room ? cost : *room;
        struct dgraft_entry *entry = &driver->proposals.entries[driver->proposals.group_count];
        *entry = (struct dgraft_entry){.payload_bytes = (uint32_t)bytes, .kind = proposal->kind};
        entry->checksum = payload_checksum(proposal);
        driver->proposals.group[driver->proposals.group_count++] = pop_proposal(&driver->proposals.queue);
    }
    return ring_bytes;
}

static void refuse_group(struct dgraft_driver *driver, uint32_t skip, uint32_t count, enum dgraft_outcome reason,
                         dgraft_node_id leader)
{
    for (uint32_t i = skip; i < skip + count; i++) {
        struct dgraft_proposal *proposal = driver->proposals.group[i];
        dgraft_buffer_release(driver->proposals.copies[i]);
        refuse(driver, proposal, reason, leader);
    }
}

/* Steps the next `left` proposals, as far as there is room. */
static void step_next(struct dgraft_driver *driver, uint32_t left, size_t *room)
{
    while (left > 0 && *room > 0) {
        size_t bytes = take_group(driver, &left, room);
        if (driver->proposals.group_count == 0) {
            continue;
        }
        if (!dgraft_record_ring_reserve(&driver->ring, bytes + DRIVER_MADE_ROOM) ||
            !dgraft_window_reserve(&driver->window, (size_t)driver->proposals.group_count + 2)) {
            refuse_group(driver, 0, driver->proposals.group_count, DGRAFT_OUTCOME_BUSY, 0);
            continue;
        }
        struct dgraft_event event = {.kind = DGRAFT_EVENT_PROPOSE};
        event.u.propose = (struct dgraft_event_propose){.entries = driver->proposals.entries,
                                                        .count = driver->proposals.group_count,
                                                        .kind = driver->proposals.entries[0].kind,
                                                        .id = ++driver->proposals.next_id};
        dgraft_driver_step(driver, &event);
        driver->proposals.group_count = 0;
    }
}

/* Returns how many of the waiting proposals should be sent before the others are framed. If no follower is busy, it is
 * half of them, so that all nodes work at the same time. If a sync takes long, one for all proposals is better for the
 * followers. */
static uint32_t count_ahead(const struct dgraft_driver *driver)
{
    const uint32_t waiting = driver->proposals.queue.count;
    const bool idle = driver->proposals.unanswered == waiting;
    return driver->writing.quick && idle ? waiting / 2 : 0;
}

void dgraft_driver_step_proposals(struct dgraft_driver *driver, size_t *room)
{
    take_in(driver);
    /* Only proposals that wait now: an answer's callback may propose again, and this would never end. */
    const uint32_t waiting = driver->proposals.queue.count;
    const uint32_t ahead = count_ahead(driver);
    if (ahead > 0) {
        step_next(driver, ahead, room);
        dgraft_driver_flush(driver);
    }
    step_next(driver, waiting - ahead, room);
}

void dgraft_driver_answer_slot(struct dgraft_driver *driver, struct window_slot *slot,
                               const struct dgraft_proposal_answer *said)
{
    struct dgraft_proposal *proposal = slot->proposal;
    if (proposal != NULL) {
        slot->proposal = NULL;
        answer(driver, proposal, said);
    }
}

void dgraft_driver_answer_run(struct dgraft_driver *driver, dgraft_index last)
{
    struct dgraft_proposal_answer said = {.fate = DGRAFT_PROPOSAL_COMMITTED, .leader = driver->identity.node};
    while (driver->applied < last) {
        const dgraft_index index = ++driver->applied;
        struct window_slot *slot = dgraft_window_at(&driver->window, index);
        if (slot != NULL && slot->proposal != NULL) {
            said.more = index < last;
            said.position = (struct dgraft_position){index, slot->entry.term};
            dgraft_driver_answer_slot(driver, slot, &said);
        }
    }
}

/* Removes entries after `keep` from the window. Memory that a write under way may still read is kept until the write
 * ends. */
void dgraft_driver_overwrite_after(struct dgraft_driver *driver, dgraft_index keep)
{
    struct window *window = &driver->window;
    bool writing = atomic_load_explicit(&driver->writing.state, memory_order_acquire) != WRITE_IDLE;
    if (window->first != window->end && window->end - 1 > keep) {
        dgraft_driver_take_back(driver);
    }
    while (window->first != window->end && window->end - 1 > keep) {
        struct window_slot slot = dgraft_window_pop(window);
        struct dgraft_proposal_answer said = {.fate = DGRAFT_PROPOSAL_UNKNOWN,
                                              .reason = DGRAFT_OUTCOME_LOST,
                                              .position = {slot.entry.index, slot.entry.term}};
        dgraft_driver_answer_slot(driver, &slot, &said);
        if (slot.gathered != NULL && writing) {
            push_proposal(&driver->proposals.zombies, slot.gathered);
        } else if (slot.gathered != NULL) {
            dgraft_driver_release(driver, slot.gathered);
        }
        dgraft_buffer_release(slot.buffer);
    }
    if (window->first == window->end) {
        dgraft_window_restart(window, keep + 1);
    }
}

void dgraft_driver_take_outcome(struct dgraft_driver *driver, const struct dgraft_action_outcome *outcome)
{
    if (outcome->outcome != DGRAFT_OUTCOME_UNKNOWN && outcome->outcome != DGRAFT_OUTCOME_LOST) {
        refuse_group(driver, outcome->skip, outcome->count, outcome->outcome, outcome->leader);
        return;
    }
    for (dgraft_index index = outcome->first; index <= outcome->last; index++) {
        struct window_slot *slot = dgraft_window_at(&driver->window, index);
        if (slot != NULL) {
            struct dgraft_proposal_answer said = {.fate = DGRAFT_PROPOSAL_UNKNOWN,
                                                  .reason = outcome->outcome,
                                                  .position = {slot->entry.index, slot->entry.term},
                                                  .leader = outcome->leader};
            dgraft_driver_answer_slot(driver, slot, &said);
        }
    }
}

/* Answers UNKNOWN for entries after `durable`: others may commit them, but this node will not apply them. */
void dgraft_driver_give_up_after(struct dgraft_driver *driver, dgraft_index durable)
{
    const struct window *window = &driver->window;
    dgraft_index index = durable + 1 > window->first ? durable + 1 : window->first;
    for (; index < window->end; index++) {
        struct window_slot *slot = dgraft_window_at(window, index);
        assert(slot != NULL);
        struct dgraft_proposal_answer said = {.fate = DGRAFT_PROPOSAL_UNKNOWN,
                                              .reason = DGRAFT_OUTCOME_UNKNOWN,
                                              .position = {slot->entry.index, slot->entry.term}};
        dgraft_driver_answer_slot(driver, slot, &said);
    }
}

void dgraft_driver_end_proposals(struct dgraft_driver *driver)
{
    struct window *window = &driver->window;
    take_in(driver);
    for (struct dgraft_proposal *proposal = pop_proposal(&driver->proposals.queue); proposal != NULL;
         proposal = pop_proposal(&driver->proposals.queue)) {
        refuse(driver, proposal, DGRAFT_OUTCOME_NOT_LEADER, 0);
    }
    dgraft_driver_give_up_after(driver, 0);
    dgraft_driver_take_back(driver);
    for (dgraft_index index = window->first; index != window->end; index++) {
        struct window_slot *slot = dgraft_window_at(window, index);
        assert(slot != NULL);
        if (slot->gathered != NULL) {
            dgraft_driver_release(driver, dgraft_window_forget_payload(window, slot));
        }
    }
}

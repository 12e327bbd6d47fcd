/* Proposals: queued by the user, stepped together in the next turn, framed when the core has given them their
 * positions, and answered exactly once. */
#include "driver_parts.h"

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

void dgraft_driver_release(struct dgraft_driver *driver, const struct dgraft_proposal *proposal)
{
    dgraft_driver_call_released(driver, proposal->released, proposal->context);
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

/* SESSION entries have no pieces, whatever their proposal contains. */
static size_t piece_count(const struct dgraft_proposal *proposal)
{
    return proposal->kind == DGRAFT_ENTRY_SESSION ? 0 : proposal->piece_count;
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

/* Returns whether a payload is copied into the ring. */
static bool is_small(const struct dgraft_driver *driver, const struct dgraft_proposal *proposal, size_t bytes)
{
    return bytes <= driver->options.small_bytes || proposal->kind == DGRAFT_ENTRY_SESSION;
}

/* Returns whether a larger payload is copied, too. It is read in place only if the program has set `released`, to learn
 * when its bytes are no longer needed. */
static bool is_copied(const struct dgraft_driver *driver, const struct dgraft_proposal *proposal, size_t bytes)
{
    return !is_small(driver, proposal, bytes) && proposal->released == NULL;
}

static size_t ring_bytes_of(const struct dgraft_driver *driver, const struct dgraft_proposal *proposal, size_t bytes)
{
    if (is_copied(driver, proposal, bytes)) {
        return 0;
    }
    return is_small(driver, proposal, bytes) ? dgraft_record_bytes((uint32_t)bytes)
                                             : DGRAFT_RECORD_HEADER_BYTES + proposal->made_bytes;
}

enum dgraft_status dgraft_driver_queue_proposal(struct dgraft_driver *driver, struct dgraft_proposal *proposal,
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
    const bool too_large = payload_bytes(proposal) > driver->options.core.entry_bytes_max;
    /* Proposals from a callback need no lock, unless earlier ones are still in the queue for other threads. */
    const bool inside = dgraft_driver_in_callback(driver) && !dgraft_driver_door_has(driver, WAITING_PROPOSALS);
    struct driver_door *door = inside ? NULL : dgraft_driver_door_lock(driver);
    const uint32_t waiting = inside ? 0 : door->proposals.count;
    enum dgraft_status status = DGRAFT_OK;
    if (!inside && door->closed) {
        status = DGRAFT_STATUS_CLOSED;
    } else if (too_large) {
        status = DGRAFT_STATUS_TOO_LARGE;
    } else if (driver->proposals.unanswered + waiting >= driver->options.proposals_max) {
        status = DGRAFT_STATUS_BUSY;
    } else if (inside) {
        push_proposal(&driver->proposals.queue, proposal);
        count_unanswered(driver, 1);
        driver->proposals.total++;
    } else {
        push_proposal(&door->proposals, proposal);
    }
    if (!inside) {
        dgraft_driver_door_unlock(driver);
    }
    return status;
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

enum dgraft_status dgraft_driver_propose(struct dgraft_driver *driver, struct dgraft_proposal *proposal)
{
    const struct dgraft_session_head head = {.session = proposal->session, .sequence = proposal->sequence};
    uint8_t made[DGRAFT_SESSION_BYTES];
    if (head.session == 0) {
        return dgraft_driver_queue_proposal(driver, proposal, DGRAFT_ENTRY_COMMAND, NULL);
    }
    if (head.session > DGRAFT_RECORD_NUMBER_MAX || head.sequence == 0 || head.sequence > DGRAFT_RECORD_NUMBER_MAX) {
        return DGRAFT_STATUS_MISUSE;
    }
    dgraft_session_head_encode(&head, made);
    return dgraft_driver_queue_proposal(driver, proposal, DGRAFT_ENTRY_COMMAND, made);
}

/* Answers a leader's proposal if the result is already known. Returns false if it is not. Only a leader does this:
 * another node's disk may be from an earlier cluster, whose sessions had the same numbers. */
static bool settle(struct dgraft_driver *driver, struct dgraft_proposal *proposal)
{
    if (proposal->session == 0 || !driver->leads) {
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

/* Takes the next group, all of one kind, from the queue, and subtracts its size from `left` and `room`. Returns how many
 * bytes its records need in the ring. */
static size_t take_group(struct dgraft_driver *driver, uint32_t *left, size_t *room)
{
    size_t ring_bytes = 0;
    driver->proposals.group_count = 0;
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
        driver->proposals.group[i] = NULL;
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

/* Copies a payload into its record. */
static void copy_payload(const struct dgraft_proposal *proposal, uint32_t payload_bytes, uint8_t *at)
{
    if (payload_bytes % 8 != 0) {
        dgraft_put_u64(at + payload_bytes - payload_bytes % 8, 0); /* the padding */
    }
    if (proposal->made_bytes > 0) {
        memcpy(at, proposal->made, proposal->made_bytes);
        at += proposal->made_bytes;
    }
    for (size_t i = 0; i < piece_count(proposal); i++) {
        if (proposal->pieces[i].iov_len > 0) {
            memcpy(at, proposal->pieces[i].iov_base, proposal->pieces[i].iov_len);
        }
        at += proposal->pieces[i].iov_len;
    }
}

/* `copy` holds the record if it is not in the ring; its reference passes to the window. */
static void frame(struct dgraft_driver *driver, const struct dgraft_entry *entry, struct dgraft_proposal *proposal,
                  struct dgraft_buffer *copy, uint64_t log_time_ns)
{
    const bool command = entry->kind == DGRAFT_ENTRY_COMMAND;
    const struct dgraft_record record = {.entry = *entry,
                                         .tag = command ? proposal->tag : 0,
                                         .flags = command && proposal->session != 0 ? DGRAFT_RECORD_IN_SESSION : 0,
                                         .log_time_ns = log_time_ns};
    const bool whole = copy != NULL || is_small(driver, proposal, entry->payload_bytes);
    const size_t bytes = ring_bytes_of(driver, proposal, entry->payload_bytes);
    struct dgraft_buffer *buffer = copy;
    uint8_t *at = copy != NULL ? copy->bytes : dgraft_record_ring_take(&driver->ring, bytes, &buffer);
    dgraft_window_push(&driver->window, &(struct window_slot){.entry = *entry,
                                                              .record = at,
                                                              .buffer = buffer,
                                                              .proposal = proposal,
                                                              .gathered = whole ? NULL : proposal});
    dgraft_record_encode_header(&record, at);
    at += DGRAFT_RECORD_HEADER_BYTES;
    if (!whole) {
        memcpy(at, proposal->made, proposal->made_bytes);
        return;
    }
    copy_payload(proposal, entry->payload_bytes, at);
    dgraft_driver_release(driver, proposal); /* the caller gets the payload back before the answer */
}

void dgraft_driver_frame_proposals(struct dgraft_driver *driver, const struct dgraft_action_write *write)
{
    const uint64_t log_time_ns = dgraft_driver_stamp(driver);
    /* A loop of its own, because reading a value as a whole is slow just after its fields were stored. */
    for (uint32_t i = 0; i < write->count; i++) {
        driver->proposals.entries[write->skip + i].index = write->first + i;
        driver->proposals.entries[write->skip + i].term = write->entry_term;
    }
    for (uint32_t at = write->skip; at < write->skip + write->count; at++) {
        struct dgraft_proposal *proposal = driver->proposals.group[at];
        driver->proposals.group[at] = NULL;
        frame(driver, &driver->proposals.entries[at], proposal, driver->proposals.copies[at], log_time_ns);
    }
}

/* Frames an entry that was not proposed here; payload NULL: it has none. */
void dgraft_driver_frame_record(struct dgraft_driver *driver, const struct dgraft_record *record,
                                const struct iovec *payload)
{
    struct window_slot slot = {.entry = record->entry};
    uint8_t *at =
        dgraft_record_ring_take(&driver->ring, dgraft_record_bytes(record->entry.payload_bytes), &slot.buffer);
    dgraft_record_encode_header(record, at);
    slot.record = at;
    at += DGRAFT_RECORD_HEADER_BYTES;
    if (payload != NULL) {
        memcpy(at, payload->iov_base, payload->iov_len);
        memset(at + payload->iov_len, 0, dgraft_record_padding(record->entry.payload_bytes));
    }
    dgraft_window_push(&driver->window, &slot);
}

void dgraft_driver_frame_noop(struct dgraft_driver *driver, const struct dgraft_action_write *write)
{
    struct dgraft_record record = {
        .entry = {.index = write->first, .term = write->entry_term, .kind = DGRAFT_ENTRY_NOOP},
        .log_time_ns = dgraft_driver_stamp(driver)};
    record.entry.checksum = dgraft_crc32c(0, NULL, 0);
    dgraft_driver_frame_record(driver, &record, NULL);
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

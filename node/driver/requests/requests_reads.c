/* Reads: all that wait are passed to the core under one id, and are answered when the state machine has applied the
 * index that it returns. */
#include "requests_parts.h"

/* How long reads wait for a node that neither applies entries nor receives a snapshot, in election timeouts. It may
 * have been isolated or removed after its leader told it the index, and never reach it. The client can then ask another
 * node. A larger value outlasts more elections, but keeps the client of such a node waiting longer. */
#define GIVE_UP_TIMEOUTS 10u

static struct dgraft_read *pop_read(struct read_queue *queue)
{
    struct dgraft_read *read = queue->first;
    if (read != NULL) {
        queue->first = read->next;
        if (queue->first == NULL) {
            queue->last = NULL;
        }
        queue->count--;
    }
    return read;
}

static void append_reads(struct read_queue *queue, struct read_queue more)
{
    *(queue->last != NULL ? &queue->last->next : &queue->first) = more.first;
    queue->last = more.last;
    queue->count += more.count;
}

static void end_reads(struct requests *requests, struct read_queue *queue, enum dgraft_status status,
                      dgraft_node_id leader)
{
    struct read_queue taken = *queue;
    *queue = (struct read_queue){0};
    for (struct dgraft_read *read = pop_read(&taken); read != NULL; read = pop_read(&taken)) {
        dgraft_base_call_ready(requests->base, read, status, leader);
    }
}

static struct read_group *find_group(struct requests *requests, uint64_t id)
{
    for (uint32_t i = 0; i < requests->reads.groups_count; i++) {
        if (requests->reads.groups[i].id == id) {
            return &requests->reads.groups[i];
        }
    }
    return NULL;
}

static struct read_queue remove_group(struct requests *requests, struct read_group *group)
{
    struct read_queue reads = group->reads;
    *group = requests->reads.groups[--requests->reads.groups_count];
    return reads;
}

/* The core gives a READ an outcome only if it has failed. Unless the core is busy, the client should ask elsewhere. */
void dgraft_reads_take_outcome(struct requests *requests, const struct dgraft_action_outcome *outcome)
{
    struct read_group *group = find_group(requests, outcome->id);
    if (group != NULL) {
        struct read_queue reads = remove_group(requests, group);
        end_reads(requests, &reads,
                  outcome->outcome == DGRAFT_OUTCOME_BUSY ? DGRAFT_STATUS_BUSY : DGRAFT_STATUS_NOT_LEADER,
                  outcome->leader);
    }
}

enum dgraft_status dgraft_reads_submit(struct requests *requests, struct dgraft_read *read)
{
    if (read->ready == NULL) {
        return DGRAFT_STATUS_MISUSE;
    }

    struct inbox *inbox = dgraft_inbox_lock(requests);
    enum dgraft_status status = DGRAFT_OK;
    if (inbox->closed) {
        status = DGRAFT_STATUS_CLOSED;
    } else if (inbox->reads.count >= requests->base->options.proposals_max) {
        status = DGRAFT_STATUS_BUSY;
    } else {
        read->next = NULL;
        *(inbox->reads.last != NULL ? &inbox->reads.last->next : &inbox->reads.first) = read;
        inbox->reads.last = read;
        inbox->reads.count++;
    }
    dgraft_inbox_unlock(requests);
    return status;
}

/* Only the heartbeats mattered, not the result. Without `ready`, the read is free for dgraft_reads_begin_round. */
static void round_ended(void *context, enum dgraft_status status, dgraft_node_id leader)
{
    struct dgraft_read *read = context;
    (void)status, (void)leader;
    read->ready = NULL;
}

/* A leader confirms a read by a round of heartbeats [§6.4], so a read that nobody waits for starts one early. Under
 * a lease it starts none, and the caller waits for the next heartbeat. */
void dgraft_reads_begin_round(struct requests *requests)
{
    struct dgraft_read *read = &requests->reads.for_round;
    if (read->ready == NULL) { /* otherwise the last such read is still under way */
        *read = (struct dgraft_read){.context = read, .ready = round_ended};
        read->ready = dgraft_reads_submit(requests, read) == DGRAFT_OK ? round_ended : NULL;
    }
}

/* Takes the reads requested since the last turn. */
static void take_in_reads(struct requests *requests)
{
    struct read_queue *queue = &requests->reads.queue;
    if (!dgraft_inbox_has(requests, WAITING_READS)) {
        return;
    }
    struct inbox *inbox = dgraft_inbox_lock(requests);
    const struct read_queue came = inbox->reads;
    inbox->reads = (struct read_queue){0};
    dgraft_inbox_unlock(requests);
    append_reads(queue, came);
}

void dgraft_reads_hold(struct requests *requests)
{
    take_in_reads(requests);
    requests->reads.is_held = true;
}

bool dgraft_reads_next_event(struct requests *requests, struct dgraft_event *event)
{
    requests->reads.is_held = false;
    /* If all groups are in use, the reads wait for the next turn: an answer frees one. */
    if (requests->reads.groups_count == requests->reads.groups_max) {
        return false;
    }

    take_in_reads(requests);
    if (requests->reads.queue.first == NULL) {
        return false;
    }

    struct read_group *group = &requests->reads.groups[requests->reads.groups_count++];
    *group = (struct read_group){.reads = requests->reads.queue, .id = dgraft_base_next_id(requests->base)};
    requests->reads.queue = (struct read_queue){0};
    *event = (struct dgraft_event){.kind = DGRAFT_EVENT_READ, .u.read.id = group->id};
    return true;
}

/* Returns whether a lease has expired: this thread may have been suspended since the core checked it. `until_ns` is 0
 * if the read relies on no lease. */
static bool lease_has_expired(const struct requests *requests, dgraft_time_ns until_ns)
{
    return until_ns != 0 && requests->base->options.clock(requests->base->options.clock_context) >= until_ns;
}

/* Puts the reads of a group back at the front of the queue. */
static void ask_again(struct requests *requests, struct read_queue reads)
{
    reads.last->next = requests->reads.queue.first;
    if (requests->reads.queue.last != NULL) {
        reads.last = requests->reads.queue.last;
    }
    reads.count += requests->reads.queue.count;
    requests->reads.queue = reads;
}

/* A lease need only last until the index is known: an entry that is committed later was not complete when the reads
 * began, so they may miss it. */
void dgraft_reads_take_index(struct requests *requests, const struct dgraft_action_read_ready *ready)
{
    struct pending_reads *reads = &requests->reads;
    struct read_group *group = find_group(requests, ready->id);
    if (group == NULL) {
        return;
    }

    const struct read_queue taken = remove_group(requests, group);
    if (lease_has_expired(requests, ready->lease_until_ns)) {
        ask_again(requests, taken);
        return;
    }
    if (reads->indexed.first == NULL) {
        dgraft_reads_note_progress(requests); /* starts the timer; later reads must not extend it for earlier ones */
    }

    for (struct dgraft_read *read = taken.first; read != NULL; read = read->next) {
        read->index = ready->index;
    }
    append_reads(&reads->indexed, taken);
}

void dgraft_reads_note_progress(struct requests *requests)
{
    const struct base *base = requests->base;
    requests->reads.give_up_at_ns = base->now_ns + GIVE_UP_TIMEOUTS * base->options.core.election_timeout_ns;
}

static dgraft_node_id leader_of(const struct requests *requests)
{
    struct dgraft_core_status core;
    dgraft_core_status(requests->base->core, &core);
    return core.leader;
}

void dgraft_reads_answer(struct requests *requests, dgraft_index applied)
{
    const struct base *base = requests->base;
    struct pending_reads *reads = &requests->reads;
    if (applied != reads->applied) {
        reads->applied = applied;
        dgraft_reads_note_progress(requests);
    }
    if (reads->indexed.first == NULL) {
        return;
    }

    const dgraft_node_id leader = base->leads ? base->identity.node : leader_of(requests);

    /* The time in the program's callbacks is measured. An upper layer, such as a replica, measures that itself. */
    const bool calls_program = base->calls.upper_layer.collect == NULL && reads->indexed.first->index <= applied;
    const dgraft_time_ns began_ns = calls_program ? dgraft_base_machine_clock_ns(base) : 0;
    while (reads->indexed.first != NULL && reads->indexed.first->index <= applied) {
        dgraft_base_call_ready(requests->base, pop_read(&reads->indexed), DGRAFT_OK, leader);
    }
    if (calls_program) {
        dgraft_base_time_callback(requests->base, CALLBACK_LOOK, began_ns);
    }

    if (base->now_ns >= reads->give_up_at_ns) {
        end_reads(requests, &reads->indexed, DGRAFT_STATUS_NOT_LEADER, 0);
    }
}

static void end_stepped_reads(struct requests *requests, enum dgraft_status status)
{
    end_reads(requests, &requests->reads.indexed, status, 0);
    while (requests->reads.groups_count > 0) {
        struct read_queue reads = remove_group(requests, &requests->reads.groups[0]);
        end_reads(requests, &reads, status, 0);
    }
}

/* The storage is about to be opened again. NOT_LEADER makes the clients ask another node. Queued reads can stay,
 * because the core has not seen them. */
void dgraft_reads_drop(struct requests *requests)
{
    end_stepped_reads(requests, DGRAFT_STATUS_NOT_LEADER);
}

void dgraft_reads_close(struct requests *requests)
{
    take_in_reads(requests);
    end_reads(requests, &requests->reads.queue, DGRAFT_STATUS_CLOSED, 0);
    end_stepped_reads(requests, DGRAFT_STATUS_CLOSED);
}

uint32_t dgraft_reads_waiting(const struct requests *requests)
{
    const struct pending_reads *reads = &requests->reads;
    uint32_t count = reads->queue.count + reads->indexed.count;
    for (uint32_t i = 0; i < reads->groups_count; i++) {
        count += reads->groups[i].reads.count;
    }
    return count;
}

/* The rules. They rest on the core's events and actions, and on what the state machine is given. They never look into
 * the store or the codec, so they hold for yours, too. */
#include "host_sim.h"

#include <string.h>

enum { TERMS_MAX = 1024, INDEXES_MAX = 4096 };

struct promise { /* what a node must find after a crash */
    dgraft_term term;
    dgraft_node_id vote;
    struct dgraft_position held; /* the log or the snapshot holds this entry, and so all before it */
    dgraft_index last_max;       /* entries after this one were truncated, or never written */
    dgraft_index snapshot;
};

struct applied { /* hashes, from the first node that applied an index */
    uint64_t entry;
    uint64_t state;
    uint64_t membership;
};

struct sim_request {
    enum request_kind kind;
    dgraft_index applied_before; /* by any node, when the request began */
    bool was_applied;
    enum host_outcome outcome;
};

static struct {
    uint8_t leaders[TERMS_MAX];
    uint8_t votes[SIM_NODES + 1][TERMS_MAX];
    struct promise promises[SIM_NODES + 1];
    struct applied applied[INDEXES_MAX];
    dgraft_index applied_max;
    struct sim_request requests[SIM_REQUESTS_MAX];
} seen;

void rules_reset(void)
{
    memset(&seen, 0, sizeof seen);
}

void rules_forget_disk(dgraft_node_id id)
{
    memset(seen.votes[id], 0, sizeof seen.votes[id]);
    seen.promises[id] = (struct promise){.last_max = 1};
}

/* Records a node's choice in a term. Returns false if it has made another one before. */
static bool choose_once(uint8_t choices[TERMS_MAX], dgraft_term term, dgraft_node_id choice)
{
    sim_require(term < TERMS_MAX, choice, "elections end");
    if (choices[term] == 0) {
        choices[term] = (uint8_t)choice;
    }
    return choices[term] == choice;
}

static void check_send(dgraft_node_id id, const struct dgraft_action_send *send)
{
    const struct dgraft_message *message = &send->message;
    if (message->type == DGRAFT_MESSAGE_VOTE_REQUEST) {
        sim_require(choose_once(seen.votes[id], message->term, id), id, "no node votes twice in a term");
    }
    if (message->type == DGRAFT_MESSAGE_VOTE_GRANT) {
        const dgraft_node_id candidate = dgraft_node_set_first(send->receivers);
        sim_require(choose_once(seen.votes[id], message->term, candidate), id, "no node votes twice in a term");
    }
}

static void check_restart(dgraft_node_id id, const struct host *host, const struct dgraft_event_start *start)
{
    const struct promise *promise = &seen.promises[id];
    const dgraft_index snapshot = start->snapshot.position.index;
    sim_require(start->term >= promise->term, id, "a restart returns the durable term");
    sim_require(start->term > promise->term || promise->vote == 0 || start->vote == promise->vote, id,
                "a restart returns the durable vote");
    sim_require(snapshot >= promise->snapshot, id, "a restart returns the durable snapshot");
    sim_require(promise->held.index <= snapshot ||
                    dgraft_core_term_at(host->core, promise->held.index) == promise->held.term,
                id, "a restart returns the durable entries");
    sim_require(start->last.index <= promise->last_max || start->last.index == snapshot, id,
                "a restart returns no entry that was durably truncated");
}

/* A write that is not durable yet may reach the disk or not, so it widens what a restart may return. */
static void widen_promise(struct promise *promise, const struct host *host, const struct dgraft_action_write *write)
{
    if (write->keep < promise->held.index) {
        promise->held = (struct dgraft_position){write->keep, dgraft_core_term_at(host->core, write->keep)};
    }
    if (write->keep + write->count > promise->last_max) {
        promise->last_max = write->keep + write->count;
    }
}

void rules_check_step(dgraft_node_id id, const struct host *host, const struct dgraft_event *event,
                      const struct dgraft_actions *actions)
{
    static struct dgraft_core_status status;
    static struct promise written[SIM_NODES + 1]; /* the promise, once all writes so far are durable */
    struct promise *promise = &seen.promises[id];
    dgraft_core_status(host->core, &status);
    if (event->kind == DGRAFT_EVENT_START) {
        const struct dgraft_event_start *start = &event->u.start;
        check_restart(id, host, start);
        *promise = (struct promise){start->term, start->vote, start->last, start->last.index, promise->snapshot};
    } else if (event->kind == DGRAFT_EVENT_DURABLE) { /* host_poll reports all writes at once */
        *promise = written[id];
    } else if (event->kind == DGRAFT_EVENT_SNAPSHOT) {
        promise->snapshot = event->u.snapshot.snapshot.position.index;
    } else if (event->kind == DGRAFT_EVENT_SNAPSHOT_RECEIVED) {
        promise->snapshot = event->u.snapshot_received.snapshot.position.index;
    }
    const struct dgraft_action *items = actions->items;
    for (const struct dgraft_action *action = items; action < items + actions->count; action++) {
        if (action->kind == DGRAFT_ACTION_SEND) {
            check_send(id, &action->u.send);
        } else if (action->kind == DGRAFT_ACTION_WRITE) {
            widen_promise(promise, host, &action->u.write);
        } else if (action->kind == DGRAFT_ACTION_INSTALL) {
            promise->held = action->u.install.position;
        }
    }
    written[id] = (struct promise){status.term, status.vote, status.last, status.last.index, promise->snapshot};
    if (status.role == DGRAFT_ROLE_LEADER) {
        sim_require(choose_once(seen.leaders, status.term, id), id, "a term has one leader");
    }
}

/* FNV-1a, over values and not their layout. */
static uint64_t hash_number(uint64_t hash, uint64_t number)
{
    return (hash ^ number) * UINT64_C(0x100000001b3) + 1;
}

static uint64_t hash_bytes(uint64_t hash, const uint8_t *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        hash = hash_number(hash, bytes[i]);
    }
    return hash;
}

static uint64_t hash_membership(const struct dgraft_membership *membership)
{
    const uint64_t fields[] = {membership->index, membership->voters, membership->outgoing, membership->learners,
                               membership->promote};
    uint64_t hash = 0;
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        hash = hash_number(hash, fields[i]);
    }
    for (size_t i = 0; i < DGRAFT_MEMBERS_MAX; i++) {
        hash = hash_number(hash, membership->stores[i]);
    }
    return hash;
}

static uint64_t hash_entry(const struct log_entry *entry)
{
    const uint64_t hash = hash_number(hash_number(entry->head.index, entry->head.term), entry->head.kind);
    if (entry->head.kind != DGRAFT_ENTRY_COMMAND) {
        return hash;
    }
    return hash_bytes(hash, entry->payload.command, entry->head.payload_bytes);
}

static void check_first_application(dgraft_node_id id, const struct log_entry *entry)
{
    if (entry->head.kind != DGRAFT_ENTRY_COMMAND) {
        return;
    }
    const uint32_t request_id = entry->payload.command[0] + 256u * entry->payload.command[1];
    sim_require(request_id < SIM_REQUESTS_MAX && seen.requests[request_id].kind == REQUEST_COMMAND, id,
                "only submitted commands are applied");
    struct sim_request *request = &seen.requests[request_id];
    sim_require(!request->was_applied, id, "a command is applied once");
    sim_require(request->outcome != HOST_NOT_DONE, id, "a command that was NOT_DONE is never applied");
    request->was_applied = true;
}

void rules_check_applied(dgraft_node_id id, const struct host *host, const struct log_entry *entry,
                         const uint8_t state[SIM_STATE_BYTES])
{
    const dgraft_index index = host->applied.index;
    struct applied here = {0, hash_bytes(0, state, SIM_STATE_BYTES), hash_membership(&host->membership)};
    sim_require(index < INDEXES_MAX && index <= seen.applied_max + (entry != NULL), id, "no entry is skipped");
    if (entry != NULL) {
        here.entry = hash_entry(entry);
    }
    if (entry != NULL && index > seen.applied_max) {
        check_first_application(id, entry);
        seen.applied[++seen.applied_max] = here;
    }
    const struct applied *first = &seen.applied[index];
    sim_require(entry == NULL || here.entry == first->entry, id, "all nodes apply the same entry at an index");
    sim_require(here.state == first->state, id, "all nodes have the same state at an index");
    sim_require(here.membership == first->membership, id, "all nodes have the same membership at an index");
}

void rules_begin_request(uint32_t request_id, enum request_kind kind)
{
    seen.requests[request_id] = (struct sim_request){.kind = kind, .applied_before = seen.applied_max};
}

void rules_finish_request(dgraft_node_id id, const struct host *host, uint32_t request_id, enum host_outcome outcome)
{
    struct sim_request *request = &seen.requests[request_id];
    sim_require(request->outcome == 0, id, "a request ends once");
    request->outcome = outcome;
    if (request->kind == REQUEST_READ && outcome == HOST_DONE) {
        sim_require(host->applied.index >= request->applied_before, id, "reads are fresh");
    }
    if (request->kind == REQUEST_COMMAND && outcome != HOST_UNKNOWN) {
        sim_require(request->was_applied == (outcome == HOST_DONE), id, "a command is DONE if it was applied");
    }
}

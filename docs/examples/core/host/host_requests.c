/* Commands, reads and changes of members. Each request has a deadline, because the core does not answer all of them: a
 * command's entry may arrive inside a snapshot, and a removed node may never apply the index that a read waits for. */
#include "host_private.h"

#define REQUEST_TIMEOUT_NS UINT64_C(2000000000)

static void finish_request(struct host *host, struct request *request, enum host_outcome outcome)
{
    request->kind = REQUEST_FREE;
    host->program.finish(host->program.context, request->id, outcome);
}

/* Returns NULL if the request has ended. */
static struct request *find_request(struct host *host, uint64_t id)
{
    for (struct request *request = host->requests; request < host->requests + REQUESTS_MAX; request++) {
        if (request->kind != REQUEST_FREE && request->id == id) {
            return request;
        }
    }
    return NULL;
}

/* Returns false, and refuses the request, if too many are under way, or if the log has no room for it. Half of the log
 * is kept for the entries that leaders append by themselves. */
static bool begin_request(struct host *host, uint64_t id, enum request_kind kind)
{
    const bool has_room = kind == REQUEST_READ || host->store.last - host->store.compacted.index < LOG_ENTRIES_MAX / 2;
    for (struct request *request = host->requests; request < host->requests + REQUESTS_MAX; request++) {
        if (request->kind == REQUEST_FREE && has_room && host->failure == NULL) {
            const dgraft_time_ns now_ns = host->program.now_ns(host->program.context);
            *request = (struct request){.kind = kind, .id = id, .deadline_ns = now_ns + REQUEST_TIMEOUT_NS};
            return true;
        }
    }
    host->program.finish(host->program.context, id, HOST_NOT_DONE);
    return false;
}

void host_submit(struct host *host, uint64_t request_id, const void *command, size_t size)
{
    if (size > COMMAND_BYTES_MAX) {
        host->program.finish(host->program.context, request_id, HOST_INVALID);
        return;
    }
    struct packet packet = {.entries[0].head = {.kind = DGRAFT_ENTRY_COMMAND, .payload_bytes = (uint32_t)size}};
    for (size_t i = 0; i < size; i++) {
        packet.entries[0].payload.command[i] = ((const uint8_t *)command)[i];
    }
    const struct dgraft_event_propose propose = {
        .entries = &packet.entries[0].head, .count = 1, .kind = DGRAFT_ENTRY_COMMAND, .id = request_id};
    if (begin_request(host, request_id, REQUEST_COMMAND)) {
        host_step(host, (struct dgraft_event){.kind = DGRAFT_EVENT_PROPOSE, .u.propose = propose}, &packet);
    }
}

void host_read(struct host *host, uint64_t request_id)
{
    if (begin_request(host, request_id, REQUEST_READ)) {
        host_step(host, (struct dgraft_event){.kind = DGRAFT_EVENT_READ, .u.read.id = request_id}, NULL);
    }
}

/* The core fills in the disk ids of the present members, so a change names only that of a new one. */
static struct dgraft_membership members_without(const struct host *host, dgraft_node_id id)
{
    const struct dgraft_membership *now = dgraft_core_membership(host->core);
    const dgraft_node_set others = ~dgraft_node_set_of(id);
    return (struct dgraft_membership){
        .voters = now->voters & others, .learners = now->learners & others, .promote = now->promote & others};
}

static struct dgraft_membership members_with(const struct host *host, dgraft_node_id id, uint64_t disk_id)
{
    const struct dgraft_membership *now = dgraft_core_membership(host->core);
    struct dgraft_membership target = {.voters = now->voters, .learners = now->learners, .promote = now->promote};
    if (dgraft_node_id_valid(id) && !dgraft_node_set_has(dgraft_membership_all(now), id)) {
        target.learners |= dgraft_node_set_of(id);
        target.promote |= dgraft_node_set_of(id);
        target.stores[dgraft_membership_slot(&target, id)] = disk_id;
    } else if (!dgraft_node_id_valid(id) || dgraft_membership_store(now, id) != disk_id) {
        target.voters = 0; /* no such id, or a member with another disk: the core of a leader answers INVALID */
    }
    return target;
}

void host_add_member(struct host *host, uint64_t request_id, dgraft_node_id id, uint64_t disk_id)
{
    if (begin_request(host, request_id, REQUEST_CHANGE)) {
        const struct dgraft_event_change change = {.id = request_id, .target = members_with(host, id, disk_id)};
        host_step(host, (struct dgraft_event){.kind = DGRAFT_EVENT_CHANGE, .u.change = change}, NULL);
    }
}

void host_remove_member(struct host *host, uint64_t request_id, dgraft_node_id id)
{
    if (begin_request(host, request_id, REQUEST_CHANGE)) {
        const struct dgraft_event_change change = {.id = request_id, .target = members_without(host, id)};
        host_step(host, (struct dgraft_event){.kind = DGRAFT_EVENT_CHANGE, .u.change = change}, NULL);
    }
}

void requests_set_position(struct host *host, uint64_t id, struct dgraft_position position)
{
    struct request *request = find_request(host, id);
    if (request != NULL) {
        request->position = position;
        requests_finish_applied(host);
    }
}

void requests_take_outcome(struct host *host, const struct dgraft_action_outcome *outcome)
{
    const bool is_open = outcome->outcome == DGRAFT_OUTCOME_UNKNOWN || outcome->outcome == DGRAFT_OUTCOME_LOST;
    if (is_open && outcome->of == DGRAFT_OUTCOME_OF_PROPOSALS) {
        return; /* the entry that is applied at the command's index will decide */
    }
    struct request *request = find_request(host, outcome->id);
    if (request == NULL) {
        return;
    }
    if (outcome->outcome == DGRAFT_OUTCOME_DONE) {
        finish_request(host, request, HOST_DONE);
    } else if (outcome->outcome == DGRAFT_OUTCOME_INVALID) {
        finish_request(host, request, HOST_INVALID);
    } else if (is_open && request->kind == REQUEST_CHANGE) {
        finish_request(host, request, HOST_UNKNOWN);
    } else {
        finish_request(host, request, HOST_NOT_DONE);
    }
}

void requests_finish_applied(struct host *host)
{
    for (struct request *request = host->requests; request < host->requests + REQUESTS_MAX; request++) {
        if (request->kind == REQUEST_FREE || request->position.index == 0 ||
            request->position.index > host->applied.index) {
            continue;
        }
        if (request->kind == REQUEST_READ) {
            finish_request(host, request, HOST_DONE);
            continue;
        }
        const struct log_entry *entry = store_entry(&host->store, request->position.index);
        if (entry == NULL) {
            finish_request(host, request, HOST_UNKNOWN); /* a snapshot has replaced it */
        } else if (entry->head.term == request->position.term) {
            finish_request(host, request, HOST_DONE);
        } else {
            finish_request(host, request, HOST_NOT_DONE); /* another leader's entry was committed in its place */
        }
    }
}

dgraft_time_ns requests_expire(struct host *host, dgraft_time_ns now_ns)
{
    dgraft_time_ns next_ns = UINT64_MAX;
    for (struct request *request = host->requests; request < host->requests + REQUESTS_MAX; request++) {
        if (request->kind == REQUEST_FREE) {
            continue;
        }
        if (now_ns >= request->deadline_ns) {
            finish_request(host, request, request->kind == REQUEST_READ ? HOST_NOT_DONE : HOST_UNKNOWN);
        } else if (request->deadline_ns < next_ns) {
            next_ns = request->deadline_ns;
        }
    }
    return next_ns;
}

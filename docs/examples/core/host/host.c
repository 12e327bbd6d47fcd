/* The loop of a node: it turns a start, packets and time into events, and carries out the core's actions. */
#include "host_codec.h"
#include "host_private.h"

void *memset(void *bytes, int value, size_t size); /* a freestanding compiler may lack <string.h> */

bool host_require(struct host *host, bool condition, const char *failure)
{
    if (!condition && host->failure == NULL) {
        host->failure = failure;
    }
    return host->failure == NULL;
}

void host_answer(struct host *host, struct dgraft_event event)
{
    if (host_require(host, host->answers_queued - host->answers_stepped < ANSWERS_MAX, "ANSWERS_MAX is too small")) {
        host->answers[host->answers_queued++ % ANSWERS_MAX] = event;
    }
}

/* Returns the nth entry that a WRITE appends. The core has made it, or it came with the event. */
static struct log_entry entry_to_write(const struct host *host, const struct dgraft_action_write *write,
                                       const struct packet *packet, uint32_t nth)
{
    struct log_entry entry = {.head = {.kind = write->made}};
    if (write->made == DGRAFT_ENTRY_MEMBERSHIP) {
        entry.payload.membership = *dgraft_core_membership(host->core);
    } else if (write->made == 0) {
        entry = packet->entries[write->skip + nth];
    }
    entry.head.index = write->first + nth;
    if (write->entry_term != 0) {
        entry.head.term = write->entry_term;
    }
    return entry;
}

static void carry_out_write(struct host *host, const struct dgraft_action_write *write, const struct packet *packet)
{
    bool written = true;
    if (write->count == 0) {
        written = store_write(&host->store, write->term, write->vote, write->keep, NULL);
    }
    for (uint32_t i = 0; i < write->count && written; i++) {
        const struct log_entry entry = entry_to_write(host, write, packet, i);
        written = store_write(&host->store, write->term, write->vote, write->keep + i, &entry);
    }
    host_require(host, written, "cannot write: the medium has failed, or the log is full");
    host->unsynced_seq = write->seq; /* host_poll syncs, and answers */
}

/* Adds as many entries as fit. The core sends the others after it has been told how far this packet goes. */
static void fill_append(struct host *host, const struct dgraft_action_send *send, struct packet *packet)
{
    struct dgraft_append *append = &packet->message.u.append;
    struct dgraft_event_sent sent = {.receivers = send->receivers,
                                     .term = send->message.term,
                                     .prev = append->prev.index,
                                     .last = append->prev.index};
    append->count = 0;
    if (send->last.index <= append->prev.index) {
        return; /* a heartbeat */
    }
    while (append->count < PACKET_ENTRIES_MAX && sent.last < send->last.index) {
        const struct log_entry *entry = store_entry(&host->store, sent.last + 1);
        if (entry == NULL) {
            break;
        }
        packet->entries[append->count++] = *entry;
        sent.bytes += entry->head.payload_bytes;
        sent.last++;
    }
    host_answer(host, (struct dgraft_event){.kind = DGRAFT_EVENT_SENT, .u.sent = sent});
}

static void carry_out_send(struct host *host, const struct dgraft_action_send *send)
{
    struct packet packet = {.message = send->message};
    uint8_t bytes[PACKET_BYTES_MAX];
    if (packet.message.type == DGRAFT_MESSAGE_APPEND) {
        fill_append(host, send, &packet);
    }
    if (packet.message.type == DGRAFT_MESSAGE_SNAPSHOT_CHUNK && !snapshots_fill_chunk(host, &packet)) {
        return;
    }
    const size_t size = codec_encode(&packet, bytes);
    if (!host_require(host, size > 0, "a message does not fit into a packet")) {
        return;
    }
    for (dgraft_node_set left = send->receivers; left != 0; left &= left - 1) {
        host->program.send(host->program.context, dgraft_node_set_first(left), bytes, size);
    }
}

static void carry_out_apply(struct host *host, const struct dgraft_action_apply *apply)
{
    for (dgraft_index index = apply->first; index <= apply->last; index++) {
        const struct log_entry *entry = store_entry(&host->store, index);
        if (entry == NULL) {
            host_require(host, false, "the store lacks a committed entry");
            return;
        }
        host->applied = (struct dgraft_position){index, entry->head.term};
        if (entry->head.kind == DGRAFT_ENTRY_MEMBERSHIP) {
            host->membership = entry->payload.membership;
        }
        host->program.apply(host->program.context, entry);
        requests_finish_applied(host);
    }
    host_answer(host, (struct dgraft_event){.kind = DGRAFT_EVENT_APPLIED, .u.applied.index = apply->last});
}

static void take_notice(struct host *host, const struct dgraft_action_notice *notice)
{
    if (notice->kind == DGRAFT_NOTICE_LEADER) {
        host->leader = (dgraft_node_id)notice->after;
    }
    host_require(host, notice->kind != DGRAFT_NOTICE_CONTRADICTED, "the leader contradicts a committed entry");
}

static void carry_out(struct host *host, const struct dgraft_action *action, const struct packet *packet)
{
    switch (action->kind) {
    case DGRAFT_ACTION_WRITE:
        carry_out_write(host, &action->u.write, packet);
        break;
    case DGRAFT_ACTION_SEND:
        carry_out_send(host, &action->u.send);
        break;
    case DGRAFT_ACTION_APPLY:
        carry_out_apply(host, &action->u.apply);
        break;
    case DGRAFT_ACTION_ACCEPTED:
        requests_set_position(host, action->u.accepted.id, action->u.accepted.first);
        break;
    case DGRAFT_ACTION_READ_READY:
        requests_set_position(host, action->u.read_ready.id, (struct dgraft_position){action->u.read_ready.index, 0});
        break;
    case DGRAFT_ACTION_OUTCOME:
        requests_take_outcome(host, &action->u.outcome);
        break;
    case DGRAFT_ACTION_NOTICE:
        take_notice(host, &action->u.notice);
        break;
    case DGRAFT_ACTION_SNAPSHOT_STORE:
        snapshots_store_chunk(host, &action->u.snapshot_store, packet->chunk);
        break;
    case DGRAFT_ACTION_INSTALL: /* store_adopt_draft has already replaced the log */
        snapshots_load(host);
        host->unsynced_seq = action->u.install.seq;
        break;
    case DGRAFT_ACTION_COMPACT:
        store_compact(&host->store, action->u.compact.position);
        break;
    case DGRAFT_ACTION_LOOKUP: /* the core remembers the terms of the whole log: see runs_max */
    case DGRAFT_ACTION_MEND:
    case DGRAFT_ACTION_REOPEN:
        host_require(host, false, "the core asks for a repair");
        break;
    }
}

void host_step(struct host *host, struct dgraft_event event, const struct packet *packet)
{
    static const struct packet no_packet;
    if (packet == NULL) {
        packet = &no_packet;
    }
    while (host->failure == NULL) {
        event.now_ns = host->program.now_ns(host->program.context);
        if (!host_require(host, dgraft_step(host->core, &event, host->actions) == DGRAFT_OK,
                          "the core refused an event")) {
            return;
        }
        if (host->program.observe != NULL) {
            host->program.observe(host->program.context, &event, host->actions);
        }
        const struct dgraft_action *actions = host->actions->items;
        for (uint32_t i = 0; i < host->actions->count && host->failure == NULL; i++) {
            carry_out(host, &actions[i], packet);
        }
        if (host->answers_stepped == host->answers_queued) {
            return;
        }
        event = host->answers[host->answers_stepped++ % ANSWERS_MAX];
    }
}

static bool make_core(struct host *host, dgraft_node_id id)
{
    struct dgraft_config config;
    dgraft_config_defaults(&config, id);
    /* This differs between nodes, and is new at every start, even though a new disk counts its starts from 1 again. */
    config.seed = (host->store.head.disk_id + host->store.head.starts) << 8 | id;
    config.members_max = HOST_MEMBERS_MAX;
    config.runs_max = LOG_ENTRIES_MAX + 1;
    config.inflight_max = 4;
    config.entry_bytes_max = COMMAND_BYTES_MAX;
    config.reads_max = REQUESTS_MAX;
    config.snapshot_chunk_bytes = CHUNK_BYTES_MAX;
    config.compact_tail = LOG_ENTRIES_MAX / 16;
    config.compact_slow_max = LOG_ENTRIES_MAX / 4;
    if (!host_require(host, dgraft_config_check(&config, NULL) == DGRAFT_OK, "the node id or a limit is invalid") ||
        !host_require(host, dgraft_core_size(&config) <= sizeof host->core_memory, "core_memory is too small") ||
        !host_require(host, dgraft_actions_size(&config) <= sizeof host->actions_memory,
                      "actions_memory is too small")) {
        return false;
    }
    host->core = dgraft_core_init(host->core_memory, &config);
    host->actions = dgraft_actions_init(host->actions_memory, &config);
    return true;
}

/* Tells the core what the store holds. Only the snapshot is known to be committed. */
static void step_start(struct host *host)
{
    const struct store *store = &host->store;
    struct dgraft_term_run runs[LOG_ENTRIES_MAX];
    struct dgraft_event_start start = {.term = store->head.term,
                                       .vote = store->head.vote,
                                       .store = store->head.disk_id,
                                       .joined = store->head.joined,
                                       .snapshot = store->head.snapshot,
                                       .membership = store->head.membership,
                                       .commit = store->head.snapshot.position.index,
                                       .applied = store->head.snapshot.position.index,
                                       .compacted = store->compacted,
                                       .last = store->compacted,
                                       .runs = runs};
    for (dgraft_index index = store->compacted.index + 1; index <= store->last; index++) {
        const struct log_entry *entry = store_entry(store, index);
        if (start.run_count == 0 || entry->head.term != start.last.term) {
            runs[start.run_count++] = (struct dgraft_term_run){.first = index, .term = entry->head.term};
        }
        if (entry->head.kind == DGRAFT_ENTRY_MEMBERSHIP && index > start.membership.index) {
            start.before = start.membership;
            start.membership = entry->payload.membership;
        }
        start.last = (struct dgraft_position){index, entry->head.term};
    }
    start.floor = start.last;
    host_step(host, (struct dgraft_event){.kind = DGRAFT_EVENT_START, .u.start = start}, NULL);
}

void host_start(struct host *host, dgraft_node_id id, const struct host_program *program, const struct medium *medium)
{
    memset(host, 0, sizeof *host);
    host->program = *program;
    if (!host_require(host, store_open(&host->store, medium),
                      "the medium has failed, is damaged, or is not formatted") ||
        !make_core(host, id)) {
        return;
    }
    if (host->store.head.snapshot.size > 0) {
        snapshots_load(host);
    }
    /* Without room for a snapshot, each restart would add an election's entry to the log, until that is full. */
    host_require(host, host->failure == NULL && store_write_draft(&host->store, 0, host->state_bytes, STATE_BYTES_MAX),
                 "cannot write a snapshot: the medium has failed");
    step_start(host);
}

/* The core wants the heads of the entries, and the payloads of those that are memberships. */
static void step_append(struct host *host, const struct packet *packet)
{
    struct dgraft_entry heads[PACKET_ENTRIES_MAX];
    struct dgraft_membership memberships[PACKET_ENTRIES_MAX];
    struct dgraft_event event = {.kind = DGRAFT_EVENT_RECEIVE, .u.receive = packet->message};
    struct dgraft_append *append = &event.u.receive.u.append;
    const dgraft_index room_until = host->store.compacted.index + LOG_ENTRIES_MAX - PACKET_ENTRIES_MAX;
    if (append->prev.index >= room_until) {
        append->count = 0; /* as if the entries were lost; the commit index leads to a snapshot, and so to room */
    }
    append->entries = heads;
    append->memberships = memberships;
    append->membership_count = 0;
    for (uint32_t i = 0; i < append->count; i++) {
        heads[i] = packet->entries[i].head;
        if (heads[i].kind == DGRAFT_ENTRY_MEMBERSHIP) {
            memberships[append->membership_count++] = packet->entries[i].payload.membership;
        }
    }
    host_step(host, event, packet);
}

void host_receive(struct host *host, const uint8_t *bytes, size_t size)
{
    struct packet packet;
    if (!codec_decode(bytes, size, &packet)) {
        return;
    }
    if (packet.message.type == DGRAFT_MESSAGE_APPEND) {
        step_append(host, &packet);
        return;
    }
    host_step(host, (struct dgraft_event){.kind = DGRAFT_EVENT_RECEIVE, .u.receive = packet.message}, &packet);
    if (packet.message.type == DGRAFT_MESSAGE_SNAPSHOT_CHUNK) {
        snapshots_adopt_if_complete(host, &packet.membership);
    } else if (packet.message.type == DGRAFT_MESSAGE_SNAPSHOT_ACK) {
        snapshots_note_ack(host);
    }
}

dgraft_time_ns host_poll(struct host *host)
{
    const dgraft_time_ns now_ns = host->program.now_ns(host->program.context);
    if (host->failure == NULL && now_ns >= host->actions->wake_at_ns) {
        host_step(host, (struct dgraft_event){.kind = DGRAFT_EVENT_WAKE}, NULL);
    }
    while (host->failure == NULL && host->unsynced_seq != 0) { /* DURABLE may lead to the next write */
        const struct dgraft_event durable = {.kind = DGRAFT_EVENT_DURABLE, .u.durable.seq = host->unsynced_seq};
        host->unsynced_seq = 0;
        host_require(host, store_sync(&host->store), "cannot sync: the medium has failed");
        host_step(host, durable, NULL);
    }
    snapshots_make_if_due(host);
    if (host->failure != NULL || host->unsynced_seq != 0) {
        return now_ns;
    }
    const dgraft_time_ns deadline_ns = requests_expire(host, now_ns);
    return deadline_ns < host->actions->wake_at_ns ? deadline_ns : host->actions->wake_at_ns;
}

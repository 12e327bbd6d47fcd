/* Brings cores into their canonical form (explore_canon.h). */
#include "explore_canon.h"
#include "core/state.h"

#include <assert.h>
#include <string.h>

#define ELECTION_NS    UINT64_C(6400)
#define HEARTBEAT_NS   UINT64_C(640)
#define NOTIFY_NS      (HEARTBEAT_NS / 32)
#define FETCH_NS       (HEARTBEAT_NS / 2)
#define RESEND_NS      (ELECTION_NS / 4)
#define DRAWN_NS       (ELECTION_NS + ELECTION_NS / 2)
#define TOKENS_A_START 16u
/* The heartbeat timer has just started: entries sent since then are newer, earlier ones are not. */
#define HEARTBEAT_LEFT_NS (HEARTBEAT_NS - 1)

void explore_canon_config(struct dgraft_config *config, dgraft_node_id self, uint32_t nodes)
{
    dgraft_config_defaults(config, self);
    config->members_max = nodes;
    config->seed = 1;
    config->election_timeout_ns = ELECTION_NS;
    config->heartbeat_interval_ns = HEARTBEAT_NS;
    config->runs_max = 16;
    config->inflight_max = 8;
    config->reads_max = EXPLORE_READS_MAX;
}

dgraft_time_ns explore_canon_clock_ns(enum explore_clock clock)
{
    switch (clock) {
    case EXPLORE_CLOCK_ELECTION:
        return EXPLORE_NOW_NS + DRAWN_NS;
    case EXPLORE_CLOCK_RESEND:
        return EXPLORE_NOW_NS + RESEND_NS;
    case EXPLORE_CLOCK_HEARTBEAT:
        return EXPLORE_NOW_NS + HEARTBEAT_LEFT_NS;
    case EXPLORE_CLOCK_NOTIFY:
        return EXPLORE_NOW_NS + NOTIFY_NS;
    case EXPLORE_CLOCK_QUORUM:
    case EXPLORE_CLOCK_TRANSFER:
        return EXPLORE_NOW_NS + ELECTION_NS;
    case EXPLORE_CLOCK_HANDOVER:
    case EXPLORE_CLOCK_READ:
        return EXPLORE_NOW_NS + HEARTBEAT_NS;
    case EXPLORE_CLOCK_FETCH:
        return EXPLORE_NOW_NS + FETCH_NS;
    }
    return EXPLORE_NOW_NS;
}

dgraft_time_ns explore_canon_quiet_ns(void)
{
    return EXPLORE_NOW_NS + ELECTION_NS;
}

/* Returns the canonical time of an event: just now, or too long ago. */
static dgraft_time_ns happened(const struct dgraft_core *core, dgraft_time_ns at, dgraft_time_ns bound_ns)
{
    return EXPLORE_NOW_NS - (core->now_ns - at < bound_ns ? 0 : bound_ns);
}

static void clock_set(dgraft_time_ns *due_ns, enum explore_clock clock)
{
    if (*due_ns != DGRAFT_CORE_NEVER) {
        *due_ns = explore_canon_clock_ns(clock);
    }
}

static void times(struct dgraft_core *core)
{
    const bool follows = core->leader != 0 && core->role != DGRAFT_ROLE_LEADER;
    core->leader_heard_ns = follows ? happened(core, core->leader_heard_ns, ELECTION_NS) : 0;
    core->random = core->config.seed;
    core->election_drawn_ns = DRAWN_NS;
    clock_set(&core->election_deadline_ns, EXPLORE_CLOCK_ELECTION);
    clock_set(&core->resend_at_ns, EXPLORE_CLOCK_RESEND);
    clock_set(&core->heartbeat_due_ns, EXPLORE_CLOCK_HEARTBEAT);
    clock_set(&core->notify_due_ns, EXPLORE_CLOCK_NOTIFY);
    clock_set(&core->quorum_check_ns, EXPLORE_CLOCK_QUORUM);

    /* These, and a peer's `trip_ns`, only choose the time of a message, or leave out one that may be lost anyway. */
    core->notify_wait_ns = core->committed_ns = core->steady_until_ns = core->forwarded_until_ns = 0;
    core->thrift = (struct thrift){.overdue_ns = DGRAFT_CORE_NEVER};
    core->quiet = (struct quiet){0};
    core->read_timer = (struct probe_timer){0};
    core->read_asked_ns = 0;
    core->deferred = 0; /* only LEADER_PORT reads these two, and it leads to no state that a timeout does not */
    core->deferred_last = (struct dgraft_position){0};
    core->started_ns = 0; /* the next two fields are for leases, which are off */
    memset(core->round_sent_ns, 0, sizeof core->round_sent_ns);
    for (uint32_t i = 0; i < core->writes_count; i++) {
        core->writes[i].begun_ns = EXPLORE_NOW_NS; /* and this one for slow disks, which are not detected */
    }
}

/* Handles a transfer and a request for reads that are under way. */
static void waits(struct dgraft_core *core)
{
    const struct transfer transfer = core->transfer;
    memset(&core->transfer, 0, sizeof core->transfer);
    if (transfer.target != 0) {
        core->transfer.id = transfer.id;
        core->transfer.target = transfer.target;
        core->transfer.asked = transfer.asked;
        core->transfer.term = transfer.term;
        core->transfer.round = transfer.round;
        core->transfer.membership = transfer.membership;
        core->transfer.deadline_ns = explore_canon_clock_ns(EXPLORE_CLOCK_TRANSFER);
        core->transfer.repeat_ns =
            transfer.repeat_ns > core->now_ns ? explore_canon_clock_ns(EXPLORE_CLOCK_HANDOVER) : EXPLORE_NOW_NS;
    }

    core->told_to_lead = 0; /* a transfer to any voter chooses again each time that it tells one */
    if (!core->read_asked) {
        core->read_term = 0;
        core->read_leader = 0;
    }
    core->read_repeat_ns = core->read_asked ? explore_canon_clock_ns(EXPLORE_CLOCK_READ) : 0;
}

/* Moves the items of a ring, `size` bytes each, to its beginning, and clears the rest. */
static void ring(void *items, size_t size, uint32_t capacity, uint32_t *head, uint32_t count)
{
    uint8_t copy[DGRAFT_CORE_MARKS * sizeof(struct byte_mark) + DGRAFT_CORE_WRITES * sizeof(struct pending_write)];
    uint8_t *bytes = items;
    assert(capacity * size <= sizeof copy);
    if (*head != 0) {
        memcpy(copy, bytes, capacity * size);
        for (uint32_t i = 0; i < count; i++) {
            memcpy(bytes + i * size, copy + ((*head + i) % capacity) * size, size);
        }
        *head = 0;
    }
    memset(bytes + count * size, 0, (capacity - count) * size);
}

static void rings(struct dgraft_core *core)
{
    const struct dgraft_config *config = &core->config;
    ring(core->writes, sizeof *core->writes, DGRAFT_CORE_WRITES, &core->writes_head, core->writes_count);
    ring(core->marks, sizeof *core->marks, DGRAFT_CORE_MARKS, &core->marks_head, core->marks_count);
    ring(dgraft_core_runs(core), sizeof(struct dgraft_term_run), dgraft_config_runs(config), &core->runs_head,
         core->runs_count);
    ring(dgraft_core_reads(core), sizeof(struct waiting_read), config->reads_max, &core->reads_head, core->reads_count);
    for (uint32_t i = 0; i < core->peer_count; i++) {
        struct peer *peer = &core->peers[i];
        ring(dgraft_core_ring(core, peer), sizeof(struct sent_append), config->inflight_max, &peer->inflight_head,
             peer->inflight_count);
    }
}

/* Handles a leader's work on the members. A leader tells removed nodes of it as long as it leads. */
static void members(struct dgraft_core *core)
{
    const bool leads = core->role == DGRAFT_ROLE_LEADER;
    core->members_due = leads && core->members_due;
    if (!core->change_pending) {
        core->change_index = 0;
        core->change_id = 0;
    }
    if (core->departing == 0) {
        core->departing_index = 0;
        core->departing_round = 0;
    }

    core->departing_until_ns = core->departing == 0 ? 0 : DGRAFT_CORE_NEVER;
    for (uint32_t i = core->peer_count; i < core->config.members_max && core->peers[i].id != 0; i++) {
        memset(dgraft_core_ring(core, &core->peers[i]), 0, core->config.inflight_max * sizeof(struct sent_append));
        memset(&core->peers[i], 0, sizeof core->peers[i]);
    }
}

/* Handles damage. What other nodes answered is only for people; a proof is valid in its leader's term. */
static void repair(struct dgraft_core *core)
{
    const bool asks = core->damage_count > 0;
    const uint64_t reopen_seq = core->reopen_seq > core->durable_seq ? core->reopen_seq - core->durable_seq : 1;
    for (uint32_t i = 0; i < DGRAFT_DAMAGE_MAX; i++) {
        const struct dgraft_damage damage = core->damage[i].damage;
        memset(&core->damage[i], 0, sizeof core->damage[i]);
        if (i < core->damage_count) {
            core->damage[i].damage = damage;
        }
    }

    if (!asks) {
        core->fetch_nth = 0;
        core->fetch_slot = 0;
    }

    core->fetch_at_ns = asks && !core->repair_writing ? explore_canon_clock_ns(EXPLORE_CLOCK_FETCH) : 0;
    core->leader_asked_ns = asks ? happened(core, core->leader_asked_ns, core->config.election_timeout_ns) : 0;
    if (!core->repairing) {
        core->intact = 0;
        core->candidate = 0;
    }

    core->repair_seq = core->repair_writing ? core->repair_seq - core->durable_seq : 0;
    core->reopen_seq = core->reopen_due && !core->reopen_asked ? reopen_seq : 0; /* a MEND must finish first */
    if (!core->repair_writing || core->reopen_due) {
        memset(&core->repair_first, 0, sizeof core->repair_first);
        core->repair_last = 0;
    }
    if (!asks || core->conflict_term != core->term) {
        memset(&core->conflict, 0, sizeof core->conflict);
        core->conflict_term = 0;
    }
}

static void counters(struct dgraft_core *core)
{
    for (uint32_t i = 0; i < core->writes_count; i++) {
        core->writes[i].seq -= core->durable_seq;
    }

    core->write_seq -= core->durable_seq;
    core->durable_seq = 0;
    for (uint32_t i = 0; i < core->marks_count; i++) {
        core->marks[i].bytes -= core->bytes_committed;
    }

    core->bytes_proposed -= core->bytes_committed;
    core->bytes_committed = 0;
    core->elections = 0;
    core->ignored = 0;
}

/* Copies a peer field by field into cleared memory, so that padding is not compared. */
static void peer_set(struct dgraft_core *core, struct peer *peer)
{
    struct peer from = *peer;
    memset(peer, 0, sizeof *peer);
    peer->id = from.id;
    peer->next = 1;
    peer->disk_id = from.disk_id;
    if (core->role != DGRAFT_ROLE_LEADER) {
        memset(dgraft_core_ring(core, peer), 0, core->config.inflight_max * sizeof(struct sent_append));
        return;
    }

    peer->probing = from.probing;
    peer->probe_due = from.probe_due;
    peer->send_pending = from.send_pending;
    peer->blocked = from.blocked;
    peer->lookup_pending = from.lookup_pending;
    peer->answered_at_ns = EXPLORE_NOW_NS;
    peer->progress_at_ns = happened(core, from.progress_at_ns, HEARTBEAT_NS / 2);
    if (peer->progress_at_ns != EXPLORE_NOW_NS) {
        peer->progress_at_ns = EXPLORE_NOW_NS - HEARTBEAT_NS;
    }

    peer->match = from.match;
    peer->next = from.next;
    peer->commit_told = from.commit_told;
    peer->awaited = from.awaited > core->commit ? from.awaited : 0; /* otherwise it only hastens a commit notice */
    peer->pending_prev = from.send_pending ? from.pending_prev : 0;
    peer->pending_last = from.send_pending ? from.pending_last : 0;
    peer->looked_up = from.looked_up;
    peer->acked_round = from.acked_round;
    peer->recover_round = from.recover_round; /* not recover_next: here every refusal counts */
    peer->added = from.added;
    peer->caught_up = from.caught_up;
    peer->first_round = from.first_round;
    peer->catch_up_target = from.catch_up_target;
    peer->catch_up_began_ns = EXPLORE_NOW_NS;
    peer->read_token = from.read_token;
    peer->read_index = from.read_token != 0 ? from.read_index : 0;
    peer->read_round = from.read_token != 0 ? from.read_round : 0;
    peer->lag = from.lag;
    peer->inflight_head = from.inflight_head;
    peer->inflight_count = from.inflight_count;
    peer->inflight_bytes = from.inflight_bytes;
}

static void refusal_set(struct dgraft_core *core)
{
    const struct dgraft_append_refuse refusal = core->refusal;
    memset(&core->refusal, 0, sizeof core->refusal);
    if (core->refuse_due) {
        core->refusal.prev = refusal.prev;
        core->refusal.hint = refusal.hint;
        core->refusal.round = refusal.round;
        core->refusal.reason = refusal.reason;
    }
}

void explore_canon(struct dgraft_core *core)
{
    assert(core->started);
    rings(core);
    repair(core);
    counters(core);
    for (uint32_t i = 0; i < core->peer_count; i++) {
        peer_set(core, &core->peers[i]);
    }

    members(core);
    refusal_set(core);
    waits(core);
    times(core);
    core->now_ns = EXPLORE_NOW_NS;
    core->announced = core->announced > core->commit ? core->announced : 0;
    core->leader_stored = core->leader_stored > core->commit ? core->leader_stored : 0;
    if (core->role == DGRAFT_ROLE_LEADER) {
        core->granted = 0;
        core->votes = 0;
    } else {
        core->term_start = 0;
        core->round = 0;
        core->lease_void = false;
    }
}

void explore_canon_tokens(struct dgraft_core *core, uint32_t starts)
{
    core->read_token = (uint64_t)starts * TOKENS_A_START;
}

bool explore_canon_silence(struct dgraft_core *core, dgraft_node_id id)
{
    if (core->role == DGRAFT_ROLE_LEADER && core->slot_of[id] != 0) {
        core->peers[core->slot_of[id] - 1].answered_at_ns = EXPLORE_NOW_NS - ELECTION_NS;
    }
    return core->role == DGRAFT_ROLE_LEADER;
}

void explore_canon_asks_first(struct dgraft_core *core, dgraft_node_id id)
{
    core->fetch_slot = id == 0 ? 0 : id - 1 - (id > core->config.self);
}

void explore_canon_view(const struct explore_host *host, const struct dgraft_core *core, struct explore_view *view)
{
    *view = (struct explore_view){.role = (uint8_t)core->role,
                                  .term = (uint8_t)core->term,
                                  .leader = (uint8_t)core->leader,
                                  .commit = (uint8_t)core->commit,
                                  .write_count = host->write_count,
                                  .reopen = host->reopen,
                                  .log = host->log,
                                  .disk = host->disk};
    const bool leads = core->role == DGRAFT_ROLE_LEADER;
    view->hears_leader = core->leader != 0 && !leads && core->leader_heard_ns == EXPLORE_NOW_NS;
    view->clocks = (uint16_t)((core->election_deadline_ns != DGRAFT_CORE_NEVER) << EXPLORE_CLOCK_ELECTION |
                              (core->resend_at_ns != DGRAFT_CORE_NEVER) << EXPLORE_CLOCK_RESEND |
                              (core->heartbeat_due_ns != DGRAFT_CORE_NEVER) << EXPLORE_CLOCK_HEARTBEAT |
                              (core->notify_due_ns != DGRAFT_CORE_NEVER) << EXPLORE_CLOCK_NOTIFY |
                              (core->quorum_check_ns != DGRAFT_CORE_NEVER) << EXPLORE_CLOCK_QUORUM |
                              (core->transfer.target != 0) << EXPLORE_CLOCK_TRANSFER |
                              (leads && core->transfer.repeat_ns > EXPLORE_NOW_NS) << EXPLORE_CLOCK_HANDOVER |
                              (!leads && core->read_asked) << EXPLORE_CLOCK_READ |
                              (core->fetch_at_ns != 0) << EXPLORE_CLOCK_FETCH);
    for (uint32_t i = 0; i < host->write_count; i++) {
        view->write_parts |= (uint8_t)((host->writes[i].state & host->writes[i].appends) << i);
    }

    for (uint32_t i = 0; leads && i < core->peer_count; i++) {
        view->match[core->peers[i].id] = (uint8_t)core->peers[i].match;
        view->store[core->peers[i].id] = (uint8_t)core->peers[i].disk_id;
    }
}

static dgraft_node_set rename_set(dgraft_node_set set, const uint8_t *names)
{
    dgraft_node_set renamed = 0;
    for (; set != 0; set &= set - 1) {
        renamed |= dgraft_node_set_of(names[dgraft_node_set_first(set)]);
    }
    return renamed;
}

static void rename_members(struct dgraft_membership *members, const uint8_t *names)
{
    const struct dgraft_membership from = *members;
    members->voters = rename_set(members->voters, names);
    members->outgoing = rename_set(members->outgoing, names);
    members->learners = rename_set(members->learners, names);
    members->promote = rename_set(members->promote, names);
    for (dgraft_node_set left = dgraft_membership_all(&from); left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        members->stores[dgraft_membership_slot(members, names[id])] = dgraft_membership_store(&from, id);
    }
}

/* Peers and their rings are in the order of ids. */
static void rename_peers(struct dgraft_core *core, const uint8_t *names)
{
    struct peer peers[EXPLORE_NODES_MAX];
    struct sent_append sent[EXPLORE_NODES_MAX][16];
    uint32_t slot = 0;
    assert(core->peer_count <= EXPLORE_NODES_MAX && core->config.inflight_max <= 16);

    for (uint32_t i = 0; i < core->peer_count; i++) {
        peers[i] = core->peers[i];
        peers[i].id = names[peers[i].id];
        memcpy(sent[i], dgraft_core_ring(core, &core->peers[i]), core->config.inflight_max * sizeof sent[i][0]);
    }

    memset(core->slot_of, 0, sizeof core->slot_of);
    for (dgraft_node_id id = 1; id <= EXPLORE_NODES_MAX; id++) {
        for (uint32_t i = 0; i < core->peer_count; i++) {
            if (peers[i].id == id) {
                memcpy(&core->peers[slot], &peers[i], sizeof peers[i]);
                memcpy(dgraft_core_ring(core, &core->peers[slot]), sent[i],
                       core->config.inflight_max * sizeof sent[i][0]);
                core->slot_of[id] = (uint8_t)++slot;
            }
        }
    }
}

void explore_canon_rename(struct dgraft_core *core, const uint8_t *names)
{
    core->config.self = names[core->config.self];
    core->vote = names[core->vote];
    core->written_vote = names[core->written_vote];
    core->durable_vote = names[core->durable_vote];
    for (uint32_t i = 0; i < core->writes_count; i++) {
        core->writes[i].vote = names[core->writes[i].vote];
    }

    rename_members(&core->membership, names);
    rename_members(&core->before, names);
    const bool member = core->fetch_slot > 0 && core->fetch_slot <= core->peer_count;
    const uint8_t asked = member ? names[core->peers[core->fetch_slot - 1].id] : 0;
    rename_peers(core, names);
    core->fetch_slot = asked != 0 ? core->slot_of[asked] : 0;
    core->leader = names[core->leader];
    core->granted = rename_set(core->granted, names);
    core->votes = rename_set(core->votes, names);
    core->departing = rename_set(core->departing, names); /* early_committers has all ids, or none */
    core->transfer.target = names[core->transfer.target];
    core->read_leader = names[core->read_leader];
}

/* The shortcuts of a calm leader (shortcuts.h): PROPOSE, SENT, DURABLE and APPEND_ACK. */
#include "shortcuts.h"

/* Commits and applies what the voters, which are all nodes, hold on their disks. */
static inline void commit_advance(struct step *step)
{
    struct dgraft_core *core = step->core;
    const dgraft_index before = core->commit;
    uint64_t values[DGRAFT_MEMBERS_MAX + 1];
    values[0] = core->durable;
    for (uint32_t i = 0; i < core->peer_count; i++) {
        values[i + 1] = core->peers[i].match;
    }
    const dgraft_index match = dgraft_core_majority_value(values, core->peer_count + 1);
    if (match > before) {
        core->commit = match;
        dgraft_core_bytes_release(core);
        dgraft_core_news(core);
    }
    apply_emit(step);
    notice_emit(step, DGRAFT_NOTICE_COMMIT, before, core->commit);
}

/* Returns what proposed entries count as uncommitted bytes; 0 unless all of them are within the limits. */
static uint64_t proposed_bytes(const struct dgraft_core *core, const struct dgraft_event_propose *propose)
{
    uint64_t bytes = 0;
    if (propose->entries == NULL || (propose->kind != DGRAFT_ENTRY_COMMAND && propose->kind != DGRAFT_ENTRY_SESSION)) {
        return 0;
    }
    for (uint32_t i = 0; i < propose->count; i++) {
        if (propose->entries[i].payload_bytes > core->config.entry_bytes_max) {
            return 0;
        }
        bytes += propose->entries[i].payload_bytes + DGRAFT_CORE_ENTRY_OVERHEAD;
    }
    return core->bytes_proposed - core->bytes_committed + bytes <= core->config.uncommitted_bytes_max ? bytes : 0;
}

/* Returns how many bytes every peer may be sent; 0: one of them has no room. */
static uint64_t common_window(const struct dgraft_core *core)
{
    uint64_t most = 0;
    for (uint32_t i = 0; i < core->peer_count; i++) {
        if (!dgraft_core_inflight_room(core, &core->peers[i])) {
            return 0;
        }
        most = dgraft_core_max(most, core->peers[i].inflight_bytes);
    }
    return core->config.inflight_bytes_max - most;
}

static dgraft_node_set all_peers(const struct dgraft_core *core)
{
    return core->membership.voters & ~dgraft_node_set_of(core->config.self);
}

enum dgraft_status dgraft_core_leader_propose(struct dgraft_core *core, const struct dgraft_event *event,
                                              struct dgraft_actions *actions)
{
    struct step step = {.core = core, .event = event, .out = actions};
    const struct dgraft_event_propose *propose = &event->u.propose;
    const uint64_t bytes = proposed_bytes(core, propose);
    const uint64_t window = common_window(core);
    if (bytes == 0 || window == 0 || core->peers[0].send_pending) {
        return dgraft_core_full_step(core, event, actions);
    }
    const struct dgraft_position prev = core->last;
    shortcut_begin(&step);
    dgraft_core_emit(&step, DGRAFT_ACTION_ACCEPTED)->u.accepted = (struct dgraft_action_accepted){
        .id = propose->id, .first = {.index = prev.index + 1, .term = core->term}, .count = propose->count};
    entries_write(&step, propose->count, core->term);
    dgraft_core_bytes_add(core, core->last.index, bytes);
    for (uint32_t i = 0; i < core->peer_count; i++) {
        struct peer *peer = &core->peers[i];
        peer->send_pending = true;
        peer->pending_prev = prev.index;
        peer->pending_last = core->last.index;
    }
    struct dgraft_action_send *send = append_emit(&step, all_peers(core), prev);
    send->last = core->last;
    send->max_bytes = window;
    return shortcut_end_with_timers(&step);
}

enum dgraft_status dgraft_core_leader_sent(struct dgraft_core *core, const struct dgraft_event *event,
                                           struct dgraft_actions *actions)
{
    struct step step = {.core = core, .event = event, .out = actions};
    const struct dgraft_event_sent *sent = &event->u.sent;
    if (!core->peers[0].send_pending || sent->term != core->term || sent->receivers != all_peers(core) ||
        sent->prev != core->peers[0].pending_prev || sent->last != core->last.index) {
        return dgraft_core_full_step(core, event, actions);
    }
    shortcut_begin(&step);
    for (uint32_t i = 0; i < core->peer_count; i++) {
        struct peer *peer = &core->peers[i];
        peer->send_pending = false;
        dgraft_core_inflight_push(core, peer, sent->last, sent->bytes);
        peer->next = sent->last + 1;
        peer->progress_at_ns = core->now_ns;
    }
    return shortcut_end(&step);
}

enum dgraft_status dgraft_core_leader_durable(struct dgraft_core *core, const struct dgraft_event *event,
                                              struct dgraft_actions *actions)
{
    struct step step = {.core = core, .event = event, .out = actions};
    if (!write_is_new(core, event->u.durable.seq)) {
        return dgraft_core_full_step(core, event, actions);
    }
    shortcut_begin(&step);
    dgraft_core_writes_done(core, event->u.durable.seq);
    commit_advance(&step);
    return shortcut_end_with_timers(&step);
}

enum dgraft_status dgraft_core_leader_receive(struct dgraft_core *core, const struct dgraft_event *event,
                                              struct dgraft_actions *actions)
{
    struct step step = {.core = core, .event = event, .out = actions};
    const struct dgraft_message *message = &event->u.receive;
    const struct dgraft_append_ack *ack = &message->u.append_ack;
    struct peer *peer = dgraft_core_peer(core, message->from);
    if (message->type != DGRAFT_MESSAGE_APPEND_ACK || peer == NULL || !sender_known(core, peer, message) ||
        ack->match <= peer->match || ack->match >= peer->next || ack->round > core->round ||
        ack->round < peer->first_round) {
        return dgraft_core_full_step(core, event, actions);
    }
    shortcut_begin(&step);
    peer_heard(core, peer);
    peer->answered_at_ns = core->now_ns;
    peer->acked_round = dgraft_core_max(peer->acked_round, ack->round);
    peer->lacks_ns = 0;
    peer->match = ack->match;
    peer->match_round = core->round;
    peer->progress_at_ns = core->now_ns;
    dgraft_core_inflight_free(core, peer, ack->match);
    if (ack->match >= core->commit && peer->commit_told < core->commit) {
        dgraft_core_news(core);
    }
    if (ack->match > core->commit) {
        commit_advance(&step);
    }
    return shortcut_end_with_timers(&step);
}

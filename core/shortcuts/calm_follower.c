/* The shortcuts of a calm follower (shortcuts.h): APPEND and DURABLE. */
#include "shortcuts.h"

/* Returns whether an append only adds commands of this term to the end of the log, and commits nothing after them. */
static bool append_continues(const struct dgraft_core *core, const struct dgraft_append *append)
{
    const dgraft_index last = append->prev.index + append->count;
    if (!dgraft_position_equal(append->prev, core->last) || last <= append->prev.index || last == UINT64_MAX ||
        append->commit > last || append->entries == NULL || append->membership_count != 0) {
        return false;
    }
    for (uint32_t i = 0; i < append->count; i++) {
        const struct dgraft_entry *entry = &append->entries[i];
        if (entry->index != append->prev.index + 1 + i || entry->term != core->term ||
            entry->kind == DGRAFT_ENTRY_MEMBERSHIP) {
            return false;
        }
    }
    return true;
}

static bool write_stalls(const struct dgraft_core *core, dgraft_time_ns now_ns)
{
    return core->writes_count > 0 && dgraft_core_writes_stall(core, dgraft_core_max(core->now_ns, now_ns));
}

enum dgraft_status dgraft_core_follower_receive(struct dgraft_core *core, const struct dgraft_event *event,
                                                struct dgraft_actions *actions)
{
    struct step step = {.core = core, .event = event, .out = actions};
    const struct dgraft_message *message = &event->u.receive;
    const struct dgraft_append *append = &message->u.append;
    struct peer *leader = &core->peers[core->slot_of[core->leader] - 1];
    if (message->type != DGRAFT_MESSAGE_APPEND || message->from != core->leader ||
        !sender_known(core, leader, message) || !append_continues(core, append) || write_stalls(core, event->now_ns)) {
        return dgraft_core_full_step(core, event, actions);
    }
    const dgraft_index commit_before = core->commit;
    shortcut_begin(&step);
    peer_heard(core, leader);
    core->leader_heard_ns = core->now_ns;
    core->leader_round = dgraft_core_max(core->leader_round, append->round);
    core->election_deadline_ns = dgraft_core_after(core, core->election_drawn_ns);
    entries_write(&step, append->count, 0);
    core->verified = core->last.index;
    core->commit = dgraft_core_max(commit_before, append->commit);
    apply_emit(&step);
    notice_emit(&step, DGRAFT_NOTICE_COMMIT, commit_before, core->commit);
    return shortcut_end_with_timers(&step);
}

enum dgraft_status dgraft_core_follower_durable(struct dgraft_core *core, const struct dgraft_event *event,
                                                struct dgraft_actions *actions)
{
    struct step step = {.core = core, .event = event, .out = actions};
    if (!write_is_new(core, event->u.durable.seq)) {
        return dgraft_core_full_step(core, event, actions);
    }
    shortcut_begin(&step);
    dgraft_core_writes_done(core, event->u.durable.seq);
    ack_emit(&step);
    apply_emit(&step);
    return shortcut_end(&step);
}

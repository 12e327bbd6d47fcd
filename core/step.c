/* dgraft_step: chooses between a shortcut (shortcuts.h) and the full step (full_step.c). */
#include "shortcuts.h"

static enum dgraft_status applied(struct dgraft_core *core, const struct dgraft_event *event,
                                  struct dgraft_actions *actions)
{
    struct step step = {.core = core, .event = event, .out = actions};
    if (event->u.applied.index > core->apply_sent) {
        return dgraft_core_full_step(core, event, actions);
    }
    shortcut_begin(&step);
    core->applied = dgraft_core_max(core->applied, event->u.applied.index);
    return shortcut_end(&step);
}

enum dgraft_status dgraft_step(struct dgraft_core *core, const struct dgraft_event *event,
                               struct dgraft_actions *actions)
{
    const enum dgraft_event_kind kind = event->kind;
    const bool leads = core->role == DGRAFT_ROLE_LEADER;
    if (dgraft_core_max(core->now_ns, event->now_ns) >= core->calm_until_ns) {
        return dgraft_core_full_step(core, event, actions);
    }
    if (kind == DGRAFT_EVENT_APPLIED) {
        return applied(core, event, actions);
    }
    if (kind == DGRAFT_EVENT_RECEIVE) {
        return leads ? dgraft_core_leader_receive(core, event, actions)
                     : dgraft_core_follower_receive(core, event, actions);
    }
    if (kind == DGRAFT_EVENT_DURABLE) {
        return leads ? dgraft_core_leader_durable(core, event, actions)
                     : dgraft_core_follower_durable(core, event, actions);
    }
    if (kind == DGRAFT_EVENT_PROPOSE && leads) {
        return dgraft_core_leader_propose(core, event, actions);
    }
    if (kind == DGRAFT_EVENT_SENT && leads) {
        return dgraft_core_leader_sent(core, event, actions);
    }
    return dgraft_core_full_step(core, event, actions);
}

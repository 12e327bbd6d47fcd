/* Shortcuts for the events that make up nearly all steps under load.
 *
 * While the core is calm (calm.c) and no timer expires, most questions of the full step (full_step.c) have a known answer.
 * A shortcut checks that its event is an ordinary one, and leaves any other to the full step before it changes
 * anything. It adds no behaviour: the core's bytes and the actions are those of the full step. Programs that link
 * dgraft_both_ways compare the two after every shortcut (tests/unit/core/both_ways.c). */
#ifndef DGRAFT_CORE_SHORTCUTS_H
#define DGRAFT_CORE_SHORTCUTS_H

#include "emit.h"

/* calm_leader.c, calm_follower.c: each is called only for a calm core of that role, before its next timer. */
enum dgraft_status dgraft_core_leader_propose(struct dgraft_core *core, const struct dgraft_event *event,
                                              struct dgraft_actions *actions);
enum dgraft_status dgraft_core_leader_sent(struct dgraft_core *core, const struct dgraft_event *event,
                                           struct dgraft_actions *actions);
enum dgraft_status dgraft_core_leader_durable(struct dgraft_core *core, const struct dgraft_event *event,
                                              struct dgraft_actions *actions);
enum dgraft_status dgraft_core_leader_receive(struct dgraft_core *core, const struct dgraft_event *event,
                                              struct dgraft_actions *actions);
enum dgraft_status dgraft_core_follower_receive(struct dgraft_core *core, const struct dgraft_event *event,
                                                struct dgraft_actions *actions);
enum dgraft_status dgraft_core_follower_durable(struct dgraft_core *core, const struct dgraft_event *event,
                                                struct dgraft_actions *actions);

/* Begins to change the core. After this call the event can no longer be passed to the full step. */
static inline void shortcut_begin(struct step *step)
{
    step->core->now_ns = dgraft_core_max(step->core->now_ns, step->event->now_ns);
    step->out->count = 0;
}

/* Ends a step that has left all timers as they were. */
static inline enum dgraft_status shortcut_end(struct step *step)
{
    step->out->wake_at_ns = step->core->calm_until_ns;
    return DGRAFT_OK;
}

static inline enum dgraft_status shortcut_end_with_timers(struct step *step)
{
    step->core->calm_until_ns = dgraft_core_wake_at(step->core);
    return shortcut_end(step);
}

static inline void entries_write(struct step *step, uint32_t count, dgraft_term entry_term)
{
    step->write_entries = true;
    step->keep = step->core->last.index;
    step->count = count;
    step->entry_term = entry_term;
    step->core->last.index += count;
    write_emit(step);
}

static inline bool write_is_new(const struct dgraft_core *core, uint64_t seq)
{
    return seq > core->durable_seq && seq <= core->write_seq;
}

/* Returns whether a message is of this term, from a store that the peer is known to have. */
static inline bool sender_known(const struct dgraft_core *core, const struct peer *peer,
                                const struct dgraft_message *message)
{
    const bool unrecorded = peer->store == 0 && message->generation == 0 && core->role != DGRAFT_ROLE_LEADER;
    return message->term == core->term && peer->foreign == 0 && (message->store == peer->store || unrecorded);
}

static inline void peer_heard(const struct dgraft_core *core, struct peer *peer)
{
    peer->heard_at_ns = core->now_ns;
    peer->forgot = false;
}

#endif

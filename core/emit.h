/* The actions that both the full step and the shortcuts emit, each with the rule that makes it safe. */
#ifndef DGRAFT_CORE_EMIT_H
#define DGRAFT_CORE_EMIT_H

#include "parts.h"

/* A message may be sent only while term and vote are durable, so that a crash cannot make it untrue (rule C4). */
static inline struct dgraft_action_send *send_emit(struct step *step, dgraft_node_set receivers,
                                                   enum dgraft_message_type type)
{
    const struct dgraft_core *core = step->core;
    DGRAFT_CORE_ASSERT(dgraft_core_state_durable(core) && !core->poisoned);
    DGRAFT_CORE_ASSERT(receivers != 0 && !dgraft_node_set_has(receivers, core->config.self));
    struct dgraft_action_send *send = &dgraft_core_emit(step, DGRAFT_ACTION_SEND)->u.send;
    send->last = (struct dgraft_position){.index = 0, .term = 0};
    send->max_bytes = 0;
    send->message.reserved = 0;
    send->receivers = receivers;
    send->message.type = type;
    send->message.from = core->config.self;
    send->message.term = core->durable_term;
    send->message.store = core->store;
    send->message.generation = core->generation;
    return send;
}

static inline void write_emit(struct step *step)
{
    struct dgraft_core *core = step->core;
    const bool state = core->term != core->written_term || core->vote != core->written_vote;
    if ((!state && !step->write_entries) || core->poisoned) {
        return; /* a poisoned node neither saves nor sends its state */
    }
    const uint64_t seq = ++core->write_seq;
    const dgraft_index keep = step->write_entries ? step->keep : core->last.index;
    dgraft_core_emit(step, DGRAFT_ACTION_WRITE)->u.write = (struct dgraft_action_write){
        .seq = seq,
        .state = state,
        .term = core->term,
        .vote = core->vote,
        .keep = keep,
        .first = keep + 1,
        .count = step->count,
        .skip = step->skip,
        .entry_term = step->entry_term,
        .made = step->made,
    };
    core->written_term = core->term;
    core->written_vote = core->vote;
    dgraft_core_writes_push(core, seq);
}

/* Acknowledges the entries that are durable and equal to the leader's. The newest acknowledgement covers all earlier
 * ones. */
static inline void ack_emit(struct step *step)
{
    struct dgraft_core *core = step->core;
    const dgraft_index match = dgraft_core_min(core->durable, core->verified);
    if (core->ack_due || match > core->acked) {
        core->ack_due = false;
        core->acked = dgraft_core_max(core->acked, match);
        struct dgraft_action_send *send = send_emit(step, dgraft_node_set_of(core->leader), DGRAFT_MESSAGE_APPEND_ACK);
        send->message.u.append_ack = (struct dgraft_append_ack){.match = match, .round = core->leader_round};
    }
}

static inline struct dgraft_action_send *append_emit(struct step *step, dgraft_node_set receivers,
                                                     struct dgraft_position prev)
{
    struct dgraft_action_send *send = send_emit(step, receivers, DGRAFT_MESSAGE_APPEND);
    send->last = prev;
    send->message.u.append =
        (struct dgraft_append){.prev = prev, .commit = step->core->commit, .round = step->core->round};
    return send;
}

/* Hands committed entries to the state machine, but only those that are durable here (rule C6). */
static inline void apply_emit(struct step *step)
{
    struct dgraft_core *core = step->core;
    const dgraft_index last = dgraft_core_min(core->commit, core->durable);
    if (last <= core->apply_sent) {
        return;
    }
    dgraft_core_emit(step, DGRAFT_ACTION_APPLY)->u.apply =
        (struct dgraft_action_apply){.first = core->apply_sent + 1, .last = last};
    core->apply_sent = last;
}

static inline void notice_emit(struct step *step, enum dgraft_notice_kind kind, uint64_t before, uint64_t after)
{
    if (before != after) {
        dgraft_core_emit(step, DGRAFT_ACTION_NOTICE)->u.notice =
            (struct dgraft_action_notice){.kind = kind, .before = before, .after = after};
    }
}

#endif

/* Makes an event, and the events that follow from it at once (explore_cascade.h). */
#include "explore_cascade.h"

#include "explore_history.h"
#include "explore_queue.h"

/* Pre-votes that reveal a newer term may lead to others. Each raises the term, so this ends. */
#define CASCADE_MAX 64u

static bool is_pre_vote(const struct explore_message *message)
{
    return message->type == DGRAFT_MESSAGE_PRE_VOTE_REQUEST || message->type == DGRAFT_MESSAGE_PRE_VOTE_GRANT ||
           message->type == DGRAFT_MESSAGE_PRE_VOTE_REFUSE;
}

/* A queue of events that follow at once. */
struct cascade {
    struct explore *explore;
    struct explore_state *state;
    bool quiet; /* the nodes that are asked for a pre-vote have heard no leader for long */
    uint32_t count;
    uint32_t done;
    uint32_t message_ids[CASCADE_MAX + 1];
};

/* Puts the messages and writes that an event caused in flight. Returns false if there are too many. */
static bool queue_effects(struct cascade *cascade, uint32_t node, uint32_t new_writes,
                          const struct explore_effects *effects)
{
    struct explore *explore = cascade->explore;
    struct explore_state *state = cascade->state;
    bool fits = true;

    for (uint32_t i = 0; explore->options.in_order && !explore->options.disks_prompt && i < new_writes; i++) {
        fits = explore_queue_push(state, explore_queue_write(node)) && fits;
    }

    for (uint32_t i = 0; i < effects->sent_count; i++) {
        struct explore_message message;
        explore_nodes_message(&explore->nodes, effects->sent[i], &message);
        if (!explore->options.pre_votes_apart && is_pre_vote(&message)) {
            fits = cascade->count < CASCADE_MAX && fits;
            cascade->message_ids[cascade->count] = effects->sent[i];
            cascade->count += fits;
        } else if (explore->options.in_order) {
            fits = explore_queue_push(state, explore_queue_message(effects->sent[i])) && fits;
        } else {
            fits = explore_state_send(state, effects->sent[i]) && fits;
        }
    }

    return fits || explore_nodes_fail(&explore->nodes, "out of the model's bounds: %u messages in flight",
                                      EXPLORE_MESSAGES_MAX);
}

static bool step_node(struct cascade *cascade, uint32_t node, struct explore_event event)
{
    struct explore *explore = cascade->explore;
    struct explore_state *state = cascade->state;
    struct explore_effects effects;
    const uint32_t former = state->nodes[node];
    const uint32_t next = explore_nodes_step(&explore->nodes, former, event, &effects);
    if (next == EXPLORE_NUMBER_NONE) {
        return false;
    }

    state->nodes[node] = next;
    const uint32_t writes = explore_view_of(explore, state, node)->write_count;
    uint32_t left = explore_nodes_view(&explore->nodes, former)->write_count;
    if (event.kind == EXPLORE_EVENT_CRASH || event.kind == EXPLORE_EVENT_FORMAT) {
        left = 0;
    }

    left -= event.kind == EXPLORE_EVENT_DURABLE ? event.argument : 0;
    if (!explore_history_follow(explore, state, node, former, &effects) ||
        !queue_effects(cascade, node, writes - left, &effects)) {
        return false;
    }
    if (explore->options.disks_prompt && writes > 0) {
        return step_node(cascade, node, (struct explore_event){EXPLORE_EVENT_DURABLE, writes});
    }
    return true;
}

static bool run_cascade(struct cascade *cascade, uint32_t node, struct explore_event event)
{
    struct explore *explore = cascade->explore;
    if (!step_node(cascade, node, event)) {
        return false;
    }

    while (cascade->done < cascade->count) {
        struct explore_message message;
        const uint32_t message_id = cascade->message_ids[cascade->done++];
        explore_nodes_message(&explore->nodes, message_id, &message);
        const uint32_t to = message.to - 1u;
        const bool quiet = cascade->quiet && explore_message_asks(&message) &&
                           explore_view_of(explore, cascade->state, to)->hears_leader != 0;
        if (!step_node(cascade, to, (struct explore_event){EXPLORE_EVENT_ARRIVAL, message_id << 1 | quiet})) {
            return false;
        }
    }
    return true;
}

bool explore_cascade(struct explore *explore, struct explore_state *state, uint32_t node, struct explore_event event)
{
    struct cascade cascade = {.explore = explore, .state = state};
    return run_cascade(&cascade, node, event);
}

bool explore_cascade_quiet(struct explore *explore, struct explore_state *state, uint32_t node,
                           struct explore_event event)
{
    struct cascade cascade = {.explore = explore, .state = state, .quiet = true};
    return run_cascade(&cascade, node, event);
}

/* An operator's moves: members are added and removed, and disks are replaced. */
#include "explore_cascade.h"
#include "explore_history.h"
#include "explore_members.h"
#include "explore_queue.h"
#include "explore_row.h"

#include <string.h>

/* Lists every valid change, if the membership in force is committed: otherwise the leader would refuse it. */
uint32_t explore_change_list(const struct explore *explore, const struct explore_state *state, uint32_t node,
                             uint32_t *arguments)
{
    const struct explore_view *view = explore_view_of(explore, state, node);
    const uint32_t newest = explore_members_newest(&view->log, view->log.last);
    uint32_t count = 0;
    if (view->role != DGRAFT_ROLE_LEADER || view->commit < newest) {
        return 0;
    }

    const struct explore_members now = explore_members_get(&explore->nodes, view->log.entries[newest - 1]);
    for (uint32_t id = 1; now.outgoing == 0 && id <= explore->options.nodes; id++) {
        for (enum explore_ask ask = EXPLORE_ASK_LEARNER; ask <= EXPLORE_ASK_REMOVE; ask++) {
            const uint32_t change = explore_change(ask, id, explore_view_of(explore, state, id - 1)->disk.store);
            struct explore_members target;
            if (explore_members_ask(&now, change, &target)) {
                arguments[count++] = change;
            }
        }
    }
    return count;
}

/* A refused change costs nothing. */
bool explore_change_make(struct explore *explore, struct explore_state *state, uint32_t node, uint32_t argument)
{
    const uint32_t before = state->nodes[node];
    const bool whole = explore_cascade(explore, state, node, (struct explore_event){EXPLORE_EVENT_CHANGE, argument});
    if (whole && state->nodes[node] == before) {
        state->spent[EXPLORE_BUDGET_CHANGES]--;
    }
    return whole;
}

void explore_change_print(const struct explore *explore, const struct explore_state *state,
                          const struct explore_move *move, const struct explore_print *print)
{
    static const char *const names[] = {[EXPLORE_ASK_LEARNER] = "add learner",
                                        [EXPLORE_ASK_VOTER] = "add voter",
                                        [EXPLORE_ASK_PROMOTE] = "promote node",
                                        [EXPLORE_ASK_DEMOTE] = "demote node",
                                        [EXPLORE_ASK_REMOVE] = "remove node"};
    (void)explore;
    (void)state;
    (void)fprintf(print->out, " %s %u", names[explore_change_ask(move->argument)],
                  print->names[explore_change_id(move->argument)]);
}

uint32_t explore_format_list(const struct explore *explore, const struct explore_state *state, uint32_t node,
                             uint32_t *arguments)
{
    uint32_t count = 0;
    if (explore_view_of(explore, state, node)->disk.log.last == 0) {
        return 0; /* it is like a new one */
    }
    arguments[count++] = EXPLORE_ORIGIN_JOINS;
    arguments[count++] = EXPLORE_ORIGIN_REPLACES;
    if (explore_history_may_found(explore, state, node)) {
        arguments[count++] = EXPLORE_ORIGIN_INITIAL;
    }
    return count;
}

bool explore_format_make(struct explore *explore, struct explore_state *state, uint32_t node, uint32_t argument)
{
    explore_queue_crash(state, node);
    explore_history_format(explore, state, node, argument);
    return explore_cascade(explore, state, node, (struct explore_event){EXPLORE_EVENT_FORMAT, argument});
}

void explore_format_print(const struct explore *explore, const struct explore_state *state,
                          const struct explore_move *move, const struct explore_print *print)
{
    static const char *const names[] = {[EXPLORE_ORIGIN_INITIAL] = "of an initial member",
                                        [EXPLORE_ORIGIN_JOINS] = "that is to join",
                                        [EXPLORE_ORIGIN_REPLACES] = "that replaces the old one"};
    (void)explore;
    (void)state;
    (void)fprintf(print->out, " %s", names[move->argument]);
}

/* The argument: 16 times the message, plus how many of its entries arrive. */
static uint32_t parts_of(const struct explore *explore, uint32_t number, uint32_t node, uint32_t *arguments)
{
    struct explore_message message;
    uint32_t count = 0;
    explore_nodes_message(&explore->nodes, number, &message);
    if (message.type == DGRAFT_MESSAGE_APPEND && message.to == node + 1) {
        for (uint32_t part = 1; part < message.count; part++) {
            arguments[count++] = number << 4 | part;
        }
    }
    return count;
}

uint32_t explore_part_list(const struct explore *explore, const struct explore_state *state, uint32_t node,
                           uint32_t *arguments)
{
    uint32_t count = 0;
    if (explore->options.in_order) {
        return state->queue_count == 0 || explore_queue_is_write(state->queue[0])
                   ? 0
                   : parts_of(explore, explore_queue_number(state->queue[0]), node, arguments);
    }
    for (uint32_t i = 0; i < state->message_count && count + EXPLORE_LOG_MAX <= EXPLORE_ARGUMENTS_MAX; i++) {
        count += parts_of(explore, state->messages[i], node, arguments + count);
    }
    return count;
}

bool explore_part_make(struct explore *explore, struct explore_state *state, uint32_t node, uint32_t argument)
{
    struct explore_message message;
    explore_nodes_message(&explore->nodes, argument >> 4, &message);
    if (explore->options.in_order) {
        (void)explore_queue_pop(state);
    } else {
        explore_state_take(state, argument >> 4);
    }
    message.count = argument & 15;
    memset(&message.entries[message.count], 0, (EXPLORE_LOG_MAX - message.count) * sizeof message.entries[0]);
    const uint32_t part = explore_pool_put(&explore->nodes.messages, &message, sizeof message);
    return explore_cascade(explore, state, node, (struct explore_event){EXPLORE_EVENT_ARRIVAL, part << 1});
}

void explore_part_print(const struct explore *explore, const struct explore_state *state,
                        const struct explore_move *move, const struct explore_print *print)
{
    struct explore_message message;
    (void)state;
    explore_nodes_message(&explore->nodes, move->argument >> 4, &message);
    (void)fprintf(print->out, " %u of the entries of ", move->argument & 15);
    explore_message_print(&message, print->names, print->out);
}

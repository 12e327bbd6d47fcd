/* The explorer: tries every execution of a small cluster of real cores, up to given bounds, shortest first.
 *
 * A state consists of one number for each node, one for the history (which the nodes cannot see and crashes do not
 * change), the messages in flight, and how much of each bound is used. From each state the explorer makes every move
 * that the bounds allow, and checks the rules of explore_history.h after each. States count as the same if they differ
 * only in what can never matter, or in which node has which id. */
#ifndef EXPLORE_H
#define EXPLORE_H

#include "explore_nodes.h"
#include "explore_visited.h"

#include <stdio.h>

/* The kinds of events that are limited. */
enum explore_budget {
    EXPLORE_BUDGET_COMMANDS = 0,
    EXPLORE_BUDGET_READS = 1,
    EXPLORE_BUDGET_TIMEOUTS = 2,   /* of elections, and of a leader's quorum */
    EXPLORE_BUDGET_TICKS = 3,      /* heartbeats and repeated vote requests */
    EXPLORE_BUDGET_LOSSES = 4,     /* messages removed; one that never arrives costs nothing */
    EXPLORE_BUDGET_DUPLICATES = 5, /* messages that arrive and stay in flight */
    EXPLORE_BUDGET_CRASHES = 6,    /* with a restart */
    EXPLORE_BUDGET_LATE = 7,       /* in order: messages and writes that others overtake, or that never arrive */
    EXPLORE_BUDGET_TRANSFERS = 8,  /* of leadership */
    EXPLORE_BUDGET_DAMAGES = 9,    /* damage to an entry on a disk, found at a restart or when the entry is read */
    EXPLORE_BUDGET_CHANGES = 10,   /* of the members */
    EXPLORE_BUDGET_FORMATS = 11,   /* nodes that get another disk */
    EXPLORE_BUDGET_PARTS = 12,     /* appends of which only the first entries arrive */
    EXPLORE_BUDGET_TOTAL = 13,
    EXPLORE_BUDGET_FREE = 13
};

struct explore_options {
    uint32_t nodes;           /* 1 to EXPLORE_NODES_MAX */
    uint32_t initial_members; /* the first ones; the others join later. 0: all */
    uint8_t budgets[EXPLORE_BUDGET_TOTAL];
    bool in_order;        /* messages and writes arrive in the order in which they began, except late ones */
    bool pre_votes_apart; /* pre-votes are ordinary messages; otherwise they are answered at once */
    bool disks_prompt;    /* a WRITE is durable before anything else happens */
    bool names_matter;    /* states that differ in the nodes' ids are different */
    bool to_any_voter;    /* transfers also without a target. The core chooses one by its id, so names must matter */
    bool forwarded;       /* commands come from followers, which may commit them early */
    bool bare;            /* without the core's own checks */
    uint64_t states_max;  /* 0: no bound */
    uint64_t memory_bytes_max;
    uint64_t depth_max; /* 0: no bound */
    FILE *progress;     /* NULL: none */
};

#define EXPLORE_MESSAGES_MAX 64u

struct explore_state {
    uint32_t nodes[EXPLORE_NODES_MAX];
    uint32_t history;
    uint8_t spent[EXPLORE_BUDGET_TOTAL];
    uint8_t late_writes[EXPLORE_NODES_MAX]; /* in order: WRITEs that may finish at any time */
    uint32_t message_count;
    uint32_t messages[EXPLORE_MESSAGES_MAX]; /* those that may arrive at any time; ascending, with copies repeated */
    uint32_t queue_count;
    uint32_t queue[EXPLORE_MESSAGES_MAX]; /* in order: what is under way, see explore_queue.h */
};

enum explore_end {
    EXPLORE_END_WHOLE = 0, /* everything within the bounds was tried */
    EXPLORE_END_FINDING = 1,
    EXPLORE_END_STATES = 2, /* states_max, depth_max or memory_bytes_max reached */
    EXPLORE_END_DEPTH = 3,
    EXPLORE_END_MEMORY = 4
};

struct explore_result {
    enum explore_end end;
    uint64_t depth; /* of the last complete level, or of the finding */
    uint64_t states;
    uint64_t frontier; /* states whose moves were not made */
    uint64_t moves;
    uint64_t steps; /* of real cores */
    uint64_t nodes; /* number of different ones */
    uint64_t messages;
    uint64_t histories;
    uint64_t memory_bytes;
    double seconds;
    const char *finding;
};

#define EXPLORE_ORDERS_MAX 120u /* of EXPLORE_NODES_MAX nodes */

/* A permutation of ids: id becomes names[id]. It also caches the resulting numbers; 0: not known yet. */
struct explore_order {
    uint8_t names[EXPLORE_NODES_MAX + 1];
    uint32_t *nodes; /* 1 + number, by number */
    uint32_t *messages;
    uint32_t *histories;
    uint64_t capacities[3];
};

struct explore {
    struct explore_options options;
    struct explore_memory memory;
    struct explore_nodes nodes;
    struct explore_pool histories;
    struct explore_pool lost; /* struct explore_lost */
    struct explore_visited visited;
    struct explore_order orders[EXPLORE_ORDERS_MAX];
    uint32_t order_count;
    uint8_t counted[EXPLORE_BUDGET_TOTAL + 1]; /* the budgets that are not 0: only these are part of a state */
    uint32_t counted_count;
    uint64_t finding_place; /* the state whose move broke a rule */
};

/* Sets bounds that can be searched in a minute: 3 nodes, 2 commands. */
void explore_options_defaults(struct explore_options *options);

/* Returns whether nodes may join, leave, or return with another disk. Leaders must then record the members' disk
 * ids. */
bool explore_members_change(const struct explore_options *options);

/* Returns NULL, or what is wrong with the options. */
const char *explore_options_check(const struct explore_options *options);

void explore_open(struct explore *explore, const struct explore_options *options);
void explore_close(struct explore *explore);

/* Lists the permutations of ids under which states count as the same: all of them, or none if names_matter. Part of
 * explore_open. */
void explore_orders(struct explore *explore);

/* Searches. result->finding is NULL, or the broken rule: valid until explore_close. */
void explore_run(struct explore *explore, struct explore_result *result);

/* After a finding: prints the shortest execution that leads to it. */
void explore_transcript(struct explore *explore, FILE *out);

/* explore_state.c */

/* Makes the state in which every node has a new directory, and nothing is in flight. */
void explore_state_first(struct explore *explore, struct explore_state *state);

/* Packs a state in canonical form into at most EXPLORE_VISITED_BYTES_MAX bytes; returns the size. *order is the number
 * of the permutation that it used. */
uint32_t explore_state_pack(struct explore *explore, const struct explore_state *state, uint8_t *bytes,
                            uint32_t *order);
void explore_state_unpack(const struct explore *explore, const uint8_t *bytes, struct explore_state *state);

/* Adds a message in flight; returns false if there are too many. */
bool explore_state_send(struct explore_state *state, uint32_t message);
void explore_state_take(struct explore_state *state, uint32_t message);

/* explore_moves.c */

/* A move: its row in the table of moves, a node from 0 on, and an argument. */
struct explore_move {
    uint32_t row;
    uint32_t node;
    uint32_t argument;
};

#define EXPLORE_MOVES_MAX 512u

/* Lists the moves that the bounds allow; returns how many. */
uint32_t explore_moves_list(const struct explore *explore, const struct explore_state *state,
                            struct explore_move *moves);

/* Makes a move. Returns false if a rule is broken, which explore->nodes.finding describes. */
bool explore_moves_make(struct explore *explore, const struct explore_state *state, const struct explore_move *move,
                        struct explore_state *after);

/* Describes a move of a state in one line; id is printed as names[id]. */
void explore_moves_print(const struct explore *explore, const struct explore_state *state,
                         const struct explore_move *move, const uint8_t *names, FILE *out);

/* explore_print.c: prints a message as "APPEND 1>2 t2 ..."; id is printed as names[id]. */
void explore_message_print(const struct explore_message *message, const uint8_t *names, FILE *out);

static inline const struct explore_view *explore_view_of(const struct explore *explore,
                                                         const struct explore_state *state, uint32_t node)
{
    return explore_nodes_view(&explore->nodes, state->nodes[node]);
}

#endif

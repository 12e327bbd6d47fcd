/* A row in the table of moves, and the moves that are not in explore_moves.c. */
#ifndef EXPLORE_ROW_H
#define EXPLORE_ROW_H

#include "explore.h"

#define EXPLORE_ARGUMENTS_MAX 128u

struct explore_print {
    FILE *out;
    const uint8_t *names;
};

/* Lists the arguments with which a move is possible at a node; returns how many. */
typedef uint32_t explore_row_list(const struct explore *explore, const struct explore_state *state, uint32_t node,
                                  uint32_t *arguments);

/* Returns false if a rule is broken. */
typedef bool explore_row_make(struct explore *explore, struct explore_state *state, uint32_t node, uint32_t argument);

/* Prints what follows "node 1 NAME". */
typedef void explore_row_print(const struct explore *explore, const struct explore_state *state,
                               const struct explore_move *move, const struct explore_print *print);

struct explore_row {
    const char *name;
    enum explore_budget budget;
    explore_row_list *list;
    explore_row_make *make;
    explore_row_print *print;
};

/* explore_moves_members.c: a leader is asked to change the members; a node gets another disk; only the first entries of
 * an append arrive, because the host sent it in parts. */
explore_row_list explore_change_list;
explore_row_make explore_change_make;
explore_row_print explore_change_print;
explore_row_list explore_format_list;
explore_row_make explore_format_make;
explore_row_print explore_format_print;
explore_row_list explore_part_list;
explore_row_make explore_part_make;
explore_row_print explore_part_print;

#endif

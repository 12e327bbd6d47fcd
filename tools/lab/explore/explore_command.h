/* `raftctl explore`. */
#ifndef EXPLORE_COMMAND_H
#define EXPLORE_COMMAND_H

#include <argp.h>

extern const struct argp command_explore_argp;

int command_explore(int argc, char **argv);

#endif

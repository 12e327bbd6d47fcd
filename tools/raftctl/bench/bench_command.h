/* `raftctl bench`, and the command for the processes that it starts. */
#ifndef BENCH_COMMAND_H
#define BENCH_COMMAND_H

#include <argp.h>

extern const struct argp command_bench_argp;

int command_bench(int argc, char **argv);

/* One of the processes of a measurement; only command_bench starts it. */
int command_bench_node(int argc, char **argv);

#endif

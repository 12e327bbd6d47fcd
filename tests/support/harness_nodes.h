/* Three nodes on loopback, in one process. */
#ifndef TESTS_HARNESS_NODES_H
#define TESTS_HARNESS_NODES_H

#include "harness_members.h"

enum { NODES = MEMBERS };

struct three_nodes {
    struct dgraft_node *nodes[NODES]; /* NULL: closed. The test opens them with must_open_node */
    char directories[NODES][300];
    unsigned ports[NODES];
    char base[256]; /* holds the directories */
};

/* Makes their directories, in a new one under `where`. */
void three_nodes_format(struct three_nodes *three, const char *where);

struct dgraft_driver_status three_nodes_status(struct three_nodes *three, int at);

/* Returns who leads; waits for somebody to. */
int three_nodes_leader(struct three_nodes *three);

/* Proposes commands of one byte, a few at a time, until at least so many are committed, and all are answered. */
void three_nodes_commit(struct three_nodes *three, unsigned count);

/* Waits until all nodes have the same log, and have applied it. */
void three_nodes_settle(struct three_nodes *three);

/* Closes those that are open. */
void three_nodes_close(struct three_nodes *three);

void three_nodes_remove(struct three_nodes *three);

#endif

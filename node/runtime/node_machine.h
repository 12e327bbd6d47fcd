/* Notes which entries the program's state machine is applying (apply_marker.h). If a command ends the process, the next
 * start can name it. */
#ifndef DGRAFT_NODE_MACHINE_H
#define DGRAFT_NODE_MACHINE_H

#include "apply_marker.h"

#include <dgraft/driver.h>

struct node_machine {
    struct dgraft_state_machine program;
    struct apply_marker *mapped;            /* NULL: the node does without the file */
    struct apply_marker unmapped;           /* used instead of it */
    struct apply_marker_scope scope;        /* as the start found the directory */
    struct apply_interruption interruption; /* a batch with one of these entries is handed over one by one */
};

/* *machine must be zeroed, and stay in its place. */
void dgraft_node_machine_open(struct node_machine *machine, const struct dgraft_state_machine *program,
                              const struct dgraft_found *found);

/* Sets machine->interruption from the directory's marker, and keeps the marker from now on. Call it when the directory
 * has been accepted, and before a command is applied. */
void dgraft_node_machine_watch(struct node_machine *machine, const char *directory);

void dgraft_node_machine_close(struct node_machine *machine);

/* The driver's apply_hook. `context` is the machine. */
void dgraft_node_machine_apply(void *context, const struct dgraft_applied *entries, size_t count,
                               const struct dgraft_bookmark *bookmark);

/* Returns where the entries under way are noted, so that `apply` can narrow them down. */
struct apply_marker *dgraft_node_machine_marker(struct node_machine *machine);

#endif

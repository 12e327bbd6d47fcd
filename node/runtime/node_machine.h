/* Stands between a node's driver and the program's state machine, and notes which entries are being applied
 * (apply_mark.h). If a command ends the process, the next start can name it. */
#ifndef DGRAFT_NODE_MACHINE_H
#define DGRAFT_NODE_MACHINE_H

#include "apply_mark.h"

#include <dgraft/driver.h>

struct node_machine {
    struct dgraft_state_machine program;
    struct dgraft_state_stream stream;      /* passes calls on to the program's */
    struct apply_mark *mapped;              /* NULL: the node does without the file */
    struct apply_mark unmapped;             /* used instead of it */
    struct apply_mark_scope scope;          /* as the start found the directory */
    struct apply_interruption interruption; /* a batch with one of these entries is handed over one by one */
};

/* Returns the state machine for the driver. It refers to *machine, which must be zeroed, and stay in its place. */
struct dgraft_state_machine dgraft_node_machine_wrap(struct node_machine *machine,
                                                     const struct dgraft_state_machine *program,
                                                     const struct dgraft_found *found);

/* Sets machine->interruption from the directory's mark, and keeps the mark from now on. Call it when the directory has
 * been accepted, and before a command is applied. */
void dgraft_node_machine_watch(struct node_machine *machine, const char *directory);

void dgraft_node_machine_close(struct node_machine *machine);

/* Returns the mark in which a node has noted the entries that this thread is applying, so that `apply` can narrow them
 * down. NULL: they do not come from a node. */
struct apply_mark *dgraft_node_machine_mark(const struct dgraft_applied *entries);

#endif

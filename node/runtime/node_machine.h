/* Notes which entries the program's state machine is applying (apply_marker.h). If a command keeps ending the
 * process, a start can name it.
 *
 * A note costs a system call, and a mapped file would end the process with SIGBUS when its file system fails. So a
 * node takes notes only if it was not closed the last time, and only for the entries that were in its log then: the
 * command is among them, because it was durable before it was applied. It is thus named after its second crash. */
#ifndef DGRAFT_NODE_MACHINE_H
#define DGRAFT_NODE_MACHINE_H

#include "node/directory/apply_marker.h"

#include <dgraft/driver.h>

struct node_machine {
    struct dgraft_state_machine program;
    bool has_file;
    int file;
    struct apply_marker marker;
    dgraft_index noted_to;                  /* the last entry for which notes are taken; 0: none are */
    dgraft_time_ns singles_ns;              /* time that may still be spent on splitting batches */
    struct apply_marker_scope scope;        /* as the start found the directory */
    struct apply_interruption interruption; /* a batch with one of these entries is handed over one by one */
};

/* *machine must be zeroed, and stay in its place. */
void dgraft_node_machine_open(struct node_machine *machine, const struct dgraft_state_machine *program,
                              const struct dgraft_found *found);

/* Sets machine->interruption from the directory's marker, and keeps the marker from now on. Call it when the directory
 * has been accepted, and before a command is applied. `singles_ns` protects a program whose batches have a fixed cost. */
void dgraft_node_machine_watch(struct node_machine *machine, const char *directory, dgraft_time_ns singles_ns);

void dgraft_node_machine_close(struct node_machine *machine);

/* The driver's apply_hook. `context` is the machine. */
void dgraft_node_machine_apply(void *context, const struct dgraft_applied *entries, size_t count,
                               const struct dgraft_bookmark *bookmark);

#endif

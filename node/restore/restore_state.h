/* The contents of a restored directory. restore.c makes them appear at once. */
#ifndef DGRAFT_NODE_RESTORE_STATE_H
#define DGRAFT_NODE_RESTORE_STATE_H

#include "restore_finish.h"

/* Gives a directory that was just formatted its term and, if the machine can save, its snapshot. */
DGRAFT_MUST_USE enum dgraft_status dgraft_restore_write_state(const struct node_system *system, const char *directory,
                                                              const struct dgraft_members *members,
                                                              const struct dgraft_restore *what,
                                                              const struct restore_log *log, struct dgraft_why *why);

#endif

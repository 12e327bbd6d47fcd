/* The state of history_member.c if it is built with HISTORY_SQLITE: the table of all commands, in the file nID.db.
 *
 * A file fault-ID-NAME makes that fault strike once. The member then removes the file, and adds the line NAME to its
 * history. The names are kill-in-{commit,save,load}, kill-after-commit, and lose-in-{apply,commit,save,look,thread},
 * which report that the state is lost. save-now is no fault, and calls dgraft_replica_save. */
#ifndef TESTS_HISTORY_DATABASE_H
#define TESTS_HISTORY_DATABASE_H

#include <dgraft/replica.h>

/* A row of the table. The last one is the state that `look` sees, and the result of its command. */
struct position {
    uint64_t place;
    uint64_t command;
};

/* Opens the database, and sets the options that keep it. `replaced` is told the last place of each new state. */
void database_open(struct dgraft_replica_options *options, int history, void (*replaced)(uint64_t place));

/* For `apply`: returns the command's place; 0: the state is lost. */
uint64_t database_add(uint64_t command);

/* For `look`: returns false if the state is lost. */
bool database_look(struct position *last);

/* Ends the process if a caller has learnt of this place before its `commit`. */
void database_check_committed(uint64_t place);

/* For the main thread: ends the process if the members differ, and lets lose-in-thread and save-now strike. */
void database_watch(struct dgraft_replica *replica, const struct dgraft_replica_status *status);

#endif

/* What the members with LMDB and LevelDB share. The state is a list of commands, and each begins with its number as text.
 *
 * The first arguments are ID MEMBERS DISK ELECTION_MS. The database and the replica's directory are both in the folder
 * DISK. A member answers each line of its input:
 *
 *     write FIRST COUNT BYTES    submits commands with these numbers, and does not wait
 *     read, local                prints the numbers in the state, after a read of that kind
 *     save                       saves the state
 *     lose                       reports the state as lost
 *
 * Its log has a line "done NUMBER" for each acknowledged command. */
#ifndef STORE_MEMBER_H
#define STORE_MEMBER_H

#include <dgraft/replica.h>

struct store {
    struct dgraft_replica_options options; /* the state's functions and its bookmark */
    void (*print_numbers)(void *state, void *unused);
    bool (*handle_line)(const char *line); /* returns whether the line is one of the store's own; may be NULL */
};

/* Opens the replica, answers the input until it ends, and closes the replica. */
void run_member(const struct store *store, char **argv);

#endif

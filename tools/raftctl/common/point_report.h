/* Tells the user what a point in a log's history has turned out to be. */
#ifndef RAFTCTL_POINT_REPORT_H
#define RAFTCTL_POINT_REPORT_H

#include <dgraft/stored_state.h>
#include <stdio.h>

/* Refuses a time that is later than the clock and the log. Returns OK or NOT_FOUND. */
enum dgraft_status point_check(const struct dgraft_stored_source *source, const struct dgraft_stored_state *state,
                               struct dgraft_why *why);

/* Prints the last entry in a state and the first one after it. If a time chose them, it calls point_warn_ahead. */
void point_print(FILE *stream, const struct dgraft_stored_source *source, const struct dgraft_stored_state *state);

/* Warns on standard error if entries have a later time than the clock had that stored them, or than this machine's has
 * now. `last_time_ns` is that of an entry which the log may lack. Reads the log once more. */
void point_warn_ahead(struct dgraft_fs *fs, const char *path, uint64_t last_time_ns);

#endif

/* Tells the user what a point in a log's history has turned out to be. */
#ifndef POINT_REPORT_H
#define POINT_REPORT_H

#include <dgraft/stored_state.h>
#include <stdio.h>

/* Refuses a time that is later than the clock and the log. Returns OK or NOT_FOUND. */
enum dgraft_status point_check(const struct dgraft_stored_source *source, const struct dgraft_stored_state *state,
                               struct dgraft_why *why);

/* Prints the last entry in a state and the first one after it. If a time chose them, it warns of wrong clocks.
 * `period_end_ns` is the result of cli_value_point. */
void point_print(FILE *stream, struct dgraft_fs *fs, const struct dgraft_stored_source *source,
                 const struct dgraft_stored_state *state, uint64_t period_end_ns);

/* Warns if the log's time was ahead of the clock of the node that stored it, or is ahead of this machine's. */
void point_warn_ahead(struct dgraft_fs *fs, const char *path);

#endif

/* Tells the user what a point in a log's history has turned out to be. */
#ifndef RAFTCTL_POINT_REPORT_H
#define RAFTCTL_POINT_REPORT_H

#include "finding_report.h"

#include <dgraft/stored_state.h>
#include <stdio.h>

/* Prints the findings about the files that a state is to be loaded from. */
void point_warn_of_findings(const struct dgraft_stored_source *source, enum finding_form form);

/* Refuses a time that is later than the clock and the log. Returns OK or NOT_FOUND. */
enum dgraft_status point_check(const struct dgraft_stored_source *source, const struct dgraft_stored_state *state,
                               struct dgraft_why *why);

/* Prints the last entry in a state and the first one after it. If a time chose them, it warns of wrong clocks. */
void point_print(FILE *stream, const struct dgraft_stored_source *source, const struct dgraft_stored_state *state);

/* Warns if the log's time was ahead of the clock of the node that stored it, or is ahead of this machine's. */
void point_warn_ahead(struct dgraft_fs *fs, const char *path);

#endif

/* The options that choose an earlier state of a node's files: --to and --backup. */
#ifndef RAFTCTL_POINT_OPTIONS_H
#define RAFTCTL_POINT_OPTIONS_H

#include "finding_report.h"

#include <argp.h>
#include <dgraft/stored_state.h>

enum { POINT_TEXT_BYTES = 80 };

/* A child parser whose input is a struct dgraft_stored_source. It fills in everything except `path`. */
extern const struct argp point_argp;

/* Returns whether one of the options was given. */
bool point_given(const struct dgraft_stored_source *source);

/* Returns the last nanosecond of the second, minute or day that --to has named; 0: it has named no time. */
uint64_t point_period_end_ns(void);

/* Unpacks the files if necessary, so that they can be read in input_fs(). Returns false after an error message. */
bool point_open(const char *program, struct dgraft_stored_source *source);

/* Prints the findings about the files that a state is to be loaded from. */
void point_warn_of_findings(const struct dgraft_stored_source *source, enum finding_form form);

/* Prints a warning if the wanted time is before the first entry of a restored cluster. */
void point_warn_of_restore(const struct dgraft_stored_source *source, const struct dgraft_stored_state *state);

/* Writes "entry 5 (TIME)", without the time if it is 0. Returns text. */
const char *point_text(dgraft_index index, uint64_t time_ns, char text[POINT_TEXT_BYTES]);

#endif

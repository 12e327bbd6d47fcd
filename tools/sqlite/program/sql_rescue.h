/* Judges a member's own database file, which may have commits that its damaged log no longer gives. */
#ifndef SQL_RESCUE_H
#define SQL_RESCUE_H

#include "sql_program.h"

/* Returns whether the member's log is damaged or missing, and not merely hard to read at the moment. */
bool sql_rescue_is_log_damaged(const char *directory);

/* Opens the state in a member's directory, `state->directory`, or a copy in `work` that its log has
 * completed. Returns its change counter, or 0 unless it is whole and trusted. */
uint32_t sql_rescue_open(struct sql_state *state, const char *work, bool accepts_suspect);

/* Names each file in the directory that has commits beyond the change counter `counter`, except the one that a member is writing. */
void sql_rescue_warn(const char *directory, uint32_t counter);

/* Logs what `raftctl inspect` finds in a replica's directory or a backup. */
void sql_rescue_log_findings(const char *path);

#endif

/* Judges a member's own database file, which may have commits that its damaged log no longer gives. */
#ifndef SQL_RESCUE_H
#define SQL_RESCUE_H

#include "sql_program.h"

/* Opens the state in a member's directory, `state->directory`, if that is whole and has more commits than `logged`, which
 * is NULL if the log has given nothing. Otherwise returns false, and warns of commits that only the file may have. */
bool sql_rescue_open(struct sql_state *state, const struct sql_state *logged, bool accepts_suspect);

#endif

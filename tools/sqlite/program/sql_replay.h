/* Completes a copy of a crashed member's database file, as its next start would. That takes the checkpoint and the log
 * after it, but no snapshot. */
#ifndef SQL_REPLAY_H
#define SQL_REPLAY_H

#include "sql_state.h"

/* Fills a cleared state, whose `directory` is the member's, and is not changed. The copy is a file without a name in
 * `work`, which is retained. Only sql_view_check tells whether the log has reached far enough. Returns 0 or an errno. */
int sql_replay_copy(struct sql_state *state, const char *work);

#endif

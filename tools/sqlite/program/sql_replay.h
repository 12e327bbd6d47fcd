/* Completes a copy of a crashed member's database file, as its next start would. That takes the checkpoint and the log
 * after it, but no snapshot. */
#ifndef SQL_REPLAY_H
#define SQL_REPLAY_H

#include "tools/sqlite/state/sql_state.h"

/* Fills a cleared state, whose `directory` is the member's, and is not changed. The copy is a file without a name in
 * `work`, which is retained. The log may not reach far enough to make it whole. *is_doubtful is set if
 * it is whole with a commit that may never have been confirmed. Returns 0 or an errno. */
int sql_replay_copy(struct sql_state *state, const char *work, bool *is_doubtful);

/* Returns a state's change counter if that is at least `least`, and all its blocks have their checksums; otherwise 0. */
uint32_t sql_replay_whole_counter(const struct sql_state *state, uint32_t least);

#endif

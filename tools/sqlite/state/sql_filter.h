/* Picks the commands that a replica would apply from a stopped member's log.
 *
 * The log also has commands that were sent twice, or whose session had ended. The rules (sql_rules.h) must not see those:
 * a repeated first PART would replace the staged changes of a later transaction. So the sessions are replayed, too. */
#ifndef SQL_FILTER_H
#define SQL_FILTER_H

#include "node/state/sessions.h"
#include "sql_state.h"

#include <dgraft/log_walk.h>

#define SQL_FILTER_PARTS 64u

/* All zero: it begins with the first entry. */
struct sql_filter {
    struct sessions sessions;
    dgraft_index last; /* the entry that it has seen last */
    bool has_gap;      /* it has missed entries, so it lets the commands of unknown sessions pass */

    /* The newest first PARTs of such sessions, as a ring. */
    struct dgraft_session_head parts[SQL_FILTER_PARTS];
    size_t part_count;
};

/* Makes a new filter begin after the newest snapshot in a replica's directory, and reads the beginning of that. Returns
 * false and changes nothing if the newest snapshot is missing, unreadable, or later than entry `most`. */
bool sql_filter_skip_snapshot(struct sql_filter *filter, const char *replica, dgraft_index most, struct sql_peek *peek);

/* Takes the next step of a walk. Returns whether it is such a command, which is valid as long as the step. */
bool sql_filter_take(struct sql_filter *filter, const struct dgraft_walk_step *step, struct sql_command *command);

void sql_filter_free(struct sql_filter *filter);

#endif

/* Searches a stopped member's snapshot and log for the commit that has set its database file's change counter. */
#ifndef SQL_SEARCH_H
#define SQL_SEARCH_H

#include "sql_state.h"

#include <dgraft/types.h>

struct sql_search {
    const char *replica; /* its directory */
    uint32_t counter;    /* 0: it is unknown, so no commit is found */
    dgraft_index next;
    struct sql_ledger ledger; /* before that entry */
    bool has_gap;             /* entries were missing, so the ledger cannot tell which commits are refused */
    uint64_t transaction;     /* that sets the counter; 0: none was seen */
};

enum sql_verdict {
    SQL_LOG_HAS_COMMIT,
    SQL_LOG_LACKS_COMMIT,
    SQL_LOG_NEEDS_REPAIR, /* the commit was not found, and a start needs other members to repair the directory */
    SQL_LOG_IS_REFUSED    /* no start opens the directory */
};

struct sql_search sql_search_from_start(const char *replica, uint32_t counter);

/* Leaves out the entries up to a checkpoint's state and bookmark. */
void sql_search_skip(struct sql_search *search, const struct sql_state *state, const uint8_t *bookmark);

enum sql_verdict sql_search_run(struct sql_search *search);

#endif

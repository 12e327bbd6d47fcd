/* Searches a stopped member's snapshot and log for the commit that has set its database file's change counter. */
#ifndef SQL_SEARCH_H
#define SQL_SEARCH_H

#include <dgraft/driver.h>

enum sql_verdict {
    SQL_LOG_HAS_COMMIT,
    SQL_LOG_LACKS_COMMIT,
    SQL_LOG_NEEDS_REPAIR, /* the commit was not found, and a start needs other members to repair the directory */
    SQL_LOG_IS_REFUSED    /* no start opens the directory, or none with this checkpoint */
};

/* `bookmark` is that of the member's checkpoint, or all zero. A counter of 0 is never found. *entry gets the commit's
 * index if it is found in the log, and otherwise 0. */
enum sql_verdict sql_search_commit(const char *directory, uint32_t counter, const struct dgraft_bookmark *bookmark,
                                   dgraft_index *entry);

#endif

/* Points to kept segments that `raftctl log` does not read, because its view ends at a missing one (history.h). */
#ifndef LOG_KEPT_H
#define LOG_KEPT_H

#include "log_summary.h"

/* Names each gap before entry `first`, with which the summarized log begins, and a command that reads the segments
 * before it. Returns false, and prints nothing, if no older segment is kept. */
bool log_kept_report(const struct log_summary *summary, dgraft_index first);

#endif

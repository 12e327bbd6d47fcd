/* Asks the servers for their metrics. */
#ifndef METRICS_FETCH_H
#define METRICS_FETCH_H

#include "tools/common/status/status_round.h"
#include "tools/common/status/status_view.h"

/* Asks all servers that have answered in `view` for the cluster of `best`, at the same time, and adds their metrics to
 * `families` (metrics_merge.h). `asks` has STATUS_ROWS_MAX places, which hold no answers before or afterwards. */
void metrics_fetch(struct client_engine *client, const struct status_view *view, const struct status_row *best,
                   struct client_request *asks, json_t *families);

#endif

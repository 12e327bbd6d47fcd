/* Turns the answers of one round into what the page draws: state.json. These functions ask no server. */
#ifndef HTTP_STATE_H
#define HTTP_STATE_H

#include "tools/common/status/status_judge.h"

#define HTTP_HISTORY_POINTS 300u /* at most one a second */
#define HTTP_VERDICT_BYTES  8192u

/* All zeros: empty. */
struct http_history {
    uint64_t count; /* of all points ever added */
    struct http_point {
        dgraft_time_ns at_ns;
        bool healthy;
        uint64_t commit; /* 0: unknown */
        double rate;     /* entries committed per second since the previous point; this and the next two: -1 unknown */
        double p50_s;
        double p99_s;
        double applied_s; /* the median time from appending an entry to having applied it; negative: unknown */
    } points[HTTP_HISTORY_POINTS];
};

/* Adds a point in place of the oldest, and computes its rate. */
void http_history_add(struct http_history *history, struct http_point point);

/* Returns the points, oldest first, with their ages in seconds. */
json_t *http_history_json(const struct http_history *history, dgraft_time_ns now_ns);

/* Returns the members as `judged->best` lists them. If only the node `alone` was asked, it says which are down. */
json_t *http_members_json(const struct status_view *view, struct status_judgement *judged, dgraft_node_id alone);

/* Reduces members to their ids and addresses, for a round in which no server has answered. */
void http_members_mark_down(json_t *members);

/* Returns the faults and notes, each with its remedy. */
json_t *http_causes_json(const struct status_judgement *judged, const char *verdict);

#endif

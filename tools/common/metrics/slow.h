/* Finds the member and the stage that take the time, from the change in the members' metrics over an interval.
 *
 *   slow_figures.c  takes the figures from two readings of the metrics, and a status
 *   slow_judge.c    decides, as a pure function of those figures
 *   slow_report.c   writes both as text and as JSON
 *
 * Times are means, in seconds. Shares are parts of the interval. */
#ifndef SLOW_H
#define SLOW_H

#include "tools/common/status/status_view.h"

#define SLOW_INTERVAL_S 5u

/* Both are negative, so neither is ever the largest figure. */
#define SLOW_NONE    (-1.0) /* nothing happened that could be measured */
#define SLOW_UNKNOWN (-2.0) /* the member has not answered, has restarted, or does not measure that */

/* SLOW_DISPATCH is the wait for a program's own loop. Few programs have one, so it gets no column. */
enum slow_callback { SLOW_APPLY, SLOW_ACCEPT, SLOW_QUERY, SLOW_LOOK, SLOW_SAVE, SLOW_DISPATCH, SLOW_CALLBACKS };

struct slow_member {
    dgraft_node_id id;
    bool votes;
    bool is_healthy;
    bool has_calls;          /* commands or reads of its own program, ended or under way */
    bool is_stuck;           /* in a callback; its metrics count most of those only when they return */
    bool waits_for_snapshot; /* its log, or too many others, were full at either reading */
    double sync_s;
    double round_trip_s; /* between the leader and this member */
    double quickest_s;   /* the quickest of those round trips took at most this long */
    double shares[SLOW_CALLBACKS];
    double call_s[SLOW_CALLBACKS]; /* of one batch, or one request */
    double late_share;             /* for which it had work, and did not get to run */
    double pause_s;                /* the typical lateness of its timers, rounded up */
    double token_share;            /* of all its SQLite writers together, so it may exceed 1 */
    double queue;                  /* commands that wait to be committed or applied */
};

struct slow_figures {
    double seconds;
    dgraft_node_id leader;         /* 0: no leader */
    struct dgraft_leaders leaders; /* the leader's option */
    double entries;                /* this and the next four are the leader's */
    double bytes;                  /* of the commands that it has applied */
    double uncommitted_bytes;      /* at the end */
    double commit_s;
    double applied_s;
    bool entries_wait; /* at the end, the leader has entries that are not applied */
    unsigned count;
    struct slow_member members[DGRAFT_MEMBERS_MAX];
};

enum slow_stage {
    SLOW_STAGE_UNKNOWN, /* there is no leader, or it has given no figures */
    SLOW_STAGE_IDLE,
    SLOW_STAGE_QUICK,
    SLOW_STAGE_SNAPSHOT,
    SLOW_STAGE_PROCESSOR,
    SLOW_STAGE_CALLBACK,
    SLOW_STAGE_BANDWIDTH,
    SLOW_STAGE_LOSS,
    SLOW_STAGE_DISK,
    SLOW_STAGE_NETWORK,
    SLOW_STAGE_TOKEN,
    SLOW_STAGE_UNEXPLAINED
};

struct slow_verdict {
    enum slow_stage stage;
    dgraft_node_id member;       /* 0: none is to blame */
    enum slow_callback callback; /* SLOW_CALLBACKS: no callback, or it is unknown which */
    double time_s;               /* of the stage; 0: it is named for its share */
    double share;
    dgraft_node_id successor;    /* a voter that would lead far more quickly; 0: none */
    dgraft_node_id starved;      /* a member that calls wait for and that does not get to run, whatever the stage */
    dgraft_node_set token_waits; /* members whose writers wait for half of the time, whatever the stage */
    dgraft_node_set unmeasured;  /* members that may hide the cause, because figures of theirs are unknown */
};

/* `before` and `now` are merged metrics (metrics_merge.h), `seconds` apart. `best` is a row of `view`, or NULL. All of
 * them may contain anything. */
void slow_figures_take(const json_t *before, const json_t *now, double seconds, const struct status_view *view,
                       const struct status_row *best, struct slow_figures *out);

/* Returns NULL if there is no such member. */
const struct slow_member *slow_member_of(const struct slow_figures *figures, dgraft_node_id id);
const char *slow_callback_name(enum slow_callback callback);

/* Returns whether the leader sends its followers large commands, or has many bytes in flight to them. */
bool slow_sends_bulk(const struct slow_figures *figures);

struct slow_verdict slow_judge(const struct slow_figures *figures);

const char *slow_stage_name(enum slow_stage stage);
/* Writes what follows "slowest: ". */
void slow_verdict_text(const struct slow_figures *figures, const struct slow_verdict *verdict, char *text,
                       size_t text_bytes);
/* Prints the table and the verdict. */
void slow_print(const struct slow_figures *figures, FILE *stream);
/* Returns both as a new object. */
json_t *slow_json(const struct slow_figures *figures);

#endif

/* Takes each member's figures from two readings of the metrics (slow.h). */
#include "slow.h"

#include "wire/posix/min_max.h"

#include <stdlib.h>
#include <string.h>

/* Larger values are not believed, so that no sum or conversion overflows. */
#define VALUE_MAX 1e18

/* The histograms' buckets that matter here. */
static const double bounds_s[] = {0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1};
#define BOUNDS (sizeof bounds_s / sizeof *bounds_s)

struct readings {
    const json_t *before;
    const json_t *now;
    dgraft_node_id node;
};

/* Names a series without `dgraft_` and the label `node`. */
struct series {
    const char *family;
    const char *suffix; /* of a histogram; NULL: none */
    const char *label;  /* with its value; NULL: none */
};

const char *slow_callback_name(enum slow_callback callback)
{
    static const char *const names[SLOW_CALLBACKS] = {"apply", "accept", "query", "look", "save", "dispatch"};
    return names[callback];
}

const struct slow_member *slow_member_of(const struct slow_figures *figures, dgraft_node_id id)
{
    for (unsigned i = 0; i < figures->count; i++) {
        if (figures->members[i].id == id) {
            return &figures->members[i];
        }
    }
    return NULL;
}

static double read_value(const json_t *families, dgraft_node_id node, struct series series)
{
    char family[64];
    char name[192];
    (void)snprintf(family, sizeof family, "dgraft_%s", series.family);
    (void)snprintf(name, sizeof name, "%s%s{node=\"%u\"%s%s}", family, series.suffix != NULL ? series.suffix : "", node,
                   series.label != NULL ? "," : "", series.label != NULL ? series.label : "");

    const char *text = status_string(json_object_get(json_object_get(families, family), "samples"), name, NULL);
    const double value = text != NULL ? strtod(text, NULL) : SLOW_UNKNOWN;
    return value >= 0 && value < VALUE_MAX ? value : SLOW_UNKNOWN;
}

static double read_added(const struct readings *readings, struct series series)
{
    const struct series start = {.family = "start_time_seconds"};
    const double before = read_value(readings->before, readings->node, series);
    const double now = read_value(readings->now, readings->node, series);
    const double started = read_value(readings->now, readings->node, start);
    const double had_started = read_value(readings->before, readings->node, start);
    const bool has_restarted = started < had_started || started > had_started;
    return before >= 0 && now >= before && !has_restarted ? now - before : SLOW_UNKNOWN;
}

static double divide(double sum, double count)
{
    if (sum < 0 || count < 0) {
        return SLOW_UNKNOWN;
    }
    return count >= 1 ? sum / count : SLOW_NONE;
}

static double read_mean(const struct readings *readings, const char *histogram, const char *label)
{
    return divide(read_added(readings, (struct series){histogram, "_sum", label}),
                  read_added(readings, (struct series){histogram, "_count", label}));
}

/* Returns the bound of the lowest bucket that has grown. `peer` is a label. */
static double read_quickest_round_trip(const struct readings *readings, const char *peer)
{
    for (size_t i = 0; i < BOUNDS; i++) {
        char label[64];
        (void)snprintf(label, sizeof label, "%s,le=\"%g\"", peer, bounds_s[i]);
        if (read_added(readings, (struct series){"peer_round_trip_seconds", "_bucket", label}) > 0) {
            return bounds_s[i];
        }
    }
    return SLOW_NONE;
}

/* Returns the bound of the bucket that holds the most lateness. Counting timers would not do: under a CPU limit, many are
 * on time between two long pauses. Pauses beyond the last bound count for that one. */
static double read_typical_pause(const struct readings *readings)
{
    double typical_s = SLOW_NONE;
    double most_s = 0;
    double shorter = 0;
    for (size_t i = 0; i < BOUNDS; i++) {
        char label[32] = "le=\"+Inf\"";
        if (i + 1 < BOUNDS) {
            (void)snprintf(label, sizeof label, "le=\"%g\"", bounds_s[i]);
        }

        const double up_to = read_added(readings, (struct series){"timer_lateness_seconds", "_bucket", label});
        const double late_s = i > 0 ? (up_to - shorter) * bounds_s[i] : 0; /* the first has the punctual ones */
        if (late_s > most_s) {
            most_s = late_s;
            typical_s = bounds_s[i];
        }
        shorter = up_to;
    }
    return typical_s;
}

static double limit_share(double share)
{
    return share < 1 ? share : 1;
}

/* Timers miss the wait of a busy thread while others run, and the kernel's count misses pauses of the whole machine. */
static double read_late_share(const struct readings *readings, double seconds)
{
    const double timers_s = read_added(readings, (struct series){"timer_lateness_seconds", .suffix = "_sum"});
    const double waited_s = read_added(readings, (struct series){.family = "processor_wait_seconds_total"});
    return limit_share(divide(timers_s > waited_s ? timers_s : waited_s, seconds));
}

/* A request that is refused has been through its callback, too. */
static double count_requests(const struct readings *readings, const char *kind)
{
    char done[48];
    char refused[48];
    (void)snprintf(done, sizeof done, "kind=\"%s\",outcome=\"done\"", kind);
    (void)snprintf(refused, sizeof refused, "kind=\"%s\",outcome=\"refused\"", kind);
    return read_added(readings, (struct series){"caller_requests_total", .label = done}) +
           read_added(readings, (struct series){"caller_requests_total", .label = refused});
}

/* A call counts when it ends, so it may have begun before the interval. */
static void take_callbacks(const struct readings *readings, double seconds, struct slow_member *member)
{
    double took_s[SLOW_CALLBACKS];
    took_s[SLOW_APPLY] = read_added(readings, (struct series){"apply_duration_seconds", .suffix = "_sum"});
    for (enum slow_callback callback = SLOW_ACCEPT; callback < SLOW_CALLBACKS; callback++) {
        char label[32];
        (void)snprintf(label, sizeof label, "callback=\"%s\"", slow_callback_name(callback));
        took_s[callback] = read_added(readings, (struct series){"callback_seconds_total", .label = label});
    }

    for (enum slow_callback callback = 0; callback < SLOW_CALLBACKS; callback++) {
        member->shares[callback] = limit_share(divide(took_s[callback], seconds));
        member->call_s[callback] = SLOW_UNKNOWN;
    }

    member->call_s[SLOW_APPLY] = read_mean(readings, "apply_duration_seconds", NULL);
    member->call_s[SLOW_ACCEPT] = divide(took_s[SLOW_ACCEPT], count_requests(readings, "submit"));
    if (read_value(readings->now, member->id, (struct series){.family = "caller_questions_waiting"}) < 1) {
        member->call_s[SLOW_QUERY] = divide(took_s[SLOW_QUERY], count_requests(readings, "query")); /* none ran again */
    }
}

/* `row` is NULL if the member has given no status. */
static void take_member(const struct readings *readings, double seconds, const struct status_row *row,
                        struct slow_member *member)
{
    const struct series snapshot_wait = {.family = "snapshot_wait_seconds"};
    const struct series commands = {"proposals_total", .label = "outcome=\"committed\""};
    take_callbacks(readings, seconds, member);
    member->has_calls = read_added(readings, commands) > 0 || member->shares[SLOW_LOOK] > 0 ||
                        read_value(readings->now, member->id, (struct series){.family = "calls_under_way"}) > 0;
    member->is_stuck =
        read_value(readings->now, member->id, (struct series){"unhealthy", .label = "cause=\"stuck\""}) > 0;
    member->waits_for_snapshot = read_value(readings->before, member->id, snapshot_wait) > 0 ||
                                 read_value(readings->now, member->id, snapshot_wait) > 0;
    member->token_share = divide(read_added(readings, (struct series){.family = "token_wait_seconds_total"}), seconds);
    member->late_share = read_late_share(readings, seconds);
    member->pause_s = read_typical_pause(readings);
    member->sync_s = read_mean(readings, "sync_duration_seconds", NULL);
    member->queue = SLOW_UNKNOWN;
    if (row == NULL) {
        return;
    }

    /* A sync counts when it ends. The wait for the disk may also be a snapshot's, unless entries are not durable. */
    const double disk_wait_s = read_value(readings->now, member->id, (struct series){.family = "disk_wait_seconds"});
    if (row->durable < row->last && disk_wait_s >= 1 && disk_wait_s > member->sync_s) {
        member->sync_s = disk_wait_s;
    }

    const uint64_t waiting =
        dgraft_max(status_number(row->json, "proposals_waiting"), dgraft_sub_or_zero(row->commit, row->applied));
    member->is_healthy = status_flag(row->json, "healthy");
    member->queue = (double)dgraft_min(waiting, (uint64_t)VALUE_MAX);

    /* The health calls a member stuck only after more than one interval. Its other reasons not to apply are faults. */
    const double committed = read_value(readings->before, member->id, (struct series){.family = "commit_index"});
    const double applied = read_value(readings->now, member->id, (struct series){.family = "applied_index"});
    const double gained = read_added(readings, (struct series){.family = "applied_index"});
    member->is_stuck |=
        member->is_healthy && gained >= 0 && gained < 1 && applied < committed && row->applied < row->durable;
}

void slow_figures_take(const json_t *before, const json_t *now, double seconds, const struct status_view *view,
                       const struct status_row *best, struct slow_figures *out)
{
    *out = (struct slow_figures){.seconds = seconds,
                                 .entries = SLOW_UNKNOWN,
                                 .bytes = SLOW_UNKNOWN,
                                 .commit_s = SLOW_UNKNOWN,
                                 .applied_s = SLOW_UNKNOWN};
    if (best == NULL) {
        return;
    }

    out->leader = best->leader <= DGRAFT_NODE_ID_MAX ? (dgraft_node_id)best->leader : 0;
    out->leaders = status_leaders(best->json);
    const struct readings of_leader = {before, now, out->leader};
    out->entries = read_added(&of_leader, (struct series){"commit_duration_seconds", .suffix = "_count"});
    out->bytes = read_added(&of_leader, (struct series){.family = "applied_bytes_total"});
    out->uncommitted_bytes = read_value(now, out->leader, (struct series){.family = "uncommitted_bytes"});
    out->commit_s = read_mean(&of_leader, "commit_duration_seconds", NULL);
    out->applied_s = read_mean(&of_leader, "applied_duration_seconds", NULL);
    out->entries_wait = best->leader == best->node && best->applied < best->last;

    size_t index;
    const json_t *listed;
    json_array_foreach(json_object_get(best->json, "members"), index, listed)
    {
        const uint64_t id = status_number(listed, "id");
        if (id < 1 || id > DGRAFT_NODE_ID_MAX || out->count == DGRAFT_MEMBERS_MAX) {
            continue;
        }

        char peer[24];
        struct slow_member *member = &out->members[out->count++];
        member->id = (dgraft_node_id)id;
        member->votes = strcmp(status_string(listed, "role", "voter"), "voter") == 0;
        (void)snprintf(peer, sizeof peer, "peer=\"%u\"", member->id);
        member->round_trip_s = id == out->leader ? SLOW_NONE : read_mean(&of_leader, "peer_round_trip_seconds", peer);
        member->quickest_s = read_quickest_round_trip(&of_leader, peer);
        take_member(&(struct readings){before, now, member->id}, seconds, status_view_find(view, id), member);
    }
}

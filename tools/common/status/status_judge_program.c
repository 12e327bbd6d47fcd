/* Finds out what is wrong with the members' programs: their states or results differ, they are too old for the cluster,
 * their clocks are wrong, or they disagree about leases. The members have compared themselves; this sums up their
 * reports. */
#include "status_check.h"

/* Clocks that are set by hand, or not at all, differ by less. */
#define CLOCK_SKEW_MS 60000u

bool status_judge_version(struct status_check *check, const struct status_row *row)
{
    const struct status_row *best = status_view_best(check->now);
    const bool older = row->understands != 0 && best->version > row->understands;
    if (!older && !status_flag(json_object_get(row->json, "versions"), "too_old")) {
        return true;
    }

    status_check_add(check, (struct status_cause){.kind = STATUS_CAUSE_TOO_OLD,
                                                  .node = row->node,
                                                  .version = row->understands,
                                                  .cluster_version = older ? best->version : 0,
                                                  .since_ms = STATUS_UNKNOWN_MS});
    return false;
}

static const json_t *comparison_field(const struct status_row *row, const char *name)
{
    return json_object_get(json_object_get(row->json, "comparison"), name);
}

/* Returns whether a node gives no answers, because its state has diverged or is disputed. */
static bool distrusts_state(const struct status_row *row)
{
    return status_number(json_object_get(row->json, "health"), "wrong_from") != 0 ||
           status_nodes_in(comparison_field(row, "disputed_by")) != 0;
}

bool status_doubts_own_state(const struct status_row *row)
{
    const json_t *why = json_object_get(row->json, "unhealthy_why");
    const bool is_listed =
        json_is_object(comparison_field(row, "states")) || json_is_integer(comparison_field(row, "load_differs"));
    return (is_listed || distrusts_state(row)) && json_is_string(why) &&
           json_equal(why, comparison_field(row, "why")) != 0;
}

/* Returns whether a server is the node that is judged, or a member of the cluster that is. */
static bool is_judged(const struct status_check *check, const struct status_row *row)
{
    if (check->out->node != 0) {
        return row == check->out->best;
    }
    return status_member_of(check->out->best->json, row->node) != NULL &&
           status_row_of(check, check->now, row->node) == row;
}

static bool some_still_answer(const struct status_check *check, dgraft_node_set nodes)
{
    for (; nodes != 0; nodes &= nodes - 1) {
        const struct status_row *row = status_row_of(check, check->now, dgraft_node_set_first(nodes));
        if (row != NULL && row->json != NULL && !distrusts_state(row)) {
            return true;
        }
    }
    return false;
}

/* Adds one cause for all reports of a difference. It has the earliest range: a member that was restarted has seen only
 * later entries. */
static void judge_difference(struct status_check *check, enum status_cause_kind kind, const char *name)
{
    struct status_cause cause = {.kind = kind, .other_index = UINT64_MAX, .since_ms = STATUS_UNKNOWN_MS};
    dgraft_node_set minority = 0;
    for (const struct status_row *row = check->now->rows; row < check->now->rows + check->now->count; row++) {
        const json_t *difference = comparison_field(row, name);
        if (!json_is_object(difference) || !is_judged(check, row)) {
            continue;
        }
        cause.nodes |= status_set_of_node(row->node) | status_nodes_in(json_object_get(difference, "members"));
        minority |= status_nodes_in(json_object_get(difference, "minority"));
        if (status_number(difference, "last") < cause.other_index) {
            cause.index = status_number(difference, "first");
            cause.other_index = status_number(difference, "last");
        }
    }

    if (minority != 0) {
        cause.nodes = minority & ~check->out->ignored;
        cause.node = dgraft_node_set_first(cause.nodes);

        /* A member that knows of its verdict reports a fault itself. One that has restarted meanwhile does not. */
        cause.kind = some_still_answer(check, cause.nodes) ? STATUS_CAUSE_STATE_DIFFERS : kind;
    }
    if (cause.nodes != 0) {
        status_check_add(check, cause);
    }
}

/* Members cannot tell an unsupported release by its messages, so only its status shows it. */
static void judge_release(struct status_check *check, const struct status_row *row)
{
    if (!status_release_is_supported(row->json)) {
        status_check_add(check, (struct status_cause){.kind = STATUS_CAUSE_UNSUPPORTED,
                                                      .node = row->node,
                                                      .release = status_string(row->json, "version", NULL),
                                                      .since_ms = STATUS_UNKNOWN_MS});
    }
}

/* Returns whether the member's clock differs from the majority's. */
static bool judge_clock(struct status_check *check, const struct status_row *row)
{
    const struct status_cause cause = {.kind = STATUS_CAUSE_CLOCK_DIFFERS,
                                       .node = row->node,
                                       .ahead_ms = status_number(row->json, "clock_ahead_ms"),
                                       .behind_ms = status_number(row->json, "clock_behind_ms"),
                                       .since_ms = STATUS_UNKNOWN_MS};
    if (cause.ahead_ms == 0 && cause.behind_ms == 0) {
        return false;
    }
    status_check_add(check, cause);
    return true;
}

static void judge_lease(struct status_check *check, const struct status_row *row)
{
    const dgraft_node_set unpromised =
        status_nodes_in(json_object_get(json_object_get(row->json, "health"), "unpromised"));
    if (unpromised != 0) {
        status_check_add(check, (struct status_cause){.kind = STATUS_CAUSE_LEASE_UNUSED,
                                                      .node = row->node,
                                                      .nodes = unpromised,
                                                      .since_ms = STATUS_UNKNOWN_MS});
    }
}

static void judge_timer(struct status_check *check, const struct status_row *row)
{
    if (status_flag(json_object_get(row->json, "health"), "timer_stuck")) {
        status_check_add(
            check,
            (struct status_cause){.kind = STATUS_CAUSE_TIMER_STUCK, .node = row->node, .since_ms = STATUS_UNKNOWN_MS});
    }
}

void status_judge_program(struct status_check *check)
{
    struct status_cause ahead = {.kind = STATUS_CAUSE_TIME_AHEAD, .since_ms = STATUS_UNKNOWN_MS};
    judge_difference(check, STATUS_CAUSE_STATE_DIFFERS, "states");
    judge_difference(check, STATUS_CAUSE_RESULTS_DIFFER, "results");
    for (const struct status_row *row = check->now->rows; row < check->now->rows + check->now->count; row++) {
        if (!is_judged(check, row)) {
            continue;
        }
        judge_release(check, row);
        judge_lease(check, row);
        judge_timer(check, row);

        const uint64_t loaded = status_number(json_object_get(row->json, "comparison"), "load_differs");
        if (loaded != 0) {
            status_check_add(check, (struct status_cause){.kind = STATUS_CAUSE_LOAD_DIFFERS,
                                                          .node = row->node,
                                                          .index = loaded,
                                                          .since_ms = STATUS_UNKNOWN_MS});
        } else if (distrusts_state(row) &&
                   status_nodes_in(json_object_get(comparison_field(row, "states"), "minority")) == 0) {
            status_check_add(check, (struct status_cause){.kind = STATUS_CAUSE_UNHEALTHY,
                                                          .node = row->node,
                                                          .since_ms = STATUS_UNKNOWN_MS,
                                                          .message = json_string_value(comparison_field(row, "why"))});
        }
        if (!judge_clock(check, row) && status_number(row->json, "log_time_ahead_ms") > ahead.ahead_ms) {
            ahead.node = row->node;
            ahead.ahead_ms = status_number(row->json, "log_time_ahead_ms");
        }
    }

    if (ahead.ahead_ms > CLOCK_SKEW_MS) {
        status_check_add(check, ahead);
    }
}

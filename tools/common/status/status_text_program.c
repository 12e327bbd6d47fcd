/* Describes the causes that status_judge_program.c finds (status_text.h). */
#include "status_text.h"

#include <inttypes.h>

/* Adds where the members first differ, and which of them are in the minority. */
static void add_difference(struct line *line, const struct status_cause *cause)
{
    line_add(line, ", first in entries %" PRIu64 " to %" PRIu64 ", and ", cause->index, cause->other_index);
    if (cause->node == 0) {
        line_add(line, "no majority is known to agree among ");
        line_add_nodes(line, cause->nodes);
    } else {
        line_add_nodes(line, cause->nodes);
        line_add(line, " %s in the minority", dgraft_node_set_count(cause->nodes) > 1 ? "are" : "is");
    }
}

void describe_state_differs(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    (void)judged;
    line_add(line, "; the members' states differ");
    add_difference(line, cause);
    line_add(line_begin_advice(line), ": %s", dgraft_remedy_for(TROUBLE_STATE_DIFFERS, CLUSTER_UNKNOWN));
}

void describe_results_differ(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    (void)judged;
    line_add(line, "; warning: the members' results differ");
    add_difference(line, cause);
    line_add(line_begin_advice(line),
             ": if `apply` returns unset bytes, such as the padding of a struct, set them. Otherwise %s",
             dgraft_remedy_for(TROUBLE_STATE_DIFFERS, CLUSTER_UNKNOWN));
}

void describe_too_old(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    line_add(line, "; node %" PRIu64 " is too old: it understands version %" PRIu64 " of the commands, and ",
             cause->node, cause->version);
    if (cause->cluster_version != 0) {
        line_add(line, "the cluster uses version %" PRIu64, cause->cluster_version);
    } else {
        line_add(line, "the cluster uses a later one");
    }

    status_text_remedy(line, judged, cause->node, TROUBLE_TOO_OLD);
}

void describe_unsupported(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    char release[32];
    (void)judged;
    line_add(line, "; warning: node %" PRIu64, cause->node);
    if (cause->release != NULL) {
        line_add(line, " runs dgraft %s", status_text_escape(cause->release, release, sizeof release));
    } else {
        line_add(line, " does not report its version of dgraft");
    }

    line_add(line_begin_advice(line),
             ": upgrade it to " STATUS_OLDEST_RELEASE " or later, because a cluster that mixes "
             "earlier releases with this one is not supported");
}

/* `nodes` is set if the cause stands for several members, whose snapshots are at entries `index` to `other_index`. */
void describe_load_differs(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    line_add(line, "; the state that ");
    if (cause->nodes != 0) {
        line_add_nodes(line, cause->nodes);
    } else {
        line_add(line, "node %" PRIu64, cause->node);
    }

    line_add(line, " loaded differs from the one that was saved ");
    if (cause->other_index > cause->index) {
        line_add(line, "(at entries %" PRIu64 " to %" PRIu64 ")", cause->index, cause->other_index);
    } else {
        line_add(line, "at entry %" PRIu64, cause->index);
    }

    line_add(line, ", and the fault may lie with the member that saved it");
    status_text_remedy(line, judged, cause->node, TROUBLE_STATE_DIFFERS);
}

void describe_time_ahead(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    line_add(line, "; the log's time is ");
    line_add_duration(line, cause->ahead_ms);
    line_add(line, " ahead of the clock of node %" PRIu64, cause->node);
    status_text_remedy(line, judged, cause->node, TROUBLE_CLOCK);
}

void describe_clock_differs(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    (void)judged;
    line_add(line, "; the clock of node %" PRIu64 " is ", cause->node);
    line_add_duration(line, cause->ahead_ms + cause->behind_ms);
    line_add(line, " %s the other clocks", cause->ahead_ms != 0 ? "ahead of" : "behind");
    line_add(line_begin_advice(line), ": check the members' time service");
}

void describe_lease_unused(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    (void)judged;
    line_add(line, "; node %" PRIu64 " reads without its lease, which lacks the promise of ", cause->node);
    line_add_nodes(line, cause->nodes);
    line_add(line_begin_advice(line),
             ": every voter must run, with read leases, the same election timeout, and dgraft 0.11.0 or later");
}

void describe_timer_stuck(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    (void)judged;
    line_add(line, "; warning: the program's timer stays due, so node %" PRIu64 " slows it down", cause->node);
    line_add(line_begin_advice(line), ": check that `apply` ends what `next_due` reports");
}

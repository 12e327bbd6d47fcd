/* Describes the causes that status_judge_program.c finds (status_text.h). */
#include "status_text.h"

#include <inttypes.h>

static void add_difference(struct line *line, const struct status_cause *cause)
{
    const bool states = cause->kind == STATUS_CAUSE_STATE_DIFFERS;
    line_add(line, "; %s", states ? "the members' states differ" : "warning: the members' results differ");
    line_add(line, ", first in entries %" PRIu64 " to %" PRIu64 ", and ", cause->amount, cause->other);
    line_add(line, "%s", cause->node != 0 ? "" : "no majority is known to agree among ");
    line_add_nodes(line, cause->nodes);
    if (cause->node != 0) {
        line_add(line, " %s in the minority", dgraft_node_set_count(cause->nodes) > 1 ? "are" : "is");
    }
    line_add(line_begin_advice(line), ": %s%s",
             states ? ""
                    : "that is harmless if `apply` returns unset bytes, such as the padding of a struct. Otherwise ",
             dgraft_remedy_for(TROUBLE_STATE_DIFFERS, CLUSTER_UNKNOWN));
}

static void add_too_old(struct line *line, const struct status_cause *cause)
{
    line_add(line, "; node %" PRIu64 " is too old: it understands version %" PRIu64 " of the commands, and ",
             cause->node, cause->amount);
    if (cause->other != 0) {
        line_add(line, "the cluster uses version %" PRIu64, cause->other);
    } else {
        line_add(line, "the cluster uses a later one");
    }
}

/* `nodes` is set if the cause stands for several members, whose snapshots are at the entries `amount` to `other`. */
static void add_load_differs(struct line *line, const struct status_cause *cause)
{
    line_add(line, "; the state that ");
    if (cause->nodes != 0) {
        line_add_nodes(line, cause->nodes);
    } else {
        line_add(line, "node %" PRIu64, cause->node);
    }
    line_add(line, " loaded differs from the one that was saved ");
    if (cause->other > cause->amount) {
        line_add(line, "(at entries %" PRIu64 " to %" PRIu64 ")", cause->amount, cause->other);
    } else {
        line_add(line, "at entry %" PRIu64, cause->amount);
    }
    line_add(line, ", and the fault may lie with the member that saved it");
}

void status_text_program(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    if (cause->kind == STATUS_CAUSE_TOO_OLD) {
        add_too_old(line, cause);
        status_text_remedy(line, judged, cause->node, TROUBLE_TOO_OLD);
    } else if (cause->kind == STATUS_CAUSE_LOAD_DIFFERS) {
        add_load_differs(line, cause);
        status_text_remedy(line, judged, cause->node, TROUBLE_STATE_DIFFERS);
    } else if (cause->kind == STATUS_CAUSE_TIME_AHEAD) {
        line_add(line, "; the log's time is ");
        line_add_duration(line, cause->amount);
        line_add(line, " ahead of the clock of node %" PRIu64, cause->node);
        status_text_remedy(line, judged, cause->node, TROUBLE_CLOCK);
    } else {
        add_difference(line, cause);
    }
}

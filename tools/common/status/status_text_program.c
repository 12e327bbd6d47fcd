/* Describes the causes that status_judge_program.c finds (status_text.h). */
#include "status_text.h"

#include <inttypes.h>

#define SEE_MANUAL "see \"When members differ\" in docs/operations.md"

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
    line_add(line_begin_advice(line), "%s",
             states ? ": " SEE_MANUAL
                    : ": that is harmless if `apply` returns unset bytes, such as the padding of a struct. "
                      "Otherwise " SEE_MANUAL);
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
    line_add(line_begin_advice(line), ". Start a newer program with the same directory");
}

void status_text_program(struct line *line, const struct status_cause *cause)
{
    if (cause->kind == STATUS_CAUSE_TOO_OLD) {
        add_too_old(line, cause);
    } else if (cause->kind == STATUS_CAUSE_LOAD_DIFFERS) {
        line_add(line, "; the state that node %" PRIu64 " loaded differs from the one that was saved at entry %" PRIu64,
                 cause->node, cause->amount);
        line_add(line_begin_advice(line), ": " SEE_MANUAL);
    } else if (cause->kind == STATUS_CAUSE_TIME_AHEAD) {
        line_add(line, "; the log's time is ");
        line_add_duration(line, cause->amount);
        line_add(line,
                 " ahead of the clock of node %" PRIu64
                 ": check the clocks. The log's time runs a little slower until the leader's clock has caught up",
                 cause->node);
    } else {
        add_difference(line, cause);
    }
}

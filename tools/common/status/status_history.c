/* Prints how far back logs reach (status_view.h). */
#include "status_view.h"

#include "status_line.h"
#include "tools/common/cli/time/cli_rfc3339.h"
#include "wire/posix/plural.h"

#include <inttypes.h>

static void print_reach(FILE *stream, const struct dgraft_history *history)
{
    char time[CLI_RFC3339_BYTES];
    (void)fprintf(stream, "reaches back to entry %" PRIu64, history->first);
    if (history->wall_ns != 0) {
        (void)fprintf(stream, " (%.19sZ)", cli_rfc3339(history->wall_ns, time));
    }
    (void)fputs(history->first > 1 ? ", if you have a backup from then on" : "", stream);
    if (history->kept_segments != 0) {
        (void)fprintf(stream, "; kept segments: %" PRIu64, history->kept_segments);
    }
}

void status_print_history(FILE *stream, const struct dgraft_history *history)
{
    print_reach(stream, history);
    (void)fputs("\n", stream);
}

void status_print_span(FILE *stream, const struct dgraft_history_span *span)
{
    char first[CLI_RFC3339_BYTES];
    char last[CLI_RFC3339_BYTES];
    (void)fprintf(stream, "  before a gap, it has entries %" PRIu64 " to %" PRIu64, span->first, span->last);
    if (span->first_wall_ns != 0) {
        (void)fprintf(stream, "\n    (%.19sZ to %.19sZ)", cli_rfc3339(span->first_wall_ns, first),
                      cli_rfc3339(span->last_wall_ns, last));
    } else if (span->last_wall_ns != 0) {
        (void)fprintf(stream, "\n    (until %.19sZ)", cli_rfc3339(span->last_wall_ns, last));
    }
    (void)fputs("\n", stream);
}

/* What the servers report together. */
struct history_summary {
    struct dgraft_history longest;
    dgraft_node_id furthest; /* the node that has that history; 0: none has any */
    dgraft_node_set as_long;
    dgraft_node_set with_gaps;
    uint64_t snapshot; /* the last entry of the newest one */
    uint64_t snapshot_bytes;
};

static void add_to_summary(struct history_summary *summary, dgraft_node_id node, const json_t *snapshots)
{
    const struct dgraft_history history = {status_number(snapshots, "history_first"),
                                           status_number(snapshots, "history_time_ms") * 1000000,
                                           status_number(snapshots, "kept_segments")};
    if (history.first != 0 && (summary->furthest == 0 || history.first < summary->longest.first)) {
        summary->longest = history;
        summary->furthest = node;
        summary->as_long = 0;
    } else if (history.first != 0 && history.first == summary->longest.first) {
        summary->as_long |= dgraft_node_set_of(node);
    }
    if (status_number(snapshots, "keep_log_ms") != 0 &&
        json_array_size(json_object_get(snapshots, "earlier_history")) > 0) {
        summary->with_gaps |= dgraft_node_set_of(node);
    }
    if (status_number(snapshots, "index") > summary->snapshot) {
        summary->snapshot = status_number(snapshots, "index");
        summary->snapshot_bytes = status_number(snapshots, "bytes");
    }
}

static void print_nodes(FILE *stream, const char *before, dgraft_node_set nodes, const char *after)
{
    char text[512];
    line_add_nodes(&(struct line){.text = text, .capacity = sizeof text}, nodes);
    (void)fprintf(stream, "%s%s%s", before, text, after);
}

void status_history_print(const struct status_view *view, FILE *stream)
{
    struct history_summary summary = {.snapshot = 0};
    for (const struct status_row *row = view->rows; row < view->rows + view->count; row++) {
        if (row->node >= 1 && row->node <= DGRAFT_NODE_ID_MAX) {
            add_to_summary(&summary, (dgraft_node_id)row->node, json_object_get(row->json, "snapshots"));
        }
    }

    if (summary.snapshot == 0) {
        return;
    }

    (void)fprintf(stream, "the newest snapshot holds all up to entry %" PRIu64 " (%" PRIu64 " byte%s)",
                  summary.snapshot, summary.snapshot_bytes, plural_s(summary.snapshot_bytes));
    if (summary.furthest != 0) {
        (void)fprintf(stream, "; the history of node %u ", summary.furthest);
        print_reach(stream, &summary.longest);
    }
    if (summary.as_long != 0) {
        print_nodes(stream, "; it is as long on ", summary.as_long, "");
    }
    if (summary.with_gaps != 0) {
        print_nodes(stream, "; there is more before a gap on ", summary.with_gaps, ": see `raftctl inspect DIR`");
    }
    (void)fputs("\n", stream);
}

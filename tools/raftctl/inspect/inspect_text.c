/* Prints the tables of `raftctl inspect` for people. A long table is shortened to its first and last rows. The first
 * pass collects all tables but that of the records, which the second pass prints. To keep the memory bounded, a
 * complete table of more than BATCH_ROWS_MAX batches is printed in a pass of its own. */
#include "inspect_hint.h"
#include "inspect_row.h"
#include "inspect_view.h"
#include "node/restore/verdict_visit.h"
#include "storage/inspection/inspect_bulk.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_wrap.h"
#include "tools/common/status/status_view.h"
#include "wire/posix/min_max.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define HEAD_ROWS      12u
#define TAIL_ROWS      12u
#define FINDINGS_MAX   200u
#define BATCH_ROWS_MAX ((uint64_t)(HEAD_ROWS + TAIL_ROWS) << 15) /* 786,432 rows take 44 MB */

/* The first and the last rows of a table. */
struct rows {
    const char *title;
    const char *heading;
    uint64_t count;
    char head[HEAD_ROWS][ROW_BYTES];
    char tail[TAIL_ROWS][ROW_BYTES]; /* a ring: row n after the head's is at n % TAIL_ROWS */
};

struct view {
    FILE *stream;
    const struct inspect_options *options;
    struct dgraft_fs *fs;
    struct inspect_result result;
    char members[1024]; /* of the last snapshot */
    struct rows slots;
    struct rows snapshots;
    struct rows segments;
    struct batch_row *batch_rows; /* HEAD_ROWS, and then a ring */
    uint64_t batch_capacity;
    uint64_t batches; /* that the options select */
    uint64_t records; /* that the options select */
    uint64_t records_passed;
    struct inspect_judge judge;
    FILE *findings; /* writes to findings_text, at most FINDINGS_MAX of them */
    char *findings_text;
    size_t findings_bytes;
    uint64_t findings_count;
};

/* Returns the buffer for the next row. */
static char *row_next(struct rows *rows)
{
    uint64_t number = rows->count++;
    return number < HEAD_ROWS ? rows->head[number] : rows->tail[(number - HEAD_ROWS) % TAIL_ROWS];
}

static struct batch_row *batch_row_at(const struct view *view, uint64_t number)
{
    if (number < HEAD_ROWS) {
        return &view->batch_rows[number];
    }
    return &view->batch_rows[HEAD_ROWS + (number - HEAD_ROWS) % (view->batch_capacity - HEAD_ROWS)];
}

/* Makes room for one more row of a complete table. If it cannot, the ring begins to overwrite rows. */
static void grow_batch_rows(struct view *view)
{
    if (view->options->rows != INSPECT_ROWS_ALL || view->batches != view->batch_capacity ||
        view->batches >= BATCH_ROWS_MAX) {
        return;
    }
    struct batch_row *larger = realloc(view->batch_rows, 2 * (size_t)view->batch_capacity * sizeof *larger);
    if (larger != NULL) {
        view->batch_rows = larger;
        view->batch_capacity *= 2;
    }
}

static void rows_print(FILE *stream, const struct rows *rows)
{
    uint64_t tail = dgraft_sub_or_zero(rows->count, HEAD_ROWS);
    if (rows->count == 0) {
        return;
    }

    (void)fprintf(stream, "\n%s (%" PRIu64 ")\n%s\n", rows->title, rows->count, rows->heading);
    for (uint64_t i = 0; i < rows->count && i < HEAD_ROWS; i++) {
        (void)fprintf(stream, "%s\n", rows->head[i]);
    }

    if (tail > TAIL_ROWS) {
        (void)fprintf(stream, "  ... %" PRIu64 " more\n", tail - TAIL_ROWS);
    }

    for (uint64_t i = dgraft_sub_or_zero(tail, TAIL_ROWS); i < tail; i++) {
        (void)fprintf(stream, "%s\n", rows->tail[i % TAIL_ROWS]);
    }
}

static void on_slot(void *context, const char *path, const struct dgraft_state_slot *slot)
{
    struct view *view = context;
    (void)path;
    inspect_row_slot(slot, row_next(&view->slots));
}

static void on_segment(void *context, const char *path, const struct dgraft_segment_header *header)
{
    struct view *view = context;
    inspect_row_segment(path, header, row_next(&view->segments));
}

static void on_snapshot(void *context, const char *path, const struct dgraft_snapshot_header *header)
{
    struct view *view = context;
    struct dgraft_members members;
    if (inspect_snapshot_members(view->fs, path, header, &members)) {
        inspect_hint_members(&members, view->members, sizeof(view->members));
    }
    inspect_row_snapshot(header, row_next(&view->snapshots));
}

static void on_batch(void *context, const char *path, const struct dgraft_batch *batch)
{
    struct view *view = context;
    if (inspect_wants_batch(view->options, batch)) {
        grow_batch_rows(view);
        *batch_row_at(view, view->batches++) = inspect_row_of_batch(path, batch);
    }
}

static void on_record(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                      enum dgraft_refusal refusal)
{
    struct view *view = context;
    (void)path, (void)offset, (void)refusal;
    view->records += inspect_wants_record(view->options, record) ? 1 : 0;
}

static void stream_batch(void *context, const char *path, const struct dgraft_batch *batch)
{
    const struct view *view = context;
    if (inspect_wants_batch(view->options, batch)) {
        inspect_text_batch(view->stream, path, batch);
    }
}

static void judge_snapshot(void *context, const char *path, const struct dgraft_snapshot_header *header)
{
    struct view *view = context;
    inspect_judge_snapshot(&view->judge, view->fs, path, header);
}

static void judge_segment(void *context, const char *path, const struct dgraft_segment_header *header)
{
    struct view *view = context;
    (void)path;
    inspect_judge_segment(&view->judge, header);
}

static void judge_batch(void *context, const char *path, const struct dgraft_batch *batch)
{
    struct view *view = context;
    (void)path;
    inspect_judge_batch(&view->judge, batch);
}

static void stream_record(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                          enum dgraft_refusal refusal)
{
    struct view *view = context;
    const enum inspect_status status = inspect_judge_record(&view->judge, record, refusal);
    (void)path, (void)offset;
    if (!inspect_wants_record(view->options, record)) {
        return;
    }

    const uint64_t row = view->records_passed++;
    if (view->options->rows == INSPECT_ROWS_ALL || row < HEAD_ROWS ||
        (row < view->records && view->records - row <= TAIL_ROWS)) {
        inspect_text_record(view->stream, view->options, record, refusal, status);
    } else if (row == HEAD_ROWS && row < view->records) {
        (void)fprintf(view->stream, "  ... %" PRIu64 " more (--records shows all, --from and --to a part)\n",
                      view->records - HEAD_ROWS - TAIL_ROWS);
    }
}

/* Formats a finding as it will be printed. Findings are printed at the end, when their number is known. */
static void on_finding(void *context, const char *path, uint64_t offset, enum dgraft_severity severity,
                       const char *text, const char *remedy)
{
    struct view *view = context;
    char where[256];
    char what[2 * DGRAFT_WHY_BYTES];
    if (view->findings_count++ >= FINDINGS_MAX) {
        return;
    }
    if (view->findings == NULL) {
        view->findings = open_memstream(&view->findings_text, &view->findings_bytes);
    }
    if (view->findings == NULL) {
        return;
    }

    char line[sizeof(where) + sizeof(what) + 64];
    (void)snprintf(line, sizeof(line), "%s at %" PRIu64 ": %s", cli_escape_text(path, where, sizeof(where)), offset,
                   cli_escape_text(text, what, sizeof(what)));
    (void)fputs(severity == DGRAFT_SEVERITY_DAMAGE  ? "  DAMAGE  "
                : severity == DGRAFT_SEVERITY_NEWER ? "  newer   "
                                                    : "  note    ",
                view->findings);
    cli_wrap(view->findings, line, 10, 10);
    (void)fputs("          do: ", view->findings);
    cli_wrap(view->findings, cli_escape_text(remedy, what, sizeof(what)), 14, 14);
}

/* Prints the contents of a single inspected snapshot, except for the state machine's part. */
static void print_snapshot(const struct view *view, const struct dgraft_inspect_summary *summary)
{
    if (summary->snapshot.index != 0) {
        (void)fprintf(view->stream, "  a snapshot of all up to entry %" PRIu64 " of term %" PRIu64 "\n",
                      summary->snapshot.index, summary->snapshot.term);
    }
    (void)fputs("  members ", view->stream);
    cli_wrap(view->stream, view->members[0] == '\0' ? "cannot be read" : view->members, 10, 10);
}

/* Returns whether a start closes the gap after a span. It repairs only its log, and only after the snapshot. */
static bool is_gap_repairable(const struct dgraft_verdict *verdict, const struct dgraft_history_span *span)
{
    const struct dgraft_inspect_summary *summary = &verdict->summary;
    if (summary->damages == 0 || verdict->start == DGRAFT_START_IS_REFUSED) {
        return false;
    }
    if (summary->missing_count > 0 && summary->missing[0].first <= span->first &&
        span->last <= summary->missing[0].last) {
        return false; /* the span is kept history, and the snapshot after it is lost */
    }
    return summary->first.index != 0 && summary->first.index <= span->last + 1 && summary->snapshot.index <= span->last;
}

static void print_identity(const struct view *view, const char *path, const struct dgraft_inspect_summary *summary)
{
    const bool alone = view->snapshots.count == 1 && view->slots.count == 0 && view->segments.count == 0;
    char escaped[1024];
    (void)fprintf(view->stream, "%s\n", cli_escape_text(path, escaped, sizeof(escaped)));
    if (!summary->has_identity) {
        (void)fprintf(view->stream, "  its owner cannot be read\n");
        return;
    }

    if (summary->term == DGRAFT_ARCHIVE_TERM) {
        (void)fprintf(view->stream, "  of an archive of cluster %s\n  cluster id %016" PRIx64 "\n",
                      cli_escape_text(summary->identity.cluster_name, escaped, sizeof(escaped)),
                      summary->identity.cluster);
        return;
    }

    (void)fprintf(view->stream, "  node %u of cluster %s\n  cluster id %016" PRIx64 ", store %016" PRIx64 "%s\n",
                  summary->identity.node, cli_escape_text(summary->identity.cluster_name, escaped, sizeof(escaped)),
                  summary->identity.cluster, summary->identity.store,
                  alone              ? ""
                  : summary->running ? ", running"
                                     : ", not running");
    if (view->options->foreign) {
        (void)fputs("  the data of another program, not of raftd\n", view->stream);
    }
    if (alone) {
        print_snapshot(view, summary);
        return;
    }

    (void)fprintf(view->stream, "  term %" PRIu64 ", vote ", summary->term);
    (void)fprintf(view->stream, summary->vote == 0 ? "none" : "for node %u", summary->vote);
    (void)fprintf(view->stream, "; durable up to entry %" PRIu64 " of term %" PRIu64 ", commit at least %" PRIu64 "\n",
                  summary->floor.index, summary->floor.term, summary->commit);
    const struct dgraft_history_report *history = &view->result.verdict.history;
    if (summary->snapshot.index != 0 && history->unbroken.first != 0) {
        (void)fputs("  its history ", view->stream);
        status_print_history(view->stream, &history->unbroken);
    }

    for (uint32_t i = history->earlier.count; i-- > 0;) {
        status_print_span(view->stream, &history->earlier.items[i]);
        if (!is_gap_repairable(&view->result.verdict, &history->earlier.items[i])) {
            (void)fputs("    later points need a backup from after the gap\n", view->stream);
        }
    }

    if (summary->spares > 0) {
        (void)fprintf(view->stream, "  %" PRIu64 " segment%s prepared for later\n", summary->spares,
                      summary->spares == 1 ? "" : "s");
    }
}

/* Prints a table in a pass of its own. */
static void print_pass(struct view *view, const char *path, struct dgraft_inspect_visitor visitor)
{
    visitor.context = view;
    if (dgraft_inspect_again(view->fs, path, &visitor, &view->result.verdict.summary, NULL) != DGRAFT_OK) {
        (void)fprintf(view->stream, "  ... stopped: the rest was readable a moment ago, and no longer is\n");
    }
}

static void print_batches(struct view *view, const char *path)
{
    const uint64_t omitted = dgraft_sub_or_zero(view->batches, view->batch_capacity);
    (void)fprintf(view->stream, "\nbatches (%" PRIu64 ")\n", view->batches);
    inspect_text_batch_heading(view->stream, view->batches != 0 ? batch_row_at(view, view->batches - 1)->keep : 0);
    if (omitted != 0 && view->options->rows == INSPECT_ROWS_ALL) {
        print_pass(view, path, (struct dgraft_inspect_visitor){.batch = stream_batch});
        return;
    }

    for (uint64_t i = 0; i < view->batches; i++) {
        if (i == HEAD_ROWS && omitted != 0) {
            (void)fprintf(view->stream, "  ... %" PRIu64 " more (--records shows all)\n", omitted);
            i += omitted;
        }
        inspect_row_print_batch(view->stream, batch_row_at(view, i));
    }
}

static void print_records(struct view *view, const char *path)
{
    view->judge.history = &view->result.history;
    (void)fprintf(view->stream, "\nrecords (%" PRIu64 ")\n%s\n", view->records, RECORDS_HEADING);
    print_pass(
        view, path,
        (struct dgraft_inspect_visitor){
            .snapshot = judge_snapshot, .segment = judge_segment, .batch = judge_batch, .record = stream_record});
    inspect_judge_free(&view->judge);
}

static void print_tables(struct view *view, const char *path)
{
    rows_print(view->stream, &view->slots);
    rows_print(view->stream, &view->snapshots);
    rows_print(view->stream, &view->segments);
    if (view->batches > 0) {
        print_batches(view, path);
    }
    if (view->records > 0) {
        print_records(view, path);
    }
    if (view->findings_count != 0) {
        const bool kept = view->findings != NULL && fflush(view->findings) == 0;
        (void)fprintf(view->stream, "\nfindings (%" PRIu64 ")\n%s", view->findings_count,
                      kept ? view->findings_text : "  (out of memory)\n");
    }
    if (view->findings_count > FINDINGS_MAX) {
        (void)fprintf(view->stream, "  ... %" PRIu64 " more (--json shows all)\n", view->findings_count - FINDINGS_MAX);
    }
    (void)fputs("\n", view->stream);
}

static void print_interruption(FILE *stream, const struct inspect_result *result)
{
    char text[APPLY_MARKER_TEXT_BYTES];
    if (result->interruption.times != 0 && !inspect_verdict_has_crash(result)) {
        (void)fputs("note: ", stream);
        cli_wrap(stream, dgraft_apply_marker_describe(&result->interruption, text), 6, 6);
        (void)fputs("\n", stream);
    }
}

static void clear_tables(void *context)
{
    struct view *view = context;
    view->slots = (struct rows){.title = "state slots", .heading = SLOTS_HEADING};
    view->snapshots = (struct rows){.title = "snapshots", .heading = SNAPSHOTS_HEADING};
    view->segments = (struct rows){.title = "segments", .heading = SEGMENTS_HEADING};
    view->batches = view->records = view->findings_count = 0;

    if (view->findings != NULL) {
        (void)fclose(view->findings);
    }
    free(view->findings_text);
    view->findings = NULL;
    view->findings_text = NULL;
}

bool inspect_show_text(FILE *stream, struct dgraft_fs *fs, const char *path, const struct inspect_options *options)
{
    struct inspect_options own = *options;
    const size_t batch_capacity = HEAD_ROWS + TAIL_ROWS;
    struct batch_row *batch_rows = malloc(batch_capacity * sizeof *batch_rows);
    struct view *view = calloc(1, sizeof(*view));
    char line[INSPECT_VERDICT_BYTES];
    char escaped[1024];
    if (view == NULL || batch_rows == NULL) {
        free(view);
        free(batch_rows);
        (void)fputs("raftctl inspect: out of memory\n", stderr);
        return false;
    }

    struct inspect_result *result = &view->result;
    view->stream = stream;
    view->fs = fs;
    view->options = &own;
    view->batch_rows = batch_rows;
    view->batch_capacity = batch_capacity;
    const bool rows = options->rows != INSPECT_ROWS_NONE && !options->quiet;
    struct dgraft_inspect_visitor visitor = {.context = view,
                                             .state_slot = on_slot,
                                             .segment = on_segment,
                                             .snapshot = on_snapshot,
                                             .batch = rows ? on_batch : NULL,
                                             .record = rows ? on_record : NULL,
                                             .finding = on_finding};
    inspect_run(fs, path, &(struct verdict_visitor){visitor, clear_tables}, &own, result);

    if (!options->quiet && result->status == DGRAFT_OK) {
        print_identity(view, path, &result->verdict.summary);
        print_tables(view, path);
        print_interruption(stream, result);
    }
    (void)fprintf(stream, "%s: ", cli_escape_text(path, escaped, sizeof(escaped)));
    cli_escape_print(stream, inspect_verdict(result, line, sizeof(line)));

    clear_tables(view);
    inspect_history_free(&result->history);
    free(view->batch_rows);
    const bool healthy = inspect_healthy(result);
    free(view);
    return healthy;
}

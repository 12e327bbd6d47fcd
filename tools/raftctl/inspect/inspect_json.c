/* Prints one JSON object per line, in the order of the files, without keeping anything, so a log may have any size. */
#include "inspect_hint.h"
#include "inspect_object.h"
#include "inspect_payload.h"
#include "inspect_view.h"
#include "storage/inspection/inspect_bulk.h"
#include "tools/raftctl/common/finding_report.h"
#include "tools/raftctl/common/json_output.h"
#include "wire/posix/time_units.h"

#include <stdlib.h>

struct json_view {
    FILE *stream;
    const struct inspect_options *options;
    struct dgraft_fs *fs;
    struct inspect_result result;
    struct inspect_judge judge;
};

static void set_verdict(json_t *object, enum dgraft_refusal refusal)
{
    json_object_set_new(object, "verdict", json_string(refusal == DGRAFT_ACCEPT ? "ok" : dgraft_refusal_name(refusal)));
}

static void set_identity(json_t *object, const struct dgraft_identity *identity)
{
    json_object_set_new(object, "cluster", output_text(identity->cluster_name));
    json_object_set_new(object, "cluster_id", output_id(identity->cluster));
    json_object_set_new(object, "store", output_id(identity->store));
    output_set_number(object, "node", identity->node);
    output_set_number(object, "group", identity->group);
}

static void on_slot(void *context, const char *path, const struct dgraft_state_slot *slot)
{
    struct json_view *view = context;
    json_t *object = output_object("state_slot", path);
    output_set_number(object, "offset", slot->offset);
    output_set_number(object, "slot", slot->slot);
    set_verdict(object, slot->refusal);
    if (slot->refusal == DGRAFT_ACCEPT) {
        set_identity(object, &slot->identity);
        output_set_number(object, "version", slot->version);
        output_set_number(object, "term", slot->term);
        output_set_number(object, "vote", slot->vote);
        output_set_number(object, "generation", slot->generation);
        output_set_number(object, "batch", slot->batch);
        output_set_number(object, "floor_index", slot->floor.index);
        output_set_number(object, "floor_term", slot->floor.term);
    }
    inspect_object_print(view->stream, object);
}

static void on_segment(void *context, const char *path, const struct dgraft_segment_header *header)
{
    struct json_view *view = context;
    json_t *object = output_object("segment", path);
    inspect_judge_segment(&view->judge, header);
    set_verdict(object, header->refusal);
    output_set_number(object, "file_bytes", header->file_bytes);
    if (header->refusal == DGRAFT_ACCEPT) {
        set_identity(object, &header->identity);
        output_set_number(object, "sequence", header->sequence);
        output_set_number(object, "first_batch", header->first_batch);
        output_set_number(object, "follows", header->follows);
        output_set_number(object, "chain", header->chain);
        output_set_number(object, "first", header->first);
        output_set_number(object, "format_version", header->version);
    }
    inspect_object_print(view->stream, object);
}

static void on_snapshot(void *context, const char *path, const struct dgraft_snapshot_header *header)
{
    struct json_view *view = context;
    struct dgraft_members members;
    json_t *object = output_object("snapshot", path);

    inspect_judge_snapshot(&view->judge, view->fs, path, header);
    set_verdict(object, header->refusal);
    output_set_number(object, "file_bytes", header->file_bytes);
    if (header->refusal == DGRAFT_ACCEPT) {
        set_identity(object, &header->identity);
        output_set_number(object, "index", header->snapshot.position.index);
        output_set_number(object, "term", header->snapshot.position.term);
        output_set_number(object, "bytes", header->snapshot.size);
        json_object_set_new(object, "digest", output_id(header->snapshot.digest));
        if (inspect_snapshot_members(view->fs, path, header, &members)) {
            json_object_set_new(object, "members", inspect_members_value(&members));
        }
    }
    inspect_object_print(view->stream, object);
}

void inspect_json_batch(FILE *stream, const char *path, const struct dgraft_batch *batch)
{
    json_t *object = output_object("batch", path);
    output_set_number(object, "offset", batch->offset);
    set_verdict(object, batch->refusal);
    if (batch->refusal == DGRAFT_ACCEPT) {
        output_set_number(object, "length", batch->length);
        output_set_number(object, "number", batch->number);
        output_set_number(object, "checksum", batch->checksum);
        output_set_number(object, "previous", batch->previous);
        output_set_number(object, "keep", batch->keep);
        output_set_number(object, "first", batch->first);
        output_set_number(object, "count", batch->count);
        output_set_number(object, "floor_index", batch->floor.index);
        output_set_number(object, "floor_term", batch->floor.term);
        output_set_number(object, "commit", batch->commit);
        output_set_number(object, "membership", batch->membership);
        output_set_number(object, "wall_clock_ns", batch->wall_clock_ns);
        output_set_number(object, "state_version", batch->saves);
        output_set_number(object, "state_term", batch->term);
        json_object_set_new(object, "mends", json_boolean(batch->mends));
        json_object_set_new(object, "records_hash",
                            batch->records_hash != 0 ? output_id(batch->records_hash) : json_null());
    }
    inspect_object_print(stream, object);
}

/* Adds the bytes that the program submitted, without the library's head, unless `payload` has their key and value. */
static void set_command(json_t *object, enum inspect_payload form, const struct dgraft_record *record)
{
    const uint8_t *bytes = record->payload + inspect_head_bytes(record);
    const size_t size = record->entry.payload_bytes - inspect_head_bytes(record);
    if (record->entry.kind != DGRAFT_ENTRY_COMMAND || form == INSPECT_PAYLOAD_JSON) {
        return;
    }
    if (form == INSPECT_PAYLOAD_HEX) {
        json_object_set_new(object, "command_hex", output_hex(bytes, size));
    } else {
        output_set_bytes(object, "command", bytes, size);
    }
}

void inspect_json_record(FILE *stream, const struct inspect_options *options, const char *path, uint64_t offset,
                         const struct dgraft_record *record, enum dgraft_refusal refusal, enum inspect_status status)
{
    json_t *object = output_object("record", path);
    output_set_number(object, "offset", offset);
    set_verdict(object, refusal);
    output_set_number(object, "index", record->entry.index);
    output_set_number(object, "term", record->entry.term);
    json_object_set_new(object, "kind", json_string(inspect_kind_name(record->entry.kind)));
    output_set_number(object, "tag", record->tag);
    output_set_number(object, "length", record->entry.payload_bytes);
    output_set_number(object, "checksum", record->entry.checksum);
    char *hint = inspect_hint_whole(options, record, refusal);
    json_object_set_new(object, "hint", json_string(hint == NULL ? "(out of memory)" : hint));
    free(hint);
    inspect_object_entry(object, record, refusal, status);
    json_t *payload = inspect_payload_value(inspect_payload_form(options), record, refusal);
    if (payload != NULL) {
        json_object_set_new(object, "payload", payload);
        set_command(object, inspect_payload_form(options), record);
    }
    inspect_object_print(stream, object);
}

/* Returns whether a running node has written the current batch after the first pass, so that the summary lacks it. */
static bool is_late(const struct json_view *view)
{
    return view->result.verdict.summary.running && view->judge.intact &&
           inspect_place_before(view->result.history.end, view->judge.reading);
}

static void on_batch(void *context, const char *path, const struct dgraft_batch *batch)
{
    struct json_view *view = context;
    inspect_judge_batch(&view->judge, batch);
    if (!is_late(view) && inspect_wants_batch(view->options, batch)) {
        inspect_json_batch(view->stream, path, batch);
    }
}

static void on_record(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                      enum dgraft_refusal refusal)
{
    struct json_view *view = context;
    const enum inspect_status status = inspect_judge_record(&view->judge, record, refusal);
    if (!is_late(view) && inspect_wants_record(view->options, record)) {
        inspect_json_record(view->stream, view->options, path, offset, record, refusal, status);
    }
}

static void on_finding(void *context, const char *path, uint64_t offset, enum dgraft_severity severity,
                       const char *sentence, const char *remedy)
{
    struct json_view *view = context;
    json_t *object = output_object("finding", path);
    output_set_number(object, "offset", offset);
    json_object_set_new(object, "severity",
                        json_string(severity == DGRAFT_SEVERITY_DAMAGE  ? "damage"
                                    : severity == DGRAFT_SEVERITY_NEWER ? "newer"
                                                                        : "note"));
    json_object_set_new(object, "text", output_text(sentence));
    json_object_set_new(object, "remedy", output_text(remedy));
    inspect_object_print(view->stream, object);
}

static json_t *stretches(const struct dgraft_inspect_stretch *items, uint32_t count)
{
    json_t *array = json_array();
    for (uint32_t i = 0; i < count; i++) {
        json_t *object = json_object();
        output_set_number(object, "first", items[i].first);
        output_set_number(object, "last", items[i].last);
        json_array_append_new(array, object);
    }
    return array;
}

static void set_interruption(json_t *summary, const struct apply_interruption *interruption)
{
    char sentence[APPLY_MARKER_TEXT_BYTES];
    if (interruption->times == 0) {
        return;
    }
    json_t *object = json_object();
    output_set_number(object, "first", interruption->first);
    output_set_number(object, "last", interruption->last);
    output_set_number(object, "times", interruption->times);
    json_object_set_new(object, "text", json_string(dgraft_apply_marker_describe(interruption, sentence)));
    json_object_set_new(summary, "interrupted_apply", object);
}

static void set_findings(json_t *object, const struct inspect_result *result)
{
    const struct dgraft_verdict *verdict = &result->verdict;
    const struct dgraft_history_report *history = &verdict->history;
    json_t *spans = json_array();
    json_t *findings = json_array();

    for (const struct dgraft_history_span *span = history->earlier.items;
         span < history->earlier.items + history->earlier.count; span++) {
        json_array_append_new(spans, json_pack("{so so so so}", "first", output_number(span->first), "last",
                                               output_number(span->last), "first_time_ms",
                                               output_number(span->first_wall_ns / NS_PER_MS), "last_time_ms",
                                               output_number(span->last_wall_ns / NS_PER_MS)));
    }

    for (uint32_t i = 0; i < verdict->count; i++) {
        json_array_append_new(findings, finding_json(&verdict->findings[i]));
    }

    output_set_number(object, "history_first", history->unbroken.first);
    output_set_number(object, "history_time_ms", history->unbroken.wall_ns / NS_PER_MS);
    output_set_number(object, "kept_segments", history->unbroken.kept_segments);
    json_object_set_new(object, "earlier_history", spans);
    json_object_set_new(object, "findings", findings);
    json_object_set_new(object, "needs_address", json_boolean(verdict->start == DGRAFT_START_NEEDS_ADDRESS));
    if (result->has_database) {
        json_object_set_new(object, "database_checked", json_false());
    }
}

void inspect_json_summary(FILE *stream, const char *path, const struct inspect_result *result)
{
    const struct dgraft_verdict *verdict = &result->verdict;
    const struct dgraft_inspect_summary *summary = &verdict->summary;
    char line[INSPECT_VERDICT_BYTES];
    json_t *object = output_object("summary", path);

    json_object_set_new(object, "verdict", json_string(inspect_verdict_word(result)));
    json_object_set_new(object, "status", json_string(dgraft_status_name(result->status)));
    json_object_set_new(object, "text", output_text(inspect_verdict(result, line, sizeof(line))));
    json_object_set_new(object, "incomplete", json_boolean(summary->incomplete));
    if (inspect_readable(result)) {
        if (summary->has_identity) {
            set_identity(object, &summary->identity);
        }
        json_object_set_new(object, "running", json_boolean(summary->running));
        output_set_number(object, "term", summary->term);
        output_set_number(object, "vote", summary->vote);
        output_set_number(object, "snapshot", summary->snapshot.index);
        output_set_number(object, "first", summary->first.index);
        output_set_number(object, "last", summary->last.index);
        output_set_number(object, "last_term", summary->last.term);
        output_set_number(object, "floor_index", summary->floor.index);
        output_set_number(object, "floor_term", summary->floor.term);
        output_set_number(object, "commit", summary->commit);
        output_set_number(object, "segments", summary->segments);
        output_set_number(object, "spares", summary->spares);
        output_set_number(object, "batches", summary->batches);
        output_set_number(object, "records", summary->records);
        output_set_number(object, "torn_bytes", summary->torn_bytes);
        output_set_number(object, "notes", summary->notes);
        output_set_number(object, "damages", summary->damages);
        output_set_number(object, "mended", summary->mended);
        json_object_set_new(object, "missing", stretches(summary->missing, summary->missing_count));
        output_set_number(object, "salvaged", summary->salvaged);
        json_object_set_new(object, "refused",
                            json_boolean(summary->refused || verdict->start == DGRAFT_START_IS_REFUSED));
        json_object_set_new(object, "recovering", json_boolean(summary->recovering));
        json_object_set_new(object, "end_lost", json_boolean(summary->end_lost));
        json_object_set_new(object, "suspect", json_boolean(dgraft_verdict_has(verdict, DGRAFT_FINDING_SUSPECT)));
        set_interruption(object, &result->interruption);
        set_findings(object, result);
    }
    inspect_object_print(stream, object);
}

bool inspect_show_json(FILE *stream, struct dgraft_fs *fs, const char *path, const struct inspect_options *options)
{
    struct inspect_options own = *options;
    struct json_view view = {.stream = stream, .options = &own, .fs = fs};
    bool rows = options->rows != INSPECT_ROWS_NONE && !options->quiet;
    struct dgraft_inspect_visitor visitor = {.context = &view,
                                             .state_slot = on_slot,
                                             .segment = on_segment,
                                             .snapshot = on_snapshot,
                                             .batch = rows ? on_batch : NULL,
                                             .record = rows ? on_record : NULL,
                                             .finding = on_finding};
    struct inspect_result *result = &view.result;
    inspect_run(fs, path, NULL, &own, result);

    view.judge.history = &result->history;
    if (!options->quiet) {
        struct dgraft_why why = {.text = ""};
        const enum dgraft_status status = dgraft_inspect_again(fs, path, &visitor, &result->verdict.summary, &why);
        if (status != DGRAFT_OK) {
            result->status = status;
            result->why = why;
        }
    }

    inspect_judge_free(&view.judge);
    inspect_history_free(&result->history);
    inspect_json_summary(stream, path, &view.result);
    return inspect_healthy(&view.result);
}

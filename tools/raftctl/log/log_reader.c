/* The second pass over a log (log_reader.h). Sessions and conditions depend on all earlier entries, so every record is
 * judged, whatever the filters say. */
#include "log_reader.h"

#include "log_grep.h"
#include "tools/raftctl/inspect/inspect_follow.h"
#include "wire/posix/min_max.h"

/* Reports a range of entries before the batch at `place`, as far as the filter may select them. Returns whether it did. */
static bool report_range(const struct log_reader *reader, struct inspect_place place, const char *type,
                         struct dgraft_inspect_stretch range, const char *text)
{
    const struct log_summary *summary = reader->summary;
    const struct log_filter *filter = &summary->options->filter;
    range.first = dgraft_max(range.first, filter->from);
    range.last = dgraft_min(range.last, filter->to);
    if (reader->counting || !inspect_place_before(reader->begin.place, place) || range.first > range.last) {
        return false;
    }
    log_print_range(summary->options, summary->path, type, range, text);
    return true;
}

/* Reports the entries from the next one to `last`, except those that a repair at or after `place` has restored. */
static void report_gap(struct log_reader *reader, struct inspect_place place, dgraft_index last, const char *text)
{
    const struct log_summary *summary = reader->summary;
    struct dgraft_inspect_stretch rest = {reader->next, last};
    if (reader->passed_until || !inspect_place_before(summary->before_since, place)) {
        return; /* the log's time never falls, so a gap outside of --since and --until hides no match */
    }

    for (size_t i = 0; i < summary->repair_count && summary->repairs[i].entries.first <= last; i++) {
        const struct log_repair *repair = &summary->repairs[i];
        if (!inspect_place_before(repair->place, place)) {
            const struct dgraft_inspect_stretch before = {rest.first, repair->entries.first - 1};
            reader->has_gap |= report_range(reader, place, "gap", before, text);
            rest.first = dgraft_max(rest.first, repair->entries.last + 1);
        }
    }
    reader->has_gap |= report_range(reader, place, "gap", rest, text);
}

/* Says what happened between the entries so far and a batch, if it does not continue them. */
static void report_jump(struct log_reader *reader, const struct dgraft_batch *batch, struct inspect_place place)
{
    if (!batch->mends && batch->first < reader->next && reader->following) {
        (void)report_range(reader, place, "replaced", (struct dgraft_inspect_stretch){batch->first, reader->next - 1},
                           "were replaced: a new leader truncated them");
    } else if (batch->restart && batch->keep <= reader->summary->inherited && reader->next != 0) {
        (void)report_range(reader, place, "restored", (struct dgraft_inspect_stretch){reader->next, batch->keep},
                           "belong to the cluster from which this one was restored");
    } else if (batch->keep >= reader->next && reader->next != 0) {
        /* A node does not repair entries that a new leader has truncated. */
        report_gap(reader, place, dgraft_min(batch->keep, reader->judge.kept_to),
                   batch->restart ? "are skipped: the node received a snapshot instead"
                                  : "are damaged here, or were removed after a snapshot");
    }

    if (batch->mends) {
        (void)report_range(reader, place, "repaired",
                           (struct dgraft_inspect_stretch){batch->first, batch->first + batch->count - 1},
                           "follow out of order: the node fetched them to repair damage");
    }
    reader->next = batch->keep + 1 + (batch->mends ? 0 : batch->count);
}

static void read_snapshot(void *context, const char *path, const struct dgraft_snapshot_header *header)
{
    struct log_reader *reader = context;
    const struct log_summary *summary = reader->summary;
    inspect_judge_snapshot(&reader->judge, summary->fs, path, header);
    if (header->refusal == DGRAFT_ACCEPT) {
        log_conditions_load(summary->conditions, summary->fs, path, &header->snapshot);
    }
}

static void read_segment(void *context, const char *path, const struct dgraft_segment_header *header)
{
    struct log_reader *reader = context;
    (void)path;
    inspect_judge_segment(&reader->judge, header);
}

/* Makes the judge say what each entry is once the commit index passes it. UNCOMMITTED then means that a missing batch
 * may have replaced the entry. */
static void judge_batch(struct log_reader *reader, const struct dgraft_batch *batch)
{
    struct inspect_history later = reader->summary->history;
    struct inspect_judge later_judge = {.history = &later, .reading = reader->judge.reading};
    later.commit = UINT64_MAX;
    inspect_judge_batch(&later_judge, batch);
    inspect_judge_batch(&reader->judge, batch);
    reader->committed_to = reader->judge.committed_to;
    reader->judge.committed_to = later_judge.committed_to;
}

static void read_batch(void *context, const char *path, const struct dgraft_batch *batch)
{
    struct log_reader *reader = context;
    const struct inspect_place place = {reader->judge.reading.sequence, batch->offset};
    const bool summarized = !inspect_place_before(reader->summary->history.end, place);
    const bool intact = batch->refusal == DGRAFT_ACCEPT;
    (void)path;

    reader->batch = *batch;
    if (intact) {
        reader->skipping = !summarized || !inspect_place_before(reader->judged_to, place);
    } else { /* at the end, it is an unfinished write, unless damage was found */
        reader->skipping = reader->following || !(summarized || reader->summary->damaged);
    }
    if (reader->skipping) {
        return;
    }
    if (batch->restart || (intact && batch->keep == 1 && batch->number != reader->number + 1)) {
        /* A restored cluster has entry 1, and then restarts with a state that no entry describes. That batch may be lost. */
        log_conditions_forget(reader->summary->conditions);
    }
    if (intact) {
        reader->number = batch->number;
    }

    judge_batch(reader, batch);
    if (intact) {
        reader->judged_to = place;
    }

    reader->repeating = intact && !inspect_place_before(reader->shown_to, place);
    if (intact && !reader->repeating) {
        reader->shown_to = place;
        report_jump(reader, batch, place);
    }
}

static void judge_line(struct log_reader *reader, struct log_line *line, enum dgraft_refusal refusal)
{
    const struct dgraft_record *record = line->entry.record;
    const enum inspect_status status = inspect_judge_record(&reader->judge, record, refusal);
    const bool applied = status == INSPECT_STATUS_OK || status == INSPECT_STATUS_UNVERIFIED;
    enum log_condition condition = status == INSPECT_STATUS_REPLACED ? LOG_CONDITION_NONE : LOG_CONDITION_UNKNOWN;
    if (status != INSPECT_STATUS_REPLACED && status != INSPECT_STATUS_DAMAGED && !reader->batch.mends) {
        const struct log_filter *filter = &reader->summary->options->filter;
        const bool late = record->log_time_ns > filter->until_ns;
        reader->passed_end = late || record->entry.index >= filter->to;
        if (record->entry.index <= reader->judge.committed_to) {
            reader->passed_until = late;
            condition = log_conditions_apply(reader->summary->conditions, &line->entry, status);
        }
    }

    line->condition = log_entry_has_condition(&line->entry) ? condition : LOG_CONDITION_NONE;
    line->once_committed = status;
    line->status = applied && record->entry.index > reader->committed_to ? INSPECT_STATUS_UNCOMMITTED : status;
}

static void offer_line(struct log_reader *reader, struct log_line *line)
{
    const struct log_options *options = reader->summary->options;
    const struct log_entry *entry = &line->entry;
    if (!log_filter_selects(&options->filter, entry) ||
        !log_filter_finds(&reader->summary->needle, entry->bytes, entry->size)) {
        return;
    }
    if (options->decoder != NULL && entry->record->entry.kind == DGRAFT_ENTRY_COMMAND && entry->bytes != NULL &&
        (!reader->counting || options->filter.text != NULL)) {
        line->decoded = log_decoder_ask(options->decoder, entry, &line->decoded_bytes);
    }
    if (entry->bytes != NULL && !log_entry_is_intact(entry)) {
        line->status = INSPECT_STATUS_DAMAGED; /* before it was written: the batch's checksum is correct */
        reader->damaged = true;
    }

    struct log_line later = *line; /* --follow --grep failed must not miss a write that is not committed yet */
    later.status = line->once_committed;
    if (log_grep_matches(&options->filter, line) || (options->mode == LOG_MODE_FOLLOW && later.status != line->status &&
                                                     log_grep_matches(&options->filter, &later))) {
        reader->found(reader->context, line, reader->judge.reading);
    }
}

static void read_record(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                        enum dgraft_refusal refusal)
{
    struct log_reader *reader = context;
    struct dgraft_record readable = *record;
    struct log_line line = {.decoded = NULL};

    (void)path, (void)offset;
    if (reader->skipping || !log_batch_has(&reader->batch, record) ||
        (refusal != DGRAFT_ACCEPT && record->entry.term == 0)) {
        return;
    }

    readable.payload = refusal == DGRAFT_ACCEPT ? record->payload : NULL;
    log_entry_view(&readable, reader->summary->owner, &line.entry);
    judge_line(reader, &line, refusal);
    const struct inspect_place place = reader->judge.reading;
    const bool begun =
        inspect_place_before(reader->begin.place, place) ||
        (!inspect_place_before(place, reader->begin.place) && record->entry.index >= reader->begin.index);
    if (begun && !reader->repeating) {
        offer_line(reader, &line);
    }
}

static struct dgraft_inspect_visitor reader_visitor(struct log_reader *reader)
{
    return (struct dgraft_inspect_visitor){.context = reader,
                                           .snapshot = read_snapshot,
                                           .segment = read_segment,
                                           .batch = read_batch,
                                           .record = read_record,
                                           .trust_batches = true};
}

static enum dgraft_status replay_log(struct log_reader *reader, struct dgraft_why *why)
{
    const struct log_summary *summary = reader->summary;
    const struct dgraft_inspect_visitor visitor = reader_visitor(reader);
    struct dgraft_inspect_summary inspected;
    inspect_judge_free(&reader->judge);
    reader->judge = (struct inspect_judge){.history = &summary->history};
    reader->judged_to = (struct inspect_place){0, 0};
    log_conditions_rewind(summary->conditions);
    return log_summary_visit(summary, &visitor, NULL, &inspected, why);
}

enum dgraft_status log_reader_read(struct log_reader *reader, struct dgraft_why *why)
{
    const struct inspect_history *history = &reader->summary->history;
    reader->next = reader->summary->first_in_order;
    const enum dgraft_status status = replay_log(reader, why);
    if (status == DGRAFT_OK && inspect_place_before(reader->shown_to, history->end) && reader->next != 0) {
        const struct inspect_place after = {history->end.sequence, history->end.offset + 1};
        report_gap(reader, after, history->last.index, "were removed after a snapshot while the log was read");
        reader->next = history->last.index + 1;
    }
    return status;
}

enum dgraft_status log_reader_poll(struct log_reader *reader, struct dgraft_why *why)
{
    const struct log_summary *summary = reader->summary;
    const struct dgraft_inspect_visitor visitor = reader_visitor(reader);
    reader->following = true;
    if (!inspect_place_before(reader->shown_to, summary->history.end)) {
        return DGRAFT_OK;
    }
    if (summary->interrupted) { /* sessions and values rest on entries that were replaced, or lack some */
        return replay_log(reader, why);
    }
    return inspect_segments_from(summary->fs, summary->path, reader->judged_to.sequence, &visitor, why);
}

void log_reader_free(struct log_reader *reader)
{
    inspect_judge_free(&reader->judge);
}

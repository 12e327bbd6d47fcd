/* The first pass over a log (log_summary.h). */
#include "log_summary.h"

#include "log_print.h"
#include "storage/archive/archive_files.h"
#include "tools/raftctl/inspect/inspect_follow.h"
#include "tools/raftctl/inspect/inspect_path.h"

#include <inttypes.h>
#include <stdlib.h>

enum { RECORD_KIND_AT = 4 }; /* in a record's header */

/* A damaged header is only a note if the node does not need that segment, but a reader of its entries must know. */
static void summarize_finding(void *context, const char *path, uint64_t offset, enum dgraft_severity severity,
                              const char *text, const char *remedy)
{
    struct log_summary *summary = context;
    (void)remedy;
    if (severity != DGRAFT_SEVERITY_NOTE || (summary->has_bad_header && offset == 0)) {
        char kept[PATH_MAX];
        const char *real = inspect_real_path(summary->options->below, path, kept);
        log_print_message(summary->options, real, "at offset %" PRIu64 ": %s", offset, text);
    }
    summary->damaged |= severity != DGRAFT_SEVERITY_NOTE;
    summary->has_bad_header = false;
}

static void summarize_snapshot(void *context, const char *path, const struct dgraft_snapshot_header *header)
{
    struct log_summary *summary = context;
    (void)path;
    inspect_history_snapshot(&summary->history, header);
}

static void summarize_segment(void *context, const char *path, const struct dgraft_segment_header *header)
{
    struct log_summary *summary = context;
    (void)path;
    inspect_history_segment(&summary->history, header);
    if (summary->first_segment == 0) {
        summary->first_segment = header->sequence;
    }
    summary->has_bad_header = header->refusal != DGRAFT_ACCEPT;
    if (summary->following && header->refusal == DGRAFT_ACCEPT && header->identity.store != summary->store) {
        summary->other_store = summary->stalled = true;
    }
}

/* A batch that is being written cannot be read, while the one after it may be readable a moment later. So a gap is
 * accepted only on the second try. */
static bool is_new(struct log_summary *summary, const struct dgraft_batch *batch)
{
    const struct inspect_history *history = &summary->history;
    const struct inspect_place place = {history->reading.sequence, batch->offset};
    if (summary->stalled || batch->refusal != DGRAFT_ACCEPT || !inspect_place_before(history->end, place)) {
        return false;
    }
    summary->stalled = batch->number > history->number + 1 && !summary->accepts_gap;
    summary->accepts_gap = false;
    return !summary->stalled;
}

static void summarize_batch(void *context, const char *path, const struct dgraft_batch *batch)
{
    struct log_summary *summary = context;
    (void)path;
    summary->batch = *batch;
    summary->skipping = summary->following && !is_new(summary, batch);
    if (summary->skipping) {
        return;
    }
    if (batch->refusal == DGRAFT_ACCEPT && summary->history.number != 0 && batch->keep > summary->history.last.index) {
        summary->has_gap = true;
    }

    summary->interrupted |=
        batch->keep != summary->history.last.index || batch->restart || batch->number != summary->history.number + 1;
    inspect_history_batch(&summary->history, batch);
}

/* Notes whose command an entry is, and whether it matches. */
LOG_INLINE void examine(struct log_summary *summary, const struct dgraft_record *record,
                        const struct log_filter *filter)
{
    struct log_entry entry;
    log_entry_view(record, summary->owner, &entry);
    if (entry.kind == LOG_KIND_COMMAND) {
        summary->owner = LOG_OWNER_OTHER;
    } else if (log_entry_has_key(&entry)) {
        summary->has_keys = true;
    }

    const bool watch = log_entry_has_condition(&entry) && !summary->following && summary->stats == NULL;
    if ((summary->may_match && summary->stats == NULL && !watch) || !log_filter_selects(filter, &entry) ||
        (summary->needle.text != NULL && !log_filter_finds(&summary->needle, entry.bytes, entry.size))) {
        return;
    }

    summary->may_match = true;
    if (watch) {
        log_conditions_watch(summary->conditions, &entry.command);
    }
    if (summary->stats != NULL) {
        log_stats_add(summary->stats, &entry);
    }
}

static void note_repair(struct log_summary *summary, uint64_t first_ns)
{
    const struct dgraft_batch *batch = &summary->batch;
    struct log_repair *repairs = reallocarray(summary->repairs, summary->repair_count + 1, sizeof *repairs);
    if (repairs == NULL) {
        summary->history.no_memory = true;
        return;
    }

    size_t at = summary->repair_count++;
    for (; at > 0 && repairs[at - 1].entries.first > batch->first; at--) {
        repairs[at] = repairs[at - 1];
    }
    repairs[at] =
        (struct log_repair){summary->history.reading, {batch->first, batch->first + batch->count - 1}, first_ns};
    summary->repairs = repairs;
}

/* Repairs may have restored the log's beginning. A single segment may have nothing else. */
static void begin_at_repairs(struct log_summary *summary)
{
    summary->first = summary->first_in_order;
    for (size_t i = summary->repair_count; i-- > 0;) {
        const struct log_repair *repair = &summary->repairs[i];
        if (summary->first == 0 ||
            (repair->entries.first < summary->first && repair->entries.last + 1 >= summary->first)) {
            summary->first = repair->entries.first;
            summary->first_ns = repair->first_ns != 0 ? repair->first_ns : summary->first_ns;
        }
    }
}

static void note_record(struct log_summary *summary, const struct dgraft_record *record)
{
    inspect_history_record(&summary->history, record);
    if (summary->history.intact && record->log_time_ns != 0 &&
        record->log_time_ns < summary->options->filter.since_ns) {
        summary->before_since = summary->history.reading;
    }
    if (summary->batch.mends) {
        if (summary->batch.refusal == DGRAFT_ACCEPT && record->entry.index == summary->batch.first) {
            note_repair(summary, record->log_time_ns);
        }
    } else if (summary->first_ns == 0) {
        if (summary->first_in_order == 0) {
            summary->first_in_order = record->entry.index;
        }
        summary->first_ns = record->log_time_ns;
    }
}

static void summarize_record(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                             enum dgraft_refusal refusal)
{
    struct log_summary *summary = context;
    (void)path, (void)offset;
    if (!summary->skipping && refusal == DGRAFT_ACCEPT && log_batch_has(&summary->batch, record)) {
        note_record(summary, record);
        examine(summary, record, &summary->options->filter);
    }
}

/* The same for a whole batch, faster. The history needs only its first record and the snapshot's. If nothing
 * in the batch can match, only those are examined. */
static void summarize_records(void *context, const uint8_t *bytes, size_t size, dgraft_term last_term)
{
    struct log_summary *summary = context;
    const struct log_filter filter = summary->options->filter;
    const struct log_filter prefix = {.text = filter.prefix, .text_bytes = filter.prefix_bytes};
    const struct log_filter key = {.text = filter.key, .text_bytes = filter.key_bytes};
    const dgraft_index last = summary->batch.first + summary->batch.count - 1;
    const dgraft_index snapshot = summary->history.snapshot.index;
    const bool may_match = last >= filter.from && summary->batch.first <= filter.to &&
                           log_filter_finds(&prefix, bytes, size) && log_filter_finds(&key, bytes, size) &&
                           log_filter_finds(&summary->needle, bytes, size);
    dgraft_index index = summary->batch.first;
    const bool whole = may_match || (snapshot > index && snapshot <= last);
    const dgraft_index end = whole || last < index ? last : index;

    for (const uint8_t *at = bytes; index <= end; index++) {
        const uint32_t payload_bytes = dgraft_get_u32(at);
        if (at == bytes || index == snapshot || at[RECORD_KIND_AT] != DGRAFT_ENTRY_COMMAND) {
            struct dgraft_record record;
            dgraft_record_view(at, &record);
            summarize_record(summary, summary->path, 0, &record, DGRAFT_ACCEPT);
        } else if (may_match) {
            const struct dgraft_record command = {
                .entry = {.index = index, .kind = DGRAFT_ENTRY_COMMAND, .payload_bytes = payload_bytes},
                .tag = dgraft_record_tag(at),
                .flags = dgraft_record_flags(at),
                .log_time_ns = dgraft_record_log_time_ns(at),
                .payload = at + DGRAFT_RECORD_HEADER_BYTES};
            examine(summary, &command, &filter);
        }
        at += dgraft_record_bytes(payload_bytes);
    }

    if (size > 0 && summary->history.intact) {
        summary->history.last.term = last_term;
    }
}

static void summarize_slot(void *context, const char *path, const struct dgraft_state_slot *slot)
{
    struct log_summary *summary = context;
    (void)path;
    if (slot->refusal == DGRAFT_ACCEPT && slot->inherited > summary->inherited) {
        summary->inherited = slot->inherited;
    }
}

static struct dgraft_inspect_visitor summary_visitor(struct log_summary *summary)
{
    return (struct dgraft_inspect_visitor){.context = summary,
                                           .state_slot = summarize_slot,
                                           .snapshot = summarize_snapshot,
                                           .segment = summarize_segment,
                                           .batch = summarize_batch,
                                           .record = summarize_record,
                                           .finding = summary->following ? NULL : summarize_finding,
                                           .trust_batches = true};
}

enum dgraft_status log_summary_visit(const struct log_summary *summary, const struct dgraft_inspect_visitor *visitor,
                                     dgraft_inspect_records *records, struct dgraft_inspect_summary *inspected,
                                     struct dgraft_why *why)
{
    const struct log_part *part = summary->options->part;
    if (part == NULL || part->first_piece == 0) {
        return dgraft_inspect_bulk(summary->fs, summary->path, visitor, records, inspected, why);
    }

    enum dgraft_status status = DGRAFT_OK;
    *inspected = (struct dgraft_inspect_summary){.torn_bytes = 0};
    for (uint64_t sequence = part->first_piece; status == DGRAFT_OK && sequence <= part->last_piece; sequence++) {
        char name[DGRAFT_SEGMENT_NAME_BYTES];
        char path[ARCHIVE_PATH_BYTES];
        dgraft_segment_name(sequence, name);
        status = dgraft_inspect_bulk(summary->fs, dgraft_archive_path(summary->path, name, path), visitor, records,
                                     inspected, why);
    }
    return status;
}

enum dgraft_status log_summary_read(struct log_summary *summary, struct dgraft_why *why)
{
    const struct dgraft_inspect_visitor visitor = summary_visitor(summary);
    struct dgraft_inspect_summary inspected;
    summary->repair_count = 0;
    const enum dgraft_status status = log_summary_visit(summary, &visitor, summarize_records, &inspected, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    begin_at_repairs(summary);
    summary->store = inspected.identity.store;
    if (inspected.torn_bytes != 0 && !inspected.running && summary->options->mode != LOG_MODE_FOLLOW) {
        log_print_message(summary->options, summary->path, "an unfinished write after entry %" PRIu64 " is not shown",
                          summary->history.last.index);
    }
    return DGRAFT_OK;
}

enum dgraft_status log_summary_poll(struct log_summary *summary, struct dgraft_why *why)
{
    summary->following = true;
    summary->interrupted = false;
    const struct dgraft_inspect_visitor visitor = summary_visitor(summary);
    enum dgraft_status status = DGRAFT_OK;
    summary->stalled = false;
    for (int attempt = 0; attempt < 2 && status == DGRAFT_OK && (attempt == 0 || summary->stalled); attempt++) {
        summary->accepts_gap = summary->stalled;
        summary->stalled = false;
        status = inspect_segments_from(summary->fs, summary->path, summary->history.end.sequence, &visitor, why);
    }
    return status;
}

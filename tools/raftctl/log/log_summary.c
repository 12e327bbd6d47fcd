/* The first pass over a log (log_summary.h). */
#include "log_summary.h"

#include "log_print.h"

#include <inspect_bulk.h>
#include <inspect_follow.h>
#include <inttypes.h>

enum { RECORD_KIND_AT = 4 }; /* in a record's header */

static void survey_finding(void *context, const char *path, uint64_t offset, enum dgraft_severity severity,
                           const char *text, const char *remedy)
{
    struct log_survey *survey = context;
    (void)remedy;
    if (severity != DGRAFT_SEVERITY_NOTE) {
        log_print_message(survey->options, path, "at offset %" PRIu64 ": %s", offset, text);
        survey->damaged = true;
    }
}

static void survey_snapshot(void *context, const char *path, const struct dgraft_snapshot_header *header)
{
    struct log_survey *survey = context;
    (void)path;
    inspect_history_snapshot(&survey->history, header);
}

static void survey_segment(void *context, const char *path, const struct dgraft_segment_header *header)
{
    struct log_survey *survey = context;
    (void)path;
    inspect_history_segment(&survey->history, header);
    if (survey->following && header->refusal == DGRAFT_ACCEPT && header->identity.store != survey->store) {
        survey->other_store = survey->stalled = true;
    }
}

/* A batch that is being written cannot be read, while the one after it may be readable a moment later. So a gap is
 * accepted only on the second try. */
static bool is_new(struct log_survey *survey, const struct dgraft_batch *batch)
{
    const struct inspect_history *history = &survey->history;
    const struct inspect_place place = {history->reading.sequence, batch->offset};
    if (survey->stalled || batch->refusal != DGRAFT_ACCEPT || !inspect_place_before(history->end, place)) {
        return false;
    }
    survey->stalled = batch->number > history->number + 1 && !survey->accepts_gap;
    survey->accepts_gap = false;
    return !survey->stalled;
}

static void survey_batch(void *context, const char *path, const struct dgraft_batch *batch)
{
    struct log_survey *survey = context;
    (void)path;
    survey->batch = *batch;
    survey->skipping = survey->following && !is_new(survey, batch);
    if (survey->skipping) {
        return;
    }
    if (batch->refusal == DGRAFT_ACCEPT && survey->history.number != 0 && batch->keep > survey->history.last.index) {
        survey->has_gap = true;
    }
    survey->interrupted |=
        batch->keep != survey->history.last.index || batch->restart || batch->number != survey->history.number + 1;
    inspect_history_batch(&survey->history, batch);
}

/* Notes whose command an entry is, and whether it matches. */
LOG_INLINE void examine(struct log_survey *survey, const struct dgraft_record *record, const struct log_filter *filter)
{
    struct log_entry entry;
    log_entry_view(record, survey->owner, &entry);
    if (entry.kind == LOG_KIND_COMMAND) {
        survey->owner = LOG_OWNER_OTHER;
    } else if (log_entry_has_key(&entry)) {
        survey->has_keys = true;
    }
    const bool watch = log_entry_has_condition(&entry) && !survey->following && survey->stats == NULL;
    if ((survey->may_match && survey->stats == NULL && !watch) || !log_filter_selects(filter, &entry) ||
        (survey->needle.text != NULL && !log_filter_finds(&survey->needle, entry.bytes, entry.size))) {
        return;
    }
    survey->may_match = true;
    if (watch) {
        log_conditions_watch(survey->conditions, &entry.command);
    }
    if (survey->stats != NULL) {
        log_stats_add(survey->stats, &entry);
    }
}

static void note_record(struct log_survey *survey, const struct dgraft_record *record)
{
    inspect_history_record(&survey->history, record);
    if (survey->history.intact && record->log_time_ns != 0 && record->log_time_ns < survey->options->filter.since_ns) {
        survey->before_since = survey->history.reading;
    }
    if (survey->first_ns == 0) {
        survey->first = survey->first == 0 ? record->entry.index : survey->first;
        survey->first_ns = record->log_time_ns;
    }
}

static void survey_record(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                          enum dgraft_refusal refusal)
{
    struct log_survey *survey = context;
    (void)path, (void)offset;
    if (!survey->skipping && refusal == DGRAFT_ACCEPT && log_batch_has(&survey->batch, record)) {
        note_record(survey, record);
        examine(survey, record, &survey->options->filter);
    }
}

/* The same for a whole batch, faster. The history needs only its first record and the snapshot's. If nothing
 * in the batch can match, only those are examined. */
static void survey_records(void *context, const uint8_t *bytes, size_t size, dgraft_term last_term)
{
    struct log_survey *survey = context;
    const struct log_filter filter = survey->options->filter;
    const struct log_filter prefix = {.text = filter.prefix, .text_bytes = filter.prefix_bytes};
    const struct log_filter key = {.text = filter.key, .text_bytes = filter.key_bytes};
    const dgraft_index last = survey->batch.first + survey->batch.count - 1;
    const dgraft_index snapshot = survey->history.snapshot.index;
    const bool may_match = last >= filter.from && survey->batch.first <= filter.to &&
                           log_filter_finds(&prefix, bytes, size) && log_filter_finds(&key, bytes, size) &&
                           log_filter_finds(&survey->needle, bytes, size);
    dgraft_index index = survey->batch.first;
    const bool whole = may_match || (snapshot > index && snapshot <= last);
    const dgraft_index end = whole || last < index ? last : index;
    for (const uint8_t *at = bytes; index <= end; index++) {
        const uint32_t payload_bytes = dgraft_get_u32(at);
        if (at == bytes || index == snapshot || at[RECORD_KIND_AT] != DGRAFT_ENTRY_COMMAND) {
            struct dgraft_record record;
            dgraft_record_view(at, &record);
            survey_record(survey, survey->path, 0, &record, DGRAFT_ACCEPT);
        } else if (may_match) {
            const struct dgraft_record command = {
                .entry = {.index = index, .kind = DGRAFT_ENTRY_COMMAND, .payload_bytes = payload_bytes},
                .tag = dgraft_record_tag(at),
                .flags = dgraft_record_flags(at),
                .log_time_ns = dgraft_record_log_time_ns(at),
                .payload = at + DGRAFT_RECORD_HEADER_BYTES};
            examine(survey, &command, &filter);
        }
        at += dgraft_record_bytes(payload_bytes);
    }
    if (size > 0 && survey->history.intact) {
        survey->history.last.term = last_term;
    }
}

static void survey_slot(void *context, const char *path, const struct dgraft_state_slot *slot)
{
    struct log_survey *survey = context;
    (void)path;
    survey->inherited = slot->refusal == DGRAFT_ACCEPT && slot->inherited != 0 ? slot->inherited : survey->inherited;
}

static struct dgraft_inspect_visitor survey_visitor(struct log_survey *survey)
{
    return (struct dgraft_inspect_visitor){.context = survey,
                                           .state_slot = survey_slot,
                                           .snapshot = survey_snapshot,
                                           .segment = survey_segment,
                                           .batch = survey_batch,
                                           .record = survey_record,
                                           .finding = survey->following ? NULL : survey_finding,
                                           .trust_batches = true};
}

enum dgraft_status log_survey_read(struct log_survey *survey, struct dgraft_why *why)
{
    const struct dgraft_inspect_visitor visitor = survey_visitor(survey);
    struct dgraft_inspect_summary summary;
    const enum dgraft_status status =
        dgraft_inspect_bulk(survey->fs, survey->path, &visitor, survey_records, &summary, why);
    if (status != DGRAFT_OK) {
        return status;
    }
    survey->store = summary.identity.store;
    if (summary.torn_bytes != 0 && !summary.running && survey->options->mode != LOG_MODE_FOLLOW) {
        log_print_message(survey->options, survey->path, "an unfinished write after entry %" PRIu64 " is not shown",
                          survey->history.last.index);
    }
    return DGRAFT_OK;
}

enum dgraft_status log_survey_poll(struct log_survey *survey, struct dgraft_why *why)
{
    survey->following = true;
    survey->interrupted = false;
    const struct dgraft_inspect_visitor visitor = survey_visitor(survey);
    enum dgraft_status status = DGRAFT_OK;
    survey->stalled = false;
    for (int attempt = 0; attempt < 2 && status == DGRAFT_OK && (attempt == 0 || survey->stalled); attempt++) {
        survey->accepts_gap = survey->stalled;
        survey->stalled = false;
        status = inspect_segments_from(survey->fs, survey->path, survey->history.end.sequence, &visitor, why);
    }
    return status;
}

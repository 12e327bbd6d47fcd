/* Summarizes an inspection in one sentence, and decides which batches and records were requested. */
#include "inspect_view.h"
#include "tools/common/status/status_line.h"
#include "wire/posix/plural.h"

#include <dgraft/snapshot_members.h>
#include <inttypes.h>
#include <string.h>

bool inspect_healthy(const struct inspect_result *result)
{
    return result->status == DGRAFT_OK && result->verdict.count == 0 && !result->verdict.is_newer;
}

bool inspect_verdict_has_crash(const struct inspect_result *result)
{
    return inspect_healthy(result) && result->interruption.times > 1;
}

bool inspect_snapshot_members(struct dgraft_fs *fs, const char *path, const struct dgraft_snapshot_header *header,
                              struct dgraft_members *members)
{
    dgraft_index index;
    return header->refusal == DGRAFT_ACCEPT &&
           dgraft_snapshot_members_in(fs, path, header->snapshot.position.index, members, &index);
}

bool inspect_readable(const struct inspect_result *result)
{
    return result->status == DGRAFT_OK && (!result->verdict.is_newer || result->verdict.summary.damages != 0);
}

/* A member that has been away replaces its stored state, too. */
static bool is_changing(const struct dgraft_verdict *verdict)
{
    return verdict->summary.running && verdict->count == 1 && verdict->findings[0].kind == DGRAFT_FINDING_STATE_LOST;
}

const char *inspect_verdict_word(const struct inspect_result *result)
{
    if (!inspect_readable(result)) {
        return "unreadable";
    }
    return result->verdict.count == 0 ? "healthy" : is_changing(&result->verdict) ? "changing" : "damaged";
}

/* Returns a description of a file without entries. */
static const char *name_file(const struct dgraft_inspect_summary *summary)
{
    if (summary->spares != 0) {
        return "a segment prepared for later";
    }
    return summary->term != 0 ? "term and vote can be read" : "an unfinished snapshot, on which nothing hangs";
}

static void verdict_healthy(const struct inspect_result *result, char *text, size_t text_bytes)
{
    const struct dgraft_inspect_summary *summary = &result->verdict.summary;
    char crash[APPLY_MARKER_TEXT_BYTES];
    char entries[192];

    (void)snprintf(entries, sizeof(entries), "%s", summary->segments == 0 ? name_file(summary) : "no entries");
    char torn[128] = "";
    char repaired[160] = "";
    if (summary->last.index != 0 && summary->first.index != 0) {
        (void)snprintf(entries, sizeof(entries),
                       "entries %" PRIu64 " to %" PRIu64 " in the log, last of term %" PRIu64
                       ", commit at least %" PRIu64,
                       summary->first.index, summary->last.index, summary->last.term, summary->commit);
    } else if (summary->snapshot.index != 0) {
        (void)snprintf(entries, sizeof(entries),
                       "a whole snapshot, which holds all up to entry %" PRIu64 " of term %" PRIu64,
                       summary->snapshot.index, summary->snapshot.term);
    }
    if (summary->torn_bytes != 0) {
        (void)snprintf(torn, sizeof(torn), "; %" PRIu64 " %s of a write that never finished%s", summary->torn_bytes,
                       plural(summary->torn_bytes, "byte at the tail is", "bytes at the tail are"),
                       summary->running ? " (or is in progress)" : ": the next start cuts them");
    }
    if (summary->mended != 0) {
        (void)snprintf(repaired, sizeof(repaired),
                       "; %u place%s damaged, but what was needed of %s was written again or was replaced since",
                       summary->mended, summary->mended == 1 ? " is" : "s are", summary->mended == 1 ? "it" : "them");
    }

    (void)snprintf(text, text_bytes, "healthy: %s%s%s%s; %s", entries,
                   summary->running ? " (a node is running here)" : "", torn, repaired,
                   inspect_verdict_has_crash(result) ? dgraft_apply_marker_describe(&result->interruption, crash)
                                                     : "nothing to do");
}

/* Findings that need the same remedy share it. */
static void verdict_findings(const struct dgraft_verdict *verdict, char *text, size_t text_bytes)
{
    struct line line = {.text = text, .capacity = text_bytes};
    line_add(&line, "%s: ", is_changing(verdict) ? "changing" : "damaged");
    for (uint32_t i = 0; i < verdict->count; i++) {
        const struct dgraft_finding *finding = &verdict->findings[i];
        const bool is_last = i + 1 == verdict->count;
        line_add(&line, "%s; ", finding->text);
        if (is_last || strcmp(finding->remedy, finding[1].remedy) != 0) {
            line_add(&line, "%s%s", finding->remedy, is_last ? "" : ". Also, ");
        }
    }
}

static void verdict_incomplete(const struct inspect_result *result, char *text, size_t text_bytes)
{
    const struct dgraft_inspect_summary *summary = &result->verdict.summary;
    if (result->status != DGRAFT_OK) {
        (void)snprintf(text, text_bytes, "incomplete: %s", result->why.text);
    } else if (summary->segments != 0 && summary->last.index != 0) {
        (void)snprintf(text, text_bytes,
                       "incomplete: the file is cut short, and the log may go on after entry %" PRIu64
                       "; copy it again, or inspect the whole directory: a restart also shortens a segment, which only "
                       "the next segment shows",
                       summary->last.index);
    } else {
        (void)snprintf(text, text_bytes, "incomplete: the file is cut short; copy it again, or use another copy");
    }
}

char *inspect_verdict(const struct inspect_result *result, char *text, size_t text_bytes)
{
    const struct dgraft_inspect_summary *summary = &result->verdict.summary;
    if (summary->incomplete) {
        verdict_incomplete(result, text, text_bytes);
    } else if (result->status != DGRAFT_OK) {
        const char *reason = result->other != NULL         ? result->other
                             : result->why.text[0] != '\0' ? result->why.text
                                                           : dgraft_status_text(result->status);
        (void)snprintf(text, text_bytes, "unreadable: %s", reason);
    } else if (!inspect_readable(result)) {
        (void)snprintf(text, text_bytes,
                       "unreadable: written by a newer version of dgraft; nothing is damaged; use the newer program");
    } else if (result->verdict.count == 0) {
        verdict_healthy(result, text, text_bytes);
    } else {
        verdict_findings(&result->verdict, text, text_bytes);
    }
    if (inspect_readable(result) && result->verdict.is_file && summary->segments != 0 && !summary->incomplete) {
        const size_t used = strlen(text);
        (void)snprintf(text + used, text_bytes - used, ". One file cannot show whether its end is missing");
    }
    if (result->has_database) {
        const size_t used = strlen(text);
        (void)snprintf(text + used, text_bytes - used,
                       ". The database file was not read: its member checks each block that it uses");
    }
    return text;
}

bool inspect_wants_batch(const struct inspect_options *options, const struct dgraft_batch *batch)
{
    if (options->from <= 1 && options->to == UINT64_MAX) {
        return true;
    }
    return batch->count > 0 && batch->first <= options->to &&
           (batch->first >= options->from || options->from - batch->first < batch->count);
}

bool inspect_wants_record(const struct inspect_options *options, const struct dgraft_record *record)
{
    if (options->from <= 1 && options->to == UINT64_MAX) {
        return true; /* also those whose index cannot be read */
    }
    return record->entry.index >= options->from && record->entry.index <= options->to;
}

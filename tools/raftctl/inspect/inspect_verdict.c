/* Summarizes an inspection in one sentence, and decides which batches and records were requested. */
#include "inspect_other.h"
#include "inspect_view.h"

#include <cli_escape.h>
#include <dgraft/advice.h>
#include <dgraft/history.h>
#include <dgraft/snapshot_members.h>
#include <dgraft/stored_state.h>
#include <errno.h>
#include <inttypes.h>
#include <remedies.h>
#include <string.h>

static int stop(void *context, const char *name)
{
    (void)context;
    (void)name;
    return 1;
}

/* A node may have started or stopped since its lock was checked: then the mark has changed meanwhile. */
static struct apply_interruption find_interruption(struct dgraft_fs *fs, const char *path,
                                                   const struct inspect_result *result,
                                                   const struct apply_marker *before)
{
    const struct dgraft_inspect_summary *summary = &result->summary;
    struct apply_marker mark;
    if (!inspect_readable(result) || !summary->has_identity) {
        return (struct apply_interruption){.times = 0};
    }
    dgraft_apply_marker_read(fs, path, &mark);
    const struct apply_marker_scope scope = {.store = summary->identity.store,
                                             .applied = summary->snapshot.index,
                                             .last = summary->last.index,
                                             .running = summary->running || mark.first != before->first};
    return dgraft_apply_marker_decode(&mark, &scope);
}

struct kept_check {
    struct dgraft_history *history;
    dgraft_index log_first;
    dgraft_index next;
};

static void check_kept_batch(void *context, const char *path, const struct dgraft_batch *batch)
{
    struct kept_check *check = context;
    (void)path;
    if (batch->refusal != DGRAFT_ACCEPT || batch->mends) {
        return;
    }
    if (batch->first > check->next && batch->first > check->history->first && batch->first <= check->log_first) {
        check->history->first = batch->first;
        check->history->wall_ns = batch->wall_clock_ns;
    }
    check->next = batch->first + batch->count;
}

/* Reads the kept segments, so that the history begins after their last damage. */
static struct dgraft_history find_history(struct dgraft_fs *fs, const char *path,
                                          const struct dgraft_inspect_summary *log)
{
    struct dgraft_history history = dgraft_history_of(fs, path, log);
    struct kept_check check = {&history, log->first.index != 0 ? log->first.index : log->last.index + 1, history.first};
    const struct dgraft_inspect_visitor visitor = {.context = &check, .batch = check_kept_batch, .trust_batches = true};
    struct dgraft_history_view view;
    struct dgraft_inspect_summary all;
    if (history.kept_segments != 0 &&
        dgraft_inspect(dgraft_history_fs(&view, fs, 0), path, &visitor, &all, NULL) != DGRAFT_OK) {
        return (struct dgraft_history){.first = check.log_first};
    }
    return history;
}

void inspect_run(struct dgraft_fs *fs, const char *path, const struct dgraft_inspect_visitor *visitor,
                 struct inspect_result *result)
{
    struct apply_marker before;
    struct dgraft_why cause;
    dgraft_apply_marker_read(fs, path, &before);
    result->status = dgraft_inspect(fs, path, visitor, &result->summary, &result->why);
    result->interruption = find_interruption(fs, path, result, &before);
    result->suspect = result->status == DGRAFT_OK && dgraft_stored_is_suspect(fs, path, &result->summary, &cause);
    result->other = result->status == DGRAFT_STATUS_DAMAGED ? inspect_other(fs, path) : NULL;
    result->single = fs->ops->list(fs, path, stop, NULL) == -ENOTDIR;
    result->history =
        result->status == DGRAFT_OK ? find_history(fs, path, &result->summary) : (struct dgraft_history){.first = 0};
    result->kept_damaged = result->history.kept_segments != 0 &&
                           result->history.first > dgraft_history_of(fs, path, &result->summary).first;
}

bool inspect_healthy(const struct inspect_result *result)
{
    return result->status == DGRAFT_OK && result->summary.damages == 0 && result->newer == 0;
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
    return result->status == DGRAFT_OK && (result->newer == 0 || result->summary.damages != 0);
}

const char *inspect_verdict_word(const struct inspect_result *result)
{
    if (!inspect_readable(result)) {
        return "unreadable";
    }
    return result->summary.damages == 0 ? "healthy" : "damaged";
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
    const struct dgraft_inspect_summary *summary = &result->summary;
    char crash[APPLY_MARKER_TEXT_BYTES];
    char entries[192];
    (void)snprintf(entries, sizeof(entries), "%s", summary->segments == 0 ? name_file(summary) : "no entries");
    char torn[128] = "";
    char repaired[160] = "";
    if (summary->last.index != 0 && summary->first.index != 0) {
        (void)snprintf(entries, sizeof(entries),
                       "entries %" PRIu64 " to %" PRIu64 " in force, last of term %" PRIu64
                       ", commit at least %" PRIu64,
                       summary->first.index, summary->last.index, summary->last.term, summary->commit);
    } else if (summary->snapshot.index != 0) {
        (void)snprintf(entries, sizeof(entries),
                       "a whole snapshot, which holds all up to entry %" PRIu64 " of term %" PRIu64,
                       summary->snapshot.index, summary->snapshot.term);
    }
    if (summary->torn_bytes != 0) {
        (void)snprintf(torn, sizeof(torn), "; %" PRIu64 " bytes at the tail are of a write that never finished%s",
                       summary->torn_bytes,
                       summary->running ? " (or is under way just now)" : ": the next start cuts them");
    }
    if (summary->mended != 0) {
        (void)snprintf(repaired, sizeof(repaired),
                       "; %u batch%s damaged, but what was needed of %s was written again or was replaced since",
                       summary->mended, summary->mended == 1 ? " is" : "es are", summary->mended == 1 ? "it" : "them");
    }
    (void)snprintf(text, text_bytes, "healthy: %s%s%s%s; %s", entries,
                   summary->running ? " (a node is running here)" : "", torn, repaired,
                   inspect_verdict_has_crash(result) ? dgraft_apply_marker_describe(&result->interruption, crash)
                   : result->suspect                 ? "no damage"
                                                     : "nothing to do");
}

/* Writes "entry 5", "entries 5 to 9 and 12", or "entries 5 to 9, 12, 20 to 30 and more". */
static void name_missing(const struct dgraft_inspect_summary *summary, char *text, size_t text_bytes)
{
    const uint32_t count = summary->missing_count;
    const bool one = count == 1 && summary->missing[0].first == summary->missing[0].last;
    size_t used = 0;
    text[0] = '\0';
    for (uint32_t i = 0; i < count && i < 3 && used < text_bytes; i++) {
        const struct dgraft_inspect_stretch *stretch = &summary->missing[i];
        const char *before = i == 0 ? (one ? "entry " : "entries ") : i + 1 == count ? " and " : ", ";
        int length = stretch->first == stretch->last
                         ? snprintf(text + used, text_bytes - used, "%s%" PRIu64, before, stretch->first)
                         : snprintf(text + used, text_bytes - used, "%s%" PRIu64 " to %" PRIu64, before, stretch->first,
                                    stretch->last);
        used += length < 0 ? 0 : (size_t)length;
    }
    if (count > 3 && used < text_bytes) {
        (void)snprintf(text + used, text_bytes - used, " and more");
    }
}

/* Describes a damaged directory that can be opened: the damaged entries can still be read, or other members have
 * them. */
static void verdict_damaged(const struct dgraft_inspect_summary *summary, const char *end, char *text,
                            size_t text_bytes)
{
    const char *plural = summary->damages == 1 ? "" : "s";
    char missing[256];
    name_missing(summary, missing, sizeof(missing));
    if (summary->missing_count + summary->salvaged == 0) {
        (void)snprintf(text, text_bytes, "damaged: %u finding%s; all entries can be read%s; check the disk, and %s",
                       summary->damages, plural, end,
                       summary->running ? "leave the node running: nothing else is needed"
                                        : "start the node: it goes on by itself");
    } else if (summary->missing_count == 0) {
        (void)snprintf(text, text_bytes,
                       "damaged: %u finding%s; all entries can still be read, and the next start writes %" PRIu64
                       " of them again; check the disk, and start the node",
                       summary->damages, plural, summary->salvaged);
    } else if (summary->running) {
        (void)snprintf(text, text_bytes,
                       "damaged: %u finding%s; %s cannot be read%s; check the disk; the running node fetches them from "
                       "the other members%s",
                       summary->damages, plural, missing, end,
                       dgraft_advice("", ", and `raftctl status` says from whom"));
    } else {
        (void)snprintf(
            text, text_bytes,
            "damaged: %u finding%s; %s cannot be read%s; check the disk, and start the node: it fetches them "
            "from the other members; if it is the cluster's only member, keep the directory, and use a backup or save "
            "what can be read: %s",
            summary->damages, plural, missing, end, DGRAFT_REMEDY_RESCUE(""));
    }
}

static void verdict_incomplete(const struct inspect_result *result, char *text, size_t text_bytes)
{
    const struct dgraft_inspect_summary *summary = &result->summary;
    char why[2 * DGRAFT_WHY_BYTES];
    if (result->status != DGRAFT_OK) {
        (void)snprintf(text, text_bytes, "incomplete: %s", cli_escape_text(result->why.text, why, sizeof(why)));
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
    const struct dgraft_inspect_summary *summary = &result->summary;
    char why[2 * DGRAFT_WHY_BYTES];
    char end[128] = "";
    if (summary->end_lost) {
        (void)snprintf(end, sizeof(end),
                       "; the log's end is lost: confirmed writes after entry %" PRIu64 " may be missing",
                       summary->last.index);
    }
    if (summary->incomplete) {
        verdict_incomplete(result, text, text_bytes);
    } else if (result->status != DGRAFT_OK) {
        const char *reason = result->other != NULL         ? result->other
                             : result->why.text[0] != '\0' ? result->why.text
                                                           : dgraft_status_text(result->status);
        (void)snprintf(text, text_bytes, "unreadable: %s", cli_escape_text(reason, why, sizeof(why)));
    } else if (summary->damages == 0 && result->newer != 0) {
        (void)snprintf(text, text_bytes,
                       "unreadable: written by a newer version of dgraft; nothing is damaged; use the newer program");
    } else if (summary->damages == 0) {
        verdict_healthy(result, text, text_bytes);
    } else if (result->single) {
        (void)snprintf(
            text, text_bytes,
            "damaged: %u finding%s; if this is a backup, copy it again or use another one; if it is a file of "
            "a node's directory, inspect the directory",
            summary->damages, summary->damages == 1 ? "" : "s");
    } else if (summary->running && (summary->recovering || summary->refused)) {
        (void)snprintf(
            text, text_bytes,
            "damaged: %u finding%s%s; do not delete anything, and keep the node running: its memory may hold "
            "the last copy of the data%s",
            summary->damages, summary->damages == 1 ? "" : "s", end,
            dgraft_advice("", ". Try `raftctl backup`, and see `raftctl status`"));
    } else if (summary->recovering) {
        (void)snprintf(text, text_bytes,
                       "damaged: %u finding%s%s; recovering: what this node had promised is lost, and it will say so; "
                       "check the disk, and start the node: the leader adds it again as a new member; if it is the "
                       "cluster's only voter, keep the directory, and use a backup or save what is left: %s",
                       summary->damages, summary->damages == 1 ? "" : "s", end, DGRAFT_REMEDY_RESCUE(""));
    } else if (!summary->refused) {
        verdict_damaged(summary, end, text, text_bytes);
    } else {
        (void)snprintf(text, text_bytes,
                       "damaged: %u finding%s; do not delete anything: copy the directory away, check "
                       "the disk, and inspect the other nodes, which may hold what is missing. Without other nodes, "
                       "save what can be read: %s",
                       summary->damages, summary->damages == 1 ? "" : "s", DGRAFT_REMEDY_RESCUE(""));
    }
    if (result->suspect) {
        const size_t used = strlen(text);
        (void)snprintf(text + used, text_bytes - used,
                       "; but %s is suspect: it may hold a wrong state, so a restore refuses it. See \"When members "
                       "differ\" in docs/operations.md",
                       result->single ? "this file" : "its snapshot");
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

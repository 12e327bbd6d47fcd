/* Reads the log of one path for `raftctl log` (log_show.h).
 *
 * The summary (log_summary.h) comes first. The reader (log_reader.h) runs only if something may have to be printed, and
 * twice for --last. --follow repeats both for the newest segments. */
#include "log_show.h"

#include "log_grep.h"
#include "log_kept.h"
#include "log_pending.h"
#include "log_raw.h"
#include "log_reader.h"
#include "storage/names/file_names.h"
#include "tools/common/cli/time/cli_rfc3339.h"
#include "tools/common/kv/kv_owner.h"
#include "tools/raftctl/inspect/inspect_follow.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

struct show {
    const struct log_options *options;
    const char *path;
    struct log_summary summary;
    struct log_reader reader;
    struct log_stats *stats;
    struct log_raw raw;
    struct log_pending pending;
    uint64_t shown;
    bool no_memory;
    bool failed;
};

/* The newest matches, for --last. */
struct ring {
    struct log_mark *marks;
    uint64_t size;
    uint64_t count; /* of all matches */
};

static bool check_read(struct show *show, enum dgraft_status status, const struct dgraft_why *why)
{
    if (status != DGRAFT_OK) {
        log_print_message(show->options, "", "%s", why->text);
    } else if (show->no_memory || show->summary.history.no_memory) {
        log_print_message(show->options, show->path, "out of memory");
    } else if (show->summary.other_store) {
        log_print_message(show->options, show->path, "the directory was replaced while it was followed");
    } else {
        return true;
    }
    show->failed = true;
    return false;
}

static bool print_line(struct show *show, const struct log_line *line, struct inspect_place place)
{
    const struct log_options *options = show->options;
    struct log_line later = *line;
    later.status = line->once_committed;
    const bool is_first = show->shown == 0 && (options->part == NULL || !options->part->has_heading);
    if (is_first && options->terminal && !options->with_path) {
        log_print_heading(options, line);
    }
    const bool waits =
        options->mode == LOG_MODE_FOLLOW && line->status == INSPECT_STATUS_UNCOMMITTED && later.status != line->status;
    return log_print_entry(options, show->path, line) &&
           (!waits || log_pending_add(&show->pending, options, show->path, &later, place));
}

static void take_line(void *context, const struct log_line *line, struct inspect_place place)
{
    struct show *show = context;
    if (show->options->mode == LOG_MODE_RAW) {
        show->no_memory |= !log_raw_add(&show->raw, line);
    } else if (show->options->mode != LOG_MODE_STATS) {
        show->no_memory |= !print_line(show, line, place);
    } else if (show->summary.stats == NULL && line->entry.bytes != NULL) {
        log_stats_add(show->stats, &line->entry);
    }
    show->shown++;
}

static bool summarize_log(struct show *show)
{
    struct dgraft_why why = {.text = ""};
    inspect_history_free(&show->summary.history);
    if (show->options->mode == LOG_MODE_STATS) {
        free(show->stats);
        show->stats = log_stats_new(&show->options->filter);
        show->no_memory = show->stats == NULL;
        /* Only the reader knows the lines, and which of them are the last. */
        show->summary.stats = show->options->filter.text == NULL && show->options->last == 0 ? show->stats : NULL;
    }
    return check_read(show, log_summary_read(&show->summary, &why), &why);
}

static void count_line(void *context, const struct log_line *line, struct inspect_place place)
{
    struct ring *ring = context;
    ring->marks[ring->count++ % ring->size] = (struct log_mark){place, line->entry.record->entry.index};
}

/* Makes the reader begin at the first of the entries that --last asks for, if there are as many. */
static bool skip_to_last(struct show *show)
{
    struct ring ring = {.marks = calloc(show->options->last, sizeof *ring.marks), .size = show->options->last};
    struct log_reader counter = {.summary = &show->summary, .found = count_line, .context = &ring, .counting = true};
    struct dgraft_why why = {.text = ""};
    if (ring.marks == NULL) {
        show->no_memory = true;
        return check_read(show, DGRAFT_OK, &why);
    }

    const bool good = check_read(show, log_reader_read(&counter, &why), &why);
    show->reader.begin = ring.marks[ring.count % ring.size]; /* all zero if the ring is not full */
    log_reader_free(&counter);
    free(ring.marks);
    return good;
}

/* Says if the log does not reach back as far as the filter does. */
static void report_beginning(const struct log_summary *summary)
{
    const struct log_filter *filter = &summary->options->filter;
    const dgraft_index first = summary->first != 0 ? summary->first : summary->history.snapshot.index + 1;
    char time[CLI_RFC3339_BYTES];
    if (first <= filter->from || (summary->first_ns != 0 && filter->since_ns > summary->first_ns)) {
        return;
    }
    if (log_kept_report(summary, first)) {
        return;
    }
    if (summary->first == 0) {
        log_print_message(summary->options, summary->path,
                          "entries up to %" PRIu64 " are only in a snapshot, which has their result but no history",
                          first - 1);
        return;
    }

    const bool is_file = summary->fs->ops->list(summary->fs, summary->path, dgraft_stop_listing, NULL) == -ENOTDIR;
    log_print_message(summary->options, summary->path,
                      "the log begins at entry %" PRIu64 " (%s); earlier entries are not %s", first,
                      cli_rfc3339(summary->first_ns, time), is_file ? "in this file" : "here");
}

static void report_no_match(const struct log_summary *summary)
{
    char first[CLI_RFC3339_BYTES];
    if (summary->first == 0) {
        log_print_message(summary->options, summary->path, "there are no entries");
        return;
    }
    log_print_message(summary->options, summary->path,
                      "no entry matches; the log has entries %" PRIu64 " to %" PRIu64 ", from %s on", summary->first,
                      summary->history.last.index, cli_rfc3339(summary->first_ns, first));
}

static void follow_log(struct show *show)
{
    const struct log_options *options = show->options;
    struct log_part *part = options->part;
    const uint64_t deadline = part != NULL ? part->deadline : inspect_follow_deadline(options->duration_ns);
    struct dgraft_why why = {.text = ""};
    if (show->summary.owner == LOG_OWNER_RAFTD) {
        log_conditions_watch_all(show->summary.conditions, &options->filter);
    }
    if (options->only_new) {
        show->reader.begin.place.sequence = UINT64_MAX;
    }

    bool good = check_read(show, log_reader_read(&show->reader, &why), &why);
    if (good && options->only_new) {
        log_print_message(options, show->path, "following after entry %" PRIu64, show->summary.history.last.index);
    }

    show->reader.begin = (struct log_mark){.index = 0};
    bool is_last = false;
    while (good && !is_last && !show->reader.passed_end && inspect_follow_wait(options->stream, deadline)) {
        is_last = part != NULL && (part->was_superseded = part->is_superseded(part->context));
        good = check_read(show, log_summary_poll(&show->summary, &why), &why);
        if (good) {
            log_pending_confirm(&show->pending, options, show->path, &show->summary.history);
            good = check_read(show, log_reader_poll(&show->reader, &why), &why);
        }
    }
}

static void count_match(void *context, const struct log_line *line, struct inspect_place place)
{
    struct show *show = context;
    (void)place;
    show->shown++;
    show->options->part->has_doubts |=
        line->status == INSPECT_STATUS_UNVERIFIED || line->condition == LOG_CONDITION_UNKNOWN;
}

static void count_matches(struct show *show)
{
    struct dgraft_why why = {.text = ""};
    show->reader.found = count_match;
    show->reader.counting = true;
    if (show->summary.may_match) {
        (void)check_read(show, log_reader_read(&show->reader, &why), &why);
    }
}

static void print_log(struct show *show)
{
    const struct log_options *options = show->options;
    const struct log_summary *summary = &show->summary;
    struct dgraft_why why = {.text = ""};
    const bool needs_reader = summary->has_gap || (summary->stats == NULL && (summary->may_match || summary->damaged));
    if (needs_reader && !check_read(show, log_reader_read(&show->reader, &why), &why)) {
        return;
    }
    if (options->mode == LOG_MODE_STATS) {
        log_stats_add_files(show->stats, summary->fs, show->path);
        (options->json ? log_stats_print_json : log_stats_print_text)(show->stats, options->stream, show->path);
    } else if (show->shown == 0 && options->part == NULL) {
        report_no_match(summary);
    }
    show->failed |= options->mode == LOG_MODE_RAW && !log_raw_write(&show->raw, options, show->path);
}

static void show_log(struct show *show)
{
    const struct log_options *options = show->options;
    const bool follows = options->mode == LOG_MODE_FOLLOW;

    /* The summary is repeated if it took the first commands of another program for raftd's. */
    if (!summarize_log(show) ||
        (show->summary.has_keys && show->summary.owner == LOG_OWNER_OTHER && !summarize_log(show)) ||
        (options->last != 0 && !skip_to_last(show))) {
        return;
    }
    if (options->part != NULL && options->part->only_counts) {
        count_matches(show);
        return;
    }

    const bool shows_beginning = options->mode != LOG_MODE_STATS && !(follows && options->only_new) &&
                                 (options->part == NULL || !options->part->is_continued);
    if (shows_beginning && show->reader.begin.index == 0) {
        report_beginning(&show->summary);
    }
    (follows ? follow_log : print_log)(show);
}

bool log_show(const struct log_options *options, struct dgraft_fs *fs, const char *path)
{
    struct show show = {.options = options, .path = path};
    show.reader = (struct log_reader){.summary = &show.summary, .found = take_line, .context = &show};
    show.summary =
        (struct log_summary){.options = options,
                             .fs = fs,
                             .path = path,
                             .needle = log_grep_needle(options),
                             .conditions = log_conditions_new(),
                             .owner = kv_foreign_apart_from_log(fs, path) ? LOG_OWNER_OTHER : LOG_OWNER_RAFTD};
    if (show.summary.conditions == NULL) {
        log_print_message(options, path, "out of memory");
        return false;
    }

    show_log(&show);
    const bool damaged = show.summary.damaged || show.reader.damaged;
    if (damaged) {
        log_print_message(options, path,
                          "parts cannot be read, so entries may be missing; `raftctl inspect` says what to do");
    }

    if (options->part != NULL) {
        options->part->matches = show.shown;
        options->part->last = show.summary.history.last.index;
    }

    log_reader_free(&show.reader);
    log_pending_free(&show.pending);
    log_conditions_free(show.summary.conditions);
    inspect_history_free(&show.summary.history);
    free(show.summary.repairs);
    free(show.stats);
    free(show.raw.bytes);
    return !show.failed && !damaged && !show.reader.has_gap;
}

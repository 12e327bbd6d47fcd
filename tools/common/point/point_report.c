/* Describes a point in a log's history (point_report.h). */
#include "point_report.h"

#include "node/restore/stored_archive.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/time/cli_rfc3339.h"
#include "tools/common/cli/time/cli_when.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <dgraft/history.h>
#include <inttypes.h>
#include <string.h>
#include <time.h>

/* Less is the usual difference between the clocks of two members. */
#define AHEAD_MIN_NS NS_PER_S

enum { TIMES_BYTES = 128 };

/* Writes a time in UTC and in local time. Returns text. */
static const char *both_times(uint64_t time_ns, char text[TIMES_BYTES])
{
    const time_t seconds = (time_t)(time_ns / NS_PER_S);
    struct tm parts;
    char utc[CLI_RFC3339_BYTES];
    char local[64];
    tzset();
    if (time_ns == 0 || localtime_r(&seconds, &parts) == NULL ||
        strftime(local, sizeof local, "%F %T %z", &parts) == 0) {
        return "no time";
    }
    (void)snprintf(text, TIMES_BYTES, "%s (local time %s)", cli_rfc3339(time_ns, utc), local);
    return text;
}

enum dgraft_status point_check(const struct dgraft_stored_source *source, const struct dgraft_stored_state *state,
                               struct dgraft_why *why)
{
    char texts[2][TIMES_BYTES];
    /* A time with a fraction stands for the end of its last digit. */
    const uint64_t begin_ns = dgraft_sub_or_zero(source->last_time_ns, NS_PER_S / 10);
    if (begin_ns <= cli_when_now_ns() || begin_ns <= state->end.log_time_ns) {
        return DGRAFT_OK;
    }
    return dgraft_why_set(
        why, DGRAFT_STATUS_NOT_FOUND,
        "%s is in the future, and the last entry is from %s. A time is local unless it ends with Z or an "
        "offset, and is today's unless it has a date",
        both_times(source->last_time_ns, texts[0]), both_times(state->end.log_time_ns, texts[1]));
}

struct ahead {
    uint64_t now_ns;
    uint64_t clock_ns; /* for the batch that is being read */
    uint64_t most_ns;
    dgraft_index first;
    dgraft_index last;
    dgraft_index kept;      /* the last entry that a time has selected; 0: none */
    uint64_t kept_clock_ns; /* when it was first stored here; 0: unknown */
};

static void note_batch(void *context, const char *path, const struct dgraft_batch *batch)
{
    struct ahead *ahead = context;
    (void)path;
    const bool has_clock = batch->refusal == DGRAFT_ACCEPT && batch->wall_clock_ns != 0;
    if (has_clock && ahead->kept - batch->first < batch->count && ahead->kept_clock_ns == 0) {
        ahead->kept_clock_ns = batch->wall_clock_ns;
    }
    ahead->clock_ns =
        has_clock && batch->wall_clock_ns < ahead->now_ns ? batch->wall_clock_ns : (ahead->now_ns = cli_when_now_ns());
}

static void note_record(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                        enum dgraft_refusal refusal)
{
    struct ahead *ahead = context;
    (void)path, (void)offset;
    if (refusal == DGRAFT_ACCEPT && record->log_time_ns >= ahead->clock_ns + AHEAD_MIN_NS) {
        const uint64_t by_ns = record->log_time_ns - ahead->clock_ns;
        ahead->most_ns = dgraft_max(ahead->most_ns, by_ns);
        if (ahead->first == 0 || record->entry.index < ahead->first) {
            ahead->first = record->entry.index;
        }
        ahead->last = dgraft_max(ahead->last, record->entry.index);
    }
}

static void warn_of_lead(uint64_t lead_ns, const char *where)
{
    (void)fprintf(stderr,
                  "warning: the log's time was ahead of the clock by up to %" PRIu64
                  " s %s, so a time may select other entries than you mean; use an index instead\n",
                  (lead_ns + NS_PER_S / 2) / NS_PER_S, where);
}

/* Returns when entry `kept` was stored; 0: unknown. */
static uint64_t compare_clocks(struct dgraft_fs *fs, const char *path, uint64_t last_time_ns, dgraft_index kept)
{
    struct ahead ahead = {.now_ns = cli_when_now_ns(), .kept = kept};
    const struct dgraft_inspect_visitor visitor = {
        .context = &ahead, .batch = note_batch, .record = note_record, .trust_batches = true};
    struct dgraft_inspect_summary summary;
    char where[80] = "at its end";
    if (dgraft_inspect(fs, path, &visitor, &summary, NULL) == DGRAFT_OK && ahead.first != 0) {
        (void)snprintf(where, sizeof where, "between entries %" PRIu64 " and %" PRIu64, ahead.first, ahead.last);
    } else if (last_time_ns >= ahead.now_ns + AHEAD_MIN_NS) {
        ahead.most_ns = last_time_ns - ahead.now_ns;
    } else {
        return ahead.kept_clock_ns;
    }

    warn_of_lead(ahead.most_ns, where);
    return ahead.kept_clock_ns;
}

void point_warn_ahead(struct dgraft_fs *fs, const char *path)
{
    (void)compare_clocks(fs, path, 0, 0);
}

/* `raftctl log --until` includes all of the second or minute that it is given. */
static void warn_of_same_period(const struct dgraft_stored_source *source, const struct dgraft_log_point *dropped,
                                uint64_t end_ns)
{
    char time[CLI_RFC3339_BYTES];
    const uint64_t period_ns = end_ns - source->last_time_ns;
    if (dropped->position.index != 0 && dropped->log_time_ns <= end_ns) {
        (void)fprintf(stderr,
                      "warning: this leaves out entries of that very %s, which `raftctl log --until` shows; --to %s "
                      "includes them\n",
                      period_ns <= NS_PER_S        ? "second"
                      : period_ns <= 60 * NS_PER_S ? "minute"
                                                   : "period",
                      cli_rfc3339(end_ns, time));
    }
}

/* Returns the last entry that a folder had at a time of the archiver's clock, or an earlier one. Only the pieces of its
 * first run show that clock, and 0.10.0 did not tell runs apart. */
static dgraft_index find_archived_by(struct dgraft_fs *fs, const struct stored_folder *folder, uint64_t time_ns)
{
    const char *slash = strrchr(folder->path, '/');
    const struct archive_runs *runs = &folder->files.runs;
    struct archive_name name;
    if (!dgraft_archive_name_parse(slash != NULL ? slash + 1 : folder->path, &name) || name.salt == 0) {
        return 0;
    }

    dgraft_index archived = 0;
    for (uint64_t first = ARCHIVE_FIRST_PIECE, last = folder->files.last.sequence; first <= last;) {
        char file[DGRAFT_SEGMENT_NAME_BYTES];
        char path[ARCHIVE_PATH_BYTES];
        struct archive_piece piece;
        const uint64_t middle = first + (last - first) / 2;
        (void)dgraft_archive_path(folder->path, dgraft_archive_piece_name(runs, middle, file), path);
        if (dgraft_archive_run_at(runs, middle) == 0 &&
            dgraft_archive_read_piece(fs, path, &piece, NULL) == DGRAFT_OK && piece.sequence == middle &&
            (name.time_s + 1) * NS_PER_S + piece.run_ns <= time_ns + folder->began_run_ns) {
            archived = piece.mark.floor.index;
            first = middle + 1;
        } else {
            last = middle - 1;
        }
    }
    return archived;
}

/* An archive's batches have the log's time, so that is compared with the clocks of this machine and the archiver. */
static void warn_of_archives_lead(struct dgraft_fs *fs, struct dgraft_stored_source source,
                                  const struct dgraft_stored_state *state)
{
    char path[ARCHIVE_PATH_BYTES];
    struct stored_folder folder;
    struct dgraft_why why;
    const uint64_t lead_ns = dgraft_sub_or_zero(state->end.log_time_ns, cli_when_now_ns());
    if (lead_ns >= AHEAD_MIN_NS) {
        warn_of_lead(lead_ns, "at its end");
    }
    if (dgraft_stored_choose_folder(fs, &source, path, &why) != DGRAFT_OK ||
        dgraft_stored_read_folder(fs, source.path, NULL, &folder, &why) != DGRAFT_OK) {
        return;
    }

    const dgraft_index archived = find_archived_by(fs, &folder, source.last_time_ns);
    if (archived > state->applied.index) {
        (void)fprintf(stderr,
                      "warning: this leaves out entries that were archived before that time, because the log's time "
                      "was ahead of the archiver's clock; --to %" PRIu64 " includes them\n",
                      archived);
    }
}

void point_print(FILE *stream, struct dgraft_fs *fs, const struct dgraft_stored_source *source,
                 const struct dgraft_stored_state *state, uint64_t period_end_ns)
{
    struct dgraft_history_view view;
    char text[TIMES_BYTES];
    char name[4 * sizeof state->summary.identity.cluster_name];
    if (state->summary.term == DGRAFT_ARCHIVE_TERM) {
        (void)fprintf(stream, "  old cluster    %s (%016" PRIx64 ")\n",
                      cli_escape_text(state->summary.identity.cluster_name, name, sizeof name),
                      state->summary.identity.cluster);
    }
    (void)fprintf(stream, "  last kept      entry %" PRIu64 ", %s\n", state->applied.index,
                  both_times(state->log_time_ns, text));
    if (state->dropped.position.index != 0) {
        (void)fprintf(stream, "  first dropped  entry %" PRIu64 ", %s\n", state->dropped.position.index,
                      both_times(state->dropped.log_time_ns, text));
    } else if (state->applied.index < state->end.position.index && state->summary.term != DGRAFT_ARCHIVE_TERM) {
        (void)fprintf(stream, "  first dropped  entry %" PRIu64 ", which the log lacks\n", state->applied.index + 1);
    } else {
        (void)fputs("  first dropped  none: the files end there\n", stream);
    }

    (void)fflush(stream);
    if (source->last_time_ns == 0) {
        return;
    }

    warn_of_same_period(source, &state->dropped, period_end_ns);
    if (state->summary.term == DGRAFT_ARCHIVE_TERM) {
        warn_of_archives_lead(fs, *source, state);
        return;
    }

    const uint64_t stored_ns = compare_clocks(dgraft_history_fs(&view, fs, state->applied.index), source->path,
                                              state->end.log_time_ns, state->applied.index);
    if (stored_ns > source->last_time_ns && stored_ns >= state->log_time_ns + AHEAD_MIN_NS) {
        (void)fprintf(stderr,
                      "warning: this member stored the last kept entry only at %s. Unless it was catching up, the "
                      "leader's clock was slow, and the state is newer than you mean; use an index instead\n",
                      both_times(stored_ns, text));
    }
}

/* Tells readers of a directory how far back it reaches (history.h). */
#include "disk_format.h"
#include "file_names.h"
#include "history_survey.h"
#include "history_view.h"
#include "recovery.h"
#include "storage_why.h"

#include <errno.h>
#include <stdlib.h>

struct reach {
    struct dgraft_disk disk;
    const struct dgraft_inspect_summary *summary;
    struct survey survey;
    struct survey_stops stops;
    uint64_t oldest; /* segment */
    uint64_t log_begin;
    uint64_t log_end;
    uint64_t kept_segments;
};

static bool list_segments(struct reach *reach, struct dgraft_fs *fs, const char *directory)
{
    uint64_t *sequences = NULL;
    size_t count = 0;
    dgraft_disk_init(&reach->disk, fs, directory);
    const bool has_log = dgraft_recover_list(&reach->disk, &sequences, &count) == 0 && count > 0;
    if (has_log || (dgraft_history_list_after(&reach->disk, 0, &sequences, &count) == 0 && count > 0)) {
        reach->log_end = sequences[count - 1] + 1;
        reach->log_begin = reach->oldest = has_log ? sequences[0] : reach->log_end;
        uint64_t oldest = 0;
        const int64_t kept = dgraft_survey_list(&reach->disk, &oldest, reach->log_begin, &reach->stops);
        reach->oldest = kept > 0 ? oldest : reach->oldest;
        reach->kept_segments = kept > 0 ? (uint64_t)kept : 0;
    }
    free(sequences);
    return reach->log_begin != 0;
}

/* The batches need not lead to the log's end: the last ones may be damaged, or the node may have received a snapshot, and
 * ended before its log restarted. */
static struct dgraft_history finish_survey(struct reach *reach)
{
    const struct dgraft_inspect_summary *summary = reach->summary;
    struct survey *survey = &reach->survey;
    const dgraft_index last =
        summary->last.index > summary->snapshot.index ? summary->last.index : summary->snapshot.index;
    const bool is_dropped = summary->first.index == 0 && !summary->refused && survey->last != last;
    if (survey->count == 0) {
        dgraft_survey_restart(survey, summary->first.index != 0 ? summary->first.index : last + 1);
    } else if (!summary->running && (survey->last < last || is_dropped)) {
        survey->damaged = summary->mended > 0 && !is_dropped ? survey->newest : 0;
        dgraft_survey_restart(survey, last + 1);
    }
    const struct dgraft_history_span newest = dgraft_survey_newest(survey).span;
    return (struct dgraft_history){newest.first, newest.first_wall_ns, reach->kept_segments};
}

/* A file may have any number in its name, so this does not count up to the newest. */
static uint64_t next_segment(struct reach *reach, uint64_t sequence)
{
    uint64_t next = sequence + 1;
    if (!dgraft_history_lacks(&reach->disk, next)) {
        return next;
    }
    if (next < reach->log_begin) {
        return dgraft_survey_list(&reach->disk, &next, reach->log_begin, &reach->stops) > 0 ? next : reach->log_begin;
    }
    uint64_t *sequences = NULL;
    size_t count = 0;
    next = reach->log_end;
    for (bool listed = dgraft_recover_list(&reach->disk, &sequences, &count) == 0; listed && count > 0; count--) {
        next = sequences[count - 1] > sequence ? sequences[count - 1] : next;
    }
    free(sequences);
    return next;
}

/* The inspection has checked the contents of the log's own segments. */
static enum survey_depth depth_for(const struct dgraft_inspect_summary *summary)
{
    return summary->mended > 0 || summary->damages > 0 ? SURVEY_CONTENTS : SURVEY_HEADERS;
}

struct dgraft_history dgraft_history_of(struct dgraft_fs *fs, const char *directory,
                                        const struct dgraft_inspect_summary *summary)
{
    struct reach reach = {.summary = summary};
    const uint64_t disk_id = summary->identity.store;
    if (!list_segments(&reach, fs, directory)) {
        return (struct dgraft_history){.first = 0};
    }
    if (depth_for(summary) == SURVEY_CONTENTS) { /* the log's first segment may be lost */
        dgraft_survey_add_break(&reach.stops, reach.log_begin);
    }
    while (reach.kept_segments > 0 &&
           dgraft_survey_step(&reach.survey, &reach.disk, disk_id, reach.oldest, &reach.stops)) {
    }
    uint64_t sequence = reach.survey.sequence < reach.log_begin ? reach.log_begin : reach.survey.sequence + 1;
    for (; sequence < reach.log_end; sequence = next_segment(&reach, sequence)) {
        (void)dgraft_survey_read(&reach.survey, &reach.disk, disk_id, sequence, depth_for(summary));
    }
    return finish_survey(&reach);
}

/* A running node removes the oldest segments meanwhile. */
static enum dgraft_status check_segment(struct reach *reach, uint64_t sequence, struct dgraft_why *why)
{
    struct survey *survey = &reach->survey;
    char name[DGRAFT_KEPT_NAME_BYTES];
    const uint64_t before = survey->sequence;
    if (reach->summary->running && before + 1 != sequence && dgraft_history_lacks(&reach->disk, before)) {
        *survey = (struct survey){.sequence = 0};
    }
    const int error = dgraft_survey_read(survey, &reach->disk, reach->summary->identity.store, sequence,
                                         sequence < reach->log_begin ? SURVEY_CONTENTS : depth_for(reach->summary));
    survey->sequence = error == -ENOENT ? before : sequence;
    dgraft_kept_name(sequence, name);
    const enum dgraft_status status = error != 0 ? dgraft_why_errno(why, &reach->disk, "read", name, error) : DGRAFT_OK;
    return status == DGRAFT_STATUS_NOT_FOUND || status == DGRAFT_STATUS_IO ? DGRAFT_OK : status;
}

static bool is_history_wanted(struct dgraft_disk *disk)
{
    struct dgraft_disk folder;
    char path[DGRAFT_DISK_PATH_BYTES];
    dgraft_history_folder(disk, path, &folder);
    return dgraft_disk_list(&folder, dgraft_stop_listing, NULL) >= 0;
}

enum dgraft_status dgraft_history_check(struct dgraft_fs *fs, const char *directory,
                                        const struct dgraft_inspect_summary *summary,
                                        struct dgraft_history_report *report, struct dgraft_why *why)
{
    struct reach reach = {.summary = summary};
    enum dgraft_status status = DGRAFT_OK;
    *report = (struct dgraft_history_report){.damaged_segment = 0};
    if (!list_segments(&reach, fs, directory)) {
        return DGRAFT_OK;
    }
    for (uint64_t at = reach.oldest; status == DGRAFT_OK && at < reach.log_end; at = next_segment(&reach, at)) {
        status = check_segment(&reach, at, why);
    }
    /* Damage in the log concerns the history once the node no longer needs it repaired. */
    const bool counts_log = summary->mended > 0 && summary->damages == 0 && is_history_wanted(&reach.disk);
    report->unbroken = finish_survey(&reach);
    report->earlier = dgraft_survey_earlier(&reach.survey);
    report->damaged_segment = dgraft_survey_damaged(&reach.survey, counts_log ? reach.log_end : reach.log_begin);
    report->is_in_log = report->damaged_segment >= reach.log_begin;
    report->is_missing = report->damaged_segment != 0 && dgraft_history_lacks(&reach.disk, report->damaged_segment);
    return status;
}

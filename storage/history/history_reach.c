/* Tells readers of a directory how far back it reaches (history.h). */
#include "disk_format.h"
#include "file_names.h"
#include "history_survey.h"
#include "history_view.h"
#include "recovery.h"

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
    bool is_foreign; /* the segment that is being checked belongs to another disk, or under another name */
    bool checks_log; /* it has damage that the node does not need repaired, and history is wanted */
};

static bool list_segments(struct reach *reach, struct dgraft_fs *fs, const char *directory)
{
    uint64_t *sequences = NULL;
    size_t count = 0;
    dgraft_disk_init(&reach->disk, fs, directory);
    if (dgraft_recover_list(&reach->disk, &sequences, &count) == 0 && count > 0) {
        reach->log_begin = reach->oldest = sequences[0];
        reach->log_end = sequences[count - 1] + 1;
        uint64_t oldest = 0;
        const int64_t kept = dgraft_survey_list(&reach->disk, &oldest, reach->log_begin, &reach->stops);
        reach->oldest = kept > 0 ? oldest : reach->oldest;
        reach->kept_segments = kept > 0 ? (uint64_t)kept : 0;
    }
    free(sequences);
    return reach->log_begin != 0;
}

/* A node may have received a snapshot, and ended before its log restarted. */
static struct dgraft_history finish_survey(struct reach *reach)
{
    const struct dgraft_inspect_summary *summary = reach->summary;
    struct survey *survey = &reach->survey;
    if (survey->open.first == 0 ||
        (summary->first.index == 0 && !summary->running && survey->last != summary->last.index)) {
        dgraft_survey_end_span(survey);
        survey->open.first = summary->first.index != 0 ? summary->first.index : summary->last.index + 1;
    }
    return (struct dgraft_history){survey->open.first, survey->open.first_wall_ns, reach->kept_segments};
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

static enum survey_depth depth_for(const struct dgraft_inspect_summary *summary)
{
    return summary->mended > 0 ? SURVEY_CONTENTS : SURVEY_HEADERS;
}

struct dgraft_history dgraft_history_of(struct dgraft_fs *fs, const char *directory,
                                        const struct dgraft_inspect_summary *summary)
{
    struct reach reach = {.summary = summary};
    const uint64_t disk_id = summary->identity.store;
    if (!list_segments(&reach, fs, directory)) {
        return (struct dgraft_history){.first = 0};
    }
    while (dgraft_survey_step(&reach.survey, &reach.disk, disk_id, reach.oldest, &reach.stops)) {
    }
    uint64_t sequence = reach.survey.sequence < reach.log_begin ? reach.log_begin : reach.survey.sequence + 1;
    for (; sequence < reach.log_end; sequence = next_segment(&reach, sequence)) {
        dgraft_survey_read(&reach.survey, &reach.disk, disk_id, sequence, depth_for(summary));
    }
    return finish_survey(&reach);
}

static void note_damage(struct reach *reach, uint64_t sequence)
{
    if (sequence < reach->log_begin || reach->checks_log) {
        dgraft_survey_note_damage(&reach->survey, sequence);
    }
}

static void check_header(void *context, const char *path, const struct dgraft_segment_header *header)
{
    struct reach *reach = context;
    (void)path;
    if (header->refusal != DGRAFT_ACCEPT && reach->checks_log && reach->survey.sequence + 1 == reach->log_end) {
        return; /* it is only prepared, or the inspection would have found damage */
    }
    reach->is_foreign =
        header->refusal == DGRAFT_ACCEPT && reach->summary->has_identity &&
        (header->identity.store != reach->summary->identity.store || header->sequence != reach->survey.sequence);
    if (header->refusal != DGRAFT_ACCEPT || reach->is_foreign) {
        dgraft_survey_end_span(&reach->survey);
        note_damage(reach, reach->survey.sequence);
        reach->survey.number = 0;
    } else if (dgraft_survey_note_header(&reach->survey, header)) {
        note_damage(reach, reach->survey.sequence - 1);
    }
}

static void check_batch(void *context, const char *path, const struct dgraft_batch *batch)
{
    struct reach *reach = context;
    (void)path;
    if (batch->refusal != DGRAFT_ACCEPT || reach->is_foreign) {
        return;
    }
    const bool lacks_first = reach->survey.number == 0 && reach->survey.sequence == 1 && batch->number > 1;
    if (dgraft_survey_note_batch(&reach->survey, batch) || lacks_first) {
        note_damage(reach, reach->survey.sequence);
    }
}

/* A running node removes the oldest segments meanwhile. */
static enum dgraft_status check_segment(struct reach *reach, uint64_t sequence, struct dgraft_why *why)
{
    const struct dgraft_inspect_visitor visitor = {
        .context = reach, .segment = check_header, .batch = check_batch, .trust_batches = true};
    struct dgraft_inspect_summary summary;
    char name[DGRAFT_KEPT_NAME_BYTES];
    char path[DGRAFT_DISK_PATH_BYTES];
    if (reach->summary->running && reach->survey.sequence + 1 != sequence &&
        dgraft_history_lacks(&reach->disk, reach->survey.sequence)) {
        reach->survey = (struct survey){.sequence = 0};
    }
    const uint64_t before = reach->survey.sequence;
    reach->survey.sequence = sequence;
    reach->is_foreign = false;
    dgraft_segment_name(sequence, name);
    dgraft_disk_path(&reach->disk, name, path);
    enum dgraft_status status = dgraft_inspect(reach->disk.fs, path, &visitor, &summary, why);
    if (status == DGRAFT_STATUS_NOT_FOUND) {
        dgraft_kept_name(sequence, name);
        dgraft_disk_path(&reach->disk, name, path);
        status = dgraft_inspect(reach->disk.fs, path, &visitor, &summary, why);
    }
    if (status == DGRAFT_STATUS_NOT_FOUND) {
        reach->survey.sequence = before;
    } else if (status == DGRAFT_STATUS_IO && sequence < reach->log_begin) {
        note_damage(reach, sequence);
    }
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
    reach.checks_log = summary->mended > 0 && summary->damages == 0 && is_history_wanted(&reach.disk);
    for (uint64_t at = reach.oldest; status == DGRAFT_OK && at < reach.log_end; at = next_segment(&reach, at)) {
        if (reach.checks_log || (at <= reach.log_begin && reach.kept_segments > 0)) {
            status = check_segment(&reach, at, why);
        } else { /* the inspection has checked it */
            dgraft_survey_read(&reach.survey, &reach.disk, summary->identity.store, at, depth_for(summary));
        }
    }
    report->unbroken = finish_survey(&reach);
    report->earlier = dgraft_survey_earlier(&reach.survey);
    report->damaged_segment = dgraft_survey_damaged(&reach.survey);
    report->is_in_log = report->damaged_segment >= reach.log_begin;
    return status;
}

/* Walks through a log with the map that an inspection has made of it (inspect_map.h), and keeps one batch in memory at
 * a time. */
#include <dgraft/log_walk.h>

#include "inspect_pass.h"
#include "wire/posix/min_max.h"

#include <dgraft/history.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

enum { WINDOW_BYTES = 262144, HELD_MAX = 64 };

/* A segment's file that stays open. */
struct held {
    uint64_t sequence;
    int file;
    uint64_t bytes;
};

struct dgraft_walk {
    struct dgraft_disk disk;
    struct held held[HELD_MAX];
    size_t held_count;
    char *directory;
    struct dgraft_scan scan;
    struct dgraft_map map;
    size_t extent; /* the extent in which to look for `next` */
    dgraft_index next;
    bool placed; /* the following fields are valid: `next` is in this extent's file, in `batch`, at `offset` */
    struct dgraft_batch batch;
    uint64_t offset;
};

static const struct held *find_held(const struct dgraft_walk *walk, uint64_t sequence)
{
    for (size_t i = 0; i < walk->held_count; i++) {
        if (walk->held[i].sequence == sequence) {
            return &walk->held[i];
        }
    }
    return NULL;
}

static void close_file(struct dgraft_walk *walk)
{
    if (find_held(walk, walk->scan.sequence) != NULL) {
        dgraft_window_switch(&walk->scan.window, -1, 0);
    }
    dgraft_scan_close(&walk->scan);
    walk->scan.sequence = 0;
    walk->placed = false;
}

void dgraft_walk_close(struct dgraft_walk *walk)
{
    if (walk == NULL) {
        return;
    }
    close_file(walk);
    while (walk->held_count > 0) {
        dgraft_disk_close(&walk->disk, walk->held[--walk->held_count].file);
    }
    dgraft_window_free(&walk->scan.window);
    dgraft_map_free(&walk->map);
    free(walk->directory);
    free(walk);
}

static struct dgraft_walk *new_walk(struct dgraft_fs *fs, const char *directory, struct dgraft_why *why)
{
    struct dgraft_walk *walk = calloc(1, sizeof *walk);
    if (walk == NULL || (walk->directory = strdup(directory)) == NULL) {
        free(walk);
        (void)dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "there is no memory to read %.250s", directory);
        return NULL;
    }
    dgraft_disk_init(&walk->disk, fs, walk->directory);
    dgraft_window_init(&walk->scan.window, &walk->disk, WINDOW_BYTES);
    return walk;
}

/* Takes the result of filling a new walk's map. */
static enum dgraft_status begin_walk(struct dgraft_walk **walk, enum dgraft_status status, uint64_t disk_id)
{
    if (status != DGRAFT_OK) {
        dgraft_walk_close(*walk);
        *walk = NULL;
        return status;
    }
    (*walk)->scan.store = disk_id;
    dgraft_walk_seek(*walk, 1);
    return DGRAFT_OK;
}

enum dgraft_status dgraft_walk_open(struct dgraft_fs *fs, const char *directory,
                                    const struct dgraft_inspect_visitor *visitor,
                                    struct dgraft_inspect_summary *summary, struct dgraft_walk **walk,
                                    struct dgraft_why *why)
{
    if ((*walk = new_walk(fs, directory, why)) == NULL) {
        memset(summary, 0, sizeof *summary);
        return DGRAFT_STATUS_NO_MEMORY;
    }
    const enum dgraft_status status = dgraft_inspect_mapped(fs, directory, visitor, summary, &(*walk)->map, why);
    return begin_walk(walk, status, summary->identity.store);
}

enum dgraft_status dgraft_history_walk_open(struct dgraft_history_view *view, const char *directory,
                                            const struct dgraft_identity *identity, dgraft_index after,
                                            struct dgraft_walk **walk, struct dgraft_why *why)
{
    if ((*walk = new_walk(&view->fs, directory, why)) == NULL) {
        return DGRAFT_STATUS_NO_MEMORY;
    }

    struct dgraft_recovery span;
    const struct dgraft_log_index *log = &span.log;
    enum dgraft_status status = dgraft_recover_span(&(*walk)->disk, identity, after, &span, why);
    if (status == DGRAFT_OK && !dgraft_map_fill(&(*walk)->map, log, dgraft_min(log->commit, log->last.index),
                                                log->base.index, span.salvage, span.salvage_count)) {
        status = dgraft_why_errno(why, &(*walk)->disk, "read", "", -ENOMEM);
    }
    dgraft_recovery_free(&span);
    return begin_walk(walk, status, identity->store);
}

/* Opens a segment's file to keep it. Returns false if it is gone. If another error prevents this, the walk tries again
 * when it reaches the file. */
static bool hold_file(struct dgraft_walk *walk, uint64_t sequence)
{
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    if (walk->held_count == HELD_MAX || find_held(walk, sequence) != NULL) {
        return true;
    }

    dgraft_segment_name(sequence, name);
    const int file = dgraft_disk_open(&walk->disk, name, DGRAFT_FS_READ);
    const int64_t bytes = file < 0 ? file : dgraft_disk_size(&walk->disk, file);
    if (bytes < 0) {
        dgraft_disk_close(&walk->disk, file);
        return bytes != -ENOENT;
    }

    walk->held[walk->held_count++] = (struct held){sequence, file, (uint64_t)bytes};
    return true;
}

bool dgraft_walk_hold(struct dgraft_walk *walk, dgraft_index first)
{
    const struct dgraft_map *map = &walk->map;
    close_file(walk);
    dgraft_walk_seek(walk, first);
    for (size_t i = walk->extent; i < map->extent_count; i++) {
        const struct dgraft_map_extent *extent = &map->extents[i];
        if (extent->sequence == 0 || extent->first > first || !hold_file(walk, extent->sequence)) {
            return false;
        }
        first = extent->last + 1;
    }
    return !map->end_unknown;
}

void dgraft_walk_seek(struct dgraft_walk *walk, dgraft_index index)
{
    size_t begin = 0;
    size_t end = walk->map.extent_count;
    while (begin < end) {
        const size_t middle = begin + (end - begin) / 2;
        if (walk->map.extents[middle].last < index) {
            begin = middle + 1;
        } else {
            end = middle;
        }
    }

    walk->extent = begin;
    walk->next = index;
    walk->placed = false;
}

/* Reads the batch header at an offset. Returns false if none can be read there. */
static bool read_batch(struct dgraft_walk *walk, uint64_t offset, int *error)
{
    const struct dgraft_place place = {walk->scan.store, walk->scan.sequence, offset};
    const uint8_t *bytes = dgraft_window_view(&walk->scan.window, offset, DGRAFT_BATCH_HEADER_BYTES, error);
    if (bytes == NULL || dgraft_batch_decode(bytes, &place, &walk->batch) != DGRAFT_ACCEPT ||
        walk->batch.length < DGRAFT_BATCH_HEADER_BYTES || walk->batch.first == 0 || walk->batch.first > INT64_MAX ||
        walk->batch.length > INT64_MAX) {
        return false;
    }
    walk->batch.offset = offset;
    walk->offset = offset + DGRAFT_BATCH_HEADER_BYTES;
    return true;
}

static dgraft_index batch_last(const struct dgraft_walk *walk)
{
    return walk->batch.first + walk->batch.count - 1;
}

/* Opens the file of an extent. Returns 0, or a negative errno. */
static int open_file(struct dgraft_walk *walk, uint64_t sequence)
{
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    if (walk->scan.sequence == sequence) {
        return 0;
    }

    close_file(walk);
    const struct held *held = find_held(walk, sequence);
    if (held != NULL) {
        walk->scan.sequence = sequence;
        dgraft_window_switch(&walk->scan.window, held->file, held->bytes);
        return 0;
    }

    dgraft_segment_name(sequence, name);
    return dgraft_scan_open(&walk->scan, name, sequence);
}

/* Reads the record header at the current position. Returns the record's size; 0 if the header cannot be read. */
static size_t record_size(struct dgraft_walk *walk, struct dgraft_record *record, int *error)
{
    const uint64_t left = walk->batch.offset + walk->batch.length - walk->offset;
    if (left < DGRAFT_RECORD_HEADER_BYTES) {
        return 0;
    }
    const uint8_t *bytes = dgraft_window_view(&walk->scan.window, walk->offset, DGRAFT_RECORD_HEADER_BYTES, error);
    if (bytes == NULL || dgraft_record_decode_header(bytes, DGRAFT_RECORD_HEADER_BYTES, record) != DGRAFT_ACCEPT) {
        return 0;
    }
    const size_t size = dgraft_record_bytes(record->entry.payload_bytes);
    return size <= left ? size : 0;
}

/* Moves to the record of `next`. Returns false if that is impossible: the entries from `next` to *last are lost. */
static bool place(struct dgraft_walk *walk, const struct dgraft_map_extent *extent, dgraft_index *last, int *error)
{
    dgraft_index at = walk->next;
    *last = extent->last;
    if (!walk->placed) {
        if (!read_batch(walk, extent->offset, error)) {
            return false;
        }
        at = walk->batch.first;
        walk->placed = true;
    }

    while (walk->next > batch_last(walk)) {
        if (!read_batch(walk, walk->batch.offset + walk->batch.length, error)) {
            walk->placed = false;
            return false;
        }
        at = walk->batch.first;
    }

    if (at > walk->next) {
        walk->placed = false;
        return false;
    }

    for (; at < walk->next; at++) {
        struct dgraft_record record;
        const size_t size = record_size(walk, &record, error);
        if (size == 0) {
            walk->placed = false;
            *last = dgraft_min(batch_last(walk), *last);
            return false;
        }
        walk->offset += size;
    }
    return true;
}

/* Reads the record at the current position. */
static int take(struct dgraft_walk *walk, const struct dgraft_map_extent *extent, struct dgraft_walk_step *step)
{
    size_t size;
    enum dgraft_refusal refusal;
    const uint64_t end = walk->batch.offset + walk->batch.length;
    const int error = dgraft_scan_record(&walk->scan, walk->offset, end, &step->record, &size, &refusal);
    if (size == 0) { /* the position of the next record is unknown: the rest of the batch is lost */
        step->last = dgraft_min(batch_last(walk), extent->last);
        return error;
    }
    if (refusal == DGRAFT_ACCEPT && step->record.entry.index == walk->next) {
        step->what = DGRAFT_WALKED_ENTRY;
        step->bytes = step->record.payload - DGRAFT_RECORD_HEADER_BYTES;
        step->size = size;
        step->sequence = walk->scan.sequence;
        step->offset = walk->offset;
    }

    walk->offset += size;
    return error;
}

/* Returns the next step from an extent that is, or was, readable. */
static int step_within(struct dgraft_walk *walk, const struct dgraft_map_extent *extent, struct dgraft_walk_step *step)
{
    int error = open_file(walk, extent->sequence);
    if (error == -ENOENT) {
        step->what = DGRAFT_WALKED_GONE;
        step->last = extent->last;
        return 0;
    }

    step->what = DGRAFT_WALKED_DAMAGED;
    step->last = walk->next;
    dgraft_index last = walk->next;
    if (error == 0 && !place(walk, extent, &last, &error)) {
        step->last = last;
    } else if (error == 0) {
        error = take(walk, extent, step);
    }
    return error;
}

enum dgraft_status dgraft_walk_next(struct dgraft_walk *walk, struct dgraft_walk_step *step, struct dgraft_why *why)
{
    memset(step, 0, sizeof *step);
    while (walk->extent < walk->map.extent_count && walk->map.extents[walk->extent].last < walk->next) {
        walk->extent++;
        walk->placed = false;
    }

    step->first = walk->next;
    if (walk->extent == walk->map.extent_count) {
        step->what = walk->map.end_unknown ? DGRAFT_WALKED_UNKNOWN : DGRAFT_WALKED_END;
        step->last = UINT64_MAX;
        return DGRAFT_OK;
    }

    const struct dgraft_map_extent *extent = &walk->map.extents[walk->extent];
    if (extent->first > walk->next) {
        walk->next = extent->first;
        step->first = extent->first;
    }
    if (extent->sequence == 0) {
        step->what = DGRAFT_WALKED_DAMAGED;
        step->last = extent->last;
    } else {
        const int error = step_within(walk, extent, step);
        if (error != 0) {
            char name[DGRAFT_SEGMENT_NAME_BYTES];
            dgraft_segment_name(extent->sequence, name);
            return dgraft_why_errno(why, &walk->disk, "read", name, error);
        }
    }

    walk->placed = walk->placed && step->first == step->last;
    walk->next = step->last + 1;
    return DGRAFT_OK;
}

dgraft_index dgraft_walk_membership(const struct dgraft_walk *walk, dgraft_index index)
{
    dgraft_index newest = 0;
    for (size_t i = 0; i < walk->map.membership_count && walk->map.memberships[i] <= index; i++) {
        newest = walk->map.memberships[i];
    }
    return newest;
}

dgraft_index dgraft_walk_membership_after(const struct dgraft_walk *walk, dgraft_index index)
{
    for (size_t i = 0; i < walk->map.membership_count; i++) {
        if (walk->map.memberships[i] > index) {
            return walk->map.memberships[i];
        }
    }
    return 0;
}

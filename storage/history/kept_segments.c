/* Keeps dropped segments, and removes them, the oldest first (kept_segments.h).
 *
 * A stamp at the end of each file says when it was dropped. A segment without a valid stamp gets a new one. */
#include "history_view.h"
#include "storage_private.h"

#include <errno.h>
#include <stdio.h>

enum { STAMP_BYTES = 16, STAMPS_AT_ONCE = 64 };

/* Kept segments take at most this many times the free space, because others may need the disk, too. */
#define FREE_TIMES 3u

/* Besides the caller's reserve, this many segments must fit. */
#define RESERVED_SEGMENTS 4u

static void name_folder(struct dgraft_storage *storage, char path[DGRAFT_DISK_PATH_BYTES], struct dgraft_disk *folder)
{
    (void)snprintf(path, DGRAFT_DISK_PATH_BYTES, "%s/" DGRAFT_KEPT_FOLDER, storage->disk.place);
    dgraft_disk_init(folder, storage->disk.fs, path);
}

static int count_segment(void *context, const char *name)
{
    struct kept_segments *found = context;
    const uint64_t sequence = dgraft_segment_sequence(name);
    if (sequence != 0 && sequence >= found->unbroken && sequence < found->end) {
        found->oldest = sequence < found->oldest ? sequence : found->oldest;
        found->count++;
    }
    return 0;
}

/* Finds the segments from `oldest` on. Earlier ones could not be removed. */
static void list_segments(struct dgraft_storage *storage)
{
    struct kept_segments *kept = &storage->kept;
    const uint64_t end = storage->dropping.next;
    struct kept_segments found = {.oldest = end, .unbroken = kept->oldest, .end = end};
    struct dgraft_disk folder;
    char path[DGRAFT_DISK_PATH_BYTES];
    name_folder(storage, path, &folder);
    const int result = dgraft_disk_list(&folder, count_segment, &found);
    kept->listed = result == 0 || result == -ENOENT;
    kept->count = kept->listed ? found.count : 0;
    kept->oldest = kept->listed ? found.oldest : kept->oldest;
    kept->end = end;
    kept->unbroken = kept->count == end - kept->oldest ? kept->oldest : dgraft_history_oldest(&storage->disk, end, 0);
    kept->stamped = kept->stamped != 0 ? kept->stamped : end;
    kept->oldest_at_ns = 0;
}

uint64_t dgraft_kept_restart(const struct dgraft_storage *storage)
{
    return storage->log.restart_sequence;
}

bool dgraft_kept_add(struct dgraft_storage *storage, uint64_t sequence)
{
    struct kept_segments *kept = &storage->kept;
    struct dgraft_disk folder;
    char path[DGRAFT_DISK_PATH_BYTES];
    char from[DGRAFT_SEGMENT_NAME_BYTES];
    char to[DGRAFT_KEPT_NAME_BYTES];
    if (kept->keep_ns == 0) {
        return false;
    }
    if (!kept->listed) {
        list_segments(storage);
    }
    name_folder(storage, path, &folder);
    if (dgraft_disk_make_directory(&folder) == 0) {
        (void)dgraft_disk_sync_directory(&storage->disk);
        list_segments(storage); /* somebody may have removed the folder */
    }
    dgraft_segment_name(sequence, from);
    dgraft_kept_name(sequence, to);
    const int result = dgraft_disk_rename(&storage->disk, from, to);
    if (result < 0) {
        kept->loss = result != -ENOENT ? KEPT_NOT_MOVED : kept->loss;
        return false;
    }
    (void)dgraft_disk_sync_directory(&folder);
    kept->unbroken = kept->end == sequence ? kept->unbroken : sequence;
    kept->end = sequence + 1;
    kept->count++;
    return true;
}

/* Returns when a segment was dropped. If it does not say, that is now. */
static uint64_t stamp_segment(struct dgraft_storage *storage, uint64_t sequence, uint64_t wall_ns)
{
    struct dgraft_disk *disk = &storage->disk;
    uint8_t bytes[DGRAFT_BATCH_HEADER_BYTES + STAMP_BYTES] = {0}; /* the zeros end the batches */
    uint8_t *stamp = bytes + DGRAFT_BATCH_HEADER_BYTES;
    char name[DGRAFT_KEPT_NAME_BYTES];
    dgraft_kept_name(sequence, name);
    const int file = dgraft_disk_open(disk, name, DGRAFT_FS_WRITE);
    const int64_t size = file < 0 ? 0 : dgraft_disk_size(disk, file);
    uint64_t dropped_ns = wall_ns;
    if (size >= STAMP_BYTES && dgraft_disk_read(disk, file, stamp, STAMP_BYTES, (uint64_t)size - STAMP_BYTES) > 0) {
        if (dgraft_get_u64(stamp + 8) == dgraft_snapshot_digest(stamp, 8) && dgraft_get_u64(stamp) <= wall_ns) {
            dropped_ns = dgraft_get_u64(stamp);
        } else {
            dgraft_put_u64(stamp, wall_ns);
            dgraft_put_u64(stamp + 8, dgraft_snapshot_digest(stamp, 8));
            (void)dgraft_disk_write(disk, file, &(struct iovec){bytes, sizeof bytes}, 1, (uint64_t)size);
        }
    }
    dgraft_disk_close(disk, file);
    return dropped_ns;
}

/* Stamps are not synced. If the oldest has lost its own, later ones may have, too. */
static bool has_expired(struct dgraft_storage *storage, uint64_t wall_ns)
{
    struct kept_segments *kept = &storage->kept;
    if (kept->oldest_at_ns == 0 || kept->oldest_at_ns > wall_ns) {
        kept->oldest_at_ns = stamp_segment(storage, kept->oldest, wall_ns);
        kept->stamped = kept->oldest_at_ns == wall_ns ? kept->oldest + 1 : kept->stamped;
    }
    return wall_ns - kept->oldest_at_ns >= kept->keep_ns;
}

static bool is_disk_short(struct dgraft_storage *storage, uint64_t reserve_bytes)
{
    struct dgraft_fs *fs = storage->disk.fs;
    const uint64_t segment_bytes = storage->writer.segment_bytes;
    const int64_t left = fs->ops->free_bytes != NULL ? fs->ops->free_bytes(fs, storage->lock_file) : -1;
    return dgraft_storage_lacks_room(storage) ||
           (left >= 0 && ((uint64_t)left < reserve_bytes + RESERVED_SEGMENTS * segment_bytes ||
                          (uint64_t)left < storage->kept.count * segment_bytes / FREE_TIMES));
}

/* Without `keep_ns`, history stays as long as the log continues it: one start without the option loses nothing. */
static enum kept_loss reason_to_give_up(struct dgraft_storage *storage, const struct kept_limits *limits)
{
    if (storage->kept.oldest < limits->restart) {
        return KEPT_CUT_OFF;
    }
    if (storage->kept.keep_ns == 0 && atomic_load(&storage->dropping.dropped) != 0) {
        return KEPT_UNWANTED;
    }
    return is_disk_short(storage, limits->reserve_bytes) ? KEPT_NO_SPACE : KEPT_ALL;
}

/* Returns whether it has removed the oldest segment. */
static bool prune_oldest(struct dgraft_storage *storage, const struct kept_limits *limits)
{
    struct kept_segments *kept = &storage->kept;
    char name[DGRAFT_KEPT_NAME_BYTES];
    if (kept->keep_ns == 0 || !has_expired(storage, limits->wall_ns)) {
        const enum kept_loss loss = reason_to_give_up(storage, limits);
        if (loss == KEPT_ALL) {
            return false;
        }
        kept->loss = loss;
    }
    dgraft_kept_name(kept->oldest++, name);
    (void)dgraft_disk_unlink(&storage->disk, name);
    kept->oldest_at_ns = 0;
    kept->count--;
    return true;
}

static void describe_history(struct dgraft_storage *storage, uint64_t restart)
{
    struct kept_segments *kept = &storage->kept;
    uint64_t first = kept->count > 0 && kept->end == storage->dropping.next ? kept->unbroken : storage->dropping.next;
    first = kept->oldest > first ? kept->oldest : first;
    first = restart > first ? restart : first;
    if (first != kept->described || storage->snapshot.position.index != kept->described_after) {
        kept->history = dgraft_history_from(&storage->disk, storage->identity.store, first);
        kept->described = first;
        kept->described_after = storage->snapshot.position.index;
    }
    kept->history.kept_segments = kept->count;
}

void dgraft_kept_tend(struct dgraft_storage *storage, const struct kept_limits *limits, struct kept_report *report)
{
    struct kept_segments *kept = &storage->kept;
    if (!kept->listed || (kept->count > 0 && dgraft_history_lacks(&storage->disk, kept->oldest))) {
        list_segments(storage);
    }
    const bool pruned = kept->listed && kept->count > 0 && prune_oldest(storage, limits);
    for (unsigned i = 0; i < STAMPS_AT_ONCE && kept->stamped < kept->end; i++) {
        (void)stamp_segment(storage, kept->stamped++, limits->wall_ns);
    }
    *report = (struct kept_report){.has_more = pruned || kept->stamped < kept->end};
    if (!report->has_more) {
        describe_history(storage, limits->restart);
        report->loss = kept->loss;
        kept->loss = KEPT_ALL;
    }
    report->history = kept->history;
}

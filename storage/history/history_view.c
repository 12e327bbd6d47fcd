/* Shows kept segments as part of the log (history.h). A crash before their removal would leave the same files, so
 * inspections and walks read them by the rules of any other log. */
#include "history_view.h"

#include "disk_format.h"
#include "file_names.h"
#include "segment_scan.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* A running node may move the file meanwhile, so the folder is tried last. */
static int open_segment(struct dgraft_disk *disk, uint64_t sequence)
{
    char name[DGRAFT_KEPT_NAME_BYTES];
    dgraft_segment_name(sequence, name);
    const int file = dgraft_disk_open(disk, name, DGRAFT_FS_READ);
    dgraft_kept_name(sequence, name);
    return file != -ENOENT ? file : dgraft_disk_open(disk, name, DGRAFT_FS_READ);
}

bool dgraft_history_lacks(struct dgraft_disk *disk, uint64_t sequence)
{
    const int file = open_segment(disk, sequence);
    dgraft_disk_close(disk, file);
    return file == -ENOENT;
}

/* Returns whether no entry in force from `index` on is in an older segment. */
static bool begins_by(struct dgraft_disk *disk, int file, dgraft_index index)
{
    uint8_t bytes[DGRAFT_BLOCK_BYTES + DGRAFT_BATCH_HEADER_BYTES];
    struct dgraft_segment_header header;
    struct dgraft_batch batch;
    if (index == 0 || dgraft_disk_read(disk, file, bytes, sizeof bytes, 0) != (int64_t)sizeof bytes) {
        return false;
    }
    dgraft_segment_decode(bytes, DGRAFT_BLOCK_BYTES, &header);
    const struct dgraft_place place = {header.identity.store, header.sequence, DGRAFT_BLOCK_BYTES};
    return dgraft_batch_decode(bytes + DGRAFT_BLOCK_BYTES, &place, &batch) == DGRAFT_ACCEPT && batch.keep < index;
}

uint64_t dgraft_history_oldest(struct dgraft_disk *disk, uint64_t sequence, dgraft_index needed)
{
    uint64_t oldest = sequence;
    for (bool enough = false; sequence > 0 && !enough; sequence--) {
        const int file = open_segment(disk, sequence);
        enough = file < 0 || begins_by(disk, file, needed);
        oldest = file >= 0 ? sequence : oldest;
        dgraft_disk_close(disk, file);
    }
    return oldest;
}

struct dgraft_history dgraft_history_from(struct dgraft_disk *disk, uint64_t disk_id, uint64_t sequence)
{
    struct dgraft_history history = {.first = 0};
    struct dgraft_place place = {disk_id, sequence, DGRAFT_BLOCK_BYTES};
    struct dgraft_window window;
    struct dgraft_batch batch;
    const uint8_t *bytes;
    int error;
    const int file = open_segment(disk, sequence);
    const int64_t size = file < 0 ? 0 : dgraft_disk_size(disk, file);
    dgraft_window_init(&window, disk, DGRAFT_BLOCK_BYTES);
    dgraft_window_switch(&window, file, size > 0 ? (uint64_t)size : 0);
    while ((bytes = dgraft_window_view(&window, place.offset, DGRAFT_BATCH_HEADER_BYTES, &error)) != NULL &&
           dgraft_batch_decode(bytes, &place, &batch) == DGRAFT_ACCEPT && dgraft_scan_fields(&batch) == DGRAFT_ACCEPT &&
           batch.length <= window.file_bytes) {
        if (history.first == 0 || batch.restart || batch.keep < history.first) {
            history = (struct dgraft_history){.first = batch.keep + 1, .wall_ns = batch.wall_clock_ns};
        }
        place.offset += batch.length;
    }
    dgraft_window_free(&window);
    dgraft_disk_close(disk, file);
    return history;
}

struct listing {
    int (*found)(void *context, const char *name); /* NULL: only `oldest` is wanted */
    void *context;
    uint64_t oldest; /* segment; 0: none */
};

static int pass_name(void *context, const char *name)
{
    struct listing *listing = context;
    const uint64_t sequence = dgraft_segment_sequence(name);
    if (sequence != 0 && (listing->oldest == 0 || sequence < listing->oldest)) {
        listing->oldest = sequence;
    }
    return listing->found != NULL ? listing->found(listing->context, name) : 0;
}

struct dgraft_history dgraft_history_of(struct dgraft_fs *fs, const char *directory,
                                        const struct dgraft_inspect_summary *summary)
{
    struct listing listing = {.found = NULL};
    struct dgraft_disk disk;
    dgraft_disk_init(&disk, fs, directory);
    if (dgraft_disk_list(&disk, pass_name, &listing) != 0 || listing.oldest == 0) {
        return (struct dgraft_history){.first = 0};
    }
    const dgraft_index first = summary->first.index != 0 ? summary->first.index : summary->last.index + 1;
    struct dgraft_history history = dgraft_history_from(&disk, summary->identity.store, listing.oldest);
    if (history.first < first) { /* the log begins again in a later segment */
        return (struct dgraft_history){.first = first};
    }
    for (uint64_t oldest = dgraft_history_oldest(&disk, listing.oldest, 0); oldest < listing.oldest; oldest++) {
        struct dgraft_history kept = dgraft_history_from(&disk, summary->identity.store, oldest);
        kept.kept_segments = listing.oldest - oldest;
        if (kept.first != 0) {
            return kept;
        }
    }
    return history;
}

static struct dgraft_fs *below_of(struct dgraft_fs *fs)
{
    return ((struct dgraft_history_view *)fs)->below;
}

static int view_list(struct dgraft_fs *fs, const char *path, int (*found)(void *context, const char *name),
                     void *context)
{
    struct listing listing = {found, context, 0};
    struct dgraft_disk disk;
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    int result = below_of(fs)->ops->list(below_of(fs), path, pass_name, &listing);
    if (result != 0) {
        return result;
    }
    dgraft_disk_init(&disk, below_of(fs), path);
    uint64_t sequence = dgraft_history_oldest(&disk, listing.oldest, ((struct dgraft_history_view *)fs)->needed);
    for (; result == 0 && sequence < listing.oldest; sequence++) {
        dgraft_segment_name(sequence, name);
        result = found(context, name);
    }
    return result;
}

static int view_open(struct dgraft_fs *fs, const char *path, enum dgraft_fs_open mode)
{
    char kept[DGRAFT_DISK_PATH_BYTES + sizeof DGRAFT_KEPT_FOLDER];
    const char *slash = strrchr(path, '/');
    const int file = mode == DGRAFT_FS_READ ? below_of(fs)->ops->open(below_of(fs), path, mode) : -EROFS;
    if (file != -ENOENT || slash == NULL || !dgraft_name_is_segment(slash + 1)) {
        return file;
    }
    (void)snprintf(kept, sizeof kept, "%.*s/" DGRAFT_KEPT_FOLDER "%s", (int)(slash - path), path, slash);
    return below_of(fs)->ops->open(below_of(fs), kept, mode);
}

static int view_close(struct dgraft_fs *fs, int file)
{
    return below_of(fs)->ops->close(below_of(fs), file);
}

static ssize_t view_pread(struct dgraft_fs *fs, int file, void *bytes, size_t size, uint64_t offset)
{
    return below_of(fs)->ops->pread(below_of(fs), file, bytes, size, offset);
}

static int64_t view_size(struct dgraft_fs *fs, int file)
{
    return below_of(fs)->ops->size(below_of(fs), file);
}

static int view_locked(struct dgraft_fs *fs, int file)
{
    return below_of(fs)->ops->locked != NULL ? below_of(fs)->ops->locked(below_of(fs), file) : 0;
}

struct dgraft_fs *dgraft_history_fs(struct dgraft_history_view *view, struct dgraft_fs *below, dgraft_index needed)
{
    static const struct dgraft_fs_ops ops = {.open = view_open,
                                             .close = view_close,
                                             .pread = view_pread,
                                             .size = view_size,
                                             .locked = view_locked,
                                             .list = view_list};
    *view = (struct dgraft_history_view){{&ops}, below, needed};
    return &view->fs;
}

/* Shows kept segments as part of the log (history.h). A crash before their removal would leave the same files, so
 * inspections and walks read them by the rules of any other log. */
#include "history_view.h"

#include "storage/log/disk_format.h"
#include "storage/names/file_names.h"
#include "storage/recovery/recovery.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A running node may move the file meanwhile, so the folder is tried last. */
int dgraft_history_open(struct dgraft_disk *disk, uint64_t sequence)
{
    char name[DGRAFT_KEPT_NAME_BYTES];
    dgraft_segment_name(sequence, name);
    const int file = dgraft_disk_open(disk, name, DGRAFT_FS_READ);
    dgraft_kept_name(sequence, name);
    return file != -ENOENT ? file : dgraft_disk_open(disk, name, DGRAFT_FS_READ);
}

bool dgraft_history_lacks(struct dgraft_disk *disk, uint64_t sequence)
{
    const int file = dgraft_history_open(disk, sequence);
    dgraft_disk_close(disk, file);
    return file == -ENOENT;
}

/* Returns whether no entry in force from `index` on is in an older segment. */
static bool begins_by(struct dgraft_disk *disk, uint64_t sequence, dgraft_index index)
{
    uint8_t bytes[DGRAFT_BLOCK_BYTES + DGRAFT_BATCH_HEADER_BYTES];
    struct dgraft_segment_header header;
    struct dgraft_batch batch;
    const int file = index != 0 ? dgraft_history_open(disk, sequence) : -1;
    const bool is_read = file >= 0 && dgraft_disk_read(disk, file, bytes, sizeof bytes, 0) == (int64_t)sizeof bytes;

    dgraft_disk_close(disk, file);
    if (!is_read) {
        return false;
    }

    dgraft_segment_decode(bytes, DGRAFT_BLOCK_BYTES, &header);
    const struct dgraft_place place = {header.identity.store, sequence, DGRAFT_BLOCK_BYTES};
    return dgraft_batch_decode(bytes + DGRAFT_BLOCK_BYTES, &place, &batch) == DGRAFT_ACCEPT && batch.keep < index;
}

/* Goes back from a segment until one is missing, or begins at or before `needed`. Returns the oldest that it found. */
static uint64_t find_oldest(struct dgraft_disk *disk, uint64_t sequence, dgraft_index needed)
{
    while (sequence > 1 && !begins_by(disk, sequence, needed) && !dgraft_history_lacks(disk, sequence - 1)) {
        sequence--;
    }
    return sequence;
}

void dgraft_history_folder(const struct dgraft_disk *disk, char path[DGRAFT_DISK_PATH_BYTES],
                           struct dgraft_disk *folder)
{
    (void)snprintf(path, DGRAFT_DISK_PATH_BYTES, "%s/" DGRAFT_KEPT_FOLDER, disk->place);
    dgraft_disk_init(folder, disk->fs, path);
}

/* Appends the sequences in a directory to a list. */
static int append_sequences(struct dgraft_disk *disk, uint64_t **sequences, size_t *count)
{
    uint64_t *more = NULL;
    size_t added = 0;
    int result = dgraft_recover_list(disk, &more, &added);
    uint64_t *all = result == 0 ? realloc(*sequences, (*count + added + 1) * sizeof *all) : NULL;
    if (result == 0 && all == NULL) {
        result = -ENOMEM;
    }
    if (all != NULL) {
        *sequences = all;
    }

    for (size_t i = 0; all != NULL && i < added; i++) {
        all[*count] = more[i];
        *count += *count == 0 || more[i] > all[*count - 1];
    }

    free(more);
    return result == -ENOENT ? 0 : result;
}

/* The segment before the one with entry `after` + 1 may have entry `after`, with which a backup is compared. */
int dgraft_history_list_after(struct dgraft_disk *disk, dgraft_index after, uint64_t **sequences, size_t *count)
{
    struct dgraft_disk folder;
    char path[DGRAFT_DISK_PATH_BYTES];
    dgraft_history_folder(disk, path, &folder);
    *sequences = NULL;
    *count = 0;
    int result = append_sequences(&folder, sequences, count);
    if (result == 0) {
        result = append_sequences(disk, sequences, count);
    }
    if (result != 0 || *count == 0) {
        free(*sequences);
        *sequences = NULL;
        return result;
    }

    uint64_t *all = *sequences;
    size_t first = *count - 1;
    while (first > 0 && !begins_by(disk, all[first], after + 1)) {
        first--;
    }

    first -= first > 0 && all[first - 1] + 1 == all[first] && !begins_by(disk, all[first], after);
    *count -= first;
    memmove(all, all + first, *count * sizeof *all);
    return 0;
}

struct listing {
    int (*found)(void *context, const char *name);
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
    return listing->found(listing->context, name);
}

static struct dgraft_fs *below_of(struct dgraft_fs *fs)
{
    return ((struct dgraft_history_view *)(void *)fs)->below;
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
    uint64_t sequence = find_oldest(&disk, listing.oldest, ((struct dgraft_history_view *)(void *)fs)->needed);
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

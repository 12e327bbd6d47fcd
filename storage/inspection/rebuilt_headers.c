/* Shows good headers in place of damaged ones (rebuilt_headers.h). */
#include "rebuilt_headers.h"

#include "storage/log/batch_sums.h"
#include "storage/log/disk_format.h"
#include "storage/log/full_io.h"
#include "storage/names/file_names.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct rebuilt_header {
    struct rebuilt_header *next;
    int file;
    uint8_t block[DGRAFT_BLOCK_BYTES];
};

static struct rebuilt_headers *view_of(struct dgraft_fs *fs)
{
    return (struct rebuilt_headers *)(void *)fs;
}

static bool read_batch(struct dgraft_disk *disk, int file, const struct dgraft_place *place, struct dgraft_batch *batch)
{
    uint8_t bytes[DGRAFT_BATCH_HEADER_BYTES];
    return dgraft_disk_read(disk, file, bytes, sizeof bytes, place->offset) == (int64_t)sizeof bytes &&
           dgraft_batch_decode(bytes, place, batch) == DGRAFT_ACCEPT && batch->length >= sizeof bytes &&
           batch->length <= INT64_MAX - place->offset;
}

/* Returns the number of the batch that a segment's first one follows. A start may skip numbers and segments, and
 * supersede a batch, so the batch is searched by its checksum. If it is gone, the number before will do. */
static uint64_t find_follows(struct dgraft_disk *disk, struct dgraft_place place, const struct dgraft_batch *first)
{
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    uint64_t follows = 0;
    for (int file = 0; file >= 0 && follows == 0 && --place.sequence > 0;) {
        struct dgraft_batch batch;
        dgraft_segment_name(place.sequence, name);
        file = dgraft_disk_open(disk, name, DGRAFT_FS_READ);
        for (place.offset = DGRAFT_BLOCK_BYTES; file >= 0 && read_batch(disk, file, &place, &batch);
             place.offset += batch.length) {
            if (batch.checksum == first->previous) {
                follows = batch.number;
            }
        }
        dgraft_disk_close(disk, file);
    }
    return follows != 0 ? follows : first->number - 1;
}

/* A lone file's first batch is never stale: its place is cleared before a reused file gets a segment's name. Stale
 * batches after it were written under another sequence, and so fail their checksums. */
static struct dgraft_identity infer_identity(struct dgraft_disk *disk, int file, uint64_t sequence)
{
    uint8_t bytes[DGRAFT_BATCH_HEADER_BYTES];
    struct dgraft_identity identity = {.store = 0};
    if (dgraft_disk_read(disk, file, bytes, sizeof bytes, DGRAFT_BLOCK_BYTES) == (int64_t)sizeof bytes) {
        identity.store = dgraft_batch_solve_store(bytes, sequence, DGRAFT_BLOCK_BYTES);
    }
    return identity;
}

bool dgraft_header_rebuild(struct dgraft_disk *disk, int file, const struct dgraft_identity *identity,
                           uint64_t sequence, struct dgraft_segment_header *header)
{
    uint8_t block[DGRAFT_BLOCK_BYTES];
    struct dgraft_segment_header stored;
    const int64_t got = dgraft_disk_read(disk, file, block, sizeof block, 0);
    dgraft_segment_decode(block, got < 0 ? 0 : (size_t)got, &stored);
    if (stored.refusal == DGRAFT_ACCEPT || stored.refusal == DGRAFT_REFUSAL_VERSION) {
        return false;
    }

    const struct dgraft_identity owner = identity != NULL ? *identity : infer_identity(disk, file, sequence);
    const struct dgraft_place place = {owner.store, sequence, DGRAFT_BLOCK_BYTES};
    struct dgraft_batch first;
    if (!read_batch(disk, file, &place, &first)) {
        return false;
    }

    *header = (struct dgraft_segment_header){.refusal = DGRAFT_ACCEPT,
                                             .identity = owner,
                                             .sequence = sequence,
                                             .first_batch = first.number,
                                             .follows = first.previous != 0 ? find_follows(disk, place, &first) : 0,
                                             .chain = first.previous,
                                             .first = first.first,
                                             .version = dgraft_batch_has_hash(&first) ? DGRAFT_SEGMENT_VERSION : 1};
    return true;
}

/* Writes a header for an open file. Returns false unless it is a segment with a damaged one, and a first batch. */
static bool rebuild_header(const struct rebuilt_headers *view, const char *path, int file,
                           uint8_t block[DGRAFT_BLOCK_BYTES])
{
    const char *slash = strrchr(path, '/');
    const uint64_t sequence = slash != NULL ? dgraft_segment_sequence(slash + 1) : 0;
    char directory[DGRAFT_DISK_PATH_BYTES] = "";
    struct dgraft_disk disk;
    struct dgraft_segment_header header;
    if (sequence == 0 || (size_t)(slash - path) >= sizeof directory) {
        return false;
    }

    memcpy(directory, path, (size_t)(slash - path));
    dgraft_disk_init(&disk, view->below, directory);
    if (!dgraft_header_rebuild(&disk, file, &view->identity, sequence, &header)) {
        return false;
    }

    dgraft_segment_encode(&header, block);
    return true;
}

static int view_open(struct dgraft_fs *fs, const char *path, enum dgraft_fs_open mode)
{
    struct rebuilt_headers *view = view_of(fs);
    struct rebuilt_header *header = malloc(sizeof *header);
    if (header == NULL) {
        return -ENOMEM;
    }

    const int file = mode == DGRAFT_FS_READ ? view->below->ops->open(view->below, path, mode) : -EROFS;
    if (file < 0 || !rebuild_header(view, path, file, header->block)) {
        free(header);
        return file;
    }

    header->file = file;
    header->next = view->open;
    view->open = header;
    view->has_rebuilt = true;
    return file;
}

/* Returns the link to the header of a file. It holds NULL if the file has its own. */
static struct rebuilt_header **find_header(struct dgraft_fs *fs, int file)
{
    struct rebuilt_header **link = &view_of(fs)->open;
    while (*link != NULL && (*link)->file != file) {
        link = &(*link)->next;
    }
    return link;
}

static int view_close(struct dgraft_fs *fs, int file)
{
    struct rebuilt_header **link = find_header(fs, file);
    struct rebuilt_header *header = *link;
    if (header != NULL) {
        *link = header->next;
        free(header);
    }
    return view_of(fs)->below->ops->close(view_of(fs)->below, file);
}

static ssize_t view_pread(struct dgraft_fs *fs, int file, void *bytes, size_t size, uint64_t offset)
{
    const struct rebuilt_header *header = *find_header(fs, file);
    if (header == NULL || offset >= DGRAFT_BLOCK_BYTES) {
        return view_of(fs)->below->ops->pread(view_of(fs)->below, file, bytes, size, offset);
    }
    size = dgraft_min_size(size, DGRAFT_BLOCK_BYTES - offset);
    memcpy(bytes, header->block + offset, size);
    return (ssize_t)size;
}

static int64_t view_size(struct dgraft_fs *fs, int file)
{
    return view_of(fs)->below->ops->size(view_of(fs)->below, file);
}

static int view_locked(struct dgraft_fs *fs, int file)
{
    struct dgraft_fs *below = view_of(fs)->below;
    return below->ops->locked != NULL ? below->ops->locked(below, file) : 0;
}

static int view_list(struct dgraft_fs *fs, const char *path, int (*found)(void *context, const char *name),
                     void *context)
{
    return view_of(fs)->below->ops->list(view_of(fs)->below, path, found, context);
}

struct dgraft_fs *dgraft_rebuilt_headers_fs(struct rebuilt_headers *view, struct dgraft_fs *below,
                                            const struct dgraft_identity *identity)
{
    static const struct dgraft_fs_ops ops = {.open = view_open,
                                             .close = view_close,
                                             .pread = view_pread,
                                             .size = view_size,
                                             .locked = view_locked,
                                             .list = view_list};
    *view = (struct rebuilt_headers){.fs = {&ops}, .below = below, .identity = *identity};
    return &view->fs;
}

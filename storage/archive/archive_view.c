/* Shows a folder of an archive as a node's directory, as it was when it ended with a certain piece
 * (archive_files.h). */
#include "archive_files.h"
#include "storage/names/file_names.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

struct listing {
    int (*found)(void *context, const char *name);
    void *context;
    const struct archive_runs *runs;
    uint64_t last;
};

static struct archive_view *view_of(struct dgraft_fs *fs)
{
    return (struct archive_view *)(void *)fs;
}

static int pass_other_name(void *context, const char *name)
{
    const struct listing *listing = context;
    return name[0] != '.' && listing->found != NULL ? listing->found(listing->context, name) : 0;
}

static int pass_sequence(const struct listing *listing, uint64_t sequence)
{
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    dgraft_segment_name(sequence, name);
    return sequence <= listing->last ? listing->found(listing->context, name) : 0;
}

static int pass_piece(void *context, const char *name)
{
    const struct listing *listing = context;
    const struct archive_run piece = dgraft_archive_piece_named(name);
    const bool counts =
        piece.first >= ARCHIVE_FIRST_PIECE && piece.id == dgraft_archive_run_at(listing->runs, piece.first);
    return counts ? pass_sequence(listing, piece.first) : 0;
}

/* Finds a folder's runs, and passes on the names of its other files. */
static int enter_folder(struct archive_view *view, const char *path, struct listing *listing)
{
    struct archive_runs runs;
    const int result = dgraft_archive_find_runs(view->below, path, &runs, pass_other_name, listing);
    if (result == 0) {
        view->runs = runs;
        (void)snprintf(view->folder, sizeof view->folder, "%s", path);
    }
    return result;
}

static bool is_entered(const struct archive_view *view, const char *folder)
{
    const size_t length = strlen(folder);
    return strncmp(view->folder, folder, length) == 0 &&
           view->folder[length + strspn(view->folder + length, "/")] == '\0';
}

static int view_open(struct dgraft_fs *fs, const char *path, enum dgraft_fs_open mode)
{
    struct archive_view *view = view_of(fs);
    struct dgraft_fs *below = view->below;
    const char *slash = strrchr(path, '/');
    const struct archive_run piece = dgraft_archive_piece_named(slash != NULL ? slash + 1 : "");
    if (mode != DGRAFT_FS_READ) {
        return -EROFS;
    }
    if (piece.first == 0 || piece.id != 0 || strlen(path) >= ARCHIVE_PATH_BYTES) {
        return below->ops->open(below, path, mode);
    }

    char folder[ARCHIVE_PATH_BYTES];
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    char real[ARCHIVE_PATH_BYTES];
    if (piece.first > ARCHIVE_FIRST_PIECE && !is_entered(view, dgraft_archive_parent(path, folder))) {
        (void)enter_folder(view, folder, &(struct listing){.found = NULL});
    }
    if (piece.first <= ARCHIVE_FIRST_PIECE || dgraft_archive_run_at(&view->runs, piece.first) == 0) {
        return below->ops->open(below, path, mode);
    }
    (void)dgraft_archive_piece_name(&view->runs, piece.first, name);
    return below->ops->open(below, dgraft_archive_path(folder, name, real), mode);
}

static int view_close(struct dgraft_fs *fs, int file)
{
    return view_of(fs)->below->ops->close(view_of(fs)->below, file);
}

static int view_list(struct dgraft_fs *fs, const char *path, int (*found)(void *context, const char *name),
                     void *context)
{
    struct archive_view *view = view_of(fs);
    struct listing listing = {.found = found, .context = context, .last = view->last};
    int result = enter_folder(view, path, &listing);
    if (result == -ENOENT) { /* readers list a path to see whether it is a file, and a piece may have another name */
        const int file = view_open(fs, path, DGRAFT_FS_READ);
        return file >= 0 && view_close(fs, file) == 0 ? -ENOTDIR : result;
    }

    const struct archive_runs runs = view->runs; /* `found` may enter another folder */
    listing.runs = &runs;
    if (result == 0 && !runs.has_all) {
        return view->below->ops->list(view->below, path, pass_piece, &listing);
    }

    for (uint64_t sequence = ARCHIVE_FIRST_PIECE; result == 0 && sequence <= runs.newest; sequence++) {
        result = pass_sequence(&listing, sequence);
    }
    return result;
}

static ssize_t view_pread(struct dgraft_fs *fs, int file, void *bytes, size_t size, uint64_t offset)
{
    return view_of(fs)->below->ops->pread(view_of(fs)->below, file, bytes, size, offset);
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

struct dgraft_fs *dgraft_archive_view(struct archive_view *view, struct dgraft_fs *below, uint64_t last)
{
    static const struct dgraft_fs_ops ops = {.open = view_open,
                                             .close = view_close,
                                             .pread = view_pread,
                                             .size = view_size,
                                             .locked = view_locked,
                                             .list = view_list};
    *view = (struct archive_view){.fs = {&ops}, .below = below, .last = last};
    return &view->fs;
}

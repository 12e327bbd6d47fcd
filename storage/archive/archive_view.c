/* Shows a folder of an archive as it was when it ended with a certain piece (archive_files.h). */
#include "archive_files.h"
#include "storage/names/file_names.h"

#include <errno.h>

struct listing {
    int (*found)(void *context, const char *name);
    void *context;
    uint64_t last;
};

static const struct archive_view *view_of(struct dgraft_fs *fs)
{
    return (const struct archive_view *)(void *)fs;
}

static int pass_name(void *context, const char *name)
{
    const struct listing *listing = context;
    if (name[0] == '.' || dgraft_segment_sequence(name) > listing->last) {
        return 0;
    }
    return listing->found(listing->context, name);
}

static int view_list(struct dgraft_fs *fs, const char *path, int (*found)(void *context, const char *name),
                     void *context)
{
    struct dgraft_fs *below = view_of(fs)->below;
    struct listing listing = {found, context, view_of(fs)->last};
    return below->ops->list(below, path, pass_name, &listing);
}

static int view_open(struct dgraft_fs *fs, const char *path, enum dgraft_fs_open mode)
{
    struct dgraft_fs *below = view_of(fs)->below;
    return mode == DGRAFT_FS_READ ? below->ops->open(below, path, mode) : -EROFS;
}

static int view_close(struct dgraft_fs *fs, int file)
{
    return view_of(fs)->below->ops->close(view_of(fs)->below, file);
}

static ssize_t view_pread(struct dgraft_fs *fs, int file, void *bytes, size_t size, uint64_t offset)
{
    return view_of(fs)->below->ops->pread(view_of(fs)->below, file, bytes, size, offset);
}

static int64_t view_size(struct dgraft_fs *fs, int file)
{
    return view_of(fs)->below->ops->size(view_of(fs)->below, file);
}

struct dgraft_fs *dgraft_archive_view(struct archive_view *view, struct dgraft_fs *below, uint64_t last)
{
    static const struct dgraft_fs_ops ops = {
        .open = view_open, .close = view_close, .pread = view_pread, .size = view_size, .list = view_list};
    *view = (struct archive_view){{&ops}, below, last};
    return &view->fs;
}

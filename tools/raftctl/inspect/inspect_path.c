#include "inspect_path.h"
#include "storage/names/file_names.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static bool is_missing(struct dgraft_fs *fs, const char *path)
{
    const int file = fs->ops->open(fs, path, DGRAFT_FS_READ);
    if (file >= 0) {
        (void)fs->ops->close(fs, file);
    }
    return file == -ENOENT;
}

const char *inspect_real_path(struct dgraft_fs *below, const char *path, char kept[PATH_MAX])
{
    const char *slash = strrchr(path, '/');
    if (below == NULL || slash == NULL || !is_missing(below, path)) {
        return path;
    }
    (void)snprintf(kept, PATH_MAX, "%.*s/" DGRAFT_KEPT_FOLDER "%s", (int)(slash - path), path, slash);
    return is_missing(below, kept) ? path : kept;
}

#include "archive_folders.h"

#include <stdlib.h>
#include <string.h>

enum dgraft_status archive_folders_read(struct dgraft_fs *fs, const char *path, struct stored_folders *folders,
                                        struct dgraft_why *why)
{
    if (dgraft_archive_kind(fs, path) == ARCHIVE_ROOT) {
        return dgraft_stored_read_folders(fs, path, folders, why);
    }

    *folders = (struct stored_folders){
        .items = calloc(1, sizeof *folders->items), .names = calloc(1, sizeof *folders->names), .count = 1};
    if (folders->items == NULL || folders->names == NULL) {
        return dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "out of memory");
    }

    const char *slash = strrchr(path, '/');
    if (!dgraft_archive_name_parse(slash != NULL ? slash + 1 : path, folders->names)) {
        *folders->names = (struct archive_name){.time_s = 0};
    }
    return dgraft_stored_read_folder(fs, path, NULL, folders->items, why);
}

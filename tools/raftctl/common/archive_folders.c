#include "archive_folders.h"

#include <stdlib.h>
#include <string.h>

enum dgraft_status archive_folders_read(struct dgraft_fs *fs, const char *path, struct archive_folders *folders,
                                        struct dgraft_why *why)
{
    const bool is_root = dgraft_archive_kind(fs, path) == ARCHIVE_ROOT;
    struct archive_list list = {.count = 1};
    enum dgraft_status status = DGRAFT_OK;
    if (is_root) {
        status = dgraft_archive_list(fs, path, &list, why);
    } else if ((list.names = calloc(1, sizeof *list.names)) != NULL) {
        const char *slash = strrchr(path, '/');
        if (!dgraft_archive_name_parse(slash != NULL ? slash + 1 : path, list.names)) {
            *list.names = (struct archive_name){.time_s = 0};
        }
    }

    *folders = (struct archive_folders){.items = calloc(list.count + 1, sizeof *folders->items), .names = list.names};
    if (status == DGRAFT_OK && (folders->items == NULL || (list.count > 0 && list.names == NULL))) {
        return dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "out of memory");
    }

    for (; status == DGRAFT_OK && folders->count < list.count; folders->count++) {
        const char *name = is_root ? list.names[folders->count].text : NULL;
        status = dgraft_stored_read_folder(fs, path, name, &folders->items[folders->count], why);
    }
    return status;
}

void archive_folders_free(struct archive_folders *folders)
{
    free(folders->items);
    free(folders->names);
    *folders = (struct archive_folders){.count = 0};
}

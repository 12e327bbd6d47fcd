/* The temporary folder in which the runs of a check keep the program's store (replica_check.h). */
#include "replica_check.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { OPEN_FOLDERS_MAX = 8 };

bool dgraft_check_make_folder(char folder[PATH_MAX])
{
    const char *parent = getenv("TMPDIR");
    if (parent == NULL || parent[0] == '\0') {
        parent = "/tmp";
    }
    if (snprintf(folder, PATH_MAX, "%s/dgraft-check-XXXXXX", parent) >= PATH_MAX) {
        errno = ENAMETOOLONG;
        return false;
    }
    return mkdtemp(folder) != NULL;
}

static int remove_unless_top(const char *path, const struct stat *about, int kind, struct FTW *place)
{
    (void)about, (void)kind;
    return place->level > 0 ? remove(path) : 0;
}

bool dgraft_check_empty_folder(const char *folder)
{
    return nftw(folder, remove_unless_top, OPEN_FOLDERS_MAX, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) == 0;
}

void dgraft_check_remove_folder(const char *folder)
{
    (void)dgraft_check_empty_folder(folder);
    (void)rmdir(folder);
}

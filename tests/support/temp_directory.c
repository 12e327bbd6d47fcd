#include "temp_directory.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void fail(const char *action, const char *path)
{
    (void)fprintf(stderr, "cannot %s %s: %s\n", action, path, strerror(errno));
    abort();
}

void temp_directory_make(char *path)
{
    if (mkdtemp(path) == NULL) {
        fail("make", path);
    }
}

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *position)
{
    (void)status, (void)type, (void)position;
    return remove(path);
}

void temp_directory_remove(const char *path)
{
    if (nftw(path, remove_entry, 8, FTW_DEPTH | FTW_PHYS) != 0) {
        fail("remove", path);
    }
}

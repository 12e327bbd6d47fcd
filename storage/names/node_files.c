/* Recognizes a node's files by their names and their folder (file_names.h). */
#include "file_names.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

bool dgraft_path_is_reserved(const char *path)
{
    const char *slash = strrchr(path, '/');
    const int parent = slash != NULL ? (int)(slash - path) + 1 : 0;
    char state[PATH_MAX];
    char magic[4] = "";
    if (!dgraft_name_is_reserved(path + parent) ||
        snprintf(state, sizeof state, "%.*s" DGRAFT_STATE_FILE, parent, path) >= (int)sizeof state) {
        return false;
    }

    const int file = open(state, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    const bool found = file >= 0 && pread(file, magic, sizeof magic, 0) == (ssize_t)sizeof magic &&
                       memcmp(magic, "dgst", sizeof magic) == 0;
    if (file >= 0) {
        (void)close(file);
    }
    return found;
}

/* Reads figures from the kernel's files (raftd_figures.h). */
#include "raftd_figures.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

FILE *raftd_open_in(const char *folder, const char *file)
{
    char path[PATH_MAX];
    return snprintf(path, sizeof(path), "%s/%s", folder, file) < (int)sizeof(path) ? fopen(path, "re") : NULL;
}

bool raftd_line(const char *folder, const char *file, const char *label, char rest[RAFTD_LINE_BYTES])
{
    const size_t length = strlen(label);
    FILE *stream = raftd_open_in(folder, file);
    bool found = false;
    if (stream == NULL) {
        return false;
    }

    while (!found && fgets(rest, RAFTD_LINE_BYTES, stream) != NULL) {
        found = strncmp(rest, label, length) == 0;
    }

    (void)fclose(stream);
    if (found) {
        memmove(rest, rest + length, strlen(rest) - length + 1);
    }
    return found;
}

uint64_t raftd_figure(const char *folder, const char *file, const char *label)
{
    char rest[RAFTD_LINE_BYTES];
    const char *number = raftd_line(folder, file, label, rest) ? rest + strspn(rest, " \t") : "";
    return *number >= '0' && *number <= '9' ? strtoull(number, NULL, 10) : RAFTD_NO_FIGURE;
}

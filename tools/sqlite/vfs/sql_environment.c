#include "sql_environment.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool is_same_path(sqlite3_vfs *vfs, const char *given, size_t length, const char *name)
{
    char path[PATH_MAX];
    char resolved[PATH_MAX];
    if (length == 0 || length >= sizeof path) {
        return false;
    }
    (void)snprintf(path, sizeof path, "%.*s", (int)length, given);
    return (vfs->xFullPathname(vfs, path, sizeof resolved, resolved) & 0xff) == SQLITE_OK &&
           strcmp(resolved, name) == 0;
}

/* A single path may have a colon, too. */
bool sql_environment_requires(sqlite3_vfs *vfs, const char *name)
{
    const char *list = secure_getenv(SQL_REQUIRE_VARIABLE);
    if (list == NULL) {
        return false;
    }
    bool found = strchr(list, ':') != NULL && is_same_path(vfs, list, strlen(list), name);
    for (const char *at = list; !found && *at != '\0'; at += strspn(at, ":")) {
        const size_t length = strcspn(at, ":");
        found = is_same_path(vfs, at, length, name);
        at += length;
    }
    return found;
}

bool sql_environment_is_local(void)
{
    const char *value = secure_getenv(SQL_LOCAL_VARIABLE);
    return value != NULL && strcmp(value, "1") == 0;
}

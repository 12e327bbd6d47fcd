#include "sql_environment.h"

#include "wire/posix/c_locale.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* A program may clear its environment, as the workers of PHP-FPM do, or change its working directory. */
static struct {
    char *required;
    char *folder;
    bool is_local;
} at_load;

static bool is_true(const char *value)
{
    return value != NULL && (strcmp(value, "1") == 0 || dgraft_same_letters(value, "true") ||
                             dgraft_same_letters(value, "yes") || dgraft_same_letters(value, "on"));
}

__attribute__((constructor)) static void note_environment(void)
{
    const char *required = secure_getenv(SQL_REQUIRE_VARIABLE);
    at_load.required = required != NULL ? strdup(required) : NULL;
    at_load.folder = required != NULL ? getcwd(NULL, 0) : NULL;
    at_load.is_local = is_true(secure_getenv(SQL_LOCAL_VARIABLE));
}

/* A relative path begins at `folder`; NULL: at the working directory. */
static bool is_same_path(sqlite3_vfs *vfs, const char *folder, const char *given, size_t length, const char *name)
{
    char path[PATH_MAX];
    char resolved[PATH_MAX];
    const bool is_whole = folder == NULL || given[0] == '/';
    return length > 0 && length < sizeof path &&
           snprintf(path, sizeof path, "%s%s%.*s", is_whole ? "" : folder, is_whole ? "" : "/", (int)length, given) <
               PATH_MAX &&
           (vfs->xFullPathname(vfs, path, sizeof resolved, resolved) & 0xff) == SQLITE_OK &&
           strcmp(resolved, name) == 0;
}

/* A single path may have a colon, too. */
static bool is_listed(sqlite3_vfs *vfs, const char *folder, const char *list, const char *name)
{
    if (list == NULL) {
        return false;
    }
    bool found = strchr(list, ':') != NULL && is_same_path(vfs, folder, list, strlen(list), name);
    for (const char *at = list; !found && *at != '\0'; at += strspn(at, ":")) {
        const size_t length = strcspn(at, ":");
        found = is_same_path(vfs, folder, at, length, name);
        at += length;
    }
    return found;
}

bool sql_environment_requires(sqlite3_vfs *vfs, const char *name)
{
    return is_listed(vfs, at_load.folder, at_load.required, name) ||
           is_listed(vfs, NULL, secure_getenv(SQL_REQUIRE_VARIABLE), name);
}

bool sql_environment_is_local(void)
{
    const char *value = secure_getenv(SQL_LOCAL_VARIABLE);
    return value != NULL ? is_true(value) : at_load.is_local;
}

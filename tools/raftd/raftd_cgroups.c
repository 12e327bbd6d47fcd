/* Finds the memory limits of this process's control groups (raftd_cgroups.h).
 *
 * /proc/self/cgroup names the group, and /proc/self/mountinfo says which group each mount shows at its top. Both are
 * relative to the root of the cgroup namespace; a group above that root is written with "/..". */
#include "raftd_cgroups.h"

#include "raftd_figures.h"
#include "wire/posix/min_max.h"

#include <glob.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define UP "/.."

struct mount {
    const char *point;
    const char *top; /* the group that it shows */
};

static uint64_t limit_in(const char *folder)
{
    const uint64_t v2 = dgraft_min(raftd_figure(folder, "memory.max", ""), raftd_figure(folder, "memory.high", ""));
    const uint64_t v1 = dgraft_min(raftd_figure(folder, "memory.limit_in_bytes", ""),
                                   raftd_figure(folder, "memory.stat", "hierarchical_memory_limit "));
    return dgraft_min(v1, v2);
}

/* Returns the lowest limit in a folder and its ancestors, up to the one whose path has `top_length` bytes. */
static uint64_t limit_upwards(char *folder, size_t top_length)
{
    uint64_t least = RAFTD_NO_FIGURE;
    for (char *end = folder + strlen(folder); end != NULL && end >= folder + top_length; end = strrchr(folder, '/')) {
        *end = '\0';
        least = dgraft_min(least, limit_in(folder));
    }
    return least;
}

static bool has_this_process(const char *folder)
{
    char own[24];
    char rest[RAFTD_LINE_BYTES];
    (void)snprintf(own, sizeof(own), "%ld\n", (long)getpid());
    return raftd_line(folder, "cgroup.procs", own, rest);
}

/* Returns whether a path begins with this whole component, which includes its slash. */
static bool begins_with(const char *path, const char *component, size_t length)
{
    return strncmp(path, component, length) == 0 && (path[length] == '/' || path[length] == '\0');
}

/* Searches a mount from outside the namespace, where the names of the groups down to its root are unknown. `ups` has
 * one UP for each of them. */
static uint64_t limit_by_search(const char *point, const char *ups, const char *group)
{
    char path[PATH_MAX];
    glob_t found;
    uint64_t least = RAFTD_NO_FIGURE;
    size_t length = (size_t)snprintf(path, sizeof(path), "%s", point);

    for (; begins_with(ups, UP, strlen(UP)) && length < sizeof(path); ups += strlen(UP)) {
        length += (size_t)snprintf(path + length, sizeof(path) - length, "/*");
    }

    if (*ups != '\0' || glob(path, GLOB_NOSORT | GLOB_ONLYDIR | GLOB_NOESCAPE, NULL, &found) != 0) {
        return least;
    }

    for (size_t i = 0; i < found.gl_pathc; i++) {
        if (snprintf(path, sizeof(path), "%s%s", found.gl_pathv[i], group) < (int)sizeof(path) &&
            has_this_process(path)) {
            least = dgraft_min(least, limit_upwards(path, strlen(point)));
        }
    }

    globfree(&found);
    return least;
}

static uint64_t limit_through(const char *root, struct mount mount, const char *group)
{
    char point[PATH_MAX];
    char folder[PATH_MAX];
    const char *top = strcmp(mount.top, "/") == 0 ? "" : mount.top;

    while (*top != '\0') { /* skips what both paths have in common */
        const size_t length = 1 + strcspn(top + 1, "/");
        if (!begins_with(group, top, length)) {
            break;
        }
        top += length;
        group += length;
    }

    if (begins_with(group, UP, strlen(UP)) ||
        snprintf(point, sizeof(point), "%s%s", root, mount.point) >= (int)sizeof(point) ||
        snprintf(folder, sizeof(folder), "%s%s", point, group) >= (int)sizeof(folder)) {
        return RAFTD_NO_FIGURE;
    }
    return *top != '\0' ? limit_by_search(point, top, group) : limit_upwards(folder, strlen(point));
}

/* Returns whether a list with commas names the memory controller. */
static bool names_memory(char *list)
{
    const char *name = strsep(&list, ",\n");
    while (name != NULL && strcmp(name, "memory") != 0) {
        name = strsep(&list, ",\n");
    }
    return name != NULL;
}

/* Replaces escapes such as \040 by their bytes. */
static const char *unescape(char *text)
{
    char *to = text;
    for (const char *from = text; *from != '\0'; to++) {
        const bool escape = from[0] == '\\' && strspn(from + 1, "01234567") >= 3;
        *to = (char)(escape ? (from[1] - '0') * 64 + (from[2] - '0') * 8 + (from[3] - '0') : from[0]);
        from += escape ? 4 : 1;
    }
    *to = '\0';
    return text;
}

/* Parses "ID PARENT DEVICE TOP POINT ... - TYPE SOURCE OPTIONS". Returns false if it is not a mount of this type that
 * may have the memory controller. */
static bool parse_mount(char *line, const char *type, struct mount *out)
{
    char *fields[5] = {NULL};
    char *tail = strstr(line, " - ");
    if (tail == NULL) {
        return false;
    }

    *tail = '\0';
    tail += strlen(" - ");
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        fields[i] = strsep(&line, " ");
    }

    if (fields[4] == NULL || strcmp(strsep(&tail, " "), type) != 0) {
        return false;
    }

    (void)strsep(&tail, " ");
    *out = (struct mount){.top = unescape(fields[3]), .point = unescape(fields[4])};
    return strcmp(type, "cgroup2") == 0 || names_memory(tail);
}

/* Looks at every mount of a type, and at the usual place: a container may have other files there than its mounts
 * say. */
static uint64_t group_bytes(const char *root, const char *type, const char *usual, const char *group)
{
    struct mount mount = {.point = usual, .top = "/"};
    uint64_t least = limit_through(root, mount, group);
    FILE *mounts = raftd_open_in(root, "proc/self/mountinfo");
    char *line = NULL;
    size_t capacity = 0;
    if (mounts == NULL) {
        return least;
    }

    while (getline(&line, &capacity, mounts) > 0) {
        if (parse_mount(line, type, &mount)) {
            least = dgraft_min(least, limit_through(root, mount, group));
        }
    }

    free(line);
    (void)fclose(mounts);
    return least;
}

uint64_t raftd_cgroups_bytes(const char *root)
{
    char line[RAFTD_LINE_BYTES];
    uint64_t least = RAFTD_NO_FIGURE;
    FILE *groups = raftd_open_in(root, "proc/self/cgroup");
    if (groups == NULL) {
        return least;
    }

    while (fgets(line, sizeof(line), groups) != NULL) { /* "NUMBER:CONTROLLERS:GROUP" */
        char *group = line;
        line[strcspn(line, "\n")] = '\0';
        (void)strsep(&group, ":");
        char *controllers = strsep(&group, ":");
        if (group != NULL && *controllers == '\0') {
            least = dgraft_min(least, group_bytes(root, "cgroup2", "/sys/fs/cgroup", group));
        } else if (group != NULL && names_memory(controllers)) {
            least = dgraft_min(least, group_bytes(root, "cgroup", "/sys/fs/cgroup/memory", group));
        }
    }

    (void)fclose(groups);
    return least;
}

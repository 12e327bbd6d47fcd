/* Finds out whether a volume has ext4's fast commits (allocation.h). Only root can read the feature from the device.
 * Every user can read the counters of fast commits, and each sync of a changed file raises one of them. */
#include "allocation.h"

#include <errno.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define KNOWN_VOLUMES 16u

enum fast_commits { FAST_COMMITS_UNKNOWN, FAST_COMMITS_NONE, FAST_COMMITS_SOME };

/* The ids of volumes that were found to be without the feature. A collision only repeats the test. */
static _Atomic uint32_t plain_volumes[KNOWN_VOLUMES];

/* Returns UNKNOWN if /sys or /proc is hidden, or descriptors are short. */
static enum fast_commits count_fast_commits(dev_t device)
{
    char link[PATH_MAX] = "";
    char path[PATH_MAX + 32];
    (void)snprintf(path, sizeof path, "/sys/dev/block/%u:%u", major(device), minor(device));
    const char *name = readlink(path, link, sizeof link - 1) > 0 ? strrchr(link, '/') : NULL;
    if (name == NULL) {
        return FAST_COMMITS_UNKNOWN;
    }

    const int folder_bytes = snprintf(path, sizeof path, "/proc/fs/ext4%s/", name);
    if (access(path, F_OK) != 0) {
        return FAST_COMMITS_UNKNOWN;
    }

    (void)snprintf(path + folder_bytes, sizeof path - (size_t)folder_bytes, "fc_info");
    FILE *counters = fopen(path, "re");
    if (counters == NULL) {
        return errno == ENOENT ? FAST_COMMITS_NONE : FAST_COMMITS_UNKNOWN; /* Linux has the feature from 5.10 on */
    }

    static const char none[] = "fc stats:\n0 commits\n0 ineligible\n";
    char text[sizeof none - 1];
    const bool was_read = fread(text, sizeof text, 1, counters) == 1;
    (void)fclose(counters);
    return was_read && memcmp(text, none, sizeof text) == 0 ? FAST_COMMITS_NONE : FAST_COMMITS_SOME;
}

int dgraft_allocation_check(int file)
{
    struct statfs volume;
    struct stat facts;
    uint32_t halves[2];
    if (fstatfs(file, &volume) != 0 || volume.f_type != EXT4_SUPER_MAGIC) {
        return 0;
    }

    memcpy(halves, &volume.f_fsid, sizeof halves); /* it derives from the volume's UUID */
    const uint32_t id = halves[0] ^ halves[1];
    _Atomic uint32_t *known = &plain_volumes[id % KNOWN_VOLUMES];
    if (id != 0 && atomic_load(known) == id) {
        return 0;
    }
    if (fstat(file, &facts) != 0 || count_fast_commits(facts.st_dev) != FAST_COMMITS_NONE) {
        return EOPNOTSUPP;
    }

    /* The volume may have had no sync since it was mounted. */
    if (futimens(file, NULL) != 0) {
        return EOPNOTSUPP;
    }
    if (fsync(file) != 0) {
        return errno;
    }
    if (count_fast_commits(facts.st_dev) != FAST_COMMITS_NONE) {
        return EOPNOTSUPP;
    }

    atomic_store(known, id);
    return 0;
}

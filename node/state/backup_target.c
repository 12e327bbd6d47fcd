/* Compares a new backup with the file that it would replace (backup_target.h). */
#include "backup_target.h"

#include "file_read.h"
#include "storage/backup/backup_file.h"
#include "wire/posix/c_locale.h"

#include <errno.h>
#include <inttypes.h>

/* Only the header is read, so a large file takes no time, and one that is damaged further on counts, too. */
static bool read_index(const struct backup_target *target, dgraft_index *index, struct dgraft_why *why)
{
    uint8_t block[BACKUP_HEADER_BYTES];
    const int64_t got = dgraft_file_read(target->fs, target->path, block, sizeof block, 0);
    if (got < 0 && got != -ENOENT) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_IO,
                             "cannot read %.300s to see whether it reaches further than the new backup: %s; correct "
                             "its permissions, or name another file",
                             target->path, dgraft_errno_text((int)-got));
        return false;
    }

    *index = dgraft_backup_last_index(block, got > 0 ? (size_t)got : 0);
    return true;
}

bool dgraft_backup_target_open(struct backup_target *target, struct dgraft_fs *fs, const char *path,
                               struct dgraft_why *why)
{
    *target = (struct backup_target){.fs = fs, .path = path};
    return read_index(target, &target->before, why);
}

enum backup_fate dgraft_backup_target_judge(const struct backup_target *target, dgraft_index index,
                                            struct dgraft_why *why)
{
    dgraft_index now = 0;
    if (!read_index(target, &now, why)) {
        return BACKUP_IS_REFUSED;
    }
    if (now <= index) {
        return BACKUP_REPLACES;
    }
    if (target->before <= index) {
        return BACKUP_IS_OVERTAKEN;
    }

    (void)dgraft_why_set(why, DGRAFT_STATUS_CONFIG,
                         "%.200s is kept, because it goes up to entry %" PRIu64 ", and the new backup only to entry "
                         "%" PRIu64 ". If the cluster has lost its data, restore that file. If you have replaced the "
                         "cluster on purpose, move the file away",
                         target->path, now, index);
    return BACKUP_IS_REFUSED;
}

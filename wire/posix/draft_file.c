#include "draft_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define SUFFIX ".part"

#define ACL_NAME      "system.posix_acl_access"
#define ACL_BYTES_MAX 4096u /* 500 entries */

int dgraft_draft_open(const char *target, char draft[PATH_MAX])
{
    if (strlen(target) + sizeof ".XXXXXX" SUFFIX > PATH_MAX) {
        errno = ENAMETOOLONG;
        return -1;
    }
    (void)snprintf(draft, PATH_MAX, "%s.XXXXXX" SUFFIX, target);
    return mkostemps(draft, (int)strlen(SUFFIX), O_CLOEXEC);
}

/* A draft may have inherited a list from its directory, which the model lacks. */
static bool copy_acl(int file, const char *model)
{
    char acl[ACL_BYTES_MAX];
    const ssize_t size = getxattr(model, ACL_NAME, acl, sizeof acl);
    if (size >= 0) {
        return fsetxattr(file, ACL_NAME, acl, (size_t)size, 0) == 0;
    }
    return errno == ENOENT || errno == ENOTSUP ||
           (errno == ENODATA && (fremovexattr(file, ACL_NAME) == 0 || errno == ENODATA || errno == ENOTSUP));
}

/* With an access control list, the mode's bits for the group are those of its mask, which may grant more. */
bool dgraft_draft_set_access(int file, const char *model, uid_t owner, gid_t group, mode_t mode)
{
    return fchown(file, owner, group) == 0 && copy_acl(file, model) && fchmod(file, mode) == 0;
}

bool dgraft_draft_copy_access(int file, const char *model)
{
    struct stat old;
    return stat(model, &old) == 0 &&
           (dgraft_draft_set_access(file, model, old.st_uid, old.st_gid, old.st_mode & 07777) ||
            dgraft_draft_set_access(file, model, (uid_t)-1, old.st_gid, old.st_mode & 0777));
}

bool dgraft_draft_sync_name(int file, const char *path)
{
    char name[PATH_MAX];
    const char *slash = strrchr(path, '/');
    (void)snprintf(name, sizeof name, "%.*s.", slash != NULL ? (int)(slash - path) + 1 : 0, path);
    const int directory = open(name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0 && errno == EACCES) { /* it may be written to, but not read */
        return syncfs(file) == 0;
    }
    if (directory < 0) {
        return false;
    }

    const bool synced = fsync(directory) == 0 || errno == EINVAL; /* some file systems cannot sync a directory */
    const int error = errno;
    (void)close(directory);
    errno = error;
    return synced;
}

enum draft_end dgraft_draft_publish(int file, const char *draft, const char *target)
{
    if (fsync(file) != 0) {
        return DRAFT_NOT_SYNCED;
    }
    if (rename(draft, target) != 0) {
        return DRAFT_NOT_RENAMED;
    }
    return dgraft_draft_sync_name(file, target) ? DRAFT_PUBLISHED : DRAFT_NOT_DURABLE;
}

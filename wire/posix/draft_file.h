/* Replaces a file so that a crash leaves the old content or the new one. The caller writes a *draft* on the target's file
 * system, and publishes it when it is complete. After a failure the caller removes the draft. */
#ifndef DGRAFT_WIRE_DRAFT_FILE_H
#define DGRAFT_WIRE_DRAFT_FILE_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

/* Makes a draft with a new name beside the target, TARGET.XXXXXX.part, which only this user can read. Returns its
 * descriptor, which the caller closes; -1 and errno on failure. */
int dgraft_draft_open(const char *target, char draft[PATH_MAX]);

/* Also copies the access control list of the file `model`, if that exists. Returns false and errno on failure; the mode
 * then stays as it was. */
bool dgraft_draft_set_access(int file, const char *model, uid_t owner, gid_t group, mode_t mode);

/* Gives a draft the owner, group and permissions of the file `model`. Only root can give a file away: for other users the group
 * and mode are enough. Returns false and errno on failure; ENOENT: there is no such file. */
bool dgraft_draft_copy_access(int file, const char *model);

enum draft_end {
    DRAFT_PUBLISHED,
    DRAFT_NOT_SYNCED,  /* the target is unchanged */
    DRAFT_NOT_RENAMED, /* the target is unchanged */
    DRAFT_NOT_DURABLE  /* the target is the new file, but a power failure may bring back the old one */
};

/* Syncs the draft, which is open as `file`, gives it the target's name, and makes that durable. `target` must not be a
 * symbolic link. Sets errno on failure. */
enum draft_end dgraft_draft_publish(int file, const char *draft, const char *target);

/* The last step of that, for a file that is written in place: makes the name `path` of the open `file` durable, even in
 * a directory that cannot be read. Returns false and errno on failure. */
bool dgraft_draft_sync_name(int file, const char *path);

#endif

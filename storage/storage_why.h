/* Error messages for people: what failed, where, and what to do about it. */
#ifndef DGRAFT_STORAGE_WHY_H
#define DGRAFT_STORAGE_WHY_H

#include "storage/log/full_io.h"
#include "wire/advice/words.h"

#include <dgraft/storage.h>

/* What to do about damage. It is defined once, so that all messages and findings agree. */
#define DGRAFT_REMEDY_DAMAGE                                                                                           \
    DGRAFT_REMEDY_REPLACE(                                                                                             \
        "keep this directory as it is. If the other voters have a leader, make the node a new one with ",              \
        ". An older copy of it would lose what was acknowledged since")

/* The same for damaged entries that do not prevent a start. If no other node has them, what can be read can be
 * saved. */
#define DGRAFT_REMEDY_FORGET                                                                                           \
    DGRAFT_REMEDY_START("the others accept it again as a new member. If it is the cluster's only voter")
#define DGRAFT_REMEDY_FETCH                                                                                            \
    DGRAFT_REMEDY_START("it fetches what it lacks from the other members. If it is the cluster's only member")
#define DGRAFT_REMEDY_START(then)                                                                                      \
    DGRAFT_REMEDY_RESCUE("check the disk and start the node: " then                                                    \
                         ", keep the directory, and use a backup or save what can be read: ")
#define DGRAFT_REMEDY_FETCHING                                                                                         \
    dgraft_advice("check the disk; the running node fetches what it lacks from the other members",                     \
                  "check the disk; the running node fetches what it lacks from the other members: `raftctl status` "   \
                  "says from whom")

#define DGRAFT_REMEDY_NEWER "use the newer program"

#define DGRAFT_REMEDY_FOREIGN "put each file where it belongs"

/* The end of the sentence about a refused start, before the remedy. */
#define DGRAFT_WHY_UNCHANGED "; nothing was changed. "

/* Reports that a newer version wrote a file, which is not an error in the file. Returns TOO_NEW. */
enum dgraft_status dgraft_why_newer(struct dgraft_why *why, const char *path, uint64_t offset);

/* Reports that a file belongs to another node than the directory does, according to `state`. Returns FOREIGN. */
enum dgraft_status dgraft_why_foreign(struct dgraft_why *why, const char *path, const struct dgraft_identity *owner,
                                      const struct dgraft_identity *expected);

/* Reports that `verb` ("write", "sync", ...) failed on a file of the directory, with a remedy for this errno
 * (negative). Returns the status for it: FULL, READ_ONLY, NOT_FOUND, LOCKED, NO_MEMORY or IO. */
enum dgraft_status dgraft_why_errno(struct dgraft_why *why, const struct dgraft_disk *disk, const char *verb,
                                    const char *name, int64_t error);

/* The same, if a full disk does not end the node: it continues when there is free space, without a restart. */
enum dgraft_status dgraft_why_running(struct dgraft_why *why, const struct dgraft_disk *disk, const char *verb,
                                      const char *name, int64_t error);

/* Describes a failure of the writer before the storage is open. */
enum dgraft_status dgraft_storage_failed(struct dgraft_storage *storage, struct dgraft_why *why);

#endif

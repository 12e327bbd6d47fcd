/* Error messages for people: what failed, where, and what to do about it. */
#ifndef DGRAFT_STORAGE_WHY_H
#define DGRAFT_STORAGE_WHY_H

#include "storage/log/full_io.h"
#include "wire/advice/words.h"

#include <dgraft/storage.h>

/* What to do about damage. It is defined once, so that all messages and findings agree. */
const char *dgraft_remedy_for_damage(void);

/* The same for damage that does not prevent a start: the node has forgotten its promises, or must fetch entries. If no
 * other node has what is missing, what can be read can be saved. */
const char *dgraft_remedy_for_forgetting(void);
const char *dgraft_remedy_for_fetching(void);

#define FETCHING_NOW_TEXT                                                                                              \
    "check the disk; the running node fetches what it lacks from the other members: `raftctl status` says from whom"

#define USE_NEWER_TEXT "use the newer program"

#define PUT_BACK_TEXT "put each file where it belongs"

/* The end of the sentence about a refused start, before the remedy. */
#define DGRAFT_WHY_UNCHANGED "; nothing was changed; "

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

/* What the driver needs from storage to make a backup. This is not a public interface. */
#ifndef DGRAFT_STORAGE_BACKUP_FILE_H
#define DGRAFT_STORAGE_BACKUP_FILE_H

#include "storage/names/file_names.h"

#include <dgraft/storage.h>

/* Opens the newest snapshot's file for reading. Until the caller closes it with the storage's `fs`, it keeps its bytes,
 * even after a newer snapshot has replaced it. Returns the file or a negative errno. Only for the owner. */
int dgraft_backup_file_open(struct dgraft_storage *storage);

/* The same for this node's checked draft, which dgraft_backup_file_discard then removes instead of publishing it. */
int dgraft_backup_file_open_draft(struct dgraft_storage *storage);
void dgraft_backup_file_discard(struct dgraft_storage *storage, enum dgraft_snapshot_draft which);

/* Closes such a file, on the thread that drops files. If that would free its space, dgraft_storage_drop does it in
 * steps. */
void dgraft_backup_file_close(struct dgraft_storage *storage, int file);

/* Returns whether the snapshot in use would overwrite a file if it were set aside. */
bool dgraft_backup_file_would_overwrite(struct dgraft_storage *storage);

/* Renames the snapshot in use, so that it is not deleted. Call it after this node's draft was published, and before that is
 * adopted. It overwrites a file only if `verified`, the final result of dgraft_storage_snapshot_prove, is OK. Returns
 * 0; -ENOENT if there is no snapshot; -EALREADY if a better one was set aside before, so that this one is deleted; or
 * another negative errno if the file keeps its name until the next start. Sets `name` to the file's. */
int dgraft_backup_file_set_aside(struct dgraft_storage *storage, enum dgraft_status verified,
                                 char name[DGRAFT_SNAPSHOT_NAME_BYTES]);

enum snapshot_trust { SNAPSHOT_TRUSTED, SNAPSHOT_SUSPECT };

/* Returns what the header of the newest snapshot says. One that cannot be read is left to the checks for damage. */
enum snapshot_trust dgraft_backup_file_trust(struct dgraft_storage *storage);

/* Marks the newest snapshot as suspect. That changes one sector of its file, and needs no free space. */
DGRAFT_MUST_USE enum dgraft_status dgraft_backup_file_mark(struct dgraft_storage *storage, struct dgraft_why *why);

/* The same for this node's complete draft, before it is published. */
DGRAFT_MUST_USE enum dgraft_status dgraft_backup_file_mark_draft(struct dgraft_storage *storage,
                                                                 struct dgraft_why *why);

/* Keeps this node's checked draft durably, under a name and a cluster id of its own. Returns OK, FULL or IO. */
DGRAFT_MUST_USE enum dgraft_status dgraft_backup_file_keep(struct dgraft_storage *storage, const char *name,
                                                           uint64_t cluster, enum snapshot_trust trust,
                                                           struct dgraft_why *why);

/* Writes the 4,096 bytes with which the file of this snapshot begins. */
void dgraft_backup_file_header(const struct dgraft_identity *identity, const struct dgraft_snapshot *snapshot,
                               enum snapshot_trust trust, uint8_t *out);

#define BACKUP_HEADER_BYTES 4096u

/* Returns the last entry of the backup that begins with these bytes; 0: they are no intact header of one. */
dgraft_index dgraft_backup_last_index(const uint8_t *bytes, size_t size);

#endif

/* Gives a backup access to the snapshot's file and its format (backup_file.h). */
#include "backup_file.h"

#include "storage_private.h"

#include <errno.h>

int dgraft_backup_file_open(struct dgraft_storage *storage)
{
    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    dgraft_snapshot_name(storage->snapshot.position, name);
    return dgraft_disk_open(&storage->disk, name, DGRAFT_FS_READ);
}

int dgraft_backup_file_open_draft(struct dgraft_storage *storage)
{
    return dgraft_disk_open(&storage->disk, DGRAFT_SNAPSHOT_DRAFT, DGRAFT_FS_WRITE);
}

void dgraft_backup_file_discard(struct dgraft_storage *storage)
{
    dgraft_draft_end(storage, DGRAFT_SNAPSHOT_OWN, true);
}

void dgraft_backup_file_close(struct dgraft_storage *storage, int file)
{
    struct dgraft_disk *disk = &storage->disk;
    const int64_t size = file >= 0 && storage->dropping.file_bytes == 0 ? dgraft_disk_size(disk, file) : 0;
    if (size > 0 && dgraft_disk_deleted(disk, file) && dgraft_disk_unshared(disk, file)) {
        storage->dropping.file = file;
        storage->dropping.file_bytes = (uint64_t)size;
    } else {
        dgraft_disk_close(disk, file);
    }
}

const char *dgraft_backup_file_set_aside(struct dgraft_storage *storage)
{
    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    const int first = dgraft_disk_open(&storage->disk, DGRAFT_ASIDE_FIRST_FILE, DGRAFT_FS_READ);
    const char *aside = first == -ENOENT ? DGRAFT_ASIDE_FIRST_FILE : DGRAFT_ASIDE_LAST_FILE;
    dgraft_disk_close(&storage->disk, first);
    dgraft_snapshot_name(storage->snapshot.position, name);
    if (dgraft_disk_rename(&storage->disk, name, aside) < 0) {
        return NULL;
    }
    (void)dgraft_disk_sync_directory(&storage->disk); /* the file has its name even if this fails */
    return aside;
}

void dgraft_backup_file_header(const struct dgraft_identity *identity, const struct dgraft_snapshot *snapshot,
                               uint8_t *out)
{
    const struct dgraft_snapshot_header header = {
        .identity = *identity, .snapshot = *snapshot, .chunk_bytes = 1024 * 1024};
    dgraft_snapshot_encode(&header, out);
}

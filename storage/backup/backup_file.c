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

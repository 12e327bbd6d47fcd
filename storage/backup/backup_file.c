/* Gives a backup access to the snapshot's file and its format (backup_file.h). */
#include "backup_file.h"

#include "storage/storage_private.h"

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

void dgraft_backup_file_discard(struct dgraft_storage *storage, enum dgraft_snapshot_draft which)
{
    dgraft_draft_end(storage, which, true);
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

bool dgraft_backup_file_would_overwrite(struct dgraft_storage *storage)
{
    return dgraft_snapshot_would_overwrite(&storage->disk, storage->snapshot.position);
}

int dgraft_backup_file_set_aside(struct dgraft_storage *storage, enum dgraft_status verified,
                                 char name[DGRAFT_SNAPSHOT_NAME_BYTES])
{
    const int result = dgraft_snapshot_set_aside(&storage->disk, storage->snapshot.position, verified, name);
    storage->drafts[DGRAFT_SNAPSHOT_OWN].keeps_older = result != -EALREADY;
    return result;
}

void dgraft_backup_file_header(const struct dgraft_identity *identity, const struct dgraft_snapshot *snapshot,
                               enum snapshot_trust trust, uint8_t *out)
{
    const struct dgraft_snapshot_header header = {.identity = *identity,
                                                  .snapshot = *snapshot,
                                                  .chunk_bytes = trust == SNAPSHOT_SUSPECT ? DGRAFT_SNAPSHOT_SUSPECT
                                                                                           : 1024 * 1024};
    dgraft_snapshot_encode(&header, out);
}

enum snapshot_trust dgraft_backup_file_trust(struct dgraft_storage *storage)
{
    uint8_t block[DGRAFT_BLOCK_BYTES];
    struct dgraft_snapshot_header header;
    size_t got;
    if (dgraft_storage_snapshot_copy(storage, 0, block, sizeof block, &got, NULL) != DGRAFT_OK) {
        return SNAPSHOT_TRUSTED;
    }
    dgraft_snapshot_decode(block, got, &header);
    return header.chunk_bytes == DGRAFT_SNAPSHOT_SUSPECT ? SNAPSHOT_SUSPECT : SNAPSHOT_TRUSTED;
}

static int rewrite_header(struct dgraft_disk *disk, const char *name, const struct dgraft_identity *identity,
                          const struct dgraft_snapshot *snapshot, enum snapshot_trust trust)
{
    uint8_t block[DGRAFT_BLOCK_BYTES];
    dgraft_backup_file_header(identity, snapshot, trust, block);
    const int file = dgraft_disk_open(disk, name, DGRAFT_FS_WRITE);
    int result = file < 0 ? file : dgraft_disk_write(disk, file, &(struct iovec){block, sizeof block}, 1, 0);
    if (result >= 0) {
        result = dgraft_disk_sync(disk, file);
    }
    dgraft_disk_close(disk, file);
    return result;
}

enum dgraft_status dgraft_backup_file_keep(struct dgraft_storage *storage, const char *name, uint64_t cluster,
                                           enum snapshot_trust trust, struct dgraft_why *why)
{
    const struct dgraft_draft *draft = &storage->drafts[DGRAFT_SNAPSHOT_OWN];
    struct dgraft_identity stranger = storage->identity;
    stranger.cluster = cluster;
    int result = rewrite_header(&storage->disk, draft->name, &stranger, &draft->header.snapshot, trust);
    if (result >= 0) {
        result = dgraft_disk_rename(&storage->disk, draft->name, name);
    }

    dgraft_draft_end(storage, DGRAFT_SNAPSHOT_OWN, result < 0);
    if (result >= 0) {
        result = dgraft_disk_sync_directory(&storage->disk);
    }
    return result < 0 ? dgraft_why_running(why, &storage->disk, "write", name, result) : DGRAFT_OK;
}

static enum dgraft_status write_mark(struct dgraft_storage *storage, const char *name,
                                     const struct dgraft_snapshot *snapshot, struct dgraft_why *why)
{
    const int result = rewrite_header(&storage->disk, name, &storage->identity, snapshot, SNAPSHOT_SUSPECT);
    return result < 0 ? dgraft_why_running(why, &storage->disk, "write", name, result) : DGRAFT_OK;
}

enum dgraft_status dgraft_backup_file_mark(struct dgraft_storage *storage, struct dgraft_why *why)
{
    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    dgraft_snapshot_name(storage->snapshot.position, name);
    return write_mark(storage, name, &storage->snapshot, why);
}

enum dgraft_status dgraft_backup_file_mark_draft(struct dgraft_storage *storage, struct dgraft_why *why)
{
    const struct dgraft_draft *draft = &storage->drafts[DGRAFT_SNAPSHOT_OWN];
    return write_mark(storage, draft->name, &draft->header.snapshot, why);
}

_Static_assert(BACKUP_HEADER_BYTES == DGRAFT_BLOCK_BYTES, "the header is one block");

dgraft_index dgraft_backup_last_index(const uint8_t *bytes, size_t size)
{
    struct dgraft_snapshot_header header;
    dgraft_snapshot_decode(bytes, size, &header);
    return header.refusal == DGRAFT_ACCEPT ? header.snapshot.position.index : 0;
}

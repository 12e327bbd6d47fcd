/* Writes a snapshot, the node's own or a received one, under a temporary name. It gets its final name only when all of
 * it is durable and was read back, so a crash never leaves an incomplete one under that name. snapshot_file.c then
 * adopts it. */
#include "snapshot_parts.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <inttypes.h>
#include <xxhash.h>

/* Beyond this offset, the node's own snapshot bypasses the page cache. It is a multiple of SNAPSHOT_STEP_BYTES. */
enum { CACHED_BYTES = 16 * SNAPSHOT_STEP_BYTES };

void dgraft_draft_end(struct dgraft_storage *storage, enum dgraft_snapshot_draft which, bool gone)
{
    struct dgraft_draft *draft = &storage->drafts[which];
    const bool there = draft->file >= 0 || draft->header.snapshot.position.index != 0;
    dgraft_direct_end(&draft->direct, &storage->disk);
    dgraft_disk_close(&storage->disk, draft->file);
    (void)XXH3_freeState(draft->hash);
    (void)XXH3_freeState(draft->written);
    if (gone && there) {
        (void)dgraft_disk_unlink(&storage->disk, draft->name);
    }
    *draft = (struct dgraft_draft){.name = draft->name, .file = -1};
}

void dgraft_storage_offer_spare(struct dgraft_storage *storage, bool offers)
{
    atomic_store(&storage->offers_spare, offers);
}

/* Returns whether a write that has failed has more room now. */
static bool takes_spare(struct dgraft_storage *storage, const struct dgraft_draft *draft, int result)
{
    return (result == -ENOSPC || result == -EDQUOT) && draft == &storage->drafts[DGRAFT_SNAPSHOT_OWN] &&
           atomic_load(&storage->offers_spare) &&
           (dgraft_log_space_yield_to(storage, DGRAFT_SNAPSHOT_OWN) || dgraft_writer_drop_spare(&storage->writer));
}

/* Writes the header block: zeros as long as its contents are unknown. */
static int write_block(struct dgraft_storage *storage, const struct dgraft_draft *draft)
{
    uint8_t block[DGRAFT_BLOCK_BYTES] = {0};
    struct iovec piece = {block, sizeof block};
    if (draft->written == NULL) {
        dgraft_snapshot_encode(&draft->header, block);
    }
    const int result = dgraft_disk_write(&storage->disk, draft->file, &piece, 1, 0);
    return result < 0 ? result : dgraft_disk_sync(&storage->disk, draft->file);
}

enum dgraft_status dgraft_storage_snapshot_begin(struct dgraft_storage *storage, enum dgraft_snapshot_draft which,
                                                 const struct dgraft_snapshot *snapshot, uint32_t chunk_bytes,
                                                 struct dgraft_why *why)
{
    struct dgraft_draft *draft = &storage->drafts[which];
    dgraft_draft_end(storage, which, true);
    draft->file = dgraft_disk_open(&storage->disk, draft->name, DGRAFT_FS_CREATE);
    if (draft->file == -EEXIST || takes_spare(storage, draft, draft->file)) {
        (void)dgraft_disk_unlink(&storage->disk, draft->name); /* left by a failed attempt */
        draft->file = dgraft_disk_open(&storage->disk, draft->name, DGRAFT_FS_CREATE);
    }
    if (draft->file < 0) {
        return dgraft_snapshot_io_failed(storage, "make", draft->name, draft->file, why);
    }

    draft->header = (struct dgraft_snapshot_header){
        .identity = storage->identity, .snapshot = *snapshot, .chunk_bytes = chunk_bytes};
    if (snapshot->size == 0) {
        draft->written = XXH3_createState();
        if (draft->written == NULL) {
            dgraft_draft_end(storage, which, true);
            return dgraft_snapshot_io_failed(storage, "make", draft->name, -ENOMEM, why);
        }
        (void)XXH3_64bits_reset(draft->written);
    }

    int result = write_block(storage, draft);
    while (takes_spare(storage, draft, result)) {
        result = write_block(storage, draft);
    }

    if (result >= 0) {
        result = dgraft_disk_sync_directory(&storage->disk);
    }
    if (result < 0) {
        dgraft_draft_end(storage, which, true);
        return dgraft_snapshot_io_failed(storage, "write", draft->name, result, why);
    }
    return DGRAFT_OK;
}

/* Chooses the access for a part of a draft: direct for whole blocks of a large snapshot that this node makes. One that
 * it receives is soon read again, to be loaded. */
static void choose_access(struct dgraft_storage *storage, struct dgraft_draft *draft, uint64_t offset, uint64_t size)
{
    if (draft != &storage->drafts[DGRAFT_SNAPSHOT_OWN] || offset < CACHED_BYTES ||
        (offset | size) % DGRAFT_BLOCK_BYTES != 0) {
        dgraft_direct_end(&draft->direct, &storage->disk);
    } else if (!dgraft_direct_active(&draft->direct)) {
        dgraft_direct_begin(&draft->direct, &storage->disk, draft->file, DGRAFT_DIRECT_BYTES_MAX);
    }
}

static int write_part(struct dgraft_storage *storage, struct dgraft_draft *draft, const uint8_t *bytes, size_t size)
{
    struct iovec piece = {(void *)(uintptr_t)bytes, size};
    const uint64_t at = DGRAFT_BLOCK_BYTES + draft->offset;
    choose_access(storage, draft, draft->offset, size);
    const int result = dgraft_direct_write(&draft->direct, &storage->disk, &piece, 1, at, at + size);
    return result != -EINVAL ? result : dgraft_disk_write(&storage->disk, draft->file, &piece, 1, at);
}

enum dgraft_status dgraft_storage_snapshot_write(struct dgraft_storage *storage, enum dgraft_snapshot_draft which,
                                                 uint64_t offset, const void *bytes, size_t size,
                                                 struct dgraft_why *why)
{
    struct dgraft_draft *draft = &storage->drafts[which];
    const uint8_t *next = bytes;
    if (draft->file < 0 || offset != draft->offset ||
        (draft->written == NULL && size > draft->header.snapshot.size - offset)) {
        return dgraft_why_set(why, DGRAFT_STATUS_MISUSE, "%s: bytes at offset %" PRIu64 " are not the next",
                              draft->name, offset);
    }

    while (size > 0) {
        /* After a crash, a start distrusts only the last chunk_bytes bytes, so no write may be larger, even if the
         * sender has changed and sends more at once. */
        const size_t part = dgraft_min_size(size, draft->header.chunk_bytes);
        int result = write_part(storage, draft, next, part);
        while (takes_spare(storage, draft, result)) {
            result = write_part(storage, draft, next, part);
        }
        if (result >= 0) {
            result = dgraft_disk_sync(&storage->disk, draft->file);
        }
        if (result < 0) {
            dgraft_draft_end(storage, which, true);
            return dgraft_snapshot_io_failed(storage, "write", draft->name, result, why);
        }
        if (draft->written != NULL) {
            (void)XXH3_64bits_update(draft->written, next, part);
        }
        draft->offset += part;
        next += part;
        size -= part;
    }
    return DGRAFT_OK;
}

enum dgraft_status dgraft_storage_snapshot_seal(struct dgraft_storage *storage, enum dgraft_snapshot_draft which,
                                                struct dgraft_snapshot *snapshot, struct dgraft_why *why)
{
    struct dgraft_draft *draft = &storage->drafts[which];
    if (draft->file < 0 || draft->written == NULL || draft->offset == 0) {
        return dgraft_why_set(why, DGRAFT_STATUS_MISUSE, "%s is not waiting for its end", draft->name);
    }

    draft->header.snapshot.size = draft->offset;
    draft->header.snapshot.digest = XXH3_64bits_digest(draft->written);
    (void)XXH3_freeState(draft->written);
    draft->written = NULL;
    dgraft_direct_end(&draft->direct, &storage->disk);
    const int result = write_block(storage, draft);
    if (result < 0) {
        dgraft_draft_end(storage, which, true);
        return dgraft_snapshot_io_failed(storage, "write", draft->name, result, why);
    }

    *snapshot = draft->header.snapshot;
    return DGRAFT_OK;
}

enum dgraft_status dgraft_storage_snapshot_reread(struct dgraft_storage *storage, enum dgraft_snapshot_draft which,
                                                  uint64_t offset, void *bytes, size_t size, struct dgraft_why *why)
{
    struct dgraft_draft *draft = &storage->drafts[which];
    if (draft->file < 0 || offset > draft->offset || size > draft->offset - offset) {
        return dgraft_why_set(why, DGRAFT_STATUS_MISUSE, "%s is not so long", draft->name);
    }
    dgraft_direct_end(&draft->direct, &storage->disk);
    const int64_t got = dgraft_disk_read(&storage->disk, draft->file, bytes, size, DGRAFT_BLOCK_BYTES + offset);
    if (got < 0 || (uint64_t)got != size) {
        return dgraft_snapshot_io_failed(storage, "read", draft->name, got < 0 ? got : -EIO, why);
    }
    return DGRAFT_OK;
}

/* Reads the next part of a draft back, and adds it to its hash. Returns as dgraft_snapshot_hash_step. */
static int64_t check_step(struct dgraft_storage *storage, struct dgraft_draft *draft)
{
    const uint64_t left = draft->offset - draft->checked;
    choose_access(storage, draft, left > SNAPSHOT_STEP_BYTES ? draft->checked : 0,
                  SNAPSHOT_STEP_BYTES); /* the last part is cached */
    const int64_t got =
        dgraft_direct_read(&draft->direct, &storage->disk, SNAPSHOT_STEP_BYTES, DGRAFT_BLOCK_BYTES + draft->checked);
    if (got == -EINVAL) {
        return dgraft_snapshot_hash_step(&storage->disk, draft->file, draft->checked, draft->offset, &draft->hash);
    }
    if (got != SNAPSHOT_STEP_BYTES) {
        return got < 0 ? got : -ENODATA;
    }

    (void)XXH3_64bits_update(draft->hash, draft->direct.bytes, SNAPSHOT_STEP_BYTES);
    return got;
}

enum dgraft_status dgraft_storage_snapshot_check(struct dgraft_storage *storage, enum dgraft_snapshot_draft which,
                                                 bool *done, struct dgraft_why *why)
{
    struct dgraft_draft *draft = &storage->drafts[which];
    const struct dgraft_snapshot *snapshot = &draft->header.snapshot;
    *done = false;
    if (draft->file < 0 || draft->written != NULL || draft->offset != snapshot->size) {
        return dgraft_why_set(why, DGRAFT_STATUS_MISUSE, "%s is not whole", draft->name);
    }

    const int64_t got = check_step(storage, draft);
    if (got < 0) {
        const enum dgraft_status status = dgraft_snapshot_io_failed(storage, "read", draft->name, got, why);
        dgraft_draft_end(storage, which, true);
        return status;
    }

    draft->checked += (uint64_t)got;
    if (draft->checked < snapshot->size) {
        return DGRAFT_OK;
    }
    if (XXH3_64bits_digest(draft->hash) != snapshot->digest) {
        dgraft_draft_end(storage, which, true);
        return dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "%s: its bytes are not those that its digest is over",
                              draft->name);
    }

    *done = true;
    return DGRAFT_OK;
}

enum dgraft_status dgraft_storage_snapshot_publish(struct dgraft_storage *storage, enum dgraft_snapshot_draft which,
                                                   struct dgraft_why *why)
{
    struct dgraft_draft *draft = &storage->drafts[which];
    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    if (draft->file < 0) {
        return dgraft_why_set(why, DGRAFT_STATUS_MISUSE, "there is no draft of a snapshot to publish");
    }
    if (which == DGRAFT_SNAPSHOT_RECEIVED &&
        dgraft_position_equal(draft->header.snapshot.position, storage->snapshot.position)) {
        /* Other members may have sent snapshots of one position whose bytes differ. The name belongs to the one in use,
         * which is sent to others with its digest. */
        dgraft_draft_end(storage, which, true);
        return DGRAFT_OK;
    }

    dgraft_direct_end(&draft->direct, &storage->disk);
    dgraft_snapshot_name(draft->header.snapshot.position, name);
    int result = dgraft_disk_rename(&storage->disk, draft->name, name);
    if (result >= 0) {
        result = dgraft_disk_sync_directory(&storage->disk);
    }
    if (result < 0) {
        dgraft_draft_end(storage, which, true);
        return dgraft_snapshot_io_failed(storage, "name", name, result, why);
    }

    draft->published = true;
    return DGRAFT_OK;
}

void dgraft_snapshots_remove_draft(struct dgraft_storage *storage)
{
    const int own = dgraft_disk_open(&storage->disk, DGRAFT_SNAPSHOT_DRAFT, DGRAFT_FS_READ);
    if (own >= 0) {
        dgraft_disk_close(&storage->disk, own);
        (void)dgraft_disk_unlink(&storage->disk, DGRAFT_SNAPSHOT_DRAFT);
    }
}

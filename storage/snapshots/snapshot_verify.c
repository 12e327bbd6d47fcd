/* Checks snapshot files against their headers and digests: a step at a time while the node runs, or at once for a start
 * or an inspection, which look for the newest intact one. It changes no file. */
#include "snapshot_parts.h"
#include "storage/recovery/recovery.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

uint64_t dgraft_snapshot_digest(const void *bytes, size_t size)
{
    return XXH3_64bits(bytes, size);
}

/* Adds the next part of a file's snapshot to a hash, at most `most` bytes. Returns the size of the part, or a negative
 * errno. */
static int64_t hash_part(struct dgraft_disk *disk, int file, uint64_t offset, uint64_t size, size_t most, void **hash)
{
    const size_t wanted = dgraft_min_size(size - offset, most);
    uint8_t *bytes = malloc(wanted);
    if (*hash == NULL) {
        *hash = XXH3_createState();
        if (*hash != NULL) {
            (void)XXH3_64bits_reset(*hash);
        }
    }
    if (bytes == NULL || *hash == NULL) {
        free(bytes);
        return -ENOMEM;
    }

    const int64_t got = dgraft_disk_read(disk, file, bytes, wanted, DGRAFT_BLOCK_BYTES + offset);
    if (got > 0) {
        (void)XXH3_64bits_update(*hash, bytes, (size_t)got);
    }

    free(bytes);
    return got >= 0 && (uint64_t)got != wanted ? -ENODATA : got;
}

int64_t dgraft_snapshot_hash_step(struct dgraft_disk *disk, int file, uint64_t offset, uint64_t size, void **hash)
{
    return hash_part(disk, file, offset, size, SNAPSHOT_STEP_BYTES, hash);
}

int64_t dgraft_snapshot_read_header(struct dgraft_disk *disk, int file, struct dgraft_snapshot_header *out)
{
    uint8_t block[DGRAFT_BLOCK_BYTES];
    const int64_t got = dgraft_disk_read(disk, file, block, sizeof block, 0);
    const int64_t size = got < 0 ? got : dgraft_disk_size(disk, file);
    if (size >= 0) {
        dgraft_snapshot_decode(block, (size_t)got, out);
        out->file_bytes = (uint64_t)size;
    }
    return size;
}

void dgraft_verification_end(struct dgraft_verification *verification, struct dgraft_disk *disk)
{
    dgraft_disk_close(disk, verification->file);
    (void)XXH3_freeState(verification->hash);
    *verification = (struct dgraft_verification){.file = -1};
}

/* Opens the file and checks its header. Returns 0, or a negative errno; -EBADMSG: it is damaged. */
static int64_t begin_verification(struct dgraft_verification *verification, struct dgraft_storage *storage,
                                  const char *name)
{
    struct dgraft_snapshot_header header = {.refusal = DGRAFT_REFUSAL_SHORT};
    dgraft_verification_end(verification, &storage->disk);
    verification->snapshot = storage->snapshot;
    verification->file = dgraft_disk_open(&storage->disk, name, DGRAFT_FS_READ);
    const int64_t size = verification->file < 0
                             ? verification->file
                             : dgraft_snapshot_read_header(&storage->disk, verification->file, &header);
    if (size < 0) {
        return size;
    }

    const bool right =
        header.refusal == DGRAFT_ACCEPT && dgraft_snapshot_equal(&header.snapshot, &verification->snapshot);
    return right ? 0 : -EBADMSG;
}

enum dgraft_status dgraft_verification_step(struct dgraft_verification *verification, struct dgraft_storage *storage,
                                            size_t most, bool *done, struct dgraft_why *why)
{
    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    int64_t got = 0;
    *done = false;
    dgraft_snapshot_name(storage->snapshot.position, name);
    if (verification->file < 0 || !dgraft_snapshot_equal(&verification->snapshot, &storage->snapshot)) {
        got = begin_verification(verification, storage, name);
    }
    if (got >= 0) {
        got = hash_part(&storage->disk, verification->file, verification->at, verification->snapshot.size, most,
                        &verification->hash);
    }
    if (got >= 0) {
        verification->at += (uint64_t)got;
        if (verification->at < verification->snapshot.size) {
            return DGRAFT_OK;
        }
        *done = XXH3_64bits_digest(verification->hash) == verification->snapshot.digest;
    }

    dgraft_verification_end(verification, &storage->disk);
    if (*done) {
        return DGRAFT_OK;
    }
    if (got >= 0 || got == -EBADMSG || got == -ENODATA || got == -ENOENT) {
        return dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "%.250s/%s: %s", storage->directory, name,
                              got == -ENOENT ? "the file is missing" : "its bytes are not those that were written");
    }
    return dgraft_snapshot_io_failed(storage, "read", name, got, why);
}

enum dgraft_status dgraft_storage_snapshot_prove(struct dgraft_storage *storage, bool *done, struct dgraft_why *why)
{
    return dgraft_verification_step(&storage->verification, storage, SNAPSHOT_STEP_BYTES, done, why);
}

/* The search for the newest name below an index. */
struct search {
    dgraft_index below;
    struct dgraft_position newest;
};

static int newest_name(void *context, const char *name)
{
    struct search *search = context;
    const struct dgraft_position position = dgraft_snapshot_named(name);
    if (position.index > search->newest.index && position.index < search->below) {
        search->newest = position;
    }
    return 0;
}

/* Reads and checks all of a snapshot. Returns 0, or a negative errno; -EBADMSG if it is damaged. */
static int64_t verify(struct dgraft_disk *disk, int file, const struct dgraft_snapshot_header *header)
{
    void *hash = NULL;
    uint64_t at = 0;
    int64_t got = header->file_bytes == DGRAFT_BLOCK_BYTES + header->snapshot.size ? 0 : -EBADMSG;

    while (got >= 0 && at < header->snapshot.size) {
        got = dgraft_snapshot_hash_step(disk, file, at, header->snapshot.size, &hash);
        at += got > 0 ? (uint64_t)got : 0;
    }

    if (got >= 0 && XXH3_64bits_digest(hash) != header->snapshot.digest) {
        got = -EBADMSG;
    }

    (void)XXH3_freeState(hash);
    return got < 0 ? got : 0;
}

static enum dgraft_status examine_file(struct dgraft_disk *disk, const char *name, dgraft_index unchecked_to,
                                       struct dgraft_snapshot_header *out, struct dgraft_why *why)
{
    char path[DGRAFT_DISK_PATH_BYTES];
    const int file = dgraft_disk_open(disk, name, DGRAFT_FS_READ);
    int64_t result = file < 0 ? file : dgraft_snapshot_read_header(disk, file, out);
    if (result >= 0 && out->refusal == DGRAFT_ACCEPT) {
        const bool trusted =
            out->snapshot.position.index <= unchecked_to && out->file_bytes == DGRAFT_BLOCK_BYTES + out->snapshot.size;
        result = trusted ? 0 : verify(disk, file, out);
    }

    dgraft_disk_close(disk, file);
    dgraft_disk_path(disk, name, path);
    if (result >= 0 && out->refusal == DGRAFT_REFUSAL_VERSION) {
        return dgraft_why_newer(why, path, 0);
    }
    if (result == -EBADMSG || result == -ENODATA || (result >= 0 && out->refusal != DGRAFT_ACCEPT)) {
        const enum dgraft_refusal refusal = out->refusal == DGRAFT_ACCEPT ? DGRAFT_REFUSAL_CHECKSUM : out->refusal;
        return dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "%.250s: the snapshot is damaged: %s", path,
                              dgraft_refusal_text(refusal));
    }
    return result < 0 ? dgraft_why_errno(why, disk, "read", name, result) : DGRAFT_OK;
}

enum dgraft_status dgraft_snapshot_examine(struct dgraft_disk *disk, const char *name,
                                           struct dgraft_snapshot_header *out, struct dgraft_why *why)
{
    return examine_file(disk, name, 0, out, why);
}

/* Reads and checks the snapshot at this position. Returns as dgraft_recover_snapshot. */
static enum dgraft_status check_snapshot(struct dgraft_disk *disk, const struct dgraft_identity *identity,
                                         struct dgraft_position position, dgraft_index unchecked_to,
                                         struct dgraft_snapshot_header *out, struct dgraft_why *why)
{
    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    dgraft_snapshot_name(position, name);
    const enum dgraft_status status = examine_file(disk, name, unchecked_to, out, why);
    if (status != DGRAFT_OK) {
        return status;
    }
    if (!dgraft_position_equal(out->snapshot.position, position)) {
        return dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "%.250s/%s is another snapshot: the file was renamed",
                              disk->directory, name);
    }
    if (!dgraft_identity_equal(&out->identity, identity)) {
        char path[DGRAFT_DISK_PATH_BYTES];
        dgraft_disk_path(disk, name, path);
        return dgraft_why_foreign(why, path, &out->identity, identity);
    }
    return DGRAFT_OK;
}

enum dgraft_status dgraft_recover_snapshot(struct dgraft_disk *disk, const struct dgraft_identity *identity,
                                           dgraft_index unchecked_to, struct dgraft_snapshot_header *out,
                                           struct dgraft_position *damaged, struct dgraft_why *why)
{
    struct search search = {.below = UINT64_MAX};
    for (;;) {
        memset(out, 0, sizeof *out);
        out->refusal = DGRAFT_REFUSAL_EMPTY;
        search.newest = (struct dgraft_position){0, 0};
        const int listed = dgraft_disk_list(disk, newest_name, &search);
        if (listed < 0) {
            return dgraft_why_errno(why, disk, "list", "", listed);
        }
        if (search.newest.index == 0) {
            return DGRAFT_OK;
        }
        const enum dgraft_status status = check_snapshot(disk, identity, search.newest, unchecked_to, out, why);
        if (status != DGRAFT_STATUS_DAMAGED || damaged == NULL) {
            return status;
        }
        if (damaged->index == 0) {
            *damaged = search.newest; /* use an older snapshot, or only the log */
        }
        search.below = search.newest.index;
    }
}

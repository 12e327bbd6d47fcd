/* Makes the directory of a new node: its lock, its first segment, and last its state. */
#include "format_leftovers.h"
#include "storage/log/batch_sums.h"
#include "storage/log/disk_format.h"
#include "storage_private.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { DIRECTORY_BYTES_MAX = 950 };

/* Copies the first records into one block of memory and checks them. The caller frees *out. */
static enum dgraft_status gather(const struct iovec *first, size_t first_count, uint8_t **out, size_t *size,
                                 uint32_t *count, dgraft_index *membership, struct dgraft_why *why)
{
    *size = 0;
    *count = 0;
    *membership = 0;
    for (size_t i = 0; i < first_count; i++) {
        *size += first[i].iov_len;
    }

    *out = malloc(*size == 0 ? 1 : *size);
    if (*out == NULL) {
        return dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "no memory for the first entries");
    }

    size_t at = 0;
    for (size_t i = 0; i < first_count; i++) {
        memcpy(*out + at, first[i].iov_base, first[i].iov_len);
        at += first[i].iov_len;
    }

    for (at = 0; at < *size;) {
        struct dgraft_record record;
        size_t consumed = 0;
        const enum dgraft_refusal refusal = dgraft_record_decode(*out + at, *size - at, &record, &consumed);
        if (refusal != DGRAFT_ACCEPT || record.entry.index != *count + 1u || record.entry.term != 1) {
            return dgraft_why_set(why, DGRAFT_STATUS_MISUSE, "the first entries are not framed records of term 1: %s",
                                  dgraft_refusal_text(refusal != DGRAFT_ACCEPT ? refusal : DGRAFT_REFUSAL_ORDER));
        }
        at += consumed;
        (*count)++;
        if (record.entry.kind == DGRAFT_ENTRY_MEMBERSHIP) {
            *membership = record.entry.index;
        }
    }
    return DGRAFT_OK;
}

/* Writes a complete new file and syncs it. Returns 0 or a negative errno. */
static int write_file(struct dgraft_disk *disk, const char *name, struct iovec *pieces, size_t piece_count)
{
    const int file = dgraft_disk_open(disk, name, DGRAFT_FS_CREATE);
    if (file < 0) {
        return file;
    }
    int result = dgraft_disk_write(disk, file, pieces, piece_count, 0);
    if (result == 0) {
        result = dgraft_disk_sync(disk, file);
    }
    dgraft_disk_close(disk, file);
    return result;
}

/* Writes the first segment: the entries, followed by a mark that they are durable. The mark is true, because the
 * directory becomes valid only after this file has been synced. */
static int write_log(struct dgraft_disk *disk, const struct dgraft_identity *identity, uint8_t *records, size_t size,
                     uint32_t count, dgraft_index membership)
{
    uint8_t block[DGRAFT_BLOCK_BYTES];
    uint8_t headers[2][DGRAFT_BATCH_HEADER_BYTES];
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    const struct dgraft_segment_header header = {.identity = *identity,
                                                 .sequence = 1,
                                                 .first_batch = 1,
                                                 .first = 1,
                                                 .version = DGRAFT_SEGMENT_VERSION,
                                                 /* the size for an empty log shows that the node joined the cluster
                                                  * (storage_start.c) */
                                                 .made_bytes = DGRAFT_BLOCK_BYTES +
                                                               2 * (uint64_t)DGRAFT_BATCH_HEADER_BYTES + size};
    struct dgraft_place place = {identity->store, 1, DGRAFT_BLOCK_BYTES};
    struct dgraft_batch batch = {
        .number = 1, .first = 1, .count = count, .membership = membership, .saves = 2, .term = 1};
    struct dgraft_batch mark = {.number = 2,
                                .keep = count,
                                .first = (dgraft_index)count + 1,
                                .floor = {count, count > 0 ? 1 : 0},
                                .membership = membership,
                                .saves = 2,
                                .term = 1};

    dgraft_batch_sum(&batch, &(struct iovec){records, size}, 1);
    dgraft_batch_sum(&mark, NULL, 0);
    dgraft_segment_encode(&header, block);
    dgraft_batch_encode(&batch, &place, headers[0]);
    mark.previous = batch.checksum;
    place.offset += batch.length;
    dgraft_batch_encode(&mark, &place, headers[1]);
    struct iovec pieces[4] = {
        {block, sizeof block}, {headers[0], sizeof headers[0]}, {records, size}, {headers[1], sizeof headers[1]}};
    dgraft_segment_name(1, name);
    return write_file(disk, name, pieces, 4);
}

static int write_state(struct dgraft_disk *disk, const struct dgraft_identity *identity, uint32_t count,
                       uint32_t generation)
{
    uint8_t blocks[2][DGRAFT_BLOCK_BYTES];
    struct dgraft_state_slot slot = {.version = 1,
                                     .term = 1,
                                     .generation = generation,
                                     .identity = *identity,
                                     .batch = 1,
                                     .floor = {count, count > 0 ? 1 : 0},
                                     .joined = count == 0};
    dgraft_slot_encode(&slot, blocks[0]);
    slot.version = 2;
    dgraft_slot_encode(&slot, blocks[1]);
    struct iovec pieces[4] = {{blocks[0], sizeof blocks[0]},
                              {blocks[0], sizeof blocks[0]},
                              {blocks[1], sizeof blocks[1]},
                              {blocks[1], sizeof blocks[1]}};
    return write_file(disk, DGRAFT_STATE_DRAFT, pieces, 4);
}

/* Writes the path of a directory's parent. */
static void name_parent(const char *directory, char parent[DIRECTORY_BYTES_MAX + 4])
{
    size_t size = strlen(directory);
    while (size > 1 && directory[size - 1] == '/') {
        size--;
    }

    while (size > 0 && directory[size - 1] != '/') {
        size--;
    }

    while (size > 1 && directory[size - 1] == '/') {
        size--;
    }

    if (size == 0) {
        memcpy(parent, ".", 2);
    } else {
        memcpy(parent, directory, size);
        parent[size] = '\0';
    }
}

/* Syncs the parent directory. The path may have been relative to another working directory, so a directory that is held
 * leads to its parent itself. */
static int sync_parent(const struct dgraft_disk *disk)
{
    char parent[DIRECTORY_BYTES_MAX + 4];
    if (disk->holder >= 0) {
        (void)snprintf(parent, sizeof parent, "%.*s/..", DIRECTORY_BYTES_MAX, disk->place);
    } else {
        name_parent(disk->directory, parent);
    }
    struct dgraft_disk above;
    dgraft_disk_init(&above, disk->fs, parent);
    return dgraft_disk_sync_directory(&above);
}

int dgraft_format_sync_names(struct dgraft_disk *disk)
{
    const int result = dgraft_disk_sync_directory(disk);
    const int parent = result < 0 ? result : sync_parent(disk);
    /* The parent belongs to somebody else, and cannot be opened; or it is on a read-only file system, such as squashfs,
     * on which this one is mounted. */
    return parent == -EACCES || parent == -EINVAL ? 0 : parent;
}

/* Checks whether a node's directory is there already. Returns 0 if it is not, 1, or a negative errno. */
static int has_state(struct dgraft_disk *disk)
{
    const int file = dgraft_disk_open(disk, DGRAFT_STATE_FILE, DGRAFT_FS_READ);
    dgraft_disk_close(disk, file);
    return file >= 0 ? 1 : file == -ENOENT ? 0 : file;
}

static enum dgraft_status refuse_directory(struct dgraft_disk *disk, struct dgraft_why *why)
{
    return dgraft_why_set(why, DGRAFT_STATUS_NOT_EMPTY,
                          has_state(disk) > 0
                              ? "%.250s is a node's directory already: start that node, or name another directory"
                              : "%.250s is not empty, and may hold the only copy of some data; name another directory",
                          disk->directory);
}

/* Creates the lock file, or opens the one of an unfinished format, and locks it, so that no other process formats the
 * directory at the same time. Returns the file or a negative errno. */
static int lock_directory(struct dgraft_disk *disk)
{
    int file = dgraft_disk_open(disk, DGRAFT_LOCK_FILE, DGRAFT_FS_CREATE);
    if (file == -EEXIST) {
        file = dgraft_disk_open(disk, DGRAFT_LOCK_FILE, DGRAFT_FS_WRITE);
    }

    int result = file < 0 ? file : dgraft_disk_lock(disk, file);
    if (result == 0 && dgraft_disk_deleted(disk, file)) {
        result = -EWOULDBLOCK; /* the other process has just failed */
    }
    if (result < 0 && result != -EWOULDBLOCK && file >= 0) {
        (void)dgraft_disk_unlink(disk, DGRAFT_LOCK_FILE);
    }
    if (result < 0) {
        dgraft_disk_close(disk, file);
    }
    return result < 0 ? result : file;
}

/* Makes the directory if it does not exist, locks it, and removes the files of an unfinished format. *made: it did not
 * exist. */
static enum dgraft_status make_directory(struct dgraft_disk *disk, int *lock_file, bool *made, struct dgraft_why *why)
{
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    int result = dgraft_format_may_begin(disk);
    *made = false;
    if (result == 0) {
        return refuse_directory(disk, why);
    }
    if (result == -ENOENT) {
        result = dgraft_disk_make_directory(disk);
        *made = result == 0;
    }
    if (result < 0) {
        return dgraft_why_errno(why, disk, "make", "", result);
    }

    *lock_file = lock_directory(disk);
    if (*lock_file < 0) {
        return dgraft_why_errno(why, disk, "lock", "", *lock_file);
    }

    const int state = has_state(disk);
    if (state < 0) {
        (void)dgraft_disk_unlink(disk, DGRAFT_LOCK_FILE);
    }
    if (state != 0) { /* another process may have formatted it before it was locked */
        dgraft_disk_close(disk, *lock_file);
        return state < 0 ? dgraft_why_errno(why, disk, "open", DGRAFT_STATE_FILE, state) : refuse_directory(disk, why);
    }

    dgraft_segment_name(1, name);
    (void)dgraft_disk_unlink(disk, DGRAFT_STATE_DRAFT);
    (void)dgraft_disk_unlink(disk, name);
    return DGRAFT_OK;
}

static enum dgraft_status format(struct dgraft_fs *fs, const char *directory, const struct dgraft_identity *identity,
                                 uint32_t generation, const struct iovec *first, size_t first_count,
                                 struct dgraft_why *why)
{
    struct dgraft_disk disk;
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    uint8_t *records = NULL;
    size_t size;
    uint32_t count;
    dgraft_index membership;
    bool made = false;
    int lock_file = -1;
    if (strlen(directory) > DIRECTORY_BYTES_MAX) {
        return dgraft_why_set(why, DGRAFT_STATUS_NOT_FOUND, "the path is longer than %d bytes", DIRECTORY_BYTES_MAX);
    }
    if (!dgraft_node_id_valid(identity->node)) {
        return dgraft_why_set(why, DGRAFT_STATUS_MISUSE, "node %" PRIu32 " is not between 1 and %u", identity->node,
                              DGRAFT_NODE_ID_MAX);
    }

    dgraft_disk_init(&disk, fs, directory);
    dgraft_segment_name(1, name);
    enum dgraft_status status = gather(first, first_count, &records, &size, &count, &membership, why);
    if (status == DGRAFT_OK) {
        status = make_directory(&disk, &lock_file, &made, why);
    }
    if (status != DGRAFT_OK) {
        free(records);
        return status;
    }

    const char *what = DGRAFT_LOCK_FILE;
    int result = dgraft_disk_sync(&disk, lock_file);
    if (result == 0) {
        what = name;
        result = write_log(&disk, identity, records, size, count, membership);
    }
    if (result == 0) {
        what = DGRAFT_STATE_DRAFT;
        result = write_state(&disk, identity, count, generation);
    }
    if (result == 0) {
        what = "";
        result = dgraft_disk_sync_directory(&disk);
    }
    if (result == 0) {
        /* `state` marks the directory as complete, so it gets its name only after the log's name is durable. */
        what = DGRAFT_STATE_FILE;
        result = dgraft_disk_rename(&disk, DGRAFT_STATE_DRAFT, DGRAFT_STATE_FILE);
    }
    if (result == 0) {
        what = "";
        result = made ? dgraft_format_sync_names(&disk) : dgraft_disk_sync_directory(&disk);
    }

    free(records);
    if (result == 0) {
        dgraft_disk_close(&disk, lock_file);
        return DGRAFT_OK;
    }

    /* Remove `state` first: without its log, it would look like a damaged node. */
    (void)dgraft_disk_unlink(&disk, DGRAFT_STATE_FILE);
    (void)dgraft_disk_unlink(&disk, DGRAFT_STATE_DRAFT);
    (void)dgraft_disk_unlink(&disk, name);
    (void)dgraft_disk_unlink(&disk, DGRAFT_LOCK_FILE);
    dgraft_disk_close(&disk, lock_file);
    return dgraft_why_errno(why, &disk, "write", what, result);
}

enum dgraft_status dgraft_storage_format(struct dgraft_fs *fs, const char *directory,
                                         const struct dgraft_identity *identity, const struct iovec *first,
                                         size_t first_count, struct dgraft_why *why)
{
    return format(fs, directory, identity, 0, first, first_count, why);
}

enum dgraft_status dgraft_storage_format_replacement(struct dgraft_fs *fs, const char *directory,
                                                     const struct dgraft_identity *identity, struct dgraft_why *why)
{
    return format(fs, directory, identity, 1, NULL, 0, why);
}

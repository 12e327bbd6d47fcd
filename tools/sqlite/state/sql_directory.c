#include "sql_directory.h"

#include "wire/posix/draft_file.h"

#include <dgraft/fs.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

/* It does not use stdio, whose buffer a child of fork would write again at its exit. */
struct checkpoint_file {
    int descriptor;
    XXH3_state_t *hash;
    uint64_t offset;
    uint64_t size; /* when it was opened */
    uint8_t block[SQL_BLOCK_BYTES];
};

const char *sql_directory_path(const char *directory, const char *name, char path[PATH_MAX])
{
    if (snprintf(path, PATH_MAX, "%s/%s", directory, name) >= PATH_MAX) {
        path[0] = '\0';
    }
    return path;
}

bool sql_is_file_at(int file, const char *path)
{
    struct stat held;
    struct stat named;
    return fstat(file, &held) == 0 && stat(path, &named) == 0 && held.st_dev == named.st_dev &&
           held.st_ino == named.st_ino;
}

/* Blocks of zeros become holes, because a segment has its full size from the start. */
static int copy_bytes(int from, int to)
{
    static const uint8_t zeros[SQL_BLOCK_BYTES];
    uint8_t bytes[SQL_BLOCK_BYTES];
    const off_t size = lseek(from, 0, SEEK_END);
    int error = size >= 0 ? 0 : errno;
    for (uint32_t block = 0; error == 0 && block < sql_block_count((uint64_t)size); block++) {
        error = sql_block_read(from, block, bytes);
        if (error == 0 && memcmp(bytes, zeros, sizeof bytes) != 0) {
            error = sql_write_at(to, sql_block_offset(block), bytes, sizeof bytes);
        }
    }
    return error != 0 || (ftruncate(to, size) == 0 && fsync(to) == 0) ? error : errno;
}

int sql_copy_file(const char *from, const char *to)
{
    const int source = sql_above_stdio(open(from, O_RDONLY | O_CLOEXEC));
    if (source < 0) {
        return errno;
    }
    const int target = sql_above_stdio(open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    const int error = target >= 0 ? copy_bytes(source, target) : errno;
    if (target >= 0) {
        (void)close(target);
    }
    (void)close(source);
    return error;
}

int sql_directory_sync(const char *directory)
{
    struct dgraft_fs *fs = dgraft_fs_posix();
    return -fs->ops->sync_directory(fs, directory);
}

int sql_directory_remove(const char *directory, const char *name)
{
    char path[PATH_MAX];
    return unlink(sql_directory_path(directory, name, path)) == 0 ? sql_directory_sync(directory) : errno;
}

int sql_directory_set_aside(const char *directory)
{
    char path[PATH_MAX];
    char aside[PATH_MAX];
    struct stat facts;
    if (stat(sql_directory_path(directory, SQL_DATA_NAME, path), &facts) != 0) {
        return errno == ENOENT ? 0 : errno;
    }
    if (facts.st_size == 0 || access(sql_directory_path(directory, SQL_OLD_DATA_NAME, aside), F_OK) == 0) {
        return 0;
    }
    return errno == ENOENT && rename(path, aside) == 0 ? 0 : errno;
}

/* Gives `data.lost` a number. Returns whether that name is free. */
static bool free_lost_name(const char *directory, char lost[PATH_MAX])
{
    char earlier[PATH_MAX];
    char name[NAME_MAX];
    unsigned number = 0;
    do {
        (void)snprintf(name, sizeof name, SQL_LOST_DATA_NAME ".%u", ++number);
    } while (access(sql_directory_path(directory, name, earlier), F_OK) == 0);
    return rename(sql_directory_path(directory, SQL_LOST_DATA_NAME, lost), earlier) == 0 || errno == ENOENT;
}

static bool is_kept_as_lost(const char *directory, const struct stat *file)
{
    char lost[PATH_MAX];
    struct stat facts;
    return stat(sql_directory_path(directory, SQL_LOST_DATA_NAME, lost), &facts) == 0 && facts.st_ino == file->st_ino &&
           facts.st_dev == file->st_dev && file->st_nlink > 1;
}

int sql_directory_keep_lost(const char *directory, const char *file)
{
    char path[PATH_MAX];
    char lost[PATH_MAX];
    struct stat facts;
    if (stat(sql_directory_path(directory, file, path), &facts) != 0) {
        return errno == ENOENT ? 0 : errno;
    }
    if (facts.st_size == 0) {
        return 0;
    }
    if (is_kept_as_lost(directory, &facts)) {
        return unlink(path) == 0 ? 0 : errno;
    }
    return free_lost_name(directory, lost) && rename(path, lost) == 0 ? 0 : errno;
}

int sql_directory_link_lost(const char *directory)
{
    char path[PATH_MAX];
    char lost[PATH_MAX];
    struct stat facts;
    const bool is_kept =
        stat(sql_directory_path(directory, SQL_DATA_NAME, path), &facts) == 0 && is_kept_as_lost(directory, &facts);
    return is_kept || (free_lost_name(directory, lost) && (link(path, lost) == 0 || rename(path, lost) == 0)) ? 0
                                                                                                              : errno;
}

int sql_directory_discard_data(const char *directory)
{
    char path[PATH_MAX];
    const int error = sql_directory_remove(directory, SQL_CHECKPOINT_NAME);
    if (error != 0 && error != ENOENT) {
        return error;
    }
    (void)unlink(sql_directory_path(directory, SQL_DATA_NAME, path));
    return 0;
}

static int create_image(struct sql_state *state, const char *name)
{
    char path[PATH_MAX];
    state->image =
        sql_image_open(sql_directory_path(state->directory, name, path), O_RDWR | O_CREAT | O_EXCL, state->directory);
    return state->image != NULL ? 0 : errno;
}

int sql_directory_begin_data(struct sql_state *state)
{
    (void)sql_directory_remove(state->directory, SQL_NEW_DATA_NAME);
    return create_image(state, SQL_NEW_DATA_NAME);
}

int sql_directory_publish_data(const char *directory)
{
    char draft[PATH_MAX];
    char path[PATH_MAX];
    const int error = sql_directory_discard_data(directory);
    if (error != 0 || rename(sql_directory_path(directory, SQL_NEW_DATA_NAME, draft),
                             sql_directory_path(directory, SQL_DATA_NAME, path)) != 0) {
        return error != 0 ? error : errno;
    }
    return sql_directory_sync(directory);
}

int sql_directory_renew(struct sql_state *state)
{
    int error = sql_directory_discard_data(state->directory);
    if (error == 0) {
        error = create_image(state, SQL_DATA_NAME);
    }
    return error != 0 ? error : sql_directory_sync(state->directory); /* or a checkpoint might meet the old file */
}

static bool open_checkpoint(struct checkpoint_file *file, const char *path, int flags)
{
    *file = (struct checkpoint_file){.hash = XXH3_createState()};
    if (file->hash == NULL || (file->descriptor = sql_above_stdio(open(path, flags | O_CLOEXEC, 0600))) < 0) {
        (void)XXH3_freeState(file->hash);
        return false;
    }
    (void)XXH3_64bits_reset(file->hash);
    file->size = (uint64_t)lseek(file->descriptor, 0, SEEK_END);
    return true;
}

static void close_checkpoint(const struct checkpoint_file *file)
{
    (void)close(file->descriptor);
    (void)XXH3_freeState(file->hash);
}

static int flush_block(const struct checkpoint_file *file, size_t size)
{
    return sql_write_at(file->descriptor, file->offset - size, file->block, size);
}

static int write_bytes(void *context, uint8_t *bytes, size_t size)
{
    struct checkpoint_file *file = context;
    int error = 0;
    (void)XXH3_64bits_update(file->hash, bytes, size);
    for (size_t done = 0, part; error == 0 && done < size; done += part) {
        part = sql_block_part(file->offset, size - done);
        memcpy(file->block + file->offset % SQL_BLOCK_BYTES, bytes + done, part);
        file->offset += part;
        error = file->offset % SQL_BLOCK_BYTES == 0 ? flush_block(file, SQL_BLOCK_BYTES) : 0;
    }
    return error;
}

static int read_bytes(void *context, uint8_t *bytes, size_t size)
{
    struct checkpoint_file *file = context;
    int error = size <= file->size - file->offset ? 0 : EBADMSG;
    for (size_t done = 0, part; error == 0 && done < size; done += part, file->offset += part) {
        part = sql_block_part(file->offset, size - done);
        if (file->offset % SQL_BLOCK_BYTES == 0) {
            error = sql_block_read(file->descriptor, sql_block_count(file->offset), file->block);
        }
        memcpy(bytes + done, file->block + file->offset % SQL_BLOCK_BYTES, part);
        (void)XXH3_64bits_update(file->hash, bytes + done, part);
    }
    return error;
}

int sql_checkpoint_write(const char *directory, struct sql_frozen *frozen,
                         uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES])
{
    char draft[PATH_MAX];
    char path[PATH_MAX];
    struct checkpoint_file file;
    uint8_t hash[8];
    if (!open_checkpoint(&file, sql_directory_path(directory, SQL_CHECKPOINT_NAME ".new", draft),
                         O_WRONLY | O_CREAT | O_TRUNC)) {
        return errno;
    }

    int error = write_bytes(&file, bookmark, DGRAFT_REPLICA_BOOKMARK_BYTES);
    if (error == 0) {
        error = sql_frozen_save(frozen, SQL_CONTENTS_CHECKSUMS, (struct sql_stream){write_bytes, &file});
    }

    sql_put(&(uint8_t *){hash}, sizeof hash, XXH3_64bits_digest(file.hash));
    if (error == 0) {
        error = write_bytes(&file, hash, sizeof hash);
    }
    if (error == 0) {
        error = flush_block(&file, file.offset % SQL_BLOCK_BYTES);
    }

    (void)sql_directory_path(directory, SQL_CHECKPOINT_NAME, path);
    if (error == 0 && dgraft_draft_publish(file.descriptor, draft, path) != DRAFT_PUBLISHED) {
        error = errno;
    }

    close_checkpoint(&file);
    (void)unlink(draft);
    return error;
}

int sql_checkpoint_load(struct sql_state *state, const char *directory, uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES])
{
    char path[PATH_MAX];
    struct checkpoint_file file;
    uint8_t hash[8] = {0};
    if (!open_checkpoint(&file, sql_directory_path(directory, SQL_CHECKPOINT_NAME, path), O_RDONLY)) {
        return errno;
    }

    int error = read_bytes(&file, bookmark, DGRAFT_REPLICA_BOOKMARK_BYTES);
    if (error == 0) {
        error = sql_state_load(state, SQL_CONTENTS_CHECKSUMS, (struct sql_stream){read_bytes, &file});
    }

    const uint64_t expected = XXH3_64bits_digest(file.hash);
    if (error == 0) {
        error = read_bytes(&file, hash, sizeof hash);
    }

    close_checkpoint(&file);
    return error == 0 && sql_get(&(const uint8_t *){hash}, sizeof hash) != expected ? EBADMSG : error;
}

int sql_checkpoint_read(struct sql_state *state, int access_mode, uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES])
{
    char path[PATH_MAX];
    state->image =
        sql_image_open(sql_directory_path(state->directory, SQL_DATA_NAME, path), access_mode, state->directory);
    return state->image != NULL ? sql_checkpoint_load(state, state->directory, bookmark) : errno;
}

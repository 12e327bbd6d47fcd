/* Holds unpacked files (input_store.h). */
#include "input_store.h"

#include "storage/archive/archive_files.h"
#include "wire/posix/min_max.h"
#include "wire/posix/write_all.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FIRST_NUMBER (1 << 30) /* of the store's open files: above all descriptors of the system */
#define BLOCK_BYTES  4096u

static struct {
    int temporary;
    uint64_t end;
    struct input_file *files;
    size_t count;
    size_t capacity;
} store = {.temporary = -1};

const char *input_store_directory(void)
{
    const char *directory = getenv("TMPDIR");
    return directory != NULL && directory[0] != '\0' ? directory : "/tmp";
}

/* Not every file system has O_TMPFILE, so the file has a name for a moment, during which signals wait. */
static int open_temporary(void)
{
    char path[PATH_MAX];
    sigset_t all;
    sigset_t before;
    if ((size_t)snprintf(path, sizeof path, "%s/raftctl.XXXXXX", input_store_directory()) >= sizeof path) {
        return -ENAMETOOLONG;
    }

    (void)signal(SIGXFSZ, SIG_IGN); /* a write beyond `ulimit -f` fails instead */
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_BLOCK, &all, &before);
    store.temporary = mkostemp(path, O_CLOEXEC);
    const int error = store.temporary >= 0 && unlink(path) == 0 ? 0 : -errno;
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return error;
}

/* Returns the newest file with this path, or NULL. */
static const struct input_file *find_file(const char *path)
{
    for (size_t i = store.count; i-- > 0;) {
        if (strcmp(store.files[i].path, path) == 0) {
            return &store.files[i];
        }
    }
    return NULL;
}

int input_store_add(const char *path)
{
    const int error = store.temporary < 0 ? open_temporary() : 0;
    if (error != 0) {
        return error;
    }
    if (store.count == store.capacity) {
        struct input_file *files = reallocarray(store.files, 2 * store.capacity + 16, sizeof *files);
        if (files == NULL) {
            return -ENOMEM;
        }
        store.files = files;
        store.capacity = 2 * store.capacity + 16;
    }

    struct input_file *file = &store.files[store.count];
    *file = (struct input_file){.offset = store.end};
    if (asprintf(&file->path, "%s", path) < 0) {
        return -ENOMEM;
    }

    store.count++;
    return 0;
}

int input_store_write(const void *bytes, size_t size, uint64_t offset)
{
    static const uint8_t zeros[BLOCK_BYTES];
    struct input_file *file = &store.files[store.count - 1];
    const uint8_t *from = bytes;
    while (size >= BLOCK_BYTES && memcmp(from + size - BLOCK_BYTES, zeros, BLOCK_BYTES) == 0) {
        file->size = dgraft_max(file->size, offset + size);
        size -= BLOCK_BYTES; /* the unused end of a segment becomes a hole */
    }
    file->size = dgraft_max(file->size, offset + size);
    store.end = file->offset + file->size;
    return dgraft_write_all_at(store.temporary, bytes, size, file->offset + offset) ? 0 : -errno;
}

int input_store_link(const char *path, const char *target)
{
    const struct input_file *found = find_file(target);
    if (found == NULL) {
        return -ENOENT;
    }
    const struct input_file content = *found;
    const int error = input_store_add(path);
    if (error == 0) {
        store.files[store.count - 1].offset = content.offset;
        store.files[store.count - 1].size = content.size;
    }
    return error;
}

const struct input_file *input_store_files(size_t *count)
{
    *count = store.count;
    return store.files;
}

void input_store_keep(size_t count)
{
    while (store.count > count) {
        free(store.files[--store.count].path);
    }
    if (count == 0 && store.temporary >= 0) {
        (void)close(store.temporary);
        free(store.files);
        memset(&store, 0, sizeof store);
        store.temporary = -1;
    }
}

const char *input_store_below(const char *path, const char *directory)
{
    const size_t length = strlen(directory);
    return strncmp(path, directory, length) == 0 && path[length] == '/' ? path + length + 1 : NULL;
}

/* Returns whether a path names something below a directory of the store. */
static bool is_in_archive(const char *path)
{
    for (size_t length = strlen(path); length-- > 0;) {
        for (size_t i = 0; path[length] == '/' && i < store.count; i++) {
            if (strncmp(store.files[i].path, path, length + 1) == 0) {
                return true;
            }
        }
    }
    return false;
}

static int open_file(struct dgraft_fs *fs, const char *path, enum dgraft_fs_open mode)
{
    const struct input_file *file = find_file(path);
    if (file != NULL) {
        return mode == DGRAFT_FS_READ ? FIRST_NUMBER + (int)(file - store.files) : -EROFS;
    }
    struct dgraft_fs *disk = dgraft_fs_posix();
    (void)fs;
    const int result = disk->ops->open(disk, path, mode);
    return result == -ENOTDIR && is_in_archive(path) ? -ENOENT : result;
}

static int close_file(struct dgraft_fs *fs, int file)
{
    struct dgraft_fs *disk = dgraft_fs_posix();
    (void)fs;
    return file >= FIRST_NUMBER ? 0 : disk->ops->close(disk, file);
}

static ssize_t read_file(struct dgraft_fs *fs, int file, void *bytes, size_t size, uint64_t offset)
{
    struct dgraft_fs *disk = dgraft_fs_posix();
    (void)fs;
    if (file < FIRST_NUMBER) {
        return disk->ops->pread(disk, file, bytes, size, offset);
    }

    const struct input_file *stored = &store.files[file - FIRST_NUMBER];
    if (offset >= stored->size) {
        return 0;
    }

    size = dgraft_min_size(size, stored->size - offset);
    const ssize_t got = disk->ops->pread(disk, store.temporary, bytes, size, stored->offset + offset);
    if (got != 0) {
        return got;
    }

    memset(bytes, 0, size); /* a hole at the end of the temporary file */
    return (ssize_t)size;
}

static int64_t file_size(struct dgraft_fs *fs, int file)
{
    struct dgraft_fs *disk = dgraft_fs_posix();
    (void)fs;
    return file >= FIRST_NUMBER ? (int64_t)store.files[file - FIRST_NUMBER].size : disk->ops->size(disk, file);
}

static int file_locked(struct dgraft_fs *fs, int file)
{
    struct dgraft_fs *disk = dgraft_fs_posix();
    (void)fs;
    return file >= FIRST_NUMBER ? 0 : disk->ops->locked(disk, file);
}

/* Returns whether a path leads into an archive that has no such file. */
static bool lacks_path(const char *path)
{
    return is_in_archive(path) && access(path, F_OK) != 0;
}

/* Returns whether a file is the first one in its directory, whose path has this length with its slash. */
static bool is_first_in_directory(size_t place, size_t length)
{
    for (size_t i = place; i-- > 0;) {
        if (strncmp(store.files[i].path, store.files[place].path, length) == 0) {
            return false;
        }
    }
    return true;
}

/* Writes the directory with which a relative path begins. Returns whether that is a folder of an archive. */
static bool leads_into_folder(const char *path, struct archive_name *folder)
{
    char name[ARCHIVE_NAME_BYTES];
    const size_t length = strcspn(path, "/");
    (void)snprintf(name, sizeof name, "%.*s", (int)length, path);
    return length < sizeof name && path[length] == '/' && dgraft_archive_name_parse(name, folder);
}

/* Lists only files, and the folders of an archive: the readers descend into no other directories. */
static int list_files(struct dgraft_fs *fs, const char *path, int (*found)(void *context, const char *name),
                      void *context)
{
    struct archive_name folder;
    bool directory = false;
    int result = 0;
    for (size_t i = 0; i < store.count && result == 0; i++) {
        const char *name = input_store_below(store.files[i].path, path);
        directory = directory || name != NULL;
        if (name != NULL && strchr(name, '/') == NULL && find_file(store.files[i].path) == &store.files[i]) {
            result = found(context, name);
        } else if (name != NULL && leads_into_folder(name, &folder) &&
                   is_first_in_directory(i, strlen(path) + strlen(folder.text) + 2)) {
            result = found(context, folder.text);
        }
    }

    if (directory) {
        return result;
    }

    struct dgraft_fs *disk = dgraft_fs_posix();
    (void)fs;
    if (find_file(path) != NULL) {
        return -ENOTDIR;
    }

    result = disk->ops->list(disk, path, found, context);
    return result == -ENOTDIR && lacks_path(path) ? -ENOENT : result;
}

struct dgraft_fs *input_store_fs(void)
{
    static struct dgraft_fs_ops ops;
    static struct dgraft_fs fs = {&ops};
    if (store.count == 0) {
        return dgraft_fs_posix();
    }

    ops = *dgraft_fs_posix()->ops;
    ops.open = open_file;
    ops.close = close_file;
    ops.pread = read_file;
    ops.size = file_size;
    ops.locked = file_locked;
    ops.list = list_files;
    ops.hold = NULL;
    ops.deleted = NULL;
    ops.still_locked = NULL;
    ops.set_access = NULL;
    return &fs;
}

struct reading {
    int file;
    uint64_t offset;
};

static ssize_t read_next(void *cookie, char *bytes, size_t size)
{
    struct reading *reading = cookie;
    const ssize_t got = read_file(NULL, reading->file, bytes, size, reading->offset);
    reading->offset += got > 0 ? (uint64_t)got : 0;
    return got < 0 ? -1 : got;
}

static int end_reading(void *cookie)
{
    free(cookie);
    return 0;
}

FILE *input_store_stream(const char *path)
{
    const struct input_file *file = find_file(path);
    if (file == NULL) {
        errno = ENOENT;
        return NULL;
    }

    struct reading *reading = calloc(1, sizeof *reading);
    if (reading == NULL) {
        return NULL;
    }

    reading->file = FIRST_NUMBER + (int)(file - store.files);
    FILE *stream = fopencookie(reading, "r", (cookie_io_functions_t){.read = read_next, .close = end_reading});
    if (stream == NULL) {
        free(reading);
    }
    return stream;
}

#include "file_read.h"

#include <errno.h>

/* A read fails after this many interruptions in a row. */
#define INTERRUPTIONS_MAX 1000

int64_t dgraft_file_read_at(struct dgraft_fs *fs, int file, uint8_t *bytes, size_t size, uint64_t offset)
{
    size_t done = 0;
    int interruptions = 0;
    while (done < size) {
        const ssize_t result = fs->ops->pread(fs, file, bytes + done, size - done, offset + done);
        if (result == -EINTR && ++interruptions < INTERRUPTIONS_MAX) {
            continue;
        }
        if (result < 0) {
            return result;
        }
        if (result == 0) {
            break;
        }
        done += (size_t)result;
        interruptions = 0;
    }
    return (int64_t)done;
}

int64_t dgraft_file_read(struct dgraft_fs *fs, const char *path, uint8_t *bytes, size_t size, uint64_t offset)
{
    const int file = fs->ops->open(fs, path, DGRAFT_FS_READ);
    if (file < 0) {
        return file;
    }
    const int64_t result = dgraft_file_read_at(fs, file, bytes, size, offset);
    (void)fs->ops->close(fs, file);
    return result;
}

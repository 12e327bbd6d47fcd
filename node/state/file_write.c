#include "file_write.h"

#include "wire/posix/write_all.h"

struct fs_file {
    struct dgraft_fs *fs;
    int file;
};

static ssize_t write_to_fs(void *context, const struct iovec *pieces, int piece_count, uint64_t offset)
{
    const struct fs_file *to = context;
    return to->fs->ops->pwritev(to->fs, to->file, pieces, piece_count, offset);
}

int dgraft_file_write_at(struct dgraft_fs *fs, int file, const void *bytes, size_t size, uint64_t offset)
{
    return write_all_bytes((struct write_sink){write_to_fs, &(struct fs_file){fs, file}}, bytes, size, offset);
}

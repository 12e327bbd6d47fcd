#include "sql_block.h"

#include "wire/posix/allocation.h"
#include "wire/posix/file_errors.h"
#include "wire/posix/min_max.h"
#include "wire/posix/write_all.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include <xxhash.h>

#define HASH_OF_ZEROS 0x48c689bau

uint32_t sql_block_checksum(const uint8_t bytes[SQL_BLOCK_BYTES])
{
    return (uint32_t)XXH3_64bits(bytes, SQL_BLOCK_BYTES) ^ HASH_OF_ZEROS;
}

int sql_block_read(int file, uint32_t block, uint8_t bytes[SQL_BLOCK_BYTES])
{
    size_t done = 0;
    while (done < SQL_BLOCK_BYTES) {
        const ssize_t got = pread(file, bytes + done, SQL_BLOCK_BYTES - done, (off_t)(sql_block_offset(block) + done));
        if (got == 0) {
            break;
        }
        if (got < 0 && errno != EINTR) {
            return file_error_is_shortage(errno) ? errno : EIO;
        }
        if (got > 0) {
            done += (size_t)got;
        }
    }

    memset(bytes + done, 0, SQL_BLOCK_BYTES - done);
    return 0;
}

bool sql_is_full(int error)
{
    return error != 0 && file_error_status(error) == DGRAFT_STATUS_FULL;
}

bool sql_may_pass(int error)
{
    return sql_is_full(error) || file_error_is_shortage(error);
}

int sql_write_at(int file, uint64_t offset, const uint8_t *bytes, size_t size)
{
    return dgraft_write_all_at(file, bytes, size, offset) ? 0 : errno;
}

int sql_write_zeros(int file, uint64_t begin, uint64_t end)
{
    static const uint8_t zeros[SQL_ZEROS_BYTES];
    int error = 0;
    for (; error == 0 && begin < end; begin += sizeof zeros) {
        error = sql_write_at(file, begin, zeros, dgraft_min_size(sizeof zeros, end - begin));
    }
    return error;
}

int sql_allocate(int file, uint64_t offset, uint64_t size)
{
    int error = EINTR;
    while (error == EINTR) {
        error = dgraft_allocation_check(file);
        error = error != 0 ? error : posix_fallocate(file, (off_t)offset, (off_t)size);
    }
    if (error != EPERM && error != ENOSYS && error != EINVAL && error != EOPNOTSUPP) {
        return error;
    }

    const off_t old_end = lseek(file, 0, SEEK_END);
    return old_end < 0 ? errno : sql_write_zeros(file, (uint64_t)old_end, offset + size);
}

int sql_above_stdio(int file)
{
    if (file < 0 || file > STDERR_FILENO) {
        return file;
    }
    const int above = fcntl(file, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    (void)close(file);
    return above;
}

void sql_put(uint8_t **at, size_t width, uint64_t number)
{
    for (size_t i = 0; i < width; i++) {
        *(*at)++ = (uint8_t)(number >> (8 * i));
    }
}

uint64_t sql_get(const uint8_t **at, size_t width)
{
    uint64_t number = 0;
    for (size_t i = 0; i < width; i++) {
        number |= (uint64_t)(*at)[i] << (8 * i);
    }
    *at += width;
    return number;
}

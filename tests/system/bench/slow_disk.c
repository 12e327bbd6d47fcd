/* Preloaded into a member, it limits each thread's writes to files to 8 MB a second. For slow_follower.py. */
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define BYTES_PER_US 8

static ssize_t paced(long written)
{
    if (written > 0) {
        (void)usleep((useconds_t)(written / BYTES_PER_US));
    }
    return written;
}

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
    return paced(syscall(SYS_pwrite64, fd, buf, n, offset));
}

ssize_t pwritev(int fd, const struct iovec *iovec, int count, off_t offset)
{
    return paced(syscall(SYS_pwritev, fd, iovec, count, offset, 0));
}

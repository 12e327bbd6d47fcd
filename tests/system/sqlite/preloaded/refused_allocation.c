/* Preloaded into a member, it makes every allocation of file space fail with the errno in REFUSED_ALLOCATION, as a sandbox
 * or a file system may. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

int posix_fallocate(int fd, off_t offset, off_t len)
{
    const char *error = getenv("REFUSED_ALLOCATION");
    (void)fd, (void)offset, (void)len;
    return error != NULL ? (int)strtol(error, NULL, 10) : ENOSYS;
}

int fallocate(int fd, int mode, off_t offset, off_t len)
{
    (void)mode;
    errno = posix_fallocate(fd, offset, len);
    return -1;
}

/* Preloaded into a member, it makes one call that names a file in the member's directory fail with EIO. FAILING_CALL
 * says which, counted from 1 among those whose path contains FAILING_NAME. The directory "failed" is made when that
 * call has come. */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool fails(int directory, const char *path)
{
    static atomic_long calls;
    const char *number = getenv("FAILING_CALL");
    const char *name = getenv("FAILING_NAME");
    if (number == NULL || name == NULL || strstr(path, name) == NULL ||
        (directory == AT_FDCWD && strstr(path, ".dgraft/") == NULL) || faccessat(directory, path, F_OK, 0) != 0 ||
        ++calls != strtol(number, NULL, 10)) {
        return false;
    }
    (void)mkdir("failed", 0700);
    errno = EIO;
    return true;
}

static int open_file(int directory, const char *path, int flags, va_list rest)
{
    const mode_t mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(rest, mode_t) : 0;
    return fails(directory, path) ? -1 : (int)syscall(SYS_openat, directory, path, flags, mode);
}

int open(const char *file, int oflag, ...)
{
    va_list rest;
    va_start(rest, oflag);
    const int opened = open_file(AT_FDCWD, file, oflag, rest);
    va_end(rest);
    return opened;
}

int openat(int fd, const char *file, int oflag, ...)
{
    va_list rest;
    va_start(rest, oflag);
    const int opened = open_file(fd, file, oflag, rest);
    va_end(rest);
    return opened;
}

int stat(const char *file, struct stat *buf)
{
    return fails(AT_FDCWD, file) ? -1 : fstatat(AT_FDCWD, file, buf, 0);
}

int rename(const char *old, const char *new)
{
    return fails(AT_FDCWD, old) ? -1 : renameat(AT_FDCWD, old, AT_FDCWD, new);
}

int unlink(const char *name)
{
    return fails(AT_FDCWD, name) ? -1 : unlinkat(AT_FDCWD, name, 0);
}

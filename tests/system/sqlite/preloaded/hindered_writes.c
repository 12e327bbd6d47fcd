/* Preloaded into a member, it hinders the writes to its database file from 64 KiB on. While the file "refuse" exists they
 * find no space. While "hold" exists they wait, and make the directory "held". */
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool is_database(int file)
{
    char link[40];
    char path[4096] = "";
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    const ssize_t length = readlink(link, path, sizeof path - 1);
    return length > 5 && strcmp(path + length - 5, "/data") == 0;
}

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
    const bool is_hindered = offset + (off_t)n > 65536 && is_database(fd);
    while (is_hindered && access("hold", F_OK) == 0) {
        (void)mkdir("held", 0700);
        (void)usleep(1000);
    }
    if (is_hindered && access("refuse", F_OK) == 0) {
        errno = ENOSPC;
        return -1;
    }
    return syscall(SYS_pwrite64, fd, buf, n, offset);
}

/* Preloaded, it kills the process just before its call number KILL_AT among those that change names or sync. With
 * KILL_BY_STOP it only stops it. With NO_LEASES, no file system has leases. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Stores the C library's function at `function`. */
static void count_call(const char *name, void *function)
{
    static long calls;
    const char *limit = getenv("KILL_AT");
    void *found = dlsym(RTLD_NEXT, name);
    memcpy(function, &found, sizeof found);
    if (limit != NULL && ++calls == strtol(limit, NULL, 10)) {
        (void)raise(getenv("KILL_BY_STOP") != NULL ? SIGSTOP : SIGKILL);
    }
}

#define COUNTED(name, parameters, ...)                                                                                 \
    int name parameters                                                                                                \
    {                                                                                                                  \
        __typeof__(name) *next;                                                                                        \
        count_call(#name, &next);                                                                                      \
        return next(__VA_ARGS__);                                                                                      \
    }

COUNTED(rename, (const char *old, const char *new), old, new)
COUNTED(link, (const char *from, const char *to), from, to)
COUNTED(unlink, (const char *name), name)
COUNTED(mkdir, (const char *path, mode_t mode), path, mode)
COUNTED(fsync, (int fd), fd)

int fcntl(int fd, int cmd, ...)
{
    __typeof__(fcntl) *next;
    void *found = dlsym(RTLD_NEXT, "fcntl");
    va_list rest;
    memcpy(&next, &found, sizeof found);
    va_start(rest, cmd);
    void *argument = va_arg(rest, void *);
    va_end(rest);
    if (cmd == F_SETLEASE && getenv("NO_LEASES") != NULL) {
        errno = EINVAL;
        return -1;
    }
    return next(fd, cmd, argument);
}

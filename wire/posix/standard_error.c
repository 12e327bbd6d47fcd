/* Writes to standard error without harming the program (standard_error.h). */
#include "standard_error.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static struct stat at_load;

__attribute__((constructor)) static void note_stderr(void)
{
    (void)fstat(STDERR_FILENO, &at_load);
}

/* A program that has closed descriptor 2 gets it back for the next file that it opens. One that redirects it to a log
 * appends, and lets its children inherit it. */
bool dgraft_stderr_is_log(void)
{
    struct stat now;
    if (fstat(STDERR_FILENO, &now) != 0 || fcntl(STDERR_FILENO, F_GETFD) != 0) {
        return false;
    }
    return (now.st_dev == at_load.st_dev && now.st_ino == at_load.st_ino) || S_ISCHR(now.st_mode) ||
           S_ISFIFO(now.st_mode) || (fcntl(STDERR_FILENO, F_GETFL) & O_APPEND) != 0;
}

void dgraft_stderr_print(const char *line)
{
    char text[PIPE_BUF]; /* a pipe that has any room takes so much */
    struct pollfd output = {.fd = STDERR_FILENO, .events = POLLOUT};
    sigset_t broken_pipe;
    sigset_t before;
    if (poll(&output, 1, 0) != 1 || output.revents != POLLOUT) {
        return;
    }

    const int size = snprintf(text, sizeof text, "dgraft: %.*s\n", PIPE_BUF - 16, line);
    (void)sigemptyset(&broken_pipe);
    (void)sigaddset(&broken_pipe, SIGPIPE);
    (void)pthread_sigmask(SIG_BLOCK, &broken_pipe, &before);
    if (write(STDERR_FILENO, text, (size_t)size) < 0 && errno == EPIPE) {
        (void)sigtimedwait(&broken_pipe, NULL, &(struct timespec){0, 0});
    }
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
}

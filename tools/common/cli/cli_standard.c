#include "cli_standard.h"

#include "cli_escape.h"
#include "wire/posix/min_max.h"
#include "wire/posix/write_all.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define PIECE_BYTES 4096u

/* Writes to standard error, with one system call for an ordinary message, so that those of threads do not mix. */
static ssize_t write_escaped(void *cookie, const char *bytes, size_t size)
{
    char text[4 * PIECE_BYTES + 8];
    (void)cookie;
    for (size_t at = 0; at < size; at += PIECE_BYTES) {
        const size_t length = cli_escape_lines(bytes + at, dgraft_min_size(size - at, PIECE_BYTES), text);
        if (!dgraft_write_all(STDERR_FILENO, text, length)) {
            return 0;
        }
    }
    return (ssize_t)size;
}

void cli_standard_escape(void)
{
    FILE *escaping = fopencookie(NULL, "w", (cookie_io_functions_t){.write = write_escaped});
    if (escaping != NULL) {
        (void)setvbuf(escaping, NULL, _IONBF, 0);
        stderr = escaping;
    }
    for (char *at = program_invocation_short_name; *at != '\0'; at++) { /* the end of argv[0], which --help prints */
        if (*at < ' ' || *at > '~') {
            *at = '?';
        }
    }
}

static void exit_for_signal(int number)
{
    _exit(128 + number);
}

void cli_standard_signals(void)
{
    if (getpid() == 1) {
        (void)signal(SIGTERM, exit_for_signal);
        (void)signal(SIGINT, exit_for_signal);
    }
}

void cli_standard_erase_line(void)
{
    (void)dprintf(STDERR_FILENO, "\r\033[K");
}

void cli_standard_files(void)
{
    int file;
    do { /* this gets the lowest free number each time; opened in the wrong mode, so that using it fails */
        file = open("/dev/null", O_WRONLY);
        if (file > STDIN_FILENO) {
            (void)close(file);
            file = open("/dev/null", O_RDONLY);
        }
    } while (file >= 0 && file <= STDERR_FILENO);
    if (file >= 0) {
        (void)close(file);
    }
}

bool cli_standard_written(void)
{
    return fflush(stdout) == 0 && !ferror(stdout);
}

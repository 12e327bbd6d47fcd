#include "sql_startup.h"

#include "sql_process.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define TOUCH_EVERY_MS 50u

/* Its thread frees it. */
struct sql_startup {
    atomic_bool ended;
    char directory[];
};

static void *touch_directory(void *argument)
{
    static const struct timespec times[2] = {{.tv_nsec = UTIME_NOW}, {.tv_nsec = UTIME_OMIT}};
    struct sql_startup *startup = argument;
    while (sql_pause_ms(TOUCH_EVERY_MS), !startup->ended) {
        (void)utimensat(AT_FDCWD, startup->directory, times, 0);
    }
    free(startup);
    return NULL;
}

struct sql_startup *sql_startup_begin(const char *directory)
{
    const size_t size = strlen(directory) + 1;
    struct sql_startup *startup = malloc(sizeof *startup + size);
    if (startup == NULL) {
        return NULL;
    }

    atomic_init(&startup->ended, false);
    memcpy(startup->directory, directory, size);
    if (!sql_thread_start(touch_directory, startup)) {
        free(startup);
        return NULL;
    }
    return startup;
}

void sql_startup_end(struct sql_startup *startup)
{
    if (startup != NULL) {
        startup->ended = true;
    }
}

uint64_t sql_startup_progress(const char *directory)
{
    struct stat found;
    return stat(directory, &found) == 0 ? (uint64_t)found.st_atim.tv_sec * NS_PER_S + (uint64_t)found.st_atim.tv_nsec
                                        : 0;
}

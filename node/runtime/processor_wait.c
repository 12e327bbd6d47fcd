/* Reads a thread's scheduler statistics (processor_wait.h). */
#include "processor_wait.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

long dgraft_thread_system_id(void)
{
    return syscall(SYS_gettid);
}

/* Returns false if the file cannot be read. A program's thread may call this, and must not be cancelled with it open. */
static bool read_text(const char *path, char *text, size_t text_bytes)
{
    int cancel_state;
    ssize_t size = -1;
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    const int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file >= 0) {
        size = read(file, text, text_bytes - 1);
        (void)close(file);
    }
    (void)pthread_setcancelstate(cancel_state, NULL);

    if (size <= 0) {
        return false;
    }
    text[size] = '\0';
    return true;
}

bool dgraft_thread_add_wait(long system_id, dgraft_time_ns *sum_ns)
{
    char path[64];
    char text[96];
    (void)snprintf(path, sizeof path, "/proc/self/task/%ld/schedstat", system_id);
    if (!read_text(path, text, sizeof text)) {
        return false;
    }

    /* The time on a processor comes first. */
    char *waited;
    (void)strtoull(text, &waited, 10);
    *sum_ns += strtoull(waited, NULL, 10);
    return true;
}

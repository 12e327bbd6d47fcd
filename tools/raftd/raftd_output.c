/* A ring of lines, and the thread that writes them (raftd_output.h). The thread is never joined, because it may be
 * blocked for good. */
#include "raftd_output.h"

#include "wire/posix/clock.h"
#include "wire/posix/write_all.h"

#include <errno.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define STACK_BYTES ((size_t)256 * 1024)

/* One system call for a line, so that those of several processes do not mix. */
static bool write_line(int file, const char *line)
{
    return dgraft_write_all(file, line, strlen(line));
}

/* The ring has each line with its terminating zero. */
static void put_line(struct raftd_output *output, const char *line)
{
    do {
        output->ring[output->queued++ % RAFTD_OUTPUT_BYTES] = *line;
    } while (*line++ != '\0');
}

/* Copies the oldest line, and returns how many bytes of the ring it takes. */
static size_t peek_line(const struct raftd_output *output, char line[RAFTD_OUTPUT_LINE_BYTES])
{
    size_t size = 0;
    do {
        line[size] = output->ring[(output->written + size) % RAFTD_OUTPUT_BYTES];
    } while (line[size++] != '\0');
    return size;
}

/* Ends a gap when the ring is half empty, so that a slow reader gets few long gaps instead of many short ones. */
static void close_gap(struct raftd_output *output)
{
    char line[RAFTD_OUTPUT_LINE_BYTES];
    if (output->gap != 0 && output->queued - output->written <= RAFTD_OUTPUT_BYTES / 2) {
        output->describe_gap(output->context, output->gap, line);
        output->gap = 0;
        put_line(output, line);
    }
}

static void *write_lines(void *context)
{
    struct raftd_output *output = context;
    char line[RAFTD_OUTPUT_LINE_BYTES];
    (void)pthread_mutex_lock(&output->lock);
    for (;;) {
        while (output->written == output->queued) {
            output->stalled = false;
            (void)pthread_cond_wait(&output->changed, &output->lock);
        }
        const size_t size = peek_line(output, line);
        (void)pthread_mutex_unlock(&output->lock);
        output->dropped += write_line(output->file, line) ? 0 : 1;
        (void)pthread_mutex_lock(&output->lock);
        output->written += size;
        close_gap(output);
        (void)pthread_cond_broadcast(&output->changed);
    }
    return NULL;
}

void raftd_output_open(struct raftd_output *output)
{
    pthread_attr_t attributes;
    pthread_t thread;
    (void)pthread_mutex_init(&output->lock, NULL);
    (void)pthread_cond_init(&output->changed, NULL);
    (void)pthread_attr_init(&attributes);
    (void)pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    (void)pthread_attr_setstacksize(&attributes, STACK_BYTES);
    output->has_thread = pthread_create(&thread, &attributes, write_lines, output) == 0;
    (void)pthread_attr_destroy(&attributes);
}

void raftd_output_add(struct raftd_output *output, const char *line)
{
    const size_t size = strlen(line) + 1;
    if (!output->has_thread) {
        output->dropped += write_line(output->file, line) ? 0 : 1;
        return;
    }

    (void)pthread_mutex_lock(&output->lock);
    if (output->gap == 0 && output->queued - output->written + size <= RAFTD_OUTPUT_BYTES) {
        put_line(output, line);
        (void)pthread_cond_broadcast(&output->changed);
    } else {
        output->gap += output->describe_gap != NULL ? 1 : 0;
        output->dropped++;
    }
    (void)pthread_mutex_unlock(&output->lock);
}

void raftd_output_flush(struct raftd_output *output)
{
    const struct timespec until = clock_deadline(CLOCK_MONOTONIC, NS_PER_S);
    (void)pthread_mutex_lock(&output->lock);
    while (output->written < output->queued && !output->stalled) {
        const int error = pthread_cond_clockwait(&output->changed, &output->lock, CLOCK_MONOTONIC, &until);
        output->stalled = error == ETIMEDOUT && output->written < output->queued;
    }
    (void)pthread_mutex_unlock(&output->lock);
}

/* Writes lines to standard output or error on a thread of its own, so that a reader who stalls holds nothing up. */
#ifndef RAFTD_OUTPUT_H
#define RAFTD_OUTPUT_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define RAFTD_OUTPUT_LINE_BYTES 2048u /* with the terminating zero */
#define RAFTD_OUTPUT_BYTES      (256u * 1024)

/* Set the first three fields, and leave the rest zero. It must last until the process ends. */
struct raftd_output {
    int file;
    /* Writes the line that stands for dropped ones. NULL: none does. */
    void (*describe_gap)(void *context, uint64_t lines, char line[RAFTD_OUTPUT_LINE_BYTES]);
    void *context;

    bool has_thread;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    uint64_t queued;  /* bytes that were ever put into the ring */
    uint64_t written; /* of these */
    uint64_t gap;     /* lines dropped since the last one in the ring */
    bool stalled;     /* a wait has timed out, and the ring has not been empty since */
    _Atomic uint64_t dropped;
    char ring[RAFTD_OUTPUT_BYTES];
};

/* Starts the thread. If there is none to be had, lines are written directly. */
void raftd_output_open(struct raftd_output *output);

/* Queues a line with its line break, or drops it. Any thread. */
void raftd_output_add(struct raftd_output *output, const char *line);

/* Waits until the queued lines are written, for a second at most, and not at all while the reader is known to stall. */
void raftd_output_flush(struct raftd_output *output);

#endif

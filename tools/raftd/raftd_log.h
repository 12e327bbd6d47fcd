/* Log lines of raftd on standard error: the time, the node, the severity, and a sentence. */
#ifndef RAFTD_LOG_H
#define RAFTD_LOG_H

#include "raftd_output.h"

#include <dgraft/driver.h>

/* It must be zeroed, and last until the process ends. */
struct raftd_log {
    bool verbose;
    bool journal;          /* standard error leads to systemd's journal, which records the time itself */
    _Atomic uint32_t node; /* 0: unknown */
    struct raftd_output output;
};

/* Reads the node's number from its directory, if possible, because opening the directory may already log something. */
void raftd_log_begin(struct raftd_log *log, const char *directory, bool verbose);

/* Queues a line from any thread, as `log` of struct dgraft_log_sink, and flushes an error. `context` is the log. */
void raftd_log_line(void *context, enum dgraft_log_level level, const char *text);

#endif

/* Writes raftd's log lines (raftd_log.h). */
#include "raftd_log.h"

#include "storage/names/file_names.h"
#include "tools/common/cli/cli_escape.h"
#include "wire/posix/clock.h"
#include "wire/posix/plural.h"

#include <dgraft/inspect.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define STAMP_BYTES 64

/* Returns whether standard error is the stream that systemd opened for the service, and was not redirected. */
static bool leads_to_journal(void)
{
    const char *stream = getenv("JOURNAL_STREAM");
    char text[64];
    struct stat about;
    if (stream == NULL || fstat(STDERR_FILENO, &about) != 0) {
        return false;
    }
    (void)snprintf(text, sizeof(text), "%ju:%ju", (uintmax_t)about.st_dev, (uintmax_t)about.st_ino);
    return strcmp(text, stream) == 0;
}

static uint32_t node_of(const char *directory)
{
    static const struct dgraft_inspect_visitor nothing = {.context = NULL};
    struct dgraft_inspect_summary summary;
    struct dgraft_why why;
    char state[4096];
    (void)snprintf(state, sizeof(state), "%s/" DGRAFT_STATE_FILE, directory);
    return dgraft_inspect(dgraft_fs_posix(), state, &nothing, &summary, &why) == DGRAFT_OK && summary.has_identity
               ? summary.identity.node
               : 0;
}

/* Writes the time, such as 2026-01-31T23:59:59.123Z, and a space. */
static void write_time(char *out)
{
    const struct timespec now = timespec_of_ns(clock_now_ns(CLOCK_REALTIME));
    struct tm utc;
    (void)gmtime_r(&now.tv_sec, &utc);
    const size_t used = strftime(out, STAMP_BYTES, "%Y-%m-%dT%H:%M:%S", &utc);
    (void)snprintf(out + used, STAMP_BYTES - used, ".%03ldZ ", now.tv_nsec / 1000000);
}

static void format_line(const struct raftd_log *log, enum dgraft_log_level level, const char *text,
                        char line[RAFTD_OUTPUT_LINE_BYTES])
{
    static const char *const names[] = {"?", "error", "warning", "info", "debug"};
    static const int priorities[] = {3, 3, 4, 6, 7}; /* syslog's priorities */
    const uint32_t node = atomic_load(&log->node);
    char escaped[2 * DGRAFT_WHY_BYTES];
    char stamp[STAMP_BYTES];
    char from[32] = "";
    if (log->journal) {
        (void)snprintf(stamp, sizeof(stamp), "<%d>", priorities[level]);
    } else {
        write_time(stamp);
    }
    if (node != 0) {
        (void)snprintf(from, sizeof(from), "node %u ", node);
    }

    (void)snprintf(line, RAFTD_OUTPUT_LINE_BYTES, "%s%sraftd: %s: %s\n", stamp, from, names[level],
                   cli_escape_text(text, escaped, sizeof(escaped)));
}

static void describe_gap(void *context, uint64_t lines, char line[RAFTD_OUTPUT_LINE_BYTES])
{
    char text[128];
    (void)snprintf(text, sizeof(text), "%ju %s dropped, because standard error was not read", (uintmax_t)lines,
                   plural(lines, "line was", "lines were"));
    format_line(context, DGRAFT_LOG_WARNING, text, line);
}

void raftd_log_begin(struct raftd_log *log, const char *directory, bool verbose)
{
    log->verbose = verbose;
    log->journal = leads_to_journal();
    log->output.file = STDERR_FILENO;
    log->output.describe_gap = describe_gap;
    log->output.context = log;
    raftd_output_open(&log->output);
    atomic_store(&log->node, node_of(directory));
}

void raftd_log_line(void *context, enum dgraft_log_level level, const char *text)
{
    struct raftd_log *log = context;
    char line[RAFTD_OUTPUT_LINE_BYTES];
    if (level == DGRAFT_LOG_DEBUG && !log->verbose) {
        return;
    }
    format_line(log, level, text, line);
    raftd_output_add(&log->output, line);
    if (level == DGRAFT_LOG_ERROR) {
        raftd_output_flush(&log->output);
    }
}

/* Shows new batches while a node writes them (inspect_follow.h). */
#include "inspect_follow.h"

#include "storage/names/file_names.h"
#include "tools/common/cli/cli_escape.h"
#include "wire/posix/clock.h"

#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { POLL_MS = 200, SEQUENCES_MAX = 64 };

static volatile sig_atomic_t ended;

static void on_signal(int number)
{
    (void)number;
    ended = 1;
}

static void on_segment(void *context, const char *path, const struct dgraft_segment_header *header)
{
    struct inspect_follow *follow = context;
    (void)path;
    follow->reading = header->sequence;
}

static void on_batch(void *context, const char *path, const struct dgraft_batch *batch)
{
    struct inspect_follow *follow = context;
    follow->wanted = false;
    if (batch->refusal != DGRAFT_ACCEPT || batch->number <= follow->number) {
        return;
    }
    if (!follow->quiet && batch->number != follow->number + 1) {
        (void)fprintf(stderr, "raftctl inspect: batches %" PRIu64 " to %" PRIu64 " were skipped: removed or damaged\n",
                      follow->number + 1, batch->number - 1);
    }

    follow->number = batch->number;
    follow->sequence = follow->reading; /* earlier segments are complete */
    follow->commit = batch->commit;
    if (follow->quiet || !inspect_wants_batch(follow->options, batch)) {
        return;
    }

    follow->wanted = true;
    follow->shown++;
    follow->last = batch->count == 0 ? batch->keep : batch->first + batch->count - 1;
    if (follow->json) {
        inspect_json_batch(follow->stream, path, batch);
    } else {
        inspect_text_batch(follow->stream, path, batch);
    }
}

static void on_record(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                      enum dgraft_refusal refusal)
{
    struct inspect_follow *follow = context;
    if (!follow->wanted || !inspect_wants_record(follow->options, record)) {
        return;
    }

    const enum inspect_status status = record->entry.index > follow->commit ? INSPECT_STATUS_UNCOMMITTED
                                       : record->flags != 0                 ? INSPECT_STATUS_UNVERIFIED
                                                                            : INSPECT_STATUS_OK;
    if (follow->json) {
        inspect_json_record(follow->stream, follow->options, path, offset, record, refusal, status);
    } else {
        inspect_text_record(follow->stream, follow->options, record, refusal, status);
    }
}

/* The sequences of a directory's segments from a given one on, ascending, as many as there is room for. */
struct sequences {
    uint64_t from;
    uint64_t items[SEQUENCES_MAX];
    unsigned count;
};

static int note_name(void *context, const char *name)
{
    struct sequences *sequences = context;
    const uint64_t sequence = dgraft_segment_sequence(name);
    if (!dgraft_name_is_segment(name) || sequence < sequences->from) {
        return 0;
    }

    unsigned at = sequences->count < SEQUENCES_MAX ? sequences->count++ : SEQUENCES_MAX;
    while (at > 0 && sequences->items[at - 1] > sequence) { /* keeps the lowest; others are read later */
        if (at < SEQUENCES_MAX) {
            sequences->items[at] = sequences->items[at - 1];
        }
        at--;
    }

    if (at < SEQUENCES_MAX) {
        sequences->items[at] = sequence;
    }
    return 0;
}

enum dgraft_status inspect_segments_from(struct dgraft_fs *fs, const char *directory, uint64_t sequence,
                                         const struct dgraft_inspect_visitor *visitor, struct dgraft_why *why)
{
    struct sequences sequences = {.from = sequence, .count = SEQUENCES_MAX};
    while (sequences.count == SEQUENCES_MAX) {
        sequences.count = 0;
        const int listed = fs->ops->list(fs, directory, note_name, &sequences);
        if (listed < 0 || (sequences.count == 0 && sequences.from == sequence)) {
            (void)snprintf(why->text, sizeof(why->text), "%.250s: %s", directory,
                           listed < 0      ? strerror(-listed)
                           : sequence == 0 ? "no node's directory: there is no segment of a log"
                                           : "the log was deleted while it was followed");
            return listed < 0 ? DGRAFT_STATUS_NOT_FOUND : DGRAFT_STATUS_DAMAGED;
        }
        for (unsigned i = 0; i < sequences.count; i++) {
            struct dgraft_inspect_summary summary;
            char path[PATH_MAX];
            (void)snprintf(path, sizeof(path), "%s/" DGRAFT_SEGMENT_FORMAT, directory, sequences.items[i]);
            const enum dgraft_status status = dgraft_inspect(fs, path, visitor, &summary, why);
            if (status != DGRAFT_OK && status != DGRAFT_STATUS_NOT_FOUND) {
                return status;
            }
            sequences.from = sequences.items[i] + 1;
        }
    }
    return DGRAFT_OK;
}

enum dgraft_status inspect_follow_poll(struct inspect_follow *follow, struct dgraft_why *why)
{
    const bool records = follow->options->rows == INSPECT_ROWS_ALL && !follow->quiet;
    const struct dgraft_inspect_visitor visitor = {
        .context = follow, .segment = on_segment, .batch = on_batch, .record = records ? on_record : NULL};
    const enum dgraft_status status = inspect_segments_from(follow->fs, follow->path, follow->sequence, &visitor, why);
    (void)fflush(follow->stream);
    return status;
}

enum dgraft_status inspect_follow_begin(struct inspect_follow *follow, struct dgraft_why *why)
{
    follow->quiet = true;
    follow->sequence = 0;
    follow->number = 0;
    const enum dgraft_status status = inspect_follow_poll(follow, why);
    follow->quiet = false;
    return status;
}

static bool print_end(struct inspect_follow *follow, enum dgraft_status status, const struct dgraft_why *why)
{
    char escaped[1024];
    char reason[2 * DGRAFT_WHY_BYTES];
    if (status != DGRAFT_OK) {
        (void)fprintf(stderr, "raftctl inspect: %s\n", cli_escape_text(why->text, reason, sizeof(reason)));
        return false;
    }
    if (follow->json) {
        return fflush(follow->stream) == 0;
    }

    (void)fprintf(follow->stream, "%s: followed; %" PRIu64 " batch%s shown",
                  cli_escape_text(follow->path, escaped, sizeof(escaped)), follow->shown,
                  follow->shown == 1 ? "" : "es");
    if (follow->shown > 0) {
        (void)fprintf(follow->stream, ", the newest of them ends with entry %" PRIu64, follow->last);
    }
    (void)fputs("\n", follow->stream);
    return fflush(follow->stream) == 0;
}

static uint64_t now_ms(void)
{
    return clock_now_ns(CLOCK_MONOTONIC) / NS_PER_MS;
}

uint64_t inspect_follow_deadline(uint64_t duration_ns)
{
    const struct sigaction action = {.sa_handler = on_signal, .sa_flags = (int)(SA_RESTART | SA_RESETHAND)};
    (void)sigaction(SIGINT, &action, NULL);
    (void)sigaction(SIGTERM, &action, NULL);
    return duration_ns == 0 ? UINT64_MAX : now_ms() + duration_ns / NS_PER_MS;
}

bool inspect_follow_wait(FILE *stream, uint64_t deadline)
{
    struct pollfd output = {.fd = fileno(stream)};
    if (fflush(stream) != 0 || ferror(stream) != 0 || ended != 0 || now_ms() >= deadline) {
        return false;
    }
    return poll(&output, 1, POLL_MS) <= 0; /* a pipe without a reader reports an error */
}

bool inspect_follow_run(struct inspect_follow *follow, uint64_t duration_ns)
{
    const uint64_t deadline = inspect_follow_deadline(duration_ns);
    struct dgraft_why why = {.text = ""};
    enum dgraft_status status = inspect_follow_begin(follow, &why);
    if (status == DGRAFT_OK && !follow->json) {
        inspect_text_batch_heading(follow->stream, follow->commit);
    }
    while (status == DGRAFT_OK && inspect_follow_wait(follow->stream, deadline)) {
        status = inspect_follow_poll(follow, &why);
    }
    return print_end(follow, status, &why);
}

/* Says when entries that --follow has printed are committed (log_pending.h). */
#include "log_pending.h"
#include "tools/raftctl/inspect/inspect_object.h"

#include <inttypes.h>
#include <stdlib.h>

struct log_pending_entry {
    struct inspect_place place;
    dgraft_index index;
    const char *status;
    json_t *object; /* NULL without --json */
};

bool log_pending_add(struct log_pending *pending, const struct log_options *options, const char *path,
                     const struct log_line *line, struct inspect_place place)
{
    if (pending->count == pending->capacity) {
        const size_t capacity = 2 * pending->capacity + 64;
        struct log_pending_entry *larger = reallocarray(pending->entries, capacity, sizeof *larger);
        if (larger == NULL) {
            return false;
        }
        pending->entries = larger;
        pending->capacity = capacity;
    }

    json_t *object = options->json ? log_line_object(line, "committed", path) : NULL;
    pending->entries[pending->count++] =
        (struct log_pending_entry){place, line->entry.record->entry.index, log_line_status(line), object};
    return object != NULL || !options->json;
}

/* Consecutive entries with the same status, which share a message. */
struct run {
    dgraft_index first;
    dgraft_index last;
    const char *status; /* NULL: there are none */
};

static void report_run(const struct log_options *options, const char *path, struct run run)
{
    if (run.first < run.last) {
        log_print_message(options, path, "entries %" PRIu64 " to %" PRIu64 " are committed: %s", run.first, run.last,
                          run.status);
    } else if (run.status != NULL) {
        log_print_message(options, path, "entry %" PRIu64 " is committed: %s", run.first, run.status);
    }
}

void log_pending_confirm(struct log_pending *pending, const struct log_options *options, const char *path,
                         const struct inspect_history *history)
{
    struct run run = {.status = NULL};
    size_t waiting = 0;
    for (size_t i = 0; i < pending->count; i++) {
        const struct log_pending_entry entry = pending->entries[i];
        struct inspect_judge judge = {.history = history, .reading = entry.place};
        inspect_judge_batch(&judge, &(struct dgraft_batch){.offset = entry.place.offset, .refusal = DGRAFT_ACCEPT});
        if (entry.index > judge.kept_to) {
            json_decref(entry.object);
        } else if (entry.index > judge.committed_to) {
            pending->entries[waiting++] = entry;
        } else if (entry.object != NULL) {
            inspect_object_print(options->stream, entry.object);
        } else if (run.status != NULL && entry.index == run.last + 1 && strcmp(entry.status, run.status) == 0) {
            run.last++;
        } else {
            report_run(options, path, run);
            run = (struct run){entry.index, entry.index, entry.status};
        }
    }

    report_run(options, path, run);
    pending->count = waiting;
}

void log_pending_free(struct log_pending *pending)
{
    for (size_t i = 0; i < pending->count; i++) {
        json_decref(pending->entries[i].object);
    }
    free(pending->entries);
}

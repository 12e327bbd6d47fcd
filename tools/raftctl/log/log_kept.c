/* Finds the runs of consecutive kept segments before a log, from the newest to the oldest (log_kept.h). */
#include "log_kept.h"

#include "log_print.h"
#include "storage/names/file_names.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/raftctl/input/input_files.h"

#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

struct search {
    uint64_t before;
    uint64_t newest; /* segment before that one; 0: none */
};

static int note_segment(void *context, const char *name)
{
    struct search *search = context;
    const uint64_t sequence = dgraft_segment_sequence(name);
    if (sequence < search->before && sequence > search->newest) {
        search->newest = sequence;
    }
    return 0;
}

static uint64_t find_before(struct dgraft_fs *fs, const char *folder, uint64_t sequence)
{
    struct search search = {.before = sequence};
    (void)fs->ops->list(fs, folder, note_segment, &search);
    return search.newest;
}

static bool is_kept(struct dgraft_fs *fs, const char *folder, uint64_t sequence)
{
    char path[PATH_MAX + DGRAFT_KEPT_NAME_BYTES];
    (void)snprintf(path, sizeof path, "%s/" DGRAFT_SEGMENT_FORMAT, folder, sequence);
    const int file = fs->ops->open(fs, path, DGRAFT_FS_READ);
    return file >= 0 && fs->ops->close(fs, file) == 0;
}

/* Returns the entries of a segment, where 0 means unknown. */
static struct dgraft_inspect_stretch read_entries(struct dgraft_fs *fs, const char *folder, uint64_t sequence)
{
    char path[PATH_MAX + DGRAFT_KEPT_NAME_BYTES];
    struct dgraft_inspect_summary found;
    (void)snprintf(path, sizeof path, "%s/" DGRAFT_SEGMENT_FORMAT, folder, sequence);
    if (dgraft_inspect(fs, path, &(struct dgraft_inspect_visitor){.trust_batches = true}, &found, NULL) != DGRAFT_OK) {
        return (struct dgraft_inspect_stretch){0, 0};
    }
    return (struct dgraft_inspect_stretch){found.first.index, found.last.index};
}

/* A `?` stands for ten segments, so that the command stays short. A shell cannot expand it inside an archive. */
static void print_command(FILE *stream, const char *folder, uint64_t oldest, uint64_t newest)
{
    char quoted[CLI_QUOTE_BYTES];
    const bool has_patterns = access(folder, R_OK) == 0;
    (void)cli_quote_path(folder, quoted, sizeof quoted);
    (void)fputs("  raftctl log", stream);

    for (uint64_t count; oldest <= newest; oldest += count) {
        char name[DGRAFT_SEGMENT_NAME_BYTES];
        dgraft_segment_name(oldest, name);
        char *digit = name + strlen(name);
        for (count = 1; has_patterns && oldest % (10 * count) == 0 && oldest + 10 * count - 1 <= newest; count *= 10) {
            *--digit = '?';
        }
        (void)fprintf(stream, " %s/%s", quoted, name);
    }
    (void)fputs("\n", stream);
}

/* Names the segments between `before` and `after`, and their entries. A repair may have restored all of these. */
static void report_missing(const struct log_summary *summary, uint64_t before, uint64_t after,
                           struct dgraft_inspect_stretch entries)
{
    char gap[64] = "a gap";
    char others[64] = " is";
    const char *piped = input_name("-");
    if (entries.first > 1 && entries.first <= entries.last) {
        (void)snprintf(gap, sizeof gap, "a gap from entry %" PRIu64 " to %" PRIu64, entries.first, entries.last);
    }
    if (before + 2 < after) {
        (void)snprintf(others, sizeof others, " to " DGRAFT_SEGMENT_FORMAT " are", after - 1);
    }
    log_print_message(summary->options, summary->path,
                      "the history has %s: " DGRAFT_KEPT_FOLDER "/" DGRAFT_SEGMENT_FORMAT
                      "%s missing; to read the segments before it, %srun:",
                      gap, before + 1, others,
                      strncmp(summary->path, piped, strlen(piped)) == 0 ? "save the input as a file, and with its name "
                                                                        : "");
}

bool log_kept_report(const struct log_summary *summary, dgraft_index first)
{
    struct dgraft_fs *fs = summary->options->below;
    char folder[PATH_MAX];
    (void)snprintf(folder, sizeof folder, "%s/" DGRAFT_KEPT_FOLDER, summary->path);
    uint64_t after = summary->first_segment;
    uint64_t newest = fs != NULL ? find_before(fs, folder, after) : 0;
    if (newest == 0) {
        return false;
    }
    if (newest + 1 == after) { /* --follow --last reads only the log itself */
        log_print_message(summary->options, summary->path,
                          "entries before %" PRIu64 " are in kept segments, which `raftctl log` reads without --follow",
                          first);
        return true;
    }

    for (; newest != 0; newest = find_before(fs, folder, after)) {
        const dgraft_index last = read_entries(fs, folder, newest).last;
        report_missing(summary, newest, after, (struct dgraft_inspect_stretch){last + 1, first > 0 ? first - 1 : 0});
        for (after = newest; after > 1 && is_kept(fs, folder, after - 1);) {
            after--;
        }
        print_command(summary->options->messages, folder, after, newest);
        first = read_entries(fs, folder, after).first;
    }
    return true;
}

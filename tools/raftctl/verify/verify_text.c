/* Prints a table for people: a row for each directory, then the findings, then a verdict. */
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_wrap.h"
#include "verify_view.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { FINDINGS_MAX = 200 };

struct view {
    FILE *stream;
    bool quiet;
    uint64_t findings;
};

static void on_finding(void *context, const struct verify_finding *finding)
{
    struct view *view = context;
    char escaped[4 * VERIFY_TEXT_BYTES];
    if (view->quiet || view->findings++ >= FINDINGS_MAX) {
        return;
    }
    (void)fputs(finding->severity == DGRAFT_SEVERITY_DAMAGE ? "DAMAGE  " : "note    ", view->stream);
    cli_wrap(view->stream, cli_escape_text(finding->text, escaped, sizeof(escaped)), 8, 8);
    (void)fputs("        do: ", view->stream);
    cli_wrap(view->stream, finding->remedy, 12, 12);
}

static const char *state_of(const struct verify_replica *replica)
{
    if (!replica->summary.has_identity) {
        return "nameless";
    }
    if (replica->verdict.count != 0) {
        return "damaged";
    }
    if (replica->backup) {
        return replica->archive ? "archive" : "backup";
    }
    return replica->summary.running ? "running" : "healthy";
}

/* A folder of an archive has no node, so its place among the arguments stands for it. Returns `text`. */
static const char *label_of(const struct verify_report *report, unsigned number, char *text, size_t text_bytes)
{
    const struct verify_replica *replica = &report->replicas[number];
    if (replica->archive) {
        (void)snprintf(text, text_bytes, "#%u", number + 1);
    } else {
        (void)snprintf(text, text_bytes, "%u", replica->summary.identity.node);
    }
    return text;
}

static void print_table(const struct verify_report *report, FILE *stream)
{
    char escaped[1024];
    char name[128] = "";
    for (unsigned i = 0; i < report->count && name[0] == '\0'; i++) {
        const struct dgraft_identity *identity = &report->replicas[i].summary.identity;
        (void)snprintf(name, sizeof(name), "%.63s", identity->cluster_name);
    }

    (void)fprintf(stream, "replicas of cluster %s\n", cli_escape_text(name, escaped, sizeof(escaped)));
    (void)fprintf(stream, "  node          first           last        term         commit       snapshot  state\n");
    for (unsigned i = 0; i < report->count; i++) {
        const struct dgraft_inspect_summary *summary = &report->replicas[i].summary;
        (void)fprintf(stream, "  %4s %14" PRIu64 " %14" PRIu64 " %11" PRIu64 " %14" PRIu64 " %14" PRIu64 "  %s\n",
                      label_of(report, i, name, sizeof(name)), summary->first.index, summary->last.index,
                      summary->last.term, summary->commit, summary->snapshot.index, state_of(&report->replicas[i]));
    }

    for (unsigned i = 0; i < report->count; i++) {
        (void)fprintf(stream, "  %4s = %s\n", label_of(report, i, name, sizeof(name)),
                      cli_escape_text(report->replicas[i].path, escaped, sizeof(escaped)));
    }
    (void)fputs("\n", stream);
}

enum verify_result verify_show_text(FILE *stream, struct dgraft_fs *fs, const char *const *paths, unsigned count,
                                    const struct verify_options *options)
{
    struct view view = {.stream = stream, .quiet = options->quiet};
    struct verify_report report = {.lost_ends = options->lost_ends, .finding = on_finding, .context = &view};
    struct dgraft_why why = {.text = ""};
    char line[2 * DGRAFT_WHY_BYTES + 256];
    enum verify_result result = verify_open(&report, fs, paths, count, &why);
    if (result == VERIFY_FINE) {
        if (!options->quiet) {
            print_table(&report, stream);
        }
        verify_judge(&report);
        result = verify_logs(&report, &why);
    }
    if (view.findings > FINDINGS_MAX) {
        (void)fprintf(stream, "... %" PRIu64 " more (--json shows all)\n", view.findings - FINDINGS_MAX);
    }
    if (view.findings > 0) {
        (void)fputs("\n", stream);
    }

    cli_escape_print(stream, verify_verdict(&report, result, &why, line, sizeof(line)));
    verify_close(&report);
    return result;
}

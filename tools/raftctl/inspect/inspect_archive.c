/* Checks each folder of an archive, and joins the folders into periods (inspect_archive.h). */
#include "inspect_archive.h"

#include "storage/names/file_names.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/raftctl/common/archive_folders.h"
#include "tools/raftctl/common/finding_report.h"
#include "tools/raftctl/common/json_output.h"
#include "tools/raftctl/common/point_options.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

/* Points that can be restored, without a gap. */
struct period {
    struct dgraft_log_point first; /* index 0: there is no such period */
    struct dgraft_log_point last;
    uint64_t fingerprint;
    const char *cluster; /* its name */
    size_t history;
};

struct report {
    FILE *stream;
    struct dgraft_fs *fs;
    const char *path;
    const struct inspect_options *options;
    enum inspect_form form;
    struct period period; /* that the next folder may extend */
    uint64_t through_ns;  /* of that period */
    unsigned periods;
    unsigned gaps;
    unsigned damaged; /* folders */
    json_t *spans;    /* the periods and gaps, which are shown after the folders */
};

/* The result for one folder. */
struct checked {
    struct period period;
    char damage[2 * DGRAFT_WHY_BYTES]; /* empty: none */
};

static void describe_damage(const struct stored_folder *folder, const struct dgraft_verdict *verdict,
                            struct checked *checked)
{
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    const struct archive_folder *files = &folder->files;
    if (files->backup.index == 0) {
        (void)snprintf(checked->damage, sizeof checked->damage, "its backup is cut short or damaged");
    } else if (archive_folder_has_hole(files) || !archive_folder_is_complete(files)) {
        dgraft_segment_name(dgraft_max(files->last.sequence + 1, ARCHIVE_FIRST_PIECE), name);
        (void)snprintf(checked->damage, sizeof checked->damage, "`%s` is missing or damaged", name);
    } else if (!files->has_state) {
        (void)snprintf(checked->damage, sizeof checked->damage, "`" DGRAFT_STATE_FILE "` is missing");
    } else if (verdict->is_newer) {
        (void)snprintf(checked->damage, sizeof checked->damage, "a newer version of dgraft has written it");
    } else if (verdict->count > 0) {
        (void)snprintf(checked->damage, sizeof checked->damage, "%s", verdict->findings[0].text);
    }
}

/* A folder without a backup gives no state, so nothing in it is missed. It may be new, or half deleted. */
static void check_folder(struct report *report, const struct stored_folder *folder, struct checked *checked)
{
    static struct dgraft_verdict verdict;
    struct archive_view view;
    struct dgraft_why why;
    struct dgraft_fs *fs = dgraft_archive_view(&view, report->fs, folder->files.last.sequence);
    if (!folder->files.has_snapshot_file) {
        return;
    }

    verdict = (struct dgraft_verdict){.count = 0};
    if (archive_folder_is_complete(&folder->files) && finding_judge(fs, folder->path, &verdict, &why) != DGRAFT_OK) {
        (void)snprintf(checked->damage, sizeof checked->damage, "%s", why.text);
        return;
    }

    describe_damage(folder, &verdict, checked);
    if (verdict.summary.snapshot.index == 0 || dgraft_verdict_has(&verdict, DGRAFT_FINDING_SUSPECT)) {
        return;
    }

    /* Only a load shows how far a damaged folder can be restored. Its refusal names that point. */
    struct dgraft_stored_state state = {.applied = folder->last.position, .log_time_ns = folder->last.log_time_ns};
    if (verdict.count > 0) {
        (void)!dgraft_stored_state_load_to(fs, &(struct dgraft_stored_source){.path = folder->path}, NULL, &state,
                                           &why);
    }
    if (state.applied.index != 0) {
        checked->period.first = folder->first;
        checked->period.last = (struct dgraft_log_point){state.applied, state.log_time_ns};
    }
}

static json_t *span_json(const struct report *report, const char *type, const struct period *span)
{
    json_t *object = output_object(type, report->path);
    json_object_set_new(object, "fingerprint", output_id(span->fingerprint));
    json_object_set_new(object, "cluster", output_text(span->cluster));
    output_set_number(object, "first", span->first.position.index);
    output_set_number(object, "last", span->last.position.index);
    output_set_number(object, "first_time_ms", span->first.log_time_ns / NS_PER_MS);
    output_set_number(object, "last_time_ms", span->last.log_time_ns / NS_PER_MS);
    return object;
}

static void print_folder(const struct report *report, const struct stored_folder *folder, const struct checked *checked)
{
    const struct archive_folder *files = &folder->files;
    const uint64_t pieces = dgraft_sub_or_zero(files->runs.newest + 1, ARCHIVE_FIRST_PIECE);
    const char *slash = strrchr(folder->path, '/');
    if (report->form == INSPECT_AS_JSON) {
        json_t *object = output_object("folder", folder->path);
        json_object_set_new(object, "cluster", output_text(files->last.identity.cluster_name));
        output_set_number(object, "backup", files->backup.index);
        output_set_number(object, "last", folder->last.position.index);
        output_set_number(object, "pieces", pieces);
        json_object_set_new(object, "damage", checked->damage[0] != '\0' ? output_text(checked->damage) : json_null());
        output_print(report->stream, object, JSON_COMPACT);
        return;
    }

    char escaped[4 * DGRAFT_WHY_BYTES];
    (void)fprintf(
        report->stream, "  %s: ",
        cli_escape_text(slash != NULL && slash[1] != '\0' ? slash + 1 : folder->path, escaped, sizeof escaped));
    if (checked->damage[0] != '\0') {
        (void)fprintf(report->stream, "DAMAGED: %s\n", cli_escape_text(checked->damage, escaped, sizeof escaped));
    } else if (files->backup.index == 0) {
        (void)fprintf(report->stream, "no backup, so it cannot be restored\n");
    } else {
        (void)fprintf(report->stream,
                      "cluster \"%s\", backup of entry %" PRIu64 ", log up to entry %" PRIu64 " in %" PRIu64
                      " piece%s\n",
                      cli_escape_text(files->last.identity.cluster_name, escaped, sizeof escaped), files->backup.index,
                      folder->last.position.index, pieces, pieces == 1 ? "" : "s");
    }
}

/* A gap's ends are the points beside it, which can be restored. */
static void add_span(struct report *report, const char *type, const struct period *span, const char *words)
{
    char texts[2][POINT_TEXT_BYTES];
    json_t *object = span_json(report, type, span);
    json_object_set_new(object, "text",
                        json_sprintf("%s %s %s %s", words,
                                     point_text(span->first.position.index, span->first.log_time_ns, texts[0]),
                                     strcmp(type, "gap") == 0 ? "and" : "to",
                                     point_text(span->last.position.index, span->last.log_time_ns, texts[1])));
    (void)json_array_append_new(report->spans, object);
}

static void end_period(struct report *report)
{
    if (report->period.first.position.index != 0) {
        add_span(report, "period", &report->period, "can be restored from");
        report->periods++;
    }
}

static void add_period(struct report *report, const struct period *next, uint64_t through_ns)
{
    struct period *period = &report->period;
    const bool has_period = period->first.position.index != 0;
    const bool is_same = period->history == next->history;
    if (has_period && is_same && next->first.position.index <= period->last.position.index + 1) {
        period->last = next->last.position.index > period->last.position.index ? next->last : period->last;
        report->through_ns = dgraft_max(report->through_ns, through_ns);
        return;
    }

    end_period(report);
    if (has_period) {
        const struct period gap = {period->last, next->first, next->fingerprint, next->cluster, next->history};
        add_span(report, "gap", &gap, is_same ? "GAP between" : "another history begins between");
        report->gaps++;
    }
    *period = *next;
    report->through_ns = through_ns;
}

static void print_spans(const struct report *report)
{
    for (size_t i = 0; i < json_array_size(report->spans); i++) {
        json_t *span = json_array_get(report->spans, i);
        if (report->form == INSPECT_AS_JSON) {
            output_print(report->stream, json_incref(span), JSON_COMPACT);
        } else {
            (void)fprintf(report->stream, "%s  %s\n", i == 0 ? "\n" : "",
                          json_string_value(json_object_get(span, "text")));
        }
    }
}

void inspect_archive_say(struct inspect_archive_verdict *verdict, const char *word, const char *format, ...)
{
    va_list arguments;
    const size_t used = (size_t)snprintf(verdict->text, sizeof verdict->text, "%s: ", word);
    va_start(arguments, format);
    (void)vsnprintf(verdict->text + used, sizeof verdict->text - used, format, arguments);
    va_end(arguments);
    verdict->word = word;
}

static void judge_all(const struct report *report, const struct stored_folders *folders,
                      struct inspect_archive_verdict *verdict)
{
    if (report->damaged > 0) {
        inspect_archive_say(verdict, "damaged", "%u folder%s lost files or bytes; " ARCHIVE_DAMAGE_REMEDY,
                            report->damaged, report->damaged == 1 ? " has" : "s have");
        return;
    }
    if (report->periods == 0) {
        inspect_archive_say(verdict, "incomplete",
                            "no folder has a backup, so nothing can be restored; wait for the archiver's backup, or "
                            "copy the archive again");
        return;
    }

    char point[POINT_TEXT_BYTES];
    char age[INSPECT_AGE_TEXT_BYTES];
    const struct stored_folder *end = inspect_archive_choose(folders, report->path, verdict);
    if (end != NULL) {
        inspect_archive_say(verdict, "healthy", "can be restored up to %s, with %u gap%s; %s",
                            point_text(end->last.position.index, end->last.log_time_ns, point), report->gaps,
                            report->gaps == 1 ? "" : "s", inspect_archive_age_text(end, age));
    }
}

static void judge_age(struct report *report, const struct stored_folders *folders,
                      struct inspect_archive_verdict *verdict)
{
    const struct stored_folder *end = inspect_archive_choose(folders, report->path, verdict);
    if (end != NULL) {
        report->period.last = end->last;
        report->through_ns = end->files.last.through_ns;
        inspect_archive_judge_age(report->fs, end, report->options->age_max_ns, verdict);
        report->damaged = strcmp(verdict->word, "damaged") == 0;
    }
}

static void print_verdict(const struct report *report, const struct inspect_archive_verdict *verdict)
{
    const char *text = verdict->text;
    char escaped[1024];
    if (report->form == INSPECT_AS_TEXT) {
        (void)fprintf(report->stream, "%s%s: ", report->options->quiet ? "" : "\n",
                      cli_escape_text(report->path, escaped, sizeof escaped));
        cli_escape_print(report->stream, text);
        return;
    }

    json_t *object = output_object("summary", report->path);
    json_object_set_new(object, "verdict", json_string(verdict->word));
    json_object_set_new(object, "text", output_text(text));
    json_object_set_new(object, "archive", json_true());
    output_set_number(object, "last", report->period.last.position.index);
    output_set_number(object, "current_time_ms", report->through_ns / NS_PER_MS);
    if (report->options->age_max_ns == 0) { /* otherwise they were not counted */
        output_set_number(object, "gaps", report->gaps);
    }
    output_set_number(object, "damages", report->damaged);
    output_print(report->stream, object, JSON_COMPACT);
}

static void check_folders(struct report *report, const struct stored_folders *folders)
{
    const struct inspect_options *options = report->options;
    for (size_t i = 0; i < folders->count; i++) {
        const struct stored_folder *folder = &folders->items[i];
        struct checked checked = {.period = {.fingerprint = folders->names[i].fingerprint,
                                             .cluster = folder->files.last.identity.cluster_name,
                                             .history = folder->history}};
        check_folder(report, folder, &checked);

        /* The archiver may have deleted it meanwhile, and begins with the backup. */
        struct stored_folder again;
        if (checked.damage[0] != '\0' &&
            dgraft_stored_read_folder(report->fs, folder->path, NULL, &again, NULL) == DGRAFT_OK &&
            !again.files.has_snapshot_file) {
            if (report->period.history == folder->history) {
                report->period = (struct period){.history = 0}; /* the folders before it have gone first */
            }
            continue;
        }

        report->damaged += checked.damage[0] != '\0';
        if (checked.period.first.position.index != 0) {
            const bool is_whole = checked.period.last.position.index == folder->last.position.index;
            add_period(report, &checked.period,
                       is_whole ? folder->files.last.through_ns : checked.period.last.log_time_ns);
        }
        if (options->rows == INSPECT_ROWS_ALL && !options->quiet) {
            struct archive_view view;
            (void)(report->form == INSPECT_AS_JSON ? inspect_show_json : inspect_show_text)(
                report->stream, dgraft_archive_view(&view, report->fs, folder->files.runs.newest), folder->path,
                options);
        }
        if (!options->quiet) {
            print_folder(report, folder, &checked);
        }
    }
    end_period(report);
}

static void show_folders(struct report *report, const struct stored_folders *folders)
{
    char escaped[2 * DGRAFT_WHY_BYTES];
    if (report->form == INSPECT_AS_TEXT && !report->options->quiet) {
        (void)fprintf(report->stream, "%s\n  an archive with %zu folder%s\n",
                      cli_escape_text(report->path, escaped, sizeof escaped), folders->count,
                      folders->count == 1 ? "" : "s");
    }

    report->spans = json_array();
    check_folders(report, folders);
    if (!report->options->quiet) {
        print_spans(report);
    }
    json_decref(report->spans);
}

bool inspect_show_archive(FILE *stream, struct dgraft_fs *fs, const char *path, const struct inspect_options *options,
                          enum inspect_form form)
{
    struct report report = {.stream = stream, .fs = fs, .path = path, .options = options, .form = form};
    struct stored_folders folders;
    struct inspect_archive_verdict verdict;
    struct dgraft_why why;
    finding_use_words(&cli_raftd_words);
    if (archive_folders_read(fs, path, &folders, &why) != DGRAFT_OK) {
        inspect_archive_say(&verdict, "unreadable", "%s", why.text);
    } else if (options->age_max_ns != 0) {
        judge_age(&report, &folders, &verdict);
    } else {
        show_folders(&report, &folders);
        judge_all(&report, &folders, &verdict);
    }

    print_verdict(&report, &verdict);
    dgraft_stored_free_folders(&folders);
    return strcmp(verdict.word, "healthy") == 0 || strcmp(verdict.word, "current") == 0;
}

/* Prints one JSON object per line: one for each directory, the findings in order, and a summary. */
#include "tools/raftctl/common/json_output.h"
#include "verify_view.h"

struct json_view {
    FILE *stream;
    bool quiet;
    const struct verify_report *report;
};

static const char *kind_name(const struct verify_finding *finding)
{
    switch (finding->kind) {
    case VERIFY_DAMAGE:
        return dgraft_finding_name(finding->own_kind);
    case VERIFY_SURVIVOR:
        return "survivor";
    case VERIFY_NAMELESS:
        return "nameless";
    case VERIFY_DISK_ID:
        return "store";
    case VERIFY_NON_MEMBER:
        return "stranger";
    case VERIFY_MEMBERS:
        return "members";
    case VERIFY_REPAIR:
        return "repair";
    case VERIFY_DIFFER:
        return "differ";
    case VERIFY_PARTED:
        return "parted";
    case VERIFY_COMMITTED:
        return "committed";
    case VERIFY_UNCOVERED:
        return "uncovered";
    case VERIFY_UNSHOWN:
        return "unshown";
    case VERIFY_FORK:
        return "fork";
    case VERIFY_BACKUP_MATCHES:
        return "backup_matches";
    case VERIFY_BACKUP_DIFFERS:
        return "backup_differs";
    case VERIFY_BACKUP_UNCOMPARED:
        return "backup_uncompared";
    }
    return "?";
}

static void set_paths(json_t *object, const char *name, const struct verify_report *report, verify_set set_of)
{
    json_t *list = json_array();
    for (unsigned i = 0; i < report->count; i++) {
        if ((set_of >> i & 1) != 0) {
            json_array_append_new(list, output_text(report->replicas[i].path));
        }
    }
    json_object_set_new(object, name, list);
}

static void on_finding(void *context, const struct verify_finding *finding)
{
    struct json_view *view = context;
    if (view->quiet) {
        return;
    }

    json_t *object = output_object("finding", NULL);
    json_object_set_new(object, "kind", json_string(kind_name(finding)));
    json_object_set_new(object, "severity",
                        json_string(finding->severity == DGRAFT_SEVERITY_DAMAGE ? "damage" : "note"));
    set_paths(object, "of", view->report, finding->of);
    set_paths(object, "holders", view->report, finding->holders);
    if (finding->first != 0) {
        output_set_number(object, "first", finding->first);
        if (finding->last != UINT64_MAX) {
            output_set_number(object, "last", finding->last);
        }
    }

    json_object_set_new(object, "text", output_text(finding->text));
    json_object_set_new(object, "remedy", output_text(finding->remedy));
    output_print(view->stream, object, JSON_COMPACT);
}

static void print_replica(FILE *stream, const struct verify_replica *replica)
{
    const struct dgraft_inspect_summary *summary = &replica->summary;
    json_t *object = output_object("replica", replica->path);
    if (summary->has_identity) {
        json_object_set_new(object, "cluster", output_text(summary->identity.cluster_name));
        json_object_set_new(object, "cluster_id", output_id(summary->identity.cluster));
        json_object_set_new(object, "store", output_id(summary->identity.store));
        output_set_number(object, "node", replica->archive ? 0 : summary->identity.node);
        output_set_number(object, "group", summary->identity.group);
    }

    json_object_set_new(object, "running", json_boolean(summary->running));
    output_set_number(object, "term", summary->term);
    output_set_number(object, "first", summary->first.index);
    output_set_number(object, "last", summary->last.index);
    output_set_number(object, "last_term", summary->last.term);
    output_set_number(object, "commit", summary->commit);
    output_set_number(object, "snapshot", summary->snapshot.index);
    output_set_number(object, "damages", summary->damages);
    output_print(stream, object, JSON_COMPACT);
}

enum verify_result verify_show_json(FILE *stream, struct dgraft_fs *fs, const char *const *paths, unsigned count,
                                    const struct verify_options *options)
{
    struct verify_report report = {.lost_ends = options->lost_ends, .finding = on_finding};
    struct json_view view = {.stream = stream, .quiet = options->quiet, .report = &report};
    struct dgraft_why why = {.text = ""};
    char line[2 * DGRAFT_WHY_BYTES + 256];

    report.context = &view;
    enum verify_result result = verify_open(&report, fs, paths, count, &why);
    if (result == VERIFY_FINE) {
        for (unsigned i = 0; i < report.count && !options->quiet; i++) {
            print_replica(stream, &report.replicas[i]);
        }
        verify_judge(&report);
        result = verify_logs(&report, &why);
    }

    json_t *object = output_object("summary", NULL);
    json_object_set_new(object, "verdict", json_string(verify_verdict_word(result)));
    json_object_set_new(object, "text", output_text(verify_verdict(&report, result, &why, line, sizeof(line))));
    if (result != VERIFY_IMPOSSIBLE) {
        output_set_number(object, "directories", report.count);
        output_set_number(object, "commit", report.commit);
        output_set_number(object, "compared", report.compared);
        output_set_number(object, "notes", report.notes);
        output_set_number(object, "damages", report.damages);
        json_object_set_new(object, "survivor",
                            report.survivor != NULL ? output_text(report.survivor->path) : json_null());
    }

    output_print(stream, object, JSON_COMPACT);
    verify_close(&report);
    return result;
}

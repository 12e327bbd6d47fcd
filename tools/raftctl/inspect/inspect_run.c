/* The first of inspect's two passes (inspect_view.h). One reading gives the verdict, the history from which records get
 * their status, the owner of the files, and whatever the caller collects. */
#include "inspect_other.h"
#include "inspect_view.h"
#include "node/restore/verdict_visit.h"
#include "tools/common/cli/cli_stub.h"
#include "tools/common/kv/kv_owner.h"
#include "tools/raftctl/common/finding_report.h"

#include <dgraft/program.h>
#include <string.h>

struct first_pass {
    struct verdict_visitor next;
    struct inspect_history *history;
    struct kv_seen seen;
};

static void begin_pass(void *context)
{
    struct first_pass *pass = context;
    inspect_history_free(pass->history);
    pass->seen = (struct kv_seen){.sequence = 0};
    if (pass->next.begin != NULL) {
        pass->next.begin(pass->next.files.context);
    }
}

static void on_state_slot(void *context, const char *path, const struct dgraft_state_slot *slot)
{
    struct first_pass *pass = context;
    if (pass->next.files.state_slot != NULL) {
        pass->next.files.state_slot(pass->next.files.context, path, slot);
    }
}

static void on_snapshot(void *context, const char *path, const struct dgraft_snapshot_header *header)
{
    struct first_pass *pass = context;
    inspect_history_snapshot(pass->history, header);
    if (pass->next.files.snapshot != NULL) {
        pass->next.files.snapshot(pass->next.files.context, path, header);
    }
}

static void on_segment(void *context, const char *path, const struct dgraft_segment_header *header)
{
    struct first_pass *pass = context;
    inspect_history_segment(pass->history, header);
    if (pass->next.files.segment != NULL) {
        pass->next.files.segment(pass->next.files.context, path, header);
    }
}

static void on_batch(void *context, const char *path, const struct dgraft_batch *batch)
{
    struct first_pass *pass = context;
    inspect_history_batch(pass->history, batch);
    if (pass->next.files.batch != NULL) {
        pass->next.files.batch(pass->next.files.context, path, batch);
    }
}

static void on_record(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                      enum dgraft_refusal refusal)
{
    struct first_pass *pass = context;
    inspect_history_record(pass->history, record);
    if (refusal == DGRAFT_ACCEPT) {
        kv_seen_add(&pass->seen, pass->history->reading.sequence, record);
    }
    if (pass->next.files.record != NULL) {
        pass->next.files.record(pass->next.files.context, path, offset, record, refusal);
    }
}

static void on_finding(void *context, const char *path, uint64_t offset, enum dgraft_severity severity,
                       const char *text, const char *remedy)
{
    struct first_pass *pass = context;
    if (pass->next.files.finding != NULL) {
        pass->next.files.finding(pass->next.files.context, path, offset, severity, text, remedy);
    }
}

static void judge_path(struct dgraft_fs *fs, const char *path, struct first_pass *pass, struct inspect_result *result)
{
    const struct verdict_visitor visitor = {.files = {.context = pass,
                                                      .state_slot = on_state_slot,
                                                      .segment = on_segment,
                                                      .snapshot = on_snapshot,
                                                      .batch = on_batch,
                                                      .record = on_record,
                                                      .finding = on_finding},
                                            .begin = begin_pass};
    result->status = finding_judge_visit(fs, path, &visitor, &result->verdict, &result->why);
}

/* Judges a path whose owner only its contents show, and returns whether that is another program than raftd. Remedies
 * are written for raftd at first, so a path that needs those of another program is judged again. */
static bool judge_with_owner(struct dgraft_fs *fs, const char *path, struct first_pass *pass,
                             struct inspect_result *result)
{
    finding_use_words(&cli_raftd_words);
    judge_path(fs, path, pass, result);

    const bool is_healthy = inspect_healthy(result);
    const bool is_foreign = is_healthy
                                ? kv_foreign_as_seen(fs, path, &pass->seen, result->verdict.summary.snapshot.index)
                                : kv_foreign(fs, path, NULL);
    if (is_foreign) {
        finding_note_foreign(path);
    }
    if (is_foreign && !is_healthy) {
        judge_path(fs, path, pass, result);
    }
    return is_foreign;
}

/* A node may have started or stopped since its lock was checked: then the mark has changed meanwhile. */
static struct apply_interruption find_interruption(struct dgraft_fs *fs, const char *path,
                                                   const struct inspect_result *result,
                                                   const struct apply_marker *before)
{
    const struct dgraft_inspect_summary *summary = &result->verdict.summary;
    struct apply_marker mark;
    if (!inspect_readable(result) || !summary->has_identity) {
        return (struct apply_interruption){.times = 0};
    }
    dgraft_apply_marker_read(fs, path, &mark);
    const struct apply_marker_scope scope = {.store = summary->identity.store,
                                             .applied = summary->snapshot.index,
                                             .last = summary->last.index,
                                             .running = summary->running || mark.first != before->first};
    return dgraft_apply_marker_decode(&mark, &scope);
}

void inspect_run(struct dgraft_fs *fs, const char *path, const struct verdict_visitor *visitor,
                 struct inspect_options *options, struct inspect_result *result)
{
    struct first_pass pass = {.history = &result->history};
    struct apply_marker before;
    struct dgraft_program program;
    if (visitor != NULL) {
        pass.next = *visitor;
    }

    dgraft_apply_marker_read(fs, path, &before);
    if (options->finds_owner) {
        options->foreign = judge_with_owner(fs, path, &pass, result);
    } else {
        judge_path(fs, path, &pass, result);
    }

    result->interruption = find_interruption(fs, path, result, &before);
    result->other = result->status == DGRAFT_STATUS_DAMAGED ? inspect_other(fs, path) : NULL;
    result->has_database =
        dgraft_program_read(fs, path, &program, NULL) == DGRAFT_OK && strcmp(program.name, CLI_STUB_PROGRAM) == 0;
}

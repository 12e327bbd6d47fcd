/* Judges a directory (verdict.h). Recovery decides what a start makes of the log, and only_voter.h how much of that the
 * node may repair: a start asks the same two. */
#include <dgraft/verdict.h>

#include "node/directory/marker_files.h"
#include "node/directory/moved_members.h"
#include "node/directory/only_voter.h"
#include "storage/archive/archive_files.h"
#include "storage/history/history_tap.h"
#include "stored_parts.h"
#include "verdict_visit.h"
#include "wire/advice/remedy_table.h"

#include <dgraft/stored_state.h>
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { STRETCHES_TOLD = 3 };

struct verdict_builder {
    struct dgraft_fs *fs;
    const char *path;
    const struct dgraft_state_machine *machine; /* may be NULL */
    struct dgraft_verdict *verdict;
    const struct verdict_visitor *visitor;
    struct history_tap *tap;
    struct start_snapshot snapshot; /* the last one that was visited */
    char first_damage[96];          /* the name of its file */
    bool may_be_intact; /* that file only ends before batches that are missing, which a later one may have held */
    uint64_t bad_batch; /* the offset of the last batch, if that was bad */
};

__attribute__((format(printf, 2, 3))) static void append(char text[DGRAFT_WHY_BYTES], const char *format, ...)
{
    const size_t used = strlen(text);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text + used, DGRAFT_WHY_BYTES - used, format, arguments);
    va_end(arguments);
}

static struct dgraft_finding *add_finding(struct dgraft_verdict *verdict, enum dgraft_finding_kind kind,
                                          const char *text, const char *remedy)
{
    struct dgraft_finding *finding = &verdict->findings[verdict->count++];
    *finding = (struct dgraft_finding){.kind = kind};
    append(finding->text, "%s", text);
    append(finding->remedy, "%s", remedy);
    return finding;
}

static void note_place(void *context, const char *path, uint64_t offset, enum dgraft_severity severity,
                       const char *text, const char *remedy)
{
    struct verdict_builder *verdict_builder = context;
    const size_t length = strlen(verdict_builder->path);
    const struct dgraft_inspect_visitor *next = &verdict_builder->visitor->files;
    if (next->finding != NULL) {
        next->finding(next->context, path, offset, severity, text, remedy);
    }

    verdict_builder->verdict->is_newer = verdict_builder->verdict->is_newer || severity == DGRAFT_SEVERITY_NEWER;
    if (severity != DGRAFT_SEVERITY_DAMAGE || strlen(path) <= length + 1) {
        return;
    }
    const char *name = strrchr(path, '/') + 1;
    const bool is_at_end = dgraft_name_is_segment(name) && offset != 0 && offset != verdict_builder->bad_batch;
    if (verdict_builder->first_damage[0] == '\0' || (verdict_builder->may_be_intact && !is_at_end)) {
        (void)snprintf(verdict_builder->first_damage, sizeof verdict_builder->first_damage, "%s", name);
        verdict_builder->may_be_intact = is_at_end;
    }
}

static void note_batch(void *context, const char *path, const struct dgraft_batch *batch)
{
    struct verdict_builder *verdict_builder = context;
    const struct dgraft_inspect_visitor *next = &verdict_builder->visitor->files;
    if (next->batch != NULL) {
        next->batch(next->context, path, batch);
    }
    dgraft_history_tap_batch(verdict_builder->tap, batch);
    verdict_builder->bad_batch = batch->refusal != DGRAFT_ACCEPT ? batch->offset : 0;
}

/* With this in the visitor, each payload's own checksum is checked, as at a start. */
static void note_record(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                        enum dgraft_refusal refusal)
{
    struct verdict_builder *verdict_builder = context;
    const struct dgraft_inspect_visitor *next = &verdict_builder->visitor->files;
    if (next->record != NULL) {
        next->record(next->context, path, offset, record, refusal);
    }
    dgraft_history_tap_record(verdict_builder->tap, record);
}

static void note_segment(void *context, const char *path, const struct dgraft_segment_header *header)
{
    struct verdict_builder *verdict_builder = context;
    const struct dgraft_inspect_visitor *next = &verdict_builder->visitor->files;
    if (next->segment != NULL) {
        next->segment(next->context, path, header);
    }
    dgraft_history_tap_segment(verdict_builder->tap, header);
}

static void note_snapshot(void *context, const char *path, const struct dgraft_snapshot_header *header)
{
    struct verdict_builder *verdict_builder = context;
    const struct dgraft_inspect_visitor *next = &verdict_builder->visitor->files;
    if (next->snapshot != NULL) {
        next->snapshot(next->context, path, header);
    }
    verdict_builder->snapshot.snapshot = header->snapshot;
    (void)snprintf(verdict_builder->snapshot.path, sizeof verdict_builder->snapshot.path, "%s", path);
}

static void note_slot(void *context, const char *path, const struct dgraft_state_slot *slot)
{
    struct verdict_builder *verdict_builder = context;
    const struct dgraft_inspect_visitor *next = &verdict_builder->visitor->files;
    if (next->state_slot != NULL) {
        next->state_slot(next->context, path, slot);
    }
}

static void begin_visit(const struct verdict_visitor *visitor)
{
    if (visitor->begin != NULL) {
        visitor->begin(visitor->files.context);
    }
}

/* A running node may replace its snapshot before the members in it are read. They are then unknown. */
static enum dgraft_status read_files(struct verdict_builder *verdict_builder, struct dgraft_why *why)
{
    struct dgraft_verdict *verdict = verdict_builder->verdict;
    const struct dgraft_inspect_visitor visitor = {.context = verdict_builder,
                                                   .state_slot = note_slot,
                                                   .segment = note_segment,
                                                   .snapshot = note_snapshot,
                                                   .batch = note_batch,
                                                   .record = note_record,
                                                   .finding = note_place};
    dgraft_index index;

    verdict->is_file = verdict_builder->fs->ops->list(verdict_builder->fs, verdict_builder->path, dgraft_stop_listing,
                                                      NULL) == -ENOTDIR;
    if (!verdict->is_file) {
        begin_visit(verdict_builder->visitor);
        const enum dgraft_status status = dgraft_directory_visit_members(
            verdict_builder->fs, verdict_builder->path, &visitor, &verdict->summary, &verdict->members, &index, why);
        if (status != DGRAFT_STATUS_IO || !verdict->summary.running) {
            return status;
        }
    }

    begin_visit(verdict_builder->visitor);
    return dgraft_inspect(verdict_builder->fs, verdict_builder->path, &visitor, &verdict->summary, why);
}

static enum dgraft_start_outcome foresee_start(const struct dgraft_verdict *verdict)
{
    const struct dgraft_inspect_summary *summary = &verdict->summary;
    const enum start_repair needed = summary->recovering          ? START_REPAIRS_ALL
                                     : summary->missing_count > 0 ? START_REPAIRS_ENTRIES
                                                                  : START_REPAIRS_NOTHING;
    if (summary->refused || summary->term == DGRAFT_ARCHIVE_TERM ||
        needed > dgraft_start_may_repair(summary, &verdict->members)) {
        return DGRAFT_START_IS_REFUSED;
    }
    return summary->running || dgraft_members_find(&verdict->members, summary->identity.node) != NULL
               ? DGRAFT_START_SUCCEEDS
               : DGRAFT_START_NEEDS_ADDRESS;
}

static void advise_rescue(char remedy[DGRAFT_WHY_BYTES])
{
    append(remedy, "keep the directory, and make a new cluster from a backup or from what is left: %s",
           dgraft_words()->rescue);
    if (dgraft_words()->has_from_state) {
        append(remedy, ". Keep a state on disk, too: `from_state` restores that");
    }
}

/* Writes what to do about damaged files, and about lost promises. */
static void advise_start(const struct dgraft_verdict *verdict, char remedy[DGRAFT_WHY_BYTES])
{
    const struct dgraft_inspect_summary *summary = &verdict->summary;
    const bool is_refused = verdict->start == DGRAFT_START_IS_REFUSED;
    const bool lacks_data = summary->missing_count > 0 || summary->recovering || summary->damages == 0;

    /* A stored state may have entries that the log has lost. SQLite always has one, which is not read here. */
    const bool is_outrun = summary->end_lost && dgraft_words()->is_database;
    if (summary->term == DGRAFT_ARCHIVE_TERM) {
        append(remedy, ARCHIVE_DAMAGE_REMEDY);
        return;
    }

    if (verdict->is_file) {
        append(remedy, "if this is a backup, copy it again or use another one; if it is a file of a node's directory, "
                       "inspect the directory");
    } else if (summary->running && (is_refused || summary->recovering)) {
        append(remedy, "%s", dgraft_remedy_for(TROUBLE_FILES_LOST, CLUSTER_UNKNOWN));
    } else if (summary->running) {
        append(remedy, "check the disk, and leave the node running: %s",
               lacks_data ? "the other members send what it lacks" : "nothing else is needed");
    } else if (is_refused && dgraft_votes_alone(summary, &verdict->members)) {
        append(remedy, "a start is refused, because no other voter has what is missing: ");
        advise_rescue(remedy);
    } else if (is_refused || is_outrun) {
        append(remedy, "%s",
               is_refused ? "a start is refused. " : "a start is refused if the database is ahead of this log. ");
        append(remedy,
               "Keep this directory as it is until the other members have a leader and a majority; "
               "then move it aside, and make a new one with %s%s",
               dgraft_words()->replace, dgraft_words()->has_from_state ? ", and an empty state" : "");
    } else {
        append(remedy, "check the disk, and start the node%s: %s",
               verdict->start == DGRAFT_START_NEEDS_ADDRESS ? dgraft_words()->at_address : "",
               lacks_data ? "the other members send what it lacks" : "it goes on by itself");
        if (summary->end_lost && dgraft_words()->has_from_state) {
            append(remedy, ". If it refuses because its stored state is ahead, move both aside, and set %s",
                   dgraft_words()->directory_lost);
        }
    }
    if (!verdict->is_file && verdict->members.count == 0) {
        append(remedy, ". If it is the only member and does not become healthy, ");
        advise_rescue(remedy);
    }
}

/* Adds "entry 5", "entries 5 to 9 and 12", or "entries 5 to 9, 12, 20 to 30 and more". */
static void append_missing(const struct dgraft_inspect_summary *summary, char text[DGRAFT_WHY_BYTES])
{
    const uint32_t count = summary->missing_count;
    append(text, "%s", count == 1 && summary->missing[0].first == summary->missing[0].last ? "entry " : "entries ");
    for (uint32_t i = 0; i < count && i < STRETCHES_TOLD; i++) {
        const struct dgraft_inspect_stretch *stretch = &summary->missing[i];
        append(text, "%s%" PRIu64, i == 0 ? "" : i + 1 == count ? " and " : ", ", stretch->first);
        if (stretch->first != stretch->last) {
            append(text, " to %" PRIu64, stretch->last);
        }
    }
    append(text, "%s", count > STRETCHES_TOLD ? " and more" : "");
}

static void judge_damage(const struct verdict_builder *verdict_builder)
{
    struct dgraft_verdict *verdict = verdict_builder->verdict;
    const struct dgraft_inspect_summary *summary = &verdict->summary;
    if (summary->damages == 0) {
        return;
    }

    struct dgraft_finding *finding = add_finding(verdict, DGRAFT_FINDING_DAMAGE, "", "");
    append(finding->text, "damage in %u place%s", summary->damages, summary->damages == 1 ? "" : "s");
    if (verdict_builder->may_be_intact) {
        append(finding->text, ": the end of `%s` is missing, or the segment after it", verdict_builder->first_damage);
    } else if (verdict_builder->first_damage[0] != '\0') {
        append(finding->text, ", %sin `%s`", summary->damages == 1 ? "" : "such as ", verdict_builder->first_damage);
    }
    if (summary->missing_count > 0) {
        append(finding->text, "; ");
        append_missing(summary, finding->text);
        append(finding->text, " cannot be read");
        if (summary->missing[0].first == 1) {
            const bool is_one = summary->missing_count == 1 && summary->missing[0].last == 1;
            append(finding->text, ", and no snapshot has %s", is_one ? "it" : "them");
        }
    } else if (!verdict->is_file && !summary->refused && !summary->recovering) {
        append(finding->text, "; all entries can still be read");
    }
    if (summary->end_lost) {
        append(finding->text, "; the log's end is lost: confirmed writes after entry %" PRIu64 " may be missing",
               summary->last.index);
    }
    advise_start(verdict, finding->remedy);
}

/* A start gives such a node a new disk id, which the members name once they have accepted it. */
static void judge_promises(struct dgraft_verdict *verdict)
{
    const struct dgraft_inspect_summary *summary = &verdict->summary;
    const struct dgraft_member *self = dgraft_members_find(&verdict->members, summary->identity.node);
    if (summary->recovering ||
        (summary->successor != 0 && (self != NULL ? self->store != summary->successor : !summary->running))) {
        advise_start(verdict, add_finding(verdict, DGRAFT_FINDING_FORGOTTEN,
                                          "this node has lost its term, vote or log tail, and may lack confirmed "
                                          "writes; its votes are ignored until a leader has added it again",
                                          "")
                                  ->remedy);
    }
}

/* Faulty memory can change a state after its digest was computed, and the file's checksum then covers the wrong bytes.
 * A machine that cannot load the snapshot gives UNSUPPORTED, too, but then `saved_version` stays 0. */
static bool loads_differently(const struct verdict_builder *verdict_builder)
{
    const struct dgraft_verdict *verdict = verdict_builder->verdict;
    const dgraft_index index = verdict->summary.snapshot.index;
    if (verdict_builder->machine == NULL || verdict_builder->machine->apply == NULL || verdict->is_newer ||
        index == 0 || index != verdict_builder->snapshot.snapshot.position.index) {
        return false;
    }

    const struct dgraft_stored_source source = {.path = verdict_builder->path};
    struct dgraft_stored_state state = {.summary = verdict->summary};
    struct stored stored = {.fs = verdict_builder->fs,
                            .source = &source,
                            .machine = verdict_builder->machine,
                            .state = &state,
                            .own = verdict_builder->snapshot};
    struct dgraft_why why;
    return dgraft_stored_check_own(&stored, &why) == DGRAFT_STATUS_UNSUPPORTED && state.saved_version != 0;
}

static void judge_trust(const struct verdict_builder *verdict_builder)
{
    struct dgraft_verdict *verdict = verdict_builder->verdict;
    const struct dgraft_inspect_summary *summary = &verdict->summary;
    const char *remedy = dgraft_remedy_for(TROUBLE_STATE_DIFFERS, CLUSTER_UNKNOWN);
    struct suspect_snapshots suspects = {0, 0};
    struct dgraft_why cause;
    const bool is_marked = dgraft_stored_is_suspect(verdict_builder->fs, verdict_builder->path, summary, &cause);
    if (is_marked || loads_differently(verdict_builder)) {
        struct dgraft_finding *finding = add_finding(verdict, DGRAFT_FINDING_SUSPECT, "", remedy);
        append(finding->text, "%s is suspect: %s, so a restore refuses it by default",
               verdict->is_file ? "this file" : "its snapshot",
               is_marked ? "it may hold a diverged state" : "its digest after loading differs from the saved one");
    } else if (!verdict->is_file &&
               (dgraft_suspects_read(verdict_builder->fs, verdict_builder->path, summary->identity.store, &suspects,
                                     &cause) == DGRAFT_STATUS_DAMAGED ||
                dgraft_suspects_reach(&suspects, summary->snapshot.index))) {
        add_finding(verdict, DGRAFT_FINDING_WRONG_STATE,
                    "this node's state counts as diverged until a majority has confirmed it; its log is not affected",
                    remedy);
    }
}

static void judge_markers(const struct verdict_builder *verdict_builder)
{
    struct dgraft_verdict *verdict = verdict_builder->verdict;
    struct loss_markers loss;
    const bool is_lost = dgraft_loss_read(verdict_builder->fs, verdict_builder->path, verdict->summary.identity.store,
                                          &loss, NULL) == DGRAFT_OK &&
                         loss.lost;
    if (is_lost && verdict->summary.running) {
        add_finding(verdict, DGRAFT_FINDING_STATE_LOST,
                    "the state that its program stores is being replaced, or is lost",
                    "do not copy that state now; the node's status says whether anything must be done");
    } else if (is_lost) {
        add_finding(
            verdict, DGRAFT_FINDING_STATE_LOST, "the state that its program stores is lost, or half replaced",
            loss.initial_state == INITIAL_STATE_UNSAVED && verdict->summary.snapshot.index == 0
                ? "keep that state, which was never saved, and see \"A first start with data\" in docs/state-on-disk.md"
                : "do not use or copy that state; the node rebuilds it when it runs");
    }

    const char *name = dgraft_moved_is_damaged(verdict_builder->fs, verdict_builder->path)
                           ? DGRAFT_MOVED_FILE
                           : dgraft_marker_find_damaged(verdict_builder->fs, verdict_builder->path);
    if (name != NULL) {
        struct dgraft_finding *finding =
            add_finding(verdict, DGRAFT_FINDING_MARKER, "", "check the disk, and delete that file");
        append(finding->text, "`%s` is damaged, and a start ignores it", name);
        append(finding->remedy, "%s",
               strcmp(name, DGRAFT_MOVED_FILE) == 0 ? "; then give the members their new addresses again" : "");
    }
}

/* A missing segment may have been in the log or among the kept ones. */
static void judge_history(const struct verdict_builder *verdict_builder)
{
    const struct dgraft_history_report *history = &verdict_builder->verdict->history;
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    if (history->damaged_segment == 0) {
        return;
    }

    struct dgraft_finding *finding =
        add_finding(verdict_builder->verdict, DGRAFT_FINDING_HISTORY, "its history has a gap, because ",
                    "check the disk, and make a backup");
    dgraft_segment_name(history->damaged_segment, name);
    if (history->is_missing) {
        append(finding->text, "segment `%s` is missing", name);
    } else {
        append(finding->text, "`%s%s` is damaged", history->is_in_log ? "" : DGRAFT_KEPT_FOLDER "/", name);
        append(finding->remedy, ". Do not delete that file: the node runs with it, and removes it in time");
    }
}

enum dgraft_status dgraft_judge(struct dgraft_fs *fs, const char *path, const struct dgraft_state_machine *machine,
                                struct dgraft_verdict *verdict, struct dgraft_why *why)
{
    return dgraft_judge_visit(fs, path, machine, &(struct verdict_visitor){.begin = NULL}, verdict, why);
}

enum dgraft_status dgraft_judge_visit(struct dgraft_fs *fs, const char *path,
                                      const struct dgraft_state_machine *machine, const struct verdict_visitor *visitor,
                                      struct dgraft_verdict *verdict, struct dgraft_why *why)
{
    struct verdict_builder verdict_builder = {.fs = fs,
                                              .path = path,
                                              .machine = machine,
                                              .verdict = verdict,
                                              .visitor = visitor,
                                              .tap = dgraft_history_tap_new(fs, path)};
    *verdict = (struct dgraft_verdict){.count = 0};
    if (verdict_builder.tap == NULL) {
        return dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "there is no memory to read %.250s", path);
    }

    enum dgraft_status status = read_files(&verdict_builder, why);
    if (status == DGRAFT_OK && !verdict->is_file) {
        verdict->start = foresee_start(verdict);
        status = dgraft_history_tap_finish(verdict_builder.tap, &verdict->summary, &verdict->history, why);
    }
    dgraft_history_tap_free(verdict_builder.tap);
    if (status != DGRAFT_OK) {
        return status;
    }

    const bool is_node = !verdict->is_file && verdict->summary.term != DGRAFT_ARCHIVE_TERM;
    judge_damage(&verdict_builder);
    if (is_node) {
        judge_promises(verdict);
    }
    judge_trust(&verdict_builder);
    if (is_node && !verdict->is_newer) {
        judge_markers(&verdict_builder);
        judge_history(&verdict_builder);
    }
    return DGRAFT_OK;
}

bool dgraft_verdict_has(const struct dgraft_verdict *verdict, enum dgraft_finding_kind kind)
{
    uint32_t i = 0;
    while (i < verdict->count && verdict->findings[i].kind != kind) {
        i++;
    }
    return i < verdict->count;
}

const char *dgraft_finding_name(enum dgraft_finding_kind kind)
{
    switch (kind) {
    case DGRAFT_FINDING_DAMAGE:
        return "damage";
    case DGRAFT_FINDING_FORGOTTEN:
        return "forgotten";
    case DGRAFT_FINDING_SUSPECT:
        return "suspect";
    case DGRAFT_FINDING_WRONG_STATE:
        return "wrong_state";
    case DGRAFT_FINDING_STATE_LOST:
        return "state_lost";
    case DGRAFT_FINDING_HISTORY:
        return "history";
    case DGRAFT_FINDING_MARKER:
        return "marker";
    }
    return "?";
}

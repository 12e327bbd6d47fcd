/* Says why files cannot give the state at the wanted point, and what can (stored_parts.h, restore_finish.h). All tools
 * and dgraft_replica_restore pass these sentences on.
 *
 * A state needs a base, which is a snapshot or a backup from before the point, and the log from that base to the point,
 * both of one cluster. A restore makes a new cluster, although it continues the indexes and times of the earlier one. */
#include "storage/names/file_names.h"
#include "stored_archive.h"
#include "stored_parts.h"
#include "wire/advice/words.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#define CONTINUE_BACKUP_TEXT "use the directory of a member whose log goes further, and give this backup as %s"

enum { SUBJECT_BYTES = 128 };

static enum dgraft_status add_remedy(struct dgraft_why *why, enum dgraft_status status, const char *remedy)
{
    dgraft_why_remedy(why, "; ", remedy);
    return status;
}

static void append_text(struct dgraft_why *why, const char *text)
{
    if (why != NULL) {
        const size_t used = strlen(why->text);
        (void)snprintf(why->text + used, sizeof why->text - used, "%s", text);
    }
}

static const char *point_text(const struct dgraft_stored_source *source, char text[ENTRY_TEXT_BYTES])
{
    if (source->last_time_ns == 0) {
        return dgraft_stored_entry_text(source->last_index, 0, text);
    }
    return source->last_index == 0 ? "that time" : "that point";
}

static void note_inherited(void *context, const char *path, const struct dgraft_state_slot *slot)
{
    dgraft_index *inherited = context;
    (void)path;
    if (slot->refusal == DGRAFT_ACCEPT) {
        *inherited = dgraft_max(*inherited, slot->inherited);
    }
}

/* Returns the last index that a restore gave to a directory; 0: no restore made it, or none that continued the log. */
static dgraft_index read_inherited(struct dgraft_fs *fs, const char *directory)
{
    char path[PATH_MAX];
    dgraft_index inherited = 0;
    struct dgraft_inspect_summary summary;
    const struct dgraft_inspect_visitor visitor = {.context = &inherited, .state_slot = note_inherited};
    (void)snprintf(path, sizeof path, "%s/" DGRAFT_STATE_FILE, directory);
    return dgraft_inspect(fs, path, &visitor, &summary, NULL) == DGRAFT_OK ? inherited : 0;
}

/* Returns the log time of an entry in the log or its history; 0: unknown. */
static uint64_t read_time(const struct stored *stored, dgraft_index index)
{
    struct dgraft_history_view view;
    struct dgraft_walk *walk = NULL;
    struct dgraft_walk_step step;
    struct dgraft_why unread;
    (void)dgraft_history_fs(&view, stored->fs, 0);
    if (dgraft_history_walk_open(&view, stored->source->path, &stored->state->summary.identity, index - 1, &walk,
                                 &unread) != DGRAFT_OK) {
        return 0;
    }

    const uint64_t time_ns = read_entry(walk, index, &step) ? step.record.log_time_ns : 0;
    dgraft_walk_close(walk);
    return time_ns;
}

/* The first entry that a restored cluster wrote itself. */
struct own_beginning {
    dgraft_index index; /* 0: the directory does not say that it was restored */
    uint64_t time_ns;   /* 0: the log no longer has that entry */
};

static struct own_beginning read_beginning(const struct stored *stored)
{
    const dgraft_index inherited = read_inherited(stored->fs, stored->source->path);
    if (inherited == 0) {
        return (struct own_beginning){0, 0};
    }
    return (struct own_beginning){inherited + 1, read_time(stored, inherited + 1)};
}

/* Returns whether the wanted point is known to be before the restore. A cluster that has not run yet has no entry to
 * compare a time with, but it still has the snapshot that the restore made. */
static bool precedes(const struct stored *stored, struct own_beginning beginning)
{
    const dgraft_index snapshot = stored->own.snapshot.position.index;
    if (snapshot < beginning.index && !within_limits(stored->source, snapshot, stored->own.log_time_ns)) {
        return true;
    }
    return beginning.index != 0 && !within_limits(stored->source, beginning.index, beginning.time_ns);
}

/* A backup, or a directory that has lost its log. */
static bool has_no_log(const struct dgraft_stored_state *state)
{
    return state->summary.segments == 0;
}

enum dgraft_status dgraft_stored_refuse_unborn(const struct stored *stored, const struct dgraft_record *first,
                                               struct dgraft_why *why)
{
    char entry[ENTRY_TEXT_BYTES];
    (void)dgraft_why_set(why, DGRAFT_STATUS_NOT_FOUND,
                         "that time is before the cluster of %.200s began: its log starts with %s",
                         stored->source->path, dgraft_stored_entry_text(first->entry.index, first->log_time_ns, entry));
    return add_remedy(why, DGRAFT_STATUS_NOT_FOUND,
                      "choose a later time, or use the files of an earlier cluster if there was one");
}

enum dgraft_status dgraft_stored_refuse_early(const struct stored *stored, struct dgraft_why *why)
{
    char entry[ENTRY_TEXT_BYTES];
    (void)dgraft_why_set(why, DGRAFT_STATUS_NOT_FOUND, "%.160s reaches back only to %s%s", stored->source->path,
                         dgraft_stored_entry_text(stored->own.snapshot.position.index, stored->own.log_time_ns, entry),
                         has_no_log(stored->state) ? ", because it holds one state and no log" : "");
    return add_remedy(
        why, DGRAFT_STATUS_NOT_FOUND,
        dgraft_sentence(
            "use the directory of a member whose log has that point, or an older backup by itself, without %s",
            dgraft_words()->limit));
}

enum dgraft_status dgraft_stored_refuse_late(const struct stored *stored, struct dgraft_why *why)
{
    const struct dgraft_stored_state *state = stored->state;
    char entry[ENTRY_TEXT_BYTES];
    (void)dgraft_why_set(why, DGRAFT_STATUS_NOT_FOUND, "%.200s ends at %s, before entry %" PRIu64 "%s",
                         stored->source->path,
                         dgraft_stored_entry_text(state->applied.index, state->log_time_ns, entry),
                         stored->source->last_index, has_no_log(state) ? ", and has no log" : "");
    if (has_no_log(state)) {
        return add_remedy(why, DGRAFT_STATUS_NOT_FOUND, dgraft_sentence(CONTINUE_BACKUP_TEXT, dgraft_words()->backup));
    }
    return add_remedy(why, DGRAFT_STATUS_NOT_FOUND,
                      "choose an earlier point, or use a directory that goes further: another member's, or one of a "
                      "cluster that was restored from this one");
}

/* Returns the span at a place in the history, oldest first. The last one, at `earlier.count`, has no end. */
static struct dgraft_history_span span_at(const struct stored *stored, const struct dgraft_history_report *report,
                                          uint32_t place)
{
    struct dgraft_history_span span = {.first = report->unbroken.first, .first_wall_ns = report->unbroken.wall_ns};
    if (place < report->earlier.count) {
        span = report->earlier.items[place];
    }

    /* A span that follows a snapshot begins with a batch that has no entry, and so no time. */
    if (span.first_wall_ns == 0 && span.first > 1) {
        span.first_wall_ns = read_time(stored, span.first);
    }
    return span;
}

/* Returns the place of the first span that does not end before the wanted point. */
static uint32_t find_span(const struct dgraft_stored_source *source, const struct dgraft_history_spans *earlier)
{
    uint32_t place = 0;
    while (place < earlier->count &&
           within_limits(source, earlier->items[place].last + 1, earlier->items[place].last_wall_ns)) {
        place++;
    }
    return place;
}

/* Says that the log has the point, in `span`, but that no snapshot or backup leads into that span. */
static void explain_missing_base(const struct stored *stored, const char *subject,
                                 const struct dgraft_history_span *span, struct dgraft_why *why)
{
    const struct dgraft_stored_source *source = stored->source;
    const dgraft_index backup = stored->backup.snapshot.position.index;
    char first[ENTRY_TEXT_BYTES];
    char point[ENTRY_TEXT_BYTES];
    char unfit[ENTRY_TEXT_BYTES] = "";
    if (source->backup != NULL) {
        (void)snprintf(unfit, sizeof unfit, ": the backup, of entry %" PRIu64 ", is too %s", backup,
                       within_limits(source, backup, stored->backup.log_time_ns) ? "old" : "new");
    }

    (void)dgraft_why_set(why, why->code, "%s has the log from %s to %s, but no state to apply it to%s", subject,
                         dgraft_stored_entry_text(span->first, span->first_wall_ns, first), point_text(source, point),
                         unfit);
    dgraft_why_remedy(why, "; ",
                      dgraft_sentence("give %s a backup of this cluster that was made between those two points, or try "
                                      "the other members' directories",
                                      dgraft_words()->backup));
}

/* Says that the point is before the span at `place` in the history. */
static void explain_missing_log(const struct stored *stored, const char *subject,
                                const struct dgraft_history_report *report, uint32_t place, struct dgraft_why *why)
{
    const struct dgraft_history_span span = span_at(stored, report, place);
    char texts[3][ENTRY_TEXT_BYTES];
    const char *point = point_text(stored->source, texts[0]);
    const char *next = dgraft_stored_entry_text(span.first, span.first_wall_ns, texts[1]);
    if (place > 0) {
        const struct dgraft_history_span *before = &report->earlier.items[place - 1];
        (void)dgraft_why_set(why, why->code, "%s lacks the log at %s: it has a gap between %s and %s", subject, point,
                             dgraft_stored_entry_text(before->last, before->last_wall_ns, texts[2]), next);
    } else if (report->earlier.count == DGRAFT_HISTORY_SPANS_MAX) { /* the report lacks the oldest spans */
        (void)dgraft_why_set(why, why->code, "%s cannot reach %s: its history has gaps up to %s", subject, point, next);
    } else {
        (void)dgraft_why_set(why, why->code, "%s lacks the log at %s: its history begins only with %s", subject, point,
                             next);
    }
    dgraft_why_remedy(
        why, "; ",
        dgraft_sentence("try the other members' directories, or use an older backup by itself, without %s",
                        dgraft_words()->limit));
}

static enum dgraft_status refuse_inherited(const struct stored *stored, enum dgraft_status status,
                                           struct own_beginning beginning, struct dgraft_why *why)
{
    char point[ENTRY_TEXT_BYTES];
    char first[ENTRY_TEXT_BYTES];
    (void)dgraft_why_set(why, status,
                         "%s belongs to an earlier cluster: %.160s was made by a restore, and its own log begins "
                         "with %s",
                         point_text(stored->source, point), stored->source->path,
                         dgraft_stored_entry_text(beginning.index, beginning.time_ns, first));
    return add_remedy(why, status,
                      dgraft_sentence("use a directory of the earlier cluster for that point. Otherwise take one of "
                                      "its backups from before that point by itself, without %s",
                                      dgraft_words()->limit));
}

enum dgraft_status dgraft_stored_refuse_point(const struct stored *stored, struct dgraft_why *why)
{
    const struct dgraft_stored_source *source = stored->source;
    const struct dgraft_inspect_summary *summary = &stored->state->summary;
    struct dgraft_history_report report;
    enum dgraft_status status = dgraft_history_check(stored->fs, source->path, summary, &report, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    status = report.damaged_segment != 0 ? DGRAFT_STATUS_DAMAGED : DGRAFT_STATUS_NOT_FOUND;
    const struct own_beginning beginning = read_beginning(stored);
    if (precedes(stored, beginning)) {
        return refuse_inherited(stored, status, beginning, why);
    }

    char subject[SUBJECT_BYTES];
    const uint32_t place = find_span(source, &report.earlier);
    const struct dgraft_history_span span = span_at(stored, &report, place);
    struct dgraft_why cause = {.code = status};
    (void)snprintf(subject, sizeof subject, "%.100s%s", source->path,
                   report.damaged_segment != 0 ? ", whose history is damaged," : "");

    /* The point is before the snapshot, and so before a span that follows it, even if that span has no time yet. */
    const bool follows_snapshot = summary->snapshot.index != 0 && span.first > summary->snapshot.index;
    if (!follows_snapshot && within_limits(source, span.first, span.first_wall_ns)) {
        explain_missing_base(stored, subject, &span, &cause);
    } else {
        explain_missing_log(stored, subject, &report, place, &cause);
    }

    if (beginning.index != 0 && beginning.time_ns == 0 && source->last_time_ns != 0) {
        append_text(&cause, ". If that time is before the restore that made it, use the earlier cluster's files");
    }

    /* The directory's own snapshot needs no other file. */
    if (summary->snapshot.index != 0) {
        const size_t used = strlen(cause.text);
        (void)snprintf(cause.text + used, sizeof cause.text - used,
                       ". Otherwise go back only to its snapshot, entry %" PRIu64, summary->snapshot.index);
    }
    if (why != NULL) {
        *why = cause;
    }
    return status;
}

/* Adds the remedy for a backup that is older than the restore that made the directory. */
static void advise_earlier_backup(const struct stored *stored, struct own_beginning beginning, struct dgraft_why *why)
{
    const struct dgraft_stored_source *source = stored->source;
    if (source->last_index == 0 && source->last_time_ns == 0) {
        dgraft_why_remedy(why, "; ",
                          dgraft_sentence("leave out %s, or give it a backup that was made since that restore",
                                          dgraft_words()->backup));
        return;
    }

    /* A backup from after the point would bring back the mistake that is to be undone. */
    const bool is_older = precedes(stored, beginning);
    if (is_older && within_limits(source, stored->backup.snapshot.position.index, stored->backup.log_time_ns)) {
        dgraft_why_remedy(why, "; ",
                          dgraft_sentence("that point is older, too, so use a directory of the earlier cluster for it. "
                                          "Otherwise take the backup by itself, without %s",
                                          dgraft_words()->limit));
        return;
    }
    if (is_older) {
        dgraft_why_remedy(why, "; ",
                          "that point is older than both, so use a directory of the earlier cluster for it, with an "
                          "older backup or none");
        return;
    }

    dgraft_why_remedy(
        why, "; ",
        dgraft_sentence("give %s a backup that was made between that restore and that point", dgraft_words()->backup));
    if (beginning.time_ns == 0 && source->last_time_ns != 0) {
        append_text(why, ", or for a time before that restore use the earlier cluster's files");
    }
    char snapshot[96];
    (void)snprintf(snapshot, sizeof snapshot,
                   ". Without a backup, the directory reaches back to its snapshot, entry %" PRIu64,
                   stored->state->summary.snapshot.index);
    append_text(why, snapshot);
}

enum dgraft_status dgraft_stored_refuse_cluster(const struct stored *stored, uint64_t cluster, struct dgraft_why *why)
{
    const struct dgraft_stored_source *source = stored->source;
    const struct own_beginning beginning = read_beginning(stored);
    const bool is_earlier = beginning.time_ns != 0 ? stored->backup.log_time_ns < beginning.time_ns
                                                   : stored->backup.snapshot.position.index < beginning.index;
    if (!is_earlier) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_FOREIGN,
                             "%.120s is a backup of cluster %016" PRIx64 ", but %.120s belongs to cluster %016" PRIx64
                             " (every restore makes a new cluster)",
                             source->backup, cluster, source->path, stored->state->summary.identity.cluster);
        return add_remedy(why, DGRAFT_STATUS_FOREIGN,
                          dgraft_sentence("use a directory and a backup of the same cluster, or leave out %s",
                                          dgraft_words()->backup));
    }

    (void)dgraft_why_set(why, DGRAFT_STATUS_FOREIGN,
                         "%.120s is a backup of an earlier cluster: it is older than the restore that made %.120s",
                         source->backup, source->path);
    advise_earlier_backup(stored, beginning, why);
    return DGRAFT_STATUS_FOREIGN;
}

enum dgraft_status dgraft_stored_refuse_history(const struct stored *stored, struct dgraft_why *why)
{
    const struct dgraft_stored_source *source = stored->source;
    const struct dgraft_inspect_summary *summary = &stored->state->summary;

    /* A backup has only committed entries, and no leader replaces those. */
    if (stored->backup.snapshot.position.index < dgraft_max(summary->commit, summary->snapshot.index)) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_FOREIGN,
                             "%.120s is a backup of another cluster than %.120s: the two were set up alike, but have "
                             "committed different entries",
                             source->backup, source->path);
        return add_remedy(why, DGRAFT_STATUS_FOREIGN,
                          dgraft_sentence("use a directory and a backup of the same cluster, or leave out %s",
                                          dgraft_words()->backup));
    }

    (void)dgraft_why_set(why, DGRAFT_STATUS_FOREIGN,
                         "the log of %.120s does not continue %.120s: a later leader has replaced its entries, or it "
                         "is of another cluster",
                         source->path, source->backup);
    return add_remedy(why, DGRAFT_STATUS_FOREIGN, "use the directory of another member of the backup's cluster");
}

void dgraft_restore_advise_point(const struct dgraft_stored_state *state, struct dgraft_why *why)
{
    if (state->summary.term == DGRAFT_ARCHIVE_TERM) {
        dgraft_stored_advise_limit(state->applied.index, why);
        return;
    }

    const char *remedy = "use the directory of a member whose log goes further";
    if (state->applied.index > dgraft_max(state->summary.last.index, state->summary.snapshot.index)) {
        remedy = "use that backup by itself, or with the directory of a member whose log goes further";
    } else if (has_no_log(state)) {
        remedy = dgraft_sentence(CONTINUE_BACKUP_TEXT, dgraft_words()->backup);
    }

    dgraft_why_remedy(why, "; ",
                      dgraft_sentence("%s. If nothing has more, add %s", remedy, dgraft_words()->accept_loss));
}

bool dgraft_restore_is_before_beginning(struct dgraft_fs *fs, const struct dgraft_stored_source *source,
                                        const struct dgraft_stored_state *state, struct dgraft_why *why)
{
    const dgraft_index index = state->applied.index;
    if (source->last_time_ns <= state->log_time_ns || index == source->last_index || index == 0 ||
        index != read_inherited(fs, source->path)) {
        return false;
    }

    (void)dgraft_why_set(why, DGRAFT_OK,
                         "%.200s was made by a restore, and has no entry of its own up to that time, so this is the "
                         "state that it was restored with; for the earlier cluster's state at that time, use a "
                         "directory of that cluster",
                         source->path);
    return true;
}

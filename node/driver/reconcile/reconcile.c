/* Gathers the facts about a program's state, asks the table, and acts on its verdict (reconcile.h). */
#include "reconcile.h"

#include "node/directory/only_voter.h"
#include "node/driver/private/reconcile_table.h"
#include "state_backup.h"

#include <assert.h>

/* What a start learns while it asks the table. */
struct reconcile_state {
    struct applier *applier;
    const struct dgraft_found *found;
    struct reconcile_facts facts;
    struct state_checksum sum; /* of what `save` gives */
    uint64_t log_time_ns;      /* of the snapshot's last entry, if the state is that snapshot's */
    struct dgraft_why cause;   /* why the bookmark is foreign, or why there is no backup */
};

/* The members are not loaded yet, so this reads the log. */
static bool is_only_member(const struct base *base)
{
    struct dgraft_inspect_summary summary;
    struct dgraft_members members;
    struct dgraft_why unread;
    dgraft_index index;
    return dgraft_directory_members(base->options.fs, base->path, &summary, &members, &index, &unread) != DGRAFT_OK ||
           members.count == 1;
}

static enum reconcile_source find_source(const struct log *log, const struct dgraft_found *found)
{
    if (found->snapshot.position.index != 0) {
        return SOURCE_SNAPSHOT;
    }
    return dgraft_log_has_command(log, found) ? SOURCE_LOG : SOURCE_NO_COMMAND;
}

static struct reconcile_facts gather_facts(const struct applier *applier, const struct dgraft_found *found,
                                           const struct loss_markers *markers)
{
    const struct dgraft_state_machine *machine = &applier->base->options.machine;
    struct reconcile_facts facts = {
        .source = find_source(applier->log, found),
        .bookmark = dgraft_reconcile_bookmark(machine->bookmark.position, found->snapshot.position.index),
        .is_lost = dgraft_loss_voids(markers, &machine->bookmark),
        .is_past_bookmark = machine->extension->is_past_bookmark,
        .is_unsaved = markers->initial_state == INITIAL_STATE_UNSAVED,
        .is_log_damaged = found->damage_count > 0,
        .has_save = dgraft_machine_saves(machine),
        .has_clear = machine->extension->clear != NULL,
        .has_is_empty = machine->extension->is_empty != NULL,
        .wants_backup = machine->extension->copies_state};
    if (facts.bookmark == BOOKMARK_NONE && !facts.has_is_empty) { /* only rows 5 and 11 ask */
        facts.is_alone = is_only_member(applier->base);
    }
    return facts;
}

/* Tells why `save` or the backup has failed with this status. A loss that the program has reported becomes the cause. */
static enum reconcile_copy classify_failure(struct reconcile_state *reconcile_state, enum dgraft_status status)
{
    const struct dgraft_state_machine *machine = &reconcile_state->applier->base->options.machine;
    uint64_t progress;
    if (status == DGRAFT_STATUS_BUSY) {
        return COPY_FAILED;
    }
    if (status != DGRAFT_STATUS_UNSUPPORTED || machine->extension->save_later(machine->context, &progress)) {
        return COPY_BLOCKED;
    }
    return machine->extension->is_lost(machine->context, &reconcile_state->cause) ? COPY_DAMAGED : COPY_FAILED;
}

static enum reconcile_copy compare_state(struct reconcile_state *reconcile_state)
{
    const struct applier *applier = reconcile_state->applier;
    const enum dgraft_status status =
        dgraft_state_checksum(&applier->base->options.machine, &reconcile_state->sum, &reconcile_state->cause);
    if (status != DGRAFT_OK) {
        return classify_failure(reconcile_state, status);
    }
    return dgraft_state_is_snapshot(applier->log->storage, &reconcile_state->sum, &reconcile_state->log_time_ns)
               ? COPY_IS_SNAPSHOT
               : COPY_DIFFERS;
}

static enum reconcile_copy back_up_state(struct reconcile_state *reconcile_state, enum snapshot_trust trust)
{
    const struct applier *applier = reconcile_state->applier;
    const enum dgraft_status status = dgraft_state_back_up(applier->base, applier->log->storage, &reconcile_state->sum,
                                                           trust, &reconcile_state->cause);
    return status == DGRAFT_OK ? COPY_MADE : classify_failure(reconcile_state, status);
}

/* Asks the table until it needs no further fact. A backup is durable when this returns, and so before lost.mark is. */
static struct reconcile_decision inquire(struct reconcile_state *reconcile_state, enum snapshot_trust trust)
{
    const struct dgraft_state_machine *machine = &reconcile_state->applier->base->options.machine;
    struct reconcile_facts *facts = &reconcile_state->facts;
    struct reconcile_decision decision = dgraft_reconcile_decide(facts);
    if (decision.verdict == RECONCILE_ASK_IS_EMPTY) {
        facts->contents = machine->extension->is_empty(machine->context) ? CONTENTS_EMPTY : CONTENTS_DATA;
        decision = dgraft_reconcile_decide(facts);
    }
    if (decision.verdict == RECONCILE_COMPARE) {
        facts->copy = compare_state(reconcile_state);
        decision = dgraft_reconcile_decide(facts);
    }
    if (decision.verdict == RECONCILE_BACK_UP) {
        facts->copy = back_up_state(reconcile_state, trust);
        decision = dgraft_reconcile_decide(facts);
    }
    return decision;
}

static void log_row(struct base *base, struct reconcile_decision decision)
{
    static const char *const verdicts[] = {
        [RECONCILE_REFUSE] = "is refused",   [RECONCILE_BEGIN] = "counts as empty",
        [RECONCILE_RESUME] = "is resumed",   [RECONCILE_ADOPT] = "is that of the snapshot",
        [RECONCILE_REPLACE] = "is replaced", [RECONCILE_WAIT] = "waits for a rebuild"};
    assert(decision.verdict >= RECONCILE_REFUSE);
    dgraft_base_log(base, DGRAFT_LOG_INFO, "the state of node %u %s (row %u)", base->identity.node,
                    verdicts[decision.verdict], decision.row);
}

static enum dgraft_status refuse_start(const struct reconcile_state *reconcile_state, unsigned row,
                                       struct dgraft_why *why)
{
    const struct dgraft_why *cause = &reconcile_state->cause;
    if (row == 1) {
        *why = *cause;
        return cause->code;
    }
    if (row == 6) {
        return dgraft_why_set(why, DGRAFT_STATUS_FOREIGN, "the state is lost or has no `bookmark`; " UNSAVED_TEXT);
    }
    if (dgraft_reconcile_lacks_is_empty(&reconcile_state->facts)) {
        return dgraft_why_set(why, DGRAFT_STATUS_CONFIG, NO_IS_EMPTY_TEXT);
    }
    if (reconcile_state->facts.copy == COPY_NOT_TRIED) {
        return dgraft_why_set(why, DGRAFT_STATUS_FOREIGN, NOT_EMPTY_TEXT);
    }

    return dgraft_why_set(
        why, cause->code == DGRAFT_STATUS_FULL ? cause->code : DGRAFT_STATUS_FOREIGN,
        "the state may hold data that the log and the snapshot lack, and cannot be copied (%.200s). "
        "Correct that; or move the state away, and start with an empty state%s",
        cause->text,
        reconcile_state->facts.has_is_empty ? "" : ". A program with `is_empty` needs no copy of an empty one");
}

static const char *why_it_waits(const struct reconcile_facts *facts)
{
    if (facts->is_lost) {
        return "the program reported that before this start";
    }
    if (facts->is_past_bookmark && facts->bookmark != BOOKMARK_NONE) {
        return "it may be newer than its bookmark, and is kept as it is until the log is repaired and a majority is "
               "heard";
    }
    if (facts->bookmark == BOOKMARK_OUTDATED) {
        return "it is older than the snapshot, and is kept as it is until the log is repaired";
    }
    return "it has no bookmark, and is kept as it is until the log is repaired";
}

/* A start fails if `clear` does, unless the state only waits for room. */
static enum dgraft_status clear_at_start(struct applier *applier, struct dgraft_why *why)
{
    const struct dgraft_state_machine *machine = &applier->base->options.machine;
    dgraft_applier_log_replacement(applier, 0);
    if (machine->extension->clear(machine->context)) {
        dgraft_applier_note_replaced(applier);
        return DGRAFT_OK;
    }
    if (dgraft_applier_notice_loss(applier) && applier->rebuild.why.code == DGRAFT_STATUS_FULL) {
        return DGRAFT_OK;
    }
    return dgraft_why_set(why, DGRAFT_STATUS_IO, "the state has no `bookmark`, and the program's `clear` has failed");
}

static enum dgraft_status act_at_start(const struct reconcile_state *reconcile_state,
                                       struct reconcile_decision decision, struct dgraft_why *why)
{
    struct applier *applier = reconcile_state->applier;
    const struct reconcile_facts *facts = &reconcile_state->facts;
    if (decision.verdict == RECONCILE_REFUSE) {
        return refuse_start(reconcile_state, decision.row, why);
    }
    if (facts->copy == COPY_DAMAGED || (facts->copy == COPY_FAILED && facts->is_alone && facts->has_save)) {
        dgraft_base_log(applier->base, DGRAFT_LOG_WARNING,
                        "the state is lost or has no bookmark, and is replaced without a backup: %s",
                        reconcile_state->cause.text);
    }
    if (facts->is_lost) {
        dgraft_applier_invalidate_bookmark(applier, reconcile_state->found->last.index);
    }
    if (decision.verdict == RECONCILE_ADOPT) {
        dgraft_applier_give_bookmark(applier, reconcile_state->found->snapshot.position, reconcile_state->log_time_ns);
    } else if (decision.verdict == RECONCILE_WAIT) {
        dgraft_applier_report_loss(applier, why_it_waits(facts));
    } else if (decision.verdict == RECONCILE_REPLACE && facts->source != SOURCE_SNAPSHOT) {
        return clear_at_start(applier, why);
    }
    return DGRAFT_OK;
}

static enum dgraft_status recall_markers(struct applier *applier, struct loss_markers *markers, struct dgraft_why *why)
{
    struct base *base = applier->base;
    if (dgraft_loss_read(base->options.fs, base->path, applier->disk_id, markers, why) != DGRAFT_OK) {
        return why->code;
    }
    if (markers->damaged) {
        dgraft_base_log(base, DGRAFT_LOG_ERROR,
                        "%s/" DGRAFT_REBUILT_FILE " is damaged, and is ignored. If the power failed just after this "
                        "member had rebuilt its state, start it with an empty one. Then delete that file",
                        base->options.directory);
    }

    dgraft_applier_recall_rebuilt(applier, markers->rebuilt);
    base->initial_state = markers->initial_state;
    return DGRAFT_OK;
}

enum dgraft_status dgraft_reconcile_start(struct applier *applier, const struct dgraft_found *found,
                                          enum snapshot_trust trust, struct dgraft_why *why)
{
    struct reconcile_state reconcile_state = {.applier = applier, .found = found};
    struct loss_markers markers;
    if (!dgraft_base_is_starting(applier->base) || !dgraft_machine_starts_quickly(&applier->base->options.machine)) {
        return dgraft_applier_check_bookmark(applier, found, why); /* the state is in use, or is not ours to replace */
    }
    if (recall_markers(applier, &markers, why) != DGRAFT_OK) {
        return why->code;
    }

    reconcile_state.facts = gather_facts(applier, found, &markers);
    if (dgraft_applier_check_bookmark(applier, found, &reconcile_state.cause) != DGRAFT_OK) {
        reconcile_state.facts.bookmark = BOOKMARK_FOREIGN;
    }

    const struct reconcile_decision decision = inquire(&reconcile_state, trust);
    log_row(applier->base, decision);
    return act_at_start(&reconcile_state, decision, why);
}

bool dgraft_reconcile_rebuild(struct applier *applier, dgraft_index snapshot)
{
    struct base *base = applier->base;
    const struct reconcile_facts facts = {.source = snapshot != 0 ? SOURCE_SNAPSHOT : SOURCE_LOG,
                                          .bookmark = BOOKMARK_FITS, /* the state has been in use */
                                          .is_lost = true,
                                          .is_unsaved = base->initial_state == INITIAL_STATE_UNSAVED,
                                          .has_clear = base->options.machine.extension->clear != NULL};
    const struct reconcile_decision decision = dgraft_reconcile_decide(&facts);

    log_row(base, decision);
    if (decision.verdict == RECONCILE_REFUSE) {
        dgraft_applier_await_operator(applier, UNSAVED_TEXT);
        return false;
    }
    if (decision.verdict == RECONCILE_WAIT) {
        dgraft_applier_await_operator(applier, "there is no saved state yet, and the program has no `clear`: start it "
                                               "again with an empty state and no `bookmark`");
        return false;
    }

    assert(decision.verdict == RECONCILE_REPLACE);
    if (snapshot == 0) {
        dgraft_applier_rebuild_empty(applier);
    }
    return snapshot != 0;
}

/* Decides whether a start must make a backup of a stored state before it replaces that, because the state may have data
 * that is in no snapshot and no log. */
#include "only_voter.h"
#include "quarantine.h"
#include "state_backup.h"

bool dgraft_quarantine_may_have_commands(const struct quarantine *quarantine, const struct dgraft_found *found)
{
    const struct dgraft_position given = quarantine->base->options.machine.bookmark.position;
    return (given.index == 0 && given.term != 0) /* a part of a restore */ || quarantine->applier->stored.unconfirmed ||
           dgraft_log_has_command(quarantine->log, found);
}

/* A state that can be neither cleared nor asked counts as empty from this start on, so a later one may replace it. */
static bool is_replaced(const struct quarantine *quarantine, const struct dgraft_found *found)
{
    const struct dgraft_machine_extension *extension = quarantine->base->options.machine.extension;
    const dgraft_index bookmark = quarantine->applier->bookmark.position.index; /* 0 if it is void */
    if (found->snapshot.position.index != 0) {
        return bookmark < found->snapshot.position.index;
    }
    return bookmark == 0 && quarantine->base->beginning != BEGINNING_UNSAVED &&
           (extension->clear != NULL || extension->is_empty == NULL) &&
           dgraft_quarantine_may_have_commands(quarantine, found);
}

/* The members are not loaded yet, so this reads the log. */
static bool has_been_alone(const struct base *base)
{
    struct dgraft_inspect_summary summary;
    struct dgraft_members members;
    struct dgraft_why unread;
    dgraft_index index;
    return base->assumed.found_at != 0 ||
           dgraft_directory_members(base->options.fs, base->place, &summary, &members, &index, &unread) != DGRAFT_OK ||
           members.count == 1;
}

/* For a state with a bookmark. A stand-in of version 0.3.0 has no stamp, so the snapshots may come from one, and a reported
 * loss may have been its loss. A state that is newer than `found_at` (snapshotter_first.c) cannot be the one that it stood
 * in for. A restored directory has had all data from its beginning. */
static bool may_be_inherited(const struct quarantine *quarantine)
{
    const struct base *base = quarantine->base;
    const struct dgraft_state_machine *machine = &base->options.machine;
    return machine->extension->may_predate_log && quarantine->peers->admission.origin == 0 &&
           (base->assumed.found_at != 0 ? machine->bookmark.position.index <= base->assumed.found_at
                                        : base->beginning != BEGINNING_EMPTY) &&
           has_been_alone(base);
}

/* For a state without a bookmark. Without `is_empty`, one of several members must begin empty. */
static bool may_be_foreign(const struct quarantine *quarantine)
{
    const struct dgraft_state_machine *machine = &quarantine->base->options.machine;
    return machine->extension->is_empty == NULL ? dgraft_machine_saves(machine) && has_been_alone(quarantine->base)
                                                : !machine->extension->is_empty(machine->context);
}

/* Returns whether a start may go on after the copy has failed: if `save` has reported damage, which becomes the cause. An
 * earlier loss may have been another state's. But a program without `is_empty` has agreed that a state is replaced after
 * a loss, or without a bookmark: it may never pass one, or be unable to save before it runs. */
static bool may_skip_copy(const struct dgraft_state_machine *machine, const struct loss_marks *loss,
                          struct dgraft_why *cause)
{
    const bool has_bookmark = machine->bookmark.position.index != 0;
    const bool has_agreed = machine->extension->is_empty == NULL && (!has_bookmark || loss->lost);
    uint64_t progress;
    if (cause->code != DGRAFT_STATUS_UNSUPPORTED) {
        return cause->code == DGRAFT_STATUS_BUSY && has_agreed && !has_bookmark;
    }
    return !machine->extension->puts_off(machine->context, &progress) &&
           (machine->extension->is_lost(machine->context, cause) || has_agreed);
}

/* A program without `is_empty` must recover from an interrupted load as it did with version 0.3.0, which never called
 * `save` for half a state. So a crash in the first call counts as a failed `save` at the next start, and the backup leaves
 * room for the load. */
static enum dgraft_status copy_state(const struct quarantine *quarantine, const struct dgraft_found *found,
                                     const struct loss_marks *loss, bool has_crashed, struct dgraft_why *why)
{
    struct base *base = quarantine->base;
    const struct dgraft_state_machine *machine = &base->options.machine;
    const enum snapshot_trust trust = dgraft_loss_voids(loss, &machine->bookmark) || quarantine->suspects.first != 0
                                          ? SNAPSHOT_SUSPECT
                                          : SNAPSHOT_TRUSTED;
    const bool has_bookmark = machine->bookmark.position.index != 0;
    const bool follows_restore = found->last.index == found->snapshot.position.index;
    const bool must_recover = !has_bookmark && loss->lost && machine->extension->is_empty == NULL;
    if (must_recover && has_crashed) {
        return dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED, "the last start has ended in `save`");
    }
    if (must_recover) {
        dgraft_copying_mark(base->options.fs, base->place);
    }
    const bool is_saved = !has_bookmark && (loss->lost || follows_restore) &&
                          dgraft_state_is_in_snapshot(machine, quarantine->log->storage);
    if (must_recover) {
        (void)dgraft_copying_unmark(base->options.fs, base->place);
    }
    return is_saved ? DGRAFT_OK
                    : dgraft_state_back_up(base, quarantine->log->storage, trust,
                                           must_recover ? found->snapshot.size : 0, why);
}

enum dgraft_status dgraft_quarantine_protect(const struct quarantine *quarantine, const struct dgraft_found *found,
                                             const struct loss_marks *loss, struct dgraft_why *why)
{
    const struct dgraft_state_machine *machine = &quarantine->base->options.machine;
    const bool has_crashed = loss->lost && dgraft_copying_unmark(quarantine->base->options.fs, quarantine->base->place);
    struct dgraft_why cause;
    if (!machine->extension->copies_state || !is_replaced(quarantine, found) ||
        !(machine->bookmark.position.index != 0 ? may_be_inherited(quarantine) : may_be_foreign(quarantine)) ||
        copy_state(quarantine, found, loss, has_crashed, &cause) == DGRAFT_OK) {
        return DGRAFT_OK;
    }
    if (may_skip_copy(machine, loss, &cause)) {
        dgraft_base_log(quarantine->base, DGRAFT_LOG_WARNING,
                        "the state is lost or has no bookmark, and is replaced without a backup: %s", cause.text);
        return DGRAFT_OK;
    }
    return dgraft_why_set(
        why, cause.code == DGRAFT_STATUS_FULL ? cause.code : DGRAFT_STATUS_FOREIGN,
        "the state may hold data that the log and the snapshot lack, and cannot be copied (%.200s). "
        "Correct that; or move the state away, and start with an empty state%s",
        cause.text,
        machine->extension->is_empty == NULL ? ". A program with `is_empty` needs no copy of an empty one" : "");
}

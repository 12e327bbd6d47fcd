/* Decides whether a start must copy an only member's stored state before it replaces that, because the state may have data
 * that is in no snapshot and no log. */
#include "quarantine.h"

/* Returns whether this start replaces a state that may have data. Version 0.3.0 stored no bookmark before the first
 * command. Without `is_empty`, such a state looks like a missing one, and counts only if no snapshot replaces it. */
static bool replaces_data(const struct quarantine *quarantine, const struct dgraft_found *found,
                          const struct loss_marks *loss)
{
    const struct dgraft_state_machine *machine = &quarantine->base->options.machine;
    const struct dgraft_bookmark *bookmark = &quarantine->applier->bookmark;
    const bool has_snapshot = found->snapshot.position.index != 0;
    if (!has_snapshot && loss->beginning == BEGINNING_UNSAVED) {
        return false;
    }
    if (bookmark->position.index != 0) {
        return bookmark->position.index < found->snapshot.position.index || dgraft_loss_voids(loss, bookmark);
    }
    const bool is_cleared = !has_snapshot && machine->extension->clear != NULL &&
                            (loss->lost || dgraft_log_has_command(quarantine->log, found));
    return machine->extension->is_empty != NULL
               ? (has_snapshot || is_cleared) && !machine->extension->is_empty(machine->context)
               : is_cleared && machine->extension->may_predate_log && loss->beginning == BEGINNING_UNKNOWN;
}

/* A stand-in of version 0.3.0 has no stamp, so the snapshots may come from one, and a reported loss may have been its
 * loss. A state that is newer than `found_at` (snapshotter_first.c) cannot be the one that it stood in for. A restored
 * directory has had all data from its beginning. */
static bool may_be_inherited(const struct quarantine *quarantine, const struct loss_marks *loss)
{
    const dgraft_index found_at = quarantine->base->assumed.found_at;
    return quarantine->base->options.machine.extension->may_predate_log && quarantine->peers->admission.origin == 0 &&
           (found_at != 0 ? quarantine->applier->bookmark.position.index <= found_at
                          : loss->beginning != BEGINNING_EMPTY);
}

/* Nothing says where data without a bookmark comes from, unless the member has never voted: then it has not run yet, and has
 * just been restored. */
enum dgraft_status dgraft_quarantine_protect(const struct quarantine *quarantine, const struct dgraft_found *found,
                                             const struct loss_marks *loss, struct dgraft_why *why)
{
    const struct dgraft_state_machine *machine = &quarantine->base->options.machine;
    const bool is_unknown = quarantine->applier->bookmark.position.index == 0;
    const bool copies = machine->extension->copy != NULL && found->vote != 0 &&
                        (is_unknown || may_be_inherited(quarantine, loss)) && replaces_data(quarantine, found, loss) &&
                        (quarantine->base->assumed.found_at != 0 || machine->extension->is_alone(machine));
    return copies ? machine->extension->copy(machine, loss, why) : DGRAFT_OK;
}

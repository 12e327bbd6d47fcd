/* Answers a leader's offer of a suspect snapshot (quarantine.h). This node's state may be the last right one, and its log
 * is about to be replaced. So it first makes a snapshot, which is then set aside.
 *
 * A stored state can be ahead of the sessions after a start, or behind them for lack of room, and a node that needs a
 * snapshot cannot change that. Such a state is copied by itself, as in state_backup.h, and becomes aside.trusted. */
#include "snapshotter_parts.h"

static bool is_trusted(const struct applier *applier)
{
    return applier->checkpoints.wrong_from == 0 && !applier->state_lost && !dgraft_applier_rebuilds(applier);
}

static const struct dgraft_machine_keeper *keeper_of(const struct snapshotter *snapshotter)
{
    const struct dgraft_machine_extension *extension = snapshotter->base->options.machine.extension;
    return extension != NULL && extension->keeper.keep != NULL ? &extension->keeper : NULL;
}

bool dgraft_offer_needs_copy(const struct snapshotter *snapshotter)
{
    const struct applier *applier = snapshotter->applier;
    const dgraft_index index = applier->bookmark.position.index;
    const dgraft_index newest = dgraft_quarantine_newest(snapshotter->quarantine);
    return (dgraft_applier_is_stalled(applier) || dgraft_applier_may_be_ahead(applier)) && is_trusted(applier) &&
           (index > newest || (index == newest && snapshotter->making.replace)) && index > snapshotter->making.copied;
}

/* The newest snapshot may stand in for a save, and a start need not have read it. Returns whether it is being read. */
static bool verifies_newest(struct snapshotter *snapshotter)
{
    const dgraft_index newest = dgraft_quarantine_newest(snapshotter->quarantine);
    if (newest > snapshotter->offer_verified) {
        snapshotter->offer_verified = newest;
        snapshotter->unverified = true;
    }
    return snapshotter->unverified;
}

/* Returns whether snapshotter_retry.c repeats a save that is worth waiting for. */
static bool awaits_retry(struct snapshotter *snapshotter)
{
    const struct snapshot_retry *retry = &snapshotter->retry;
    if (retry->owed && retry->failure == FAILURE_ROOM) {
        dgraft_retry_hasten(snapshotter);
        return true;
    }
    return retry->owed && retry->put_off_since_ns != 0 && retry->failure != FAILURE_PUT_OFF;
}

bool dgraft_offer_saves_first(struct snapshotter *snapshotter)
{
    const struct dgraft_state_machine *machine = &snapshotter->base->options.machine;
    struct snapshot_making *making = &snapshotter->making;
    if (!dgraft_machine_saves(machine) || machine->digest == NULL || !is_trusted(snapshotter->applier) ||
        (snapshotter->retry.put_off_since_ns != 0 && keeper_of(snapshotter) != NULL)) {
        return false;
    }
    if (making->next != MAKE_NONE || snapshotter->applier->in_snapshot_call) {
        return true;
    }
    if (dgraft_offer_needs_copy(snapshotter)) {
        making->copy_wanted = making->copy_wanted || !awaits_retry(snapshotter) || dgraft_retry_is_due(snapshotter);
        return true;
    }
    if (dgraft_snapshotter_too_early(snapshotter)) {
        return verifies_newest(snapshotter);
    }
    if (snapshotter->applier->applied > making->tried) {
        dgraft_snapshotter_want(snapshotter);
        return true;
    }
    return awaits_retry(snapshotter) || (making->replace && snapshotter->retry.failure == FAILURE_NONE) ||
           verifies_newest(snapshotter);
}

/* A program's own files may have lacked the room that the transfer has found since. */
void dgraft_offer_note_arrived(struct snapshotter *snapshotter)
{
    if (snapshotter->retry.failure == FAILURE_OTHER) {
        snapshotter->retry.failure = FAILURE_NONE;
        snapshotter->making.copied = 0;
        snapshotter->making.tried = dgraft_quarantine_newest(snapshotter->quarantine);
    }
}

/* A state that counts as lost while its log is damaged may be whole. */
void dgraft_offer_keep_unsaved(const struct snapshotter *snapshotter)
{
    const struct dgraft_machine_keeper *keeper = keeper_of(snapshotter);
    if (keeper != NULL && snapshotter->applier->checkpoints.wrong_from == 0) {
        keeper->keep(keeper->context);
    }
}

/* Without a digest, this node could never trust the new state. The offer also follows each chunk. That of the next
 * snapshot may arrive while this one is still being checked. */
void dgraft_snapshotter_take_offer(struct snapshotter *snapshotter, dgraft_node_id from, uint64_t digest)
{
    if (digest == snapshotter->receiving.storing.digest) {
        snapshotter->receiving.suspect = digest;
    }
    if (snapshotter->base->options.machine.digest == NULL || dgraft_offer_saves_first(snapshotter)) {
        return;
    }
    dgraft_peers_send_consent(snapshotter->peers, from,
                              (struct dgraft_consent){.snapshot = digest, .kind = DGRAFT_CONSENT_SUSPECT_ACCEPTED});
}

void dgraft_offer_note_copied(struct snapshotter *snapshotter)
{
    struct base *base = snapshotter->base;
    snapshotter->making.copied = snapshotter->making.snapshot.position.index;
    dgraft_base_log(base, DGRAFT_LOG_WARNING,
                    "%s/" DGRAFT_ASIDE_TRUSTED_FILE " is a backup of the state up to entry %llu or later, "
                    "because node %u needs a snapshot that may hold a wrong state to catch up",
                    base->options.directory, (unsigned long long)snapshotter->making.copied, base->identity.node);
    dgraft_snapshotter_drop_made(snapshotter);
    dgraft_retry_note_stored(snapshotter);
}

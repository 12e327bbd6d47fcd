/* Answers a leader's offer of a suspect snapshot (quarantine.h). This node's state may be the last right one, and its log
 * is about to be replaced. So it first makes a snapshot, which is then set aside.
 *
 * A stored state can be ahead of the sessions after a start, or behind them for lack of room, and a node that needs a
 * snapshot cannot change that. Such a state is saved like a backup, and that file becomes aside.trusted. Its sessions do
 * not fit its state, so it gets a cluster id of its own, and no log continues it. */
#include "snapshotter_parts.h"

bool dgraft_offer_needs_copy(const struct snapshotter *snapshotter)
{
    const struct applier *applier = snapshotter->applier;
    const dgraft_index index = applier->bookmark.position.index;
    return (dgraft_applier_is_stalled(applier) || dgraft_applier_may_be_ahead(applier)) && !applier->state_lost &&
           !dgraft_applier_rebuilds(applier) && applier->checkpoints.wrong_from == 0 &&
           index > dgraft_quarantine_newest(snapshotter->quarantine) && index > snapshotter->making.copied &&
           snapshotter->peers->members.applied.count > 0;
}

bool dgraft_offer_saves_first(struct snapshotter *snapshotter)
{
    struct snapshot_making *making = &snapshotter->making;
    if (!dgraft_machine_saves(&snapshotter->base->options.machine)) {
        return false;
    }
    const bool wants = (snapshotter->applier->applied > making->tried || snapshotter->retry.put_off_since_ns != 0) &&
                       !dgraft_snapshotter_too_early(snapshotter) && !dgraft_quarantine_holds(snapshotter->quarantine);
    if (wants) {
        dgraft_snapshotter_want(snapshotter);
    }
    making->copy_wanted = dgraft_offer_needs_copy(snapshotter);
    return wants || making->copy_wanted || making->next != MAKE_NONE;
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
}

/* Answers a leader's offer of a suspect snapshot (quarantine.h). This node's state may be the last right one, and its log
 * is about to be replaced. So it first makes a snapshot, which is then set aside, however long that takes.
 *
 * A stored state can be ahead of the sessions after a start, or behind them for lack of room, and a node that needs a
 * snapshot cannot change that. Nor can it end a rebuild that lacks entries. Such a state is copied by itself, as in
 * state_backup.h, and becomes aside.state-INDEX-HASH. */
#include "snapshotter_parts.h"

/* A leader that neither offers nor withholds its snapshot for this long trusts it again. On a slow link, offers are rare. */
#define OFFER_LAPSES_NS (60 * NS_PER_S)

static bool has_replayed_all(const struct applier *applier)
{
    return applier->rebuild.stage == REBUILD_REPLAYS && applier->applied >= applier->to;
}

bool dgraft_offer_needs_copy(const struct snapshotter *snapshotter)
{
    const struct applier *applier = snapshotter->applier;
    const dgraft_index index = applier->bookmark.position.index;
    const dgraft_index newest = dgraft_quarantine_newest(snapshotter->quarantine);
    return (dgraft_applier_is_stalled(applier) || dgraft_applier_may_be_ahead(applier) || has_replayed_all(applier)) &&
           applier->checkpoints.wrong_from == 0 && !applier->state_lost &&
           (index > newest || (index == newest && snapshotter->making.replace)) && index > snapshotter->making.copied;
}

/* Returns whether a rebuild is yet to give more than the newest snapshot has. A damaged log may need the offered one,
 * and so does a node that awaits an entry. */
static bool awaits_rebuild(const struct snapshotter *snapshotter)
{
    const struct applier *applier = snapshotter->applier;
    struct dgraft_core_status core;
    dgraft_core_status(snapshotter->base->core, &core);
    return dgraft_applier_rebuilds(applier) && !has_replayed_all(applier) && !core.repairing && applier->awaited == 0 &&
           applier->to > dgraft_quarantine_newest(snapshotter->quarantine);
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

bool dgraft_offer_saves_first(struct snapshotter *snapshotter)
{
    const struct dgraft_state_machine *machine = &snapshotter->base->options.machine;
    const struct applier *applier = snapshotter->applier;
    struct snapshot_making *making = &snapshotter->making;
    if (!dgraft_machine_saves(machine) || machine->digest == NULL || applier->checkpoints.wrong_from != 0 ||
        dgraft_keep_replaces_save(snapshotter)) {
        return false;
    }
    if (making->next != MAKE_NONE || applier->in_snapshot_call || awaits_rebuild(snapshotter)) {
        return true;
    }
    if (snapshotter->retry.failure != FAILURE_NONE) {
        dgraft_retry_hasten(snapshotter);
    }
    if (dgraft_offer_needs_copy(snapshotter)) {
        making->copy_wanted = making->copy_wanted || !snapshotter->retry.owed || dgraft_retry_is_due(snapshotter);
        return true;
    }
    if (dgraft_snapshotter_too_early(snapshotter)) {
        return !applier->state_lost && verifies_newest(snapshotter);
    }
    if (applier->applied > making->tried) {
        dgraft_snapshotter_want(snapshotter);
        return true;
    }
    return snapshotter->retry.owed || making->replace || verifies_newest(snapshotter);
}

bool dgraft_offer_has_lapsed(const struct snapshotter *snapshotter)
{
    const struct snapshot_receiving *receiving = &snapshotter->receiving;
    struct dgraft_core_status core;
    dgraft_core_status(snapshotter->base->core, &core);
    const dgraft_time_ns silent_ns =
        snapshotter->base->now_ns - snapshotter->peers->of[receiving->offered_by].suspect.at_ns;
    const bool is_old =
        core.leader != receiving->offered_by || core.term != receiving->offered_in || silent_ns >= OFFER_LAPSES_NS;
    return (core.leader != 0 && is_old) || (core.commit >= receiving->snapshot.position.index && !core.repairing);
}

/* The leader repeats its offer for as long as it would send the snapshot. */
bool dgraft_offer_stands(const struct snapshotter *snapshotter)
{
    const struct peers *peers = snapshotter->peers;
    const dgraft_node_id sender = snapshotter->receiving.offered_by;
    struct dgraft_core_status core;
    dgraft_core_status(snapshotter->base->core, &core);
    return core.leader == sender &&
           dgraft_peers_consent_kind(peers, sender, &peers->of[sender].suspect) == DGRAFT_CONSENT_SUSPECT_OFFERED;
}

/* Without a digest, this node could never trust the new state. The offer also follows each chunk. That of the next
 * snapshot may arrive while this one is still being checked. */
void dgraft_snapshotter_take_offer(struct snapshotter *snapshotter, dgraft_node_id from, uint64_t digest)
{
    if (digest == snapshotter->receiving.storing.digest) {
        snapshotter->receiving.suspect = digest;
        struct dgraft_core_status core;
        dgraft_core_status(snapshotter->base->core, &core);
        snapshotter->receiving.offered_by = from;
        snapshotter->receiving.offered_in = core.term;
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
                    "%s/" DGRAFT_ASIDE_STATE_FORMAT " is a backup of the state up to entry %llu or later, "
                    "because node %u needs a snapshot that may hold a wrong state to catch up",
                    base->options.directory, snapshotter->making.copied, snapshotter->making.sealed.digest,
                    (unsigned long long)snapshotter->making.copied, base->identity.node);
    dgraft_snapshotter_drop_made(snapshotter);
    dgraft_retry_note_stored(snapshotter);
}

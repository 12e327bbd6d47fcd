/* Replaces a state that the program has reported as lost by the newest snapshot (applier_rebuild.c). The snapshot and
 * the log are checked first, because they are on a disk that may just have damaged the state. */
#include "node/driver/reconcile/reconcile.h"
#include "snapshotter_parts.h"

static void load_snapshot(struct snapshotter *snapshotter, const struct dgraft_snapshot *snapshot)
{
    struct applier *applier = snapshotter->applier;
    struct snapshot_loader loader;
    struct dgraft_why why = {.text = "there is no memory for the saved state"};
    bool read = dgraft_loader_begin(&loader, &snapshotter->base->options.machine, snapshot);

    loader.source = dgraft_snapshotter_source(snapshotter);
    dgraft_applier_begin_snapshot_call(applier);
    read = read && dgraft_loader_take_all(&loader) == LOADER_DONE;
    dgraft_applier_end_snapshot_call(applier);
    dgraft_applier_resume(applier);
    if (read && dgraft_extras_load(snapshotter, &loader, &why) == DGRAFT_OK) {
        (void)dgraft_applier_restore_unlocked(applier, &loader); /* it plans the next attempt if it fails */
    } else {
        dgraft_applier_note_not_replaced(applier, loader.unreadable ? snapshotter->unread.text : why.text);
    }
    dgraft_loader_end(&loader);
}

/* Returns whether the state must not be replaced by the snapshot yet. */
static bool must_wait(const struct snapshotter *snapshotter, const struct dgraft_snapshot *snapshot)
{
    const struct base *base = snapshotter->base;
    const struct applier *applier = snapshotter->applier;
    struct dgraft_core_status core;

    dgraft_core_status(base->core, &core);
    if (core.repairing || base->health.damage.noticed || base->health.damage.reported) {
        return true; /* entries are missing, and the program's state may be the best copy of them */
    }
    if (applier->awaited != 0) {
        return true; /* the same if that state is ahead of the log */
    }
    if (base->health.halted || atomic_load(&snapshotter->making.stopped)) {
        return true; /* the node has stopped, or is closing */
    }
    if (base->now_ns < applier->rebuild.at_ns) {
        return true; /* a handover comes first, then the backoff or the operator */
    }
    if (snapshotter->unverified) {
        return true; /* the snapshot may be damaged */
    }

    /* One that was received may be ahead of what the core has handed out. */
    return snapshot->position.index > applier->apply_limit;
}

void dgraft_snapshotter_rebuild(struct snapshotter *snapshotter)
{
    struct applier *applier = snapshotter->applier;
    if (!dgraft_applier_rebuilds(applier)) {
        return;
    }

    const struct dgraft_snapshot snapshot = dgraft_storage_snapshot(snapshotter->log->storage);
    if (applier->rebuild.stage == REBUILD_REPLAYS && applier->applied < snapshot.position.index) {
        dgraft_applier_note_not_replaced(applier, "a newer snapshot has replaced the log");
    }
    if (applier->rebuild.stage != REBUILD_WAITS || !dgraft_jobs_idle(snapshotter->jobs)) {
        return;
    }

    dgraft_snapshotter_drop_buffer(snapshotter);
    if (must_wait(snapshotter, &snapshot)) {
        return;
    }

    snapshotter->making.begun_index = snapshot.position.index;
    dgraft_health_note_save(snapshotter->base, true);
    if (snapshot.position.index != 0 && !snapshotter->rebuild_verified) {
        snapshotter->rebuild_verified = snapshotter->unverified = true;
        return;
    }
    if (!dgraft_applier_check_log(applier, snapshot.position.index)) {
        return;
    }

    snapshotter->rebuild_verified = false;
    if (dgraft_reconcile_rebuild(applier, snapshot.position.index)) {
        load_snapshot(snapshotter, &snapshot);
    }
    dgraft_quarantine_note_loaded(snapshotter->quarantine);
}

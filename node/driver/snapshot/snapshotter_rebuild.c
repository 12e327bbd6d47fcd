/* Replaces a state that the program has reported as lost by the newest snapshot (applier_rebuild.c). The snapshot and
 * the log are checked first, because they are on a disk that may just have damaged the state. */
#include "reconcile.h"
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

/* A snapshot that was received may be ahead of the entries that the core has handed out. While entries are missing or
 * awaited, the program's state may be the best copy of them. */
static bool must_wait(const struct snapshotter *snapshotter, const struct dgraft_snapshot *snapshot)
{
    const struct base *base = snapshotter->base;
    struct dgraft_core_status core;
    dgraft_core_status(base->core, &core);
    return core.repairing || base->now_ns < snapshotter->applier->rebuild.at_ns || base->health.poisoned ||
           base->health.damage.noticed || base->health.damage.reported || atomic_load(&snapshotter->making.stopped) ||
           snapshotter->unverified || snapshotter->applier->awaited != 0 ||
           snapshot->position.index > snapshotter->applier->to;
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
    dgraft_snapshotter_drop_made(snapshotter);
    if (must_wait(snapshotter, &snapshot)) {
        return;
    }
    snapshotter->making.tried = snapshot.position.index;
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

/* Gives a snapshot's state to the state machine, and loads the snapshot that a start begins with. */
#include "snapshotter_parts.h"

#include <assert.h>

enum loader_step dgraft_snapshotter_restore(struct snapshotter *snapshotter, struct snapshot_loader *loader)
{
    if (snapshotter->making.saving != NULL) {
        dgraft_snapshotter_drop_made(snapshotter);
    }
    const enum loader_step step = dgraft_applier_restore(snapshotter->applier, loader);
    if (step == LOADER_DONE) {
        snapshotter->making.tried = loader->snapshot.position.index;
    }
    return step;
}

/* Reads the stored snapshot until the state machine has all of it, or an error occurs. Returns OK or IO; *step has the
 * details. */
static enum dgraft_status load_all(struct snapshotter *snapshotter, struct snapshot_loader *loader,
                                   enum loader_step *step, struct dgraft_why *why)
{
    do {
        size_t got = 0;
        const enum dgraft_status status =
            dgraft_storage_snapshot_read(snapshotter->log->storage, loader->at, loader->bytes, loader->size, &got, why);
        if (status != DGRAFT_OK) {
            return status;
        }
        assert(got == loader->size);
        *step = dgraft_loader_take(loader);
    } while (*step == LOADER_MORE);
    return DGRAFT_OK;
}

/* Explains why the stored snapshot could not be loaded. */
static enum dgraft_status not_loaded(const struct snapshotter *snapshotter, const struct snapshot_loader *loader,
                                     enum loader_step step, struct dgraft_why *why)
{
    const unsigned long long index = loader->snapshot.position.index;
    const char *directory = snapshotter->base->options.directory;
    if (step == LOADER_REFUSED) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "%s: the snapshot at index %llu cannot be used: %s", directory,
                             index, dgraft_refusal_text(loader->refusal));
        return loader->refusal == DGRAFT_REFUSAL_VERSION ? DGRAFT_STATUS_TOO_NEW : DGRAFT_STATUS_DAMAGED;
    }
    if (step == LOADER_NO_MEMORY || step == LOADER_MACHINE_MEMORY) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "no memory for the snapshot at index %llu", index);
        dgraft_why_remedy(why, "; ", "give this process more memory, and start it again");
        return DGRAFT_STATUS_NO_MEMORY;
    }
    if (step == LOADER_TOO_OLD) {
        *why = loader->too_old;
        return why->code;
    }
    if (step == LOADER_NOT_NOW) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_BUSY,
                             "%s: the state machine cannot begin to load the snapshot at index %llu now", directory,
                             index);
        dgraft_why_remedy(why, "; ", "start again when it can");
        return DGRAFT_STATUS_BUSY;
    }
    (void)dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED, "%s: the state machine cannot load the snapshot at index %llu",
                         directory, index);
    dgraft_why_remedy(why, "; ", "if another program made it, such as a newer one, start that one");
    return DGRAFT_STATUS_UNSUPPORTED;
}

enum dgraft_status dgraft_snapshotter_load_stored(struct snapshotter *snapshotter, const struct dgraft_found *found,
                                                  struct dgraft_why *why)
{
    struct snapshot_loader loader;
    enum loader_step step = LOADER_MACHINE;
    enum dgraft_status status = DGRAFT_OK;
    snapshotter->history.is_stale = found->snapshot.position.index != 0;
    if (snapshotter->applier->state_lost) {
        dgraft_applier_clear(snapshotter->applier);
        snapshotter->making.tried = 0;
    }
    if (found->snapshot.position.index == 0 || found->snapshot.position.index <= snapshotter->applier->applied) {
        return snapshotter->applier->applied == 0 ? dgraft_quarantine_load(snapshotter, why) : DGRAFT_OK;
    }
    const bool has = dgraft_applier_has_applied(snapshotter->applier, found->snapshot.position.index);
    if (!dgraft_loader_begin(&loader, has ? NULL : &snapshotter->base->options.machine, &found->snapshot)) {
        step = LOADER_NO_MEMORY;
    } else if (has || dgraft_machine_loads(&snapshotter->base->options.machine)) {
        status = load_all(snapshotter, &loader, &step, why);
    }
    if (status == DGRAFT_OK && has && step == LOADER_DONE &&
        !dgraft_applier_bookmark_fits(snapshotter->applier, found->snapshot.position,
                                      loader.state.sessions.log_time_ns)) {
        status = dgraft_applier_bookmark_differs(snapshotter->applier, why);
    }
    if (status == DGRAFT_OK && has && step == LOADER_DONE &&
        !dgraft_machine_understands(&snapshotter->base->options.machine,
                                    dgraft_sessions_version(&loader.state.sessions), why)) {
        status = why->code;
    }
    if (status == DGRAFT_OK && step == LOADER_DONE) {
        status = dgraft_extras_load(snapshotter, &loader, why);
    }
    if (status == DGRAFT_OK && step == LOADER_DONE) {
        step = dgraft_snapshotter_restore(snapshotter, &loader);
    }
    if (status == DGRAFT_OK && step != LOADER_DONE) {
        status = not_loaded(snapshotter, &loader, step, why);
    }
    dgraft_loader_end(&loader);
    return status == DGRAFT_OK ? dgraft_quarantine_load(snapshotter, why) : status;
}

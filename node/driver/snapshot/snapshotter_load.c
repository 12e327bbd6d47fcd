/* Gives a snapshot's state to the state machine, and loads the snapshot that a start begins with. */
#include "node/driver/reconcile/reconcile.h"
#include "snapshotter_parts.h"

/* A start has more urgent things to read than a snapshot that it does not need. */
#define VERIFY_AFTER_NS (10 * NS_PER_S)

void dgraft_snapshotter_end_saves(struct snapshotter *snapshotter)
{
    if (snapshotter->making.saving != NULL ||
        (snapshotter->backups.stream.saving != NULL && dgraft_machine_freezes(&snapshotter->base->options.machine))) {
        dgraft_snapshotter_drop_buffer(snapshotter);
    }
}

enum loader_step dgraft_snapshotter_restore(struct snapshotter *snapshotter, struct snapshot_loader *loader)
{
    dgraft_snapshotter_end_saves(snapshotter);
    const enum loader_step step = dgraft_applier_restore(snapshotter->applier, loader);
    if (step == LOADER_DONE) {
        snapshotter->making.begun_index = loader->snapshot.position.index;
    }
    return step;
}

static bool read_newest(void *context, uint64_t offset, uint8_t *bytes, size_t size)
{
    struct snapshotter *snapshotter = context;
    size_t got = 0;
    dgraft_applier_note_progress(snapshotter->applier);
    return dgraft_storage_snapshot_read(snapshotter->log->storage, offset, bytes, size, &got, &snapshotter->unread) ==
           DGRAFT_OK;
}

struct loader_source dgraft_snapshotter_source(struct snapshotter *snapshotter)
{
    return (struct loader_source){read_newest, snapshotter};
}

/* Prepares the next quick start, and has the snapshot checked if this was one. Neither is needed to go on. */
static void follow_quick_start(struct snapshotter *snapshotter, const struct snapshot_loader *loader)
{
    const struct dgraft_driver_options *options = &snapshotter->base->options;
    const uint64_t sum = dgraft_snapshot_members_checksum(loader->state.members_index, &loader->state.members);
    struct dgraft_why why;
    if (dgraft_marker_save_hash(options->fs, snapshotter->base->path, MARKER_MEMBERS, snapshotter->applier->disk_id,
                                sum, &why) != DGRAFT_OK) {
        dgraft_base_log(snapshotter->base, DGRAFT_LOG_INFO, "the next start reads all of the snapshot: %s", why.text);
    }
    snapshotter->verify_at_ns = loader->machine == NULL ? snapshotter->base->now_ns + VERIFY_AFTER_NS : 0;
}

/* Explains why the stored snapshot could not be loaded. */
static enum dgraft_status not_loaded(const struct snapshotter *snapshotter, const struct snapshot_loader *loader,
                                     enum loader_step step, struct dgraft_why *why)
{
    const unsigned long long index = loader->snapshot.position.index;
    const char *directory = snapshotter->base->options.directory;
    if (loader->unreadable) {
        *why = snapshotter->unread;
        return why->code;
    }
    if (step == LOADER_REFUSED) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "%s: the snapshot at index %llu cannot be used: %s", directory,
                             index, dgraft_refusal_text(loader->refusal));
        return loader->refusal == DGRAFT_REFUSAL_VERSION ? DGRAFT_STATUS_TOO_NEW : DGRAFT_STATUS_DAMAGED;
    }
    if (step == LOADER_NO_MEMORY || step == LOADER_MACHINE_MEMORY) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "no memory for the snapshot at index %llu", index);
        dgraft_why_remedy(why, "; ", dgraft_loader_memory_remedy(loader));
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

static enum dgraft_status load_snapshot(struct snapshotter *snapshotter, const struct dgraft_found *found,
                                        struct dgraft_why *why)
{
    struct snapshot_loader loader;
    enum loader_step step = LOADER_MACHINE;
    enum dgraft_status status = DGRAFT_OK;

    /* A lost state is replaced later, while the node takes part. */
    const bool has = dgraft_applier_has_applied(snapshotter->applier, found->snapshot.position.index) ||
                     snapshotter->applier->state_lost;
    if (!dgraft_loader_begin(&loader, has ? NULL : &snapshotter->base->options.machine, &found->snapshot)) {
        step = LOADER_NO_MEMORY;
    } else if (has || dgraft_machine_loads(&snapshotter->base->options.machine)) {
        loader.source = dgraft_snapshotter_source(snapshotter);
        step = dgraft_loader_take_all(&loader);
    }
    if (has && step == LOADER_DONE &&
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
    if (status == DGRAFT_OK && dgraft_machine_starts_quickly(&snapshotter->base->options.machine)) {
        follow_quick_start(snapshotter, &loader);
    }

    dgraft_loader_end(&loader);
    return status;
}

/* A running node holds the turn lock while it opens its directory again. There it must not wait for the program's own
 * loop, which may be late, or may wait for that lock. So it leaves the load to a rebuild. */
static void put_off_load(struct snapshotter *snapshotter, dgraft_index index)
{
    struct applier *applier = snapshotter->applier;
    if (!dgraft_base_is_starting(snapshotter->base) &&
        dgraft_machine_dispatch(&snapshotter->base->options.machine) != NULL && !applier->state_lost &&
        index > applier->applied && !dgraft_applier_has_applied(applier, index)) {
        dgraft_applier_report_loss(applier, "it is older than the snapshot that this member has received");
    }
}

enum dgraft_status dgraft_snapshotter_load_stored(struct snapshotter *snapshotter, const struct dgraft_found *found,
                                                  struct dgraft_why *why)
{
    enum dgraft_status status = dgraft_base_is_starting(snapshotter->base)
                                    ? dgraft_quarantine_recall(snapshotter->quarantine, found, why)
                                    : DGRAFT_OK;
    if (status == DGRAFT_OK) {
        const enum snapshot_trust trust =
            snapshotter->quarantine->suspects.first != 0 ? SNAPSHOT_SUSPECT : SNAPSHOT_TRUSTED;
        status = dgraft_reconcile_start(snapshotter->applier, found, trust, why);
    }
    if (status != DGRAFT_OK) {
        return status;
    }

    put_off_load(snapshotter, found->snapshot.position.index);
    if (snapshotter->applier->state_lost && dgraft_applier_rebuilds(snapshotter->applier)) {
        dgraft_applier_rewind(snapshotter->applier); /* the snapshot may be an older one now */
        dgraft_applier_forget_cluster(snapshotter->applier);
        dgraft_applier_reset(snapshotter->applier);
    } else if (snapshotter->applier->state_lost) {
        dgraft_applier_clear(snapshotter->applier);
        snapshotter->making.begun_index = 0;
    }

    const bool is_newer = found->snapshot.position.index > snapshotter->applier->applied;
    const bool begins = is_newer || snapshotter->applier->applied == 0;
    status = is_newer ? load_snapshot(snapshotter, found, why) : DGRAFT_OK;
    if (status != DGRAFT_OK || !begins) {
        return status;
    }
    if (found->damage_count == 0) {
        dgraft_applier_load_cache(snapshotter->applier);
    }

    dgraft_quarantine_note_loaded(snapshotter->quarantine);
    return DGRAFT_OK;
}

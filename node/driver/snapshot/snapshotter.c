/* Opens and closes the snapshotter, takes the results of jobs, and decides which job may use the files next. */
#include "snapshotter_parts.h"

#include <stdlib.h>

void dgraft_snapshotter_open(struct snapshotter *snapshotter, struct applier *applier)
{
    snapshotter->base = applier->base;
    snapshotter->log = applier->log;
    snapshotter->peers = applier->peers;
    snapshotter->sender = applier->sender;
    snapshotter->requests = applier->requests;
    snapshotter->applier = applier;
    atomic_init(&snapshotter->backups.closing, -1);
}

void dgraft_snapshotter_release(struct snapshotter *snapshotter)
{
    struct snapshot_receiving *receiving = &snapshotter->receiving;
    dgraft_snapshotter_drop_made(snapshotter);
    dgraft_snapshotter_trust(snapshotter);
    dgraft_snapshotter_drop_received(snapshotter);
    dgraft_snapshotter_drop_early(snapshotter);
    for (; receiving->queue_count > 0; receiving->queue_count--) {
        dgraft_buffer_release(receiving->queue[receiving->queue_first].buffer);
        receiving->queue_first = (receiving->queue_first + 1) % SNAPSHOT_QUEUE_MAX;
    }
}

void dgraft_snapshotter_reset(struct snapshotter *snapshotter)
{
    dgraft_snapshotter_release(snapshotter);
    snapshotter->drop = false;
}

void dgraft_snapshotter_close(struct snapshotter *snapshotter)
{
    dgraft_snapshotter_release(snapshotter);
    dgraft_backups_close(snapshotter);
    free(snapshotter->chunk.bytes);
    free(snapshotter->cache.writer.bytes);
}

static void verified(struct snapshotter *snapshotter)
{
    struct snapshot_job *job = &snapshotter->job;
    if (job->status == DGRAFT_STATUS_DAMAGED || job->status == DGRAFT_STATUS_IO) {
        dgraft_snapshotter_replace(snapshotter, &job->why);
    } else if (job->status != DGRAFT_OK || job->done) {
        snapshotter->unverified = false;
    }
}

bool dgraft_snapshotter_take_result(struct snapshotter *snapshotter, struct dgraft_event *event)
{
    snapshotter->receiving.restored = LOADER_DONE;
    switch (snapshotter->job.kind) {
    case FILE_NONE:
    case FILE_AWAIT:
    case FILE_SUSPECT:
    case FILE_CACHE:
    case FILE_MARK: /* if it has failed, the next snapshot tries again */
        break;
    case FILE_BEGIN:
    case FILE_WRITE:
    case FILE_SEAL:
    case FILE_CHECK:
    case FILE_PUBLISH:
    case FILE_DISCARD:
        return dgraft_snapshotter_made_further(snapshotter, event);
    case FILE_WRITE_CHUNK:
        dgraft_snapshotter_chunk_stored(snapshotter, event);
        return true;
    case FILE_RECHECK:
    case FILE_LOAD:
    case FILE_TAKE:
        return dgraft_snapshotter_received_further(snapshotter, event);
    case FILE_DROP:
        snapshotter->drop = !snapshotter->job.done;
        snapshotter->history.is_stale = snapshotter->history.is_stale || snapshotter->job.done;
        break;
    case FILE_HISTORY:
        dgraft_history_tended(snapshotter);
        break;
    case FILE_VERIFY:
        verified(snapshotter);
        break;
    case FILE_SCRUB:
        dgraft_snapshotter_scrubbed(snapshotter);
        break;
    }
    return false;
}

bool dgraft_snapshotter_end_job(struct snapshotter *snapshotter, struct dgraft_why *why)
{
    const bool accepted = dgraft_snapshotter_end_received(snapshotter, why);
    snapshotter->job.kind = FILE_NONE;
    atomic_store_explicit(&snapshotter->job.state, FILE_IDLE, memory_order_relaxed);
    return accepted;
}

void dgraft_snapshotter_compact(struct snapshotter *snapshotter)
{
    if (!snapshotter->drop && dgraft_snapshotter_job_state(snapshotter) == FILE_IDLE) {
        snapshotter->drop = dgraft_log_forget_compacted(snapshotter->log);
    }
}

/* Returns the next job. A leader's snapshot comes first, because only a node that is behind receives one. */
static enum file_job next_job(struct snapshotter *snapshotter)
{
    struct snapshot_making *making = &snapshotter->making;
    struct snapshot_quarantine *quarantine = &snapshotter->quarantine;
    const enum file_job received = dgraft_snapshotter_next_received(snapshotter);
    if (received != FILE_NONE) {
        return received;
    }
    if (quarantine->marked.first != quarantine->suspects.first ||
        quarantine->marked.last != quarantine->suspects.last) {
        quarantine->marked = quarantine->suspects;
        return FILE_SUSPECT;
    }
    if (snapshotter->drop) {
        return FILE_DROP;
    }
    if (dgraft_snapshotter_prepare_cache(snapshotter)) {
        return FILE_CACHE;
    }
    if (making->next != FILE_NONE && making->next != FILE_AWAIT) {
        return making->next;
    }
    if (snapshotter->verify_at_ns != 0 && snapshotter->base->now_ns >= snapshotter->verify_at_ns) {
        snapshotter->verify_at_ns = 0;
        snapshotter->unverified = true;
    }
    if (snapshotter->unverified) {
        return FILE_VERIFY;
    }
    if (snapshotter->marked != dgraft_peers_fingerprint(snapshotter->peers) && snapshotter->stats.installed > 0) {
        snapshotter->marked = dgraft_peers_fingerprint(snapshotter->peers);
        return FILE_MARK;
    }
    return dgraft_snapshotter_scrub_due(snapshotter) ? FILE_SCRUB : FILE_NONE;
}

static uint64_t members_sum_for(const struct snapshotter *snapshotter, enum file_job job)
{
    const struct snapshot_state *received = &snapshotter->receiving.loader.state;
    if (!dgraft_machine_starts_quickly(&snapshotter->base->options.machine)) {
        return 0;
    }
    return job == FILE_TAKE ? dgraft_snapshot_members_sum(received->members_index, &received->members)
                            : snapshotter->making.members_sum;
}

bool dgraft_snapshotter_plan(struct snapshotter *snapshotter, struct dgraft_why *why)
{
    struct snapshot_job *job = &snapshotter->job;
    const bool poisoned = snapshotter->base->health.poisoned;
    dgraft_quarantine_tend(snapshotter);
    dgraft_backups_tend(snapshotter);
    dgraft_snapshotter_make(snapshotter);
    if (snapshotter->base->closing || dgraft_snapshotter_job_state(snapshotter) != FILE_IDLE) {
        return true;
    }
    if (!poisoned && !dgraft_snapshotter_can_receive(snapshotter, why)) {
        return false;
    }
    snapshotter->drop = snapshotter->drop || atomic_load(&snapshotter->backups.closing) >= 0;
    /* A poisoned node only finishes removing files, because it may be waiting for that space. */
    if ((!poisoned || dgraft_storage_ran_full(snapshotter->log->storage)) && dgraft_history_is_due(snapshotter)) {
        job->kind = FILE_HISTORY;
    } else {
        job->kind = !poisoned ? next_job(snapshotter) : snapshotter->drop ? FILE_DROP : FILE_NONE;
    }
    if (job->kind != FILE_NONE) {
        job->aside = dgraft_extras_for_job(snapshotter, job->kind);
        job->fingerprint = dgraft_peers_fingerprint(snapshotter->peers);
        job->members_sum = members_sum_for(snapshotter, job->kind);
        job->suspects = snapshotter->quarantine.suspects;
        job->sets_aside = snapshotter->quarantine.stage == QUARANTINE_YIELDS &&
                          snapshotter->making.snapshot.position.index >
                              dgraft_storage_snapshot(snapshotter->log->storage).position.index;
        atomic_store_explicit(&job->state, FILE_READY, memory_order_release);
    }
    return true;
}

dgraft_time_ns dgraft_snapshotter_wake_at(const struct snapshotter *snapshotter)
{
    const struct base *base = snapshotter->base;
    const struct snapshot_making *making = &snapshotter->making;
    const struct snapshot_receiving *receiving = &snapshotter->receiving;
    const dgraft_time_ns look_at_ns = snapshotter->postponing.look_at_ns;
    dgraft_time_ns at = dgraft_snapshotter_scrub_wake_at(snapshotter);
    if (atomic_load(&snapshotter->job.state) == FILE_DONE) {
        return 0;
    }
    const dgraft_time_ns backups_at_ns = dgraft_backups_wake_at(snapshotter);
    const dgraft_time_ns history_at_ns = dgraft_history_wake_at(snapshotter);
    at = backups_at_ns < at ? backups_at_ns : at;
    at = history_at_ns < at ? history_at_ns : at;
    if (making->next == FILE_AWAIT && making->ask_at_ns < at && !base->health.poisoned) {
        at = making->ask_at_ns;
    }
    if (receiving->next == FILE_AWAIT && receiving->load_at_ns > base->now_ns && receiving->load_at_ns < at &&
        !base->health.poisoned) {
        at = receiving->load_at_ns;
    }
    const dgraft_time_ns times[] = {making->room_until_ns, look_at_ns, snapshotter->verify_at_ns,
                                    snapshotter->applier->rebuild.at_ns};
    for (size_t i = 0; i < sizeof times / sizeof times[0]; i++) {
        at = times[i] > base->now_ns && times[i] < at ? times[i] : at;
    }
    return at;
}

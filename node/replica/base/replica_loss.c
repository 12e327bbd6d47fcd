/* Remembers that the program has reported its state as lost (replica_state.h). A stored state still has its bookmark, so
 * a marker file tells the next start. The driver decides when that is removed (quarantine_markers.c). */
#include "node/directory/marker_files.h"
#include "replica_state.h"

#include <stdlib.h>
#include <string.h>

bool dgraft_replica_locate_marker(struct dgraft_replica *replica, struct dgraft_fs *fs, const char *directory)
{
    char place[PATH_MAX];
    static const uint8_t none[DGRAFT_REPLICA_BOOKMARK_BYTES];
    const void *bookmark = replica->program.bookmark;
    dgraft_marker_path(fs, directory, place);
    replica->marker = (struct replica_marker){.fs = replica->program.commit != NULL ? fs : NULL,
                                              .path = strdup(place),
                                              .applies = bookmark != NULL && memcmp(bookmark, none, sizeof none) != 0,
                                              .lock = PTHREAD_MUTEX_INITIALIZER};
    return replica->marker.path != NULL;
}

void dgraft_replica_distrust(void *context)
{
    struct replica_marker *marker = &((struct dgraft_replica *)context)->marker;
    if (marker->fs == NULL || !atomic_load(&marker->applies)) {
        return;
    }
    (void)pthread_mutex_lock(&marker->lock);
    if (!marker->wanted || atomic_load(&marker->missing)) {
        atomic_store(&marker->missing, dgraft_loss_mark(marker->fs, marker->path, NULL) != DGRAFT_OK);
    }
    marker->wanted = true;
    (void)pthread_mutex_unlock(&marker->lock);
}

/* Another thread sets `lost` before it takes the lock, so its mark is never removed. */
void dgraft_replica_trust(void *context)
{
    struct dgraft_replica *replica = context;
    struct replica_marker *marker = &replica->marker;
    if (marker->fs == NULL) {
        return;
    }

    (void)pthread_mutex_lock(&marker->lock);
    if (!atomic_load(&replica->lost)) {
        dgraft_loss_unmark(marker->fs, marker->path);
        marker->wanted = false;
        atomic_store(&marker->missing, false);
    }
    (void)pthread_mutex_unlock(&marker->lock);
}

/* The first cause is kept, because later ones may follow from it. */
void dgraft_replica_note_loss(struct dgraft_replica *replica, const char *why)
{
    (void)pthread_mutex_lock(&replica->lock);
    const bool is_new = !atomic_exchange(&replica->lost, true);
    if (is_new) {
        atomic_fetch_add(&replica->losses, 1);
        free(replica->lost_why);
        replica->lost_why = strndup(why != NULL ? why : "the program has not said why", DGRAFT_WHY_BYTES);
    }
    (void)pthread_mutex_unlock(&replica->lock);
    dgraft_replica_distrust(replica);
}

bool dgraft_replica_is_lost(void *context, struct dgraft_why *why)
{
    struct dgraft_replica *replica = context;
    if (!atomic_load(&replica->lost)) {
        return false;
    }

    (void)pthread_mutex_lock(&replica->lock);
    (void)dgraft_why_set(why, atomic_load(&replica->batch.lacks_room) ? DGRAFT_STATUS_FULL : DGRAFT_STATUS_DAMAGED,
                         "%.300s%s", replica->lost_why != NULL ? replica->lost_why : "the program has not said why",
                         atomic_load(&replica->marker.missing) ? "; " DGRAFT_LOST_FILE
                                                                 " cannot be written, so a start would trust it"
                                                               : "");
    (void)pthread_mutex_unlock(&replica->lock);
    return true;
}

void dgraft_replica_explain_loss(struct dgraft_replica *replica, struct dgraft_why *why)
{
    if (atomic_load(&replica->lost) && replica->lost_why != NULL) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "the program could not build its state: %.400s%s",
                             replica->lost_why,
                             atomic_load(&replica->batch.lacks_room) ? "; free some disk space, and try again" : "");
    }
}

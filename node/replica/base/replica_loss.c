/* Remembers that the program has reported its state as lost (replica_state.h). A stored state still has its bookmark, so
 * a marker file tells the next start. It is empty, because the disk may be full. */
#include "file_names.h"
#include "replica_state.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

void dgraft_replica_recall_loss(struct dgraft_replica *replica, struct dgraft_bookmark *bookmark)
{
    const char *directory = replica->program.directory;
    char here[PATH_MAX] = "";
    char path[2 * PATH_MAX];
    if (replica->program.commit == NULL || (directory[0] != '/' && getcwd(here, sizeof here) == NULL)) {
        return;
    }
    (void)snprintf(path, sizeof path, "%s/%s/" DGRAFT_LOST_FILE, here, directory);
    replica->lost_path = strdup(path);
    if (access(path, F_OK) == 0) {
        atomic_store(&replica->marked_lost, true);
        atomic_store(&replica->lost, bookmark->position.index != 0);
        *bookmark = (struct dgraft_bookmark){.cluster = 0};
    }
}

static void mark_loss(struct dgraft_replica *replica)
{
    const int file = replica->lost_path != NULL ? open(replica->lost_path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600) : -1;
    if (file >= 0) {
        atomic_store(&replica->marked_lost, true);
        (void)fsync(file);
        (void)close(file);
    }
}

/* The first cause is kept, because later ones may follow from it. */
void dgraft_replica_note_loss(struct dgraft_replica *replica, const char *why)
{
    (void)pthread_mutex_lock(&replica->lock);
    const bool is_new = !atomic_exchange(&replica->lost, true);
    if (is_new) {
        free(replica->lost_why);
        replica->lost_why = strndup(why != NULL ? why : "the program has not said why", DGRAFT_WHY_BYTES);
    }
    (void)pthread_mutex_unlock(&replica->lock);
    if (is_new) {
        mark_loss(replica);
    }
}

void dgraft_replica_note_stored(struct dgraft_replica *replica)
{
    if (!atomic_load(&replica->lost) && atomic_exchange(&replica->marked_lost, false)) {
        (void)unlink(replica->lost_path);
        if (atomic_load(&replica->lost)) { /* another thread has just reported it again */
            mark_loss(replica);
        }
    }
}

bool dgraft_replica_is_lost(void *context, struct dgraft_why *why)
{
    struct dgraft_replica *replica = context;
    if (!atomic_load(&replica->lost)) {
        return false;
    }
    (void)pthread_mutex_lock(&replica->lock);
    (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "%.400s",
                         replica->lost_why != NULL ? replica->lost_why : "the program reported that before this start");
    (void)pthread_mutex_unlock(&replica->lock);
    return true;
}

void dgraft_replica_explain_loss(struct dgraft_replica *replica, struct dgraft_why *why)
{
    if (atomic_load(&replica->lost) && replica->lost_why != NULL) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "the program could not build its state: %.400s",
                             replica->lost_why);
    }
}

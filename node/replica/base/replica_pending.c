/* Remembers the operations that were sent, and have had no final answer (replica_operation.h). The program repeats such
 * a call. That call must not end as NOT_DONE while the earlier request can still take effect. */
#include "replica_state.h"

#include <string.h>

static bool is_for(const struct pending_operation *pending, const struct operation *operation)
{
    return pending->kind == operation->kind && pending->id == operation->id && pending->version == operation->version &&
           pending->address_checksum == dgraft_crc32c(0, operation->address, strlen(operation->address));
}

/* Returns the place of an operation; if it has none, the one that was tried longest ago. Called with the lock held. */
static struct pending_operation *place_of(struct dgraft_replica *replica, const struct operation *operation)
{
    struct pending_operation *all = replica->pending;
    struct pending_operation *oldest = all;
    for (size_t i = 0; i < PENDING_MAX; i++) {
        if (is_for(&all[i], operation)) {
            return &all[i];
        }
        if (all[i].tries.newest_ns < oldest->tries.newest_ns) {
            oldest = &all[i];
        }
    }
    return oldest;
}

bool dgraft_pending_find(struct dgraft_replica *replica, const struct operation *operation,
                         struct operation_tries *tries)
{
    (void)pthread_mutex_lock(&replica->lock);
    const struct pending_operation *place = place_of(replica, operation);
    const bool found = is_for(place, operation);
    if (found && tries != NULL) {
        *tries = place->tries;
    }
    (void)pthread_mutex_unlock(&replica->lock);
    return found;
}

void dgraft_pending_note(struct dgraft_replica *replica, const struct operation *operation,
                         const struct operation_tries *tries)
{
    (void)pthread_mutex_lock(&replica->lock);
    *place_of(replica, operation) =
        (struct pending_operation){.kind = operation->kind,
                                   .id = operation->id,
                                   .version = operation->version,
                                   .address_checksum = dgraft_crc32c(0, operation->address, strlen(operation->address)),
                                   .tries = *tries};
    (void)pthread_mutex_unlock(&replica->lock);
}

void dgraft_pending_forget(struct dgraft_replica *replica, const struct operation *operation)
{
    (void)pthread_mutex_lock(&replica->lock);
    struct pending_operation *place = place_of(replica, operation);
    if (is_for(place, operation)) {
        *place = (struct pending_operation){.id = 0};
    }
    (void)pthread_mutex_unlock(&replica->lock);
}

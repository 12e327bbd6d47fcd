/* Prepares disk space ahead of the log. Any thread may do it, while the driver runs a turn or opens its storage
 * again. */
#include "log.h"

/* Protects the storage from being replaced: threads that prepare segments use it while the loop thread may open it
 * again. */
static void hold_storage(const struct log *log)
{
    (void)pthread_rwlock_rdlock((pthread_rwlock_t *)(uintptr_t)&log->storage_lock);
}

static void release_storage(const struct log *log)
{
    (void)pthread_rwlock_unlock((pthread_rwlock_t *)(uintptr_t)&log->storage_lock);
}

void dgraft_log_spare(struct log *log)
{
    hold_storage(log);
    dgraft_storage_spare(log->storage);
    release_storage(log);
}

bool dgraft_log_lacks_space(const struct log *log)
{
    hold_storage(log);
    const bool lacks = dgraft_storage_lacks_room(log->storage);
    release_storage(log);
    return lacks;
}

void dgraft_log_usage(const struct log *log, struct dgraft_storage_usage *usage)
{
    *usage = (struct dgraft_storage_usage){.known = false};
    /* Opening the storage again reads the whole log, which is too long to wait for. */
    if (pthread_rwlock_tryrdlock((pthread_rwlock_t *)(uintptr_t)&log->storage_lock) == 0) {
        if (log->storage != NULL) { /* otherwise it is not open */
            dgraft_storage_get_usage(log->storage, usage);
        }
        release_storage(log);
    }
}

bool dgraft_log_fill(struct log *log)
{
    hold_storage(log);
    const bool more = dgraft_storage_fill(log->storage);
    release_storage(log);
    return more;
}

bool dgraft_log_wants_spare(const struct log *log)
{
    hold_storage(log);
    const bool wants = dgraft_storage_wants_spare(log->storage);
    release_storage(log);
    return wants;
}

bool dgraft_log_wants_fill(const struct log *log)
{
    hold_storage(log);
    const bool wants = dgraft_storage_wants_fill(log->storage);
    release_storage(log);
    return wants;
}

/* The queues through which any thread passes its requests to the driver (struct driver_door). */
#include "driver_parts.h"

/* With more unanswered proposals than this, it is better for threads that propose to let the turn end first. */
#define MANY_PROPOSALS 128u

/* Taking the lock does not change anything that the driver's constness promises. */
static pthread_mutex_t *lock_of(const struct dgraft_driver *driver)
{
    return (pthread_mutex_t *)(uintptr_t)&driver->door.lock;
}

struct driver_door *dgraft_driver_door_lock(struct dgraft_driver *driver)
{
    (void)pthread_mutex_lock(lock_of(driver));
    return &driver->door;
}

/* The caller stores its request before it checks whether the loop sleeps. The loop notes that it sleeps before it
 * checks here. So at least one of them notices the other. */
void dgraft_driver_door_unlock(struct dgraft_driver *driver)
{
    struct driver_door *door = &driver->door;
    const unsigned waiting = (door->proposals.first != NULL ? WAITING_PROPOSALS : 0) |
                             (door->reads.first != NULL ? WAITING_READS : 0) |
                             (door->changes != NULL ? WAITING_CHANGES : 0) |
                             (door->transfer != NULL ? WAITING_TRANSFER : 0) | (door->snapshot ? WAITING_SNAPSHOT : 0);
    if (waiting != atomic_load_explicit(&door->waiting, memory_order_relaxed)) {
        atomic_store(&door->waiting, waiting);
    }
    (void)pthread_mutex_unlock(lock_of(driver));
}

uint32_t dgraft_driver_door_proposals(const struct dgraft_driver *driver)
{
    (void)pthread_mutex_lock(lock_of(driver));
    const uint32_t count = driver->door.proposals.count;
    (void)pthread_mutex_unlock(lock_of(driver));
    return count;
}

void dgraft_driver_door_close(struct dgraft_driver *driver)
{
    dgraft_driver_door_lock(driver)->closed = true;
    dgraft_driver_door_unlock(driver);
}

bool dgraft_driver_answers_many(const struct dgraft_driver *driver)
{
    const uintptr_t thread = atomic_load_explicit(&driver->calls.thread, memory_order_relaxed);
    return thread != 0 && thread != (uintptr_t)pthread_self() &&
           atomic_load_explicit(&driver->proposals.unanswered, memory_order_relaxed) > MANY_PROPOSALS;
}

bool dgraft_driver_door_waits(const struct dgraft_driver *driver)
{
    const unsigned waiting = atomic_load(&driver->door.waiting);
    return driver->proposals.queue.first != NULL ||
           (waiting & (WAITING_PROPOSALS | WAITING_CHANGES | WAITING_TRANSFER)) != 0 ||
           ((waiting & WAITING_SNAPSHOT) != 0 && !driver->room.poisoned) ||
           ((waiting & WAITING_READS) != 0 && driver->reads.groups_count < driver->reads.groups_max);
}

/* Carries the bytes of a `save` from the program's thread to the node's, for the option `own_loop` (replica_save.h).
 *
 * The program's loop must not wait for the disk, so `save` writes to memory. The node's thread stores those bytes while
 * `save` runs, which also shows the apply watchdog that it advances. If the disk is slower, the rest stays in memory. */
#include "replica_save.h"

#include <stdlib.h>

#define WAKE_BYTES ((size_t)256 * 1024) /* so many are worth waking the node's thread */

struct save_relay {
    struct dgraft_replica *replica;
    bool (*save)(struct dgraft_replica *replica, struct dgraft_snapshot_writer *to);
    uint32_t version;
    bool is_saved;
    pthread_mutex_t lock; /* for the rest */
    struct dgraft_snapshot_writer waiting;
    bool is_wanted;
};

static bool keep_bytes(void *context, const uint8_t *bytes, size_t size)
{
    struct save_relay *relay = context;
    (void)pthread_mutex_lock(&relay->lock);
    const size_t before = relay->waiting.size;
    relay->is_wanted = relay->is_wanted && !atomic_load(&relay->replica->closing) &&
                       dgraft_snapshot_write(&relay->waiting, bytes, size);
    const bool is_wanted = relay->is_wanted;
    (void)pthread_mutex_unlock(&relay->lock);

    if (is_wanted && before < WAKE_BYTES && before + size >= WAKE_BYTES) {
        dgraft_dispatcher_wake(&relay->replica->dispatcher);
    }
    return is_wanted;
}

static void save_to_memory(void *argument)
{
    struct save_relay *relay = argument;
    struct dgraft_snapshot_writer to = {.pass_on = keep_bytes, .context = relay, .version = relay->version};
    relay->is_saved = relay->save(relay->replica, &to);
}

/* Takes the bytes that wait, and leaves the emptied buffer `spare` for the next ones. */
static void store_bytes(struct save_relay *relay, struct dgraft_snapshot_writer *spare,
                        struct dgraft_snapshot_writer *to)
{
    (void)pthread_mutex_lock(&relay->lock);
    const struct dgraft_snapshot_writer taken = relay->waiting;
    relay->waiting = *spare;
    (void)pthread_mutex_unlock(&relay->lock);

    if (!dgraft_snapshot_write(to, taken.size > 0 ? (const void *)taken.bytes : "", taken.size)) {
        (void)pthread_mutex_lock(&relay->lock);
        relay->is_wanted = false;
        (void)pthread_mutex_unlock(&relay->lock);
    }

    *spare = taken;
    spare->size = 0;
}

bool dgraft_replica_relay_save(struct dgraft_replica *replica,
                               bool (*save)(struct dgraft_replica *replica, struct dgraft_snapshot_writer *to),
                               struct dgraft_snapshot_writer *to)
{
    struct dispatcher *dispatcher = &replica->dispatcher;
    struct save_relay relay = {
        .replica = replica, .save = save, .version = to->version, .lock = PTHREAD_MUTEX_INITIALIZER, .is_wanted = true};
    struct dgraft_snapshot_writer spare = {.bytes = NULL};
    uint32_t wakes = dgraft_dispatcher_wakes(dispatcher);

    dgraft_dispatcher_offer(dispatcher, save_to_memory, &relay);
    for (bool has_ended = false; !has_ended;) {
        has_ended = dgraft_dispatcher_await(dispatcher, wakes);
        wakes = dgraft_dispatcher_wakes(dispatcher);
        store_bytes(&relay, &spare, to);
    }

    free(spare.bytes);
    free(relay.waiting.bytes);
    (void)pthread_mutex_destroy(&relay.lock);
    return relay.is_saved && relay.is_wanted;
}

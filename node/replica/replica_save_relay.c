/* Carries the bytes of a `save` from the program's thread to the node's, for the option `own_loop` (replica_save.h).
 *
 * The program's loop should not wait for the disk, so `save` writes to a queue in memory. The node's thread stores
 * those bytes while `save` runs, which also shows the apply watchdog that it advances. If the queue is full, or there
 * is no memory to extend it, `save` waits. That cannot deadlock: storing needs nothing from the program's thread. */
#include "replica_save.h"
#include "wire/posix/clock.h"
#include "wire/posix/library_thread.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>
#include <string.h>

#define PIECE_BYTES ((size_t)256 * 1024) /* so many are worth waking the node's thread */
#define PIECES_MAX  128u                 /* replica_async.h promises 32 MiB */

/* A `save` that waits notices this soon that the replica closes, even if the disk hangs. */
#define CLOSING_CHECK_NS (100 * NS_PER_MS)

struct piece {
    struct piece *next;
    size_t size;
    uint8_t bytes[PIECE_BYTES];
};

struct save_relay {
    struct dgraft_replica *replica;
    bool (*save)(struct dgraft_replica *replica, struct dgraft_snapshot_writer *to);
    struct dgraft_snapshot_writer *to; /* for the node's thread */
    uint32_t version;
    bool is_saved;

    pthread_mutex_t lock;  /* for the rest */
    pthread_cond_t stored; /* a piece was freed */
    struct piece *first;
    struct piece *last;
    unsigned pieces; /* in the queue, or being stored */
    bool is_wanted;
    bool lacks_memory; /* even for one piece */
    dgraft_time_ns waited_ns;
};

/* Stores the pieces that are queued now. After a failure, it only frees them. */
static void store_pieces(struct save_relay *relay)
{
    bool is_wanted = dgraft_snapshot_write(relay->to, "", 0); /* the node may have given up */
    (void)pthread_mutex_lock(&relay->lock);
    struct piece *piece = relay->first;
    relay->first = relay->last = NULL;
    relay->is_wanted = relay->is_wanted && is_wanted;

    while (piece != NULL) {
        struct piece *next = piece->next;
        is_wanted = relay->is_wanted;
        (void)pthread_mutex_unlock(&relay->lock);
        is_wanted = is_wanted && dgraft_snapshot_write(relay->to, piece->bytes, piece->size);
        free(piece);
        piece = next;

        (void)pthread_mutex_lock(&relay->lock);
        relay->is_wanted = relay->is_wanted && is_wanted;
        relay->pieces--;
        (void)pthread_cond_signal(&relay->stored);
    }
    (void)pthread_mutex_unlock(&relay->lock);
}

/* Waits, with the lock held, until a piece is stored. It may return early. */
static void await_room(struct save_relay *relay)
{
    const struct dispatcher_host *host = &relay->replica->dispatcher.host;
    const dgraft_time_ns began_ns = host->clock(host->context);
    if (host->run_loop != NULL) { /* in a simulation, this thread is the node's, too */
        (void)pthread_mutex_unlock(&relay->lock);
        store_pieces(relay);
        (void)pthread_mutex_lock(&relay->lock);
    } else {
        const struct timespec until = timespec_of_ns(began_ns + CLOSING_CHECK_NS);
        (void)pthread_cond_timedwait(&relay->stored, &relay->lock, &until);
    }
    relay->waited_ns += host->clock(host->context) - began_ns;
}

/* Appends an empty piece to the queue. Returns false if that is full, or there is no memory. */
static bool add_piece(struct save_relay *relay)
{
    struct piece *piece = relay->pieces < PIECES_MAX ? malloc(sizeof *piece) : NULL;
    if (piece == NULL) {
        return false;
    }

    piece->next = NULL;
    piece->size = 0;
    if (relay->last != NULL) {
        relay->last->next = piece;
    } else {
        relay->first = piece;
    }
    relay->last = piece;
    relay->pieces++;
    return true;
}

/* Copies as many bytes as fit the last piece, and returns their number. */
static size_t fill_piece(struct save_relay *relay, const uint8_t *bytes, size_t size)
{
    struct piece *piece = relay->last;
    const size_t part = dgraft_min_size(size, PIECE_BYTES - piece->size);
    memcpy(piece->bytes + piece->size, bytes, part);
    piece->size += part;
    if (piece->size == PIECE_BYTES) {
        dgraft_dispatcher_wake(&relay->replica->dispatcher);
    }
    return part;
}

static bool queue_bytes(void *context, const uint8_t *bytes, size_t size)
{
    struct save_relay *relay = context;
    (void)pthread_mutex_lock(&relay->lock);
    for (size_t done = 0;;) {
        relay->is_wanted = relay->is_wanted && !atomic_load(&relay->replica->closing);
        if (!relay->is_wanted || done == size) {
            break;
        }

        if ((relay->last != NULL && relay->last->size < PIECE_BYTES) || add_piece(relay)) {
            done += fill_piece(relay, bytes + done, size - done);
        } else if (relay->pieces > 0) {
            await_room(relay);
        } else {
            relay->lacks_memory = true;
            relay->is_wanted = false;
        }
    }

    const bool is_wanted = relay->is_wanted;
    (void)pthread_mutex_unlock(&relay->lock);
    return is_wanted;
}

static void save_to_queue(void *argument)
{
    struct save_relay *relay = argument;
    struct dgraft_replica *replica = relay->replica;
    struct dgraft_snapshot_writer to = {.pass_on = queue_bytes, .context = relay, .version = relay->version};
    relay->is_saved = relay->save(replica, &to);

    /* A program with `freeze` gets here only when its state is backed up before it is replaced. */
    if (relay->is_saved && relay->waited_ns >= NS_PER_MS && replica->program.freeze == NULL &&
        !atomic_load(&replica->closing)) {
        dgraft_replica_log(replica,
                           "the program's loop has stood still for %llu ms, because `save` had to wait for the disk: "
                           "set `freeze`, so that `save` runs on a thread of its own",
                           (unsigned long long)(relay->waited_ns / NS_PER_MS));
    }
}

bool dgraft_replica_relay_save(struct dgraft_replica *replica,
                               bool (*save)(struct dgraft_replica *replica, struct dgraft_snapshot_writer *to),
                               struct dgraft_snapshot_writer *to)
{
    struct dispatcher *dispatcher = &replica->dispatcher;
    struct save_relay relay = {.replica = replica,
                               .save = save,
                               .to = to,
                               .version = to->version,
                               .lock = PTHREAD_MUTEX_INITIALIZER,
                               .is_wanted = true};
    uint32_t wakes = dgraft_dispatcher_wakes(dispatcher);
    dgraft_condition_init(&relay.stored);

    dgraft_dispatcher_offer(dispatcher, save_to_queue, &relay);
    for (bool has_ended = false; !has_ended;) {
        has_ended = dgraft_dispatcher_await(dispatcher, wakes);
        wakes = dgraft_dispatcher_wakes(dispatcher);
        store_pieces(&relay);
    }

    (void)pthread_cond_destroy(&relay.stored);
    (void)pthread_mutex_destroy(&relay.lock);
    to->failed = to->failed || relay.lacks_memory;
    return relay.is_saved && relay.is_wanted;
}

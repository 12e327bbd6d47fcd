/* The structs of calls and the copies of their commands, which are used again and again (replica_call.h). */
#include "replica_call.h"
#include "wire/posix/library_thread.h"
#include "wire/posix/sparse_memory.h"

#include <stdlib.h>
#include <string.h>

/* How much memory for commands the free calls keep together. */
#define KEPT_BYTES_MAX ((size_t)16 * 1024 * 1024)

_Static_assert(DGRAFT_REPLICA_CALLS_MAX <= FORWARD_COMMANDS_MAX, "the driver can have all calls in flight");

bool dgraft_calls_open(struct dgraft_replica *replica)
{
    replica->pool = sparse_calloc(1, sizeof *replica->pool); /* calls that are never used take no memory */
    if (replica->pool == NULL) {
        return false;
    }
    replica->callers = &replica->pool->callers;
    replica->pool->dispatcher = &replica->dispatcher;
    for (int slot = 0; slot < SLOT_KINDS; slot++) {
        dgraft_condition_init(&replica->pool->room[slot]);
    }
    return true;
}

void dgraft_calls_close(struct dgraft_replica *replica)
{
    struct call_pool *pool = replica->pool;
    if (pool == NULL) {
        return;
    }

    for (unsigned i = 0; i < atomic_load(&pool->count); i++) {
        free(pool->calls[i].copy.iov_base);
        free(pool->calls[i].reply.bytes);
    }

    dgraft_replies_free(&pool->replies);
    dgraft_callers_free(&pool->callers);
    free(replica->lost_why);
    free(replica->marker.path);
    for (int slot = 0; slot < SLOT_KINDS; slot++) {
        (void)pthread_cond_destroy(&pool->room[slot]);
    }

    free(pool);
    replica->pool = NULL;
    replica->callers = NULL;
}

static size_t counted_bytes(enum call_slot slot, size_t size)
{
    return slot == SLOT_MAJORITY ? size : 0;
}

/* Called with the lock held. Returns NULL if a limit is reached. */
static struct call *take_free(struct call_pool *pool, enum call_slot slot, size_t size)
{
    const unsigned count = atomic_load_explicit(&pool->count, memory_order_relaxed);
    struct call *call = pool->free;
    if (counted_bytes(slot, size) > DGRAFT_REPLICA_CALL_BYTES_MAX - pool->bytes ||
        pool->taken[slot] == DGRAFT_REPLICA_CALLS_MAX) {
        return NULL;
    }
    if (call == NULL) {
        call = &pool->calls[count];
        atomic_store(&pool->count, count + 1);
    }

    pool->free = call->next;
    pool->taken[slot]++;
    dgraft_counter_add(&pool->metrics->calls, 1);
    pool->bytes += counted_bytes(slot, size);
    pool->kept_bytes -= call->capacity;
    return call;
}

/* Gives a call memory for a command: not too little, and not much more than it counts for. */
static bool fit_copy(struct call *call, size_t size)
{
    enum { SMALL_BYTES = 4096 };
    if (size > call->capacity || (call->capacity > SMALL_BYTES && call->capacity / 4 > size)) {
        const size_t wanted = size + size / 4 + 64;
        free(call->copy.iov_base);
        call->copy.iov_base = malloc(wanted);
        call->capacity = call->copy.iov_base != NULL ? wanted : 0;
    }
    return size <= call->capacity;
}

struct call *dgraft_calls_take(struct dgraft_replica *replica, enum call_slot slot, const void *command, size_t size,
                               dgraft_time_ns deadline_ns)
{
    struct call_pool *pool = replica->pool;
    (void)pthread_mutex_lock(&replica->lock);
    struct call *call = take_free(pool, slot, size);
    while (call == NULL && deadline_ns != 0 && !atomic_load(&replica->closing) &&
           dgraft_replica_clock_ns(replica) < deadline_ns) {
        pool->waiting[slot]++;
        dgraft_replica_wait(replica, &pool->room[slot], &replica->lock, deadline_ns);
        pool->waiting[slot]--;
        call = take_free(pool, slot, size);
    }
    (void)pthread_mutex_unlock(&replica->lock);
    if (call == NULL) {
        return NULL;
    }

    call->replica = replica;
    call->slot = slot;
    call->copy.iov_len = size;
    atomic_store_explicit(&call->holders, 2, memory_order_relaxed);
    if (!fit_copy(call, size)) {
        dgraft_calls_release(call, 2);
        return NULL;
    }
    if (size > 0) {
        memcpy(call->copy.iov_base, command, size);
    }
    return call;
}

void dgraft_calls_release(struct call *call, unsigned holders)
{
    struct dgraft_replica *replica = call->replica;
    struct call_pool *pool = replica->pool;
    void *spare = NULL;
    if (holders < 2 && atomic_fetch_sub(&call->holders, holders) != holders) {
        return;
    }

    dgraft_reply_free(&call->reply);
    (void)pthread_mutex_lock(&replica->lock);
    if (pool->kept_bytes + call->capacity > KEPT_BYTES_MAX) {
        spare = call->copy.iov_base;
        call->copy.iov_base = NULL;
        call->capacity = 0;
    }

    pool->kept_bytes += call->capacity;
    pool->taken[call->slot]--;
    dgraft_counter_add(&pool->metrics->calls, UINT64_MAX); /* one less */
    pool->bytes -= counted_bytes(call->slot, call->copy.iov_len);
    call->next = pool->free;
    pool->free = call;
    if (pool->waiting[call->slot] > 0) {
        (void)pthread_cond_signal(&pool->room[call->slot]);
    }

    (void)pthread_mutex_unlock(&replica->lock);
    free(spare);
}

/* Takes what the program reports about its state, and passes it on when the driver asks (replica_save.h). */
#include "replica_save.h"

#include "node/replica/calls/replica_call.h"

#include <stdio.h>
#include <string.h>

void dgraft_replica_state_lost(struct dgraft_replica *replica, const char *why)
{
    struct dgraft_replica *running = dgraft_replica_running();
    const char *refusal;
    if (running != NULL && (replica == NULL || replica == running)) {
        dgraft_replica_note_loss(running, why);
    } else if (replica == NULL) { /* there is no `log` to tell, and the damaged state is still served */
        (void)fputs("dgraft_replica_state_lost was ignored: outside your functions, pass the replica\n", stderr);
    } else if (dgraft_replica_begin(replica, &refusal) == DGRAFT_REPLICA_STARTED) {
        dgraft_replica_note_loss(replica, why);
        dgraft_replica_wake(replica);
        dgraft_replica_leave(replica);
    }
}

static bool is_in_save(struct dgraft_replica *running)
{
    if (!dgraft_replica_entered(running)) {
        return true; /* on the thread that saves a view */
    }
    const char *function = atomic_load(&running->function);
    return strcmp(function, "save") == 0 || strcmp(function, "freeze") == 0;
}

void dgraft_replica_not_stored(struct dgraft_replica *replica, const char *why)
{
    struct dgraft_replica *running = dgraft_replica_running();
    const bool is_running = running != NULL && (replica == NULL || replica == running);
    if (is_running && running->program.commit != NULL && is_in_save(running)) {
        if (dgraft_replica_is_opener(running)) { /* so that the start does not take the state for unreadable */
            dgraft_replica_save_later(0);
        }
        return;
    }
    if (!is_running || !dgraft_replica_entered(running) || (running->program.commit != NULL && !running->batch.open)) {
        (void)fputs("dgraft_replica_not_stored was ignored: call it in the function that has failed\n", stderr);
        return;
    }

    struct replica_batch *batch = &running->batch;
    if (!batch->open || batch->replaces || batch->is_final) {
        atomic_store(&batch->lacks_room, true);
        dgraft_replica_note_loss(running, why);
    } else if (!batch->rolled_back) {
        batch->rolled_back = true;
        (void)snprintf(batch->why, sizeof batch->why, "%s", why != NULL ? why : "the program has not said why");
    }
}

bool dgraft_replica_rolled_back(void *context, struct dgraft_bookmark *stored, struct dgraft_why *why)
{
    struct replica_batch *batch = &((struct dgraft_replica *)context)->batch;
    if (!batch->rolled_back) {
        return false;
    }
    batch->rolled_back = false;
    *stored = batch->stored;
    (void)dgraft_why_set(why, DGRAFT_STATUS_FULL, "%.400s", batch->why);
    return true;
}

void dgraft_replica_save_later(uint64_t progress)
{
    struct dgraft_replica *running = dgraft_replica_running();
    if (dgraft_replica_entered(running)) {
        running->save_later = true;
        running->progress = progress;
    }
}

bool dgraft_replica_saves_later(void *context, uint64_t *progress)
{
    struct dgraft_replica *replica = context;
    const bool save_later = replica->save_later;
    replica->save_later = false;
    *progress = replica->progress;
    return save_later;
}

void dgraft_replica_note_size(uint64_t bytes)
{
    struct dgraft_replica *running = dgraft_replica_running();
    if (running != NULL) {
        atomic_store_explicit(&running->state_bytes, bytes > 0 ? bytes : 1, memory_order_relaxed);
    }
}

uint64_t dgraft_replica_state_bytes(void *context)
{
    return atomic_load_explicit(&((struct dgraft_replica *)context)->state_bytes, memory_order_relaxed);
}

/* Receives a snapshot, from the leader or another member. Its parts are stored as they arrive. Then the whole is
 * checked and read, and gets its final name only if it can be used. After that the core decides whether it replaces the
 * log. */
#include "driver_parts.h"

#include <assert.h>
#include <stdio.h>

/* How long to wait when the state machine cannot begin to load a snapshot, or there is no memory for it. */
#define LOAD_AGAIN_NS UINT64_C(250000000)

void dgraft_driver_take_store(struct dgraft_driver *driver, const struct dgraft_action_snapshot_store *store,
                              const struct driver_frame *frame)
{
    struct driver_files *files = &driver->files;
    assert(files->stores_count < DRIVER_STORES_MAX && frame != NULL);
    const uint32_t at = (files->stores_first + files->stores_count) % DRIVER_STORES_MAX;
    files->stores[at] = (struct file_store){.snapshot = store->snapshot,
                                            .offset = store->offset,
                                            .bytes = frame->records,
                                            .size = store->bytes,
                                            .buffer = dgraft_buffer_keep(frame->buffer)};
    files->stores_count++;
}

void dgraft_driver_drop_received(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    const bool loaded = files->loader.machine != NULL;
    dgraft_loader_end(&files->loader);
    files->next_received = FILE_NONE;
    if (loaded && dgraft_machine_state_is_lost(&driver->options.machine)) {
        files->state_lost = true;
        driver->more_waits = true;
    }
}

static void tell_stored(struct dgraft_driver *driver, const struct dgraft_snapshot *snapshot, uint64_t offset)
{
    struct dgraft_event event = {.kind = DGRAFT_EVENT_SNAPSHOT_STORED};
    event.u.snapshot_stored = (struct dgraft_event_snapshot_stored){.snapshot = *snapshot, .offset = offset};
    dgraft_driver_step(driver, &event);
}

/* Logs a problem with a leader's snapshot once. */
static void complain(struct dgraft_driver *driver, const struct dgraft_snapshot *snapshot, const char *what,
                     const char *why)
{
    struct driver_files *files = &driver->files;
    if (files->complained != snapshot->digest) {
        files->complained = snapshot->digest;
        dgraft_driver_log(driver, DGRAFT_LOG_WARNING, "the snapshot at index %llu that arrived %s: %s",
                          (unsigned long long)snapshot->position.index, what, why);
    }
}

/* Receives a snapshot again that could not be stored or used, as often as necessary. */
static void begin_anew(struct dgraft_driver *driver, const struct dgraft_snapshot *snapshot, const char *why)
{
    complain(driver, snapshot, "is to be sent again", why);
    driver->files.stats.failed++;
    tell_stored(driver, snapshot, 0);
}

void dgraft_driver_stored(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    const struct file_store store = files->stores[files->stores_first];
    files->stores_first = (files->stores_first + 1) % DRIVER_STORES_MAX;
    files->stores_count--;
    dgraft_buffer_release(store.buffer);
    if (files->status != DGRAFT_OK) {
        files->no_room_at = files->status == DGRAFT_STATUS_FULL ? driver->applied + 1 : 0;
        begin_anew(driver, &store.snapshot, files->why.text);
        return;
    }
    files->stats.chunks_stored++;
    if (store.offset + store.size == store.snapshot.size) {
        files->received = store.snapshot;
        files->next_received = FILE_RECHECK;
    }
    tell_stored(driver, &store.snapshot, store.offset + store.size);
}

/* Stops taking part, because the disk is fine, but this program cannot use the snapshot. */
static void stop(struct dgraft_driver *driver, const char *text, const char *remedy)
{
    struct dgraft_why why = {.text = ""};
    (void)dgraft_why_set(&why, DGRAFT_STATUS_UNSUPPORTED, "%s", text);
    dgraft_why_remedy(&why, "; ", remedy);
    dgraft_driver_poison(driver, &why);
}

static void stop_refused(struct dgraft_driver *driver, enum loader_step step)
{
    if (step == LOADER_MACHINE_MEMORY) {
        stop(driver, "the state machine has no memory for the snapshot that arrived",
             "give this process more memory, and start it again");
    } else {
        stop(driver, "the state machine cannot take up the snapshot that arrived",
             "if the others run another program, such as a newer one, start this node with it");
    }
}

/* Loads a snapshot later that cannot be loaded now. Its file is intact, and stays. */
static void load_later(struct dgraft_driver *driver, const char *why)
{
    struct driver_files *files = &driver->files;
    complain(driver, &files->received, "is to be loaded later", why);
    files->stats.failed++;
    dgraft_loader_end(&files->loader);
    files->next_received = FILE_AWAIT;
    files->load_at_ns = driver->now_ns + LOAD_AGAIN_NS;
}

/* Begins to read a snapshot that is complete and intact. */
static void begin_load(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    files->next_received = FILE_LOAD;
    if (!dgraft_loader_begin(&files->loader, &driver->options.machine, &files->received)) {
        load_later(driver, "out of memory");
    } else if (driver->options.clock != NULL) {
        dgraft_loader_limit(&files->loader, LOADER_PIECE_MIN);
    }
}

/* Adapts the size of pieces to the state machine's speed. With millions of small keys, 1 MiB takes tens of
 * milliseconds. */
static void weigh_piece(struct snapshot_loader *loader, dgraft_time_ns took_ns)
{
    if (took_ns > DRIVER_PIECES_NS) {
        dgraft_loader_limit(loader, (size_t)(loader->piece_max * DRIVER_PIECES_NS / took_ns));
    } else if (took_ns < DRIVER_PIECES_NS / 2) {
        dgraft_loader_limit(loader, 2 * loader->piece_max);
    }
}

static void load_further(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    const dgraft_time_ns begun_ns = dgraft_driver_clock_ns(driver);
    const enum loader_step step = dgraft_loader_take(&files->loader);
    const enum dgraft_refusal refusal = files->loader.refusal;
    switch (step) {
    case LOADER_MORE:
        weigh_piece(&files->loader, dgraft_driver_clock_ns(driver) - begun_ns);
        return;
    case LOADER_DONE:
        files->next_received = FILE_TAKE;
        return;
    case LOADER_REFUSED:
        dgraft_driver_drop_received(driver);
        begin_anew(driver, &files->received, dgraft_refusal_text(refusal));
        return;
    case LOADER_NO_MEMORY:
        load_later(driver, "out of memory");
        return;
    case LOADER_NOT_NOW:
        load_later(driver, "the state machine cannot begin now");
        return;
    case LOADER_MACHINE:
    case LOADER_MACHINE_MEMORY:
        dgraft_driver_drop_received(driver);
        stop_refused(driver, step);
        return;
    }
}

/* Reports the snapshot to the core after it got its name. */
static void received(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    struct dgraft_event event = {.kind = DGRAFT_EVENT_SNAPSHOT_RECEIVED};
    event.u.snapshot_received.snapshot = files->received;
    dgraft_membership_of(&files->loader.state.members, files->loader.state.members_index,
                         &event.u.snapshot_received.membership);
    dgraft_storage_snapshot_adopt(driver->storage, DGRAFT_SNAPSHOT_RECEIVED);
    files->drop = true;
    files->stats.received++;
    files->restored = LOADER_DONE; /* it is not installed if the log has gone on without it */
    dgraft_driver_step(driver, &event);
    dgraft_driver_drop_received(driver);
    if (files->restored != LOADER_DONE) {
        stop_refused(driver, files->restored);
    }
}

void dgraft_driver_received_further(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    if (files->next_received == FILE_NONE) {
        return; /* another one has begun meanwhile */
    }
    if (files->status != DGRAFT_OK) {
        dgraft_driver_drop_received(driver);
        begin_anew(driver, &files->received, files->why.text);
    } else if (files->job == FILE_RECHECK && files->done) {
        begin_load(driver);
    } else if (files->job == FILE_LOAD) {
        load_further(driver);
    } else if (files->job == FILE_TAKE) {
        received(driver);
    }
}

/* Returns whether a snapshot may get its name. The sender's term must be durable as this node's own first. Otherwise a
 * crash could leave a log that begins in a term unknown to the state file, or an older leader could contradict it. Only
 * one snapshot at a time replaces the log. */
static bool may_take(const struct dgraft_driver *driver)
{
    struct dgraft_core_status status;
    if (driver->pending.restart != 0) {
        return false;
    }
    dgraft_core_status(driver->core, &status);
    return status.durable_term == status.term && status.term >= driver->files.received.position.term;
}

enum file_job dgraft_driver_next_received(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    if (files->stores_count > 0) {
        if (!dgraft_machine_loads(&driver->options.machine)) {
            stop(driver, "a leader sends a snapshot, and this program's state machine cannot take one up",
                 "start this node with a program that sets `restore` or `stream`");
            return FILE_NONE;
        }
        if (files->stores[files->stores_first].offset == 0) {
            dgraft_driver_drop_received(driver);
        }
        return FILE_STORE;
    }
    if (files->next_received == FILE_AWAIT && driver->now_ns >= files->load_at_ns) {
        begin_load(driver);
    }
    if (files->next_received == FILE_AWAIT || (files->next_received == FILE_TAKE && !may_take(driver))) {
        return FILE_NONE;
    }
    return files->next_received;
}

void dgraft_driver_install(struct dgraft_driver *driver, const struct dgraft_action_install *install)
{
    struct driver_files *files = &driver->files;
    const struct dgraft_position position = install->position;
    assert(dgraft_position_equal(position, files->received.position) && files->job == FILE_TAKE);
    /* The snapshot may or may not include the proposals made here. */
    dgraft_driver_give_up_after(driver, 0);
    dgraft_driver_overwrite_after(driver, driver->window.first - 1);
    dgraft_window_restart(&driver->window, position.index + 1);
    driver->pending.seq = install->seq;
    driver->pending.log = true;
    driver->pending.keep = position.index;
    driver->pending.restart = position.term;
    driver->durable = position.index;
    driver->commit = position.index > driver->commit ? position.index : driver->commit;
    files->forget = position.index;
    files->restored = dgraft_driver_restore(driver, &files->loader);
    dgraft_driver_install_members(driver, files->loader.state.members_index, &files->loader.state.members);
    files->stats.installed++;
    files->failed = false;
    dgraft_driver_log(driver, DGRAFT_LOG_INFO, "installed the snapshot that arrived, of all entries up to %llu",
                      (unsigned long long)position.index);
}

/* Snapshots that this node makes, compaction, and the snapshot that a start begins with. This file also decides which
 * job may use the files next. driver_install.c handles snapshots from a leader. */
#include "driver_parts.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* When to try again after replacing a damaged snapshot has failed. */
#define RENEW_AGAIN_NS UINT64_C(5000000000)

/* While a follower is being sent a snapshot, the log may grow to this many times the size at which the next one is
 * made. */
#define SENT_LOGS 4u

/* A requested snapshot no longer waits for a follower that is silent for this long, or stores nothing. */
#define SENT_PAUSE_NS UINT64_C(5000000000)

/* How long a requested snapshot waits at most until a follower has received the last one. */
#define WANTED_WAITS_NS UINT64_C(600000000000)

/* A state machine that has nothing to write yet is asked again after the first time, then after twice as long, up to
 * the second. */
#define ASK_FIRST_NS UINT64_C(1000000)
#define ASK_EVERY_NS UINT64_C(50000000)

/* Returns whether it is too early for a snapshot. It would replace the cluster's first entries, by which the nodes
 * recognize each other until the members' list names their disks. The first leader makes it do so. It is also too early
 * while the state machine is ahead of the sessions that the snapshot would contain, or has lost its state. */
static bool too_early(const struct dgraft_driver *driver)
{
    const struct dgraft_members *members = &driver->members.applied;
    uint64_t any = 0;
    for (uint32_t i = 0; i < members->count; i++) {
        any |= members->items[i].store;
    }
    return (driver->members.applied_index != 0 && any == 0) || dgraft_driver_machine_ahead(driver) ||
           driver->files.state_lost;
}

/* Returns the answer to a request for a snapshot. */
static enum dgraft_status may_begin(const struct dgraft_driver *driver)
{
    if (driver->closing || driver->room.poisoned) {
        return DGRAFT_STATUS_CLOSED;
    }
    if (driver->files.wanted || driver->files.next != FILE_NONE || too_early(driver)) {
        return DGRAFT_STATUS_BUSY;
    }
    return DGRAFT_OK;
}

enum dgraft_status dgraft_driver_snapshot(struct dgraft_driver *driver)
{
    struct driver_door *door = dgraft_driver_door_lock(driver);
    const bool saves = dgraft_machine_saves(&driver->options.machine);
    enum dgraft_status status = door->closed ? DGRAFT_STATUS_CLOSED : door->snapshot_status;
    status = status == DGRAFT_OK && !saves ? DGRAFT_STATUS_UNSUPPORTED : status;
    if (status == DGRAFT_OK && door->snapshot) {
        status = DGRAFT_STATUS_BUSY;
    }
    door->snapshot = door->snapshot || status == DGRAFT_OK;
    dgraft_driver_door_unlock(driver);
    return status;
}

enum dgraft_status dgraft_driver_copy_snapshot(struct dgraft_driver *driver, uint64_t offset, void *bytes, size_t size,
                                               size_t *got, dgraft_index *index, struct dgraft_why *why)
{
    *index = dgraft_storage_snapshot(driver->storage).position.index;
    return dgraft_storage_snapshot_copy(driver->storage, offset, bytes, size, got, why);
}

/* Handles a request, and sets the answer to the next one. */
static void take_in(struct dgraft_driver *driver)
{
    if (!dgraft_driver_door_has(driver, WAITING_SNAPSHOT) && driver->door.snapshot_status == may_begin(driver)) {
        return; /* only this function writes the status */
    }
    struct driver_door *door = dgraft_driver_door_lock(driver);
    if (door->snapshot && !driver->files.wanted) {
        driver->files.wanted = true;
        driver->files.wanted_at_ns = driver->now_ns;
        driver->files.progress = 0;
        driver->files.progress_at_ns = driver->now_ns;
    }
    door->snapshot = false;
    door->snapshot_status = may_begin(driver);
    dgraft_driver_door_unlock(driver);
}

static void end_saving(struct dgraft_driver *driver)
{
    if (driver->files.saving != NULL) {
        dgraft_machine_save_end(&driver->options.machine, driver->files.saving);
        driver->files.saving = NULL;
        driver->more_waits = driver->more_waits || driver->applied < driver->applying.to; /* see save_is_urgent */
    }
}

/* Resets the doubts about the newest snapshot, because it is a new one, or was read again completely. */
static void begin_trust(struct driver_files *files)
{
    files->renew = false;
    files->doubted = false;
    files->sent = 0;
}

static void let_go(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    end_saving(driver);
    free(files->made.bytes);
    files->made = (struct dgraft_snapshot_writer){.bytes = NULL};
    files->next = FILE_NONE;
}

static dgraft_term applied_term(const struct dgraft_driver *driver)
{
    const struct window_slot *slot = dgraft_window_at(&driver->window, driver->applied);
    const dgraft_term term = slot != NULL ? slot->entry.term : dgraft_core_term_at(driver->core, driver->applied);
    return term != 0 ? term : dgraft_storage_term_at(driver->storage, driver->applied);
}

/* Returns how many bytes of the log justify a snapshot. */
static uint64_t log_bytes_wanted(const struct dgraft_driver *driver)
{
    const uint64_t snapshot = dgraft_storage_snapshot(driver->storage).size;
    return driver->options.snapshot_log_bytes > snapshot ? driver->options.snapshot_log_bytes : snapshot;
}

/* Returns whether a follower is being sent a snapshot. A newer one would replace it, and the transfer would begin
 * again. So the next snapshot waits until the follower has this one, unless the log grows too long. A follower that has
 * stored a part counts until it was silent for silent_ns. *stored is how much such followers have. */
static bool is_sent(const struct dgraft_driver *driver, dgraft_time_ns silent_ns, uint64_t *stored)
{
    bool sent = false;
    struct dgraft_core_status status;
    const bool long_log =
        driver->applied - driver->files.tried > driver->options.core.compact_slow_max ||
        (driver->options.snapshot_log_bytes != 0 &&
         dgraft_storage_bytes_after(driver->storage, driver->files.tried) > SENT_LOGS * log_bytes_wanted(driver));
    *stored = 0;
    if (!driver->leads || driver->room.told_full || long_log) {
        return false;
    }
    dgraft_core_status(driver->core, &status);
    for (uint32_t i = 0; i < status.peer_count; i++) {
        const struct dgraft_peer_status *peer = &status.peers[i];
        const bool begun = peer->snapshot_offset != 0 && driver->now_ns - peer->heard_at_ns < silent_ns;
        if (peer->snapshot && (peer->recent || begun)) {
            *stored += peer->snapshot_offset;
            sent = true;
        }
    }
    return sent;
}

/* Returns whether a requested snapshot waits, too. Otherwise a follower would never be complete if requests came more
 * often than a transfer takes. But it does not wait for long, because a backup may wait for it. */
static bool wanted_waits(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    uint64_t stored;
    if (!is_sent(driver, SENT_PAUSE_NS, &stored) || driver->now_ns - files->wanted_at_ns >= WANTED_WAITS_NS) {
        return false;
    }
    if (stored > files->progress) {
        files->progress = stored;
        files->progress_at_ns = driver->now_ns;
    }
    return driver->now_ns - files->progress_at_ns < SENT_PAUSE_NS;
}

/* Returns whether the entries applied since the last snapshot take as many bytes of the log as configured, and as many
 * as that snapshot. All snapshots together then write no more to the disk than the log does. Under heavy load the
 * log may grow further first (driver_postpone.c). */
static bool log_is_long(struct dgraft_driver *driver)
{
    const uint64_t wanted = driver->options.snapshot_log_bytes;
    const uint64_t least = log_bytes_wanted(driver);
    const uint64_t behind = wanted != 0 ? dgraft_storage_bytes_after(driver->storage, driver->files.tried) : 0;
    return wanted != 0 && behind >= least &&
           behind - dgraft_storage_bytes_after(driver->storage, driver->applied) >= least &&
           !dgraft_driver_postpones_snapshot(driver, behind);
}

static bool due(struct dgraft_driver *driver)
{
    const struct driver_files *files = &driver->files;
    const uint64_t every = driver->options.snapshot_every;
    uint64_t stored;
    if (too_early(driver) || files->next != FILE_NONE) {
        return false;
    }
    if (files->renew && driver->now_ns >= files->renew_at_ns) {
        return true;
    }
    if (files->wanted) {
        return !wanted_waits(driver);
    }
    if (driver->applied <= files->tried) {
        return false;
    }
    const bool many = every != 0 && driver->applied - files->tried >= every;
    return (many || log_is_long(driver)) && !is_sent(driver, 0, &stored);
}

static void not_made(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    dgraft_driver_log(driver, DGRAFT_LOG_WARNING, "no snapshot was made at index %llu: %s",
                      (unsigned long long)files->snapshot.position.index,
                      files->made.failed ? "out of memory" : "the state machine could not");
    files->stats.failed++;
    files->failed = true;
    let_go(driver);
}

/* Makes the state machine begin to write its state after the newest applied entry. */
static void make(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    const struct dgraft_state_machine *machine = &driver->options.machine;
    const struct dgraft_position position = {driver->applied, applied_term(driver)};
    const dgraft_index newest = dgraft_storage_snapshot(driver->storage).position.index;
    files->wanted = false;
    files->tried = driver->applied;
    files->renew_at_ns = driver->now_ns + RENEW_AGAIN_NS;
    if (!dgraft_machine_saves(machine) || position.term == 0 || driver->members.applied_index == 0 ||
        position.index < newest || (position.index == newest && !files->renew)) {
        return;
    }
    dgraft_driver_store_bookmark(driver, position); /* or the next start would find the snapshot newer */
    files->snapshot = (struct dgraft_snapshot){.position = position};
    files->begun_ns = driver->now_ns;
    files->written = 0;
    files->made_written = 0;
    if (!dgraft_snapshot_state_begin(&files->made, driver->members.applied_index, &driver->members.applied,
                                     &driver->sessions)) {
        not_made(driver);
        return;
    }
    files->saving = dgraft_machine_save_begin(machine);
    if (files->saving == NULL) {
        not_made(driver);
        return;
    }
    files->next = FILE_BEGIN;
}

/* Waits because the state machine has no more to write yet, or has used up its time. It is asked again in the next turn
 * if it has just written some bytes; otherwise soon at first, later every 50 ms. */
static void await_piece(struct dgraft_driver *driver, size_t written)
{
    struct driver_files *files = &driver->files;
    files->ask_after_ns = files->ask_after_ns == 0 ? ASK_FIRST_NS : 2 * files->ask_after_ns;
    files->ask_after_ns = files->ask_after_ns < ASK_EVERY_NS ? files->ask_after_ns : ASK_EVERY_NS;
    files->ask_after_ns = written > 0 ? 0 : files->ask_after_ns;
    files->ask_at_ns = driver->now_ns + (written > 0 ? 1 : files->ask_after_ns);
    files->next = FILE_AWAIT;
}

/* Makes the state machine fill the buffer again, after it was written to the disk, until there is enough for a write.
 * After the last piece the buffer may stay empty. */
static void make_further(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    const size_t rest = files->made.size - files->made_written;
    if (rest >= DRIVER_SLICE_BYTES || (rest > 0 && files->saving == NULL)) {
        files->next = FILE_WRITE;
        return;
    }
    /* All writes but the last have the same size, so that storage can bypass the page cache. */
    if (files->made_written > 0) {
        memmove(files->made.bytes, files->made.bytes + files->made_written, rest);
    }
    files->made.size = rest;
    files->made_written = 0;
    const dgraft_time_ns until_ns = dgraft_driver_clock_ns(driver) + DRIVER_PIECES_NS;
    bool pauses = false;
    while (files->saving != NULL && !pauses && files->made.size < DRIVER_SLICE_BYTES) {
        const size_t before = files->made.size;
        const enum dgraft_save_step step =
            dgraft_machine_save_piece(&driver->options.machine, files->saving, &files->made);
        /* An empty piece that is not the last would be followed by others for ever. */
        if (step == DGRAFT_SAVE_FAILED || files->made.failed ||
            (step == DGRAFT_SAVE_MORE && files->made.size == before)) {
            not_made(driver);
            return;
        }
        if (step == DGRAFT_SAVE_DONE) {
            end_saving(driver);
        }
        pauses = step == DGRAFT_SAVE_WAIT || (step == DGRAFT_SAVE_MORE && dgraft_driver_clock_ns(driver) > until_ns);
    }
    if (files->made.size < DRIVER_SLICE_BYTES && pauses) {
        await_piece(driver, files->made.size - rest);
        return;
    }
    files->ask_after_ns = 0;
    files->next = files->made.size > 0 ? FILE_WRITE : FILE_SEAL;
}

void dgraft_driver_watch_snapshot(struct dgraft_driver *driver, dgraft_node_set receivers, uint64_t offset,
                                  uint32_t bytes)
{
    struct driver_files *files = &driver->files;
    if (offset == 0) {
        files->doubted = files->doubted || (files->sent & receivers) != 0;
        files->sent &= ~receivers;
    }
    if (offset + bytes == dgraft_storage_snapshot(driver->storage).size) {
        files->sent |= receivers;
    }
}

void dgraft_driver_renew_snapshot(struct dgraft_driver *driver, const struct dgraft_why *why)
{
    struct driver_files *files = &driver->files;
    files->doubted = false;
    if (!dgraft_machine_saves(&driver->options.machine)) {
        driver->damage.noticed = true; /* other members must supply what it holds */
        driver->damage.why = *why;
        driver->more_waits = true;
        return;
    }
    if (!files->renew) {
        files->renew = true;
        files->renew_at_ns = 0;
        dgraft_driver_log(driver, DGRAFT_LOG_WARNING, "%s; a new snapshot takes its place", why->text);
    }
}

static void proved(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    if (files->status == DGRAFT_STATUS_DAMAGED || files->status == DGRAFT_STATUS_IO) {
        dgraft_driver_renew_snapshot(driver, &files->why);
    } else if (files->status != DGRAFT_OK || files->done) {
        files->doubted = false;
    }
}

/* Returns the index up to which the log before an entry takes more room than it may; 0: it does not. */
static dgraft_index tail_begins(const struct dgraft_driver *driver, dgraft_index last)
{
    const uint64_t behind = dgraft_storage_bytes_after(driver->storage, last);
    dgraft_index from = 0;
    dgraft_index to = driver->options.snapshot_tail_bytes != 0 ? last : 0;
    while (from < to) { /* finds the first entry after which little enough follows */
        const dgraft_index middle = from + (to - from) / 2;
        if (dgraft_storage_bytes_after(driver->storage, middle) - behind > driver->options.snapshot_tail_bytes) {
            from = middle + 1;
        } else {
            to = middle;
        }
    }
    return from;
}

/* Reports a durable snapshot of this node to the core. */
static void made(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    struct dgraft_event event = {.kind = DGRAFT_EVENT_SNAPSHOT};
    event.u.snapshot.snapshot = files->snapshot;
    event.u.snapshot.tail_begins = tail_begins(driver, files->snapshot.position.index);
    let_go(driver);
    dgraft_storage_snapshot_adopt(driver->storage, DGRAFT_SNAPSHOT_OWN);
    begin_trust(files);
    driver->damage.noticed = driver->damage.noticed || driver->damage.saves_first;
    driver->more_waits = driver->more_waits || driver->damage.saves_first;
    files->drop = true;
    dgraft_driver_rest_after_snapshot(driver, files->begun_ns);
    files->stats.made++;
    files->failed = false;
    dgraft_driver_log(driver, DGRAFT_LOG_INFO, "a snapshot of all up to entry %llu is stored: %llu bytes",
                      (unsigned long long)event.u.snapshot.snapshot.position.index,
                      (unsigned long long)event.u.snapshot.snapshot.size);
    dgraft_driver_step(driver, &event);
}

static void made_further(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    if (files->status != DGRAFT_OK) {
        dgraft_driver_log(driver, DGRAFT_LOG_WARNING, "a snapshot was not stored: %s", files->why.text);
        files->stats.failed++;
        files->failed = true;
        let_go(driver);
    } else if (files->job == FILE_BEGIN || files->job == FILE_WRITE) {
        make_further(driver);
    } else if (files->job == FILE_SEAL) {
        files->next = FILE_CHECK;
    } else if (files->job == FILE_CHECK) {
        files->next = files->done ? FILE_PUBLISH : FILE_CHECK;
    } else {
        made(driver);
    }
}

/* Removes compacted entries from the store's memory, if neither a write nor work on files uses them. */
static void forget(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    if (files->forget == 0 || files->drop || driver->pending.restart != 0 ||
        atomic_load_explicit(&driver->writing.state, memory_order_acquire) != WRITE_IDLE ||
        atomic_load_explicit(&files->state, memory_order_relaxed) != FILE_IDLE) {
        return;
    }
    dgraft_storage_forget(driver->storage, files->forget);
    files->forget = 0;
    files->drop = true;
}

void dgraft_driver_compact(struct dgraft_driver *driver, const struct dgraft_action_compact *compact)
{
    driver->files.forget = compact->position.index;
}

void dgraft_driver_take_file_work(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    if (atomic_load_explicit(&files->state, memory_order_acquire) == FILE_DONE) {
        switch (files->job) {
        case FILE_NONE:
        case FILE_AWAIT:
            break;
        case FILE_BEGIN:
        case FILE_WRITE:
        case FILE_SEAL:
        case FILE_CHECK:
        case FILE_PUBLISH:
            made_further(driver);
            break;
        case FILE_STORE:
            dgraft_driver_stored(driver);
            break;
        case FILE_RECHECK:
        case FILE_LOAD:
        case FILE_TAKE:
            dgraft_driver_received_further(driver);
            break;
        case FILE_DROP:
            files->drop = !files->done;
            break;
        case FILE_PROVE:
            proved(driver);
            break;
        case FILE_SCRUB:
            dgraft_driver_scrubbed(driver);
            break;
        }
        files->job = FILE_NONE;
        atomic_store_explicit(&files->state, FILE_IDLE, memory_order_relaxed);
    }
    forget(driver);
}

/* Returns the next job. A leader's snapshot comes first, because only a node that is behind receives one. */
static enum file_job next_job(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    const enum file_job received = dgraft_driver_next_received(driver);
    if (received != FILE_NONE) {
        return received;
    }
    if (files->drop) {
        return FILE_DROP;
    }
    if (files->next != FILE_NONE && files->next != FILE_AWAIT) {
        return files->next;
    }
    if (files->doubted) {
        return FILE_PROVE;
    }
    return dgraft_driver_scrub_due(driver) ? FILE_SCRUB : FILE_NONE;
}

static void plan_job(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    if (atomic_load_explicit(&files->state, memory_order_relaxed) != FILE_IDLE) {
        return;
    }
    /* A poisoned node only finishes removing files, because it may be waiting for that space. */
    files->job = !driver->room.poisoned ? next_job(driver) : files->drop ? FILE_DROP : FILE_NONE;
    if (files->job != FILE_NONE) {
        atomic_store_explicit(&files->state, FILE_READY, memory_order_release);
    }
}

void dgraft_driver_plan_file_work(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    take_in(driver);
    if (driver->closing) {
        return;
    }
    if (!driver->room.poisoned && due(driver)) {
        make(driver);
        take_in(driver);
    }
    if (!driver->room.poisoned && files->next == FILE_AWAIT && driver->now_ns >= files->ask_at_ns) {
        make_further(driver);
    }
    plan_job(driver);
}

enum loader_step dgraft_driver_restore(struct dgraft_driver *driver, struct snapshot_loader *loader)
{
    struct snapshot_state *state = &loader->state;
    const dgraft_index index = loader->snapshot.position.index;
    /* The snapshot being made is older. */
    if (driver->files.saving != NULL) {
        let_go(driver);
    }
    const struct dgraft_position position = loader->snapshot.position;
    const uint64_t log_time_ns = state->sessions.log_time_ns;
    const bool newer =
        !dgraft_driver_has_applied(driver, index) || !dgraft_driver_bookmark_fits(driver, position, log_time_ns);
    const enum loader_step step = newer ? dgraft_loader_hand_over(loader) : LOADER_DONE;
    if (step != LOADER_DONE) {
        return step;
    }
    state->sessions.stats = driver->sessions.stats;
    dgraft_sessions_free(&driver->sessions);
    driver->sessions = state->sessions;
    state->sessions = (struct sessions){.items = NULL};
    driver->members.applied = state->members;
    driver->members.applied_index = state->members_index;
    driver->applied = index;
    atomic_store(&driver->machine_at, index);
    driver->applying.to = index;
    driver->files.tried = index;
    dgraft_driver_see_time(driver, driver->sessions.log_time_ns);
    if (newer) {
        dgraft_driver_set_bookmark(driver, position);
    }
    return LOADER_DONE;
}

/* Reads the store's snapshot until the state machine has all of it, or an error occurs. Returns OK or IO; *step has the
 * details. */
static enum dgraft_status load_all(struct dgraft_driver *driver, struct snapshot_loader *loader, enum loader_step *step,
                                   struct dgraft_why *why)
{
    do {
        size_t got = 0;
        const enum dgraft_status status =
            dgraft_storage_snapshot_read(driver->storage, loader->at, loader->bytes, loader->size, &got, why);
        if (status != DGRAFT_OK) {
            return status;
        }
        assert(got == loader->size);
        *step = dgraft_loader_take(loader);
    } while (*step == LOADER_MORE);
    return DGRAFT_OK;
}

/* Explains why the store's snapshot could not be loaded. */
static enum dgraft_status not_loaded(const struct dgraft_driver *driver, const struct snapshot_loader *loader,
                                     enum loader_step step, struct dgraft_why *why)
{
    const unsigned long long index = loader->snapshot.position.index;
    const char *directory = driver->options.directory;
    if (step == LOADER_REFUSED) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "%s: the snapshot at index %llu cannot be used: %s", directory,
                             index, dgraft_refusal_text(loader->refusal));
        return loader->refusal == DGRAFT_REFUSAL_VERSION ? DGRAFT_STATUS_TOO_NEW : DGRAFT_STATUS_DAMAGED;
    }
    if (step == LOADER_NO_MEMORY || step == LOADER_MACHINE_MEMORY) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "no memory for the snapshot at index %llu", index);
        dgraft_why_remedy(why, "; ", "give this process more memory, and start it again");
        return DGRAFT_STATUS_NO_MEMORY;
    }
    if (step == LOADER_NOT_NOW) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_BUSY,
                             "%s: the state machine cannot begin to load the snapshot at index %llu now", directory,
                             index);
        dgraft_why_remedy(why, "; ", "start again when it can");
        return DGRAFT_STATUS_BUSY;
    }
    (void)dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED,
                         "%s: the state machine cannot take up the snapshot at index %llu", directory, index);
    dgraft_why_remedy(why, "; ", "if another program made it, such as a newer one, start that one");
    return DGRAFT_STATUS_UNSUPPORTED;
}

/* Returns the state machine and the node's own part of the state to what they are before the first entry. */
static void clear_state(struct dgraft_driver *driver)
{
    const struct dgraft_state_machine *machine = &driver->options.machine;
    dgraft_driver_log(driver, DGRAFT_LOG_WARNING,
                      "the state machine made room for a snapshot that was not installed: rebuilding its state from "
                      "this node's snapshot and log");
    machine->stream->state_clear(machine->context);
    struct sessions cleared = {.stats = driver->sessions.stats};
    dgraft_sessions_free(&driver->sessions);
    driver->sessions = cleared;
    driver->members.applied = (struct dgraft_members){.count = 0};
    driver->members.applied_index = 0;
    driver->applied = 0;
    atomic_store(&driver->machine_at, 0);
    driver->applying.to = 0;
    driver->applying.bookmark = (struct dgraft_bookmark){.cluster = 0};
    driver->pace = (struct driver_pace){.from = 0};
    driver->files.tried = 0;
    driver->files.state_lost = false;
}

enum dgraft_status dgraft_driver_meet_snapshot(struct dgraft_driver *driver, const struct dgraft_found *found,
                                               struct dgraft_why *why)
{
    struct snapshot_loader loader;
    enum loader_step step = LOADER_MACHINE;
    enum dgraft_status status = DGRAFT_OK;
    if (driver->files.state_lost) {
        clear_state(driver);
    }
    if (found->snapshot.position.index == 0 || found->snapshot.position.index <= driver->applied) {
        return DGRAFT_OK;
    }
    const bool has = dgraft_driver_has_applied(driver, found->snapshot.position.index);
    if (!dgraft_loader_begin(&loader, has ? NULL : &driver->options.machine, &found->snapshot)) {
        step = LOADER_NO_MEMORY;
    } else if (has || dgraft_machine_loads(&driver->options.machine)) {
        status = load_all(driver, &loader, &step, why);
    }
    if (status == DGRAFT_OK && has && step == LOADER_DONE &&
        !dgraft_driver_bookmark_fits(driver, found->snapshot.position, loader.state.sessions.log_time_ns)) {
        status = dgraft_driver_bookmark_differs(driver, why);
    }
    if (status == DGRAFT_OK && step == LOADER_DONE) {
        step = dgraft_driver_restore(driver, &loader);
    }
    if (status == DGRAFT_OK && step != LOADER_DONE) {
        status = not_loaded(driver, &loader, step, why);
    }
    dgraft_loader_end(&loader);
    return status;
}

void dgraft_driver_end_files(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    let_go(driver);
    begin_trust(files);
    dgraft_driver_drop_received(driver);
    for (; files->stores_count > 0; files->stores_count--) {
        dgraft_buffer_release(files->stores[files->stores_first].buffer);
        files->stores_first = (files->stores_first + 1) % DRIVER_STORES_MAX;
    }
}

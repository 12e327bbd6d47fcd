/* Saves the state for the replica, and writes checkpoints (sql_machine.h). */
#include "sql_machine_parts.h"

#include "wire/posix/library_thread.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* After this much log a checkpoint is begun, and the one before it is awaited. So a start applies twice as much at
 * most, besides one large commit. */
#define CHECKPOINT_AFTER_BYTES (UINT64_C(64) << 20)

/* A file may be longer than its database by SHRUNK_BYTES + size / SHRUNK_SHARE. */
#define SHRUNK_BYTES (UINT64_C(4) << 20)
#define SHRUNK_SHARE 16u

struct saving {
    struct sql_machine *machine;
    uint64_t number;
    struct sql_frozen frozen;
    uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];
};

/* Returns NULL if the state is lost, or has no bookmark of its own. */
static struct saving *begin_saving(struct sql_machine *machine)
{
    (void)pthread_mutex_lock(&machine->lock);
    struct saving *saving = machine->fault == 0 && sql_apply_is_at_bookmark(machine) ? malloc(sizeof *saving) : NULL;
    if (saving != NULL) {
        saving->machine = machine;
        saving->number = ++machine->checkpoints.begun;
        machine->checkpoints.has_parts = machine->state.ledger.staged_bytes != 0;
        sql_state_freeze(&machine->state, &saving->frozen);
        memcpy(saving->bookmark, machine->bookmark, sizeof saving->bookmark);
    }
    (void)pthread_mutex_unlock(&machine->lock);
    return saving;
}

static void end_saving(struct saving *saving)
{
    sql_frozen_free(&saving->frozen);
    free(saving);
}

static bool is_bookmark(const uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES])
{
    static const uint8_t none[DGRAFT_REPLICA_BOOKMARK_BYTES];
    return memcmp(bookmark, none, sizeof none) != 0;
}

static bool may_checkpoint(const struct saving *saving)
{
    const struct sql_machine *machine = saving->machine;
    return saving->number > machine->checkpoints.written && machine->checkpoints.sync_error == 0 &&
           is_bookmark(saving->bookmark) && sql_is_file_at(machine->held, machine->directory);
}

/* A later start must not take the checkpoint of a half-rebuilt file for the newest version. Returns whether it would not. */
static bool mark_rebuilding(struct sql_machine *machine)
{
    char path[PATH_MAX];
    (void)sql_directory_path(machine->directory, SQL_REBUILDING_NAME, path);
    (void)pthread_mutex_lock(&machine->lock);
    const bool is_needed = machine->is_rebuilding;
    const bool exists = is_needed && sql_is_file_at(machine->held, machine->directory) &&
                        (mknod(path, S_IFREG | 0600, 0) == 0 || errno == EEXIST);
    (void)pthread_mutex_unlock(&machine->lock);
    return !is_needed || (exists && sql_directory_sync(machine->directory) == 0);
}

static void tend_rebuilding(struct sql_machine *machine)
{
    char path[PATH_MAX];
    (void)pthread_mutex_lock(&machine->lock);
    if (machine->is_rebuilding && !machine->unconfirmed && machine->fault == 0 &&
        machine->state.ledger.version >= machine->newest_version && sql_is_file_at(machine->held, machine->directory)) {
        (void)unlink(sql_directory_path(machine->directory, SQL_REBUILDING_NAME, path));
        machine->is_rebuilding = false;
    }
    (void)pthread_mutex_unlock(&machine->lock);
}

/* Returns whether it is written. A missing checkpoint only slows down the next start. */
static bool try_checkpoint(struct saving *saving)
{
    struct sql_machine *machine = saving->machine;
    struct sql_checkpoints *checkpoints = &machine->checkpoints;
    int error = ECANCELED;
    if (!mark_rebuilding(machine)) {
        return false;
    }

    (void)pthread_mutex_lock(&checkpoints->lock);
    const bool is_wanted = may_checkpoint(saving);
    if (is_wanted) {
        checkpoints->sync_error = sql_view_sync(&saving->frozen.view);
    }
    if (is_wanted && checkpoints->sync_error == 0) {
        error = sql_checkpoint_write(machine->directory, &saving->frozen, saving->bookmark);
        if (sql_is_full(error) && sql_reserve_lend_to_checkpoint(&machine->reserve, saving->frozen.ledger.file_bytes)) {
            error = sql_checkpoint_write(machine->directory, &saving->frozen, saving->bookmark);
            (void)sql_reserve_refill(&machine->reserve, saving->frozen.ledger.file_bytes);
        }
        checkpoints->written = saving->number;
    }
    (void)pthread_mutex_unlock(&checkpoints->lock);
    return error == 0;
}

/* After a failed sync, the file's contents are unknown. Only the replica's threads can report that. */
static void report_failed_sync(struct sql_machine *machine)
{
    const int error = machine->checkpoints.sync_error;
    if (error != 0) {
        sql_machine_lose(machine, NULL, error);
    }
}

/* Returns whether the checkpoint was written. With `cuts`, it then cuts the file to the database's size, so no command
 * may be applied meanwhile. If that fails, the file only stays longer. */
static bool end_with_checkpoint(struct saving *saving, bool cuts)
{
    const bool is_written = try_checkpoint(saving);
    if (is_written && cuts) {
        (void)sql_image_resize(saving->frozen.view.image, saving->frozen.ledger.file_bytes);
    }
    end_saving(saving);
    return is_written;
}

static void *run_checkpoint(void *saving)
{
    (void)end_with_checkpoint(saving, false);
    return NULL;
}

static void await_thread(struct sql_checkpoints *checkpoints)
{
    if (checkpoints->has_thread) {
        (void)pthread_join(checkpoints->thread, NULL);
        checkpoints->has_thread = false;
    }
}

/* Returns whether the database has shrunk enough to be worth a checkpoint. A replay may still need that space. */
static bool has_shrunk(struct sql_machine *machine)
{
    const uint64_t bytes = machine->state.ledger.file_bytes;
    if (machine->state.image == NULL ||
        sql_image_size(machine->state.image) <= bytes + bytes / SHRUNK_SHARE + SHRUNK_BYTES) {
        return false;
    }
    (void)pthread_mutex_lock(&machine->lock);
    const bool unconfirmed = machine->unconfirmed;
    (void)pthread_mutex_unlock(&machine->lock);
    return !unconfirmed;
}

/* The batch waits for a checkpoint if a start would build a second file without it, or if it frees space. After a failure,
 * the latter is tried again when the disk's free space has changed. */
void sql_saving_note_batch(struct sql_machine *machine)
{
    struct sql_checkpoints *checkpoints = &machine->checkpoints;
    tend_rebuilding(machine);
    const bool is_first = checkpoints->has_none && machine->state.ledger.version > 0;
    const bool frees = has_shrunk(machine);
    const bool is_futile = frees && checkpoints->failed_with != 0 &&
                           checkpoints->failed_with == sql_reserve_free_bytes(&machine->reserve) + 1;
    const bool is_urgent = checkpoints->is_replaced || (frees && !is_futile) || is_first;
    const bool is_outdated = checkpoints->has_parts || checkpoints->log_bytes >= CHECKPOINT_AFTER_BYTES;

    /* Within a large commit, each checkpoint would repeat all its parts. */
    const bool is_due =
        checkpoints->is_replaced || (machine->state.ledger.staged_bytes == 0 && (is_urgent || is_outdated));
    struct saving *saving = is_due && is_bookmark(machine->bookmark) ? begin_saving(machine) : NULL;
    if (saving != NULL) {
        await_thread(checkpoints);
        checkpoints->has_thread =
            !is_urgent && dgraft_thread_create(&checkpoints->thread, NULL, run_checkpoint, saving) == 0;
        if (!checkpoints->has_thread) {
            const bool is_written = end_with_checkpoint(saving, frees);
            checkpoints->failed_with = frees && !is_written ? sql_reserve_free_bytes(&machine->reserve) + 1 : 0;
        }
        checkpoints->is_replaced = false;
        checkpoints->has_none = machine->state.ledger.version == 0; /* a cleared state has no bookmark */
        checkpoints->log_bytes = 0;
    }
    report_failed_sync(machine);
}

void sql_machine_note_caught_up(struct sql_machine *machine)
{
    tend_rebuilding(machine);
    if (has_shrunk(machine)) {
        sql_saving_note_batch(machine);
        sql_apply_measure(machine);
    }
}

void sql_saving_forget(struct sql_machine *machine)
{
    struct sql_checkpoints *checkpoints = &machine->checkpoints;
    await_thread(checkpoints);
    (void)pthread_mutex_lock(&checkpoints->lock);
    checkpoints->written = checkpoints->begun;
    checkpoints->sync_error = 0;
    (void)pthread_mutex_unlock(&checkpoints->lock);
    checkpoints->is_replaced = true;
}

bool sql_saving_end(struct sql_machine *machine, bool is_whole)
{
    await_thread(&machine->checkpoints);
    struct saving *saving = begin_saving(machine);
    (void)pthread_mutex_lock(&machine->lock);
    machine->fault = ESHUTDOWN;
    sql_view_close(&machine->before);
    sql_state_clear(&machine->state);
    (void)pthread_mutex_unlock(&machine->lock);
    return saving != NULL && end_with_checkpoint(saving, is_whole);
}

void sql_machine_check_for_save(struct sql_machine *machine)
{
    struct sql_view view = {.image = NULL};
    (void)pthread_mutex_lock(&machine->lock);
    if (machine->unconfirmed && machine->fault == 0 && machine->before.image == NULL &&
        machine->checked_version != machine->state.ledger.version + 1) {
        sql_state_open_view(&machine->state, &view);
    }
    (void)pthread_mutex_unlock(&machine->lock);
    if (view.image == NULL) {
        return;
    }

    const bool is_whole = sql_view_check(&view) == 0;
    (void)pthread_mutex_lock(&machine->lock);
    machine->checked_version = view.version + 1;
    machine->is_checked_whole = is_whole;
    (void)pthread_mutex_unlock(&machine->lock);
    sql_view_close(&view);
}

/* Until the member has caught up after a crash, its file may be ahead of the ledger. */
void *sql_saving_freeze(void *context)
{
    struct sql_machine *machine = context;
    (void)pthread_mutex_lock(&machine->lock);
    const bool is_checked = machine->is_checked_whole && machine->checked_version == machine->state.ledger.version + 1;
    const bool may_be_ahead = machine->unconfirmed && !is_checked;
    (void)pthread_mutex_unlock(&machine->lock);
    if (may_be_ahead) {
        dgraft_replica_save_later(machine->batch.applied);
        return NULL;
    }
    return begin_saving(machine);
}

static int write_saved(void *writer, uint8_t *bytes, size_t size)
{
    dgraft_replica_write(writer, bytes, size);
    return dgraft_replica_save_is_wanted(writer) ? 0 : ECANCELED;
}

/* Without the checkpoint, a start would find the saved state newer than the file, and copy it. */
bool sql_saving_save(void *view, struct dgraft_replica_writer *writer)
{
    struct saving *saving = view;
    const int error = sql_frozen_save(&saving->frozen, SQL_CONTENTS_ALL, (struct sql_stream){write_saved, writer});
    if (error == 0) {
        (void)try_checkpoint(saving);
        report_failed_sync(saving->machine);
    } else {
        sql_machine_report(saving->machine, NULL, &saving->frozen.view, error);
    }
    end_saving(saving);
    return error == 0;
}

/* The functions that the replica calls (sql_machine.h). */
#include "sql_machine.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct saving {
    struct sql_machine *machine;
    struct sql_frozen frozen;
    uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];
};

struct loading {
    struct sql_machine *machine;
    struct dgraft_replica_reader *reader;
};

const char *sql_error_text(int error)
{
    return error == EBADMSG   ? "stored bytes are damaged"
           : error == ENOTSUP ? "the data is from a newer version of dgraft"
           : error == ESTALE  ? "the file was replaced during the transaction"
                              : strerror(error);
}

static void lose_state(struct sql_machine *machine, struct dgraft_replica *replica, int error)
{
    char why[DGRAFT_REPLICA_WHY_BYTES];
    (void)pthread_mutex_lock(&machine->lock);
    machine->fault = error;
    (void)pthread_mutex_unlock(&machine->lock);
    (void)snprintf(why, sizeof why, "%.300s/" SQL_DATA_NAME ": %s", machine->directory, sql_error_text(error));
    dgraft_replica_state_lost(replica, why);
}

void sql_machine_report(struct sql_machine *machine, struct dgraft_replica *replica, const struct sql_view *view,
                        int error)
{
    (void)pthread_mutex_lock(&machine->lock);
    const bool is_news = machine->fault == 0 && view->image == machine->state.image;
    (void)pthread_mutex_unlock(&machine->lock);
    if (is_news && (error == EBADMSG || error == EIO)) {
        lose_state(machine, replica, error);
    }
}

/* Returns the view of the awaited commit, closed, if the ledger shows that commit for the first time. */
static struct sql_view *note_commits(struct sql_machine *machine)
{
    const struct sql_ledger *ledger = &machine->state.ledger;
    struct sql_awaited *awaited = machine->awaited;
    if (ledger->version > machine->newest_version) {
        machine->newest_version = ledger->version;
    }
    if (awaited == NULL || awaited->committed ||
        ledger->members[awaited->member - 1].last_transaction != awaited->transaction) {
        return NULL;
    }
    awaited->committed = true;
    sql_view_close(awaited->view);
    return awaited->view;
}

/* The result is one byte: whether the command was accepted. */
static size_t apply_command(void *context, const void *bytes, size_t size, void *result)
{
    struct sql_machine *machine = context;
    struct sql_state *state = &machine->state;
    struct dgraft_replica_context entry;
    struct sql_command command;
    int error = 0;
    (void)dgraft_replica_get_context(&entry);
    (void)pthread_mutex_lock(&machine->lock);
    const bool accepted =
        sql_command_decode(bytes, size, &command) && sql_rules_apply(&state->ledger, &command, entry.time_ns);
    if (accepted) {
        struct sql_view *view = note_commits(machine);
        if ((error = sql_state_store(state, &command, &machine->progress)) != 0) {
            machine->fault = error;
        } else if (view != NULL) {
            sql_view_open(view, state->image, state->ledger.version);
        }
    }
    (void)pthread_mutex_unlock(&machine->lock);
    if (error != 0) {
        lose_state(machine, NULL, error);
    }
    *(uint8_t *)result = accepted;
    return 1;
}

/* Returns NULL if the state is lost. Needs the lock. */
static struct saving *begin_saving(struct sql_machine *machine)
{
    struct saving *saving = machine->fault == 0 ? malloc(sizeof *saving) : NULL;
    if (saving != NULL) {
        saving->machine = machine;
        sql_state_freeze(&machine->state, &saving->frozen);
        memcpy(saving->bookmark, machine->bookmark, sizeof saving->bookmark);
    }
    return saving;
}

static void end_saving(struct saving *saving)
{
    sql_frozen_free(&saving->frozen);
    free(saving);
}

static bool may_checkpoint(const struct saving *saving)
{
    static const uint8_t none[DGRAFT_REPLICA_BOOKMARK_BYTES];
    return memcmp(saving->bookmark, none, sizeof none) != 0 &&
           sql_is_file_at(saving->machine->held, saving->machine->directory);
}

/* A missing checkpoint only slows down the next start. But after a failed sync, the file's contents are unknown. */
static void try_checkpoint(struct saving *saving)
{
    if (!may_checkpoint(saving)) {
        return;
    }
    const int error = sql_view_sync(&saving->frozen.view);
    if (error != 0) {
        lose_state(saving->machine, NULL, error);
    } else {
        (void)sql_checkpoint_write(saving->machine->directory, &saving->frozen, saving->bookmark);
    }
}

static void end_batch(void *context, const void *bookmark)
{
    struct sql_machine *machine = context;
    (void)pthread_mutex_lock(&machine->lock);
    memcpy(machine->bookmark, bookmark, sizeof machine->bookmark);
    struct saving *saving = machine->needs_checkpoint ? begin_saving(machine) : NULL;
    machine->needs_checkpoint = false;
    if (machine->changed != NULL) {
        machine->changed(machine->context);
    }
    (void)pthread_mutex_unlock(&machine->lock);
    if (saving != NULL) {
        try_checkpoint(saving);
        end_saving(saving);
    }
}

static void *freeze_state(void *context)
{
    struct sql_machine *machine = context;
    (void)pthread_mutex_lock(&machine->lock);
    struct saving *saving = machine->unconfirmed ? NULL : begin_saving(machine);
    if (machine->unconfirmed) {
        dgraft_replica_save_later(machine->state.ledger.version);
    }
    (void)pthread_mutex_unlock(&machine->lock);
    return saving;
}

static int write_saved(void *writer, uint8_t *bytes, size_t size)
{
    dgraft_replica_write(writer, bytes, size);
    return dgraft_replica_save_is_wanted(writer) ? 0 : ECANCELED;
}

/* Without the checkpoint, a start would find the saved state newer than the file, and copy it. */
static bool save_state(void *view, struct dgraft_replica_writer *writer)
{
    struct saving *saving = view;
    const int error = sql_frozen_save(&saving->frozen, SQL_CONTENTS_ALL, (struct sql_stream){write_saved, writer});
    if (error == 0) {
        try_checkpoint(saving);
    } else {
        sql_machine_report(saving->machine, NULL, &saving->frozen.view, error);
    }
    end_saving(saving);
    return error == 0;
}

static int read_saved(void *context, uint8_t *bytes, size_t size)
{
    const struct loading *loading = context;
    loading->machine->progress++;
    return dgraft_replica_take(loading->reader, bytes, size) == size ? 0 : ENODATA;
}

/* Without a reader, the new state is empty. Local reads use the old one meanwhile, unless it is lost. */
static bool load_state(void *context, struct dgraft_replica_reader *reader)
{
    struct sql_machine *machine = context;
    struct sql_state loaded = {.directory = machine->directory};
    if (!sql_is_file_at(machine->held, machine->directory)) {
        lose_state(machine, NULL, ENOENT);
        return false;
    }
    (void)pthread_mutex_lock(&machine->lock);
    if (machine->fault != 0) {
        sql_state_clear(&machine->state); /* the disk may not have space for both */
    }
    (void)pthread_mutex_unlock(&machine->lock);
    int error = sql_directory_renew(&loaded);
    if (error == 0 && reader != NULL) {
        error = sql_state_load(&loaded, SQL_CONTENTS_ALL,
                               (struct sql_stream){read_saved, &(struct loading){machine, reader}});
    }
    if (error != 0) {
        sql_state_clear(&loaded);
        (void)sql_directory_remove(machine->directory, SQL_DATA_NAME);
        lose_state(machine, NULL, error);
        return false;
    }
    (void)pthread_mutex_lock(&machine->lock);
    sql_state_clear(&machine->state);
    machine->state = loaded;
    machine->fault = 0;
    machine->needs_checkpoint = true;
    memset(machine->bookmark, 0, sizeof machine->bookmark);
    (void)note_commits(machine);
    (void)pthread_mutex_unlock(&machine->lock);
    return true;
}

static bool clear_state(void *machine)
{
    return load_state(machine, NULL);
}

static bool is_empty(void *context)
{
    const struct sql_machine *machine = context;
    return machine->state.ledger.version == 0;
}

static uint64_t digest_state(void *context, unsigned version)
{
    const struct sql_machine *machine = context;
    (void)version;
    return sql_state_digest(&machine->state);
}

struct dgraft_replica_options sql_machine_options(struct sql_machine *machine)
{
    return (struct dgraft_replica_options){.program = SQL_PROGRAM,
                                           .state = machine,
                                           .apply = apply_command,
                                           .commit = end_batch,
                                           .freeze = freeze_state,
                                           .save = save_state,
                                           .load_from = load_state,
                                           .clear = clear_state,
                                           .is_empty = is_empty,
                                           .digest = digest_state};
}

int sql_machine_open(struct sql_machine *machine, const char *directory)
{
    *machine = (struct sql_machine){
        .directory = directory, .lock = PTHREAD_MUTEX_INITIALIZER, .state = {.directory = directory}};
    machine->held = sql_above_stdio(open(directory, O_PATH | O_CLOEXEC));
    const int closed = sql_directory_remove(directory, SQL_CLOSED_NAME);
    int error = closed != 0 && closed != ENOENT ? closed : sql_checkpoint_read(&machine->state, machine->bookmark);
    machine->unconfirmed = closed != 0 || error != 0;
    if (error == ENOENT || error == EBADMSG || error == ENOTSUP || error == EIO) {
        sql_state_clear(&machine->state);
        memset(machine->bookmark, 0, sizeof machine->bookmark);
        sql_directory_set_aside(directory, SQL_OLD_DATA_NAME);
        error = sql_directory_renew(&machine->state);
    }
    machine->newest_version = machine->state.ledger.version;
    machine->fault = error;
    return error;
}

void sql_machine_close(struct sql_machine *machine)
{
    char path[PATH_MAX];
    (void)pthread_mutex_lock(&machine->lock);
    struct saving *saving = begin_saving(machine);
    const bool is_whole = !machine->unconfirmed && machine->state.ledger.version == machine->newest_version;
    machine->fault = ESHUTDOWN;
    sql_state_clear(&machine->state);
    (void)pthread_mutex_unlock(&machine->lock);
    if (saving != NULL && may_checkpoint(saving) && sql_view_sync(&saving->frozen.view) == 0 &&
        sql_checkpoint_write(machine->directory, &saving->frozen, saving->bookmark) == 0 && is_whole) {
        (void)mknod(sql_directory_path(machine->directory, SQL_CLOSED_NAME, path), S_IFREG | 0600, 0);
    }
    if (saving != NULL) {
        end_saving(saving);
    }
    (void)close(machine->held);
}

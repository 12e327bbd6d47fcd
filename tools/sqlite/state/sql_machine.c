/* Opens, replaces and closes the state, and reports its failures (sql_machine.h). */
#include "sql_machine_parts.h"
#include "wire/posix/c_locale.h"

#include "sql_spool.h"
#include "wire/posix/min_max.h"

#include <dgraft/advice.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

struct loading {
    struct sql_machine *machine;
    struct dgraft_replica_reader *reader;
};

const char *sql_error_text(int error)
{
    return error == EBADMSG   ? "stored bytes are damaged"
           : error == ENOTSUP ? "the data is from a newer version of dgraft"
           : error == EMFILE  ? "too many open files; " DGRAFT_ADVICE_FILES
           : error == ESTALE  ? "the file was replaced during the transaction"
                              : dgraft_errno_text(error);
}

static const char *explain(const struct sql_machine *machine, int error, char why[DGRAFT_REPLICA_WHY_BYTES])
{
    (void)snprintf(why, DGRAFT_REPLICA_WHY_BYTES, "%.300s/" SQL_DATA_NAME ": %s", machine->directory,
                   sql_error_text(error));
    return why;
}

void sql_machine_lose(struct sql_machine *machine, struct dgraft_replica *replica, int error)
{
    char why[DGRAFT_REPLICA_WHY_BYTES];
    (void)pthread_mutex_lock(&machine->lock);
    machine->fault = error;
    (void)pthread_mutex_unlock(&machine->lock);
    dgraft_replica_state_lost(replica, explain(machine, error, why));
}

bool sql_machine_abandon(struct sql_machine *machine)
{
    (void)pthread_mutex_lock(&machine->lock);
    const bool keeps_old_file = machine->keeps_old_file;
    machine->fault = ESTALE;
    (void)pthread_mutex_unlock(&machine->lock);
    return keeps_old_file;
}

void sql_machine_stall(struct sql_machine *machine, int error)
{
    char why[DGRAFT_REPLICA_WHY_BYTES];
    (void)pthread_mutex_lock(&machine->lock);
    machine->full = error;
    (void)pthread_mutex_unlock(&machine->lock);
    dgraft_replica_not_stored(NULL, explain(machine, error, why));
}

void sql_machine_report(struct sql_machine *machine, struct dgraft_replica *replica, const struct sql_view *view,
                        int error)
{
    (void)pthread_mutex_lock(&machine->lock);
    const bool is_news = machine->fault == 0 && view->image == machine->state.image;
    (void)pthread_mutex_unlock(&machine->lock);
    if (is_news && (error == EBADMSG || error == EIO)) {
        sql_machine_lose(machine, replica, error);
    }
}

/* A state that is being rebuilt passes through old versions, which nobody may see. */
bool sql_machine_open_view(struct sql_machine *machine, struct sql_view *view)
{
    (void)pthread_mutex_lock(&machine->lock);
    bool readable =
        machine->fault == 0 && !machine->unconfirmed && machine->state.ledger.version == machine->newest_version;
    if (readable && machine->before.image != NULL) {
        readable = sql_view_share(view, &machine->before) == 0;
    } else if (readable) {
        sql_state_open_view(&machine->state, view);
    }
    (void)pthread_mutex_unlock(&machine->lock);
    return readable;
}

/* A file that was rebuilt is whole at every old version, so that proves nothing. */
bool sql_machine_confirm_by_reading(struct sql_machine *machine)
{
    struct sql_view view = {.image = NULL};
    (void)pthread_mutex_lock(&machine->lock);
    if (machine->fault == 0 && machine->keeps_old_file && !machine->is_rebuilding && machine->before.image == NULL) {
        sql_state_open_view(&machine->state, &view);
    }
    (void)pthread_mutex_unlock(&machine->lock);
    const bool is_whole = view.image != NULL && sql_view_check(&view) == 0;
    (void)pthread_mutex_lock(&machine->lock);
    machine->unconfirmed = machine->unconfirmed && !(is_whole && machine->keeps_old_file);
    const bool is_confirmed = !machine->unconfirmed;
    (void)pthread_mutex_unlock(&machine->lock);
    sql_view_close(&view);
    return is_confirmed;
}

static uint64_t database_bytes(struct sql_machine *machine)
{
    (void)pthread_mutex_lock(&machine->lock);
    const uint64_t file_bytes = machine->state.ledger.file_bytes;
    (void)pthread_mutex_unlock(&machine->lock);
    return file_bytes;
}

void sql_machine_keep_room(struct sql_machine *machine)
{
    (void)sql_reserve_refill(&machine->reserve, database_bytes(machine));
}

bool sql_machine_lend_room(void *context, uint64_t bytes)
{
    struct sql_machine *machine = context;
    return sql_reserve_lend_to_log(&machine->reserve, database_bytes(machine), bytes);
}

bool sql_machine_is_full(struct sql_machine *machine)
{
    (void)pthread_mutex_lock(&machine->lock);
    const bool is_full = sql_is_full(machine->full) || sql_is_full(machine->fault);
    (void)pthread_mutex_unlock(&machine->lock);
    return is_full;
}

int sql_machine_check_room(struct sql_machine *machine, uint64_t change_bytes, uint64_t file_bytes)
{
    (void)pthread_mutex_lock(&machine->lock);
    const int full = machine->full;
    const uint64_t old_bytes = machine->state.ledger.file_bytes;
    (void)pthread_mutex_unlock(&machine->lock);
    const uint64_t growth = dgraft_sub_or_zero(file_bytes, old_bytes);
    const uint64_t staged = change_bytes > SQL_SPOOL_MEMORY_BYTES ? change_bytes : 0;
    struct rlimit limit;
    if (growth > 0 && getrlimit(RLIMIT_FSIZE, &limit) == 0 && file_bytes > limit.rlim_cur) {
        return EFBIG;
    }
    return full != 0 ? full : sql_reserve_check(&machine->reserve, old_bytes, change_bytes + staged + growth);
}

static int read_saved(void *context, uint8_t *bytes, size_t size)
{
    const struct loading *loading = context;
    loading->machine->progress++;
    return dgraft_replica_take(loading->reader, bytes, size) == size ? 0 : ENODATA;
}

/* Needs the lock. */
static void drop_state(struct sql_machine *machine)
{
    sql_view_close(&machine->before);
    sql_state_clear(&machine->state);
    machine->keeps_old_file = false;
}

/* Returns the space that dropping the state would free. A transaction that reads it would keep its file, and so would a
 * second name. Needs the lock. */
static uint64_t freed_bytes(const struct sql_machine *machine)
{
    char path[PATH_MAX];
    struct stat facts;
    const bool is_linked =
        stat(sql_directory_path(machine->directory, SQL_DATA_NAME, path), &facts) == 0 && facts.st_nlink > 1;
    return is_linked || sql_image_has_views(machine->state.image, &machine->before) ? 0
                                                                                    : machine->state.ledger.file_bytes;
}

/* Local reads use the old file during a load, unless it is lost, or the new one needs its space. Returns false if even
 * that would not be enough. */
static bool make_room(struct sql_machine *machine, uint64_t bytes)
{
    const uint64_t free_bytes = sql_reserve_free_bytes(&machine->reserve);
    (void)pthread_mutex_lock(&machine->lock);
    const bool fits = machine->fault != 0 || bytes <= free_bytes || bytes - free_bytes <= freed_bytes(machine);
    if (fits && (machine->fault != 0 || bytes > free_bytes)) {
        if (machine->fault == 0) {
            machine->fault = ESTALE;
        }
        drop_state(machine);
    }
    (void)pthread_mutex_unlock(&machine->lock);
    return fits;
}

/* The old file keeps its name until the new one is whole, unless it was dropped. */
static int load_file(struct sql_machine *machine, struct dgraft_replica_reader *reader, struct sql_state *loaded)
{
    int error = 0;
    if (machine->state.image == NULL) {
        sql_saving_forget(machine);
        error = sql_directory_discard_data(machine->directory);
    }
    if (error == 0) {
        error = sql_directory_begin_data(loaded);
    }
    if (error == 0 && reader != NULL) {
        error = sql_state_load(loaded, SQL_CONTENTS_ALL,
                               (struct sql_stream){read_saved, &(struct loading){machine, reader}});
    }
    if (error != 0) {
        return error;
    }

    sql_saving_forget(machine);
    return sql_directory_publish_data(machine->directory);
}

/* Without a reader, the new state is empty. */
static bool load_state(void *context, struct dgraft_replica_reader *reader)
{
    struct sql_machine *machine = context;
    struct sql_state loaded = {.directory = machine->directory};
    if (!sql_is_file_at(machine->held, machine->directory)) {
        sql_machine_lose(machine, NULL, ENOENT);
        return false;
    }
    if (!make_room(machine, reader != NULL ? dgraft_replica_bytes_left(reader) : 0)) {
        const struct sql_stream stream = {read_saved, &(struct loading){machine, reader}};
        struct sql_peek peek;
        if (machine->free_room != NULL && sql_state_peek(stream, &peek) == 0) {
            machine->free_room(machine->directory, peek.first);
        }
        sql_machine_stall(machine, ENOSPC);
        return false;
    }

    const int error = load_file(machine, reader, &loaded);
    if (error != 0) {
        sql_state_clear(&loaded);
        (void)sql_directory_remove(machine->directory, SQL_NEW_DATA_NAME);
        if (sql_may_pass(error)) {
            sql_machine_stall(machine, error);
        } else {
            sql_machine_lose(machine, NULL, error);
        }
        return false;
    }

    (void)pthread_mutex_lock(&machine->lock);
    drop_state(machine);
    machine->state = loaded;
    machine->is_rebuilding = true;
    machine->fault = 0;
    sql_apply_restart(machine);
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
                                           .apply = sql_apply_command,
                                           .commit = sql_apply_end_batch,
                                           .freeze = sql_saving_freeze,
                                           .save = sql_saving_save,
                                           .load_from = load_state,
                                           .clear = clear_state,
                                           .is_empty = is_empty,
                                           .digest = digest_state};
}

int sql_machine_open(struct sql_machine *machine, const char *directory, int (*protect)(void *context), void *context)
{
    char path[PATH_MAX];
    *machine = (struct sql_machine){.directory = directory,
                                    .lock = PTHREAD_MUTEX_INITIALIZER,
                                    .state = {.directory = directory},
                                    .checkpoints = {.lock = PTHREAD_MUTEX_INITIALIZER}};
    machine->held = sql_above_stdio(open(directory, O_PATH | O_CLOEXEC));
    (void)sql_directory_remove(directory, SQL_NEW_DATA_NAME);
    const int closed = sql_directory_remove(directory, SQL_CLOSED_NAME);
    const int loaded = sql_checkpoint_read(&machine->state, O_RDWR, machine->bookmark);
    const bool is_unusable = loaded == ENOENT || loaded == EBADMSG || loaded == ENOTSUP || loaded == EIO;
    int error = closed != 0 && closed != ENOENT ? closed : is_unusable ? 0 : loaded;
    machine->unconfirmed = closed != 0;
    machine->keeps_old_file = loaded == 0;
    machine->is_rebuilding = access(sql_directory_path(directory, SQL_REBUILDING_NAME, path), F_OK) == 0;
    if (error == 0 && protect != NULL) {
        error = protect(context);
    }
    if (error == 0 && !machine->keeps_old_file) {
        sql_state_clear(&machine->state);
        memset(machine->bookmark, 0, sizeof machine->bookmark);
        machine->unconfirmed = true;
        machine->is_rebuilding = true;
        error = sql_directory_set_aside(directory);
        if (error == 0) {
            error = sql_directory_renew(&machine->state);
        }
        machine->checkpoints.has_none = true;
    }

    sql_reserve_open(&machine->reserve, directory, machine->state.ledger.file_bytes);
    machine->checkpoints.has_parts = machine->state.ledger.staged_bytes != 0;
    machine->newest_version = machine->state.ledger.version;
    machine->fault = error;
    sql_apply_measure(machine);
    return error;
}

void sql_machine_close(struct sql_machine *machine)
{
    char path[PATH_MAX];
    (void)pthread_mutex_lock(&machine->lock);
    const bool is_whole = !machine->unconfirmed && machine->state.ledger.version == machine->newest_version;
    (void)pthread_mutex_unlock(&machine->lock);
    if (sql_saving_end(machine, is_whole) && is_whole) {
        (void)mknod(sql_directory_path(machine->directory, SQL_CLOSED_NAME, path), S_IFREG | 0600, 0);
    }
    sql_reserve_close(&machine->reserve);
    (void)close(machine->held);
}

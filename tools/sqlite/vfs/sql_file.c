/* Translates the pager's calls (sql_file.h). A commit is
 *
 *     xLock SHARED, xLock RESERVED, xWrite..., FCNTL_SYNC, FCNTL_COMMIT_PHASETWO, xUnlock SHARED, xUnlock NONE
 *
 * and is submitted in the second phase. Until then SQLite may still undo it, because another file of the transaction
 * has failed; a rollback writes the old pages and syncs, too. After an I/O error or FULL in the second phase, SQLite
 * writes nothing, and drops its cache once the connection's statements are reset. The phases below make every other
 * order fail, instead of losing a commit. */
#include "sql_file.h"

#include "sql_journal.h"
#include "sql_plain.h"
#include "sql_watch.h"
#include "tools/sqlite/member/sql_process.h"
#include "wire/posix/c_locale.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#define SLEEP_FOLLOWS_NS (20 * NS_PER_MS) /* a later sleep is not the busy handler's */

/* SQLite keeps its cache if the 16 bytes at this offset are those that it last read or wrote. In an empty file, these
 * may be the bytes of a commit that failed, and another connection's first commit may write the same ones. So a
 * connection that has seen the file empty is given bytes that no file has. */
#define AT_FILE_VERSION 24
#define NO_FILE_VERSION 0xfe

enum file_phase {
    PHASE_IDLE,
    PHASE_READING,
    PHASE_RESERVED,
    PHASE_WRITTEN,
    PHASE_SYNCED, /* the second phase follows, unless this is a rollback */
    PHASE_UNKNOWN /* all fails until the file is unlocked */
};

struct sql_file {
    struct sql_file *prev;
    struct sql_file *next;
    pthread_mutex_t lock; /* for the link: a thread may sleep on it while another one takes the connection */
    struct sql_link link;
    struct sql_watch watch;
    enum file_phase phase;
    uint64_t size;
    bool was_empty; /* when SQLite last unlocked it */
    bool vacuums;   /* in this transaction */
    bool has_header;
    uint8_t header[SQL_HEADER_BYTES];
    struct sql_why last_error;
};

static struct sql_file *open_files; /* under the process's lock */

static _Thread_local struct {
    uintptr_t refused; /* the file that was busy, which may be closed by now */
    uint64_t refused_ns;
    bool half_committed; /* a replicated file has committed since the last first phase */
} this_thread;

static struct sql_file *file_of(const sqlite3_file *base)
{
    return ((const struct sql_handle *)base)->file;
}

static int fail(struct sql_file *file, int code, const char *text)
{
    sql_explain(&file->last_error, "%s", text);
    sql_log(code, file->link.path, text);
    return code;
}

static int call_quietly(struct sql_file *file, struct sql_call call, void *bytes)
{
    (void)pthread_mutex_lock(&file->lock);
    const int code = sql_link_call(&file->link, &call, bytes);
    (void)pthread_mutex_unlock(&file->lock);
    return code;
}

static int call_member(struct sql_file *file, struct sql_call call, void *bytes)
{
    const int code = call_quietly(file, call, bytes);
    return code == SQLITE_OK || code == SQLITE_BUSY || code == SQLITE_EMPTY ? code
                                                                            : fail(file, code, file->link.why.text);
}

static int fetch_header(struct sql_file *file, enum sql_call_kind kind)
{
    const int code = call_member(file, (struct sql_call){.kind = kind, .size = sizeof file->header}, file->header);
    file->has_header = code == SQLITE_OK;
    file->size = file->link.file_bytes;
    return code;
}

static int transfer_bytes(struct sql_file *file, enum sql_call_kind kind, uint8_t *bytes, size_t size, uint64_t offset)
{
    int code = SQLITE_OK;
    for (size_t done = 0; code == SQLITE_OK && done < size; done += SQL_CALL_BYTES_MAX) {
        const uint32_t part = (uint32_t)dgraft_min(size - done, SQL_CALL_BYTES_MAX);
        code = call_member(file, (struct sql_call){kind, part, offset + done}, bytes + done);
    }
    return code;
}

static int read_file(sqlite3_file *base, void *bytes, int amount, sqlite3_int64 at)
{
    struct sql_file *file = file_of(base);
    const uint64_t offset = (uint64_t)at;
    const size_t size = dgraft_min_size((size_t)amount, dgraft_sub_or_zero(file->size, offset));
    int code = SQLITE_OK;
    if (file->phase == PHASE_UNKNOWN) {
        return SQL_UNKNOWN;
    }
    if (file->was_empty && size > 0 && at == AT_FILE_VERSION) {
        memset(bytes, NO_FILE_VERSION, (size_t)amount);
        return SQLITE_OK;
    }
    if (file->phase == PHASE_IDLE && !file->has_header) {
        code = fetch_header(file, SQL_CALL_PEEK);
    }
    if (file->has_header && offset + size <= sizeof file->header) {
        memcpy(bytes, file->header + offset, size);
    } else if (code == SQLITE_OK) {
        code = transfer_bytes(file, SQL_CALL_READ, bytes, size, offset);
    }

    memset((uint8_t *)bytes + size, 0, (size_t)amount - size);
    return code == SQLITE_OK && size < (size_t)amount ? SQLITE_IOERR_SHORT_READ : code;
}

static int refuse_exclusive(struct sql_file *file)
{
    return fail(file, SQLITE_IOERR_WRITE,
                "not committed: a replicated database cannot work with locking_mode=EXCLUSIVE. Name the plain database "
                "in that pragma, as in `PRAGMA main.locking_mode`, and open the connection again");
}

static int write_file(sqlite3_file *base, const void *bytes, int amount, sqlite3_int64 at)
{
    struct sql_file *file = file_of(base);
    const uint64_t end = (uint64_t)at + (uint64_t)amount;
    switch (file->phase) {
    case PHASE_IDLE:
    case PHASE_READING:
        return refuse_exclusive(file);
    case PHASE_RESERVED:
    case PHASE_WRITTEN:
    case PHASE_SYNCED:
        break;
    case PHASE_UNKNOWN:
        return SQL_UNKNOWN;
    }

    file->phase = PHASE_WRITTEN;
    file->has_header = false;
    file->size = dgraft_max(file->size, end);
    return transfer_bytes(file, SQL_CALL_WRITE, (uint8_t *)(uintptr_t)bytes, (size_t)amount, (uint64_t)at);
}

static int truncate_file(sqlite3_file *base, sqlite3_int64 size)
{
    file_of(base)->size = (uint64_t)size;
    return SQLITE_OK;
}

static int get_size(sqlite3_file *base, sqlite3_int64 *size)
{
    *size = (sqlite3_int64)file_of(base)->size;
    return SQLITE_OK;
}

static int lock_file(sqlite3_file *base, int level)
{
    struct sql_file *file = file_of(base);
    int code = file->phase == PHASE_UNKNOWN ? SQL_UNKNOWN : SQLITE_OK;
    this_thread.refused = 0;
    sql_plain_end_vacuum_flush();
    if (file->phase == PHASE_IDLE && (code = fetch_header(file, SQL_CALL_BEGIN_READ)) == SQLITE_OK) {
        file->phase = PHASE_READING;
        sql_watch_begin(&file->watch, file->header);
    }
    if (file->phase == PHASE_READING && level >= SQLITE_LOCK_RESERVED) {
        code = call_member(file, (struct sql_call){.kind = SQL_CALL_BEGIN_WRITE}, NULL);
        file->phase = code == SQLITE_OK ? PHASE_RESERVED : PHASE_READING;
    }
    if (code == SQLITE_BUSY) {
        this_thread.refused = (uintptr_t)file;
        this_thread.refused_ns = sql_now_ns();
    }
    return code;
}

/* A guest waits for END_WRITE, so that its program's next writer does not find the lock still taken. */
static int unlock_file(sqlite3_file *base, int level)
{
    struct sql_file *file = file_of(base);
    file->vacuums = false;
    if (file->phase == PHASE_RESERVED || file->phase == PHASE_WRITTEN || file->phase == PHASE_SYNCED) {
        (void)call_quietly(file, (struct sql_call){.kind = SQL_CALL_END_WRITE}, NULL);
        file->phase = PHASE_READING;
        file->size = file->link.file_bytes;
    }
    if (level == SQLITE_LOCK_NONE && file->phase != PHASE_IDLE) {
        (void)call_quietly(file, (struct sql_call){.kind = SQL_CALL_END_READ}, NULL);
        file->phase = PHASE_IDLE;
        file->was_empty = file->size == 0;
        sql_watch_end(&file->watch);
    }
    return SQLITE_OK;
}

/* With a super-journal, SQLite would ignore a failure of the second phase. */
static int commit_first_phase(struct sql_file *file, const char *super_journal)
{
    this_thread.half_committed = false;
    if (file->phase != PHASE_WRITTEN && file->phase != PHASE_SYNCED) {
        return file->phase == PHASE_UNKNOWN ? SQL_UNKNOWN : SQLITE_OK;
    }
    if (super_journal != NULL) {
        return fail(file, SQL_NOT_DONE,
                    "not committed: a transaction cannot write a replicated database and another file. "
                    "BEGIN IMMEDIATE counts as writing each file that is not attached with mode=ro");
    }
    file->phase = PHASE_SYNCED;
    return SQLITE_OK;
}

/* After any other failure than an I/O error or FULL, SQLite would keep the changed pages in its cache. */
static int commit_second_phase(struct sql_file *file)
{
    if (file->phase != PHASE_SYNCED) {
        return file->phase == PHASE_READING || file->phase == PHASE_RESERVED ? SQLITE_OK : refuse_exclusive(file);
    }

    const int code = call_member(file, (struct sql_call){.kind = SQL_CALL_SYNC}, NULL);
    if (code == SQLITE_EMPTY) {
        return refuse_exclusive(file);
    }

    file->size = file->link.file_bytes;
    file->phase = code == SQL_UNKNOWN ? PHASE_UNKNOWN : PHASE_READING;
    if (code == SQLITE_OK) {
        this_thread.half_committed = true;
        sql_watch_advance(&file->watch);
        if (file->vacuums) {
            sql_plain_begin_vacuum_flush();
        }
        return code;
    }
    if (this_thread.half_committed) {
        return fail(file, SQL_UNKNOWN, "the transaction has failed in this file, but is committed in another one");
    }
    return code == SQLITE_FULL || (code & 0xff) == SQLITE_IOERR ? code : SQLITE_IOERR;
}

/* `words` are the answer, the pragma's name, and its value or NULL. */
static int answer_pragma(struct sql_file *file, char **words)
{
    const char *value = words[2] != NULL ? words[2] : "";
    char status[SQL_STATUS_BYTES] = "";
    const char *answer = status;
    int code = SQLITE_OK;
    if (dgraft_same_letters(words[1], "dgraft_status")) {
        code = call_member(file, (struct sql_call){.kind = SQL_CALL_STATUS, .size = sizeof status}, status);
        status[sizeof status - 1] = '\0';
    } else if (dgraft_same_letters(words[1], "dgraft_error")) {
        answer = file->last_error.text;
    } else if (dgraft_same_letters(words[1], "locking_mode") && dgraft_same_letters(value, "exclusive")) {
        sql_log(SQLITE_NOTICE, file->link.path, "locking_mode=EXCLUSIVE is ignored, because other members write, too");
        answer = "normal";
    } else {
        if (dgraft_same_letters(words[1], "journal_mode") && dgraft_same_letters(value, "wal")) {
            sql_log(SQLITE_NOTICE, file->link.path, "journal_mode=WAL is ignored; readers never block writers anyway");
        }
        return SQLITE_NOTFOUND;
    }

    words[0] = sqlite3_mprintf("%s", code == SQLITE_OK ? answer : file->last_error.text);
    return code;
}

static int control_file(sqlite3_file *base, int operation, void *argument)
{
    struct sql_file *file = file_of(base);
    switch (operation) {
    case SQLITE_FCNTL_SYNC:
        return commit_first_phase(file, argument);
    case SQLITE_FCNTL_COMMIT_PHASETWO:
        return commit_second_phase(file);
    case SQLITE_FCNTL_OVERWRITE:
        file->vacuums = true;
        return SQLITE_OK;
    case SQLITE_FCNTL_PRAGMA:
        return answer_pragma(file, argument);
    case SQLITE_FCNTL_VFSNAME:
        *(char **)argument = sqlite3_mprintf("dgraft");
        return SQLITE_OK;
    case SQL_FCNTL_REPLICA:
        if (file->link.connection != NULL && file->link.generation == sql_process_generation()) {
            struct sql_cluster *cluster = file->link.connection->transaction.queue->cluster;
            const bool stays = sql_gate_change(&cluster->gate, SQL_GATE_PINNED) < SQL_GATE_DRAINING;
            *(struct dgraft_replica **)argument = stays ? cluster->replica : NULL;
        }
        return SQLITE_OK;
    default:
        return SQLITE_NOTFOUND;
    }
}

static int close_file(sqlite3_file *base)
{
    struct sql_file *file = file_of(base);
    (void)unlock_file(base, SQLITE_LOCK_NONE);
    sql_watch_remove(&file->watch);
    sql_process_lock();
    DL_DELETE(open_files, file);
    sql_process_unlock();
    (void)pthread_mutex_lock(&file->lock);
    sql_link_close(&file->link);
    (void)pthread_mutex_unlock(&file->lock);
    free(file);
    return SQLITE_OK;
}

static const sqlite3_io_methods file_methods = {.iVersion = 1,
                                                .xClose = close_file,
                                                .xRead = read_file,
                                                .xWrite = write_file,
                                                .xTruncate = truncate_file,
                                                .xSync = sql_io_ignore,
                                                .xFileSize = get_size,
                                                .xLock = lock_file,
                                                .xUnlock = unlock_file,
                                                .xCheckReservedLock = sql_io_not_reserved,
                                                .xFileControl = control_file,
                                                .xSectorSize = sql_io_sector_size,
                                                .xDeviceCharacteristics = sql_io_characteristics};

int sql_file_open(struct sql_handle *handle, struct sql_link *link, const struct sql_start *start)
{
    struct sql_file *file = malloc(sizeof *file);
    if (file == NULL) {
        return SQL_FAIL(&link->why, SQLITE_NOMEM, "out of memory");
    }

    *file = (struct sql_file){.lock = PTHREAD_MUTEX_INITIALIZER, .link = *link};
    int code = sql_link_open(&file->link, start);
    if (code == SQLITE_OK) {
        code = fetch_header(file, SQL_CALL_PEEK);
    }

    link->access = file->link.access;
    link->why = file->link.why;
    if (code != SQLITE_OK) {
        sql_link_close(&file->link);
        free(file);
        return code;
    }

    sql_process_lock();
    DL_APPEND(open_files, file);
    sql_process_unlock();
    sql_watch_add(&file->watch, file->link.path);
    *handle = (struct sql_handle){{&file_methods}, file};
    return SQLITE_OK;
}

bool sql_file_is_beside(const char *name, const char *suffix)
{
    const size_t length = strlen(name) - strlen(suffix);
    if (strlen(name) < strlen(suffix) || strcmp(name + length, suffix) != 0) {
        return false;
    }
    sql_process_lock();
    const struct sql_file *file = open_files;
    while (file != NULL && (strncmp(file->link.path, name, length) != 0 || file->link.path[length] != '\0')) {
        file = file->next;
    }
    sql_process_unlock();
    return file != NULL;
}

bool sql_file_sleep(int microseconds)
{
    const uintptr_t refused = sql_now_ns() < this_thread.refused_ns + SLEEP_FOLLOWS_NS ? this_thread.refused : 0;
    this_thread.refused = 0;
    sql_process_lock();
    struct sql_file *file = open_files;
    while (file != NULL && (uintptr_t)file != refused) {
        file = file->next;
    }

    const bool is_free = file != NULL && pthread_mutex_trylock(&file->lock) == 0;
    sql_process_unlock();
    if (!is_free) {
        return false;
    }

    const struct sql_call sleep = {.kind = SQL_CALL_SLEEP, .number = (uint64_t)microseconds};
    const int code = sql_link_call(&file->link, &sleep, NULL);
    (void)pthread_mutex_unlock(&file->lock);
    return code == SQLITE_OK;
}

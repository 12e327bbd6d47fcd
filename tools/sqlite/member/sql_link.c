/* Finds the member, again and again (sql_link.h). */
#include "sql_link.h"

#include "sql_process.h"
#include "sql_startup.h"
#include "wire/posix/c_locale.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* A killed member may release its lock a moment before its port, so a start that fails this early is tried again. */
#define EARLY_NS (200 * NS_PER_MS)

/* In a child of fork, the connection belongs to threads and locks that are gone. */
static void drop_member(struct sql_link *link)
{
    const bool inherited = link->generation != sql_process_generation();
    if (link->guest != NULL && !inherited) {
        sql_guest_close(link->guest);
        link->guest = NULL;
    } else if (link->connection != NULL && !inherited) {
        sql_connection_close(link->connection);
    }

    sql_guest_free(link->guest);
    free(link->connection);
    link->guest = NULL;
    link->connection = NULL;
    link->generation = sql_process_generation();
}

static int open_stub(struct sql_link *link)
{
    const int stub = link->access.may_write ? sql_above_stdio(open(link->path, O_RDWR | O_CLOEXEC)) : -1;
    if (link->access.may_write && (stub >= 0 || (errno != EACCES && errno != EPERM && errno != EROFS))) {
        return stub;
    }
    link->access.may_write = false;
    return open(link->path, O_RDONLY | O_CLOEXEC);
}

/* What a search has learned about this process. */
struct search {
    bool may_start;
    bool lacks_key;           /* and has not logged that yet */
    uint64_t no_address_ns;   /* when a start has first failed for its address; 0: none has */
    struct sql_why as_member; /* why it is not the member */
};

/* A process without the address soon stops trying, because its starts would look like progress to other guests. */
static int try_start(const struct sql_start *start, struct sql_queue **queue, struct search *search)
{
    const int code = search->may_start ? sql_member_find(start, queue, &search->as_member) : SQLITE_PERM;
    if (code == SQL_NO_KEY) { /* a guest needs none */
        search->may_start = false;
        search->lacks_key = true;
        return SQLITE_PERM;
    }
    if (code != SQL_NO_ADDRESS) {
        return code;
    }
    if (search->no_address_ns == 0) {
        search->no_address_ns = sql_now_ns();
    }
    search->may_start = sql_now_ns() < search->no_address_ns + EARLY_NS;
    sql_pause_ms(50);
    return SQLITE_PERM;
}

/* Returns SQLITE_BUSY while another process starts, and SQL_MEMBER_GONE if this one cannot. */
static int try_member(struct sql_link *link, const struct sql_start *start, int stub, struct search *search)
{
    struct sql_queue *queue = NULL;
    struct sql_why as_guest;
    const int found = try_start(start, &queue, search);
    if (found == SQLITE_OK) {
        if ((link->connection = malloc(sizeof *link->connection)) == NULL) {
            return SQL_FAIL(&link->why, SQLITE_NOMEM, "out of memory");
        }
        sql_connection_open(link->connection, queue, link->access);
        return SQLITE_OK;
    }
    if (found != SQLITE_BUSY && found != SQLITE_PERM) {
        return SQL_FAIL(&link->why, found, "%s", search->as_member.text);
    }

    const int code = sql_guest_open(link->directory, stub, link->access, &link->guest, &as_guest);
    if (code == SQL_MEMBER_GONE && search->lacks_key) { /* the wait for a member may last a day */
        search->lacks_key = false;
        sql_explain(&link->why, "waiting for another process to be the member, because %s", search->as_member.text);
        sql_log(SQLITE_WARNING, link->path, link->why.text);
    }
    if (code == SQL_MEMBER_GONE) {
        return SQL_FAIL(&link->why, found == SQLITE_BUSY ? found : code, "%s; %s", as_guest.text,
                        search->as_member.text);
    }
    return code == SQLITE_OK ? code : SQL_FAIL(&link->why, code, "%s", as_guest.text);
}

/* Waits for a member until `end_ns`, or for one that is starting until `start_end_ns`. A restart that goes on moves
 * both. */
static int find_member(struct sql_link *link, const struct sql_start *start, uint64_t end_ns, uint64_t start_end_ns)
{
    const int stub = open_stub(link);
    if (stub < 0) {
        return SQL_FAIL(&link->why, SQLITE_CANTOPEN, "cannot open it: %s", dgraft_errno_text(errno));
    }

    int code;
    uint64_t progress = 0;
    uint64_t renewed_ns = 0;
    struct search search = {.may_start = !link->guest_only,
                            .as_member = {"start a program that opens the database, or `dgraft-sqlite serve`"}};
    for (uint64_t waited_ns = sql_now_ns(); (code = try_member(link, start, stub, &search)) != SQLITE_OK;) {
        const bool waits = code == SQLITE_BUSY || code == SQL_MEMBER_GONE;
        const uint64_t before = progress;
        progress = sql_startup_progress(link->directory);
        if (before != 0 && progress != before) {
            renewed_ns = sql_now_ns() + link->access.wait_ms * NS_PER_MS;
        }
        const uint64_t limit_ns = code == SQLITE_BUSY ? start_end_ns : end_ns;
        if (sql_now_ns() >= (!waits ? waited_ns + EARLY_NS : dgraft_max(limit_ns, renewed_ns))) {
            break;
        }
        if (waits) {
            waited_ns = sql_now_ns();
        }
        sql_pause_ms(waits ? 5 : 50);
    }

    (void)close(stub);
    return code == SQLITE_OK ? code : SQLITE_CANTOPEN;
}

/* If the member has started with the corrections, the stub file has them by now. */
static int check_corrections(struct sql_link *link, const struct sql_stub *corrections)
{
    struct sql_stub stub = {{NULL}};
    int code = sql_stub_read(link->path, &stub, &link->why) ? SQLITE_OK : SQLITE_CANTOPEN;
    for (enum sql_setting setting = 0; code == SQLITE_OK && setting < SQL_SETTING_STARTED; setting++) {
        if (setting == SQL_SETTING_WAIT || !sql_stub_differs(&stub, corrections, setting)) {
            continue;
        }
        sql_explain(&link->why, "the new `%s` is ignored, because the member is running: end all its processes first",
                    sql_setting_kinds[setting].name);
        sql_log(SQLITE_WARNING, link->path, link->why.text);
    }

    sql_stub_clear(&stub);
    return code;
}

int sql_link_open(struct sql_link *link, const struct sql_start *start)
{
    const struct sql_stub *given = start->corrections;
    struct sql_stub stub = {{NULL}};
    char directory[PATH_MAX];
    const bool valid = sql_stub_read(link->path, &stub, &link->why);
    const unsigned id = sql_stub_number(&stub, SQL_SETTING_ID);
    const bool other_id = sql_stub_differs(&stub, given, SQL_SETTING_ID);

    link->access.wait_ms = sql_stub_number(given->values[SQL_SETTING_WAIT] != NULL ? given : &stub, SQL_SETTING_WAIT);
    const bool has_started = sql_stub_text(&stub, SQL_SETTING_STARTED) != NULL;
    const uint64_t start_ns = has_started ? 0 : sql_stub_number(&stub, SQL_SETTING_FIRST_START) * NS_PER_MS;
    const uint64_t end_ns = sql_now_ns() + link->access.wait_ms * NS_PER_MS;
    sql_stub_clear(&stub);
    link->generation = sql_process_generation();
    link->log = -1;
    if (!valid) {
        return SQLITE_CANTOPEN;
    }
    if ((link->directory = strdup(sql_member_directory(link->path, directory))) == NULL) {
        return SQL_FAIL(&link->why, SQLITE_NOMEM, "out of memory");
    }

    /* Three shells in one folder must not become one member and two guests. */
    if (other_id && (has_started ? access(directory, F_OK) == 0 : sql_member_is_locked(directory))) {
        return SQL_FAIL(&link->why, SQLITE_CANTOPEN,
                        "this is the database of member %u: correct `id`, or give each member a file of its own", id);
    }

    const int code = find_member(link, start, end_ns, end_ns + start_ns);
    if (code != SQLITE_OK) {
        return code;
    }

    link->log =
        sql_above_stdio(open(sql_directory_path(link->directory, SQL_REPLICA_NAME, directory), O_PATH | O_CLOEXEC));
    return check_corrections(link, given);
}

/* A restored database can have the same counters as the old one, and SQLite would then trust its cache. */
static bool find_same_member(struct sql_link *link, uint64_t end_ns)
{
    static const struct sql_stub no_corrections;
    const struct sql_start start = {.path = link->path, .corrections = &no_corrections};
    char path[PATH_MAX];
    if (sql_now_ns() >= end_ns || find_member(link, &start, end_ns, end_ns) != SQLITE_OK) {
        return false;
    }
    if (sql_is_file_at(link->log, sql_directory_path(link->directory, SQL_REPLICA_NAME, path))) {
        return true;
    }
    drop_member(link);
    return SQL_FAIL(&link->why, false, "the database was replaced: open the connection again");
}

static int call_member(struct sql_link *link, const struct sql_call *call, uint8_t *bytes)
{
    if (link->generation != sql_process_generation()) {
        return SQL_FAIL(&link->why, SQL_MEMBER_GONE, "the transaction belongs to the parent process");
    }
    if (link->guest != NULL) {
        return sql_guest_call(link->guest, call, bytes, &link->file_bytes, &link->why);
    }
    if (link->connection == NULL) {
        return SQL_FAIL(&link->why, SQL_MEMBER_GONE, "the member's process has ended");
    }

    const int code = sql_connection_call(link->connection, call, bytes);
    link->file_bytes = link->connection->transaction.view.size;
    if (code != SQLITE_OK && code != SQLITE_BUSY) {
        link->why = link->connection->why;
    }
    return code;
}

int sql_link_call(struct sql_link *link, const struct sql_call *call, uint8_t *bytes)
{
    const bool may_reconnect = !link->in_transaction && call->kind != SQL_CALL_SLEEP;
    const uint64_t end_ns = may_reconnect ? sql_now_ns() + link->access.wait_ms * NS_PER_MS : 0;
    int code;

    link->in_transaction = link->in_transaction && call->kind != SQL_CALL_END_READ;
    while ((code = call_member(link, call, bytes)) == SQL_MEMBER_GONE) {
        drop_member(link);
        if (!find_same_member(link, end_ns)) {
            return SQL_NOT_DONE;
        }
    }

    link->in_transaction = link->in_transaction || (call->kind == SQL_CALL_BEGIN_READ && code == SQLITE_OK);
    return code;
}

void sql_link_close(struct sql_link *link)
{
    drop_member(link);
    free(link->directory);
    if (link->log >= 0) {
        (void)close(link->log);
    }
}

/* Clients: each is a thread with one connection at a time, on which it runs random transactions. A statement may fail
 * only with an excuse, and only with the code that the manual gives for it. */
#include "sqlsim_history.h"
#include "sqlsim_replica.h"

#include <sqlite3.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ROW_BYTES_MAX (3u << 20)
#define LARGE_ROW     0u

enum purpose { FOR_READING, FOR_WRITING, FOR_COMMITTING };

struct client {
    sqlite3 *db;
    bool local;
    bool has_other_file;
    bool has_failed_file; /* SQLite may find a temporary or attached file corrupt after a failed write */
    /* Of the present transaction. */
    uint64_t began_ns;
    enum purpose purpose;
    bool was_whole; /* the member had been read before */
    bool has_view;
    bool writes_temporary_file;
    bool writes_other_file;
    int code; /* its first failure, after which statements are skipped */
};

/* Since any connection last got the write lock. */
static struct {
    uint64_t first_ns;
    unsigned count;
} refusals;

/* Most bytes depend on the key alone, and some rows have long runs of zeros, so commits change parts of blocks. */
static uint32_t word_of(uint32_t key, struct sqlsim_row row, uint32_t at)
{
    const uint32_t mask = key == LARGE_ROW ? 7 : (1u << row.stamp % 12) - 1;
    return (at & mask) == 0 ? row.stamp * 2654435761u + at : key % 3 == 0 ? 0 : key + at;
}

static bool was(const struct client *client, enum sqlsim_trouble trouble)
{
    return sqlsim_was_troubled(world.process->member, trouble, client->began_ns);
}

static bool was_any(const struct client *client, enum sqlsim_trouble trouble)
{
    bool found = false;
    EACH_MEMBER (member) {
        found = found || sqlsim_was_troubled(member, trouble, client->began_ns);
    }
    return found;
}

/* A member that is away or full must not keep the others from writing. */
static void note_busy(const struct client *client)
{
    const bool is_fair = !was(client, SQLSIM_APART) && !was(client, SQLSIM_FULL) && !was(client, SQLSIM_CROWDED) &&
                         !was_any(client, SQLSIM_SLOW);
    if (refusals.count == 0) {
        refusals.first_ns = world.now_ns;
    }
    refusals.count = is_fair ? refusals.count + 1 : 0;
    if (refusals.count > 10 && world.now_ns > refusals.first_ns + 10 * NS_PER_S) {
        sqlsim_stall("the database is busy, although nobody has got the write lock for ten seconds");
    }
}

/* A member that does not answer in time loses the write token, and may then commit beside the next holder. */
static bool may_be_overtaken(const struct client *client)
{
    for (enum sqlsim_trouble trouble = 0; trouble < SQLSIM_TROUBLES; trouble++) {
        if (was_any(client, trouble)) {
            return true;
        }
    }
    return world.stray_ns >= client->began_ns;
}

/* Returns whether the code only says that the database cannot be used now. */
static bool is_unavailable(int code)
{
    return (code & 0xff) == SQLITE_IOERR || code == SQLITE_FULL || code == SQLITE_CANTOPEN;
}

static bool is_excused(const struct client *client, int code)
{
    if (code == SQLITE_BUSY) {
        return client->purpose == FOR_WRITING;
    }
    if (!is_unavailable(code)) {
        return false;
    }

    const struct sqlsim_member *member = world.process->member;
    if (world.process->exits || member->claimed || member->claimed_ns > client->began_ns || sqlsim_plain_failed ||
        was(client, SQLSIM_DAMAGED)) {
        return true;
    }
    if (client->purpose == FOR_READING) {
        /* A view's copies of more than 2 MiB need a file. */
        const bool lacks_copies = client->has_view && world.large && was(client, SQLSIM_FULL);
        const bool needs_nobody = client->has_view || (client->local && client->was_whole);
        return lacks_copies || (!needs_nobody && (was(client, SQLSIM_APART) || was(client, SQLSIM_STRANDED)));
    }
    if (code == SQLITE_FULL) {
        return was(client, SQLSIM_FULL) || was(client, SQLSIM_CROWDED);
    }

    return was(client, SQLSIM_APART) || (was(client, SQLSIM_CROWDED) && was(client, SQLSIM_STRANDED)) ||
           (code == SQLITE_IOERR_LOCK && client->purpose == FOR_COMMITTING &&
            (client->writes_other_file || may_be_overtaken(client)));
}

static bool check_code(struct client *client, int code, const char *sql)
{
    if (code == SQLITE_OK || code == SQLITE_ROW || code == SQLITE_DONE) {
        return true;
    }

    sqlsim_trace("%s: %d", sql, code);
    if (!is_excused(client, code)) {
        char text[512];
        (void)snprintf(text, sizeof text, "`%s`%s fails without an excuse, with %d: %s", sql,
                       client->local ? " with local=1" : "", code, sqlite3_errmsg(client->db));
        if (!is_unavailable(code)) {
            sqlsim_fail("%s", text);
        }
        sqlsim_stall("%s", text);
    }
    if (code == SQLITE_BUSY) {
        note_busy(client);
    }

    client->code = code;
    return false;
}

/* Returns NULL after a failure. */
static sqlite3_stmt *prepare(struct client *client, const char *sql)
{
    sqlite3_stmt *statement = NULL;
    if (client->code == SQLITE_OK) {
        (void)check_code(client, sqlite3_prepare_v2(client->db, sql, -1, &statement, NULL), sql);
    }
    return statement;
}

static bool step(struct client *client, sqlite3_stmt *statement)
{
    const int code = statement != NULL ? sqlite3_step(statement) : SQLITE_DONE;
    return check_code(client, code, sqlite3_sql(statement)) && code == SQLITE_ROW;
}

__attribute__((format(printf, 2, 3))) static void execute(struct client *client, const char *format, ...)
{
    char sql[256];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(sql, sizeof sql, format, arguments);
    va_end(arguments);
    if (client->code == SQLITE_OK) {
        sqlsim_trace("%s", sql);
        (void)check_code(client, sqlite3_exec(client->db, sql, NULL, NULL, NULL), sql);
    }
}

static void begin_transaction(struct client *client, enum purpose purpose)
{
    *client = (struct client){client->db,
                              client->local,
                              client->has_other_file,
                              client->has_failed_file || sqlsim_plain_failed,
                              world.now_ns,
                              .purpose = purpose,
                              .was_whole = world.process->has_read};
    sqlsim_plain_failed = false;
}

/* SQLite 3.40.1 can corrupt a temporary file with a tiny cache by rolling it back, also without the extension. */
static void end_transaction(struct client *client)
{
    const bool is_undone = client->code != SQLITE_OK || sqlite3_get_autocommit(client->db) == 0;
    client->has_failed_file |= client->writes_temporary_file && is_undone;
    sqlsim_plain_may_fail = false;
    if (sqlite3_get_autocommit(client->db) == 0) {
        (void)check_code(client, sqlite3_exec(client->db, "ROLLBACK", NULL, NULL, NULL), "ROLLBACK");
    }
}

static void pause_sometimes(void)
{
    sqlsim_sleep(chance(80) ? 0 : chance(98) ? draw(0, 20 * NS_PER_MS) : draw(0, 3 * NS_PER_S));
}

static void check_row(struct client *client, uint32_t key, struct sqlsim_row row)
{
    sqlite3_stmt *select = prepare(client, "SELECT bytes FROM main.rows WHERE key = ?");
    (void)sqlite3_bind_int(select, 1, (int)key);
    const bool found = step(client, select);
    const uint8_t *bytes = found ? sqlite3_column_blob(select, 0) : NULL;
    bool equal = found ? row.stamp != 0 && (uint32_t)sqlite3_column_bytes(select, 0) == row.size : row.stamp == 0;
    for (uint32_t at = 0; found && equal && at < row.size / 4; at++) {
        uint32_t word;
        memcpy(&word, bytes + 4 * at, sizeof word);
        equal = word == word_of(key, row, at);
    }

    if (client->code == SQLITE_OK && !equal) {
        sqlsim_fail("row %u is not as the transactions have left it", key);
    }
    (void)sqlite3_finalize(select);
}

/* Begins a transaction, and returns the last one that it sees; NULL after a failure. */
static struct sqlsim_transaction *read_head(struct client *client, const char *begin)
{
    const struct sqlsim_reading reading = sqlsim_history_begin_read(client->local);
    struct sqlsim_transaction *head = NULL;
    execute(client, "%s", begin);
    sqlite3_stmt *select = prepare(client, "PRAGMA main.user_version");
    if (step(client, select)) {
        sqlsim_trace("sees %d%s", sqlite3_column_int(select, 0), client->local ? ", locally" : "");
        head = sqlsim_history_end_read(&reading, (uint32_t)sqlite3_column_int(select, 0));
        client->has_view = true;
    }
    (void)sqlite3_finalize(select);
    return head;
}

static void check_rows(struct client *client, const struct sqlsim_transaction *head, unsigned percent)
{
    for (uint32_t key = 0; head != NULL && head->number != 0 && key < SQLSIM_ROWS; key++) {
        if (chance(percent)) {
            pause_sometimes();
            check_row(client, key, head->rows[key]);
        }
    }
}

static void read_rows(struct client *client)
{
    begin_transaction(client, FOR_READING);
    check_rows(client, read_head(client, "BEGIN"), 20);
    world.outcome->reads += client->code == SQLITE_OK;
    end_transaction(client);
}

static void change_row(struct client *client, struct sqlsim_row rows[SQLSIM_ROWS])
{
    const uint32_t key = world.large && chance(15) ? LARGE_ROW : (uint32_t)draw(0, SQLSIM_ROWS - 1);
    struct sqlsim_row *row = &rows[key];
    if (chance(key == LARGE_ROW ? 30 : 15)) {
        execute(client, "DELETE FROM main.rows WHERE key = %u", key);
        *row = (struct sqlsim_row){0};
        return;
    }
    if (row->stamp == 0 || chance(40)) {
        const bool large = key == LARGE_ROW && world.large && chance(70);
        row->size =
            4 * (uint32_t)(large ? draw(ROW_BYTES_MAX / 12, ROW_BYTES_MAX / 4) : draw(1, chance(70) ? 200 : 6000));
    }

    row->stamp = (uint32_t)draw(1, UINT32_MAX);
    uint32_t *words = sqlsim_allocate(row->size);
    for (uint32_t at = 0; at < row->size / 4; at++) {
        words[at] = word_of(key, *row, at);
    }

    sqlsim_trace("writes %u bytes to row %u", row->size, key);
    sqlite3_stmt *replace = prepare(client, "REPLACE INTO main.rows VALUES (?, ?)");
    (void)sqlite3_bind_int(replace, 1, (int)key);
    (void)sqlite3_bind_blob(replace, 2, words, (int)row->size, free);
    (void)step(client, replace);
    (void)sqlite3_finalize(replace);
}

static void change_something(struct client *client, struct sqlsim_transaction *transaction)
{
    const uint64_t kind = draw(0, 9);
    if (kind == 0) {
        struct sqlsim_transaction undone = *transaction;
        execute(client, "SAVEPOINT inner");
        change_row(client, undone.rows);
        change_row(client, undone.rows);
        execute(client, "ROLLBACK TO inner");
    } else if (kind <= 2 && !client->has_failed_file) {
        const bool is_temporary = kind == 1 || !client->has_other_file;
        client->writes_other_file |= !is_temporary;
        client->writes_temporary_file |= is_temporary;
        execute(client, "REPLACE INTO %s.notes VALUES (%u, randomblob(%u))", is_temporary ? "temp" : "other",
                (unsigned)draw(0, 3), (unsigned)draw(1, 40000));
    } else {
        change_row(client, transaction->rows);
    }
    pause_sometimes();
}

/* Sometimes a SELECT stays open across the COMMIT. */
static void commit_transaction(struct client *client, struct sqlsim_transaction *transaction)
{
    sqlite3_stmt *open = chance(15) ? prepare(client, "SELECT key FROM main.rows") : NULL;
    (void)step(client, open);
    if (client->code == SQLITE_OK) {
        const struct sqlsim_row *large = &transaction->rows[LARGE_ROW];
        sqlsim_plain_may_fail = world.plain_faults && !world.healed && chance(50);
        client->purpose = FOR_COMMITTING;
        transaction->fate = SQLSIM_COMMITTING;
        sqlsim_commits_on_full_disk = sqlsim_is_disk_full();
        execute(client, "COMMIT");
        sqlsim_commits_on_full_disk = false;
        sqlsim_trace("transaction %u ends with %d", transaction->number, client->code);
        sqlsim_history_end_write(transaction, client->code);
        world.outcome->large_commits += client->code == SQLITE_OK && large->size >= ROW_BYTES_MAX / 3 &&
                                        large->stamp != transaction->parent->rows[LARGE_ROW].stamp;
    }
    (void)sqlite3_finalize(open);
}

/* Returns whether it has committed. */
static bool write_rows(struct client *client)
{
    const bool immediate = chance(client->has_other_file ? 20 : 70);
    begin_transaction(client, FOR_WRITING);
    client->writes_other_file = immediate && client->has_other_file;
    struct sqlsim_transaction *head = read_head(client, immediate ? "BEGIN IMMEDIATE" : "BEGIN");
    struct sqlsim_transaction *transaction = head != NULL ? sqlsim_history_begin_write(head) : NULL;
    if (transaction != NULL) {
        execute(client, "PRAGMA main.user_version = %u", transaction->number);
        if (client->code == SQLITE_OK) {
            refusals.count = 0;
        }
        if (head->number == 0) {
            execute(client, "CREATE TABLE main.rows (key INTEGER PRIMARY KEY, bytes BLOB)");
        }
        for (uint64_t left = draw(0, 4); left > 0 && client->code == SQLITE_OK; left--) {
            change_something(client, transaction);
        }
        check_rows(client, transaction, 5);
        if (chance(90)) {
            commit_transaction(client, transaction);
        }
    }

    end_transaction(client);
    return transaction != NULL && transaction->fate == SQLSIM_STORED;
}

/* It takes the lock and commits in one statement. Its outcome does not show in the rows, so the log must tell. */
static void vacuum(struct client *client)
{
    begin_transaction(client, FOR_WRITING);
    execute(client, "PRAGMA main.page_size = %u", 512u << draw(0, 5));
    client->purpose = FOR_COMMITTING;
    if (client->code == SQLITE_OK) {
        sqlsim_last_commit = NULL;
        sqlsim_plain_may_fail = world.plain_faults && !world.healed && chance(50);
        const int code = sqlite3_exec(client->db, "VACUUM main", NULL, NULL, NULL);
        const bool is_refusal = code == SQLITE_BUSY || sqlsim_history_is_refusal(code);
        sqlsim_plain_may_fail = false;
        if (is_refusal && sqlsim_last_commit != NULL && sqlsim_log_entry(sqlsim_last_commit->index)->result[0] != 0) {
            sqlsim_fail("a VACUUM is stored, although it has returned %d", code);
        }
        if (code != SQLITE_BUSY) {
            refusals.count = 0;
        }
        world.outcome->vacuums += code != SQLITE_BUSY && check_code(client, code, "VACUUM");
    }
}

static bool open_connection(struct client *client)
{
    static const char *const journals[] = {"DELETE", "DELETE", "TRUNCATE", "PERSIST", "MEMORY"};
    char uri[160];
    (void)snprintf(uri, sizeof uri, "file:" SQLSIM_STUB "?vfs=dgraft&id=%u&members=%.*s&wait_ms=%u&local=%d",
                   world.process->member->id, 6 * (int)world.member_count - 1, "1=a:1,2=b:1,3=c:1", world.wait_ms,
                   client->local);
    client->has_failed_file = sqlsim_plain_failed = false;
    client->has_other_file = chance(world.plain_faults ? 60 : 10);
    begin_transaction(client, FOR_READING);
    const int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_URI;
    if (check_code(client, sqlite3_open_v2(uri, &client->db, flags, NULL), "open")) {
        (void)sqlite3_extended_result_codes(client->db, 1);
        (void)sqlite3_busy_timeout(client->db, chance(20) ? 0 : (int)draw(1, 3000));
    }

    execute(client, "PRAGMA journal_mode = %s; PRAGMA cache_size = %d", journals[draw(0, 4)], chance(50) ? 5 : 2000);
    execute(client, "PRAGMA temp.cache_size = 2; CREATE TABLE temp.notes (key INTEGER PRIMARY KEY, bytes BLOB)");
    if (client->has_other_file) {
        execute(client, "ATTACH '/other.db' AS other; CREATE TABLE other.notes (key INTEGER PRIMARY KEY, bytes BLOB)");
        execute(client, "PRAGMA other.journal_mode = %s", journals[draw(1, 4)]);
    }
    if (chance(50)) {
        execute(client, "PRAGMA main.synchronous = OFF");
    }
    return client->code == SQLITE_OK;
}

static void close_connection(struct client *client)
{
    if (sqlite3_close(client->db) != SQLITE_OK) {
        sqlsim_fail("a connection cannot be closed");
    }
    client->db = NULL;
}

static void keep_connected(struct client *client)
{
    while (client->db == NULL && !open_connection(client)) {
        close_connection(client);
        sqlsim_sleep(draw(1, 500 * NS_PER_MS));
    }
}

void *sqlsim_run_client(void *unused)
{
    struct client client = {.local = chance(30)};
    const unsigned write_percent = client.local ? 10 : (unsigned)draw(10, 90);
    for (bool finished = false; !finished;) {
        const bool healed = world.healed;
        keep_connected(&client);
        if (healed || chance(write_percent)) {
            finished = write_rows(&client) && healed;
        } else if (chance(97)) {
            read_rows(&client);
        } else {
            vacuum(&client);
        }
        /* With its journal in memory, an attached file stays half written, and fails each BEGIN IMMEDIATE. */
        if (finished || chance(2) || (sqlsim_plain_failed && client.writes_other_file)) {
            close_connection(&client);
        }
        sqlsim_sleep(draw(1, chance(30) ? NS_PER_MS : world.think_ns));
    }

    world.process->clients--;
    return unused;
}

void *sqlsim_run_auditor(void *unused)
{
    struct client client = {0};
    do {
        keep_connected(&client);
        begin_transaction(&client, FOR_READING);
        check_rows(&client, read_head(&client, "BEGIN"), 100);
        sqlite3_stmt *check = prepare(&client, "PRAGMA main.integrity_check");
        if (step(&client, check) && strcmp((const char *)sqlite3_column_text(check, 0), "ok") != 0 &&
            !was(&client, SQLSIM_DAMAGED)) {
            sqlsim_fail("the database is corrupt: %s", sqlite3_column_text(check, 0));
        }
        (void)sqlite3_finalize(check);
        close_connection(&client);
    } while (client.code != SQLITE_OK && !sqlsim_has_stalled());
    world.process->is_audited = true;
    return unused;
}

/* Keeps the state of history_member.c in SQLite, and stages faults inside its functions (history_database.h). */
#include "history_database.h"

#include "tests/support/harness.h"

#include <inttypes.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define LAST_PLACE "SELECT max(place) FROM commands"

static sqlite3 *database;
static char path[32];
static unsigned member;
static int history_file;
static void (*tell_replaced)(uint64_t place);
static _Atomic uint64_t highest_committed;

/* Replaces the C library's function. On a disk this small the log keeps no long tail, so a member needs a snapshot
 * after it has missed 1,024 entries instead of 32 MiB. */
int fstatvfs(int file, struct statvfs *facts) /* NOLINT(readability-inconsistent-declaration-parameter-name) */
{
    (void)file;
    *facts = (struct statvfs){.f_bsize = 4096, .f_frsize = 1 << 20, .f_blocks = 200, .f_bfree = 120, .f_bavail = 120};
    return 0;
}

static void run_sql(sqlite3 *connection, const char *sql)
{
    CHECK(sqlite3_exec(connection, sql, NULL, NULL, NULL) == SQLITE_OK, "%s: %s", sql, sqlite3_errmsg(connection));
}

static sqlite3_stmt *prepare_sql(sqlite3 *connection, const char *sql)
{
    sqlite3_stmt *statement = NULL;
    CHECK(sqlite3_prepare_v2(connection, sql, -1, &statement, NULL) == SQLITE_OK, "%s", sqlite3_errmsg(connection));
    return statement;
}

/* Runs and frees a statement. Returns its first value; 0: it has none. */
static uint64_t finish_sql(sqlite3_stmt *statement)
{
    const sqlite3_int64 value = sqlite3_step(statement) == SQLITE_ROW ? sqlite3_column_int64(statement, 0) : 0;
    const int code = sqlite3_finalize(statement);
    CHECK(code == SQLITE_OK, "%s", sqlite3_errstr(code));
    return (uint64_t)value;
}

static uint64_t select_committed(const char *sql)
{
    CHECK(sqlite3_get_autocommit(database), "a function runs before `commit`: %s", sql);
    return finish_sql(prepare_sql(database, sql));
}

static sqlite3 *open_connection(void)
{
    sqlite3 *connection = NULL;
    CHECK(sqlite3_open(path, &connection) == SQLITE_OK, "cannot open %s", path);
    run_sql(connection, "PRAGMA busy_timeout = 60000; PRAGMA synchronous = OFF");
    return connection;
}

static void begin_transaction(void)
{
    run_sql(database, sqlite3_get_autocommit(database) ? "BEGIN IMMEDIATE" : "");
}

static void end_transaction(void)
{
    run_sql(database, "COMMIT");
    const uint64_t place = select_committed(LAST_PLACE);
    if (place > atomic_load(&highest_committed)) {
        atomic_store(&highest_committed, place);
    }
}

static uint64_t insert_command(uint64_t command)
{
    begin_transaction();
    sqlite3_stmt *statement = prepare_sql(database, "INSERT INTO commands (command) VALUES (?1)");
    (void)sqlite3_bind_int64(statement, 1, (sqlite3_int64)command);
    (void)finish_sql(statement);
    return (uint64_t)sqlite3_last_insert_rowid(database);
}

static void delete_all(void)
{
    begin_transaction();
    run_sql(database, "DELETE FROM commands; DELETE FROM bookmark; COMMIT");
}

static bool fault_strikes(const char *fault)
{
    char name[64];
    (void)snprintf(name, sizeof name, "fault-%u-%s", member, fault);
    return unlink(name) == 0 && dprintf(history_file, "%s\n", fault) > 0;
}

static void die_if_asked(const char *fault)
{
    if (fault_strikes(fault)) {
        (void)raise(SIGKILL);
    }
}

static bool write_rows(void *connection, struct dgraft_replica_writer *writer)
{
    const uint64_t count = finish_sql(prepare_sql(connection, LAST_PLACE));
    sqlite3_stmt *rows = prepare_sql(connection, "SELECT command FROM commands ORDER BY place");
    for (uint64_t i = 0; sqlite3_step(rows) == SQLITE_ROW; i++) {
        dgraft_replica_write(writer, &(sqlite3_int64){sqlite3_column_int64(rows, 0)}, 8);
        if (i == count / 2) {
            die_if_asked("kill-in-save");
        }
    }
    return sqlite3_finalize(rows) == SQLITE_OK;
}

static uint64_t digest(void *unused, unsigned version)
{
    (void)unused, (void)version;
    return select_committed("SELECT sum(command % 1000003 * place % 1000000007) FROM commands");
}

static atomic_bool frozen;

static bool lose_if_asked(struct dgraft_replica *replica, const char *fault)
{
    const bool strikes = fault_strikes(fault);
    if (strikes) {
        dgraft_replica_state_lost(replica, fault);
    }
    return strikes;
}

/* The wrong row shows if the replica goes on with this state. */
static bool damage_if_asked(const char *fault)
{
    return lose_if_asked(NULL, fault) && insert_command(0) > 0;
}

uint64_t database_add(uint64_t command)
{
    return damage_if_asked("lose-in-apply") ? 0 : insert_command(command);
}

static void commit(void *unused, const void *bookmark)
{
    (void)unused;
    begin_transaction();
    sqlite3_stmt *statement = prepare_sql(database, "REPLACE INTO bookmark VALUES (1, ?1)");
    (void)sqlite3_bind_blob(statement, 1, bookmark, DGRAFT_REPLICA_BOOKMARK_BYTES, SQLITE_STATIC);
    (void)finish_sql(statement);
    die_if_asked("kill-in-commit");
    if (!damage_if_asked("lose-in-commit")) {
        end_transaction();
        die_if_asked("kill-after-commit");
    }
}

static void *freeze(void *unused)
{
    (void)unused;
    CHECK(sqlite3_get_autocommit(database), "`freeze` runs before `commit`");
    CHECK(!atomic_exchange(&frozen, true), "there are two views");
    sqlite3 *view = open_connection();
    run_sql(view, "BEGIN; SELECT * FROM bookmark");
    return view;
}

static bool save_view(void *view, struct dgraft_replica_writer *writer)
{
    nap_ms(20); /* lets commands overtake the view */
    const bool saved = lose_if_asked(NULL, "lose-in-save") || write_rows(view, writer);
    (void)sqlite3_close(view);
    atomic_store(&frozen, false);
    return saved;
}

/* It is not atomic: a kill leaves half of the rows, and no bookmark. */
static bool load_from(void *unused, struct dgraft_replica_reader *reader)
{
    const uint64_t count = dgraft_replica_bytes_left(reader) / 8;
    uint64_t command;
    (void)unused;
    CHECK(!atomic_load(&frozen), "`load_from` runs while there is a view");
    delete_all();
    while (dgraft_replica_take(reader, &command, 8) == 8) {
        if (insert_command(command) == count / 2 + 1) {
            end_transaction();
            die_if_asked("kill-in-load");
        }
    }
    tell_replaced(count);
    return dgraft_replica_bytes_left(reader) == 0;
}

static bool clear(void *unused)
{
    (void)unused;
    delete_all();
    tell_replaced(0);
    return dprintf(history_file, "cleared\n") > 0;
}

static bool is_empty(void *unused)
{
    sqlite3_stmt *row = prepare_sql(database, "SELECT 1 FROM commands");
    const bool has_row = sqlite3_step(row) == SQLITE_ROW;
    (void)unused;
    (void)sqlite3_finalize(row);
    return !has_row;
}

static void set_functions(struct dgraft_replica_options *options)
{
    static unsigned char bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];
    sqlite3_stmt *row = prepare_sql(database, "SELECT bytes FROM bookmark");
    if (sqlite3_step(row) == SQLITE_ROW) {
        memcpy(bookmark, sqlite3_column_blob(row, 0), sizeof bookmark);
        options->bookmark = bookmark;
    }
    (void)sqlite3_finalize(row);
    options->commit = commit;
    options->freeze = freeze;
    options->save = save_view;
    options->save_after_mib = 1;
    options->load = NULL;
    options->load_from = load_from;
    options->clear = clear;
    options->is_empty = is_empty;
}

void database_open(struct dgraft_replica_options *options, int history, void (*replaced)(uint64_t place))
{
    member = options->id;
    history_file = history;
    tell_replaced = replaced;
    (void)snprintf(path, sizeof path, "n%u.db", member);
    database = open_connection();
    run_sql(database, "PRAGMA journal_mode = WAL;"
                      "CREATE TABLE IF NOT EXISTS commands (place INTEGER PRIMARY KEY, command INTEGER);"
                      "CREATE TABLE IF NOT EXISTS bookmark (id INTEGER PRIMARY KEY, bytes BLOB)");
    options->state = database;
    options->digest = digest;
    set_functions(options);
}

bool database_look(struct position *last)
{
    last->place = select_committed(LAST_PLACE);
    last->command = select_committed("SELECT command FROM commands ORDER BY place DESC");
    return !damage_if_asked("lose-in-look");
}

void database_check_committed(uint64_t place)
{
    CHECK(place <= atomic_load(&highest_committed), "the call at place %" PRIu64 " ended before `commit`", place);
}

void database_watch(struct dgraft_replica *replica, const struct dgraft_replica_status *status)
{
    struct dgraft_replica_result result;
    CHECK(!status->states_differ && !status->results_differ, "%s", status->difference);
    (void)lose_if_asked(replica, "lose-in-thread");
    if (fault_strikes("save-now")) {
        CHECK(dgraft_replica_save(replica, &result, 60000) == DGRAFT_REPLICA_DONE, "%s", result.why);
    }
}

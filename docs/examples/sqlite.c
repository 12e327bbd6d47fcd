/* Notes in an SQLite database that three processes keep together. Start each in a terminal of its own:
 *
 *     raftctl key new cluster.key; export DGRAFT_KEY=cluster.key
 *     ./sqlite 1        ./sqlite 2        ./sqlite 3
 *
 * A line typed at any of them is stored in all three databases, sqlite-1.db to sqlite-3.db, which you may read with the
 * sqlite3 command meanwhile. End a process however you like and start it again: its database goes on from where it was,
 * and nothing is stored twice. A damaged database is rebuilt, and one on a full disk waits for free space. It need not
 * fit in memory.
 *
 * The directories sqlite-1 to sqlite-3 belong to the replicas. If one is lost for good, move its database away, too,
 * and start that process once as `./sqlite 2 directory_lost`. The others send it all notes.
 *
 *     cc -std=gnu11 sqlite.c $(pkg-config --cflags --libs libdgraft sqlite3) -o sqlite
 */
#include <dgraft/replica.h>

#include <arpa/inet.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct notes {
    char path[32];
    sqlite3 *database;
    unsigned char bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES]; /* as the start found it; all zero: none */
};

/* After a failure, the replica calls `roll_back`. It rebuilds a lost state, and applies the commands again. */
static bool check(sqlite3 *database, bool good)
{
    const int code = sqlite3_errcode(database);
    const int detail = sqlite3_extended_errcode(database);
    if (!good && (code == SQLITE_FULL || code == SQLITE_BUSY || code == SQLITE_NOMEM || detail == SQLITE_IOERR_WRITE ||
                  detail == SQLITE_IOERR_SHMSIZE)) {
        dgraft_replica_not_stored(NULL, sqlite3_errmsg(database));
    } else if (!good) {
        dgraft_replica_state_lost(NULL, sqlite3_errmsg(database));
    }
    return good;
}

static bool run(sqlite3 *database, const char *sql)
{
    return sqlite3_exec(database, sql, NULL, NULL, NULL) == SQLITE_OK;
}

/* Returns the result of a query, or -1. */
static long long number_of(const struct notes *notes, const char *sql)
{
    sqlite3_stmt *row = NULL;
    (void)sqlite3_prepare_v2(notes->database, sql, -1, &row, NULL);
    const long long number = sqlite3_step(row) == SQLITE_ROW ? sqlite3_column_int64(row, 0) : -1;
    (void)sqlite3_finalize(row);
    return number;
}

/* Runs a statement with one parameter, in the transaction that the next `commit` ends. */
static bool store(sqlite3 *database, const char *sql, const void *bytes, size_t size)
{
    sqlite3_stmt *statement = NULL;
    const bool stored = (!sqlite3_get_autocommit(database) || run(database, "BEGIN IMMEDIATE")) &&
                        sqlite3_prepare_v2(database, sql, -1, &statement, NULL) == SQLITE_OK &&
                        sqlite3_bind_blob64(statement, 1, size > 0 ? bytes : "", size, SQLITE_STATIC) == SQLITE_OK &&
                        sqlite3_step(statement) == SQLITE_DONE;
    (void)sqlite3_finalize(statement);
    return check(database, stored);
}

/* SQLite numbers the notes from 1 on, in the same way on all members. */
static bool add_note(struct notes *notes, const void *text, size_t size)
{
    return store(notes->database, "INSERT INTO notes (text) VALUES (CAST(?1 AS TEXT))", text, size);
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    struct notes *notes = state;
    const long long number = add_note(notes, command, size) ? sqlite3_last_insert_rowid(notes->database) : 0;
    return (size_t)snprintf(result, DGRAFT_REPLICA_RESULT_BYTES_MAX, " as note %lld", number);
}

static void commit(void *state, const void *bookmark)
{
    struct notes *notes = state;
    if (store(notes->database, "REPLACE INTO bookmark VALUES (1, ?1)", bookmark, DGRAFT_REPLICA_BOOKMARK_BYTES)) {
        (void)check(notes->database, run(notes->database, "COMMIT"));
    }
    /* Notes are never deleted here. If yours are, this lets the replica free the space of a larger saved state. */
    const char *size = "SELECT (page_count - freelist_count) * page_size "
                       "FROM pragma_page_count, pragma_freelist_count, pragma_page_size";
    dgraft_replica_note_size((uint64_t)number_of(notes, size));
}

static void roll_back(void *state)
{
    const struct notes *notes = state;
    (void)check(notes->database, sqlite3_get_autocommit(notes->database) || run(notes->database, "ROLLBACK"));
}

/* Notes from before the first start would be missing on the other members, so the replica refuses them. */
static bool is_empty(void *state)
{
    return number_of(state, "SELECT EXISTS (SELECT * FROM notes)") == 0;
}

/* The view is a second connection. From its first read on, its transaction sees no later changes. */
static void *freeze(void *state)
{
    const struct notes *notes = state;
    sqlite3 *view = NULL;
    const bool opened = sqlite3_open_v2(notes->path, &view, SQLITE_OPEN_READWRITE, NULL) == SQLITE_OK;
    if (!opened || !run(view, "BEGIN; SELECT * FROM bookmark")) { /* the replica tries again later */
        (void)sqlite3_close(view);
        return NULL;
    }
    return view;
}

/* Writes each note's size and text. The bookmark belongs to this member, and is left out. */
static bool save(void *view, struct dgraft_replica_writer *writer)
{
    sqlite3_stmt *rows = NULL;
    bool good = sqlite3_prepare_v2(view, "SELECT text FROM notes ORDER BY number", -1, &rows, NULL) == SQLITE_OK;
    while (good && dgraft_replica_save_is_wanted(writer) && sqlite3_step(rows) == SQLITE_ROW) {
        const void *text = sqlite3_column_blob(rows, 0);
        const uint32_t size = (uint32_t)sqlite3_column_bytes(rows, 0);
        dgraft_replica_write(writer, &(uint32_t){htonl(size)}, sizeof size);
        dgraft_replica_write(writer, text, size);
    }
    good = sqlite3_finalize(rows) == SQLITE_OK && good;
    if (sqlite3_errcode(view) != SQLITE_ERROR) { /* another schema is not damage */
        (void)check(view, good);
    }
    /* The view has held up SQLite's checkpoints. Catch up on this thread, where no command waits for it. */
    (void)run(view, "COMMIT; PRAGMA wal_checkpoint");
    (void)sqlite3_close(view);
    return good;
}

/* Commits are not synced: if a power cut takes the last ones, the replica applies their commands again. */
static bool open_database(struct notes *notes)
{
    sqlite3_stmt *row = NULL;
    const bool opened =
        sqlite3_open(notes->path, &notes->database) == SQLITE_OK &&
        run(notes->database, "PRAGMA busy_timeout = 10000; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;"
                             "PRAGMA journal_size_limit = 8000000;"
                             "CREATE TABLE IF NOT EXISTS notes (number INTEGER PRIMARY KEY, text TEXT);"
                             "CREATE TABLE IF NOT EXISTS bookmark (id INTEGER PRIMARY KEY, bytes BLOB)") &&
        sqlite3_prepare_v2(notes->database, "SELECT bytes FROM bookmark", -1, &row, NULL) == SQLITE_OK;
    if (opened && sqlite3_step(row) == SQLITE_ROW && sqlite3_column_bytes(row, 0) == sizeof notes->bookmark) {
        memcpy(notes->bookmark, sqlite3_column_blob(row, 0), sizeof notes->bookmark);
    }
    return sqlite3_finalize(row) == SQLITE_OK && opened;
}

/* Empties the database in the way that also works for a damaged one. */
static bool clear(void *state)
{
    struct notes *notes = state;
    (void)sqlite3_db_config(notes->database, SQLITE_DBCONFIG_RESET_DATABASE, 1, NULL);
    const bool emptied = check(notes->database, run(notes->database, "VACUUM"));
    (void)sqlite3_close(notes->database);
    const bool opened = open_database(notes);
    return check(notes->database, opened) && emptied;
}

/* A process that ends before the next `commit` leaves an empty database, so its next start loads again. */
static bool load_from(void *state, struct dgraft_replica_reader *reader)
{
    static char text[DGRAFT_REPLICA_COMMAND_BYTES_MAX];
    uint32_t size = 0;
    bool good = clear(state);
    while (good && dgraft_replica_bytes_left(reader) > 0) {
        good = dgraft_replica_take(reader, &size, sizeof size) == sizeof size;
        size = ntohl(size);
        good = good && size <= sizeof text && dgraft_replica_take(reader, text, size) == size &&
               add_note(state, text, size);
    }
    return good;
}

static void print_log(void *state, const char *line)
{
    (void)state;
    (void)fprintf(stderr, "%s\n", line);
}

static void submit_lines(struct dgraft_replica *replica)
{
    char *line = NULL;
    size_t room = 0;
    while (getline(&line, &room, stdin) > 0) { /* until Ctrl-D */
        struct dgraft_replica_result result;
        const size_t size = strcspn(line, "\n");
        enum dgraft_replica_end end = dgraft_replica_submit(replica, line, size, &result, 0);
        while (end == DGRAFT_REPLICA_UNKNOWN) {
            end = dgraft_replica_retry(replica, line, size, &result, 0);
        }
        (void)printf("%s%.*s\n", end == DGRAFT_REPLICA_DONE ? "stored" : result.why, (int)result.size,
                     (const char *)result.bytes);
        (void)fflush(stdout);
    }
    free(line);
}

int main(int argc, char **argv)
{
    static struct notes notes;
    char directory[32];
    char why[DGRAFT_REPLICA_WHY_BYTES];
    const bool lost = argc == 3 && strcmp(argv[2], "directory_lost") == 0;
    const unsigned id = argc == 2 || lost ? (unsigned)atoi(argv[1]) : 0;
    if (id < 1 || id > 3) {
        (void)fprintf(stderr, "usage: sqlite 1|2|3 [directory_lost]\n");
        return 2;
    }
    (void)snprintf(directory, sizeof directory, "sqlite-%u", id);
    (void)snprintf(notes.path, sizeof notes.path, "sqlite-%u.db", id);
    if (!open_database(&notes)) {
        (void)fprintf(stderr, "%s: %s; free some disk space, or move it away if it is damaged\n", notes.path,
                      sqlite3_errmsg(notes.database));
        return 1;
    }
    if (number_of(&notes, "SELECT count(*) FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite%'") > 2) {
        (void)fprintf(stderr, "%s has other tables, which `clear` would erase; move it away\n", notes.path);
        return 1;
    }
    const struct dgraft_replica_options options = {.directory = directory,
                                                   .members = "1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003",
                                                   .key_file = getenv("DGRAFT_KEY"),
                                                   .id = id,
                                                   .directory_lost = lost,
                                                   .state = &notes,
                                                   .apply = apply,
                                                   .commit = commit,
                                                   .roll_back = roll_back,
                                                   .is_empty = is_empty,
                                                   .bookmark = notes.bookmark,
                                                   .freeze = freeze,
                                                   .save = save,
                                                   .save_after_mib = 4,
                                                   .load_from = load_from,
                                                   .clear = clear,
                                                   .log = print_log};
    struct dgraft_replica *replica = dgraft_replica_open(&options, why, sizeof why);
    if (replica == NULL) {
        (void)fprintf(stderr, "%s\n", why);
        return 1;
    }
    submit_lines(replica);
    dgraft_replica_close(replica);
    (void)sqlite3_close(notes.database);
    return 0;
}

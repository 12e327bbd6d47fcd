/* Notes in an SQLite database that three processes keep together. Start each in a terminal of its own:
 *
 *     ./sqlite 1        ./sqlite 2        ./sqlite 3
 *
 * A line typed at the leader is stored in all three databases, sqlite-1.db to sqlite-3.db; the others say who leads.
 * End a process however you like and start it again: its database goes on from where it was, and nothing is stored
 * twice.
 *
 * The directories sqlite-1 to sqlite-3 belong to the nodes. If one is lost for good, move its database away, too, and
 * start that process once with the cluster's number, which the others print. They send it all notes:
 *
 *     ./sqlite 2 NUMBER
 *
 *     cc -std=gnu11 sqlite.c $(pkg-config --cflags --libs libdgraft sqlite3) -o sqlite
 */
#include <dgraft/node.h>

#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char members[] = "1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003";

static sqlite3 *database; /* once the node is open, only its callbacks use it */

/* A database that failed must apply nothing more: the process ends, and goes on from its bookmark when it is started
 * again. */
static void must(bool good)
{
    if (!good) {
        (void)fprintf(stderr, "the database: %s\n", sqlite3_errmsg(database));
        _Exit(1);
    }
}

static void run(const char *sql)
{
    must(sqlite3_exec(database, sql, NULL, NULL, NULL) == SQLITE_OK);
}

/* Runs a statement with one parameter. */
static void store(const char *sql, const void *bytes, size_t size)
{
    sqlite3_stmt *statement = NULL;
    must(sqlite3_prepare_v2(database, sql, -1, &statement, NULL) == SQLITE_OK &&
         sqlite3_bind_blob64(statement, 1, size > 0 ? bytes : "", size, SQLITE_STATIC) == SQLITE_OK &&
         sqlite3_step(statement) == SQLITE_DONE);
    (void)sqlite3_finalize(statement);
}

/* The notes and the bookmark behind them are stored together or not at all. SQLite numbers the notes, in the same way
 * on all nodes. An entry's index would not do: a cluster that is made from a backup begins again with low ones. */
static void apply(void *context, const struct dgraft_applied *entries, size_t count,
                  const struct dgraft_bookmark *bookmark)
{
    (void)context;
    run("BEGIN");
    for (size_t i = 0; i < count; i++) {
        store("INSERT INTO notes (text) VALUES (CAST(?1 AS TEXT))", entries[i].payload, entries[i].payload_bytes);
        (void)printf("stored: %.*s\n", (int)entries[i].payload_bytes, (const char *)entries[i].payload);
    }
    store("INSERT OR REPLACE INTO bookmark VALUES (1, ?1)", bookmark, sizeof *bookmark);
    run("COMMIT");
}

/* All of the database, for a node that was away for long, and so that the log need not be kept for ever. */
static bool snapshot(void *context, struct dgraft_snapshot_writer *writer)
{
    sqlite3_int64 size = 0;
    unsigned char *bytes = sqlite3_serialize(database, "main", &size, 0);
    const bool written = bytes != NULL && dgraft_snapshot_write(writer, bytes, (size_t)size);
    (void)context;
    sqlite3_free(bytes);
    return written;
}

static bool restore(void *context, const uint8_t *bytes, size_t size)
{
    sqlite3 *received = NULL;
    unsigned char *copy = sqlite3_malloc64(size);
    bool restored = false;
    (void)context;
    if (copy != NULL && sqlite3_open(":memory:", &received) == SQLITE_OK) {
        memcpy(copy, bytes, size);
        if (size >= 100) { /* of a database with journal_mode=WAL, which SQLite does not open in memory */
            copy[18] = copy[19] = 1;
        }
        const sqlite3_int64 length = (sqlite3_int64)size;
        if (sqlite3_deserialize(received, "main", copy, length, length, SQLITE_DESERIALIZE_FREEONCLOSE) == SQLITE_OK) {
            sqlite3_backup *backup = sqlite3_backup_init(database, "main", received, "main");
            restored = backup != NULL && sqlite3_backup_step(backup, -1) == SQLITE_DONE;
            restored = sqlite3_backup_finish(backup) == SQLITE_OK && restored;
        }
    } else {
        sqlite3_free(copy);
    }
    (void)sqlite3_close(received);
    return restored;
}

/* Opens the database. Returns the bookmark that it holds: all zero when it is new. */
static struct dgraft_bookmark open_database(unsigned id)
{
    struct dgraft_bookmark bookmark = {0};
    sqlite3_stmt *statement = NULL;
    char path[32];
    (void)snprintf(path, sizeof path, "sqlite-%u.db", id);
    must(sqlite3_open(path, &database) == SQLITE_OK);
    (void)sqlite3_busy_timeout(database, 10000); /* you may look into it with the sqlite3 command meanwhile */
    run("CREATE TABLE IF NOT EXISTS notes (number INTEGER PRIMARY KEY, text TEXT);"
        "CREATE TABLE IF NOT EXISTS bookmark (id INTEGER PRIMARY KEY, bytes BLOB)");
    must(sqlite3_prepare_v2(database, "SELECT bytes, (SELECT count(*) FROM notes) FROM bookmark", -1, &statement,
                            NULL) == SQLITE_OK);
    if (sqlite3_step(statement) == SQLITE_ROW && sqlite3_column_bytes(statement, 0) == sizeof bookmark) {
        memcpy(&bookmark, sqlite3_column_blob(statement, 0), sizeof bookmark);
        (void)printf("the database has %d notes\n", sqlite3_column_int(statement, 1));
    }
    (void)sqlite3_finalize(statement);
    return bookmark;
}

static void say(void *context, enum dgraft_log_level level, const char *text)
{
    (void)context;
    if (level <= DGRAFT_LOG_WARNING) {
        (void)fprintf(stderr, "%s\n", text);
    }
}

/* A new directory for a lost one has no list of members yet, in which the node would find its own address. */
static const char *address_of(unsigned id)
{
    static struct dgraft_members list;
    char why[200];
    const enum dgraft_status status = dgraft_members_parse(members, &list, why, sizeof why);
    const struct dgraft_member *self = status == DGRAFT_OK ? dgraft_members_find(&list, (dgraft_node_id)id) : NULL;
    return self != NULL ? self->address : NULL;
}

/* Makes the node's directory: at the first start, or in place of a lost one if the cluster's number is given. An
 * initial member's directory must not replace a lost one: it would know nothing of what the member had promised. */
static enum dgraft_status make_directory(const char *directory, unsigned id, uint64_t number,
                                         const struct dgraft_bookmark *bookmark, struct dgraft_why *why)
{
    if (bookmark->position.index != 0) {
        (void)fprintf(
            stderr,
            "%s is missing, and its database is not. Put the directory back. If it is lost, move the database "
            "away, and start with \"sqlite %u %llx\" while the others run. If there are no others, keep the "
            "database: dgraft_restore makes a new directory from it\n",
            directory, id, (unsigned long long)bookmark->cluster);
        exit(1);
    }
    return number != 0 ? dgraft_node_format_replacement(directory, "notes", number, (dgraft_node_id)id, why)
                       : dgraft_node_format(directory, "notes", (dgraft_node_id)id, members, why);
}

static struct dgraft_node *open_node(unsigned id, uint64_t number)
{
    static char directory[32]; /* the node needs it until it is closed */
    struct dgraft_why why;
    struct dgraft_node *node = NULL;
    struct dgraft_driver_status running;
    const struct dgraft_node_options options = {
        .directory = directory,
        .listen = address_of(id),
        .machine = {.apply_durably = apply, .bookmark = open_database(id), .snapshot = snapshot, .restore = restore},
        .sink = {.log = say},
        .snapshot_log_bytes = 16 * 1024 * 1024};
    (void)snprintf(directory, sizeof directory, "sqlite-%u", id);
    enum dgraft_status status = dgraft_node_open(&options, &node, &why);
    if (status == DGRAFT_STATUS_NOT_FOUND) {
        status = make_directory(directory, id, number, &options.machine.bookmark, &why);
        status = status == DGRAFT_OK ? dgraft_node_open(&options, &node, &why) : status;
    }
    if (status != DGRAFT_OK) {
        (void)fprintf(stderr, "%s\n", why.text);
        return NULL;
    }
    dgraft_node_status(node, &running);
    (void)printf("the cluster's number is %llx\n", (unsigned long long)running.identity.cluster);
    return node;
}

/* The rule for memory: a proposal and its bytes belong to the node until it is answered. So each note has its own. */
struct note {
    struct dgraft_proposal proposal;
    struct iovec piece;
    char *text;
};

static void answered(void *context, const struct dgraft_proposal_answer *answer)
{
    struct note *note = context;
    if (answer->fate == DGRAFT_PROPOSAL_UNKNOWN) {
        (void)printf("the leader changed: this note may be stored or not\n");
    } else if (answer->fate != DGRAFT_PROPOSAL_COMMITTED && answer->leader != 0) {
        (void)printf("not stored: node %u leads, type it there\n", (unsigned)answer->leader);
    } else if (answer->fate != DGRAFT_PROPOSAL_COMMITTED) {
        (void)printf("not stored: there is no leader yet, try again\n");
    }
    free(note->text);
    free(note);
}

int main(int argc, char **argv)
{
    const unsigned id = argc == 2 || argc == 3 ? (unsigned)atoi(argv[1]) : 0;
    const uint64_t number = argc == 3 ? strtoull(argv[2], NULL, 16) : 0;
    char *line = NULL;
    size_t room = 0;
    ssize_t length;
    if (id < 1 || id > 3 || (argc == 3 && number == 0)) {
        (void)fprintf(stderr, "usage: sqlite 1|2|3 [NUMBER]\n");
        return 2;
    }
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    struct dgraft_node *node = open_node(id, number);
    if (node == NULL) {
        return 1;
    }
    while ((length = getline(&line, &room, stdin)) > 0) { /* until Ctrl-D */
        struct note *note = calloc(1, sizeof *note);
        if (note == NULL) {
            break;
        }
        note->text = line;
        line = NULL; /* getline makes another one */
        room = 0;
        note->piece = (struct iovec){note->text, (size_t)length - (note->text[length - 1] == '\n')};
        note->proposal =
            (struct dgraft_proposal){.pieces = &note->piece, .piece_count = 1, .context = note, .answered = answered};
        if (dgraft_node_propose(node, &note->proposal) != DGRAFT_OK) { /* it was not taken, and no answer comes */
            (void)printf("not stored: the node is busy, or the note too long\n");
            free(note->text);
            free(note);
        }
    }
    free(line);
    dgraft_node_close(node);
    (void)sqlite3_close(database);
    return 0;
}

/* Three members in one process, by the interface for C. Their own connections and guests count up at once, beside
 * readers, saves and damage. This is what the sanitizers see of replicated SQLite. */
#include "tests/support/harness.h"
#include "tests/support/temp_directory.h"

#include <dgraft/replica.h>
#include <dgraft/sqlite.h>
#include <pthread.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define CLIENTS 6u
#define ROUNDS  25

static pthread_barrier_t all_here;
static atomic_int commits;

static sqlite3 *open_database(unsigned client)
{
    char address[OWN_ADDRESS_BYTES];
    char uri[256];
    sqlite3 *db = NULL;
    (void)own_host(address);
    (void)snprintf(uri, sizeof uri,
                   "file:m%u?id=%u&members=1=%s:7001,2=%s:7002,3=%s:7003&guest=%u&wait_ms=60000&save_after_mib=1",
                   client % 3 + 1, client % 3 + 1, address, address, address, client / 3);
    CHECK(sqlite3_open_v2(uri, &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_URI, NULL) == SQLITE_OK,
          "%s", uri);
    (void)sqlite3_busy_timeout(db, 60000);
    return db;
}

static int keep_number(void *number, int count, char **values, char **names)
{
    (void)count, (void)names;
    *(long *)number = strtol(values[0], NULL, 10);
    return 0;
}

/* On a busy machine a writer can lose its write token, and then tries again. */
static long run_sql(sqlite3 *db, const char *sql)
{
    long number = 0;
    while (sqlite3_exec(db, sql, keep_number, &number, NULL) != SQLITE_OK) {
        CHECK(sqlite3_extended_errcode(db) == SQLITE_IOERR_LOCK, "%s: %s", sql, sqlite3_errmsg(db));
    }
    return number;
}

static void *run_client(void *argument)
{
    const unsigned client = (unsigned)(uintptr_t)argument;
    sqlite3 *db = open_database(client);
    sqlite3 *reader = open_database(client);
    CHECK((dgraft_sqlite_replica(db) != NULL) == (client < 3), "only a member has a replica");
    if (client == 0) {
        (void)run_sql(db, "CREATE TABLE t AS SELECT randomblob(5e6) AS filler, 0 AS n");
        (void)run_sql(db, "UPDATE t SET filler = NULL");
    }
    (void)pthread_barrier_wait(&all_here);
    for (int round = 0; round < ROUNDS; round++) {
        const int before = commits;
        const long seen = run_sql(reader, "PRAGMA cache_size = 1; BEGIN; SELECT n FROM t");
        (void)run_sql(db, "UPDATE t SET n = n + 1, filler = randomblob(abs(random() % 60000))");
        commits++;
        CHECK(seen >= before && run_sql(reader, "SELECT n FROM t; COMMIT") == seen, "%ld after %d", seen, before);
    }
    CHECK(sqlite3_close(db) == SQLITE_OK && sqlite3_close(reader) == SQLITE_OK, "closing");
    return NULL;
}

static void run_cluster(void)
{
    pthread_t threads[CLIENTS];
    CHECK(dgraft_sqlite_register(1) == SQLITE_OK && pthread_barrier_init(&all_here, NULL, CLIENTS) == 0, "setting up");
    for (uintptr_t i = 0; i < CLIENTS; i++) {
        CHECK(pthread_create(&threads[i], NULL, run_client, (void *)i) == 0, "a thread");
    }
    for (unsigned i = 0; i < CLIENTS; i++) {
        (void)pthread_join(threads[i], NULL);
    }
    sqlite3 *db = open_database(1);
    (void)run_sql(db, "PRAGMA schema_version");
    CHECK(truncate("m2.dgraft/data", 4096) == 0, "damage");
    (void)sqlite3_exec(db, "SELECT n FROM t", NULL, NULL, NULL); /* fails, unless a save has found the damage */
    CHECK(run_sql(db, "SELECT n FROM t") == (long)CLIENTS * ROUNDS, "every commit counts once");
#ifdef HAS_REPLICA_H
    struct dgraft_replica_status status;
    dgraft_replica_get_status(dgraft_sqlite_replica(db), &status);
    CHECK(status.id == 2 && !status.states_differ && !status.results_differ, "%s", status.difference);
#endif
    (void)sqlite3_close(db);
}

/* Members close only when their process exits. */
int main(void)
{
    char directory[] = "/tmp/dgraft-sqlite-XXXXXX";
    int status = 1;
    temp_directory_make(directory);
    CHECK(chdir(directory) == 0, "%s", directory);
    CHECK(setenv("DGRAFT_WITHOUT_KEY", "1", 1) == 0, "the environment");
    if (fork() == 0) {
        run_cluster();
        return 0;
    }
    const bool closed = wait(&status) > 0 && access("m2.dgraft/closed", F_OK) == 0;
    temp_directory_remove(directory);
    CHECK(status == 0 && closed, "status %d", status);
    return 0;
}

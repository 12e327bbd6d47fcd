/* leveldb_member ID MEMBERS DISK ELECTION_MS: a member of store_member.h with LevelDB, as docs/state-on-disk.md describes it.
 *
 * A batch is one synced WriteBatch, which also has the bookmark. After any error the process exits with EX_TEMPFAIL, and
 * its supervisor starts it again. It must not write to the same handle: a failed write shifts the records of LevelDB's
 * log, so the next start may skip some of them and still find a later bookmark.
 *
 * Its log has the lines "the store has failed: ERROR" and "called clear". While the file DISK/hold exists, a load waits
 * when it has stored half of the state, and logs "the load is held". */
#include "tests/support/harness.h"
#include "tests/system/lmdb/store_member.h"

#include <endian.h>
#include <leveldb/c.h>
#include <limits.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>
#include <xxhash.h>

enum { COMMANDS_PER_WRITE = 16 }; /* of `clear` and `load_from`, which are not atomic */

/* A command's key is its place in the list, in big-endian order. It sorts before these two. */
static const char BOOKMARK_KEY[] = "bookmark";
static const char TOTALS_KEY[] = "totals";

struct totals {
    uint64_t count;
    uint64_t hash; /* of all commands, in their order */
};

static leveldb_t *database;
static leveldb_readoptions_t *read_options;
static leveldb_writeoptions_t *write_options;
static leveldb_writebatch_t *batch;
static struct totals committed;
static struct totals pending; /* with the commands in `batch` */
static char hold_path[PATH_MAX];

static void exit_on_error(const char *error)
{
    if (error != NULL) {
        (void)fprintf(stderr, "the store has failed: %s\n", error);
        _exit(EX_TEMPFAIL);
    }
}

static void write_batch(void)
{
    char *error = NULL;
    leveldb_write(database, write_options, batch, &error);
    exit_on_error(error);
    leveldb_writebatch_clear(batch);
}

static void append(const void *command, size_t size)
{
    const uint64_t key = htobe64(pending.count);
    leveldb_writebatch_put(batch, (const char *)&key, sizeof key, command, size);
    pending.count++;
    pending.hash = XXH3_64bits_withSeed(command, size, pending.hash);
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)state, (void)result;
    append(command, size);
    return 0;
}

static void commit(void *state, const void *bookmark)
{
    (void)state;
    leveldb_writebatch_put(batch, TOTALS_KEY, sizeof TOTALS_KEY, (const char *)&pending, sizeof pending);
    leveldb_writebatch_put(batch, BOOKMARK_KEY, sizeof BOOKMARK_KEY, bookmark, DGRAFT_REPLICA_BOOKMARK_BYTES);
    write_batch();
    committed = pending;
}

static void roll_back(void *state)
{
    (void)state;
    leveldb_writebatch_clear(batch);
    pending = committed;
}

static uint64_t digest(void *state, unsigned version)
{
    (void)state, (void)version;
    return pending.hash;
}

/* An iterator does not see later writes. */
static void *freeze(void *state)
{
    (void)state;
    leveldb_iterator_t *view = leveldb_create_iterator(database, read_options);
    leveldb_iter_seek_to_first(view);
    return view;
}

static bool is_at_command(const leveldb_iterator_t *view)
{
    size_t size = 0;
    return leveldb_iter_valid(view) && leveldb_iter_key(view, &size)[0] == 0;
}

/* An iterator that fails looks as if it had reached the end. */
static void end_view(leveldb_iterator_t *view)
{
    char *error = NULL;
    leveldb_iter_get_error(view, &error);
    exit_on_error(error);
    leveldb_iter_destroy(view);
}

static bool is_empty(void *state)
{
    leveldb_iterator_t *view = freeze(state);
    const bool has_command = is_at_command(view);
    end_view(view);
    return !has_command;
}

static bool save(void *view, struct dgraft_replica_writer *writer)
{
    for (; is_at_command(view); leveldb_iter_next(view)) {
        size_t size = 0;
        const char *command = leveldb_iter_value(view, &size);
        dgraft_replica_write(writer, &size, sizeof size);
        dgraft_replica_write(writer, command, size);
    }
    end_view(view);
    return true;
}

/* The bookmark goes first, so that no start resumes with half a state. */
static bool clear(void *state)
{
    (void)fputs("called clear\n", stderr);
    leveldb_writebatch_delete(batch, BOOKMARK_KEY, sizeof BOOKMARK_KEY);
    leveldb_writebatch_delete(batch, TOTALS_KEY, sizeof TOTALS_KEY);
    write_batch();
    committed = pending = (struct totals){.count = 0};
    leveldb_iterator_t *view = freeze(state);
    for (size_t count = 1; is_at_command(view); leveldb_iter_next(view), count++) {
        size_t size = 0;
        const char *key = leveldb_iter_key(view, &size);
        leveldb_writebatch_delete(batch, key, size);
        if (count % COMMANDS_PER_WRITE == 0) {
            write_batch();
        }
    }
    end_view(view);
    write_batch();
    return true;
}

static void wait_while_held(void)
{
    if (access(hold_path, F_OK) == 0) {
        (void)fputs("the load is held\n", stderr);
    }
    while (access(hold_path, F_OK) == 0) {
        (void)usleep(10000);
    }
}

/* The saved state has no hash: `append` computes it from the commands, so that the digest shows a wrong load. */
static bool load_from(void *state, struct dgraft_replica_reader *reader)
{
    static char command[DGRAFT_REPLICA_COMMAND_BYTES_MAX];
    const uint64_t half = dgraft_replica_bytes_left(reader) / 2;
    (void)clear(state);
    while (dgraft_replica_bytes_left(reader) > 0) {
        size_t size = 0;
        if (dgraft_replica_take(reader, &size, sizeof size) != sizeof size || size > sizeof command ||
            dgraft_replica_take(reader, command, size) != size) {
            roll_back(state);
            return false;
        }
        append(command, size);
        if (pending.count % COMMANDS_PER_WRITE == 0) {
            write_batch();
        }
        if (dgraft_replica_bytes_left(reader) <= half) {
            wait_while_held();
        }
    }
    return true;
}

static void print_numbers(void *state, void *unused)
{
    (void)unused;
    leveldb_iterator_t *view = freeze(state);
    for (size_t size = 0; is_at_command(view); leveldb_iter_next(view)) {
        (void)printf("%s ", leveldb_iter_value(view, &size));
    }
    end_view(view);
}

/* Leaves `value` as it is if the key is missing. */
static void read_value(const char *key, void *value, size_t size)
{
    char *error = NULL;
    size_t found_size = 0;
    char *found = leveldb_get(database, read_options, key, strlen(key) + 1, &found_size, &error);
    exit_on_error(error);
    if (found != NULL) {
        CHECK(found_size == size, "%s has %zu bytes", key, found_size);
        memcpy(value, found, size);
        leveldb_free(found);
    }
}

static void open_database(const char *disk)
{
    char path[PATH_MAX];
    char *error = NULL;
    (void)snprintf(path, sizeof path, "%s/database", disk);
    leveldb_options_t *options = leveldb_options_create();
    leveldb_options_set_create_if_missing(options, 1);
    database = leveldb_open(options, path, &error);
    exit_on_error(error);
    leveldb_options_destroy(options);
    read_options = leveldb_readoptions_create();
    batch = leveldb_writebatch_create();
    write_options = leveldb_writeoptions_create();
    leveldb_writeoptions_set_sync(write_options,
                                  1); /* otherwise a power failure may lose a batch, and keep a later one */
}

int main(int argc, char **argv)
{
    static unsigned char bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];
    CHECK(argc == 5, "usage: leveldb_member ID MEMBERS DISK ELECTION_MS");
    (void)snprintf(hold_path, sizeof hold_path, "%s/hold", argv[3]);
    open_database(argv[3]);
    read_value(BOOKMARK_KEY, bookmark, sizeof bookmark);
    read_value(TOTALS_KEY, &committed, sizeof committed);
    pending = committed;
    const struct store store = {.options = {.apply = apply,
                                            .commit = commit,
                                            .roll_back = roll_back,
                                            .bookmark = bookmark,
                                            .is_empty = is_empty,
                                            .freeze = freeze,
                                            .save = save,
                                            .load_from = load_from,
                                            .clear = clear,
                                            .digest = digest},
                                .print_numbers = print_numbers};
    run_member(&store, argv);
    leveldb_close(database);
    return 0;
}

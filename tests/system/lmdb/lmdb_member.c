/* lmdb_member ID MEMBERS DISK ELECTION_MS MAP_KIB: a member of store_member.h with LMDB, for no_room.py. It also answers:
 *
 *     map KIB    sets the size of the map from the next batch on; LMDB never goes below what it uses
 *
 * Its log has a line "called NAME" for `clear` and `roll_back`. */
#include "store_member.h"
#include "tests/support/harness.h"

#include <errno.h>
#include <lmdb.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#define MUST(call)                                                                                                     \
    do {                                                                                                               \
        const int code_ = (call);                                                                                      \
        CHECK(code_ == 0, "%s", mdb_strerror(code_));                                                                  \
    } while (0)

static MDB_env *environment;
static MDB_dbi commands; /* by their place in the list; each begins with its number */
static MDB_dbi marks;
static MDB_txn *transaction;
static bool in_batch;
static pthread_t batch_thread;
static atomic_size_t wanted_map_kib; /* 0: unchanged */
static atomic_bool is_frozen;
static char mark_name[] = "bookmark";

/* LMDB reports a write that a full disk has cut short as EIO. */
static bool check(int code)
{
    if (code != 0) {
        CHECK(code == MDB_MAP_FULL || code == ENOSPC || code == EIO, "%s", mdb_strerror(code));
        dgraft_replica_not_stored(NULL, mdb_strerror(code));
    }
    return code == 0;
}

static void join_batch(void)
{
    if (!in_batch) {
        const size_t map_kib = is_frozen ? 0 : atomic_exchange(&wanted_map_kib, 0);
        MUST(map_kib != 0 ? mdb_env_set_mapsize(environment, map_kib * 1024) : 0);
        MUST(mdb_txn_begin(environment, NULL, 0, &transaction));
        in_batch = true;
        batch_thread = pthread_self();
    }
    CHECK(pthread_equal(batch_thread, pthread_self()), "a batch has changed its thread");
}

static bool append(const void *command, size_t size)
{
    MDB_stat counts;
    join_batch();
    MUST(mdb_stat(transaction, commands, &counts));
    MDB_val value = {size, NULL};
    if (!check(mdb_put(transaction, commands, &(MDB_val){sizeof counts.ms_entries, &counts.ms_entries}, &value,
                       MDB_APPEND | MDB_RESERVE))) {
        return false;
    }
    memcpy(value.mv_data, command, size);
    return true;
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)state, (void)result;
    (void)append(command, size);
    return 0;
}

static void commit(void *state, const void *bookmark)
{
    unsigned char copy[DGRAFT_REPLICA_BOOKMARK_BYTES];
    (void)state;
    memcpy(copy, bookmark, sizeof copy);
    join_batch();
    if (check(mdb_put(transaction, marks, &(MDB_val){sizeof mark_name, mark_name}, &(MDB_val){sizeof copy, copy}, 0))) {
        in_batch = !check(mdb_txn_commit(transaction));
        transaction = NULL; /* also after a failure */
    }
}

static void roll_back(void *state)
{
    (void)state;
    (void)fputs("called roll_back\n", stderr);
    CHECK(!in_batch || pthread_equal(batch_thread, pthread_self()), "roll_back is not on the thread of its batch");
    mdb_txn_abort(transaction);
    transaction = NULL;
    in_batch = false;
}

static MDB_txn *begin_reading(void)
{
    MDB_txn *view = NULL;
    CHECK(!in_batch, "a batch has not been ended");
    MUST(mdb_txn_begin(environment, NULL, MDB_RDONLY, &view));
    return view;
}

/* Calls `visit` for each command, and ends the view. */
static void walk(MDB_txn *view, void (*visit)(void *argument, const MDB_val *command), void *argument)
{
    MDB_val command;
    for (size_t place = 0; mdb_get(view, commands, &(MDB_val){sizeof place, &place}, &command) == 0; place++) {
        visit(argument, &command);
    }
    mdb_txn_abort(view);
}

static bool is_empty(void *state)
{
    MDB_stat counts;
    MDB_txn *view = begin_reading();
    (void)state;
    MUST(mdb_stat(view, commands, &counts));
    mdb_txn_abort(view);
    return counts.ms_entries == 0;
}

static void *freeze(void *state)
{
    (void)state;
    is_frozen = true;
    return begin_reading();
}

static void save_command(void *writer, const MDB_val *command)
{
    dgraft_replica_write(writer, &command->mv_size, sizeof command->mv_size);
    dgraft_replica_write(writer, command->mv_data, command->mv_size);
}

static bool save(void *view, struct dgraft_replica_writer *writer)
{
    walk(view, save_command, writer);
    is_frozen = false;
    return true;
}

static bool clear(void *state)
{
    (void)state;
    (void)fputs("called clear\n", stderr);
    CHECK(!in_batch, "a batch has not been ended");
    join_batch();
    return check(mdb_drop(transaction, commands, 0));
}

static bool load_from(void *state, struct dgraft_replica_reader *reader)
{
    static char command[DGRAFT_REPLICA_COMMAND_BYTES_MAX];
    size_t size = 0;
    bool good = clear(state);
    while (good && dgraft_replica_bytes_left(reader) > 0) {
        good = dgraft_replica_take(reader, &size, sizeof size) == sizeof size && size <= sizeof command &&
               dgraft_replica_take(reader, command, size) == size && append(command, size);
    }
    return good;
}

/* Opens the database, and reads its bookmark. If its tables exist, this writes nothing. */
static void open_database(const char *disk, size_t map_kib, void *bookmark)
{
    MDB_val found;
    MUST(mdb_env_create(&environment));
    MUST(mdb_env_set_maxdbs(environment, 2));
    MUST(mdb_env_set_mapsize(environment, map_kib * 1024));
    MUST(mdb_env_open(environment, disk, MDB_NOMETASYNC | MDB_NOTLS, 0600));
    MUST(mdb_reader_check(environment, NULL));
    MUST(mdb_txn_begin(environment, NULL, 0, &transaction));
    MUST(mdb_dbi_open(transaction, "commands", MDB_CREATE | MDB_INTEGERKEY, &commands));
    MUST(mdb_dbi_open(transaction, "marks", MDB_CREATE, &marks));
    if (mdb_get(transaction, marks, &(MDB_val){sizeof mark_name, mark_name}, &found) == 0) {
        memcpy(bookmark, found.mv_data, DGRAFT_REPLICA_BOOKMARK_BYTES);
    }
    MUST(mdb_txn_commit(transaction));
    transaction = NULL;
}

static void print_number(void *unused, const MDB_val *command)
{
    (void)unused;
    (void)printf("%s ", (const char *)command->mv_data);
}

static void print_numbers(void *state, void *unused)
{
    (void)state;
    walk(begin_reading(), print_number, unused);
}

static bool set_map_size(const char *line)
{
    if (strncmp(line, "map ", 4) != 0) {
        return false;
    }
    wanted_map_kib = strtoul(line + 4, NULL, 10);
    return true;
}

int main(int argc, char **argv)
{
    static unsigned char bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];
    CHECK(argc == 6, "usage: lmdb_member ID MEMBERS DISK ELECTION_MS MAP_KIB");
    open_database(argv[3], strtoul(argv[5], NULL, 10), bookmark);
    const struct store store = {.options = {.apply = apply,
                                            .commit = commit,
                                            .roll_back = roll_back,
                                            .bookmark = bookmark,
                                            .is_empty = is_empty,
                                            .freeze = freeze,
                                            .save = save,
                                            .load_from = load_from,
                                            .clear = clear},
                                .print_numbers = print_numbers,
                                .handle_line = set_map_size};
    run_member(&store, argv);
    mdb_env_close(environment);
    return 0;
}

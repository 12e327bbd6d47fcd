/* Saving and loading while the disk is slow or memory is short: how much `own_loop` buffers, and who is blamed. */
#include "node/state/snapshot_loader.h"
#include "tests/support/harness_members.h"
#include "tests/support/temp_directory.h"

#include <dgraft/replica.h>

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/uio.h>

#define MIB         ((size_t)1024 * 1024)
#define BOUND_BYTES (32 * MIB)
#define STEP_BYTES  ((size_t)100003) /* no buffer's size is a multiple of it */

enum disk { DISK_WORKS, DISK_HANGS, DISK_IS_FULL };

static char base[] = "replica_save_memory-XXXXXX";
static char directory[128];
static char lines[16384];
static uint8_t step[STEP_BYTES];
static struct dgraft_replica *replica;
static size_t steps;    /* that the state has */
static bool load_fails; /* for lack of memory */
static unsigned loads;

static _Atomic enum disk disk;
static atomic_size_t saved_bytes;
static atomic_bool has_saved;
static atomic_size_t refused_from = SIZE_MAX; /* allocations of this size and more fail */
static atomic_bool refuses_threads;
static atomic_bool is_memory_short; /* after 4 MiB of a save, until the disk works again */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl51-cpp): the linker's --wrap requires these names. */
void *__real_malloc(size_t size);
void *__real_calloc(size_t count, size_t size);
void *__real_realloc(void *bytes, size_t size);
int __real_pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *), void *argument);
ssize_t __real_pwritev(int file, const struct iovec *pieces, int count, off_t offset);
__typeof__(__real_pwritev) __wrap_pwritev;
__typeof__(__real_malloc) __wrap_malloc;
__typeof__(__real_calloc) __wrap_calloc;
__typeof__(__real_realloc) __wrap_realloc;
__typeof__(__real_pthread_create) __wrap_pthread_create;
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl51-cpp) */

static _Thread_local bool is_in_save;

void *__wrap_malloc(size_t size)
{
    const bool is_short = is_in_save && is_memory_short && disk == DISK_HANGS && saved_bytes > 4 * MIB;
    return size >= refused_from || is_short ? NULL : __real_malloc(size);
}

void *__wrap_calloc(size_t count, size_t size)
{
    return count * size >= refused_from ? NULL : __real_calloc(count, size);
}

void *__wrap_realloc(void *bytes, size_t size)
{
    return size >= refused_from ? NULL : __real_realloc(bytes, size);
}

int __wrap_pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *), void *argument)
{
    return refuses_threads ? EAGAIN : __real_pthread_create(thread, attributes, run, argument);
}

static bool is_snapshot(int file)
{
    char link[64];
    char path[4096] = "";
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    return readlink(link, path, sizeof path - 1) > 0 && strstr(path, "/snapshot.new") != NULL;
}

ssize_t __wrap_pwritev(int file, const struct iovec *pieces, int count, off_t offset)
{
    if (is_snapshot(file)) {
        AWAIT(disk != DISK_HANGS);
        if (disk == DISK_IS_FULL) {
            errno = ENOSPC;
            return -1;
        }
    }
    return __real_pwritev(file, pieces, count, offset);
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)state, (void)command, (void)size, (void)result;
    return 0;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    (void)state;
    is_in_save = true;
    for (size_t i = 0; i < steps; i++) {
        memset(step, (int)(i % 251), sizeof step);
        dgraft_replica_write(writer, step, sizeof step);
        saved_bytes += sizeof step;
    }
    is_in_save = false;
    has_saved = true;
    return true;
}

static bool load_from(void *state, struct dgraft_replica_reader *reader)
{
    (void)state;
    loads++;
    if (load_fails) {
        errno = ENOMEM;
        return false;
    }

    for (size_t i = 0; i < steps; i++) {
        CHECK(dgraft_replica_take(reader, step, sizeof step) == sizeof step, "step %zu is missing", i);
        CHECK(step[0] == i % 251 && memcmp(step, step + 1, sizeof step - 1) == 0, "step %zu has other bytes", i);
    }
    CHECK(dgraft_replica_bytes_left(reader) == 0, "too many bytes");
    return true;
}

static void *freeze(void *state)
{
    (void)state;
    return step;
}

static void log_line(void *state, const char *line)
{
    (void)state;
    strncat(lines, line, sizeof lines - 1 - strlen(lines));
}

static const struct dgraft_replica_options with_loop = {.directory = directory,
                                                        .apply = apply,
                                                        .save = save,
                                                        .load_from = load_from,
                                                        .log = log_line,
                                                        .election_timeout_ms = 10,
                                                        .own_loop = true};

static void open_replica(const struct dgraft_replica_options *options)
{
    char why[DGRAFT_REPLICA_WHY_BYTES];
    replica = dgraft_replica_open(options, why, sizeof why);
    CHECK(replica != NULL, "%s", why);
    CHECK(dgraft_replica_submit(replica, "", 0, NULL, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "submit");
}

static void begin(const char *name, const struct dgraft_replica_options *options, size_t state_bytes)
{
    (void)snprintf(directory, sizeof directory, "%s/%s", base, name);
    steps = state_bytes / STEP_BYTES;
    lines[0] = '\0';
    saved_bytes = 0;
    has_saved = false;
    open_replica(options);
}

static void await_standstill(size_t from_bytes)
{
    AWAIT(saved_bytes >= from_bytes);
    for (size_t seen = 0; seen != saved_bytes;) { /* on a busy machine, `save` may still be on its way to the bound */
        seen = saved_bytes;
        (void)usleep(100 * 1000);
    }
    CHECK(!has_saved && saved_bytes <= from_bytes + 3 * MIB, "%zu bytes are buffered", (size_t)saved_bytes);
}

struct recovery {
    size_t after_bytes;
    enum disk disk;
};

static void *end_hang(void *argument)
{
    const struct recovery *recovery = argument;
    await_standstill(recovery->after_bytes);
    disk = recovery->disk;
    return NULL;
}

static enum dgraft_replica_end save_while_the_disk_hangs(void *(*meanwhile)(void *), void *argument)
{
    pthread_t thread;
    disk = DISK_HANGS;
    CHECK(pthread_create(&thread, NULL, meanwhile, argument) == 0, "a thread");
    const enum dgraft_replica_end end = dgraft_replica_save(replica, NULL, PATIENCE_MS);
    disk = DISK_WORKS;
    CHECK(pthread_join(thread, NULL) == 0, "a thread");
    return end;
}

static void expect_whole_snapshot(void)
{
    dgraft_replica_close(replica);
    CHECK(strstr(lines, "`freeze`") != NULL, "no advice: %s", lines);
    loads = 0;
    open_replica(&with_loop);
    CHECK(loads == 1, "%u loads", loads);
    dgraft_replica_close(replica);
}

static void save_waits_for_the_disk_beyond_the_bound(void)
{
    begin("bound", &with_loop, BOUND_BYTES + 6 * MIB);
    CHECK(save_while_the_disk_hangs(end_hang, &(struct recovery){BOUND_BYTES - MIB, DISK_WORKS}) == DGRAFT_REPLICA_DONE,
          "%s", lines);
    expect_whole_snapshot();
}

static void save_waits_for_the_disk_if_memory_is_short(void)
{
    begin("short", &with_loop, 10 * MIB);
    is_memory_short = true;
    CHECK(save_while_the_disk_hangs(end_hang, &(struct recovery){4 * MIB, DISK_WORKS}) == DGRAFT_REPLICA_DONE, "%s",
          lines);
    is_memory_short = false;
    expect_whole_snapshot();
}

static void a_failed_write_ends_the_wait(void)
{
    begin("full", &with_loop, 2 * BOUND_BYTES);
    CHECK(save_while_the_disk_hangs(end_hang, &(struct recovery){BOUND_BYTES - MIB, DISK_IS_FULL}) ==
              DGRAFT_REPLICA_NOT_DONE,
          "%s", lines);
    dgraft_replica_close(replica);
    CHECK(strstr(lines, "snapshot.new") != NULL, "%s", lines);
}

static void *close_replica(void *argument)
{
    (void)argument;
    await_standstill(BOUND_BYTES - MIB);
    dgraft_replica_close(replica);
    return NULL;
}

static void closing_ends_the_wait_while_the_disk_hangs(void)
{
    begin("close", &with_loop, 2 * BOUND_BYTES);
    CHECK(save_while_the_disk_hangs(close_replica, NULL) != DGRAFT_REPLICA_DONE && has_saved, "%s", lines);
}

static void expect_no_blame(enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    CHECK(end == DGRAFT_REPLICA_NOT_DONE && strstr(result->why, "memory") != NULL &&
              strstr(result->why, "`save`") == NULL,
          "%s", result->why);
}

static void a_shortage_is_named(const char *name, const struct dgraft_replica_options *options, size_t from_bytes)
{
    struct dgraft_replica_result result;
    char path[160];
    (void)snprintf(path, sizeof path, "%s/backup", base);
    begin(name, options, 3 * MIB);
    refused_from = from_bytes;
    refuses_threads = true;
    expect_no_blame(dgraft_replica_backup(replica, path, &result, PATIENCE_MS), &result);
    expect_no_blame(dgraft_replica_save(replica, &result, PATIENCE_MS), &result);

    refused_from = SIZE_MAX;
    refuses_threads = false;
    CHECK(dgraft_replica_save(replica, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s", result.why);
    dgraft_replica_close(replica);
    CHECK(strstr(lines, "memory") != NULL && strstr(lines, "could not save") == NULL &&
              strstr(lines, "`freeze`") == NULL,
          "%s", lines);
}

static void a_load_that_lacks_memory_on_the_loop_says_so(void)
{
    begin("load", &with_loop, MIB);
    CHECK(dgraft_replica_save(replica, NULL, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "save");
    load_fails = true;
    loads = 0;
    dgraft_replica_state_lost(replica, "the test says so");
    AWAIT((dgraft_replica_dispatch(replica), loads > 0));
    AWAIT((dgraft_replica_dispatch(replica), strstr(lines, "memory") != NULL));
    load_fails = false;
    dgraft_replica_close(replica);
}

static void sessions_that_lack_memory_are_not_taken_for_damage(void)
{
    static const struct dgraft_members members = {
        .count = 1, .items = {{.id = 1, .roles = DGRAFT_MEMBER_VOTER, .address = "127.0.0.1:1"}}};
    static struct snapshot_loader loader;
    struct sessions sessions = {.count = 0};
    struct dgraft_snapshot_writer writer = {.bytes = NULL};
    dgraft_sessions_advance(&sessions, 5000);
    CHECK(dgraft_sessions_reserve(&sessions), "a session");
    dgraft_sessions_open(&sessions, 10, 1000000);
    CHECK(dgraft_snapshot_state_begin(&writer, 1, &members, &sessions), "a snapshot");
    CHECK(dgraft_loader_begin(&loader, NULL, &(struct dgraft_snapshot){.position = {20, 2}, .size = writer.size}),
          "a loader");
    memcpy(loader.bytes, writer.bytes, writer.size);

    refused_from = 0;
    CHECK(dgraft_loader_take(&loader) == LOADER_NO_MEMORY, "the snapshot is refused");
    refused_from = SIZE_MAX;
    CHECK(dgraft_loader_take(&loader) == LOADER_DONE, "the second try fails");

    dgraft_loader_end(&loader);
    dgraft_sessions_free(&sessions);
    free(writer.bytes);
}

int main(void)
{
    struct dgraft_replica_options with_threads = with_loop;
    with_threads.own_loop = false;
    struct dgraft_replica_options with_freeze = with_loop;
    with_freeze.freeze = freeze;
    temp_directory_make(base);

    save_waits_for_the_disk_beyond_the_bound();
    save_waits_for_the_disk_if_memory_is_short();
    a_failed_write_ends_the_wait();
    closing_ends_the_wait_while_the_disk_hangs();
    a_shortage_is_named("queue", &with_loop, MIB / 4);
    a_shortage_is_named("slice", &with_threads, MIB);
    a_shortage_is_named("view", &with_freeze, MIB);
    a_shortage_is_named("thread", &with_freeze, SIZE_MAX);
    a_load_that_lacks_memory_on_the_loop_says_so();
    sessions_that_lack_memory_are_not_taken_for_damage();
    temp_directory_remove(base);
    return 0;
}

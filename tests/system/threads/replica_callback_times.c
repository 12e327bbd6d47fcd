/* The metrics count the time of each callback under its own label, and that of `save` while it runs. */
#include "tests/support/harness.h"
#include "tests/support/temp_directory.h"

#include <dgraft/caller.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <time.h>

#define PAUSE_US 20000

static struct dgraft_replica *replica;
static atomic_bool save_may_end;

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)state, (void)command, (void)size, (void)result, nap_us(PAUSE_US);
    return 0;
}

static const char *accept_any(void *state, const void *command, size_t size, unsigned version)
{
    (void)state, (void)command, (void)size, (void)version, nap_us(PAUSE_US);
    return NULL;
}

static void query(void *state, const void *question, size_t size)
{
    (void)state, (void)question, (void)size, nap_us(PAUSE_US);
}

static void look(void *state, void *argument)
{
    (void)state, (void)argument, nap_us(PAUSE_US);
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    static const char block[1 << 16];
    (void)state;
    while (!atomic_load(&save_may_end)) {
        dgraft_replica_write(writer, block, sizeof block);
        nap_us(PAUSE_US);
    }
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    (void)state, (void)bytes, (void)size;
    return true;
}

static double seconds_in(const char *callback)
{
    static char text[65536];
    char series[80];
    (void)dgraft_replica_metrics(replica, text, sizeof text);
    (void)snprintf(series, sizeof series, "\ndgraft_callback_seconds_total{node=\"1\",callback=\"%s\"} ", callback);
    const char *found = strstr(text, series);
    CHECK(found != NULL, "%s is missing", callback);
    return strtod(found + strlen(series), NULL);
}

/* A call may end before its time is counted. */
static void await_time(const char *callback)
{
    AWAIT(seconds_in(callback) >= PAUSE_US / 1e6);
}

static bool says_it_saves(void)
{
    struct dgraft_replica_status status;
    dgraft_replica_get_status(replica, &status);
    return strstr(status.why, "saving its state") != NULL;
}

static void *watch_save(void *argument)
{
    AWAIT(says_it_saves());
    AWAIT(seconds_in("save") >= 1);
    atomic_store(&save_may_end, true);
    return argument;
}

int main(void)
{
    char base[] = "/tmp/dgraft-times-XXXXXX";
    char directory[48];
    char host[OWN_ADDRESS_BYTES];
    char members[64];
    struct dgraft_replica_result result;
    temp_directory_make(base);
    (void)snprintf(directory, sizeof directory, "%s/m", base);
    (void)snprintf(members, sizeof members, "1=%s:7001", own_host(host));
    const struct dgraft_replica_options options = {.directory = directory,
                                                   .members = members,
                                                   .apply = apply,
                                                   .accept = accept_any,
                                                   .query = query,
                                                   .save = save,
                                                   .load = load};
    replica = dgraft_replica_open(&options, result.why, sizeof result.why);
    CHECK(replica != NULL, "%s", result.why);
    struct dgraft_caller *caller = dgraft_caller_open(
        &(struct dgraft_caller_options){.servers = members, .timeout_ms = PATIENCE_MS}, result.why, sizeof result.why);
    CHECK(caller != NULL, "%s", result.why);

    CHECK(dgraft_caller_submit(caller, "x", 1, &result) == DGRAFT_REPLICA_DONE, "%s", result.why);
    await_time("accept");
    await_time("apply");
    CHECK(seconds_in("query") <= 0 && seconds_in("look") <= 0, "a command counts as a read");

    CHECK(dgraft_caller_query(caller, "x", 1, &result) == DGRAFT_REPLICA_DONE, "%s", result.why);
    await_time("query");
    const struct dgraft_replica_call patient = {.timeout_ms = PATIENCE_MS};
    CHECK(dgraft_replica_read_with(replica, look, &patient, &result) == DGRAFT_REPLICA_DONE, "%s", result.why);
    await_time("look");

    pthread_t watcher;
    struct timespec began;
    struct timespec ended;
    (void)clock_gettime(CLOCK_BOOTTIME, &began);
    CHECK(pthread_create(&watcher, NULL, watch_save, NULL) == 0, "no thread");
    CHECK(dgraft_replica_save(replica, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s", result.why);
    (void)pthread_join(watcher, NULL);
    const double counted_s = seconds_in("save");
    (void)clock_gettime(CLOCK_BOOTTIME, &ended);
    CHECK(counted_s < (double)(ended.tv_sec - began.tv_sec) + (double)(ended.tv_nsec - began.tv_nsec) / 1e9,
          "the save counts twice");

    dgraft_caller_close(caller);
    dgraft_replica_close(replica);
    temp_directory_remove(base);
    return 0;
}

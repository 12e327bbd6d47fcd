/* The tutorial's counter as a service for systemd. docs/operations.md has its unit. Callers may submit "add", and any
 * query is answered with the sum.
 *
 *     MEMBERS=1=a:7001,2=b:7001,3=c:7001 DGRAFT_KEY=cluster.key ./counter DIRECTORY ID */
#include <dgraft/replica.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *allow(void *state, const void *command, size_t size, unsigned version)
{
    (void)state, (void)version;
    return size == 3 && memcmp(command, "add", 3) == 0 ? NULL : "callers may only add";
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)command, (void)size;
    return (size_t)snprintf(result, DGRAFT_REPLICA_RESULT_BYTES_MAX, "%ld", ++*(long *)state);
}

static void query(void *state, const void *question, size_t size)
{
    (void)question, (void)size;
    char sum[32];
    dgraft_replica_reply(sum, (size_t)snprintf(sum, sizeof sum, "%ld", *(long *)state));
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, state, sizeof(long));
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    return size == sizeof(long) && memcpy(state, bytes, size) != NULL;
}

static uint64_t digest(void *state, unsigned version)
{
    (void)version;
    return (uint64_t)*(long *)state;
}

/* systemd puts standard error into the journal. */
static void say(void *state, const char *line)
{
    (void)state;
    (void)fprintf(stderr, "%s\n", line);
}

static void wait_for_stop(void)
{
    sigset_t signals;
    int received = 0;
    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGTERM);
    (void)sigaddset(&signals, SIGINT);
    (void)pthread_sigmask(SIG_BLOCK, &signals, NULL); /* the member's threads block them already */
    (void)sigwait(&signals, &received);
}

int main(int argc, char **argv)
{
    static long counter;
    if (argc != 3 || getenv("MEMBERS") == NULL) {
        say(NULL, "usage: MEMBERS=ID=HOST:PORT,... DGRAFT_KEY=FILE counter DIRECTORY ID");
        return 2;
    }

    const struct dgraft_replica_options options = {
        .directory = argv[1],
        .id = (unsigned)strtoul(argv[2], NULL, 10),
        .members = getenv("MEMBERS"),
        .key_file = getenv("DGRAFT_KEY"),
        .keep_log_seconds = 48 * 3600, /* with a nightly backup, any mistake of the last day can be undone */
        .program = "counter",
        .state = &counter,
        .accept = allow,
        .apply = apply,
        .query = query,
        .save = save,
        .load = load,
        .digest = digest,
        .log = say,
    };
    char why[DGRAFT_REPLICA_WHY_BYTES];
    struct dgraft_replica *replica = dgraft_replica_open(&options, why, sizeof why);
    if (replica == NULL) {
        say(NULL, why);
        return 1;
    }

    wait_for_stop();
    dgraft_replica_close(replica); /* a leader hands over first, so the others need no election */
    return 0;
}

/* A counter that three processes keep together. Start each in a terminal of its own:
 *
 *     raftctl key new cluster.key; export COUNTER_KEY_FILE=cluster.key
 *     ./counter 1        ./counter 2        ./counter 3
 *
 * Once all three run, each of them adds one every second and prints the sum. End one with Ctrl-C or kill -9: the others
 * go on. Start it again, or end and start all three: the counter goes on from where it was. If the directory of one is
 * lost for good, start it once as `./counter 2 lost`, and the others send it the counter.
 *
 * In the environment, COUNTER_MEMBERS gives another list of members. */
#include <dgraft/replica.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Every member carries out the same commands in the same order; after a start, first those of earlier runs. */
static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)command, (void)size; /* there is one command only: "add one" */
    return (size_t)snprintf(result, DGRAFT_REPLICA_RESULT_BYTES_MAX, "%lu", ++*(unsigned long *)state);
}

/* With `save` and `load` the log stays short, and backups can be made. */
static bool save(void *state, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, state, sizeof(unsigned long));
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    return size == sizeof(unsigned long) && memcpy(state, bytes, size) != NULL;
}

static void say(void *state, const char *line)
{
    (void)state;
    (void)fprintf(stderr, "%s\n", line);
}

int main(int argc, char **argv)
{
    unsigned long counter = 0; /* belongs to the functions above: see dgraft_replica_read */
    char directory[32];
    struct dgraft_replica_result result = {.why = "usage: counter 1|2|3 [lost]"};
    struct dgraft_replica_status status;
    const char *members = getenv("COUNTER_MEMBERS");
    const struct dgraft_replica_options options = {
        .directory = directory,
        .members = members != NULL ? members : "1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003",
        .id = argc > 1 ? (unsigned)atoi(argv[1]) : 0,
        .state = &counter,
        .apply = apply,
        .save = save,
        .load = load,
        .log = say,
        .key_file = getenv("COUNTER_KEY_FILE"),
        .directory_lost = argc > 2 && strcmp(argv[2], "lost") == 0,
    };
    (void)snprintf(directory, sizeof directory, "counter-%u", options.id);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    struct dgraft_replica *replica =
        options.id != 0 ? dgraft_replica_open(&options, result.why, sizeof result.why) : NULL;
    for (; replica != NULL; (void)sleep(1)) { /* ended by a signal: what was done is on the disks */
        if (dgraft_replica_submit(replica, "+", 1, &result, 0) != DGRAFT_REPLICA_DONE) {
            say(NULL, result.why);
            continue;
        }
        dgraft_replica_get_status(replica, &status);
        (void)printf("%.*s%s\n", (int)result.size, (char *)result.bytes,
                     status.leader == status.id ? " (this member leads)" : "");
    }
    say(NULL, result.why);
    return 1;
}

/* A service that hands out ticket numbers, each of them once. tickets_client.c and tickets_watch.c call it.
 *
 *     raftctl key new cluster.key
 *     ./tickets DIRECTORY NUMBER 1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003 cluster.key */
#include <dgraft/replica.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *accept_command(void *state, const void *command, size_t size, unsigned version)
{
    (void)state, (void)version;
    return size == 4 && memcmp(command, "take", 4) == 0 ? NULL : "the only command is `take`";
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)command, (void)size;
    const size_t length = (size_t)sprintf(result, "%lu", ++*(unsigned long *)state);
    dgraft_replica_publish("ticket", result, length);
    return length;
}

/* Answers with the last ticket. */
static void query(void *state, const void *question, size_t size)
{
    char last[32];
    (void)question, (void)size;
    dgraft_replica_reply(last, (size_t)sprintf(last, "%lu", *(unsigned long *)state));
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, state, sizeof(unsigned long));
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    return size == sizeof(unsigned long) && memcpy(state, bytes, size) != NULL;
}

int main(int argc, char **argv)
{
    static unsigned long taken;
    char why[DGRAFT_REPLICA_WHY_BYTES] = "usage: tickets DIRECTORY NUMBER MEMBERS [KEY_FILE]";
    const struct dgraft_replica_options options = {.directory = argv[1],
                                                   .id = argc > 3 ? (unsigned)strtoul(argv[2], NULL, 10) : 0,
                                                   .members = argc > 3 ? argv[3] : NULL,
                                                   .key_file = argc > 4 ? argv[4] : NULL,
                                                   .program = "tickets",
                                                   .state = &taken,
                                                   .accept = accept_command,
                                                   .apply = apply,
                                                   .query = query,
                                                   .save = save,
                                                   .load = load};
    if (argc > 3 && dgraft_replica_open(&options, why, sizeof why) != NULL) {
        pause(); /* the replica's threads do the work, and a signal may end the process at any time */
    }
    fprintf(stderr, "%s\n", why);
    return 1;
}

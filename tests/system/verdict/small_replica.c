/* small_replica DIRECTORY COUNT BACKUP [SOURCE]: a cluster of one with a counter. Restores the backup SOURCE if it is
 * given, submits COUNT commands, writes a backup, and prints the counter. */
#include <dgraft/replica.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)command, (void)size, (void)result;
    ++*(unsigned long *)state;
    return 0;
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

static void print_line(void *state, const char *line)
{
    (void)state;
    (void)fprintf(stderr, "%s\n", line);
}

int main(int argc, char **argv)
{
    static const char command[500];
    unsigned long counter = 0;
    struct dgraft_replica_result result = {.why = "usage: small_replica DIRECTORY COUNT BACKUP [SOURCE]"};
    const struct dgraft_replica_options options = {
        .directory = argv[1], .state = &counter, .apply = apply, .save = save, .load = load, .log = print_line};
    bool works = argc >= 4;
    if (argc == 5) {
        works = dgraft_replica_restore(&options, &(struct dgraft_replica_source){.path = argv[4]}, result.why,
                                       sizeof result.why);
    }
    struct dgraft_replica *replica = works ? dgraft_replica_open(&options, result.why, sizeof result.why) : NULL;
    works = replica != NULL;
    for (unsigned long left = works ? strtoul(argv[2], NULL, 10) : 0; left > 0 && works; left--) {
        works = dgraft_replica_submit(replica, command, sizeof command, &result, 60000) == DGRAFT_REPLICA_DONE;
    }
    works = works && dgraft_replica_backup(replica, argv[3], &result, 60000) == DGRAFT_REPLICA_DONE;
    dgraft_replica_close(replica);
    if (!works) {
        (void)fprintf(stderr, "%s\n", result.why);
        return 1;
    }
    (void)printf("counted to %lu\n", counter);
    return 0;
}

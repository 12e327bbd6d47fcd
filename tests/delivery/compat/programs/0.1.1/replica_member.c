/* A program for replica.h of version 0.1.1. The state holds a count for each member. A member adds to its own count, so
 * it knows what each result must be, and ends with 1 if a command was lost, applied twice, or given another's answer.
 *
 *     replica_member DIRECTORY               the only member: adds three times, and ends
 *     replica_member DIRECTORY large         the same with so many large commands that the state is saved
 *     replica_member DIRECTORY ID MEMBERS [KEY_FILE [lost]]   adds until SIGTERM
 *
 * It prints "found COUNT" after its start, and "counted COUNT leader ID members NUMBER" after each command. */
#include <dgraft/replica.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { MEMBERS_MAX = 8, LARGE_COMMANDS = 80 };

struct counts {
    uint64_t of[MEMBERS_MAX];
};

static volatile sig_atomic_t ending;

static void end_soon(int number)
{
    (void)number;
    ending = 1;
}

/* A command's first byte is the member. */
static size_t apply(void *state, const void *command, size_t size, void *result)
{
    struct counts *counts = state;
    uint64_t *count = &counts->of[size > 0 ? *(const unsigned char *)command % MEMBERS_MAX : 0];
    *count += 1;
    memcpy(result, count, sizeof *count);
    return sizeof *count;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, state, sizeof(struct counts));
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    if (size != sizeof(struct counts)) {
        return false;
    }
    memcpy(state, bytes, size);
    return true;
}

static void say(void *state, const char *line)
{
    (void)state;
    (void)fprintf(stderr, "%s\n", line);
}

static void copy_counts(void *state, void *argument)
{
    memcpy(argument, state, sizeof(struct counts));
}

/* Returns this member's count, or what it was after SIGTERM. */
static uint64_t read_count(struct dgraft_replica *replica, unsigned id, uint64_t known)
{
    struct counts counts;
    struct dgraft_replica_result result;
    while (dgraft_replica_read(replica, copy_counts, &counts, &result, 0) != DGRAFT_REPLICA_DONE) {
        say(NULL, result.why);
        if (ending) {
            return known;
        }
    }
    return counts.of[id];
}

/* Submits one command of this size. Returns false if the answer or the state is not what `count` demands. */
static bool add(struct dgraft_replica *replica, unsigned id, size_t size, uint64_t *count)
{
    static unsigned char command[DGRAFT_REPLICA_COMMAND_BYTES_MAX];
    struct dgraft_replica_result result;
    struct dgraft_replica_status status;
    command[0] = (unsigned char)id;
    enum dgraft_replica_end end = dgraft_replica_submit(replica, command, size, &result, 0);
    while (end == DGRAFT_REPLICA_UNKNOWN) {
        end = dgraft_replica_retry(replica, command, size, &result, 0);
    }
    if (end != DGRAFT_REPLICA_DONE) {
        say(NULL, result.why);
        return end == DGRAFT_REPLICA_NOT_DONE;
    }
    *count += 1;
    if (result.size != sizeof *count || memcmp(result.bytes, count, sizeof *count) != 0 ||
        read_count(replica, id, *count) != *count) {
        return false;
    }
    dgraft_replica_get_status(replica, &status);
    (void)printf("counted %llu leader %u members %u\n", (unsigned long long)*count, status.leader, status.members);
    return true;
}

int main(int argc, char **argv)
{
    static struct counts counts;
    char why[DGRAFT_REPLICA_WHY_BYTES];
    const bool large = argc == 3;
    const struct dgraft_replica_options options = {.directory = argc > 1 ? argv[1] : NULL,
                                                   .members = argc > 3 ? argv[3] : NULL,
                                                   .id = argc > 3 ? (unsigned)strtoul(argv[2], NULL, 10) % MEMBERS_MAX
                                                                  : 1,
                                                   .state = &counts,
                                                   .apply = apply,
                                                   .save = save,
                                                   .load = load,
                                                   .log = say,
                                                   .key_file = argc > 4 && argv[4][0] != '\0' ? argv[4] : NULL,
                                                   .directory_lost = argc > 5};
    const struct sigaction action = {.sa_handler = end_soon};
    (void)sigaction(SIGTERM, &action, NULL);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    struct dgraft_replica *replica = dgraft_replica_open(&options, why, sizeof why);
    if (replica == NULL) {
        say(NULL, why);
        return 1;
    }
    uint64_t count = read_count(replica, options.id, 0);
    const uint64_t goal = argc > 3 ? UINT64_MAX : count + (large ? LARGE_COMMANDS : 3);
    (void)printf("found %llu\n", (unsigned long long)count);
    bool right = true;
    while (right && !ending && count < goal) {
        right = add(replica, options.id, large ? DGRAFT_REPLICA_COMMAND_BYTES_MAX : 1, &count);
        (void)nanosleep(&(struct timespec){.tv_nsec = 20000000}, NULL);
    }
    dgraft_replica_close(replica);
    if (!right) {
        (void)fprintf(stderr, "the count of member %u is not %llu\n", options.id, (unsigned long long)count);
    }
    return right ? 0 : 1;
}

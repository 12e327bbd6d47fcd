/* A replicated counter that you operate by typing. Start each member in a terminal of its own:
 *
 *     raftctl key new cluster.key; export CONSOLE_KEY_FILE=cluster.key
 *     ./console 1 1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003        and likewise 2 and 3
 *
 *     count               adds one to the counter
 *     read                reads the counter, including every command that was done before
 *     local               reads this member's copy, which may be old
 *     members             lists the members
 *     add ID HOST:PORT    adds a member
 *     remove ID           removes a member
 *     quit                closes this member */
#include <dgraft/replica.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)command, (void)size; /* there is one command only: "add one" */
    return (size_t)snprintf(result, DGRAFT_REPLICA_RESULT_BYTES_MAX, "%lu", ++*(unsigned long *)state);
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

static void print_log(void *state, const char *line)
{
    (void)state;
    (void)fprintf(stderr, "%s\n", line);
}

static void print_outcome(enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    if (end == DGRAFT_REPLICA_DONE) {
        (void)puts("done");
    } else {
        (void)printf("%s: %s\n", end == DGRAFT_REPLICA_NOT_DONE ? "not done" : "unknown", result->why);
    }
}

static void add_one(struct dgraft_replica *replica)
{
    struct dgraft_replica_result result;
    enum dgraft_replica_end end = dgraft_replica_submit(replica, "+", 1, &result, 0);
    while (end == DGRAFT_REPLICA_UNKNOWN) { /* a second submit could count twice; a retry cannot */
        print_log(NULL, result.why);
        end = dgraft_replica_retry(replica, "+", 1, &result, 0);
    }
    if (end == DGRAFT_REPLICA_DONE) {
        (void)printf("%.*s\n", (int)result.size, (const char *)result.bytes);
    } else {
        print_outcome(end, &result);
    }
}

static void copy_counter(void *state, void *argument)
{
    *(unsigned long *)argument = *(unsigned long *)state;
}

static void print_counter(struct dgraft_replica *replica, struct dgraft_replica_call call)
{
    unsigned long value = 0;
    struct dgraft_replica_result result;
    call.argument = &value;
    const enum dgraft_replica_end end = dgraft_replica_read_with(replica, copy_counter, &call, &result);
    if (end == DGRAFT_REPLICA_DONE) {
        (void)printf("%lu\n", value);
    } else {
        print_outcome(end, &result);
    }
}

static void print_members(struct dgraft_replica *replica)
{
    struct dgraft_replica_status status;
    dgraft_replica_get_status(replica, &status);
    for (unsigned i = 0; i < status.members; i++) {
        (void)printf("%s%u%s", i > 0 ? " " : "", status.member[i].id, status.member[i].votes ? "" : "/learner");
    }
    (void)putchar('\n');
}

static void add_member(struct dgraft_replica *replica, unsigned id, const char *address)
{
    struct dgraft_replica_result result;
    enum dgraft_replica_end end;
    do { /* the same call again continues the earlier one */
        end = dgraft_replica_add_member(replica, id, address, &result, 0);
    } while (end == DGRAFT_REPLICA_UNKNOWN);
    print_outcome(end, &result);
}

static void remove_member(struct dgraft_replica *replica, unsigned id)
{
    struct dgraft_replica_result result;
    enum dgraft_replica_end end;
    do {
        end = dgraft_replica_remove_member(replica, id, &result, 0);
    } while (end == DGRAFT_REPLICA_UNKNOWN);
    print_outcome(end, &result);
}

static unsigned parse_id(const char *text)
{
    return (unsigned)strtoul(text, NULL, 10);
}

static void run_line(struct dgraft_replica *replica, const char *line)
{
    char id[10];
    char address[256];
    if (strcmp(line, "count\n") == 0) {
        add_one(replica);
    } else if (strcmp(line, "read\n") == 0) {
        print_counter(replica, (struct dgraft_replica_call){.local = false});
    } else if (strcmp(line, "local\n") == 0) {
        print_counter(replica, (struct dgraft_replica_call){.local = true});
    } else if (strcmp(line, "members\n") == 0) {
        print_members(replica);
    } else if (sscanf(line, "add %9[0-9] %255s", id, address) == 2) {
        add_member(replica, parse_id(id), address);
    } else if (sscanf(line, "remove %9[0-9]", id) == 1) {
        remove_member(replica, parse_id(id));
    } else {
        (void)puts("type count, read, local, members, add ID HOST:PORT, remove ID, or quit");
    }
}

int main(int argc, char **argv)
{
    unsigned long counter = 0;
    char directory[32];
    char line[300];
    char why[DGRAFT_REPLICA_WHY_BYTES];
    if (argc != 3) {
        (void)fprintf(stderr, "usage: console ID 1=HOST:PORT,2=HOST:PORT,...\n");
        return 2;
    }
    const struct dgraft_replica_options options = {
        .directory = directory,
        .members = argv[2],
        .id = parse_id(argv[1]),
        .key_file = getenv("CONSOLE_KEY_FILE"),
        .state = &counter,
        .apply = apply,
        .save = save,
        .load = load,
        .log = print_log,
    };
    (void)snprintf(directory, sizeof directory, "console-%u", options.id);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    struct dgraft_replica *replica = dgraft_replica_open(&options, why, sizeof why);
    if (replica == NULL) {
        (void)fprintf(stderr, "%s\n", why);
        return 1;
    }
    while (fgets(line, sizeof line, stdin) != NULL && strcmp(line, "quit\n") != 0) {
        run_line(replica, line);
    }
    dgraft_replica_close(replica);
    return 0;
}

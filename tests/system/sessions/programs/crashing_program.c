/* Programs whose `apply` ends the process, for crash_session.sh.
 *
 *     crashing_program node DIRECTORY INDEX          node.h: opens raftd's directory, and aborts at this entry
 *     crashing_program abort|hang|fixed DIRECTORY [COMMAND...]
 *                                                    replica.h: does that at the command "poison"; submits the commands,
 *                                                    and prints how many have been applied
 *     crashing_program restore DIRECTORY FROM INDEX  replica.h: restores up to this entry */
#include <dgraft/node.h>
#include <dgraft/replica.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *mode;

static void say(void *state, const char *line)
{
    (void)state;
    (void)fprintf(stderr, "%s\n", line);
}

static void say_at_level(void *context, enum dgraft_log_level level, const char *line)
{
    (void)context;
    (void)fprintf(stderr, "%s%s\n", level == DGRAFT_LOG_WARNING ? "warning: " : "", line);
}

static void apply_entries(void *context, const struct dgraft_applied *entries, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (entries[i].position.index == *(const dgraft_index *)context) {
            abort();
        }
    }
}

static int run_node(const char *directory, dgraft_index index)
{
    const struct dgraft_node_options options = {
        .directory = directory,
        .program = "raftd",
        .machine = {.context = &index, .apply = apply_entries, .version = 2}, /* as raftd */
        .sink = {.log = say_at_level},
        .election_timeout_ns = 50000000};
    struct dgraft_node *node;
    struct dgraft_why why;
    if (dgraft_node_open(&options, &node, &why) != DGRAFT_OK) {
        say(NULL, why.text);
        return 1;
    }
    (void)sleep(60);
    dgraft_node_close(node);
    return 1;
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    struct dgraft_replica_context context;
    (void)result;
    if (size == 6 && memcmp(command, "poison", 6) == 0 && strcmp(mode, "fixed") != 0) {
        (void)dgraft_replica_get_context(&context);
        (void)fprintf(stderr, "poisoned at %llu\n", (unsigned long long)context.index);
        if (strcmp(mode, "hang") == 0) {
            (void)pause();
        }
        abort();
    }
    *(uint64_t *)state += 1;
    return 0;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, state, sizeof(uint64_t));
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    if (size == sizeof(uint64_t)) {
        memcpy(state, bytes, size);
    }
    return size == sizeof(uint64_t);
}

static void print_count(void *state, void *argument)
{
    (void)argument;
    (void)printf("%llu\n", (unsigned long long)*(const uint64_t *)state);
}

static int run_replica(const struct dgraft_replica_options *options, char **commands)
{
    char why[DGRAFT_REPLICA_WHY_BYTES];
    struct dgraft_replica_result result;
    struct dgraft_replica *replica = dgraft_replica_open(options, why, sizeof why);
    bool done = replica != NULL;
    for (; done && *commands != NULL; commands++) {
        done = dgraft_replica_submit(replica, *commands, strlen(*commands), &result, 60000) == DGRAFT_REPLICA_DONE;
    }
    done = done && dgraft_replica_read(replica, print_count, NULL, &result, 60000) == DGRAFT_REPLICA_DONE;
    if (!done) {
        say(NULL, replica == NULL ? why : result.why);
    }
    dgraft_replica_close(replica);
    return done ? 0 : 1;
}

int main(int argc, char **argv)
{
    static uint64_t count;
    char why[DGRAFT_REPLICA_WHY_BYTES];
    if (argc < 3) {
        return 2;
    }
    mode = argv[1];
    const struct dgraft_replica_options options = {.directory = argv[2],
                                                   .state = &count,
                                                   .apply = apply,
                                                   .save = save,
                                                   .load = load,
                                                   .log = say,
                                                   .election_timeout_ms = 50};
    if (strcmp(mode, "node") == 0 && argc == 4) {
        return run_node(argv[2], strtoull(argv[3], NULL, 10));
    }
    if (strcmp(mode, "restore") == 0 && argc == 5) {
        const struct dgraft_replica_source source = {.path = argv[3], .last_index = strtoull(argv[4], NULL, 10)};
        const bool restored = dgraft_replica_restore(&options, &source, why, sizeof why);
        say(NULL, why);
        return restored ? 0 : 1;
    }
    return run_replica(&options, argv + 3);
}

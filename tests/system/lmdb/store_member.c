#include "store_member.h"

#include "tests/support/harness.h"

#include <limits.h>
#include <string.h>

enum { CALL_TIMEOUT_MS = 600000 };

static void print_log(void *state, const char *line)
{
    (void)state;
    (void)fprintf(stderr, "%s\n", line);
}

static void print_end(void *number, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    (void)fprintf(stderr, "%s %s\n", end == DGRAFT_REPLICA_DONE ? "done" : result->why, (const char *)number);
    free(number);
}

static void submit(struct dgraft_replica *replica, char *words)
{
    static char command[DGRAFT_REPLICA_COMMAND_BYTES_MAX];
    const unsigned long first = strtoul(words, &words, 10);
    const unsigned long count = strtoul(words, &words, 10);
    const size_t size = strtoul(words, NULL, 10);
    for (unsigned long number = first; number < first + count; number++) {
        (void)snprintf(command, size, "%lu", number);
        const struct dgraft_replica_call call = {
            .done = print_end, .argument = strdup(command), .timeout_ms = CALL_TIMEOUT_MS};
        CHECK(dgraft_replica_submit_async(replica, command, size, &call) == DGRAFT_REPLICA_STARTED, "not started");
    }
}

static void answer_line(const struct store *store, struct dgraft_replica *replica, char *line)
{
    struct dgraft_replica_result result;
    const bool is_local = strcmp(line, "local\n") == 0;
    if (strncmp(line, "write ", 6) == 0) {
        submit(replica, line + 6);
    } else if (strcmp(line, "save\n") == 0) {
        CHECK(dgraft_replica_save(replica, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s", result.why);
    } else if (strcmp(line, "lose\n") == 0) {
        dgraft_replica_state_lost(replica, "the test says so");
    } else if (is_local || strcmp(line, "read\n") == 0) {
        const struct dgraft_replica_call call = {.timeout_ms = PATIENCE_MS, .local = is_local};
        CHECK(dgraft_replica_read_with(replica, store->print_numbers, &call, &result) == DGRAFT_REPLICA_DONE, "%s",
              result.why);
    } else {
        CHECK(store->handle_line != NULL && store->handle_line(line), "unknown line: %s", line);
    }
    (void)printf("\n");
    (void)fflush(stdout);
}

void run_member(const struct store *store, char **argv)
{
    char directory[PATH_MAX];
    char line[DGRAFT_REPLICA_WHY_BYTES];
    (void)snprintf(directory, sizeof directory, "%s/replica", argv[3]);
    struct dgraft_replica_options options = store->options;
    options.id = (unsigned)strtoul(argv[1], NULL, 10);
    options.members = argv[2];
    options.directory = directory;
    options.election_timeout_ms = (unsigned)strtoul(argv[4], NULL, 10);
    options.log = print_log;
    struct dgraft_replica *replica = dgraft_replica_open(&options, line, sizeof line);
    CHECK(replica != NULL, "%s", line);
    while (fgets(line, sizeof line, stdin) != NULL) {
        answer_line(store, replica, line);
    }
    dgraft_replica_close(replica);
}

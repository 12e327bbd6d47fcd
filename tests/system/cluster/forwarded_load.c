/* forwarded_load ID MEMBERS LISTEN COMMANDS [KEY_FILE]: one member for the cases of tests/system/network/forwarding.sh.
 *
 * It prints "leader ID" when the cluster works. After SIGUSR1 it submits COMMANDS async commands at once, and a large one
 * among them. It prints "passed" if all were done in order, in one term, and the log holds each once. */
#include "tests/support/harness.h"

#include <dgraft/replica.h>

#include <inttypes.h>
#include <semaphore.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

enum { SMALL_BYTES = 32, LARGE_BYTES = 50000 };
enum { OTHER_ENTRIES_MAX = 64 };     /* those that open sessions */
enum { ELECTION_TIMEOUT_MS = 3000 }; /* longer than a busy machine pauses, and a quarter of the long queue */

struct position {
    uint64_t index;
    uint64_t term;
};

static sem_t ended;

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    struct dgraft_replica_context context;
    (void)state, (void)command, (void)size;
    CHECK(dgraft_replica_get_context(&context), "`apply` has no context");
    memcpy(result, &(struct position){context.index, context.term}, sizeof(struct position));
    return sizeof(struct position);
}

static void done(void *position, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    CHECK(end == DGRAFT_REPLICA_DONE, "%s", result->why);
    memcpy(position, result->bytes, sizeof(struct position));
    (void)sem_post(&ended);
}

static struct position submit(struct dgraft_replica *replica)
{
    struct dgraft_replica_result result;
    struct position position;
    CHECK(dgraft_replica_submit(replica, "", 1, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s", result.why);
    memcpy(&position, result.bytes, sizeof position);
    return position;
}

static void submit_all(struct dgraft_replica *replica, unsigned count)
{
    static const char command[LARGE_BYTES];
    static struct position positions[DGRAFT_REPLICA_CALLS_MAX];
    CHECK(count <= DGRAFT_REPLICA_CALLS_MAX && sem_init(&ended, 0, 0) == 0, "%u commands", count);
    const struct position first = submit(replica);
    for (unsigned i = 0; i < count; i++) {
        const struct dgraft_replica_call call = {.done = done, .argument = &positions[i], .timeout_ms = PATIENCE_MS};
        const enum dgraft_replica_start start =
            dgraft_replica_submit_async(replica, command, i == count / 2 ? LARGE_BYTES : SMALL_BYTES, &call);
        CHECK(start == DGRAFT_REPLICA_STARTED, "%s", dgraft_replica_start_text(start));
    }
    for (unsigned i = 0; i < count; i++) {
        CHECK(sem_wait(&ended) == 0, "interrupted");
    }
    for (unsigned i = 1; i < count; i++) {
        CHECK(positions[i - 1].index < positions[i].index, "command %u was applied too early", i);
    }
    const struct position last = submit(replica);
    CHECK(last.term == first.term, "the commands cost %" PRIu64 " terms", last.term - first.term);
    CHECK(last.index - first.index <= count + OTHER_ENTRIES_MAX, "%" PRIu64 " entries", last.index - first.index);
}

int main(int argc, char **argv)
{
    char directory[32];
    char why[DGRAFT_REPLICA_WHY_BYTES];
    struct dgraft_replica_status status;
    sigset_t signals;
    int received = 0;
    CHECK(argc == 5 || argc == 6, "usage: forwarded_load ID MEMBERS LISTEN COMMANDS [KEY_FILE]");
    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGUSR1);
    (void)pthread_sigmask(SIG_BLOCK, &signals, NULL);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    (void)snprintf(directory, sizeof directory, "n%s", argv[1]);
    const struct dgraft_replica_options options = {.directory = directory,
                                                   .members = argv[2],
                                                   .id = (unsigned)strtoul(argv[1], NULL, 10),
                                                   .apply = apply,
                                                   .election_timeout_ms = ELECTION_TIMEOUT_MS,
                                                   .key_file = argv[5],
                                                   .listen = argv[3]};
    struct dgraft_replica *replica = dgraft_replica_open(&options, why, sizeof why);
    CHECK(replica != NULL, "%s", why);
    (void)submit(replica);
    dgraft_replica_get_status(replica, &status);
    (void)printf("leader %u\n", status.leader);
    (void)sigwait(&signals, &received);
    submit_all(replica, (unsigned)strtoul(argv[4], NULL, 10));
    (void)puts("passed");
    for (;;) {
        (void)pause();
    }
}

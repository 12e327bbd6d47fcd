/* failover_member ID MEMBERS KEY_FILE: one member for tests/system/network/failover. It submits 1,000 commands a second.
 *
 * When the term of its commands changes, it prints "pause MICROSECONDS", the longest time between two results since it
 * printed "ready". */
#include "tests/support/harness.h"

#include <dgraft/replica.h>

#include <inttypes.h>
#include <string.h>
#include <time.h>

#define WARM_COMMANDS 700u

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    struct dgraft_replica_context context;
    (void)state, (void)command, (void)size;
    (void)dgraft_replica_get_context(&context);
    memcpy(result, &context.term, sizeof context.term);
    return sizeof context.term;
}

static void note_result(void *replica, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    static uint64_t count;
    static uint64_t last_term;
    static int64_t last_us;
    static int64_t longest_us;
    CHECK(end == DGRAFT_REPLICA_DONE, "%s", result->why);
    const int64_t now_us = (int64_t)(clock_ns() / 1000);
    longest_us = now_us - last_us > longest_us ? now_us - last_us : longest_us;
    last_us = now_us;
    if (++count == WARM_COMMANDS) {
        struct dgraft_replica_status status;
        dgraft_replica_get_status(replica, &status);
        (void)printf("ready %u\n", status.leader);
        longest_us = 0;
    } else if (count > WARM_COMMANDS && memcmp(result->bytes, &last_term, sizeof last_term) != 0) {
        (void)printf("pause %" PRId64 "\n", longest_us);
    }
    memcpy(&last_term, result->bytes, sizeof last_term);
}

int main(int argc, char **argv)
{
    static const char command[128];
    struct dgraft_replica_result result;
    struct timespec next;
    CHECK(argc == 4, "usage: failover_member ID MEMBERS KEY_FILE");
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    const struct dgraft_replica_options options = {.directory = argv[1],
                                                   .members = argv[2],
                                                   .id = (unsigned)strtoul(argv[1], NULL, 10),
                                                   .apply = apply,
                                                   .key_file = argv[3]};
    struct dgraft_replica *replica = dgraft_replica_open(&options, result.why, sizeof result.why);
    CHECK(replica != NULL && dgraft_replica_submit(replica, "", 0, &result, 0) == DGRAFT_REPLICA_DONE, "%s",
          result.why);
    const struct dgraft_replica_call call = {.done = note_result, .argument = replica};
    (void)clock_gettime(CLOCK_MONOTONIC, &next);
    while (dgraft_replica_submit_async(replica, command, sizeof command, &call) == DGRAFT_REPLICA_STARTED) {
        next.tv_sec += (next.tv_nsec + 1000000) / 1000000000;
        next.tv_nsec = (next.tv_nsec + 1000000) % 1000000000;
        (void)clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &next, NULL);
    }
    return 1;
}

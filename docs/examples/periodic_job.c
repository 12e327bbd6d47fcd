/* Runs a job every five seconds on one member, and never twice for a period.
 *
 *     raftctl key new cluster.key
 *     ./periodic_job DIRECTORY NUMBER 1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003 cluster.key
 *
 * Being the leader is not enough, because a new leader cannot know whether the old one has just run the job. So a
 * member first claims the period by a command, and only the first claim is granted.
 *
 * If the claimant dies, its job stays undone or half done, and the next period runs as usual. A period without a leader
 * is skipped, too. A claimant that is slow or cut off may run its job late, at the same time as a later period's job.
 * If every job must be finished, use job_queue.c, which runs it at least once. */
#include <dgraft/replica.h>

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PERIOD_NS UINT64_C(5000000000)

/* The state is the last period that was claimed. The only command is a claim, and its result the period if granted. */
static size_t apply(void *state, const void *command, size_t size, void *result)
{
    uint64_t *claimed = state;
    struct dgraft_replica_context context; /* its time is the same on all members, unlike their clocks */
    (void)command, (void)size;
    if (!dgraft_replica_get_context(&context) || context.time_ns / PERIOD_NS <= *claimed) {
        return 0;
    }

    *claimed = context.time_ns / PERIOD_NS;
    memcpy(result, claimed, sizeof *claimed);
    return sizeof *claimed;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, state, sizeof(uint64_t));
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    return size == sizeof(uint64_t) && memcpy(state, bytes, size) != NULL;
}

/* Returns the period whose job this member must run now; 0: none. Call it several times in a period. */
static uint64_t claim_period(struct dgraft_replica *replica)
{
    struct dgraft_replica_status status;
    dgraft_replica_get_status(replica, &status);
    if (status.leader != status.id) {
        return 0; /* any member could claim; this only avoids needless commands */
    }

    struct dgraft_replica_result result;
    enum dgraft_replica_end end = dgraft_replica_submit(replica, "claim", 5, &result, 0);
    while (end == DGRAFT_REPLICA_UNKNOWN) { /* if this claim won, a new one would be denied */
        end = dgraft_replica_retry(replica, "claim", 5, &result, 0);
    }

    uint64_t period = 0;
    if (end == DGRAFT_REPLICA_DONE) {
        memcpy(&period, result.bytes, result.size);
    }
    return period;
}

int main(int argc, char **argv)
{
    static uint64_t claimed;
    char why[DGRAFT_REPLICA_WHY_BYTES] = "usage: periodic_job DIRECTORY NUMBER MEMBERS [KEY_FILE]";
    struct dgraft_replica *replica = NULL;
    if (argc > 3) {
        const struct dgraft_replica_options options = {.directory = argv[1],
                                                       .id = (unsigned)strtoul(argv[2], NULL, 10),
                                                       .members = argv[3],
                                                       .key_file = argv[4],
                                                       .state = &claimed,
                                                       .apply = apply,
                                                       .save = save,
                                                       .load = load};
        replica = dgraft_replica_open(&options, why, sizeof why);
    }
    if (replica == NULL) {
        fprintf(stderr, "%s\n", why);
        return 1;
    }

    for (;; sleep(1)) {
        const uint64_t period = claim_period(replica);
        if (period != 0) {
            printf("the job of period %" PRIu64 " runs here\n", period);
            fflush(stdout);
        }
    }
}

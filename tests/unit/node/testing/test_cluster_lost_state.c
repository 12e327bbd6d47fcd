/* What becomes of a call whose member loses its state while it applies the command. */
#include "node/replica/calls/replica_call.h"

#include <criterion/criterion.h>
#include <dgraft/test_cluster.h>
#include <stdlib.h>
#include <string.h>

static unsigned *counts[DGRAFT_TEST_MEMBERS_MAX + 1];
static const unsigned *doomed; /* this state is lost with the next command */
static struct dgraft_replica *replica;
static size_t awaited_at_rebuild; /* replies */

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    unsigned *count = state;
    (void)command, (void)size, (void)result;
    ++*count;
    dgraft_replica_reply(count, sizeof *count);
    if (count == doomed) {
        doomed = NULL;
        dgraft_replica_state_lost(NULL, "it is damaged");
    }
    return 0;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, state, sizeof(unsigned));
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    (void)size;
    memcpy(state, bytes, sizeof(unsigned));
    awaited_at_rebuild = replica != NULL ? replica->pool->replies.count : 0;
    return true;
}

static void start(struct dgraft_test *test, unsigned id, struct dgraft_replica_options *options)
{
    (void)test;
    counts[id] = calloc(1, sizeof(unsigned));
    *options = (struct dgraft_replica_options){.state = counts[id], .apply = apply, .save = save, .load = load};
}

Test(lost_state, leaves_a_retry_its_reply)
{
    const struct dgraft_test_options options = {.seed = 1, .save_every = 10, .start = start, .free_state = free};
    struct dgraft_replica_result result;
    struct dgraft_test *test = dgraft_test_open(&options, result.why, sizeof result.why);
    cr_assert_not_null(test, "%s", result.why);
    for (int i = 0; i < 25; i++) {
        cr_assert_eq(dgraft_replica_submit(dgraft_test_replica(test, 1), "+", 1, &result, 0), DGRAFT_REPLICA_DONE);
        free(result.reply);
    }

    const unsigned leader = dgraft_test_leader(test);
    replica = dgraft_test_replica(test, leader);
    cr_assert_eq(dgraft_replica_submit(replica, "+", 1, &result, 0), DGRAFT_REPLICA_DONE);
    free(result.reply);
    dgraft_test_pause(test, leader % 3 + 1, 100);
    dgraft_test_pause(test, (leader + 1) % 3 + 1, 100);
    cr_assert_eq(dgraft_replica_submit(replica, "+", 1, &result, 30), DGRAFT_REPLICA_UNKNOWN);

    doomed = counts[leader];
    cr_assert_eq(dgraft_replica_retry(replica, "+", 1, &result, 20000), DGRAFT_REPLICA_DONE, "%s", result.why);
    cr_assert_null(doomed);
    cr_assert_eq(awaited_at_rebuild, 1, "the reply is lost if the retry is not in the stream at the replay");
    cr_assert(!result.reply_lost && result.reply_size == sizeof(unsigned));
    cr_assert_eq(*(const unsigned *)result.reply, 27);
    free(result.reply);
    (void)dgraft_test_close(test);
}

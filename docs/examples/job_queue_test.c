/* Tests job_queue.c in a simulated cluster: Bob gets Ann's job when her lease ends, whatever happens meanwhile. */
int job_queue_main(int argc, char **argv);
#define main job_queue_main
#include "job_queue.c" /* NOLINT(bugprone-suspicious-include): the service is tested unchanged */
#undef main

#include <dgraft/test_cluster.h>

static unsigned seed;
static bool bob_has_job;

static void expect(bool holds, const char *otherwise)
{
    if (!holds) {
        fprintf(stderr, "seed %u fails: %s\n", seed, otherwise);
        abort();
    }
}

static void start(struct dgraft_test *test, unsigned id, struct dgraft_replica_options *options)
{
    (void)test, (void)id;
    *options = (struct dgraft_replica_options){.state = calloc(1, sizeof(struct queue)),
                                               .accept = accept_command,
                                               .apply = apply,
                                               .next_due = next_due,
                                               .query = query,
                                               .save = save,
                                               .load = load};
}

static void submit(struct dgraft_caller *caller, const char *command)
{
    struct dgraft_replica_result result;
    expect(dgraft_caller_submit(caller, command, strlen(command), &result) == DGRAFT_REPLICA_DONE, result.why);
}

static void wait_as_bob(void *caller)
{
    struct dgraft_replica_result result;
    expect(dgraft_caller_query(caller, "job bob", 7, &result) == DGRAFT_REPLICA_DONE, result.why);
    expect(strcmp(result.reply, "mail hello") == 0, "Bob has another job");
    free(result.reply);
    bob_has_job = true;
}

static void pass_job_on(struct dgraft_test *test)
{
    struct dgraft_caller *caller = dgraft_test_caller(test, 120000);
    submit(caller, "renew ann 10000");
    submit(caller, "renew bob 600000");
    bob_has_job = false;
    dgraft_test_spawn(test, wait_as_bob, caller);

    /* Scripted faults: the old leader is away while the others make a snapshot, so it must load that. */
    const unsigned old = dgraft_test_leader(test);
    dgraft_test_stop(test, old, DGRAFT_TEST_POWER_OFF);
    submit(caller, "add mail hello");
    dgraft_replica_save(dgraft_test_replica(test, dgraft_test_leader(test)), NULL, 0);
    dgraft_test_start(test, old);
    dgraft_test_sleep(test, 1000);
    expect(!bob_has_job, "Bob has the job during Ann's lease");

    /* Random faults. Ann's lease ends during them, or soon after. */
    dgraft_test_shake(test, 10000);
    const char *wrong = dgraft_test_settle(test); /* this waits for Bob */
    expect(wrong == NULL, wrong);
}

int main(void)
{
    for (seed = 1; seed <= 10; seed++) {
        fprintf(stderr, "seed %u\n", seed); /* a crash would not name it */
        char why[DGRAFT_REPLICA_WHY_BYTES];
        const struct dgraft_test_options options = {.seed = seed, .start = start, .free_state = free};
        struct dgraft_test *test = dgraft_test_open(&options, why, sizeof why);
        expect(test != NULL, why);
        pass_job_on(test);
        dgraft_test_close(test);
    }
    puts("10 seeds pass");
    return 0;
}

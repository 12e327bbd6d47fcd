/* Tests periodic_job.c in a simulated cluster: no period runs twice, and without faults none is skipped. */
int periodic_job_main(int argc, char **argv);
#define main periodic_job_main
#include "periodic_job.c" /* NOLINT(bugprone-suspicious-include): the service is tested unchanged */
#undef main

#include <dgraft/test_cluster.h>

enum { PERIODS_MAX = 1000 };

static uint64_t seed;
static struct dgraft_test *test;
static unsigned runs[PERIODS_MAX];

static void expect(bool holds, const char *otherwise)
{
    if (!holds) {
        fprintf(stderr, "seed %" PRIu64 " fails: %s\n", seed, otherwise);
        abort();
    }
}

static void start(struct dgraft_test *cluster, unsigned id, struct dgraft_replica_options *options)
{
    (void)cluster, (void)id;
    *options = (struct dgraft_replica_options){
        .state = calloc(1, sizeof(uint64_t)), .apply = apply, .save = save, .load = load};
}

/* Stands in for the loop in a member's `main`, across its restarts. */
static void run_jobs(void *id)
{
    while (dgraft_test_sleep(test, 1000)) {
        const uint64_t period = claim_period(dgraft_test_replica(test, *(unsigned *)id));
        expect(period == 0 || ++runs[period % PERIODS_MAX] == 1, "a period runs twice");
    }
}

int main(void)
{
    static unsigned ids[] = {1, 2, 3};
    for (seed = 1; seed <= 5; seed++) {
        fprintf(stderr, "seed %" PRIu64 "\n", seed); /* a crash would not name it */
        char why[DGRAFT_REPLICA_WHY_BYTES];
        const struct dgraft_test_options options = {.seed = seed, .start = start, .free_state = free};
        test = dgraft_test_open(&options, why, sizeof why);
        expect(test != NULL, why);

        memset(runs, 0, sizeof runs);
        for (int i = 0; i < 3; i++) {
            dgraft_test_spawn(test, run_jobs, &ids[i]);
        }
        dgraft_test_shake(test, 60000);

        const uint64_t calm = dgraft_test_now_ns(test) / PERIOD_NS + 2;
        dgraft_test_sleep(test, 20000);
        expect(runs[calm % PERIODS_MAX] == 1 && runs[(calm + 1) % PERIODS_MAX] == 1, "a calm period is skipped");

        const char *wrong = dgraft_test_settle(test);
        expect(wrong == NULL, wrong);
        dgraft_test_close(test);
    }
    puts("5 seeds pass");
    return 0;
}

/* dgraft_sqlite_sim: runs seeds of the simulation (sqlsim.h), each in a process of its own, and sums them up. */
#include "sqlsim.h"
#include "tools/common/cli/cli_amount.h"
#include "wire/posix/clock.h"

#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define JOBS_MAX    64u
#define CPU_SECONDS 600u /* for one seed, to end a loop that never waits */

static const char usage[] = "usage: dgraft_sqlite_sim [OPTION...]\n"
                            "  --seed N      run only this seed, and print the hash of its trace\n"
                            "  --trace       print every event\n"
                            "  --from N      the first seed (1)\n"
                            "  --seeds N     how many seeds (100)\n"
                            "  --minutes N   run seeds for so long instead\n"
                            "  --jobs N      how many run at once (1)\n"
                            "  --findings N  stop after so many findings (1)\n"
                            "  --twice       run each seed twice, and compare the traces\n";

static struct {
    uint64_t seed, trace, from, seeds, minutes, jobs, findings, twice;
} options = {.from = 1, .seeds = 100, .jobs = 1, .findings = 1};

struct job {
    pid_t process; /* 0: none */
    uint64_t seed;
    uint64_t first_hash; /* 0: this is the first run */
    struct sqlsim_outcome outcome;
};

static bool parse_options(char **words)
{
    const struct {
        const char *name;
        uint64_t *value;
        uint64_t max; /* 0: it takes no value */
    } known[] = {{"--seed", &options.seed, INT64_MAX},         {"--trace", &options.trace, 0},
                 {"--from", &options.from, INT64_MAX},         {"--seeds", &options.seeds, INT64_MAX},
                 {"--minutes", &options.minutes, 1000000},     {"--jobs", &options.jobs, JOBS_MAX},
                 {"--findings", &options.findings, INT64_MAX}, {"--twice", &options.twice, 0}};
    for (; *words != NULL; words++) {
        size_t i = 0;
        while (strcmp(*words, known[i].name) != 0) {
            if (++i == sizeof known / sizeof *known) {
                return false;
            }
        }
        *known[i].value = 1;
        if (known[i].max > 0 &&
            (*++words == NULL || cli_amount(*words, CLI_COUNT, 1, known[i].max, known[i].value) != CLI_AMOUNT_OK)) {
            return false;
        }
    }

    if (options.seed > 0) {
        options.from = options.seed;
        options.seeds = 1;
    } else if (options.minutes > 0) {
        options.seeds = INT64_MAX;
    }
    return true;
}

static void start_job(struct job *job, uint64_t seed, uint64_t first_hash)
{
    *job = (struct job){.seed = seed, .first_hash = first_hash};
    (void)fflush(stdout);
    const pid_t process = fork();
    if (process == 0) {
        (void)setrlimit(RLIMIT_CPU, &(struct rlimit){CPU_SECONDS, CPU_SECONDS});
        sqlsim_run(seed, options.trace != 0, &job->outcome);
    }
    if (process < 0) {
        perror("dgraft_sqlite_sim: fork");
        _exit(2);
    }
    job->process = process;
}

/* Returns whether the seed has a finding. */
static bool report_job(const struct job *job, int status)
{
    const unsigned long long seed = job->seed;
    const bool differs = status == 0 && job->first_hash != 0 && job->first_hash != job->outcome.hash;
    if (WIFSIGNALED(status)) {
        printf("seed %llu: ends its process: %s\n", seed, strsignal(WTERMSIG(status)));
    } else if (differs) {
        printf("seed %llu: two runs have different traces\n", seed);
    } else if (status == 0 && options.seed > 0) {
        printf("seed %llu: trace %016llx\n", seed, (unsigned long long)job->outcome.hash);
    }
    if (status != 0 || differs) {
        printf("    to repeat it: dgraft_sqlite_sim --seed %llu --trace\n", seed);
    }
    return status != 0 || differs;
}

int main(int count, char **words)
{
    struct job *jobs = mmap(NULL, JOBS_MAX * sizeof *jobs, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    struct sqlsim_outcome sum = {0};
    unsigned long long started = 0;
    unsigned long long findings = 0;
    if (count < 1 || jobs == MAP_FAILED || !parse_options(words + 1)) {
        (void)fputs(usage, stderr);
        return 2;
    }

    const uint64_t end_ns = clock_now_ns(CLOCK_MONOTONIC) + options.minutes * 60 * NS_PER_S;
    for (;;) {
        for (struct job *job = jobs; job < jobs + options.jobs; job++) {
            if (job->process == 0 && started < options.seeds && findings < options.findings &&
                (options.minutes == 0 || clock_now_ns(CLOCK_MONOTONIC) < end_ns)) {
                start_job(job, options.from + started++, 0);
            }
        }
        int status;
        const pid_t ended = wait(&status);
        if (ended < 0) {
            break;
        }
        struct job *job = jobs;
        while (job->process != ended) {
            job++;
        }
        if (options.twice != 0 && status == 0 && job->first_hash == 0) {
            start_job(job, job->seed, job->outcome.hash);
            continue;
        }
        job->process = 0;
        findings += report_job(job, status);
        sum.end_ns += job->outcome.end_ns;
#define X(name) sum.name += job->outcome.name;
        SQLSIM_COUNTS(X)
#undef X
    }

    printf("%llu seeds, %llu findings, %llu simulated seconds\n", started, findings,
           (unsigned long long)(sum.end_ns / NS_PER_S));
#define X(name) printf("%9llu %s\n", (unsigned long long)sum.name, #name);
    SQLSIM_COUNTS(X)
#undef X
    return findings > 0;
}

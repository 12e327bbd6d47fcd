/* A worker of job_queue.c. It prints each job, and finishes it when you press Enter. Give each worker its own name.
 *
 *     ./job_queue_worker NAME LEASE_MS 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003 cluster.key
 *
 * The lease is how long a dead worker keeps its job, such as 10000. It need not outlast an outage of the cluster. */
#include <dgraft/caller.h>

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static struct dgraft_caller *caller;
static const char *name;
static unsigned long lease_ms;

/* Calls until it is DONE, and returns the reply, for free(). The service's commands may be applied twice, so an UNKNOWN
 * one needs no dgraft_caller_retry. */
static char *insist(enum dgraft_caller_kind kind, const char *text)
{
    struct dgraft_replica_result result;
    for (;;) {
        const enum dgraft_replica_end end = dgraft_caller_call(caller, kind, text, strlen(text), &result, 60000);
        if (end == DGRAFT_REPLICA_DONE) {
            return result.reply;
        }
        if (result.cause == DGRAFT_CALLER_NOT_YET) {
            continue; /* a minute without a job */
        }
        fprintf(stderr, "%s: %s\n", text, result.why);
        if (end == DGRAFT_REPLICA_NOT_DONE && result.cause != DGRAFT_CALLER_UNAVAILABLE) {
            _Exit(1); /* another try would end the same way */
        }
    }
}

/* Renews the lease during long jobs, and also while idle, because only a worker with a lease gets a job. The pause counts
 * from the sending: a renewal whose answer an outage has delayed may be overdue already. */
static void *keep_lease(void *unused)
{
    char command[128];
    snprintf(command, sizeof command, "renew %s %lu", name, lease_ms);
    for (;;) {
        struct timespec next;
        clock_gettime(CLOCK_MONOTONIC, &next);
        free(insist(DGRAFT_CALLER_SUBMIT, command));
        const long long ns = next.tv_nsec + (long long)(lease_ms / 3) * 1000000;
        next.tv_sec += (time_t)(ns / 1000000000);
        next.tv_nsec = (long)(ns % 1000000000);
        clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &next, NULL);
    }
    return unused;
}

/* Put your work here. It must do no harm if it is done twice. */
static void do_job(const char *job)
{
    char line[128];
    puts(job);
    fflush(stdout);
    if (fgets(line, sizeof line, stdin) == NULL) {
        clearerr(stdin); /* without input, each job is finished at once */
    }
}

int main(int argc, char **argv)
{
    char why[DGRAFT_REPLICA_WHY_BYTES] = "usage: job_queue_worker NAME LEASE_MS SERVERS [KEY_FILE]";
    pthread_t thread;
    lease_ms = argc > 3 ? strtoul(argv[2], NULL, 10) : 0;
    if (lease_ms > 0) {
        const struct dgraft_caller_options options = {.servers = argv[3], .key_file = argv[4], .program = "jobs"};
        caller = dgraft_caller_open(&options, why, sizeof why);
    }
    if (caller == NULL) {
        fprintf(stderr, "%s\n", why);
        return 1;
    }
    name = argv[1];
    if (pthread_create(&thread, NULL, keep_lease, NULL) != 0) {
        fprintf(stderr, "cannot start a thread\n");
        return 1;
    }
    for (;;) {
        char text[128];
        snprintf(text, sizeof text, "job %s", name);
        char *job = insist(DGRAFT_CALLER_QUERY, text);
        do_job(job);
        snprintf(text, sizeof text, "finish %.*s", (int)strcspn(job, " "), job);
        free(job);
        free(insist(DGRAFT_CALLER_SUBMIT, text));
    }
}

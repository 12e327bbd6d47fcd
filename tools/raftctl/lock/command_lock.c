/* raftctl lock: runs a command while it holds a lock. lock_lease.h has the protocol, and lock_job.h the processes. */
#include "lock_job.h"
#include "lock_lease.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/common/cli/cli_value.h"
#include "tools/common/cli/time/cli_rfc3339.h"
#include "tools/raftctl/common/client_options.h"
#include "tools/raftctl/common/commands.h"
#include "tools/raftctl/guard/descendants.h"
#include "tools/raftctl/guard/guard.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#define TICK_NS (100 * NS_PER_MS) /* between attempts */

#define CHANGED_TEXT "its key was changed or deleted"

enum { EXIT_TAKEN = 3, EXIT_LOST = 75 };

struct arguments {
    struct client_options client; /* a timeout of 0: none was given */
    const char *name;
    char **command;
    uint64_t lease_ns;
    uint64_t grace_ns;
    uint64_t period_ns;
    bool waits;
    int taken_code;
};

enum { OPTION_LEASE = 256, OPTION_GRACE, OPTION_ONCE_PER };

static const struct argp_option options[] = {
    {"lease", OPTION_LEASE, "SECONDS", 0,
     "How long the lock lasts without a renewal, which is sent every third of this time (100ms to 1d; default: 10s)",
     0},
    {"grace", OPTION_GRACE, "DURATION", 0,
     "Send SIGTERM to the command's process group this long before the lease would end (at most a third of it)", 0},
    {"once-per", OPTION_ONCE_PER, "DURATION", 0,
     "Give up at once if a job with this option has begun within that time, by the cluster's clock (up to 400d)", 0},
    {"no-wait", 'n', NULL, 0, "Give up at once if the lock is held", 0},
    {"conflict-exit-code", 'E', "CODE", 0, "Exit with CODE instead of 3 when it gives up", 0},
    {0},
};

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    switch (key) {
    case OPTION_LEASE:
        arguments->lease_ns =
            (uint64_t)(cli_value_seconds(state, "--lease", argument, 100 * NS_PER_MS, LOCK_LEASE_MAX_NS) * 1e9);
        return 0;
    case OPTION_GRACE:
        arguments->grace_ns = (uint64_t)(cli_value_seconds(state, "--grace", argument, 0, LOCK_LEASE_MAX_NS) * 1e9);
        return 0;
    case OPTION_ONCE_PER:
        arguments->period_ns =
            (uint64_t)(cli_value_seconds(state, "--once-per", argument, NS_PER_MS, 400 * NS_PER_DAY) * 1e9);
        return 0;
    case 'n':
        arguments->waits = false;
        return 0;
    case 'E':
        arguments->taken_code = (int)cli_value_number(state, "--conflict-exit-code", argument, 0, 255);
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &arguments->client;
        return 0;
    case ARGP_KEY_ARG:
        if (arguments->name != NULL) {
            argp_error(state, "one lock at a time: put -- before the command");
        }
        arguments->name = argument;
        return 0;
    case ARGP_KEY_END:
        if (arguments->name == NULL || arguments->command[0] == NULL) {
            argp_error(state, "which %s? Give NAME -- COMMAND", arguments->name == NULL ? "lock" : "command");
        }
        if (arguments->grace_ns > arguments->lease_ns / 3 + 1) {
            argp_error(state, "a --grace above a third of the lease would stop healthy jobs: give a longer --lease");
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp_child children[] = {{&client_argp, 0, NULL, 0}, {0}};

const struct argp command_lock_argp = {
    .options = options,
    .parser = parse,
    .args_doc = "NAME -- COMMAND [ARGUMENT...]",
    .doc =
        "Runs a command while it holds the lock NAME, so on one machine at a time. The lock is the key NAME, which "
        "stays afterwards; a key with any other value is refused. COMMAND gets DGRAFT_FENCE, a number that is "
        "larger for each later holder."
        "\vWithout --timeout and --no-wait it waits for ever, also for the cluster, and in no fixed order. If the "
        "holder has been silent for longer than its lease, even these options wait for one more lease, and then "
        "take the lock. They also wait out the first lease of a restored cluster, so give all contenders the same "
        "--lease.\n\n"
        "COMMAND runs in its own process group, which gets raftctl's signals. The lock is held while any process that "
        "it has started runs, except daemons that have left the session. All of them, daemons included, are killed if "
        "raftctl is killed or cannot renew the lease in time, as after Ctrl-Z or when the cluster's disks are full. "
        "They are also killed if COMMAND fails or dies by a signal, after at most a second, or a longer --grace; so "
        "let a wrapper script `exec` its server.\n\n"
        "Another user's processes get no signal, and are named if they should be killed. Never send SIGKILL to both "
        "raftctl and its child lock-guard, which does the killing. A write may already be under way: let the resource "
        "refuse a lower DGRAFT_FENCE than it has seen. raftd refuses a put or delete of a held lock's key, unless it "
        "has a condition.\n\n"
        "Make --once-per shorter than the time between two runs, such as 20h for a daily job. A job uses up the period "
        "even if it fails, or if raftctl is ended or cut off in the moment before it starts. To run it again, omit the "
        "option.\n\n"
        "Exit code: that of COMMAND, or 128 plus its signal; 1 refused or unreachable, 2 misuse, 3 the lock is "
        "held or the job has run, 75 the lock was lost or --grace has begun, 126 COMMAND cannot be run, 127 it was not "
        "found.\n\n"
        "Examples:\n"
        "  raftctl lock nightly --servers 127.0.0.1:7001 -- printenv DGRAFT_FENCE\n"
        "  raftctl lock report --once-per 20h --servers 127.0.0.1:7001 -- date",
    .children = children};

static void report(const struct lock_lease *lock, const char *what, const char *why)
{
    char name[256];
    char reason[2 * CLIENT_WHY_BYTES];
    (void)fprintf(stderr, "raftctl lock: %s %s: %s\n", cli_escape_text(lock->store->key, name, sizeof name), what,
                  cli_escape_text(why, reason, sizeof reason));
}

static void report_wait(const struct lock_lease *lock, uint64_t wait_ns, const char *holder)
{
    char what[128];
    (void)snprintf(what, sizeof what, "will be taken over in %.1f s%s", (double)wait_ns / NS_PER_S,
                   holder != NULL ? ", unless its silent holder renews it" : "");
    report(lock, what, holder != NULL ? holder : "the cluster was restored, and an earlier holder may still run");
}

static bool name_holder(char holder[LOCK_HOLDER_BYTES])
{
    char host[256] = "";
    char escaped[80];
    uint64_t drawn = 0;
    if (getrandom(&drawn, sizeof drawn, 0) != sizeof drawn) {
        return false;
    }

    (void)gethostname(host, sizeof host - 1);
    (void)snprintf(holder, LOCK_HOLDER_BYTES, "%s:%d:%016" PRIx64, cli_escape_text(host, escaped, sizeof escaped),
                   (int)getpid(), drawn);
    return true;
}

/* Returns whether the lock was acquired. Otherwise prints why not, and sets the exit code. */
static bool acquire_lock(struct lock_lease *lock, const struct arguments *arguments, int *exit_code)
{
    const uint64_t timeout_ns = (uint64_t)(arguments->client.timeout_seconds * 1e9);
    const uint64_t now_ns = lock_store_now_ns();
    uint64_t answer_by_ns = arguments->waits ? UINT64_MAX : now_ns + LOCK_PATIENCE_NS;
    if (timeout_ns != 0) {
        answer_by_ns = now_ns + timeout_ns;
    }

    const uint64_t give_up_ns = arguments->waits ? answer_by_ns : now_ns;
    enum lock_result result = lock_lease_acquire(lock, give_up_ns, answer_by_ns);
    if (result == LOCK_NO_ANSWER && lock_store_now_ns() < answer_by_ns) {
        report(lock, "is not acquired yet", lock->store->why);
    }
    while (result == LOCK_NO_ANSWER && lock_store_now_ns() < answer_by_ns) {
        (void)usleep(TICK_NS / 1000);
        result = lock_lease_acquire(lock, give_up_ns, answer_by_ns);
    }

    *exit_code = result == LOCK_TAKEN || result == LOCK_HAS_RUN ? arguments->taken_code : EXIT_FAILURE;
    if (result == LOCK_TAKEN && *exit_code != EXIT_SUCCESS) {
        report(lock, "is held by another process", lock->rival);
    } else if (result == LOCK_HAS_RUN && *exit_code != EXIT_SUCCESS) {
        char time[CLI_RFC3339_BYTES];
        report(lock, "was taken for a job within --once-per", cli_rfc3339(lock->ran_before_ms * NS_PER_MS, time));
    } else if (result == LOCK_NOT_A_LOCK) {
        report(lock, "is not a lock", "the key has another value, which is unchanged; choose another name");
    } else if (result == LOCK_NO_ANSWER || result == LOCK_FAILED) {
        report(lock, "was not acquired", lock->store->why);
    }
    return result == LOCK_OK;
}

static bool tend_job(void *job)
{
    return lock_job_tend(job, 0);
}

/* Renews the lease until the job or the lease has ended. Returns false if the key was changed. */
static bool hold_lock(struct lock_lease *lock, struct lock_job *job)
{
    uint64_t renew_ns = lock->sent_ns + lock->lease_ns / 3;
    while (lock_job_tend(job, dgraft_min(dgraft_sub_or_zero(renew_ns, lock_store_now_ns()), TICK_NS))) {
        const uint64_t now_ns = lock_store_now_ns();
        const uint64_t end_ns = lock->sent_ns + lock->lease_ns;
        if (now_ns >= end_ns) {
            break;
        }
        if (now_ns < renew_ns) {
            continue;
        }

        const enum lock_result result = lock_lease_renew(lock, dgraft_min(end_ns, now_ns + LOCK_PATIENCE_NS));
        if (result == LOCK_TAKEN) {
            return false;
        }
        renew_ns =
            result == LOCK_OK ? lock->sent_ns + lock->lease_ns / 3 : dgraft_min(lock_store_now_ns() + TICK_NS, end_ns);
        if (result == LOCK_OK) {
            lock_job_extend(job, lock->sent_ns + lock->lease_ns);
            lock->store->why[0] = '\0';
        }
    }
    return true;
}

/* Runs the command, and releases the lock. Returns raftctl's own exit code; 0: the command's applies. */
static int run_locked(struct lock_lease *lock, struct lock_job *job)
{
    if (!lock_job_start(job, lock->fence, lock->sent_ns + lock->lease_ns)) {
        report(lock, "was acquired, but the command was not started", "the lease has ended, or no process can be made");
        lock->ran_ms = lock->ran_before_ms;
        (void)lock_lease_release(lock, lock_store_now_ns() + NS_PER_S);
        return GUARD_EXIT_CANNOT_RUN;
    }

    lock->store->why[0] = '\0';
    lock->store->goes_on = tend_job;
    lock->store->context = job;
    const bool is_own = hold_lock(lock, job);
    lock->store->goes_on = NULL;
    lock_job_end(job);
    if (!job->has_ended_in_time) {
        const char *why = lock->store->why[0] != '\0' ? lock->store->why
                                                      : "no renewal was confirmed in time, or the guard was killed";
        report(lock,
               job->grace_ns != 0 ? "was lost or about to be, so the job was ended" : "was lost, so the job was killed",
               is_own ? why : CHANGED_TEXT);
        return EXIT_LOST;
    }

    /* A second signal should not prevent the release, nor wait for a cluster that is down. */
    lock->ran_ms = job->has_begun ? lock->ran_ms : lock->ran_before_ms;
    enum lock_result result = lock_lease_release(lock, lock_store_now_ns() + NS_PER_S);
    lock_job_unblock(job);
    if (result == LOCK_TAKEN && lock_store_now_ns() < lock->sent_ns + lock->lease_ns) {
        report(lock, "was lost before the command ended", CHANGED_TEXT);
        return EXIT_LOST;
    }
    if (result == LOCK_NO_ANSWER) {
        result = lock_lease_release(lock, lock_store_now_ns() + LOCK_PATIENCE_NS);
    }
    if (result == LOCK_NO_ANSWER || result == LOCK_FAILED) {
        report(lock, "was not released, so the next holder waits for its lease", lock->store->why);
    }
    return EXIT_SUCCESS;
}

int command_lock(int argc, char **argv)
{
    struct arguments arguments = {
        .client.mode = CLIENT_PERSISTENT, .lease_ns = 10 * NS_PER_S, .waits = true, .taken_code = EXIT_TAKEN};
    int own_count = 1;
    while (own_count < argc && strcmp(argv[own_count], "--") != 0) {
        own_count++;
    }

    arguments.command = argv + (own_count < argc ? own_count + 1 : argc);
    cli_parse(&command_lock_argp, own_count, argv, &arguments);
    if (!client_key_valid(argv[0], arguments.name)) {
        return EXIT_MISUSE;
    }

    struct lock_store store = {.key = arguments.name};
    struct lock_lease lock = {
        .store = &store, .lease_ns = arguments.lease_ns, .period_ns = arguments.period_ns, .outwaits = report_wait};
    struct lock_job job = {.words = arguments.command, .grace_ns = arguments.grace_ns};
    if (!descendants_are_reachable()) {
        report(&lock, "was not acquired", "the job could not be killed here; that needs /proc, and Linux 5.1 or later");
        return EXIT_FAILURE;
    }
    if (!name_holder(lock.holder) || !lock_job_prepare(&job)) {
        report(&lock, "was not acquired", strerror(errno));
        return EXIT_FAILURE;
    }

    int exit_code = EXIT_FAILURE;
    struct client_options client = arguments.client;
    if (client.timeout_seconds == 0) {
        client.timeout_seconds = (double)LOCK_PATIENCE_NS / NS_PER_S;
    }
    store.client = client_open(argv[0], &client, &exit_code);
    const bool is_acquired = store.client != NULL && acquire_lock(&lock, &arguments, &exit_code);
    if (is_acquired) {
        exit_code = run_locked(&lock, &job);
    }

    lock_job_end(&job);
    if (store.client != NULL && !(is_acquired && exit_code == EXIT_LOST)) { /* a script must learn of a loss at once */
        dgraft_client_linger(store.client);
    }
    dgraft_client_close(store.client);
    return is_acquired && exit_code == EXIT_SUCCESS ? lock_job_exit_code(&job) : exit_code;
}

/* raftctl lock: runs a command while it holds a lock. lock_lease.h has the protocol, and lock_job.h the processes. */
#include "lock_job.h"
#include "lock_lease.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/common/cli/cli_value.h"
#include "tools/raftctl/common/client_options.h"
#include "tools/raftctl/common/commands.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#define TICK_NS (100 * NS_PER_MS) /* between attempts. Also, no signal says that a process has left its group */

#define CHANGED_TEXT "its key was changed or deleted"

enum { EXIT_TAKEN = 3, EXIT_LOST = 75 };

struct arguments {
    struct client_options client; /* a timeout of 0: none was given */
    const char *name;
    char **command;
    uint64_t lease_ns;
    bool waits;
    int taken_code;
};

enum { OPTION_LEASE = 256 };

static const struct argp_option options[] = {
    {"lease", OPTION_LEASE, "SECONDS", 0,
     "How long the lock lasts without a renewal, which is sent every third of this time (100ms to 1d; default: 10s)",
     0},
    {"no-wait", 'n', NULL, 0, "Give up at once if the lock is held", 0},
    {"conflict-exit-code", 'E', "CODE", 0, "Exit with CODE instead of 3 if the lock is held", 0},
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
        "take the lock.\n\n"
        "COMMAND runs in its own process group, which gets raftctl's signals. The lock is held until that group is "
        "empty. The group is killed if raftctl is killed, or cannot renew the lease in time, as after Ctrl-Z. "
        "Processes that leave the group, as `timeout` does without --foreground, or belong to another user run on, "
        "and a write may already be under way: let the resource refuse a lower DGRAFT_FENCE than it has seen. If the "
        "key is deleted or the cluster is restored, a holder may run beside the next one for up to its lease.\n\n"
        "Exit code: that of COMMAND, or 128 plus its signal; 1 refused or unreachable, 2 misuse, 3 the lock is "
        "held, 75 the lock was lost, 126 COMMAND cannot be run, 127 it was not found.\n\n"
        "Examples:\n"
        "  raftctl lock nightly --servers 127.0.0.1:7001 -- printenv DGRAFT_FENCE\n"
        "  raftctl lock nightly --no-wait --servers 127.0.0.1:7001 -- sleep 0.1",
    .children = children};

static void report(const struct lock_lease *lock, const char *what, const char *why)
{
    char name[256];
    char reason[2 * CLIENT_WHY_BYTES];
    (void)fprintf(stderr, "raftctl lock: %s %s: %s\n", cli_escape_text(lock->store->key, name, sizeof name), what,
                  cli_escape_text(why, reason, sizeof reason));
}

static void report_dead_holder(const struct lock_lease *lock, uint64_t wait_ns)
{
    char what[128];
    (void)snprintf(what, sizeof what, "will be taken over in %.1f s, unless its silent holder renews it",
                   (double)wait_ns / NS_PER_S);
    report(lock, what, lock->rival);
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

    *exit_code = result == LOCK_TAKEN ? arguments->taken_code : EXIT_FAILURE;
    if (result == LOCK_TAKEN && *exit_code != EXIT_SUCCESS) {
        report(lock, "is held by another process", lock->rival);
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

/* Renews the lease until the job has ended. Returns NULL, or why the lock was lost before. */
static const char *hold_lock(struct lock_lease *lock, struct lock_job *job)
{
    uint64_t end_ns = lock->sent_ns + lock->lease_ns;
    uint64_t renew_ns = lock->sent_ns + lock->lease_ns / 3;
    for (;;) {
        const bool runs = lock_job_tend(job, dgraft_min(dgraft_sub_or_zero(renew_ns, lock_store_now_ns()), TICK_NS));
        const uint64_t now_ns = lock_store_now_ns();
        if (now_ns >= end_ns) {
            return lock->store->why[0] != '\0' ? lock->store->why
                                               : "raftctl was stopped, or had no answer, until the lease ended";
        }
        if (!runs) {
            return NULL;
        }
        if (now_ns < renew_ns) {
            continue;
        }

        const enum lock_result result = lock_lease_renew(lock, dgraft_min(end_ns, now_ns + LOCK_PATIENCE_NS));
        if (result == LOCK_TAKEN) {
            return CHANGED_TEXT;
        }
        if (result != LOCK_OK) {
            renew_ns = dgraft_min(lock_store_now_ns() + TICK_NS, end_ns);
            continue;
        }

        /* The guard may have acted unless its timer was moved before the old end. */
        lock_job_kill_at(job, lock->sent_ns + lock->lease_ns);
        if (lock_store_now_ns() < end_ns) {
            end_ns = lock->sent_ns + lock->lease_ns;
            renew_ns = lock->sent_ns + lock->lease_ns / 3;
            lock->store->why[0] = '\0';
        }
    }
}

/* Runs the command, and releases the lock. Returns raftctl's own exit code; 0: the command's applies. */
static int run_locked(struct lock_lease *lock, struct lock_job *job, char **command)
{
    char fence[24];
    (void)snprintf(fence, sizeof fence, "%" PRIu64, lock->fence);
    lock_job_kill_at(job, lock->sent_ns + lock->lease_ns);
    if (setenv("DGRAFT_FENCE", fence, 1) != 0 || !lock_job_start(job, command)) {
        report(lock, "was acquired, but the command cannot be started", strerror(errno));
        (void)lock_lease_release(lock, lock_store_now_ns() + LOCK_PATIENCE_NS);
        return LOCK_EXIT_CANNOT_RUN;
    }

    lock->store->why[0] = '\0';
    lock->store->goes_on = tend_job;
    lock->store->context = job;
    const char *loss = hold_lock(lock, job);
    lock->store->goes_on = NULL;
    if (loss != NULL) {
        lock_job_kill(job);
        report(lock, "was lost, so the command is killed if it still runs", loss);
    }
    lock_job_await_end(job, TICK_NS);

    /* A second signal should not prevent the release, nor wait for a cluster that is down. */
    enum lock_result result = lock_lease_release(lock, lock_store_now_ns() + NS_PER_S);
    lock_job_unblock(job);
    if (loss != NULL) {
        return EXIT_LOST;
    }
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
    struct lock_lease lock = {.store = &store, .lease_ns = arguments.lease_ns, .outwaits = report_dead_holder};
    struct lock_job job;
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
        exit_code = run_locked(&lock, &job, arguments.command);
    }

    lock_job_close(&job);
    if (store.client != NULL) {
        dgraft_client_linger(store.client);
    }
    dgraft_client_close(store.client);
    return is_acquired && exit_code == EXIT_SUCCESS ? lock_job_exit_code(&job) : exit_code;
}

/* A cluster for unit tests. It runs your options and your ordinary calls on the real library, in one process, with
 * virtual time, network and disks. The same build and seed repeat a run. docs/test-your-service.md is the guide.
 *
 * Use this header, libdgraft_test.a and libdgraft.a of the same release; the shared library does not work.
 *
 * One thread runs at a time: the one that opened the cluster, or a *task*. Time passes only while all of them wait in
 * calls of dgraft, and a call that is refused as CLOSED or BUSY waits a millisecond. So they need no locks, and must
 * hold none during a call. Of the functions here, your callbacks may call only _now_ns, _random, _context and _replica.
 *
 * Misuse prints a message with the seed to stderr, and aborts. With DGRAFT_TEST_TRACE in the environment, stderr also
 * gets a line for each fault, each new leader, and each failure of `save`, `freeze` or `digest`.
 *
 * Keys, TCP, host names, members that join, full disks and data races are not covered. dgraft_replica_backup is
 * refused. A database of yours stays outside: it never loses power, and no kill interrupts one of your functions.
 * A member takes 8,192 proposals at once, instead of 65,536, and refuses further ones as busy. */
#ifndef DGRAFT_TEST_CLUSTER_H
#define DGRAFT_TEST_CLUSTER_H

#include "caller.h"

#ifdef __cplusplus
extern "C" {
#endif

#define DGRAFT_TEST_MEMBERS_MAX 5u
#define DGRAFT_TEST_TASKS_MAX   4096u /* at once, including the threads of callers */
#define DGRAFT_TEST_OFF         (~0u) /* turns off `clock_error_ms`, `time_limit_s` or `watchdog_ms` */

struct dgraft_test;

struct dgraft_test_options {
    uint64_t seed;
    unsigned members; /* their ids begin at 1; 0: 3 */
    /* Log entries between two saves; 0: the seed chooses 4 to 40. No log is kept before a save, so a member that has
     * missed one gets a snapshot. */
    unsigned save_every;

    /* Fills in your options at each start of a member, with a NEW state. The cluster replaces `directory`, `members`,
     * `id`, `listen`, `key_file`, `first_start_ms` and `flight_path`, and ignores `own_loop`. Strings and the bookmark
     * must outlive this function. */
    void (*start)(struct dgraft_test *test, unsigned id, struct dgraft_replica_options *options);
    void (*free_state)(void *state); /* after each stop, and after a start that has failed; may be NULL */
    void *context;                   /* for dgraft_test_context */

    unsigned clock_error_ms; /* how far dgraft_test_shake sets a member's time of day ahead or back, at most; 0: 250 */

    /* A test aborts after so many virtual seconds, which ends a loop that waits in vain. Its longest shake, or sleep
     * outside of a task, is added to that, up to a day. 0: 3,600. */
    unsigned time_limit_s;

    /* It also aborts if no virtual time passes for so many real milliseconds, as when a task waits for a real lock. For
     * a debugger, set DGRAFT_TEST_NO_WATCHDOG in the environment. 0: 10,000. */
    unsigned watchdog_ms;
};

/* Starts all members, and returns when they have a leader. Returns NULL on failure, and writes a sentence to `why`,
 * which has space for `why_bytes` (DGRAFT_REPLICA_WHY_BYTES is enough) or is NULL. */
struct dgraft_test *dgraft_test_open(const struct dgraft_test_options *options, char *why, size_t why_bytes);

/* Ends all faults, waits for the tasks to end and for the members to catch up, and compares the members as they compare
 * themselves: by the results of `apply`, and by `digest`. Tasks have ten minutes.
 *
 * Returns NULL, or a sentence with the first thing that went wrong since the cluster was opened, such as a difference
 * or a start that failed. It is valid until the cluster is closed. The test may go on. Tasks must not call this. */
const char *dgraft_test_settle(struct dgraft_test *test);

/* Waits for the tasks, closes the callers, kills the members, and frees everything. Returns a hash of all datagrams and
 * their times: if two runs of a seed differ in it, your code is not deterministic. NULL is ignored. Tasks must not call
 * this. */
uint64_t dgraft_test_close(struct dgraft_test *test);

/* Returns the handle of a member's latest start. It stays valid until the cluster is closed, and refuses calls once the
 * member has stopped, so ask again for each call. Callbacks get NULL until the first start is complete. */
struct dgraft_replica *dgraft_test_replica(struct dgraft_test *test, unsigned id);

/* Opens a caller with this timeout; 0: 10,000. You may close it, or leave that to dgraft_test_close. */
struct dgraft_caller *dgraft_test_caller(struct dgraft_test *test, unsigned timeout_ms);

/* Returns the id of a leader that has a majority. Waits for one, for a minute or 20 election timeouts, whichever is
 * longer, and then returns 0. */
unsigned dgraft_test_leader(struct dgraft_test *test);

/* Starts a task, in place of a thread. Returns when the task waits for the first time, or has ended.
 *
 * A task is a real thread, with at least 1 MiB of stack and most signals blocked. No longjmp or exception may leave it,
 * as the assertions of many test frameworks do: record the failure, and assert after dgraft_test_settle. */
void dgraft_test_spawn(struct dgraft_test *test, void (*task)(void *argument), void *argument);

/* Lets `ms` milliseconds pass, and at least one. Returns false if the task should end, because the cluster settles or
 * closes. From then on a sleep takes a minute at most. */
bool dgraft_test_sleep(struct dgraft_test *test, unsigned ms);

/* Returns the time of day since 1970; a test begins on 1 January 2020. A member's callbacks read that member's
 * clock. */
uint64_t dgraft_test_now_ns(struct dgraft_test *test);

/* Returns a number from 0 to below - 1, which follows from the seed. */
unsigned dgraft_test_random(struct dgraft_test *test, unsigned below);

/* Returns the option `context`. */
void *dgraft_test_context(struct dgraft_test *test);

enum dgraft_test_stop {
    DGRAFT_TEST_CLOSE = 0,    /* dgraft_replica_close */
    DGRAFT_TEST_KILL = 1,     /* the process ends at once */
    DGRAFT_TEST_POWER_OFF = 2 /* and its disk loses or tears what was not synced */
};

/* Stops a member, if it runs. Calls that wait on it end as UNKNOWN or NOT_DONE. Unless it is closed, no callback
 * follows, except that `save` still gets a view from `freeze`, to free it. So a pending `done` never comes: let its
 * argument belong to the state. */
void dgraft_test_stop(struct dgraft_test *test, unsigned id, enum dgraft_test_stop how);

/* Starts a member, unless it runs. If that fails, dgraft_test_settle says why, unless the member was removed. */
void dgraft_test_start(struct dgraft_test *test, unsigned id);

/* Suspends a member for so long, as SIGSTOP would, and returns at once. Tasks go on. */
void dgraft_test_pause(struct dgraft_test *test, unsigned id, unsigned ms);

#define DGRAFT_TEST_NO_ANSWERS 1u

/* Cuts the members in `side`, a set of 1u << id, off from the others. It replaces the last partition, so 0 heals.
 * Callers still reach all members. With DGRAFT_TEST_NO_ANSWERS in the set, the answers to callers are lost: a command
 * is then applied and ends as UNKNOWN, if its caller has had a command done before, and knows the leader. */
void dgraft_test_partition(struct dgraft_test *test, unsigned side);

/* Draws faults for `ms` milliseconds: stops of all kinds, power failures of all members, partitions, pauses, wrong
 * clocks, and datagrams that are lost, late or doubled. Then it ends all faults, also those that you have caused. It
 * returns early if something has gone wrong.
 *
 * Calls end as UNKNOWN only if a fault outlasts them. So answers are also lost, or requests held up, for longer than
 * each caller's timeout and the default timeout of a member's calls, if these fit into `ms`. That may take 3 s more.
 * Shake for at least six times the longest of these timeouts, and at least a hundred election timeouts. */
void dgraft_test_shake(struct dgraft_test *test, unsigned ms);

#ifdef __cplusplus
}
#endif

#endif

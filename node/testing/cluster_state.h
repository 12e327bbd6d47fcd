/* The parts of dgraft/test_cluster.h, from the bottom up:
 *
 *   cluster_report.c   findings, the trace, misuse and the watchdog
 *   cluster_events.c   tasks, and the loop that lets virtual time pass
 *   cluster_caller.c   what a caller runs on
 *   cluster_system.c   what a member runs on
 *   cluster_members.c  starts and stops members, and finds the leader
 *   cluster_faults.c   the network, and the faults that a seed draws
 *   cluster.c          opens, settles and closes
 *
 * One thread runs at a time. The thread that has opened the cluster runs the events whenever it waits: the arrival of a
 * datagram, a member's turn, or a task up to its next wait. Tasks are threads because the library has thread-local
 * variables. Every wait lets some time pass, so a loop that waits meets the time limit, and any other the watchdog. */
#ifndef CLUSTER_STATE_H
#define CLUSTER_STATE_H

#include "node/client/host/client_host.h"
#include "node/replica/base/replica_state.h"
#include "node/testing/sim/sim_disk.h"
#include "node/testing/sim/sim_queue.h"
#include "node/testing/sim/sim_sockets.h"
#include "node/testing/sim/sim_task.h"
#include "wire/posix/min_max.h"

#include <dgraft/test_cluster.h>

#define TEST_NEVER        UINT64_MAX
#define TEST_BEGIN_NS     NS_PER_S                /* a clock is never 0 */
#define TEST_EPOCH_NS     (1577836800 * NS_PER_S) /* 1 January 2020 */
#define TEST_CALLERS_HOST (DGRAFT_TEST_MEMBERS_MAX + 1)
#define TEST_INBOX_MAX    1024u

struct test_task {
    struct sim_task thread;
    struct dgraft_test *test;
    struct test_task *next;
    const void *owner; /* the member or caller whose thread it is; NULL: the user's */
    void (*run)(void *argument);
    void *argument;
    bool in_callback; /* or in the loop of events; then it cannot wait */
    const void *awaits;
    dgraft_time_ns until_ns;
};

/* A thread that the library has asked for. */
struct test_thread {
    void *(*run)(void *argument);
    void *argument;
};

struct test_member {
    struct dgraft_test *test;
    unsigned id;
    unsigned ports;
    struct node_system system;
    struct sim_disk *disk;
    struct dgraft_fs_ops disk_ops;
    struct test_thread saver;
    int64_t clock_error_ns;

    struct dgraft_replica_options options;
    struct dgraft_replica *replica; /* of the latest start; the earlier ones follow by `next_closed` */
    bool has_state;
    bool is_changing; /* a thread is starting or stopping it */

    struct dgraft_driver *driver; /* NULL: it takes no turns */
    atomic_bool *turn_wanted;
    dgraft_time_ns turn_ns; /* when each of these is due */
    dgraft_time_ns write_ns;
    dgraft_time_ns file_work_ns;
    dgraft_time_ns check_ns;
    dgraft_time_ns paused_until_ns;
};

struct test_caller {
    struct dgraft_test *test;
    struct test_caller *next;
    struct client_host host;
    struct dgraft_caller *handle; /* NULL: closed */
    struct test_thread thread;
    unsigned number; /* follows the colon in the names of its sockets */
    unsigned sockets;
    unsigned timeout_ms;
    unsigned news; /* datagrams and interruptions that have not ended a wait yet */
};

struct test_watchdog {
    bool runs;
    pthread_t thread;
    sem_t ended;
};

struct dgraft_test {
    struct dgraft_test_options options; /* with the defaults filled in */
    char member_list[DGRAFT_TEST_MEMBERS_MAX * sizeof ",1=10.0.0.1:7000"];
    struct test_member members[DGRAFT_TEST_MEMBERS_MAX + 1]; /* by id */
    struct test_caller *callers;                             /* the newest first */
    unsigned last_called;                                    /* the member that got the latest call; 0: none */
    dgraft_node_set removed;                                 /* from the cluster, as of this committed entry */
    dgraft_index commit;

    struct sim_random random; /* for the library, and for delays */
    struct sim_random fault_random;
    struct sim_random user_random;

    struct dgraft_memory_hub *hub;
    struct sim_network network;
    struct sim_queue packets;
    uint64_t fault_counts[SIM_FAULT_TOTAL];
    dgraft_time_ns requests_held_until_ns; /* what callers send now arrives after this time; 0: as usual */
    bool has_lost_answers;                 /* in the last fault that outlasted calls */
    uint64_t hash;

    struct test_task opener; /* the first in the list of tasks */
    unsigned task_count;
    unsigned forks;
    bool tasks_should_end;
    dgraft_time_ns now_ns;
    dgraft_time_ns longest_sleep_ns; /* of the opener, or shake */

    struct test_watchdog watchdog;
    bool traces;
    dgraft_term traced_term;
    char finding[2 * DGRAFT_WHY_BYTES]; /* the first one; empty: none */
    bool is_reported;
};

static inline dgraft_time_ns test_member_wall_ns(const struct test_member *member)
{
    return TEST_EPOCH_NS + member->test->now_ns + (uint64_t)member->clock_error_ns;
}

/* Returns whether a member's handle takes calls. */
static inline bool test_member_is_open(const struct test_member *member)
{
    return member->replica != NULL && !atomic_load(&member->replica->closing);
}

/* cluster_report.c */

#define TEST_PRINTS __attribute__((format(printf, 2, 3)))
TEST_PRINTS void dgraft_testing_trace(const struct dgraft_test *test, const char *format, ...);
TEST_PRINTS void dgraft_testing_note_finding(struct dgraft_test *test, const char *format, ...);
TEST_PRINTS _Noreturn void dgraft_testing_abort(const struct dgraft_test *test, const char *format, ...);

/* Returns what was allocated, or aborts if that is NULL. */
void *dgraft_testing_need(const struct dgraft_test *test, void *allocated);

/* Makes a copy of a member's options trace the failures of `freeze`, `save` and `digest`. These are no findings,
 * because a test may cause them on purpose. */
void dgraft_testing_trace_failures(struct dgraft_replica_options *options);

/* Notes who was removed, and a difference that the member knows of. A restart or a snapshot makes it forget that. */
void dgraft_testing_check_member(struct test_member *member);
void dgraft_testing_check_members(struct dgraft_test *test);

/* Aborts because something has taken too long. A member that is not healthy may be the cause, and is named. */
_Noreturn void dgraft_testing_give_up(struct dgraft_test *test, const char *why);

void dgraft_testing_start_watchdog(struct dgraft_test *test);
void dgraft_testing_stop_watchdog(struct dgraft_test *test);
void dgraft_testing_feed_watchdog(void);

/* cluster_events.c */

/* Both return this thread's task, and abort if it has none. The second also aborts in a callback. */
struct test_task *dgraft_testing_own_task(struct dgraft_test *test);
struct test_task *dgraft_testing_enter(struct dgraft_test *test, const char *function);

/* Both run a task until it waits or ends. A task that ends is freed, and wakes those that await its owner. */
void dgraft_testing_start_task(struct dgraft_test *test, const void *owner, void (*run)(void *), void *argument);
void dgraft_testing_resume(struct test_task *task);

/* Returns one of an owner's tasks, or NULL. */
struct test_task *dgraft_testing_find_task(struct dgraft_test *test, const void *owner);

/* Waits until that time, or until `what` is woken. A member is woken after each turn and each datagram, and a caller
 * after each datagram. */
void dgraft_testing_await(struct dgraft_test *test, const void *what, dgraft_time_ns until_ns);
void dgraft_testing_wake(struct dgraft_test *test, const void *what);

static inline void test_pass_ms(struct dgraft_test *test, uint64_t ms)
{
    dgraft_testing_await(test, NULL, test->now_ns + ms * NS_PER_MS);
}

/* Lets a millisecond pass, except in a callback. */
void dgraft_testing_note_refusal(struct dgraft_test *test);

/* cluster_system.c: gives a member its disk and its system. */
void dgraft_testing_prepare_member(struct dgraft_test *test, unsigned id);

/* cluster_members.c */

/* As dgraft_test_leader, but without waiting. */
unsigned dgraft_testing_find_leader(struct dgraft_test *test);

/* Returns a time that suits the default election timeout, or more if the members have a longer one. */
unsigned dgraft_testing_stretch_ms(const struct dgraft_test *test, unsigned ms);

/* Returns how long the members may take to elect a leader, or to catch up. */
unsigned dgraft_testing_max_wait_ms(const struct dgraft_test *test);

/* cluster_faults.c */

void dgraft_testing_open_network(struct dgraft_test *test);
void dgraft_testing_close_network(struct dgraft_test *test);
void dgraft_testing_end_faults(struct dgraft_test *test);

#endif

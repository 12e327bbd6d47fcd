/* Opens, settles and closes a test cluster (cluster_state.h). */
#include "cluster_state.h"
#include "wire/posix/fork_count.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TASKS_MAX_WAIT_NS (600 * NS_PER_S)
#define CLOSE_MAX_WAIT_NS (90 * NS_PER_S)

static void enter_as_opener(struct dgraft_test *test, const char *function)
{
    if (dgraft_testing_enter(test, function) != &test->opener) {
        dgraft_testing_abort(
            test, "a task has called %s, which would wait for it: call that where you opened the cluster", function);
    }
}

/* Returns whether the user's tasks have ended in time. */
static bool await_tasks(struct dgraft_test *test, dgraft_time_ns max_wait_ns)
{
    const dgraft_time_ns until_ns = test->now_ns + max_wait_ns;
    test->tasks_should_end = true;
    dgraft_testing_wake(test, &test->tasks_should_end);
    while (dgraft_testing_find_task(test, NULL) != NULL && test->now_ns < until_ns) {
        test_pass_ms(test, 10);
    }
    test->tasks_should_end = false;
    return dgraft_testing_find_task(test, NULL) == NULL;
}

static void end_tasks(struct dgraft_test *test)
{
    if (!await_tasks(test, TASKS_MAX_WAIT_NS)) {
        dgraft_testing_give_up(test,
                               "a task has not ended within ten minutes: it waits for something that never happens, "
                               "or goes on after dgraft_test_sleep has returned false");
    }
}

static const char *report_finding(struct dgraft_test *test)
{
    test->is_reported = test->finding[0] != '\0';
    return test->is_reported ? test->finding : NULL;
}

/* Opening. */

static unsigned or_default(unsigned given, uint64_t otherwise)
{
    return given != 0 ? given : (unsigned)otherwise;
}

static void prepare_cluster(struct dgraft_test *test, const struct dgraft_test_options *options)
{
    test->random.state = options->seed;
    test->fault_random = sim_random_fork(&test->random);
    test->user_random = sim_random_fork(&test->random);

    test->options = *options;
    test->options.members = or_default(options->members, 3);
    test->options.save_every = or_default(options->save_every, sim_random_between(&test->random, 4, 40));
    test->options.clock_error_ms = or_default(options->clock_error_ms, 250);
    test->options.time_limit_s = or_default(options->time_limit_s, 3600);
    test->options.watchdog_ms = or_default(options->watchdog_ms, 10000);
    test->traces = getenv("DGRAFT_TEST_TRACE") != NULL;

    (void)dgraft_fork_count_start();
    test->forks = dgraft_fork_count();
    test->now_ns = TEST_BEGIN_NS;
    test->opener = (struct test_task){.test = test, .thread.thread = pthread_self()};
    dgraft_testing_open_network(test);
    dgraft_testing_start_watchdog(test);

    for (unsigned id = 1; id <= test->options.members; id++) {
        const size_t length = strlen(test->member_list);
        (void)snprintf(test->member_list + length, sizeof test->member_list - length, "%s%u=" SIM_SUBNET "%u:%u",
                       id > 1 ? "," : "", id, id, SIM_MEMBER_PORT);
        dgraft_testing_prepare_member(test, id);
    }
}

static void start_member(void *context)
{
    const struct test_member *member = context;
    dgraft_test_start(member->test, member->id);
}

/* Returns 0 if something has gone wrong. */
static unsigned require_leader(struct dgraft_test *test)
{
    const unsigned leader = test->finding[0] == '\0' ? dgraft_test_leader(test) : 0;
    if (leader == 0) {
        dgraft_testing_note_finding(test, "the members elect no leader: set `log` to see why");
    }
    return leader;
}

struct dgraft_test *dgraft_test_open(const struct dgraft_test_options *options, char *why, size_t why_bytes)
{
    if (why == NULL) {
        why_bytes = 0;
    }
    if (options == NULL || options->start == NULL || options->members > DGRAFT_TEST_MEMBERS_MAX) {
        (void)snprintf(why, why_bytes, "seed %" PRIu64 ": the options need `start`, and at most %u `members`",
                       options != NULL ? options->seed : 0, DGRAFT_TEST_MEMBERS_MAX);
        return NULL;
    }
    struct dgraft_test *test = calloc(1, sizeof *test);
    if (test == NULL) {
        (void)snprintf(why, why_bytes, "out of memory");
        return NULL;
    }

    /* A first start waits for the other members. */
    prepare_cluster(test, options);
    for (unsigned id = 1; id <= test->options.members; id++) {
        dgraft_test_spawn(test, start_member, &test->members[id]);
    }
    end_tasks(test);
    if (require_leader(test) != 0) {
        return test;
    }

    if (why_bytes > 0) {
        (void)snprintf(why, why_bytes, "%s", report_finding(test));
    }
    (void)dgraft_test_close(test);
    return NULL;
}

/* Settling. */

static void await_catching_up(struct dgraft_test *test, unsigned leader)
{
    struct dgraft_replica_status status;
    dgraft_replica_describe(test->members[leader].replica, &status);

    for (unsigned i = 0; i < status.members && status.member[i].id <= test->options.members; i++) {
        const struct test_member *member = &test->members[status.member[i].id];
        dgraft_test_start(test, member->id); /* it may just have been added again */

        struct dgraft_replica_result result;
        if (dgraft_replica_read(member->replica, NULL, NULL, &result, dgraft_testing_max_wait_ms(test)) !=
            DGRAFT_REPLICA_DONE) {
            dgraft_testing_note_finding(test, "member %u does not catch up: %s", member->id, result.why);
        }
    }
}

const char *dgraft_test_settle(struct dgraft_test *test)
{
    enter_as_opener(test, __func__);
    dgraft_testing_end_faults(test);
    end_tasks(test);
    dgraft_testing_end_faults(test); /* those that tasks have caused meanwhile */

    const unsigned leader = require_leader(test);
    if (leader != 0) {
        await_catching_up(test, leader);
        test_pass_ms(test,
                     dgraft_testing_max_wait_ms(test) / 15); /* members compare their states about once a second */
    }
    dgraft_testing_check_members(test);
    return report_finding(test);
}

/* Closing. */

static void stop_everything(struct dgraft_test *test)
{
    for (const struct test_caller *caller = test->callers; caller != NULL; caller = caller->next) {
        dgraft_caller_stop(caller->handle);
    }
    for (unsigned id = 1; id <= test->options.members; id++) {
        dgraft_test_stop(test, id, DGRAFT_TEST_KILL);
    }
}

static void free_cluster(struct dgraft_test *test)
{
    while (test->callers != NULL) {
        struct test_caller *caller = test->callers;
        dgraft_caller_close(caller->handle);
        test->callers = caller->next;
        free(caller);
    }

    for (unsigned id = 1; id <= test->options.members; id++) {
        struct test_member *member = &test->members[id];
        while (member->replica != NULL) {
            struct dgraft_replica *replica = member->replica;
            member->replica = replica->next_closed;
            dgraft_abandon_replica(replica);
        }
        dgraft_sim_disk_close(member->disk);
    }

    dgraft_testing_close_network(test);
    dgraft_testing_stop_watchdog(test);
    free(test);
}

uint64_t dgraft_test_close(struct dgraft_test *test)
{
    if (test == NULL) {
        return 0;
    }
    enter_as_opener(test, __func__);

    /* One task may need the cluster to finish its step, and another may wait until its call is ended. */
    if (dgraft_testing_find_task(test, NULL) != NULL) {
        dgraft_testing_end_faults(test);
    }
    if (!await_tasks(test, CLOSE_MAX_WAIT_NS)) {
        stop_everything(test);
        end_tasks(test);
    }

    /* The last `done` of a caller may still use any handle. */
    stop_everything(test);
    while (test->task_count > 0) {
        test_pass_ms(test, 1);
    }

    if (test->finding[0] != '\0' && !test->is_reported) {
        (void)fprintf(stderr, "dgraft test: %s\n", test->finding);
    }
    const uint64_t hash = test->hash;
    free_cluster(test);
    return hash;
}

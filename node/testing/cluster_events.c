/* Runs the tasks, the members' turns and the datagrams of a test cluster in the order of virtual time
 * (cluster_state.h). */
#include "cluster_state.h"
#include "wire/posix/fork_count.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define LEAST_WAIT_NS     (10 * NS_PER_US)
#define CHECK_EVERY_NS    (50 * NS_PER_MS)
#define LAST_SLEEP_NS     (60 * NS_PER_S) /* of a task that should end */
#define EXTRA_TIME_MAX_NS (86400 * NS_PER_S)

static _Thread_local struct test_task *spawned; /* this thread's task, unless it has opened the cluster */

/* Tasks. */

struct test_task *dgraft_testing_own_task(struct dgraft_test *test)
{
    if (test == NULL) {
        (void)fputs("dgraft test: the cluster is NULL: if dgraft_test_open has failed, its `why` has the cause\n",
                    stderr);
        abort();
    }
    if (test->forks != dgraft_fork_count()) {
        dgraft_testing_abort(test, "this process was forked after the cluster was opened: open it after the fork");
    }

    if (spawned != NULL && spawned->test == test) {
        return spawned;
    }
    if (!pthread_equal(pthread_self(), test->opener.thread.thread)) {
        dgraft_testing_abort(test, "a thread of your own uses the cluster: start it with dgraft_test_spawn");
    }
    return &test->opener;
}

static bool runs_callback(const struct test_task *task)
{
    return task->in_callback || task->owner != NULL || dgraft_replica_entered_any();
}

struct test_task *dgraft_testing_enter(struct dgraft_test *test, const char *function)
{
    struct test_task *task = dgraft_testing_own_task(test);
    if (runs_callback(task)) {
        dgraft_testing_abort(test, "a callback has called %s: leave that to a task", function);
    }
    return task;
}

static void run_task(void *task)
{
    spawned = task;
    spawned->run(spawned->argument);
}

static void free_if_ended(struct test_task *task)
{
    struct dgraft_test *test = task->test;
    if (task->thread.is_under_way) {
        return;
    }

    struct test_task **link = &test->opener.next;
    while (*link != task) {
        link = &(*link)->next;
    }
    *link = task->next;
    test->task_count--;

    if (task->owner != NULL) {
        dgraft_testing_wake(test, task->owner);
    }
    free(task);
}

void dgraft_testing_start_task(struct dgraft_test *test, const void *owner, void (*run)(void *), void *argument)
{
    if (test->task_count++ == DGRAFT_TEST_TASKS_MAX) {
        dgraft_testing_abort(test, "there are more than %u tasks: use asynchronous calls", DGRAFT_TEST_TASKS_MAX);
    }

    struct test_task *task = dgraft_testing_need(test, malloc(sizeof *task));
    *task =
        (struct test_task){.test = test, .next = test->opener.next, .owner = owner, .run = run, .argument = argument};
    test->opener.next = task;
    dgraft_sim_task_start(&task->thread, run_task, task);
    free_if_ended(task);
}

void dgraft_testing_resume(struct test_task *task)
{
    dgraft_sim_task_resume(&task->thread);
    free_if_ended(task);
}

struct test_task *dgraft_testing_find_task(struct dgraft_test *test, const void *owner)
{
    struct test_task *task = test->opener.next;
    while (task != NULL && task->owner != owner) {
        task = task->next;
    }
    return task;
}

static dgraft_time_ns draw_time(struct dgraft_test *test, uint64_t least_us, uint64_t most_us)
{
    return test->now_ns + sim_random_between(&test->random, least_us * NS_PER_US, most_us * NS_PER_US);
}

/* The delay lets the seed choose the order of the tasks. */
void dgraft_testing_wake(struct dgraft_test *test, const void *what)
{
    for (struct test_task *task = &test->opener; task != NULL; task = task->next) {
        if (task->awaits == what) {
            task->awaits = NULL;
            task->until_ns = dgraft_min(task->until_ns, draw_time(test, 10, 200));
        }
    }
}

/* Events. */

/* Returns when the member has something to do. */
static dgraft_time_ns plan_member(struct test_member *member)
{
    if (member->driver == NULL) {
        return TEST_NEVER;
    }

    if (atomic_load(member->turn_wanted)) {
        atomic_store(member->turn_wanted, false);
        member->turn_ns = dgraft_min(member->turn_ns, draw_time(member->test, 100, 1000));
        if (test_member_is_open(member) && atomic_load(&member->replica->calls) > 0) {
            member->test->last_called = member->id;
        }
    }
    const dgraft_time_ns due_ns = dgraft_min(member->turn_ns, dgraft_min(member->write_ns, member->file_work_ns));
    return dgraft_max(due_ns, member->paused_until_ns);
}

/* Does what the threads of a node would do now. */
static void run_member(struct test_member *member)
{
    struct dgraft_test *test = member->test;
    struct dgraft_driver *driver = member->driver;
    if (member->write_ns <= test->now_ns) {
        member->write_ns = TEST_NEVER;
        dgraft_driver_perform(driver);
        dgraft_driver_spare(driver);
        (void)dgraft_driver_fill(driver);
    }
    if (member->file_work_ns <= test->now_ns) {
        member->file_work_ns = TEST_NEVER;
        (void)dgraft_driver_file_work(driver);
    }
    dgraft_driver_turn(driver, test->now_ns, test_member_wall_ns(member));

    member->turn_ns = dgraft_max(dgraft_driver_wake_at(driver), test->now_ns + NS_PER_MS / 4);
    if (member->write_ns == TEST_NEVER && dgraft_driver_write_ready(driver)) {
        member->write_ns = draw_time(test, 1000, 6000);
    }
    if (member->file_work_ns == TEST_NEVER && dgraft_driver_file_work_ready(driver)) {
        member->file_work_ns = draw_time(test, 1000, 6000);
    }

    if (member->check_ns <= test->now_ns) {
        member->check_ns = test->now_ns + CHECK_EVERY_NS;
        dgraft_testing_check_member(member);
    }
    dgraft_testing_wake(test, member);
}

static void wake_caller(struct dgraft_test *test, const struct dgraft_address *name)
{
    const unsigned long number = strtoul((const char *)name->bytes + strlen(SIM_SUBNET "N:"), NULL, 10);
    for (struct test_caller *caller = test->callers; caller != NULL; caller = caller->next) {
        if (caller->number == number) {
            caller->news++;
            dgraft_testing_wake(test, caller);
            return;
        }
    }
}

static void deliver_packet(struct dgraft_test *test, struct sim_packet *packet)
{
    struct sim_envelope envelope;
    memcpy(&envelope, packet->bytes, sizeof envelope);
    const uint8_t *bytes = packet->bytes + sizeof envelope;
    const size_t size = packet->size - sizeof envelope;
    test->hash = XXH3_64bits_withSeed(bytes, size, test->hash + test->now_ns);

    if (packet->to == TEST_CALLERS_HOST) {
        envelope.from = dgraft_sim_member_ipv4(packet->from);
        wake_caller(test, &envelope.to);
    } else if (packet->to <= DGRAFT_TEST_MEMBERS_MAX) {
        test->members[packet->to].turn_ns = test->now_ns;
        dgraft_testing_wake(test, &test->members[packet->to]);
    }
    dgraft_memory_hub_inject(test->hub, &envelope.from, &envelope.to, bytes, size);
    free(packet);
}

static void advance_clock(struct dgraft_test *test, dgraft_time_ns to_ns)
{
    const dgraft_time_ns extra_ns = dgraft_min(test->longest_sleep_ns, EXTRA_TIME_MAX_NS);
    if (to_ns > TEST_BEGIN_NS + test->options.time_limit_s * NS_PER_S + extra_ns) {
        dgraft_testing_give_up(
            test, "the test has passed its time limit: a loop probably waits for something that never happens. "
                  "If the test is meant to take so long, raise `time_limit_s`");
    }
    test->now_ns = dgraft_max(test->now_ns, to_ns);
    dgraft_testing_feed_watchdog();
}

/* Runs the next event. Returns false if that is the end of the opener's wait. */
static bool run_event(struct dgraft_test *test)
{
    struct test_task *task = &test->opener;
    for (struct test_task *other = task->next; other != NULL; other = other->next) {
        if (other->until_ns <= task->until_ns) {
            task = other;
        }
    }

    dgraft_time_ns at_ns = task->until_ns;
    struct test_member *member = NULL;
    for (unsigned id = 1; id <= test->options.members; id++) {
        const dgraft_time_ns due_ns = plan_member(&test->members[id]);
        if (due_ns < at_ns) {
            member = &test->members[id];
            at_ns = due_ns;
        }
    }

    struct sim_planned arrival;
    if (test->packets.count > 0 && test->packets.items[0].at_ns < at_ns &&
        dgraft_sim_queue_pop(&test->packets, &arrival)) {
        advance_clock(test, arrival.at_ns);
        deliver_packet(test, arrival.data);
        return true;
    }

    advance_clock(test, at_ns);
    if (member != NULL) {
        run_member(member);
    } else if (task != &test->opener) {
        dgraft_testing_resume(task);
    } else {
        return false;
    }
    return true;
}

void dgraft_testing_await(struct dgraft_test *test, const void *what, dgraft_time_ns until_ns)
{
    struct test_task *task = dgraft_testing_own_task(test);
    if (task->in_callback || dgraft_replica_entered_any()) {
        dgraft_testing_abort(test, "a callback has made a call that waits: use an asynchronous call");
    }

    task->awaits = what;
    task->until_ns = dgraft_max(until_ns, test->now_ns + LEAST_WAIT_NS);
    if (task == &test->opener) {
        task->in_callback = true;
        while (run_event(test)) {
        }
        task->in_callback = false;
    } else {
        dgraft_sim_task_yield(&task->thread);
    }
    task->awaits = NULL;
}

void dgraft_testing_note_refusal(struct dgraft_test *test)
{
    if (!runs_callback(dgraft_testing_own_task(test))) {
        test_pass_ms(test, 1);
    }
}

/* What the user's code has in place of threads, sleep, the clock and rand. */

void dgraft_test_spawn(struct dgraft_test *test, void (*task)(void *argument), void *argument)
{
    (void)dgraft_testing_enter(test, __func__);
    if (task == NULL) {
        dgraft_testing_abort(test, "dgraft_test_spawn needs a function");
    }
    dgraft_testing_start_task(test, NULL, task, argument);
}

bool dgraft_test_sleep(struct dgraft_test *test, unsigned ms)
{
    if (dgraft_testing_enter(test, __func__) == &test->opener) {
        test->longest_sleep_ns = dgraft_max(test->longest_sleep_ns, ms * NS_PER_MS);
    }

    dgraft_time_ns until_ns = test->now_ns + dgraft_max(ms, 1) * NS_PER_MS;
    while (test->now_ns < until_ns) {
        if (test->tasks_should_end) {
            until_ns = dgraft_min(until_ns, test->now_ns + LAST_SLEEP_NS);
        }
        dgraft_testing_await(test, &test->tasks_should_end, until_ns);
    }
    return !test->tasks_should_end;
}

uint64_t dgraft_test_now_ns(struct dgraft_test *test)
{
    (void)dgraft_testing_own_task(test);
    const struct dgraft_replica *running = dgraft_replica_running();
    const struct node_system *system = running != NULL ? dgraft_replica_simulation(running) : NULL;
    return system != NULL ? system->wall_ns(system->context) : TEST_EPOCH_NS + test->now_ns;
}

unsigned dgraft_test_random(struct dgraft_test *test, unsigned below)
{
    (void)dgraft_testing_own_task(test);
    return (unsigned)sim_random_below(&test->user_random, below);
}

void *dgraft_test_context(struct dgraft_test *test)
{
    return dgraft_testing_own_task(test)->test->options.context;
}

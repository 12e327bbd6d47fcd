/* The promises of dgraft/test_cluster.h, with scripted faults, and its answers to misuse. */
#include <criterion/criterion.h>
#include <dgraft/test_cluster.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define MS UINT64_C(1000000)

static struct dgraft_test *test;
static struct dgraft_replica_result result;
static unsigned callbacks, loads, views, counted;
static bool load_fails;
static void (*in_apply)(void *unused);
static char padding[3 << 20];

static size_t apply(void *state, const void *command, size_t size, void *bytes)
{
    (void)command, (void)size, (void)bytes;
    callbacks++;
    counted = ++*(unsigned *)state;
    if (in_apply != NULL) {
        in_apply(NULL);
    }
    return 0;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, state, sizeof(unsigned));
    if (views > 0) {
        dgraft_replica_write(writer, padding, sizeof padding);
        views--;
    }
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    (void)size;
    loads++;
    memcpy(state, bytes, sizeof(unsigned));
    return !load_fails;
}

static const char *accept_any(void *state, const void *command, size_t size, unsigned version)
{
    (void)state, (void)command, (void)size, (void)version;
    return NULL;
}

static void count_line(void *state, const char *line)
{
    (void)state, (void)line;
    callbacks++;
}

static void count_done(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *ended)
{
    (void)argument, (void)end, (void)ended;
    callbacks++;
}

static struct dgraft_replica_options program = {
    .apply = apply, .save = save, .load = load, .accept = accept_any, .log = count_line};
static const struct dgraft_replica_call async = {.done = count_done};

static void start(struct dgraft_test *cluster, unsigned id, struct dgraft_replica_options *options)
{
    (void)id;
    *options = *(struct dgraft_replica_options *)dgraft_test_context(cluster);
    options->state = options->state != NULL ? options->state : calloc(1, sizeof(unsigned));
}

static struct dgraft_test_options settings = {
    .seed = 77, .save_every = 100000, .start = start, .free_state = free, .context = &program, .watchdog_ms = 120000};

/* Returns the leader. */
static unsigned open_cluster(unsigned members)
{
    settings.members = members;
    test = dgraft_test_open(&settings, NULL, 0);
    return dgraft_test_leader(test);
}

static void settle_and_close(void)
{
    const char *wrong = dgraft_test_settle(test);
    cr_assert_null(wrong, "%s", wrong);
    dgraft_test_close(test);
}

static enum dgraft_replica_end submit_at(unsigned id)
{
    return dgraft_replica_submit(dgraft_test_replica(test, id), "", 0, &result, 0);
}

static void submit_until_done(void *unused)
{
    (void)unused;
    while (submit_at(1) != DGRAFT_REPLICA_DONE) {
    }
}

static void miss_a_save(void)
{
    const unsigned leader = open_cluster(3);
    dgraft_test_stop(test, leader % 3 + 1, DGRAFT_TEST_CLOSE);
    cr_assert_eq(submit_at(leader), DGRAFT_REPLICA_DONE);
    cr_assert_eq(dgraft_replica_save(dgraft_test_replica(test, leader), NULL, 0), DGRAFT_REPLICA_DONE);
}

Test(cluster_rules, one_missed_command_forces_a_snapshot)
{
    miss_a_save();
    settle_and_close();
    cr_assert_eq(loads, 1);
}

Test(cluster_rules, settling_reports_a_member_that_cannot_load)
{
    miss_a_save();
    load_fails = true;
    cr_assert_not_null(strstr(dgraft_test_settle(test), "does not catch up"));
    dgraft_test_close(test);
}

Test(cluster_rules, no_callback_follows_a_kill)
{
    open_cluster(1);
    for (unsigned ms = 0; ms < 30; ms++) {
        cr_assert_eq(submit_at(1), DGRAFT_REPLICA_DONE);
        struct dgraft_replica *replica = dgraft_test_replica(test, 1);
        cr_assert_eq(dgraft_replica_submit_async(replica, "", 0, &async), DGRAFT_REPLICA_STARTED);
        dgraft_test_sleep(test, ms / 4);

        callbacks = 0;
        dgraft_test_stop(test, 1, ms % 2 == 0 ? DGRAFT_TEST_KILL : DGRAFT_TEST_POWER_OFF);
        dgraft_test_sleep(test, 20000);
        cr_assert_eq(callbacks, 0);
        dgraft_test_start(test, 1);
        cr_assert_eq(dgraft_replica_submit_async(replica, "", 0, &async), DGRAFT_REPLICA_CLOSED);
    }
    settle_and_close();
}

static void *freeze(void *state)
{
    views++;
    return state;
}

Test(cluster_rules, each_large_view_is_saved_whenever_its_member_stops)
{
    program.freeze = freeze;
    open_cluster(1);
    for (unsigned round = 0; round < 6; round++) {
        cr_assert_eq(submit_at(1), DGRAFT_REPLICA_DONE);
        dgraft_replica_save(dgraft_test_replica(test, 1), NULL, 10 + 100 * round);
        dgraft_test_stop(test, 1, (enum dgraft_test_stop)(round % 3));
        cr_assert_eq(views, 0);
        dgraft_test_start(test, 1);
    }
    cr_assert_gt(loads, 0);
    settle_and_close();
}

Test(cluster_rules, refused_calls_let_time_pass)
{
    open_cluster(1);
    struct dgraft_caller *caller = dgraft_test_caller(test, 0);
    dgraft_caller_stop(caller);
    dgraft_replica_close(dgraft_test_replica(test, 1));

    const uint64_t before_ns = dgraft_test_now_ns(test);
    cr_assert_eq(submit_at(1), DGRAFT_REPLICA_NOT_DONE);
    cr_assert_eq(dgraft_caller_submit(caller, "", 0, NULL), DGRAFT_REPLICA_NOT_DONE);
    cr_assert_eq(dgraft_caller_call_async(caller, DGRAFT_CALLER_SUBMIT, "", 0, &async), DGRAFT_REPLICA_CLOSED);
    cr_assert_eq(dgraft_test_now_ns(test) - before_ns, 3 * MS);

    dgraft_caller_close(caller);
    dgraft_test_spawn(test, submit_until_done, NULL);
    dgraft_test_close(test);
    cr_assert_eq(counted, 1);
}

Test(cluster_rules, a_call_waits_for_room_in_virtual_time)
{
    open_cluster(1);
    dgraft_test_pause(test, 1, 1000);
    while (dgraft_replica_submit_async(dgraft_test_replica(test, 1), "", 0, &async) == DGRAFT_REPLICA_STARTED) {
    }
    cr_assert_eq(submit_at(1), DGRAFT_REPLICA_DONE);
    cr_assert_eq(counted, DGRAFT_REPLICA_CALLS_MAX + 1);
    settle_and_close();
}

Test(cluster_rules, lost_answers_leave_an_applied_command_unknown)
{
    open_cluster(3);
    struct dgraft_caller *caller = dgraft_test_caller(test, 500);
    cr_assert_eq(dgraft_caller_submit(caller, "", 0, &result), DGRAFT_REPLICA_DONE);
    dgraft_test_partition(test, DGRAFT_TEST_NO_ANSWERS);
    cr_assert_eq(dgraft_caller_submit(caller, "", 0, &result), DGRAFT_REPLICA_UNKNOWN);
    cr_assert_eq(counted, 2);

    dgraft_test_partition(test, 0);
    cr_assert_eq(dgraft_caller_retry(caller, "", 0, &result), DGRAFT_REPLICA_DONE);
    settle_and_close();
    cr_assert_eq(counted, 2);
}

Test(cluster_rules, a_leader_needs_a_majority_of_the_present_voters)
{
    const unsigned first = open_cluster(3);
    dgraft_test_partition(test, 1u << first);
    const unsigned second = dgraft_test_leader(test);
    cr_assert(second != 0 && second != first);
    cr_assert_eq(dgraft_replica_remove_member(dgraft_test_replica(test, second), first, NULL, 0), DGRAFT_REPLICA_DONE);

    dgraft_test_pause(test, second, 100000);
    cr_assert_eq(dgraft_test_leader(test), 0);
    dgraft_test_shake(test, 20000);
    settle_and_close();
}

Test(cluster_rules, a_removed_member_is_started_only_when_it_was_added_again)
{
    for (settings.seed = 1; settings.seed <= 4; settings.seed++) {
        const unsigned leader = open_cluster(3);
        const unsigned other = leader % 3 + 1;
        struct dgraft_replica_status status;
        dgraft_replica_get_status(dgraft_test_replica(test, leader), &status);
        cr_assert_eq(dgraft_replica_remove_member(dgraft_test_replica(test, leader), other, NULL, 0),
                     DGRAFT_REPLICA_DONE);
        dgraft_test_stop(test, other, DGRAFT_TEST_CLOSE);
        dgraft_test_shake(test, 5000);
        cr_assert_eq(dgraft_replica_submit_async(dgraft_test_replica(test, other), "", 0, &async),
                     DGRAFT_REPLICA_CLOSED);

        dgraft_replica_add_member(dgraft_test_replica(test, dgraft_test_leader(test)), other,
                                  status.member[other - 1].address, NULL, 0);
        cr_assert_null(dgraft_test_settle(test));
        cr_assert_eq(submit_at(other), DGRAFT_REPLICA_DONE);
        dgraft_test_close(test);
    }
}

static void await_late_command(void *is_found)
{
    struct dgraft_caller *caller = dgraft_test_caller(test, 2000);
    while (dgraft_test_sleep(test, 100)) {
        if (dgraft_caller_submit(caller, "", 0, NULL) == DGRAFT_REPLICA_UNKNOWN &&
            submit_at(1) == DGRAFT_REPLICA_DONE) {
            const unsigned before = counted;
            dgraft_test_sleep(test, 2000);
            *(bool *)is_found |= counted > before;
        }
    }
}

Test(cluster_rules, a_shake_lets_a_command_arrive_after_its_call_has_ended)
{
    bool is_found = false;
    open_cluster(1);
    dgraft_test_spawn(test, await_late_command, &is_found);
    for (int i = 0; i < 10 && !is_found; i++) {
        dgraft_test_shake(test, 2000);
    }
    settle_and_close();
    cr_assert(is_found);
}

static void sleep_until_the_end(void *unused)
{
    (void)unused;
    cr_assert_not(dgraft_test_sleep(test, ~0u));
}

Test(cluster_rules, settling_ends_a_long_sleep)
{
    open_cluster(1);
    dgraft_test_spawn(test, sleep_until_the_end, NULL);
    settle_and_close();
}

Test(cluster_rules, metrics_work_and_a_backup_is_refused)
{
    const unsigned leader = open_cluster(1);
    struct dgraft_replica *replica = dgraft_test_replica(test, leader);
    cr_assert_gt(dgraft_replica_metrics(replica, padding, sizeof padding), 0);
    cr_assert_not_null(strstr(padding, "free_bytes{"));
    cr_assert_eq(dgraft_replica_backup(replica, "/nonexistent/backup", &result, 0), DGRAFT_REPLICA_NOT_DONE);
    cr_assert_not_null(strstr(result.why, "test cluster"));
    settle_and_close();
}

Test(cluster_rules, a_disk_takes_any_number_of_segments)
{
    program.save = NULL;
    program.load = NULL;
    open_cluster(1);
    for (unsigned i = 0; i < 1100; i++) {
        cr_assert_eq(dgraft_replica_submit(dgraft_test_replica(test, 1), padding, 40000, &result, 0),
                     DGRAFT_REPLICA_DONE, "%s", result.why);
    }
    dgraft_test_stop(test, 1, DGRAFT_TEST_POWER_OFF);
    counted = 0;
    settle_and_close();
    cr_assert_eq(counted, 1100);
}

Test(cluster_rules, a_program_with_its_own_loop_needs_none)
{
    program.own_loop = true;
    const unsigned leader = open_cluster(3);
    cr_assert_eq(dgraft_replica_descriptor(dgraft_test_replica(test, leader)), -1);
    dgraft_replica_dispatch(dgraft_test_replica(test, leader));
    cr_assert_eq(submit_at(leader % 3 + 1), DGRAFT_REPLICA_DONE);
    dgraft_test_shake(test, 5000);
    settle_and_close();
}

Test(cluster_rules, a_shared_state_is_refused)
{
    program.state = &counted;
    settings.free_state = NULL;
    cr_assert_null(dgraft_test_open(&settings, result.why, sizeof result.why));
    cr_assert_not_null(strstr(result.why, "share one state"));
}

static void use_much_stack(void *unused)
{
    volatile char bytes[768 * 1024];
    (void)unused;
    for (size_t i = sizeof bytes; i > 0; i -= 1024) {
        bytes[i - 1] = 1;
    }
    counted = (unsigned)bytes[1023];
}

Test(cluster_rules, a_task_has_more_stack_than_a_small_default)
{
    pthread_attr_t small;
    cr_assert(pthread_attr_init(&small) == 0 && pthread_attr_setstacksize(&small, (size_t)128 * 1024) == 0);
    cr_assert_eq(pthread_setattr_default_np(&small), 0);
    open_cluster(1);
    dgraft_test_spawn(test, use_much_stack, NULL);
    cr_assert_eq(counted, 1);
    settle_and_close();
}

static uint64_t digest(void *state, unsigned version)
{
    (void)version;
    return *(unsigned *)state;
}

static void change_state(void *state, void *unused)
{
    (void)unused;
    ++*(unsigned *)state;
}

Test(cluster_rules, a_difference_comes_with_advice_for_the_programmer)
{
    program.digest = digest;
    const unsigned leader = open_cluster(3);
    dgraft_replica_read(dgraft_test_replica(test, leader), change_state, NULL, NULL, 0);
    cr_assert_eq(submit_at(leader), DGRAFT_REPLICA_DONE);

    const char *wrong = dgraft_test_settle(test);
    cr_assert_not_null(wrong);
    cr_assert(strstr(wrong, "differs from that of") != NULL && strstr(wrong, "run dgraft_replica_check") != NULL &&
                  strstr(wrong, "`look`") != NULL && strstr(wrong, "docs/") == NULL,
              "%s", wrong);
    dgraft_test_close(test);
}

static bool postpones;

static void *fail_to_freeze(void *state)
{
    (void)state;
    if (postpones) {
        dgraft_replica_save_later(0);
    }
    return NULL;
}

static bool fail_to_save(void *state, struct dgraft_replica_writer *writer)
{
    (void)writer;
    return fail_to_freeze(state) != NULL;
}

static uint64_t fail_to_digest(void *state, unsigned version)
{
    (void)state, (void)version;
    return DGRAFT_REPLICA_NO_DIGEST;
}

/* Returns whether the trace of a save has these words. The cluster must settle in any case. */
static bool traces(const char *words)
{
    static char said[65536];
    const int file = memfd_create("trace", 0);
    const int original = dup(STDERR_FILENO);
    cr_assert(file >= 0 && original >= 0);
    setenv("DGRAFT_TEST_TRACE", "1", 1);
    dup2(file, STDERR_FILENO);

    const unsigned leader = open_cluster(3);
    submit_at(leader);
    dgraft_replica_save(dgraft_test_replica(test, leader), NULL, 1000);
    settle_and_close();

    dup2(original, STDERR_FILENO);
    const ssize_t size = pread(file, said, sizeof said - 1, 0);
    cr_assert_gt(size, 0);
    said[size] = '\0';
    close(file);
    close(original);
    return strstr(said, words) != NULL;
}

Test(cluster_rules, failed_callbacks_are_only_traced)
{
    program.save = fail_to_save;
    cr_assert(traces("`save` fails on member"));
    postpones = true;
    cr_assert_not(traces("fails"));
    program.freeze = freeze;
    cr_assert(traces("`save` fails on member"));

    program.freeze = fail_to_freeze;
    cr_assert_not(traces("fails"));
    postpones = false;
    cr_assert(traces("`freeze` fails on member"));
    program.digest = fail_to_digest;
    cr_assert(traces("`digest` fails on member"));
}

/* Misuse. */

static void sleep_for_ever(void *unused)
{
    (void)unused;
    for (;;) {
        dgraft_test_sleep(test, 1000);
    }
}

static void lock_twice(void *unused)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&lock);
    dgraft_test_spawn(test, lock_twice, unused);
}

static void settle(void *unused)
{
    (void)unused;
    dgraft_test_settle(test);
}

static void sleep_in_apply(void *unused)
{
    in_apply = sleep_for_ever;
    submit_until_done(unused);
}

static void stop_no_member(void *unused)
{
    (void)unused;
    dgraft_test_stop(test, 0, DGRAFT_TEST_KILL);
}

static void *submit_from_thread(void *unused)
{
    submit_until_done(unused);
    return NULL;
}

static void use_real_thread(void *unused)
{
    pthread_t thread;
    pthread_create(&thread, NULL, submit_from_thread, unused);
    pthread_join(thread, NULL);
}

static void expect_abort(void (*task)(void *unused), const char *words)
{
    int ends[2];
    cr_assert_eq(pipe(ends), 0);
    const pid_t child = fork();
    if (child == 0) {
        setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        dup2(ends[1], STDERR_FILENO);
        open_cluster(1);
        dgraft_test_spawn(test, task, NULL);
        settle(NULL);
        _exit(0);
    }

    int status;
    char said[1024] = "";
    close(ends[1]);
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_assert_gt(read(ends[0], said, sizeof said - 1), 0, "%s", words);
    close(ends[0]);
    cr_assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT, "%s", said);
    cr_assert(strstr(said, "seed 77") != NULL && strstr(said, words) != NULL, "%s", said);
}

Test(cluster_rules, misuse_aborts_with_the_seed)
{
    expect_abort(sleep_for_ever, "has not ended");
    expect_abort(settle, "dgraft_test_settle");
    expect_abort(sleep_in_apply, "callback");
    expect_abort(stop_no_member, "no member 0");
    expect_abort(use_real_thread, "dgraft_test_spawn");
    settings.time_limit_s = 10;
    expect_abort(sleep_for_ever, "time_limit_s");
    settings.watchdog_ms = 100;
    expect_abort(lock_twice, "watchdog_ms");
}

Test(cluster_rules, the_watchdog_can_be_turned_off)
{
    setenv("DGRAFT_TEST_NO_WATCHDOG", "1", 1);
    settings.watchdog_ms = 1;
    open_cluster(1);
    usleep(400000);
    settle_and_close();
}

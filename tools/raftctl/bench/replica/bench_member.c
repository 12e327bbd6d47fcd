/* A measured member on replica.h, whose state is a counter. It makes the load in its own process, as leader or as
 * follower. A call's latency lasts until its callback, or until the blocking call returns. */
#include "tools/raftctl/bench/processes/bench_child.h"

#include <dgraft/replica.h>
#include <dgraft/sealing.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>

#define LOOK_MS 5 /* how often a member checks for a leader */
#define NAP_NS  (NS_PER_S / 1000)

/* One call that is made again and again, or one thread. */
struct caller {
    uint64_t begun_ns;
    struct bench_sizes sizes;
    atomic_bool busy;
    pthread_t thread;
    struct bench_histogram *latencies; /* callbacks run one at a time and share one; each thread has its own */
};

static struct {
    struct dgraft_replica *replica;
    uint64_t counter;
    uint64_t counter_seen; /* by the last read */
    _Atomic uint64_t elected_at_ns;
    atomic_uint elected; /* the newest leader */

    /* The load under way. */
    struct bench_order order;
    uint64_t begin_ns; /* of the time that counts */
    uint64_t end_ns;
    atomic_bool failed;
    char why[DGRAFT_REPLICA_WHY_BYTES]; /* of the first failure */
    uint8_t command[DGRAFT_REPLICA_COMMAND_BYTES_MAX];
} member;

static pthread_mutex_t callers_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t caller_released = PTHREAD_COND_INITIALIZER;

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)state, (void)command, (void)size;
    member.counter++;
    memcpy(result, &member.counter, sizeof member.counter);
    return sizeof member.counter;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    (void)state;
    dgraft_replica_write(writer, &member.counter, sizeof member.counter);
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    (void)state;
    return size == sizeof member.counter && memcpy(&member.counter, bytes, size) != NULL;
}

static void look(void *state, void *argument)
{
    (void)state, (void)argument;
    member.counter_seen = member.counter;
}

static void leader_changed(void *state, struct dgraft_replica *replica, unsigned leader)
{
    (void)state, (void)replica;
    if (leader != 0) {
        member.elected_at_ns = bench_now_ns();
        member.elected = leader;
    }
}

static void fail(const char *why)
{
    if (!atomic_exchange(&member.failed, true)) {
        (void)snprintf(member.why, sizeof member.why, "%s", why);
    }
}

static void release_caller(struct caller *caller)
{
    (void)pthread_mutex_lock(&callers_lock);
    caller->busy = false;
    (void)pthread_mutex_unlock(&callers_lock);
    (void)pthread_cond_signal(&caller_released);
}

/* Counts a call that has ended. Returns whether the load goes on; then the next call begins now. */
static bool count_call(struct caller *caller, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    const uint64_t now_ns = bench_now_ns();
    if (end != DGRAFT_REPLICA_DONE) {
        fail(result->why);
    } else if (now_ns >= member.begin_ns && now_ns < member.end_ns) {
        bench_histogram_add(caller->latencies, now_ns - caller->begun_ns);
    }
    caller->begun_ns = now_ns;
    return now_ns < member.end_ns && !member.failed;
}

static void call_done(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result);

static void start_call(struct caller *caller)
{
    const struct dgraft_replica_call call = {.done = call_done, .argument = caller};
    const enum dgraft_replica_start start =
        member.order.calls == BENCH_CALLS_READS
            ? dgraft_replica_read_async(member.replica, look, &call)
            : dgraft_replica_submit_async(member.replica, member.command, bench_sizes_next(&caller->sizes), &call);
    if (start != DGRAFT_REPLICA_STARTED) {
        fail(dgraft_replica_start_text(start));
        release_caller(caller);
    }
}

static void call_done(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    struct caller *caller = argument;
    if (count_call(caller, end, result) && member.order.calls != BENCH_CALLS_STEADY) {
        start_call(caller);
    } else {
        release_caller(caller);
    }
}

static void *submit_blocking(void *argument)
{
    struct caller *caller = argument;
    struct dgraft_replica_result result;
    enum dgraft_replica_end end;
    caller->begun_ns = bench_now_ns();
    do {
        end = dgraft_replica_submit(member.replica, member.command, bench_sizes_next(&caller->sizes), &result, 0);
    } while (count_call(caller, end, &result));
    return NULL;
}

static void run_threads(struct caller *callers, uint32_t count, struct bench_histogram *latencies)
{
    uint32_t started = 0;
    for (; started < count; started++) {
        callers[started].latencies = &latencies[1 + started];
        if (pthread_create(&callers[started].thread, NULL, submit_blocking, &callers[started]) != 0) {
            fail("a thread cannot be started; lower --outstanding");
            break;
        }
    }

    for (uint32_t i = 0; i < started; i++) {
        (void)pthread_join(callers[i].thread, NULL);
        bench_histogram_merge(&latencies[0], callers[i].latencies);
    }
}

/* Every call ends, by its timeout at the latest. Polling here would lower the rate that a steady load reaches. */
static void await_caller(const struct caller *caller)
{
    (void)pthread_mutex_lock(&callers_lock);
    while (caller->busy) {
        (void)pthread_cond_wait(&caller_released, &callers_lock);
    }
    (void)pthread_mutex_unlock(&callers_lock);
}

static void start_caller(struct caller *caller, struct bench_histogram *latencies, uint64_t due_ns)
{
    caller->begun_ns = due_ns;
    caller->latencies = latencies;
    caller->busy = true;
    start_call(caller);
}

/* Uses the callers in turn. A late call is made as soon as its caller is free, unless the load's time is over. A
 * latency counts from when the call was due, as in tools/compare. */
static void call_steadily(struct caller *callers, uint32_t count, struct bench_histogram *latencies)
{
    const uint64_t every_ns = NS_PER_S / member.order.steady_per_s;
    uint32_t next = 0;
    (void)prctl(PR_SET_TIMERSLACK, 1); /* or each sleep would add 50 us to a latency */

    for (uint64_t due_ns = bench_now_ns(); due_ns < member.end_ns; due_ns += every_ns) {
        bench_sleep_until(due_ns);
        await_caller(&callers[next]);
        if (member.failed || bench_now_ns() >= member.end_ns) {
            return;
        }
        start_caller(&callers[next], latencies, due_ns);
        next = (next + 1) % count;
    }
}

static void run_async(struct caller *callers, uint32_t count, struct bench_histogram *latencies)
{
    if (member.order.calls == BENCH_CALLS_STEADY) {
        call_steadily(callers, count, latencies);
    } else {
        for (uint32_t i = 0; i < count && !member.failed; i++) {
            start_caller(&callers[i], latencies, bench_now_ns());
        }
    }

    bench_sleep_until(member.end_ns);
    for (uint32_t i = 0; i < count; i++) {
        await_caller(&callers[i]);
    }
}

static void run_load(struct bench_sample *sample)
{
    static const struct bench_counts none;
    const uint32_t count = member.order.point.outstanding;
    const bool threads = member.order.calls == BENCH_CALLS_THREADS;
    struct caller *callers = calloc(count, sizeof *callers);
    struct bench_histogram *latencies = calloc(threads ? 1 + count : 1, sizeof *latencies);

    member.begin_ns = bench_now_ns() + member.order.warm_ns;
    member.end_ns = member.begin_ns + member.order.measure_ns;
    if (callers == NULL || latencies == NULL) {
        fail("out of memory");
    } else {
        for (uint32_t i = 0; i < count; i++) {
            callers[i].sizes = bench_sizes_around(member.order.point.bytes, member.order.point.spread_percent, i);
        }
        (threads ? run_threads : run_async)(callers, count, latencies);
        bench_child_sum_up(latencies, member.order.measure_ns, &none, sample);
    }
    if (member.elected != member.order.leader) {
        fail("the leader changed");
    }

    free(callers);
    free(latencies);
}

static void fail_over(struct bench_sample *sample)
{
    struct dgraft_replica_result result;
    if (dgraft_replica_submit(member.replica, member.command, member.order.point.bytes, &result, 0) !=
        DGRAFT_REPLICA_DONE) {
        fail(result.why);
        return;
    }
    sample->done_at_ns = bench_now_ns();
    while (member.elected == member.order.leader) { /* leader_changed may come after the result */
        bench_sleep_until(bench_now_ns() + NAP_NS);
    }
    sample->elected_at_ns = member.elected_at_ns;
}

static void serve(uint32_t id)
{
    bool said_ready = false;
    for (;;) {
        struct bench_sample sample = {0};
        if (!said_ready && member.elected != 0) {
            said_ready = true;
            if (member.elected == id) {
                bench_child_notify(BENCH_MESSAGE_LEADING);
            }
            bench_child_notify(BENCH_MESSAGE_READY);
        }
        if (!bench_child_order(said_ready ? -1 : LOOK_MS, &member.order)) {
            continue;
        }
        if (member.order.kind != BENCH_ORDER_LOAD && member.order.kind != BENCH_ORDER_FAILOVER) {
            return;
        }
        (member.order.kind == BENCH_ORDER_LOAD ? run_load : fail_over)(&sample);
        if (member.failed) {
            bench_child_notify_failed("member %u: %.400s", id, member.why);
        } else {
            bench_child_notify_result(&sample);
        }
    }
}

int bench_member_run(const struct bench_child_setup *setup)
{
    static const struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "of a bench, and no secret"};
    char members[BENCH_MEMBERS_BYTES];
    char key_file[BENCH_PATH_MAX + 8];

    bench_child_members(setup, members);
    (void)snprintf(key_file, sizeof key_file, "%s.key", setup->directory);
    (void)remove(key_file); /* of an earlier cluster */
    const struct dgraft_replica_options options = {.directory = setup->directory,
                                                   .members = members,
                                                   .id = setup->id,
                                                   .apply = apply,
                                                   .save = save,
                                                   .load = load,
                                                   .key_file = setup->sealed ? key_file : NULL,
                                                   .leader_changed = leader_changed};
    memset(member.command, 'x', sizeof member.command);
    if (!setup->sealed || dgraft_key_write(key_file, &key, member.why, sizeof member.why) == DGRAFT_OK) {
        member.replica = dgraft_replica_open(&options, member.why, sizeof member.why);
    }
    if (member.replica == NULL) {
        bench_child_notify_failed("member %u: %.400s", setup->id, member.why);
        return EXIT_FAILURE;
    }

    serve(setup->id);
    _Exit(EXIT_SUCCESS); /* closing would first try to hand over to members that are ending, too */
}

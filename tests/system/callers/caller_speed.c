/* Compares the commands of threads that share a caller with the puts of threads that share a client of kv.h, in turns.
 * A command has as many bytes as a put's key and value. figures.py starts the two clusters.
 *
 *     caller_speed RAFTD_SERVERS SERVICE_SERVERS THREADS
 *
 * The second form measures questions that wait, and ends by killing the leader. Each line begins with a figure's name.
 *
 *     caller_speed waiters SERVICE_SERVERS LEADER_PID
 *
 * The third compares two ways to one cluster, such as TCP and UDP.
 *
 *     caller_speed ways SERVERS OTHER_SERVERS THREADS KEY_FILE */
#include "messages.h"

#include <dgraft/caller.h>
#include <dgraft/kv.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <time.h>

enum { ROUNDS = 15, ROUND_MS = 300, THREADS_MAX = 256, KEYS = 10000, KEY_BYTES = 8, VALUE_BYTES = 128 };
enum { WAITERS = 1000, WAITERS_CALLERS = 4, WAKINGS = 201, SETTLE_MS = 300, IDLE_MS = 5000 };

static uint8_t *command;
static atomic_uint begun;
static uint64_t end_ms;
static const char *key_file;

static void *put_until_end(void *kv)
{
    char key[16];
    char why[DGRAFT_KV_WHY_BYTES];
    while (clock_ms() < end_ms) {
        (void)snprintf(key, sizeof key, "k%07u", begun++ % KEYS * 7919 % KEYS);
        CHECK(dgraft_kv_put(kv, key, KEY_BYTES, command, VALUE_BYTES, why) == DGRAFT_KV_DONE, "%s", why);
    }
    return NULL;
}

static void *submit_until_end(void *caller)
{
    struct dgraft_replica_result result;
    while (clock_ms() < end_ms) {
        begun++;
        CHECK(dgraft_caller_submit(caller, command, KEY_BYTES + VALUE_BYTES, &result) == DGRAFT_REPLICA_DONE, "%s",
              result.why);
    }
    return NULL;
}

/* Returns calls per second. */
static double run_threads(void *(*work)(void *), void *client, unsigned count)
{
    pthread_t threads[THREADS_MAX];
    const double begun_at = clock_seconds();
    begun = 0;
    end_ms = clock_ms() + ROUND_MS;
    for (unsigned i = 0; i < count; i++) {
        CHECK(pthread_create(&threads[i], NULL, work, client) == 0, "cannot start a thread");
    }
    for (unsigned i = 0; i < count; i++) {
        (void)pthread_join(threads[i], NULL);
    }
    return begun / (clock_seconds() - begun_at);
}

static struct dgraft_caller *open_caller(const char *servers)
{
    char why[DGRAFT_REPLICA_WHY_BYTES];
    const struct dgraft_caller_options options = {.servers = servers, .key_file = key_file, .timeout_ms = 60000};
    struct dgraft_caller *caller = dgraft_caller_open(&options, why, sizeof why);
    CHECK(caller != NULL, "%s", why);
    return caller;
}

static struct dgraft_caller *waiters_callers[WAITERS_CALLERS];
static pthread_t waiters[WAITERS];
static unsigned awaited; /* the number whose addition wakes the waiters */
static atomic_uint failed_waiters;
static _Atomic uint64_t answered_ns;

static void *await_number(void *caller)
{
    char question[TEXT_BYTES_MAX];
    (void)snprintf(question, sizeof question, "await 0 %u", awaited);
    failed_waiters += dgraft_caller_query(caller, question, strlen(question) + 1, NULL) != DGRAFT_REPLICA_DONE;
    answered_ns = clock_ns();
    return NULL;
}

static void start_waiters(unsigned count, unsigned settle_ms)
{
    awaited++;
    for (unsigned i = 0; i < count; i++) {
        CHECK(pthread_create(&waiters[i], NULL, await_number, waiters_callers[i % WAITERS_CALLERS]) == 0,
              "cannot start a thread");
    }
    nap_ms(settle_ms);
}

/* Returns the ms from the command's DONE to the last answer. That is negative if the answer comes first. */
static double wake_waiters(struct dgraft_caller *caller, unsigned count)
{
    char text[TEXT_BYTES_MAX];
    struct dgraft_replica_result result;
    (void)snprintf(text, sizeof text, "add 0 %u", awaited);
    CHECK(dgraft_caller_submit(caller, text, strlen(text) + 1, &result) == DGRAFT_REPLICA_DONE, "%s", result.why);
    const uint64_t done_ns = clock_ns();
    for (unsigned i = 0; i < count; i++) {
        (void)pthread_join(waiters[i], NULL);
    }
    return (double)(int64_t)(answered_ns - done_ns) / 1e6;
}

static void compare_with_waiters(struct dgraft_caller *caller, unsigned threads)
{
    for (unsigned round = 0; round < ROUNDS; round++) {
        double rates[2];
        for (unsigned nth = round; nth < round + 2; nth++) {
            const unsigned count = nth % 2 == 0 ? WAITERS : 0;
            start_waiters(count, SETTLE_MS);
            rates[nth % 2] = run_threads(submit_until_end, caller, threads);
            (void)wake_waiters(caller, count);
        }
        (void)printf("rates-%u %.0f %.0f\n", threads, rates[0], rates[1]);
    }
}

static atomic_uint async_waiters;

static void end_async_waiter(void *unused, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    (void)unused, (void)result;
    failed_waiters += end != DGRAFT_REPLICA_DONE;
    async_waiters--;
}

static void start_async_waiters(struct dgraft_caller *owner)
{
    char question[TEXT_BYTES_MAX];
    const struct dgraft_replica_call call = {.done = end_async_waiter};
    (void)snprintf(question, sizeof question, "await 0 %u", ++awaited);
    async_waiters = WAITERS;
    for (unsigned i = 0; i < WAITERS; i++) {
        CHECK(dgraft_caller_call_async(owner, DGRAFT_CALLER_QUERY, question, strlen(question) + 1, &call) ==
                  DGRAFT_REPLICA_STARTED,
              "a waiter does not start");
    }
}

/* The waiters belong to the commands' caller, and to another one. Four runs span one repetition of each. */
static void compare_owners(struct dgraft_caller *caller, unsigned threads)
{
    for (unsigned round = 0; round < ROUNDS; round++) {
        double rates[2] = {0, 0};
        for (unsigned nth = round; nth < round + 2; nth++) {
            start_async_waiters(nth % 2 == 0 ? caller : waiters_callers[0]);
            nap_ms(SETTLE_MS);
            for (unsigned part = 0; part < 4; part++) {
                rates[nth % 2] += run_threads(submit_until_end, caller, threads) / 4;
            }
            (void)wake_waiters(caller, 0);
            AWAIT(async_waiters == 0);
        }
        (void)printf("owners-%u %.0f %.0f\n", threads, rates[0], rates[1]);
    }
}

static double cpu_seconds_of(pid_t process)
{
    clockid_t clock;
    struct timespec used;
    CHECK(clock_getcpuclockid(process, &clock) == 0 && clock_gettime(clock, &used) == 0, "cannot read the CPU time");
    return (double)used.tv_sec + (double)used.tv_nsec / 1e9;
}

static void measure_waiters(const char *servers, pid_t leader)
{
    CHECK(leader > 1, "usage: caller_speed waiters SERVICE_SERVERS LEADER_PID");
    struct dgraft_caller *caller = open_caller(servers);
    for (unsigned i = 0; i < WAITERS_CALLERS; i++) {
        waiters_callers[i] = open_caller(servers);
    }
    for (unsigned i = 0; i < WAKINGS; i++) {
        start_waiters(1, 5);
        (void)printf("wake %.3f\n", wake_waiters(caller, 1));
    }
    compare_with_waiters(caller, 1);
    compare_with_waiters(caller, THREADS_MAX);
    compare_owners(caller, 1);
    compare_owners(caller, THREADS_MAX);

    start_waiters(WAITERS, SETTLE_MS);
    const double used = cpu_seconds_of(leader);
    const double begun_at = clock_seconds();
    nap_ms(IDLE_MS);
    (void)printf("idle %.4f\n", (cpu_seconds_of(leader) - used) / (clock_seconds() - begun_at));

    CHECK(kill(leader, SIGKILL) == 0, "cannot kill the leader");
    (void)printf("kill %.0f\n", wake_waiters(caller, WAITERS));
    (void)printf("failed %u\n", failed_waiters);
    for (unsigned i = 0; i < WAITERS_CALLERS; i++) {
        dgraft_caller_close(waiters_callers[i]);
    }
    dgraft_caller_close(caller);
}

static void compare_ways(const char *servers, const char *others, unsigned threads)
{
    CHECK(threads >= 1 && threads <= THREADS_MAX, "usage: caller_speed ways SERVERS OTHER_SERVERS THREADS KEY_FILE");
    struct dgraft_caller *callers[2] = {open_caller(servers), open_caller(others)};
    for (unsigned round = 0; round < ROUNDS; round++) {
        double rates[2];
        for (unsigned nth = round; nth < round + 2; nth++) {
            rates[nth % 2] = run_threads(submit_until_end, callers[nth % 2], threads);
        }
        (void)printf("%.0f %.0f\n", rates[0], rates[1]);
    }
    dgraft_caller_close(callers[0]);
    dgraft_caller_close(callers[1]);
}

int main(int count, char **words)
{
    command = make_pattern(KEY_BYTES + VALUE_BYTES);
    memcpy(command, "echo 0", sizeof "echo 0");
    if (count == 4 && strcmp(words[1], "waiters") == 0) {
        measure_waiters(words[2], (pid_t)strtol(words[3], NULL, 10));
        free(command);
        return 0;
    }
    if (count == 6 && strcmp(words[1], "ways") == 0) {
        key_file = words[5];
        compare_ways(words[2], words[3], (unsigned)strtoul(words[4], NULL, 10));
        free(command);
        return 0;
    }
    char why[DGRAFT_REPLICA_WHY_BYTES];
    const unsigned threads = count == 4 ? (unsigned)strtoul(words[3], NULL, 10) : 0;
    CHECK(threads >= 1 && threads <= THREADS_MAX, "usage: caller_speed RAFTD_SERVERS SERVICE_SERVERS THREADS");
    struct dgraft_kv *kv = dgraft_kv_open(words[1], NULL, 0, why);
    CHECK(kv != NULL, "%s", why);
    struct dgraft_caller *caller = open_caller(words[2]);
    for (unsigned round = 0; round < ROUNDS; round++) {
        double rates[2];
        for (unsigned nth = round; nth < round + 2; nth++) {
            rates[nth % 2] =
                nth % 2 == 0 ? run_threads(submit_until_end, caller, threads) : run_threads(put_until_end, kv, threads);
        }
        (void)printf("%.0f %.0f\n", rates[0], rates[1]);
    }
    dgraft_caller_close(caller);
    dgraft_kv_close(kv);
    free(command);
    return 0;
}

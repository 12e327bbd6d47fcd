/* Compares the commands of threads that share a caller with the puts of threads that share a client of kv.h, in turns.
 * A command has as many bytes as a put's key and value. figures.py starts the two clusters.
 *
 *     caller_speed RAFTD_SERVERS SERVICE_SERVERS THREADS */
#include "messages.h"

#include <dgraft/caller.h>
#include <dgraft/kv.h>
#include <pthread.h>
#include <stdatomic.h>

enum { ROUNDS = 15, ROUND_MS = 300, THREADS_MAX = 256, KEYS = 10000, KEY_BYTES = 8, VALUE_BYTES = 128 };

static uint8_t *command;
static atomic_uint begun;
static uint64_t end_ms;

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

int main(int count, char **words)
{
    char why[DGRAFT_REPLICA_WHY_BYTES];
    const unsigned threads = count == 4 ? (unsigned)strtoul(words[3], NULL, 10) : 0;
    CHECK(threads >= 1 && threads <= THREADS_MAX, "usage: caller_speed RAFTD_SERVERS SERVICE_SERVERS THREADS");
    struct dgraft_kv *kv = dgraft_kv_open(words[1], NULL, 0, why);
    CHECK(kv != NULL, "%s", why);
    struct dgraft_caller *caller =
        dgraft_caller_open(&(struct dgraft_caller_options){.servers = words[2]}, why, sizeof why);
    CHECK(caller != NULL, "%s", why);
    command = make_pattern(KEY_BYTES + VALUE_BYTES);
    memcpy(command, "echo 0", sizeof "echo 0");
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

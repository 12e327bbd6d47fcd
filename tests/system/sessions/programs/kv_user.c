/* A program on kv.h for kv_session.sh. It keeps changing keys until the file `end` exists, and its servers are killed
 * meanwhile.
 *
 *     kv_user SERVERS KEYFILE
 *
 * Some threads put, and some raise a counter by compare-and-set. It prints how many commands the cluster must have
 * applied, and the value that the counter must have. Two conditions are sent at the beginning and again at the end,
 * as a retry would: both must keep their outcome, although the opposite would be true by then. */
#include "node/client/client_state.h"
#include "node/client/kv/kv_frontend.h"
#include "node/client/kv/kv_request.h"

#include <dgraft/kv.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { THREADS = 16, TIMEOUT_MS = 100000 };

static atomic_uint commands;
static atomic_uint raised;

static void must(bool holds, const char *why)
{
    if (!holds) {
        (void)fprintf(stderr, "kv_user: %s\n", why);
        _exit(1);
    }
}

static void *put_keys(void *kv)
{
    char key[32];
    char why[DGRAFT_KV_WHY_BYTES];
    while (access("end", F_OK) != 0) {
        const int size = snprintf(key, sizeof key, "key%u", ++commands % 100);
        must(dgraft_kv_put(kv, key, (size_t)size, "value", 5, why) == DGRAFT_KV_DONE, why);
    }
    return NULL;
}

static void *raise_counter(void *kv)
{
    char next[32];
    char why[DGRAFT_KV_WHY_BYTES];
    while (access("end", F_OK) != 0) {
        void *value;
        size_t size;
        enum dgraft_kv_end end = dgraft_kv_get(kv, "counter", 7, &value, &size, why);
        must(end == DGRAFT_KV_DONE || end == DGRAFT_KV_NOT_FOUND, why);
        (void)snprintf(next, sizeof next, "%lu", value != NULL ? strtoul(value, NULL, 10) + 1 : 1);
        end = value != NULL ? dgraft_kv_put_if_value(kv, "counter", 7, next, strlen(next), value, size, why)
                            : dgraft_kv_put_if_absent(kv, "counter", 7, next, strlen(next), why);
        must(end == DGRAFT_KV_DONE || end == DGRAFT_KV_CONDITION_FAILED, why);
        commands++;
        raised += end == DGRAFT_KV_DONE ? 1 : 0;
        dgraft_kv_free(value);
    }
    return NULL;
}

/* Returns the sequence that the request had. */
static uint64_t send_condition(struct client_engine *client, uint32_t kind, enum kv_outcome outcome)
{
    static const uint8_t payload[] = {1, 0, 0, 0, 0, 0, 0, 0, 'k'}; /* both values are empty */
    struct client_request ask = {
        .kind = kind, .payload = payload, .payload_bytes = sizeof payload, .server = CLIENT_LEADER};
    dgraft_client_call(client, &ask);
    must(ask.outcome.state == CLIENT_DONE, ask.outcome.why);
    must(dgraft_client_outcome_read(kind, ask.outcome.answer, ask.outcome.answer_bytes) == outcome,
         "a condition has the wrong outcome");
    dgraft_client_clear(&ask);
    return ask.sequence;
}

int main(int count, char **words)
{
    char why[DGRAFT_KV_WHY_BYTES];
    pthread_t threads[THREADS];
    struct client_engine *client = NULL;
    must(count == 3, "usage: kv_user SERVERS KEYFILE");
    struct dgraft_kv *kv = dgraft_kv_open(words[1], words[2], TIMEOUT_MS, why);
    must(kv != NULL, why);
    must(dgraft_client_open(words[1], words[2], TIMEOUT_MS * UINT64_C(1000000), &client, why, sizeof why) == DGRAFT_OK,
         why);
    const uint64_t failed = send_condition(client, KV_DELETE_IF_VALUE, KV_CONDITION_FAILED);
    const uint64_t held = send_condition(client, KV_PUT_IF_ABSENT, KV_CONDITION_HELD);
    commands = 2;
    for (unsigned i = 0; i < THREADS; i++) {
        must(pthread_create(&threads[i], NULL, i % 2 == 0 ? put_keys : raise_counter, kv) == 0, "no thread");
    }
    for (unsigned i = 0; i < THREADS; i++) {
        (void)pthread_join(threads[i], NULL);
    }
    client->sequence = failed - 1;
    send_condition(client, KV_DELETE_IF_VALUE, KV_CONDITION_FAILED);
    client->sequence = held - 1;
    send_condition(client, KV_PUT_IF_ABSENT, KV_CONDITION_HELD);
    dgraft_client_close(client);
    dgraft_kv_close(kv);
    (void)printf("%u %u\n", commands, raised);
    return 0;
}

/* The calls of kv.h against raftd's store in three nodes: outcomes and limits, many threads on one client, and a client
 * that is closed or forked while threads call it. */
#include "node/client/kv/kv_frontend.h"
#include "tests/support/harness.h"
#include "tests/support/harness_nodes.h"
#include "tools/common/kv/kv_command.h"
#include "tools/common/kv/kv_service.h"

#include <dgraft/kv.h>

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { THREADS = 80, ROUNDS = 8 }; /* more threads than a client has room for */

#define EXPECT(end, call) CHECK((call) == DGRAFT_KV_##end, "%s: %s", #call, why)

static struct three_nodes three;
static struct kv *stores[NODES];
static struct kv_service *services[NODES];
static char servers[100];
static struct dgraft_kv *kv;
static atomic_uint numbers;
static atomic_uint winners;

static atomic_bool holds_apply;
static atomic_bool in_apply;

static void apply(void *store, const struct dgraft_applied *entries, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        while (holds_apply && memmem(entries[i].payload, entries[i].payload_bytes, "in vain", 7) != NULL) {
            in_apply = true;
            nap_ms(1);
        }
    }
    kv_machine(store).apply(store, entries, count);
}

static void open_nodes(void)
{
    three_nodes_format(&three, ".");
    for (int i = 0; i < NODES; i++) {
        stores[i] = kv_new();
        services[i] = kv_service_new(&(struct kv_service_options){.kv = stores[i]});
        struct dgraft_node_options options = {.directory = three.directories[i],
                                              .machine = kv_machine(stores[i]),
                                              .requests = kv_service_handler(services[i]),
                                              .entry_bytes_max = KV_ENTRY_HEAD_BYTES + KV_KEY_HEAD_BYTES +
                                                                 KV_KEY_BYTES_MAX + KV_VALUE_BYTES_MAX,
                                              .admin = true};
        options.machine.apply = apply;
        three.nodes[i] = must_open_node(&options);
    }
    const struct dgraft_driver_status status = three_nodes_status(&three, three_nodes_leader(&three));
    for (int i = 0; i < NODES; i++) {
        (void)sprintf(servers + strlen(servers), "%.30s ", status.members.items[i].address);
    }
}

static void upgrade(void)
{
    struct client_engine *client = NULL;
    char why[CLIENT_WHY_BYTES];
    uint8_t payload[16] = {2};
    struct client_request ask = {
        .kind = DGRAFT_ADMIN_UPGRADE, .payload = payload, .payload_bytes = sizeof payload, .server = CLIENT_LEADER};
    dgraft_put_u64(payload + 8, three_nodes_status(&three, 0).identity.cluster);
    CHECK(dgraft_client_open(servers, NULL, PATIENCE_MS * UINT64_C(1000000), &client, why, sizeof why) == DGRAFT_OK,
          "%s", why);
    for (dgraft_client_call(client, &ask); ask.outcome.state != CLIENT_DONE; dgraft_client_call(client, &ask)) {
        nap_ms(50); /* not all members have reported their versions yet */
    }
    dgraft_client_clear(&ask);
    dgraft_client_close(client);
}

static void check_limits(void)
{
    static char large[DGRAFT_KV_VALUE_BYTES_MAX + 1];
    char why[DGRAFT_KV_WHY_BYTES] = "";
    void *value;
    size_t size;
    memset(large, 'x', sizeof large);
    CHECK(dgraft_kv_open("\x1b[2J", NULL, 0, why) == NULL && strchr(why, '\x1b') == NULL, "%s", why);
    EXPECT(NOT_DONE, dgraft_kv_put(NULL, "a", 1, "", 0, why));
    EXPECT(NOT_DONE, dgraft_kv_put(kv, "", 0, "", 0, why));
    EXPECT(NOT_DONE, dgraft_kv_put(kv, "a", 1, NULL, 1, why));
    EXPECT(NOT_DONE, dgraft_kv_put(kv, large, DGRAFT_KV_KEY_BYTES_MAX + 1, "", 0, why));
    EXPECT(NOT_DONE, dgraft_kv_put(kv, "a", 1, large, sizeof large, why));
    EXPECT(NOT_DONE, dgraft_kv_put_if_value(kv, "a", 1, "1", 1, large, SIZE_MAX, why));
    EXPECT(DONE, dgraft_kv_put(kv, large, DGRAFT_KV_KEY_BYTES_MAX, "x", 1, why));
    EXPECT(DONE, dgraft_kv_put_if_value(kv, large, DGRAFT_KV_KEY_BYTES_MAX, large, sizeof large - 2, "x", 1, why));
    EXPECT(DONE, dgraft_kv_get(kv, large, DGRAFT_KV_KEY_BYTES_MAX, &value, &size, why));
    CHECK(size == sizeof large - 2 && strlen(value) == size && memcmp(value, large, size) == 0, "%zu bytes", size);
    EXPECT(CONDITION_FAILED, dgraft_kv_delete_if_value(kv, large, DGRAFT_KV_KEY_BYTES_MAX, NULL, 0, why));
    EXPECT(DONE, dgraft_kv_delete_if_value(kv, large, DGRAFT_KV_KEY_BYTES_MAX, value, size, why));
    dgraft_kv_free(value);
    EXPECT(NOT_FOUND, dgraft_kv_get(kv, large, DGRAFT_KV_KEY_BYTES_MAX, &value, &size, why));
    CHECK(value == NULL && size == 0, "a missing key has a value");
}

/* Each thread reads its own writes, and one of all takes each lock. */
static void *write_and_read(void *unused)
{
    const unsigned number = numbers++;
    char why[DGRAFT_KV_WHY_BYTES] = "";
    for (unsigned round = 0; round < ROUNDS; round++) {
        char key[32];
        void *value;
        const size_t size = (size_t)sprintf(key, "key%04u", number * ROUNDS + round);
        EXPECT(DONE, dgraft_kv_put(kv, key, size, key, size, why));
        EXPECT(DONE, dgraft_kv_get(kv, key, size, &value, NULL, why));
        CHECK(strcmp(value, key) == 0, "%s has the value %s", key, (char *)value);
        dgraft_kv_free(value);
        const enum dgraft_kv_end end = dgraft_kv_put_if_absent(kv, &round, sizeof round, NULL, 0, why);
        CHECK(end == DGRAFT_KV_DONE || end == DGRAFT_KV_CONDITION_FAILED, "%s", why);
        winners += end == DGRAFT_KV_DONE ? 1 : 0;
    }
    return unused;
}

static bool count_pair(void *context, const void *key, size_t key_size, const void *value, size_t size)
{
    char expected[32];
    (void)sprintf(expected, "key%04u", (*(unsigned *)context)++);
    CHECK(key_size == 7 && size == 7 && memcmp(key, expected, 7) == 0, "%s is missing", expected);
    CHECK(value == NULL || memcmp(value, expected, 7) == 0, "%s has another value", expected);
    return value != NULL || *(unsigned *)context < 300;
}

static void check_threads(void)
{
    pthread_t threads[THREADS];
    char why[DGRAFT_KV_WHY_BYTES] = "";
    unsigned pairs = 0;
    unsigned keys = 0;
    for (int i = 0; i < THREADS; i++) {
        CHECK(pthread_create(&threads[i], NULL, write_and_read, NULL) == 0, "no thread");
    }
    for (int i = 0; i < THREADS; i++) {
        (void)pthread_cancel(threads[i]); /* their only cancellation points are inside the calls */
        (void)pthread_join(threads[i], NULL);
    }
    EXPECT(DONE, dgraft_kv_list(kv, "key", 3, count_pair, &pairs, why));
    EXPECT(DONE, dgraft_kv_list_keys(kv, "key", 3, count_pair, &keys, why));
    CHECK(winners == ROUNDS && pairs == THREADS * ROUNDS && keys == 300, "%u locks, %u pairs, %u keys", winners, pairs,
          keys);
}

static void check_fork(void)
{
    int status = 0;
    char why[DGRAFT_KV_WHY_BYTES] = "";
    const pid_t child = fork();
    if (child == 0) {
        const bool refused = dgraft_kv_put(kv, "child", 5, "", 0, why) == DGRAFT_KV_NOT_DONE;
        dgraft_kv_close(kv);
        _exit(refused ? 0 : 1);
    }
    CHECK(waitpid(child, &status, 0) == child && status == 0, "the child has used its parent's client");
    EXPECT(DONE, dgraft_kv_delete(kv, "child", 5, why));
}

static bool close_client(void *context, const void *key, size_t key_size, const void *value, size_t size)
{
    (void)key, (void)key_size, (void)value, (void)size;
    dgraft_kv_close(*(struct dgraft_kv **)context);
    *(struct dgraft_kv **)context = NULL;
    return true;
}

static void check_close_during_call(void)
{
    char why[DGRAFT_KV_WHY_BYTES] = "";
    struct dgraft_kv *other = dgraft_kv_open(servers, NULL, PATIENCE_MS, why);
    EXPECT(NOT_DONE, dgraft_kv_list_keys(other, "key", 3, close_client, &other, why));
    CHECK(other == NULL, "%s", why);
}

static void *put_in_vain(void *unknown)
{
    char why[DGRAFT_KV_WHY_BYTES] = "";
    numbers++;
    const enum dgraft_kv_end end = dgraft_kv_put(kv, "a", 1, "in vain", 7, why);
    CHECK((end == DGRAFT_KV_UNKNOWN || end == DGRAFT_KV_NOT_DONE) && strstr(why, "stopped") != NULL, "%d: %s", end,
          why);
    *(atomic_uint *)unknown += end == DGRAFT_KV_UNKNOWN ? 1 : 0;
    return NULL;
}

/* The client is stopped when a put has arrived, which gets no answer. */
static void check_stop(void)
{
    pthread_t threads[THREADS];
    char why[DGRAFT_KV_WHY_BYTES] = "";
    atomic_uint unknown = 0;
    holds_apply = true;
    numbers = 0;
    for (int i = 0; i < THREADS; i++) {
        CHECK(pthread_create(&threads[i], NULL, put_in_vain, &unknown) == 0, "no thread");
    }
    AWAIT(numbers == THREADS && in_apply);
    dgraft_kv_stop(kv);
    for (int i = 0; i < THREADS; i++) {
        (void)pthread_join(threads[i], NULL);
    }
    holds_apply = false;
    CHECK(unknown > 0 && unknown < THREADS, "%u calls have sent their requests", unknown);
    EXPECT(NOT_DONE, dgraft_kv_get(kv, "a", 1, NULL, NULL, why));
}

static void check_without_nodes(void)
{
    char why[DGRAFT_KV_WHY_BYTES] = "";
    struct dgraft_kv *hasty = dgraft_kv_open(servers, NULL, 20, why);
    EXPECT(NOT_DONE, dgraft_kv_put(hasty, "a", 1, "b", 1, why)); /* it never had a session */
    dgraft_kv_close(hasty);
}

int main(void)
{
    char why[DGRAFT_KV_WHY_BYTES] = "";
    open_nodes();
    kv = dgraft_kv_open(servers, NULL, PATIENCE_MS, why);
    CHECK(kv != NULL, "%s", why);
    upgrade();
    check_limits();
    check_threads();
    check_fork();
    check_close_during_call();
    check_stop();
    three_nodes_close(&three);
    check_without_nodes();
    dgraft_kv_close(kv);
    for (int i = 0; i < NODES; i++) {
        kv_service_free(services[i]);
        kv_free(stores[i]);
    }
    three_nodes_remove(&three);
    return 0;
}

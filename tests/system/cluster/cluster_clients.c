/* cluster_clients SERVERS HISTORY SEED CLIENTS KEYS: clients of raftd that put, get and delete the same few keys at
 * once and write down what they saw, one line for each operation:
 *
 *     CLIENT BEGIN END put|get|delete KEY VALUE      moments in ns of CLOCK_MONOTONIC; value 0: nothing there
 *
 * END is "-" where nobody knows whether it was done; what was refused is left out, because it never is. Ends well after
 * SIGTERM, and by itself after SECONDS_MAX. The environment's DGRAFT_KEY names the clients' key file, where there is
 * one.
 */
#include "node/client/kv/kv_frontend.h"
#include "tests/support/harness.h"

#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define CLIENTS_MAX 32
#define KEYS_MAX    64
#define SECONDS_MAX 7200
#define TIMEOUT_NS  UINT64_C(2000000000)
#define VALUE_BYTES 6000 /* at the most: more than a datagram */

struct client {
    pthread_t thread;
    unsigned number;
    uint64_t random;
    uint64_t operations;
    struct client_engine *kv;
};

static const char *servers;
static FILE *history;
static unsigned keys;
static volatile sig_atomic_t over;

static void on_signal(int number)
{
    (void)number;
    over = 1;
}

static uint32_t draw(struct client *client, uint32_t below)
{
    client->random = client->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (uint32_t)((client->random >> 33) % below);
}

/* A value is its number and then, in some of them, dots; the number says how many. */
static size_t value_write(uint64_t value, uint8_t *out)
{
    const int digits = snprintf((char *)out, 24, "%" PRIu64, value);
    const size_t dots = value % 16 == 0 ? VALUE_BYTES - 24 : value % 16;
    memset(out + digits, '.', dots);
    return (size_t)digits + dots;
}

/* Returns the number of the value that a get was answered with: found u8, seven zeros, value. */
static uint64_t value_read(const struct client_request *ask)
{
    char text[25] = "";
    uint8_t expected[VALUE_BYTES];
    CHECK(ask->outcome.answer_bytes >= 8, "an answer of %zu bytes", ask->outcome.answer_bytes);
    if (ask->outcome.answer[0] == 0) {
        return 0;
    }
    const size_t bytes = ask->outcome.answer_bytes - 8;
    memcpy(text, ask->outcome.answer + 8, bytes < 24 ? bytes : 24);
    const uint64_t value = strtoull(text, NULL, 10);
    CHECK(value != 0 && value_write(value, expected) == bytes && memcmp(expected, ask->outcome.answer + 8, bytes) == 0,
          "a value came back changed: %s, %zu bytes", text, bytes);
    return value;
}

/* Some gets ask one server, whether it leads or not. */
static void operate(struct client *client)
{
    static const char *const names[] = {[KV_PUT] = "put", [KV_GET] = "get", [KV_DELETE] = "delete"};
    static const enum request_kind kinds[] = {KV_PUT, KV_PUT, KV_PUT, KV_PUT, KV_GET,
                                              KV_GET, KV_GET, KV_GET, KV_GET, KV_DELETE};
    uint8_t payload[8 + 16 + VALUE_BYTES];
    char key[16];
    char end[24] = "-";
    const uint32_t chosen = draw(client, keys);
    const enum request_kind kind = kinds[draw(client, sizeof kinds / sizeof *kinds)];
    const bool anywhere = kind == KV_GET && draw(client, 3) == 0;
    uint64_t value = 0;
    (void)snprintf(key, sizeof key, "key%u", chosen);
    size_t bytes = dgraft_client_payload_begin(payload, key, (uint32_t)strlen(key));
    if (kind == KV_PUT) {
        value = ++client->operations * CLIENTS_MAX + client->number;
        bytes += value_write(value, payload + bytes);
    }
    struct client_request ask = {.kind = kind,
                                 .payload = payload,
                                 .payload_bytes = (uint32_t)bytes,
                                 .server = anywhere ? (int)draw(client, dgraft_client_server_count(client->kv))
                                                    : CLIENT_LEADER};
    const uint64_t begin = dgraft_client_clock();
    dgraft_client_call(client->kv, &ask);
    if (ask.outcome.state == CLIENT_NOT_DONE) {
        return;
    }
    if (ask.outcome.state == CLIENT_DONE) {
        (void)snprintf(end, sizeof end, "%" PRIu64, dgraft_client_clock());
        value = kind == KV_GET ? value_read(&ask) : value;
    }
    CHECK(fprintf(history, "%u %" PRIu64 " %s %s %u %" PRIu64 "\n", client->number, begin, end, names[kind], chosen,
                  value) > 0,
          "the history cannot be written");
    dgraft_client_clear(&ask);
}

static void *run(void *argument)
{
    struct client *client = argument;
    char why[CLIENT_WHY_BYTES];
    CHECK(dgraft_client_open(servers, getenv("DGRAFT_KEY"), TIMEOUT_NS, &client->kv, why, sizeof why) == DGRAFT_OK,
          "%s", why);
    while (!over) {
        operate(client);
        nap_ms(draw(client, 30));
    }
    dgraft_client_close(client->kv);
    return NULL;
}

int main(int argc, char **argv)
{
    static struct client clients[CLIENTS_MAX];
    CHECK(argc == 6, "cluster_clients SERVERS HISTORY SEED CLIENTS KEYS");
    const unsigned count = (unsigned)strtoul(argv[4], NULL, 10);
    servers = argv[1];
    keys = (unsigned)strtoul(argv[5], NULL, 10);
    CHECK(count > 0 && count <= CLIENTS_MAX && keys > 0 && keys <= KEYS_MAX, "up to %d clients and %d keys",
          CLIENTS_MAX, KEYS_MAX);
    history = fopen(argv[2], "w");
    CHECK(history != NULL, "%s cannot be written", argv[2]);
    (void)signal(SIGTERM, on_signal);
    (void)signal(SIGALRM, on_signal);
    (void)alarm(SECONDS_MAX);
    for (unsigned i = 0; i < count; i++) {
        clients[i].number = i;
        clients[i].random = strtoull(argv[3], NULL, 10) * 1000 + i;
        CHECK(pthread_create(&clients[i].thread, NULL, run, &clients[i]) == 0, "no thread");
    }
    for (unsigned i = 0; i < count; i++) {
        CHECK(pthread_join(clients[i].thread, NULL) == 0, "a thread is lost");
    }
    CHECK(fclose(history) == 0, "the history cannot be written");
    return 0;
}

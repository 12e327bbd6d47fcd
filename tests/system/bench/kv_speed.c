/* Compares the puts of threads that share a client of kv.h with those of a load generator, in turns. The generator is
 * one thread with a socket and a session for each of its clients, and it knows the leader. Each thread or client has
 * one request under way; values have 128 bytes, and there are 10,000 keys. kv_speed.sh starts a cluster for it.
 *
 *     kv_speed LEADER THREADS */
#include "node/client/kv/kv_frontend.h"

#include <dgraft/kv.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define MS       UINT64_C(1000000)
#define ROUND_NS (700 * MS)

enum { ROUNDS = 9, THREADS_MAX = 256, KEYS = 10000, KEY_BYTES = 8, VALUE_BYTES = 128 };

static const uint8_t value[VALUE_BYTES];
static atomic_uint puts_begun;
static dgraft_time_ns end_ns;

static void must(bool holds, const char *why)
{
    if (!holds) {
        (void)fprintf(stderr, "kv_speed: %s\n", why);
        exit(1);
    }
}

static const char *next_key(char key[16])
{
    (void)snprintf(key, 16, "k%07u", atomic_fetch_add(&puts_begun, 1) % KEYS * 7919 % KEYS);
    return key;
}

static void *put_until_end(void *kv)
{
    char key[16];
    char why[DGRAFT_KV_WHY_BYTES];
    while (dgraft_client_clock() < end_ns) {
        must(dgraft_kv_put(kv, next_key(key), KEY_BYTES, value, sizeof value, why) == DGRAFT_KV_DONE, why);
    }
    return NULL;
}

static void run_threads(struct dgraft_kv *kv, unsigned count)
{
    pthread_t threads[THREADS_MAX];
    for (unsigned i = 0; i < count; i++) {
        must(pthread_create(&threads[i], NULL, put_until_end, kv) == 0, "cannot start a thread");
    }
    for (unsigned i = 0; i < count; i++) {
        (void)pthread_join(threads[i], NULL);
    }
}

struct generated {
    int socket;
    bool waits;
    uint64_t session; /* 0: it is being opened */
    uint64_t sequence;
    size_t size;
    uint8_t datagram[DGRAFT_FRAME_HEAD_MAX + KV_KEY_HEAD_BYTES + KEY_BYTES + VALUE_BYTES];
};

static struct generated clients[THREADS_MAX];

static void send_next(struct generated *client)
{
    uint8_t payload[KV_KEY_HEAD_BYTES + KEY_BYTES + VALUE_BYTES] = {0};
    char key[16];
    size_t padding;
    const bool opens = client->session == 0;
    dgraft_client_payload_begin(payload, next_key(key), KEY_BYTES);
    const struct dgraft_client_request request = {.client =
                                                      opens ? UINT64_MAX - (uint64_t)client->socket : client->session,
                                                  .sequence = ++client->sequence,
                                                  .payload = payload,
                                                  .payload_bytes = opens ? 0 : sizeof payload,
                                                  .kind = opens ? KV_OPEN : KV_PUT};
    client->size = dgraft_frame_encode_request(&(struct dgraft_frame_header){0}, &request, client->datagram, &padding);
    memcpy(client->datagram + client->size, payload, request.payload_bytes);
    client->size += request.payload_bytes;
    client->waits = true;
    (void)send(client->socket, client->datagram, client->size, 0);
}

/* Returns whether the answer to the client's request has arrived. */
static bool receive_answer(struct generated *client)
{
    uint8_t bytes[512];
    struct dgraft_frame frame;
    const ssize_t size = recv(client->socket, bytes, sizeof bytes, 0);
    must(size > 0 && dgraft_frame_decode(bytes, (size_t)size, NULL, 0, &frame) == DGRAFT_ACCEPT, "no valid answer");
    if (!client->waits || frame.answer.sequence != client->sequence || frame.answer.result == DGRAFT_CLIENT_BUSY) {
        return false;
    }
    must(frame.answer.result == DGRAFT_CLIENT_OK, "the server does not lead any more: run this again");
    client->session = client->session != 0 ? client->session : frame.answer.index;
    client->waits = false;
    return true;
}

static void run_generator(int poller, unsigned count)
{
    struct epoll_event events[THREADS_MAX];
    for (unsigned i = 0; i < count; i++) {
        send_next(&clients[i]);
    }
    for (unsigned waiting = count; waiting > 0;) {
        const int ready = epoll_wait(poller, events, THREADS_MAX, 150);
        for (int i = 0; i < ready; i++) {
            if (!receive_answer(events[i].data.ptr)) {
                continue;
            }
            if (dgraft_client_clock() < end_ns) {
                send_next(events[i].data.ptr);
            } else {
                waiting--;
            }
        }
        for (unsigned i = 0; ready == 0 && i < count; i++) {
            if (clients[i].waits) {
                (void)send(clients[i].socket, clients[i].datagram, clients[i].size, 0);
            }
        }
    }
}

/* Returns an epoll descriptor with the sockets of all clients, whose sessions are open. */
static int open_generator(const char *leader, unsigned count)
{
    struct dgraft_address address;
    struct sockaddr_storage to;
    char why[DGRAFT_KV_WHY_BYTES];
    const int poller = epoll_create1(0);
    must(dgraft_udp_resolve(leader, &address, why, sizeof why) == DGRAFT_OK, why);
    memcpy(&to, address.bytes, sizeof address.bytes);
    for (unsigned i = 0; i < count; i++) {
        struct epoll_event event = {.events = EPOLLIN, .data.ptr = &clients[i]};
        clients[i].socket = socket(to.ss_family, SOCK_DGRAM, 0);
        must(connect(clients[i].socket, (struct sockaddr *)&to, address.size) == 0 &&
                 epoll_ctl(poller, EPOLL_CTL_ADD, clients[i].socket, &event) == 0,
             "cannot open a socket");
    }
    run_generator(poller, count);
    return poller;
}

static int compare(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

int main(int count, char **words)
{
    char why[DGRAFT_KV_WHY_BYTES];
    double ratios[ROUNDS];
    const unsigned threads = count == 3 ? (unsigned)strtoul(words[2], NULL, 10) : 0;
    must(threads >= 1 && threads <= THREADS_MAX, "usage: kv_speed LEADER THREADS, with 1 to 256 threads");
    struct dgraft_kv *kv = dgraft_kv_open(words[1], NULL, 0, why);
    must(kv != NULL, why);
    const int poller = open_generator(words[1], threads);
    for (unsigned round = 0; round < ROUNDS; round++) {
        double rates[2];
        for (unsigned nth = round; nth < round + 2; nth++) {
            const dgraft_time_ns begun_ns = dgraft_client_clock();
            const unsigned before = puts_begun;
            end_ns = begun_ns + ROUND_NS;
            nth % 2 == 0 ? run_threads(kv, threads) : run_generator(poller, threads);
            rates[nth % 2] = (puts_begun - before) * 1e9 / (double)(dgraft_client_clock() - begun_ns);
        }
        ratios[round] = rates[0] / rates[1];
        (void)printf("puts a second: kv.h %.0f, generator %.0f\n", rates[0], rates[1]);
    }
    qsort(ratios, ROUNDS, sizeof ratios[0], compare);
    (void)printf("kv.h / generator with %u threads: median %.2f, from %.2f to %.2f\n", threads, ratios[ROUNDS / 2],
                 ratios[0], ratios[ROUNDS - 1]);
    dgraft_kv_close(kv);
    return 0;
}

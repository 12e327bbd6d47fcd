/* The clients of tools/compare/feed. Each writer and each watcher is a thread.
 *
 *     feed_load raftd|etcd SERVER SECONDS WRITERS WATCHERS all|own
 *
 * SERVER is the leader. Values have 128 bytes, and 10,000 keys have 1,000 prefixes. A watcher sees all keys, or those
 * of one prefix. A lone writer pauses after each put. Prints puts and events per second, the listings after gaps, and
 * the median microseconds from the start of a lone writer's put to its answer and to its event. */
#include "feed_load.h"

#include "wire/posix/clock.h"

#include <dgraft/kv.h>
#include <err.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PREFIXES         1000u
#define KEYS             10000u
#define THREADS_MAX      1000u
#define WRITERS_A_CLIENT 32u /* a client of raftd has so many changes in flight */
#define SAMPLES_MAX      65536u
#define PAUSE_US         2000u

struct samples {
    atomic_uint count;
    uint64_t ns[SAMPLES_MAX];
};

static const char *server;
static bool is_etcd;
static bool sees_all;
static unsigned writers;
static struct dgraft_kv *clients[THREADS_MAX / WRITERS_A_CLIENT + 1];
static atomic_uint next_writer, next_watcher, ready, listings;
static atomic_ulong next_key, puts_done, events;
static _Atomic uint64_t put_began_ns;
static struct samples latencies, delays;

static void add_sample(struct samples *samples)
{
    if (writers == 1 && samples->count < SAMPLES_MAX) {
        samples->ns[samples->count] = clock_now_ns(CLOCK_MONOTONIC) - put_began_ns;
        samples->count++;
    }
}

static int compare_samples(const void *one, const void *other)
{
    return (*(const uint64_t *)one > *(const uint64_t *)other) - (*(const uint64_t *)one < *(const uint64_t *)other);
}

static double median_us(struct samples *samples)
{
    const unsigned count = samples->count;
    qsort(samples->ns, count, sizeof samples->ns[0], compare_samples);
    const uint64_t median_ns = samples->ns[count / 2];
    return (double)median_ns / 1e3;
}

void note_ready(void)
{
    ready++;
}

void note_events(unsigned count)
{
    if (count > 0) {
        events += count;
        add_sample(&delays);
    }
}

static struct dgraft_kv *open_client(void)
{
    char why[DGRAFT_KV_WHY_BYTES];
    struct dgraft_kv *kv = dgraft_kv_open(server, NULL, 60000, why);
    if (kv == NULL) {
        errx(1, "%s", why);
    }
    return kv;
}

static void *write_keys(void *unused)
{
    static const char value[VALUE_BYTES];
    char key[KEY_BYTES + 1];
    char why[DGRAFT_KV_WHY_BYTES];
    struct dgraft_kv *kv = clients[next_writer++ / WRITERS_A_CLIENT];
    struct etcd *etcd = is_etcd ? etcd_connect(server) : NULL;
    for (;;) {
        const unsigned number = (unsigned)(next_key++ * 7919 % KEYS);
        (void)snprintf(key, sizeof key, "k%04u/%02u", number % PREFIXES, number / PREFIXES);
        put_began_ns = writers == 1 ? clock_now_ns(CLOCK_MONOTONIC) : 0;
        if (etcd != NULL) {
            etcd_put(etcd, key, value);
        } else if (dgraft_kv_put(kv, key, KEY_BYTES, value, sizeof value, why) != DGRAFT_KV_DONE) {
            errx(1, "%s", why);
        }

        puts_done++;
        add_sample(&latencies);
        if (writers == 1) {
            (void)usleep(PAUSE_US);
        }
    }
    return unused;
}

struct watcher {
    bool was_ready;
    unsigned listings;
    unsigned events; /* since the last cursor */
};

static bool visit(void *context, const struct dgraft_feed_event *event)
{
    struct watcher *watcher = context;
    watcher->events += event->kind == DGRAFT_FEED_PUT && event->index != 0;
    if (event->kind == DGRAFT_FEED_RESET && watcher->listings++ > 0) {
        listings++;
    } else if (event->kind == DGRAFT_FEED_READY && !watcher->was_ready) {
        watcher->was_ready = true;
        note_ready();
    } else if (event->kind == DGRAFT_FEED_CURSOR) {
        note_events(watcher->events);
        watcher->events = 0;
    }
    return true;
}

static void *watch_keys(void *unused)
{
    char prefix[KEY_BYTES] = "k";
    char why[DGRAFT_KV_WHY_BYTES];
    if (!sees_all) {
        (void)snprintf(prefix, sizeof prefix, "k%04u/", next_watcher++ % PREFIXES);
    }
    if (is_etcd) {
        etcd_watch(etcd_connect(server), prefix);
        return unused;
    }

    struct dgraft_feed_cursor cursor = {0, 0};
    struct watcher watcher = {.was_ready = false};
    (void)dgraft_kv_watch(open_client(), prefix, strlen(prefix), &cursor, visit, &watcher, why);
    errx(1, "%s", why);
}

static void start_threads(unsigned count, void *(*run)(void *unused))
{
    for (unsigned i = 0; i < count; i++) {
        pthread_t thread;
        if (pthread_create(&thread, NULL, run, NULL) != 0) {
            errx(1, "a thread cannot be started");
        }
    }
}

int main(int count, char **words)
{
    if (count != 7) {
        errx(2, "see the first lines of feed_load.c");
    }
    const double seconds = strtod(words[3], NULL);
    const unsigned watchers = (unsigned)strtoul(words[5], NULL, 10) % (THREADS_MAX + 1);
    is_etcd = strcmp(words[1], "etcd") == 0;
    server = words[2];
    writers = (unsigned)strtoul(words[4], NULL, 10) % (THREADS_MAX + 1);
    sees_all = strcmp(words[6], "all") == 0;

    start_threads(watchers, watch_keys);
    while (ready < watchers) {
        (void)usleep(10000);
    }
    for (unsigned i = 0; !is_etcd && i * WRITERS_A_CLIENT < writers; i++) {
        clients[i] = open_client();
    }
    start_threads(writers, write_keys);
    (void)usleep(500000); /* warms up */

    const uint64_t began_ns = clock_now_ns(CLOCK_MONOTONIC);
    puts_done = events = 0;
    (void)usleep((useconds_t)(seconds * 1e6));
    const double took = (double)(clock_now_ns(CLOCK_MONOTONIC) - began_ns) / 1e9;
    (void)printf("%.0f %.0f %u %.0f %.0f\n", (double)puts_done / took, (double)events / took, listings,
                 median_us(&latencies), median_us(&delays));
    (void)fflush(stdout);
    _exit(0); /* the other threads never end */
}

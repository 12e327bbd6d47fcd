/* Measures nodes for minutes, and the floor in turns with them (bench_sustained.h). */
#include "bench_sustained.h"

#include "bench_cluster.h"
#include "wire/posix/min_max.h"
#include "wire/posix/plural.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TRIES_MAX 4 /* while nothing was measured yet: a port may have been taken, or the floor lost a datagram */

/* A run of the floor takes this part of a round, and at most this long. */
#define FLOOR_PART   6u
#define FLOOR_NS_MAX (5 * NS_PER_S)

struct watch {
    struct bench_sustained *sustained;
    struct bench_seconds *seconds;
    bool no_memory;
};

static void take_second(void *context, enum bench_side side, const struct bench_sample *sample)
{
    struct watch *watch = context;
    struct bench_seconds *seconds = watch->seconds;
    (void)side;
    if (seconds->count == seconds->capacity) {
        const uint32_t capacity = seconds->capacity == 0 ? 64 : 2 * seconds->capacity;
        struct bench_sample *items = realloc(seconds->items, capacity * sizeof *items);
        if (items == NULL) {
            watch->no_memory = true;
            return;
        }
        seconds->items = items;
        seconds->capacity = capacity;
    }

    seconds->items[seconds->count++] = *sample;
    if (watch->sustained->print) {
        (void)printf("%7u %10.0f %9.1f %9.1f %9.1f\n", seconds->count, sample->commits_per_s,
                     (double)sample->p50_ns / 1e3, (double)sample->p99_ns / 1e3, (double)sample->max_ns / 1e3);
        (void)fflush(stdout);
    }
}

static bool measure_floor(const struct bench_sustained *sustained, const struct bench_point *point,
                          const volatile sig_atomic_t *stop, struct bench_sample *sample, struct dgraft_why *why)
{
    struct bench_settings settings = sustained->settings;
    const uint64_t part_ns = settings.measure_ns / sustained->rounds / FLOOR_PART;
    settings.measure_ns = dgraft_min(part_ns, FLOOR_NS_MAX);
    enum bench_verdict verdict = BENCH_AGAIN;
    for (unsigned tries = 0; tries < TRIES_MAX && verdict == BENCH_AGAIN; tries++) {
        verdict = bench_cluster_measure(&settings, BENCH_FLOOR, sustained->directory, point, stop, sample, why);
    }
    return verdict == BENCH_DONE;
}

/* Returns when a round ends. All but the last take whole seconds. */
static uint64_t round_end_ns(const struct bench_sustained *sustained, uint32_t round)
{
    const uint64_t all_ns = sustained->settings.measure_ns;
    return round + 1 == sustained->rounds ? all_ns : all_ns / NS_PER_S * (round + 1) / sustained->rounds * NS_PER_S;
}

/* Runs the rounds of a cluster, each followed by a run of the floor. */
static bool measure_rounds(const struct bench_sustained *sustained, struct bench_cluster *cluster,
                           struct bench_sustained_row *row, struct dgraft_why *why)
{
    uint64_t begin_ns = 0;
    uint64_t commits = 0;
    for (uint32_t round = 0; round < sustained->rounds; round++) {
        const uint64_t round_ns = round_end_ns(sustained, round) - begin_ns;
        bench_cluster_tell(cluster, BENCH_ORDER_RESUME);
        if (!bench_cluster_load(cluster, round_ns, &row->node, why)) {
            return false;
        }
        bench_cluster_tell(cluster, BENCH_ORDER_HOLD);
        row->rounds[round] = (double)(row->node.counts.commits - commits) * (double)NS_PER_S / (double)round_ns;
        commits = row->node.counts.commits;
        begin_ns += round_ns;
        if (!measure_floor(sustained, &row->point, cluster->stop, &row->floor[round + 1], why)) {
            return false;
        }
    }
    return true;
}

static bool measure_node(struct bench_sustained *sustained, struct bench_sustained_row *row,
                         const volatile sig_atomic_t *stop, struct dgraft_why *why)
{
    struct watch watch = {.sustained = sustained, .seconds = &row->seconds};
    struct bench_settings settings = sustained->settings;
    bool done = false;

    settings.second = take_second;
    settings.second_context = &watch;
    if (sustained->print) {
        (void)printf("%u byte%s, spread %u%%, %u outstanding\n second     node/s    p50 us    p99 us    max us\n",
                     row->point.bytes, plural_s(row->point.bytes), row->point.spread_percent, row->point.outstanding);
        (void)fflush(stdout); /* the nodes' processes have copies of the buffer */
    }

    for (unsigned tries = 0; tries < TRIES_MAX && !done && !*stop && row->seconds.count == 0; tries++) {
        struct bench_cluster cluster = {.settings = &settings,
                                        .side = BENCH_NODE,
                                        .point = row->point,
                                        .stop = stop,
                                        .loads = sustained->rounds + 1};
        done =
            bench_cluster_start(&cluster, sustained->directory, why) && measure_rounds(sustained, &cluster, row, why);
        bench_cluster_end(&cluster);
    }

    if (watch.no_memory) {
        (void)snprintf(why->text, sizeof why->text, "out of memory");
    }
    return done && !watch.no_memory;
}

bool bench_sustained_measure(struct bench_sustained *sustained, const volatile sig_atomic_t *stop,
                             struct dgraft_why *why)
{
    const uint64_t seconds = sustained->settings.measure_ns / NS_PER_S;
    bool done = true;
    if (seconds < sustained->rounds) {
        sustained->rounds = seconds > 0 ? (uint32_t)seconds : 1;
    }

    for (uint32_t i = 0; done && i < sustained->row_count; i++) {
        struct bench_sustained_row *row = &sustained->rows[i];
        done =
            measure_floor(sustained, &row->point, stop, &row->floor[0], why) && measure_node(sustained, row, stop, why);
    }

    if (*stop) {
        (void)snprintf(why->text, sizeof why->text, "stopped");
    }
    return done;
}

void bench_sustained_free(struct bench_sustained *sustained)
{
    for (uint32_t i = 0; i < sustained->row_count; i++) {
        free(sustained->rows[i].seconds.items);
    }
    free(sustained->rows);
}

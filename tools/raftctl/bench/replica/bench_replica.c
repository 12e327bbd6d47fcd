/* Measures the loads of replica.h in turns with node.h (bench_replica.h). Each side keeps one cluster for all rounds,
 * so that it reuses segments and makes snapshots as a running program does. */
#include "bench_replica.h"

#include "tools/raftctl/bench/cluster/bench_cluster.h"

#include <stdio.h>

const struct bench_load bench_loads[BENCH_LOADS] = {{"node", BENCH_NODE, BENCH_CALLS_ASYNC, false},
                                                    {"async-leader", BENCH_REPLICA, BENCH_CALLS_ASYNC, false},
                                                    {"async-follower", BENCH_REPLICA, BENCH_CALLS_ASYNC, true},
                                                    {"threads-leader", BENCH_REPLICA, BENCH_CALLS_THREADS, false},
                                                    {"threads-follower", BENCH_REPLICA, BENCH_CALLS_THREADS, true},
                                                    {"reads-leader", BENCH_REPLICA, BENCH_CALLS_READS, false},
                                                    {"reads-follower", BENCH_REPLICA, BENCH_CALLS_READS, true},
                                                    {"steady", BENCH_REPLICA, BENCH_CALLS_STEADY, false}};

struct side {
    struct bench_cluster cluster;
    bool started;
};

static bool run_load(const struct bench_cluster *cluster, const struct bench_load *load,
                     struct bench_load_result *result, struct dgraft_why *why)
{
    const struct bench_order order = {.kind = BENCH_ORDER_LOAD,
                                      .point = cluster->point,
                                      .warm_ns = cluster->settings->warm_ns,
                                      .measure_ns = cluster->settings->measure_ns,
                                      .alone = true,
                                      .calls = load->calls,
                                      .steady_per_s = cluster->settings->steady_per_s,
                                      .leader = (uint32_t)cluster->leader + 1};
    const int process = (cluster->leader + (load->at_follower ? 1 : 0)) % (int)cluster->settings->nodes;
    if (!bench_cluster_ask_with_cpu(cluster, process, &order, &result->sample, &result->cpu, why)) {
        return false;
    }

    (void)snprintf(why->text, sizeof why->text, "no call of the load %s was done in time", load->name);
    return result->sample.counts.commits > 0;
}

/* A new cluster first gets a load that does not count, because it creates its segments. The steady load needs none. */
static bool start_side(struct side *side, const char *directory, const struct bench_load *load, struct dgraft_why *why)
{
    struct bench_load_result ignored;
    side->started = true;
    if (!bench_cluster_start(&side->cluster, directory, why)) {
        return false;
    }

    const int nodes = (int)side->cluster.settings->nodes;
    if (side->cluster.settings->down) { /* not the one after the leader, which makes the followers' loads */
        bench_process_stop(&side->cluster.processes[(side->cluster.leader + nodes - 1) % nodes]);
    }
    return load->calls == BENCH_CALLS_STEADY || run_load(&side->cluster, load, &ignored, why);
}

static void end_side(struct side *side)
{
    if (side->started) {
        bench_cluster_end(&side->cluster);
    }
    side->started = false;
}

/* Tries again with a new cluster if the leader changed, or a port was in use. */
static bool measure_load(struct bench_replica *bench, struct side *side, const struct bench_load *load,
                         struct bench_load_result *result, struct dgraft_why *why)
{
    for (unsigned tries = 0; tries < BENCH_TRIES_MAX && *bench->stop == 0; tries++) {
        if ((side->started || start_side(side, bench->directory, load, why)) &&
            run_load(&side->cluster, load, result, why)) {
            return true;
        }
        end_side(side);
        bench->retries++;
    }
    return false;
}

bool bench_replica_measure(struct bench_replica *bench, struct dgraft_why *why)
{
    const uint32_t load_s = (uint32_t)(bench->settings.measure_ns / NS_PER_S) + 1;
    struct side node = {.cluster = {.settings = &bench->settings,
                                    .side = BENCH_NODE,
                                    .point = bench->point,
                                    .stop = bench->stop,
                                    .loads = (bench->rounds + 1) * BENCH_LOADS * load_s}};
    struct side replica = node;

    replica.cluster.side = BENCH_REPLICA;
    bool done = true;
    for (uint32_t round = 0; done && round < bench->rounds; round++) {
        for (int nth = 0; done && nth < BENCH_LOADS; nth++) {
            const int i = round % 2 == 0 ? nth : BENCH_LOADS - 1 - nth; /* every second round goes backwards */
            struct side *side = bench_loads[i].side == BENCH_NODE ? &node : &replica;
            done = (bench->only >= 0 && i != bench->only) ||
                   measure_load(bench, side, &bench_loads[i], &bench->results[i][round], why);
        }
    }

    end_side(&node);
    end_side(&replica);
    return done;
}

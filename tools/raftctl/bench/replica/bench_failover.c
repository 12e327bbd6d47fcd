/* Measures a failover as a caller of replica.h sees it (bench_replica.h). Each measurement has a new cluster: a
 * follower submits commands, the leader fails, and the follower submits one more. */
#include "bench_replica.h"
#include "tools/raftctl/bench/cluster/bench_cluster.h"

#include <sys/wait.h>

/* The load before the fault lasts this long, and up to a heartbeat interval longer in later rounds. */
#define LOAD_NS      (NS_PER_S / 10)
#define HEARTBEAT_NS (NS_PER_S / 20)

/* A stopped process keeps its port, so its peers hear nothing at all, as if its host had lost power. */
static void fail_leader(struct bench_cluster *cluster, enum bench_fault fault)
{
    struct bench_process *leader = &cluster->processes[cluster->leader];
    siginfo_t about;
    (void)kill(leader->pid, fault == BENCH_FAULT_KILL ? SIGKILL : SIGSTOP);
    (void)waitid(P_PID, (id_t)leader->pid, &about, WEXITED | WSTOPPED | WNOWAIT);
    if (fault == BENCH_FAULT_KILL) {
        bench_process_stop(leader);
    }
}

static bool fail_over(struct bench_cluster *cluster, enum bench_fault fault, uint64_t load_ns,
                      struct bench_failover *result, struct dgraft_why *why)
{
    const int caller = (cluster->leader + 1) % (int)cluster->settings->nodes;
    struct bench_sample sample = {0};
    struct bench_order order = {.kind = BENCH_ORDER_LOAD,
                                .point = cluster->point,
                                .measure_ns = load_ns,
                                .calls = BENCH_CALLS_STEADY,
                                .steady_per_s = BENCH_STEADY_PER_S,
                                .leader = (uint32_t)cluster->leader + 1};
    if (!bench_cluster_ask(cluster, caller, &order, &sample, why)) {
        return false;
    }

    const uint64_t failed_at_ns = bench_now_ns();
    fail_leader(cluster, fault);
    order.kind = BENCH_ORDER_FAILOVER;
    const bool done = bench_cluster_ask(cluster, caller, &order, &sample, why);
    if (fault == BENCH_FAULT_SILENCE) {
        fail_leader(cluster, BENCH_FAULT_KILL);
    }

    *result = (struct bench_failover){.election_ms = ((double)sample.elected_at_ns - (double)failed_at_ns) / 1e6,
                                      .caller_ms = ((double)sample.done_at_ns - (double)failed_at_ns) / 1e6};
    return done;
}

static bool measure_fault(struct bench_replica *bench, enum bench_fault fault, uint32_t round, struct dgraft_why *why)
{
    const uint64_t load_ns = LOAD_NS + HEARTBEAT_NS * round / bench->rounds;
    for (unsigned tries = 0; tries < BENCH_TRIES_MAX && *bench->stop == 0; tries++) {
        struct bench_cluster cluster = {.settings = &bench->settings,
                                        .side = BENCH_REPLICA,
                                        .point = bench->point,
                                        .stop = bench->stop,
                                        .loads = 2};
        const bool done = bench_cluster_start(&cluster, bench->directory, why) &&
                          fail_over(&cluster, fault, load_ns, &bench->failovers[fault][round], why);
        bench_cluster_end(&cluster);
        if (done) {
            return true;
        }
        bench->retries++;
    }
    return false;
}

bool bench_failover_measure(struct bench_replica *bench, struct dgraft_why *why)
{
    bool done = true;
    for (uint32_t round = 0; done && round < bench->rounds; round++) {
        done =
            measure_fault(bench, BENCH_FAULT_KILL, round, why) && measure_fault(bench, BENCH_FAULT_SILENCE, round, why);
    }
    return done;
}

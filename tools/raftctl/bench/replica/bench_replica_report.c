/* Prints the results of `raftctl bench --replica` and `--failover` (bench_replica.h). */
#include "bench_replica.h"
#include "wire/posix/plural.h"

#include <jansson.h>
#include <stdio.h>

#define RATE_KEPT 0.95 /* a steady load that reaches this share of its rate has kept it */

static const char *const fault_names[BENCH_FAULTS] = {"SIGKILL", "silence"};

/* Medians of all rounds. */
struct load_summary {
    double per_s;
    double p50_us;
    double p99_us;
    double processors;
    double kernel_processors;
};

struct fault_summary {
    double election_ms; /* mean */
    double caller_ms;   /* mean */
    double caller_p50_ms;
    double caller_max_ms;
};

static struct load_summary sum_up_load(const struct bench_replica *bench, int load)
{
    double values[5][BENCH_ROUNDS_MAX] = {{0}};
    for (uint32_t i = 0; i < bench->rounds; i++) {
        const struct bench_load_result *result = &bench->results[load][i];
        values[0][i] = result->sample.commits_per_s;
        values[1][i] = (double)result->sample.p50_ns / 1e3;
        values[2][i] = (double)result->sample.p99_ns / 1e3;
        values[3][i] = result->cpu.processes;
        values[4][i] = result->cpu.kernel;
    }

    return (struct load_summary){.per_s = bench_median(values[0], bench->rounds),
                                 .p50_us = bench_median(values[1], bench->rounds),
                                 .p99_us = bench_median(values[2], bench->rounds),
                                 .processors = bench_median(values[3], bench->rounds),
                                 .kernel_processors = bench_median(values[4], bench->rounds)};
}

static struct fault_summary sum_up_fault(const struct bench_replica *bench, int fault)
{
    double waits[BENCH_ROUNDS_MAX] = {0};
    struct fault_summary summary = {0};
    for (uint32_t i = 0; i < bench->rounds; i++) {
        waits[i] = bench->failovers[fault][i].caller_ms;
        summary.election_ms += bench->failovers[fault][i].election_ms / bench->rounds;
        summary.caller_ms += waits[i] / bench->rounds;
        summary.caller_max_ms = waits[i] > summary.caller_max_ms ? waits[i] : summary.caller_max_ms;
    }
    summary.caller_p50_ms = bench_median(waits, bench->rounds);
    return summary;
}

static bool was_measured(const struct bench_replica *bench, int load)
{
    return bench->only < 0 || bench->only == load;
}

static bool has_ratio(const struct bench_replica *bench, int load)
{
    return bench->only < 0 && bench_loads[load].calls != BENCH_CALLS_STEADY;
}

/* Says so if a steady load missed its rate. One call may always fall outside of the measured time. */
static void text_missed_rate(const struct bench_replica *bench, double per_s)
{
    const double one_call_per_s = 1e9 / (double)bench->settings.measure_ns;
    if (per_s + one_call_per_s < RATE_KEPT * bench->settings.steady_per_s) {
        (void)printf("\nsteady reached only %.0f of %u call%s/s; its latencies include the wait before a late call\n",
                     per_s, bench->settings.steady_per_s, plural_s(bench->settings.steady_per_s));
    }
}

static void text_loads(const struct bench_replica *bench)
{
    const double node_per_s = sum_up_load(bench, 0).per_s;
    (void)printf("%u call%s in flight; medians of %u round%s of %.2f s\n", bench->point.outstanding,
                 plural_s(bench->point.outstanding), bench->rounds, plural_s(bench->rounds),
                 (double)bench->settings.measure_ns / 1e9);
    (void)puts("load                calls/s    p50 us    p99 us processors   of node");
    for (int i = 0; i < BENCH_LOADS; i++) {
        const struct load_summary row = sum_up_load(bench, i);
        if (was_measured(bench, i)) {
            (void)printf("%-16s %10.0f %9.0f %9.0f %10.2f", bench_loads[i].name, row.per_s, row.p50_us, row.p99_us,
                         row.processors);
            if (has_ratio(bench, i)) {
                (void)printf(" %9.2f", row.per_s / node_per_s);
            }
            (void)putchar('\n');
            if (bench_loads[i].calls == BENCH_CALLS_STEADY) {
                text_missed_rate(bench, row.per_s);
            }
        }
    }
}

static void text_faults(const struct bench_replica *bench)
{
    (void)printf("milliseconds after the leader's failure; %u round%s\n", bench->rounds, plural_s(bench->rounds));
    (void)puts("fault    election, mean  caller, mean     p50     max  caller/election");
    for (int i = 0; i < BENCH_FAULTS; i++) {
        const struct fault_summary row = sum_up_fault(bench, i);
        (void)printf("%-8s %14.1f %13.1f %7.1f %7.1f %16.2f\n", fault_names[i], row.election_ms, row.caller_ms,
                     row.caller_p50_ms, row.caller_max_ms, row.caller_ms / row.election_ms);
    }
    (void)printf("caller, SIGKILL/silence: %.2f\n",
                 sum_up_fault(bench, BENCH_FAULT_KILL).caller_ms / sum_up_fault(bench, BENCH_FAULT_SILENCE).caller_ms);
}

void bench_replica_text(const struct bench_replica *bench)
{
    (void)printf("%u %s on 127.0.0.1%s, %s, %s, commands of %u byte%s, spread %u%%\n", bench->settings.nodes,
                 plural(bench->settings.nodes, "process", "processes"), bench->settings.down ? " (one is down)" : "",
                 bench->durable ? "synced to a disk" : "nothing is durable",
                 bench->settings.sealed ? "with a key" : "without a key", bench->point.bytes,
                 plural_s(bench->point.bytes), bench->point.spread_percent);
    (bench->failover ? text_faults : text_loads)(bench);
    if (bench->retries > 0) {
        (void)printf("\n%u measurement%s had to be made again\n", bench->retries, plural_s(bench->retries));
    }
}

static json_t *json_load(const struct bench_replica *bench, int load)
{
    const struct load_summary row = sum_up_load(bench, load);
    json_t *kernel = bench->results[load][0].cpu.kernel_visible ? json_real(row.kernel_processors) : NULL;
    json_t *rounds = json_array();
    for (uint32_t i = 0; i < bench->rounds; i++) {
        (void)json_array_append_new(rounds, json_real(bench->results[load][i].sample.commits_per_s));
    }
    return json_pack("{s:f,s:f,s:f,s:f,s:o*,s:o,s:o*}", "calls_per_s", row.per_s, "p50_us", row.p50_us, "p99_us",
                     row.p99_us, "processors", row.processors, "ratio",
                     has_ratio(bench, load) ? json_real(row.per_s / sum_up_load(bench, 0).per_s) : NULL,
                     "rounds_calls_per_s", rounds, "kernel_processors", kernel);
}

static json_t *json_fault(const struct bench_replica *bench, int fault)
{
    const struct fault_summary row = sum_up_fault(bench, fault);
    json_t *rounds = json_array();
    for (uint32_t i = 0; i < bench->rounds; i++) {
        (void)json_array_append_new(rounds, json_real(bench->failovers[fault][i].caller_ms));
    }
    return json_pack("{s:f,s:f,s:f,s:f,s:o}", "election_mean_ms", row.election_ms, "caller_mean_ms", row.caller_ms,
                     "caller_p50_ms", row.caller_p50_ms, "caller_max_ms", row.caller_max_ms, "rounds_caller_ms",
                     rounds);
}

bool bench_replica_json(const struct bench_replica *bench)
{
    json_t *rows = json_object();
    for (int i = 0; i < BENCH_FAULTS && bench->failover; i++) {
        (void)json_object_set_new(rows, fault_names[i], json_fault(bench, i));
    }

    for (int i = 0; i < BENCH_LOADS && !bench->failover; i++) {
        if (was_measured(bench, i)) {
            (void)json_object_set_new(rows, bench_loads[i].name, json_load(bench, i));
        }
    }

    json_t *root =
        json_pack("{s:s,s:i,s:f,s:i,s:i,s:b,s:b,s:i,s:o,s:i}", "version", dgraft_version(), "rounds",
                  (int)bench->rounds, "seconds", (double)bench->settings.measure_ns / 1e9, "bytes",
                  (int)bench->point.bytes, "outstanding", (int)bench->point.outstanding, "durable", bench->durable,
                  "sealed", bench->settings.sealed, "retries", (int)bench->retries,
                  bench->failover ? "faults" : "loads", rows, "spread_percent", (int)bench->point.spread_percent);
    const bool done = root != NULL && json_dumpf(root, stdout, JSON_INDENT(2) | JSON_REAL_PRECISION(8)) == 0;
    (void)putchar('\n');
    json_decref(root);
    return done;
}

/* Prints the results of `raftctl bench --carriers`. */
#include "bench_transports.h"

#include "tools/raftctl/bench/cluster/bench_report.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *const transports[] = {"udp", "bus", "survey"};
static const char *const layers[] = {"bare", "plain", "sealed"};

/* Returns the median of the rounds: of the rates, or of their ratios to those of `against` in the same round, unless
 * that is BENCH_LAYER_COUNT. */
static double median(const struct bench_transport_row *row, enum bench_layer layer, enum bench_layer against,
                     uint32_t rounds)
{
    double values[BENCH_ROUNDS_MAX] = {0};
    for (uint32_t i = 0; i < rounds; i++) {
        const double other = against == BENCH_LAYER_COUNT ? 1.0 : row->per_s[against][i];
        values[i] = other > 0.0 ? row->per_s[layer][i] / other : 0.0;
    }
    return bench_median(values, rounds);
}

void bench_transport_report_text(const struct bench_transport_row *rows, uint32_t count, uint32_t rounds)
{
    (void)printf("%-9s %-10s %9s %7s %6s %11s %11s %11s %14s %11s %16s\n", "transport", "messages", "in flight",
                 "bytes", "spread", "bare/s", "transport/s", "sealed/s", "transport/bare", "sealed/bare",
                 "sealed/transport");
    for (uint32_t i = 0; i < count; i++) {
        const struct bench_transport_row *row = &rows[i];
        (void)printf("%-9s %-10s %9u %7zu %5u%% %11.0f %11.0f %11.0f %14.2f %11.2f %16.2f\n", transports[row->kind],
                     row->outstanding == 1 ? "there+back" : "one way", row->outstanding, row->bytes,
                     row->spread_percent, median(row, BENCH_BARE, BENCH_LAYER_COUNT, rounds),
                     median(row, BENCH_PLAIN, BENCH_LAYER_COUNT, rounds),
                     median(row, BENCH_SEALED, BENCH_LAYER_COUNT, rounds), median(row, BENCH_PLAIN, BENCH_BARE, rounds),
                     median(row, BENCH_SEALED, BENCH_BARE, rounds), median(row, BENCH_SEALED, BENCH_PLAIN, rounds));
    }
}

bool bench_transport_report_json(const struct bench_transport_row *rows, uint32_t count, uint32_t rounds)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < count; i++) {
        json_t *row = json_pack("{s:s, s:i, s:i}", "carrier", transports[rows[i].kind], "outstanding",
                                (int)rows[i].outstanding, "bytes", (int)rows[i].bytes);
        for (unsigned layer = 0; layer < BENCH_LAYER_COUNT; layer++) {
            json_t *values = json_array();
            for (uint32_t round = 0; round < rounds; round++) {
                (void)json_array_append_new(values, json_real(rows[i].per_s[layer][round]));
            }
            (void)json_object_set_new(row, layers[layer], values);
        }
        (void)json_object_set_new(row, "spread_percent", json_integer(rows[i].spread_percent));
        (void)json_array_append_new(list, row);
    }

    json_t *all = json_pack("{s:o}", "carriers", list);
    const bool done = all != NULL && json_dumpf(all, stdout, JSON_INDENT(2)) == 0 && puts("") >= 0;
    json_decref(all);
    return done;
}

/* The results of `raftctl bench --sustained`: a table, JSON, or a drawing. */
#include "bench_sustained.h"
#include "tools/common/cli/cli_file.h"
#include "wire/posix/plural.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PLOT_WIDTH  900.0
#define PLOT_HEIGHT 160.0 /* of one curve */
#define PLOT_LEFT   90.0
#define PLOT_TOP    40.0
#define PLOT_GAP    50.0

static double slowest_second(const struct bench_seconds *seconds)
{
    double least = seconds->count > 0 ? seconds->items[0].commits_per_s : 0.0;
    for (uint32_t i = 1; i < seconds->count; i++) {
        least = seconds->items[i].commits_per_s < least ? seconds->items[i].commits_per_s : least;
    }
    return least;
}

/* Returns the mean of the floor's runs. */
static double floor_rate(const struct bench_sustained_row *row, uint32_t rounds)
{
    double sum = 0.0;
    for (uint32_t i = 0; i <= rounds; i++) {
        sum += row->floor[i].commits_per_s;
    }
    return sum / (rounds + 1);
}

static double floor_p99_ns(const struct bench_sustained_row *row, uint32_t rounds)
{
    double values[BENCH_ROUNDS_MAX + 1];
    for (uint32_t i = 0; i <= rounds; i++) {
        values[i] = (double)row->floor[i].p99_ns;
    }
    return bench_median(values, rounds + 1);
}

/* Returns the throughput of a round, as a part of the floor's before and after it. */
static double round_ratio(const struct bench_sustained_row *row, uint32_t round)
{
    return bench_ratio(row->rounds[round],
                       (row->floor[round].commits_per_s + row->floor[round + 1].commits_per_s) / 2.0);
}

static double median_ratio(const struct bench_sustained_row *row, uint32_t rounds)
{
    double values[BENCH_ROUNDS_MAX];
    for (uint32_t i = 0; i < rounds; i++) {
        values[i] = round_ratio(row, i);
    }
    return bench_median(values, rounds);
}

void bench_sustained_text(const struct bench_sustained *sustained)
{
    const uint32_t rounds = sustained->rounds;
    (void)printf("\n%.0f s with snapshots, in %u round%s; state of %u MiB\n",
                 (double)sustained->settings.measure_ns / (double)NS_PER_S, rounds, rounds == 1 ? "" : "s",
                 sustained->settings.state_mib);
    (void)puts("  bytes spread outstanding |     node/s    p50 us    p99 us    max us  slowest second | "
               "   floor/s    p99 us | node/floor      p99  median round");
    for (uint32_t i = 0; i < sustained->row_count; i++) {
        const struct bench_sustained_row *row = &sustained->rows[i];
        (void)printf("%7u %5u%% %11u | %10.0f %9.1f %9.1f %9.1f %15.0f", row->point.bytes, row->point.spread_percent,
                     row->point.outstanding, row->node.commits_per_s, (double)row->node.p50_ns / 1e3,
                     (double)row->node.p99_ns / 1e3, (double)row->node.max_ns / 1e3, slowest_second(&row->seconds));
        (void)printf(" | %10.0f %9.1f | %10.2f %8.2f %13.2f\n", floor_rate(row, rounds),
                     floor_p99_ns(row, rounds) / 1e3, bench_ratio(row->node.commits_per_s, floor_rate(row, rounds)),
                     bench_ratio((double)row->node.p99_ns, floor_p99_ns(row, rounds)), median_ratio(row, rounds));
    }
}

static json_t *json_sample(const struct bench_sample *sample)
{
    return json_pack("{s:f, s:f, s:f, s:f}", "commits_per_s", sample->commits_per_s, "p50_us",
                     (double)sample->p50_ns / 1e3, "p99_us", (double)sample->p99_ns / 1e3, "max_us",
                     (double)sample->max_ns / 1e3);
}

static json_t *json_row(const struct bench_sustained_row *row, uint32_t round_count)
{
    json_t *seconds = json_array();
    json_t *rounds = json_array();
    bool whole = true;

    for (uint32_t i = 0; whole && i < row->seconds.count; i++) {
        whole = json_array_append_new(seconds, json_sample(&row->seconds.items[i])) == 0;
    }

    for (uint32_t i = 0; whole && i < round_count; i++) {
        whole = json_array_append_new(rounds, json_pack("{s:f, s:f, s:o}", "commits_per_s", row->rounds[i], "ratio",
                                                        round_ratio(row, i), "floor_after",
                                                        json_sample(&row->floor[i + 1]))) == 0;
    }

    json_t *object =
        !whole ? NULL
               : json_pack("{s:i, s:i, s:o, s:O, s:[o, o], s:O, s:i}", "bytes", (int)row->point.bytes, "outstanding",
                           (int)row->point.outstanding, "node", json_sample(&row->node), "seconds", seconds, "floor",
                           json_sample(&row->floor[0]), json_sample(&row->floor[round_count]), "rounds", rounds,
                           "spread_percent", (int)row->point.spread_percent);
    json_decref(seconds);
    json_decref(rounds);
    return object;
}

bool bench_sustained_json(const struct bench_sustained *sustained)
{
    json_t *points = json_array();
    bool whole = points != NULL;
    for (uint32_t i = 0; whole && i < sustained->row_count; i++) {
        whole = json_array_append_new(points, json_row(&sustained->rows[i], sustained->rounds)) == 0;
    }

    json_t *report = json_pack("{s:f, s:i, s:O}", "seconds", (double)sustained->settings.measure_ns / (double)NS_PER_S,
                               "state_mib", (int)sustained->settings.state_mib, "points", points);
    whole = whole && report != NULL && json_dumpf(report, stdout, JSON_INDENT(2) | JSON_REAL_PRECISION(6)) == 0;
    (void)putchar('\n');
    json_decref(points);
    json_decref(report);
    return whole;
}

enum curve { CURVE_RATE, CURVE_P99, CURVE_TOTAL };

static double curve_value(const struct bench_sample *sample, enum curve curve)
{
    return curve == CURVE_RATE ? sample->commits_per_s : (double)sample->p99_ns / 1e6;
}

/* Draws one curve, from zero up to its largest value, and the floor as a dashed line. */
static void draw_curve(FILE *file, const struct bench_sustained_row *row, uint32_t rounds, enum curve curve, double top)
{
    static const char *const names[CURVE_TOTAL] = {"commits per second", "p99, ms"};
    const double floor = curve == CURVE_RATE ? floor_rate(row, rounds) : floor_p99_ns(row, rounds) / 1e6;
    double most = floor;

    for (uint32_t i = 0; i < row->seconds.count; i++) {
        const double value = curve_value(&row->seconds.items[i], curve);
        most = value > most ? value : most;
    }

    most = most > 0.0 ? most : 1.0;
    const double bottom = top + PLOT_HEIGHT;
    (void)fprintf(file, "<text x=\"%.0f\" y=\"%.0f\">%u byte%s, spread %u%%, %u outstanding: %s</text>\n", PLOT_LEFT,
                  top - 8.0, row->point.bytes, plural_s(row->point.bytes), row->point.spread_percent,
                  row->point.outstanding, names[curve]);
    (void)fprintf(file, "<text x=\"%.0f\" y=\"%.0f\" text-anchor=\"end\">%.*f</text>\n", PLOT_LEFT - 6.0, top + 5.0,
                  curve == CURVE_RATE ? 0 : 1, most);
    (void)fprintf(file, "<path d=\"M%.1f,%.1fV%.1fH%.1f\" stroke=\"#888\" fill=\"none\"/>\n", PLOT_LEFT, top, bottom,
                  PLOT_LEFT + PLOT_WIDTH);
    if (floor > 0.0) {
        (void)fprintf(file, "<path d=\"M%.1f,%.1fH%.1f\" stroke=\"#c50\" stroke-dasharray=\"6\" fill=\"none\"/>\n",
                      PLOT_LEFT, bottom - floor / most * PLOT_HEIGHT, PLOT_LEFT + PLOT_WIDTH);
    }

    (void)fputs("<polyline stroke=\"#06c\" fill=\"none\" points=\"", file);
    for (uint32_t i = 0; i < row->seconds.count; i++) {
        (void)fprintf(file, "%.1f,%.1f ", PLOT_LEFT + PLOT_WIDTH * (i + 0.5) / row->seconds.count,
                      bottom - curve_value(&row->seconds.items[i], curve) / most * PLOT_HEIGHT);
    }
    (void)fputs("\"/>\n", file);
}

bool bench_sustained_plot(const struct bench_sustained *sustained, const char *path, struct dgraft_why *why)
{
    char *text = NULL;
    size_t size = 0;
    FILE *file = open_memstream(&text, &size);
    double top = PLOT_TOP;
    if (file != NULL) {
        (void)fprintf(file,
                      "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%.0f\" height=\"%.0f\" "
                      "font-family=\"sans-serif\" font-size=\"13\">\n<rect width=\"100%%\" height=\"100%%\" "
                      "fill=\"white\"/>\n",
                      PLOT_LEFT + PLOT_WIDTH + 20.0,
                      PLOT_TOP + sustained->row_count * CURVE_TOTAL * (PLOT_HEIGHT + PLOT_GAP));
        for (uint32_t i = 0; i < sustained->row_count * CURVE_TOTAL; i++) {
            draw_curve(file, &sustained->rows[i / CURVE_TOTAL], sustained->rounds, (enum curve)(i % CURVE_TOTAL), top);
            top += PLOT_HEIGHT + PLOT_GAP;
        }
        (void)fputs("</svg>\n", file);
    }

    const bool written = file != NULL && fclose(file) == 0 && cli_file_write(path, text, size);
    if (!written) {
        (void)snprintf(why->text, sizeof why->text, "cannot write %.400s: %s", path, strerror(errno));
    }

    free(text);
    return written;
}

/* When a member logs that its disk or its program is slow. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <string.h>

static struct rig_cluster cluster;
static unsigned lines;
static char last_line[200];

static void count_line(void *context, enum dgraft_log_level level, const char *text)
{
    (void)context;
    if (level == DGRAFT_LOG_WARNING && strstr(text, "is slow") != NULL) {
        lines++;
        (void)snprintf(last_line, sizeof last_line, "%s", text);
    }
}

static void begin(void)
{
    rig_open(&cluster, 1, 0, 0, 4000);
    cluster.nodes[1].options.sink.log = count_line;
    rig_start_all(&cluster);
}

static void end(void)
{
    rig_close(&cluster);
}

TestSuite(slowness, .init = begin, .fini = end);

/* Each second has two syncs, and so much time in two callbacks. */
static void run_seconds(unsigned seconds, uint64_t sync_ms, uint64_t apply_ms, uint64_t query_ms)
{
    struct metrics *metrics = &cluster.nodes[1].driver->base.metrics;
    for (; seconds > 0; seconds--) {
        dgraft_histogram_add(&metrics->sync, sync_ms * RIG_MS, 2);
        dgraft_metrics_time_callback(metrics, CALLBACK_APPLY, apply_ms * RIG_MS);
        dgraft_metrics_time_callback(metrics, CALLBACK_QUERY, query_ms * RIG_MS);
        rig_run(&cluster, 1000);
    }
}

Test(slowness, of_the_disk_is_logged_once_a_minute)
{
    run_seconds(25, 90, 0, 0);
    cr_assert_eq(lines, 0);
    run_seconds(60, 120, 0, 0);
    cr_assert(lines == 1 && strstr(last_line, "disk") != NULL, "%u: %s", lines, last_line);
    run_seconds(25, 120, 0, 0);
    cr_assert_eq(lines, 2);
}

Test(slowness, of_the_program_is_logged_with_its_busiest_callback)
{
    run_seconds(25, 1, 200, 500);
    cr_assert_eq(lines, 0);
    run_seconds(20, 1, 300, 600);
    cr_assert(lines == 1 && strstr(last_line, "query") != NULL, "%u: %s", lines, last_line);
}

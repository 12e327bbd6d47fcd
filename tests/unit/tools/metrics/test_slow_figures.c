/* The figures that `raftctl status --slow` takes from two readings of the metrics. */
#include "tools/common/metrics/metrics_merge.h"
#include "tools/common/metrics/slow.h"

#include <criterion/criterion.h>
#include <string.h>

static json_t *readings[2];
static struct status_view view = {.count = 1};
static struct slow_figures figures;

static void begin(void)
{
    readings[0] = json_object();
    readings[1] = json_object();
    view.rows[0].json = json_loads("{\"node\":1,\"leader\":1,\"commit\":9,\"applied\":5,\"last\":9,\"durable\":5,"
                                   "\"members\":[{\"id\":1},{\"id\":2,\"role\":\"learner\"},{\"id\":999}]}",
                                   0, NULL);
    status_row_read(&view.rows[0]);
}

static void end(void)
{
    json_decref(readings[0]);
    json_decref(readings[1]);
    json_decref(view.rows[0].json);
}

TestSuite(slow_figures, .init = begin, .fini = end);

/* `rest` follows the family's name in the series. */
static void add(const char *family, const char *rest, double before, double now)
{
    for (unsigned i = 0; i < 2; i++) {
        char text[400];
        (void)snprintf(text, sizeof text, "# TYPE dgraft_%s %s\ndgraft_%s%s %f\n", family,
                       rest[0] == '_' ? "histogram" : "gauge", family, rest, i == 0 ? before : now);
        cr_assert_eq(metrics_merge_add(readings[i], text, strlen(text)), 0);
    }
}

static const struct slow_member *take(void)
{
    slow_figures_take(readings[0], readings[1], 4, &view, &view.rows[0], &figures);
    cr_assert_eq(figures.count, 2);
    return figures.members;
}

static void add_syncs(void)
{
    add("sync_duration_seconds", "_sum{node=\"1\"}", 100, 102);
    add("sync_duration_seconds", "_count{node=\"1\"}", 1000, 1008);
}

Test(slow_figures, are_means_and_shares_of_the_interval)
{
    add_syncs();
    add("callback_seconds_total", "{node=\"1\",callback=\"query\"}", 7, 8);
    add("callback_seconds_total", "{node=\"1\",callback=\"save\"}", 0, 30);
    add("peer_round_trip_seconds", "_sum{node=\"1\",peer=\"2\"}", 1, 2);
    add("peer_round_trip_seconds", "_count{node=\"1\",peer=\"2\"}", 10, 18);

    const struct slow_member *members = take();
    cr_assert_float_eq(members[0].sync_s, 0.25, 1e-9);
    cr_assert_float_eq(members[0].shares[SLOW_QUERY], 0.25, 1e-9);
    cr_assert_float_eq(members[0].shares[SLOW_SAVE], 1, 1e-9);
    cr_assert_float_eq(members[0].queue, 4, 1e-9);
    cr_assert_float_eq(members[1].round_trip_s, 0.125, 1e-9);
    cr_assert(members[0].votes && !members[1].votes);
}

Test(slow_figures, are_unknown_where_an_older_member_measures_nothing)
{
    add("apply_duration_seconds", "_sum{node=\"1\"}", 0, 2);
    const struct slow_member *members = take();
    cr_assert_float_eq(members[0].shares[SLOW_APPLY], 0.5, 1e-9);
    cr_assert(members[0].shares[SLOW_QUERY] < SLOW_NONE && figures.applied_s < SLOW_NONE);

    json_t *json = slow_json(&figures);
    cr_assert(json_is_null(json_object_get(json, "applied_ms")));
    json_decref(json);
}

Test(slow_figures, are_unknown_after_a_restart)
{
    add_syncs();
    add("start_time_seconds", "{node=\"1\"}", 1700000000, 1700000003);
    cr_assert_lt(take()->sync_s, SLOW_NONE);
}

Test(slow_figures, include_a_sync_that_has_not_ended)
{
    add_syncs();
    add("disk_wait_seconds", "{node=\"1\"}", 0, 3);
    cr_assert_float_eq(take()->sync_s, 3, 1e-9);
    view.rows[0].durable = view.rows[0].last; /* a snapshot waits */
    cr_assert_float_eq(take()->sync_s, 0.25, 1e-9);
}

Test(slow_figures, have_the_quickest_round_trip_of_the_interval)
{
    add("peer_round_trip_seconds", "_bucket{node=\"1\",peer=\"2\",le=\"0.001\"}", 50, 50);
    add("peer_round_trip_seconds", "_bucket{node=\"1\",peer=\"2\",le=\"0.0025\"}", 50, 51);
    add("peer_round_trip_seconds", "_bucket{node=\"1\",peer=\"2\",le=\"0.005\"}", 50, 58);
    cr_assert_float_eq(take()[1].quickest_s, 0.0025, 1e-9);
}

Test(slow_figures, show_a_call_that_waits_for_a_callback_through_the_whole_interval)
{
    add("calls_under_way", "{node=\"1\"}", 1, 1);
    add("commit_index", "{node=\"1\"}", 9, 9);
    add("applied_index", "{node=\"1\"}", 5, 5);
    cr_assert_eq(json_object_set_new(view.rows[0].json, "healthy", json_true()), 0);
    cr_assert(take()->has_calls);
    cr_assert_not(take()->is_stuck, "it waits for its disk");

    view.rows[0].durable = 9;
    cr_assert(take()->is_stuck);
}

Test(slow_figures, take_the_pause_from_the_bucket_with_the_most_lateness)
{
    static const char *const bounds[] = {"0.001", "0.0025", "0.005", "0.01", "0.025",
                                         "0.05",  "0.1",    "0.25",  "0.5",  "+Inf"};
    static const double counts[] = {900, 950, 950, 950, 950, 950, 970, 971, 971, 971};
    for (size_t i = 0; i < sizeof counts / sizeof *counts; i++) {
        char rest[48];
        (void)snprintf(rest, sizeof rest, "_bucket{node=\"1\",le=\"%s\"}", bounds[i]);
        add("timer_lateness_seconds", rest, 7, 7 + counts[i]);
    }
    add("timer_lateness_seconds", "_sum{node=\"1\"}", 1, 3);
    add("applied_bytes_total", "{node=\"1\"}", 1000, 5000);

    const struct slow_member *members = take();
    cr_assert_float_eq(members[0].late_share, 0.5, 1e-9);
    cr_assert_float_eq(members[0].pause_s, 0.1, 1e-9);
    cr_assert_float_eq(members[1].late_share, SLOW_UNKNOWN, 1e-9);
    cr_assert_float_eq(figures.bytes, 4000, 1e-9);

    add("processor_wait_seconds_total", "{node=\"1\"}", 10, 13);
    cr_assert_float_eq(take()->late_share, 0.75, 1e-9);
}

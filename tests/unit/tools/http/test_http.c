/* The parts of the HTTP server that need no socket. tests/system/web has the rest. */
#include "tools/common/http/http_address.h"
#include "tools/common/http/http_state.h"
#include "tools/common/metrics/metrics_merge.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

static size_t add(json_t *families, const char *text)
{
    return metrics_merge_add(families, text, strlen(text));
}

static void expect_text(json_t *families, const char *expected)
{
    char *text = metrics_merge_text(families);
    cr_expect_str_eq(text, expected);
    free(text);
    json_decref(families);
}

Test(addresses, mean_loopback_unless_they_name_a_host)
{
    static const char *const good[][2] = {
        {"80", "127.0.0.1"}, {":80", "127.0.0.1"}, {"0.0.0.0:80", "0.0.0.0"}, {"[::]:80", "::"}, {"db1:80", "db1"}};
    static const char *const bad[] = {"", ":", "db1", "65536", "::1:80", "[::1]80", "[]:80", "0:80", "010.0.0.1:80"};
    struct http_address address;
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
        cr_expect(http_address_parse(good[i][0], &address) && address.port == 80 &&
                      strcmp(address.host, good[i][1]) == 0,
                  "%s", good[i][0]);
    }
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        cr_expect_not(http_address_parse(bad[i], &address), "%s", bad[i]);
    }
    cr_expect(http_address_matches(&address, "DB1:80") && http_address_matches(&address, "[::1]:80"));
    cr_expect_not(http_address_matches(&address, "127.0.0.1.example:80") || http_address_matches(&address, "[::1"));
}

Test(metrics, of_several_nodes_share_their_families)
{
    json_t *families = json_object();
    cr_expect_eq(add(families, "# HELP a A.\n# TYPE a gauge\na{node=\"1\"} 1\n# TYPE b counter\nb{n=\"\\\"} \"} 2\n"),
                 0);
    cr_expect_eq(add(families, "# HELP a Newer.\n# TYPE a gauge\na{node=\"2\"} 3\n"), 0);
    expect_text(families, "# HELP a A.\n# TYPE a gauge\na{node=\"1\"} 1\na{node=\"2\"} 3\n"
                          "# TYPE b counter\nb{n=\"\\\"} \"} 2\n");
}

Test(metrics, that_would_spoil_a_scrape_are_dropped)
{
    json_t *families = json_object();
    cr_expect_eq(add(families,
                     "a 0\n# TYPE a gauge\na 1\na 2\nab 1\na{n=\"\xff\"} 1\na{n=\"1\",n=\"2\"} 1\na{n=\"\\t\"} 1\n"
                     "a{n=\"1} 1\na{n=\"3\"} 0x1\na{n=\"4\"} 12"),
                 9);
    cr_expect_eq(add(families, "# TYPE a counter\na{n=\"5\"} 1\n"), 2);
    expect_text(families, "# TYPE a gauge\na 1\n");
}

#define BUCKETS(node, fast, all)                                                                                       \
    "# TYPE h histogram\nh_bucket{node=\"" #node "\",le=\"1\"} " #fast "\nh_bucket{node=\"" #node "\",le=\"3\"} " #all \
    "\nh_bucket{node=\"" #node "\",le=\"+Inf\"} " #all "\n"

Test(latency, is_that_of_the_last_round_whichever_nodes_restart_or_return)
{
    json_t *before = json_object();
    json_t *now = json_object();
    (void)add(before, BUCKETS(1, 100, 100) BUCKETS(2, 900, 900));
    (void)add(now, BUCKETS(1, 100, 110) BUCKETS(2, 0, 0) BUCKETS(3, 500, 500));
    cr_expect_float_eq(metrics_merge_quantile(before, now, "h", 0.5), 2, 1e-9);
    cr_expect_lt(metrics_merge_quantile(now, now, "h", 0.5), 0);
    json_decref(before);
    json_decref(now);
}

Test(history, keeps_the_newest_points_and_has_no_rate_after_a_restore)
{
    static struct http_history history;
    const uint64_t second = 1000000000;
    for (uint64_t i = 1; i <= 400; i++) {
        http_history_add(&history, (struct http_point){.at_ns = i * second, .commit = i < 400 ? 7 * i : 1});
    }
    json_t *points = http_history_json(&history, 400 * second);
    cr_expect_eq(json_array_size(points), 300);
    cr_expect_float_eq(json_real_value(json_object_get(json_array_get(points, 0), "age")), 299, 1e-9);
    cr_expect_float_eq(json_real_value(json_object_get(json_array_get(points, 298), "rate")), 7, 1e-9);
    cr_expect(json_is_null(json_object_get(json_array_get(points, 299), "rate")));
    json_decref(points);
}

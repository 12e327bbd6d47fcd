/* The log's time in a cluster of three whose clocks differ. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <dgraft/frame.h>
#include <string.h>

#define TODAY_NS (UINT64_C(1800000000) * NS_PER_S)
#define YEAR_NS  (365 * (int64_t)NS_PER_DAY)

static struct rig_cluster cluster;
static unsigned warnings;

static void count_warning(void *context, enum dgraft_log_level level, const char *line)
{
    (void)context;
    warnings += level == DGRAFT_LOG_WARNING && strstr(line, "clock of node 3") != NULL;
}

/* Node 3 campaigns first. */
static void prepare(void)
{
    rig_open(&cluster, 3, 0, 0, 700);
    cluster.wall_offset_ns = TODAY_NS;
    cluster.nodes[1].options.core.election_timeout_ns *= 5;
    cluster.nodes[2].options.core.election_timeout_ns *= 5;
    cluster.nodes[3].options.sink.log = count_warning;
}

static void expect_right_time(void)
{
    rig_commit(&cluster, 1);
    cr_assert_eq(rig_lead(&cluster), 3u);
    const uint64_t log_time_ns = cluster.nodes[3].driver->log.log_time_ns;
    const uint64_t right_ns = cluster.wall_offset_ns + cluster.now_ns;
    cr_assert(log_time_ns <= right_ns && log_time_ns > right_ns - 50 * RIG_MS, "it is off by %lld ms",
              (long long)(log_time_ns - right_ns) / (long long)RIG_MS);
}

Test(log_time, ignores_the_jump_of_the_leaders_clock_and_reports_it)
{
    prepare();
    rig_start_all(&cluster);
    expect_right_time();
    cluster.nodes[3].clock_error_ns = YEAR_NS;
    expect_right_time();

    rig_run(&cluster, 3000);
    expect_right_time();
    cr_assert_eq((rig_status(&cluster, 3).clock_error_ns + (int64_t)NS_PER_S / 2) / (int64_t)NS_PER_S,
                 YEAR_NS / (int64_t)NS_PER_S);
    cr_assert_eq(rig_status(&cluster, 1).clock_error_ns, 0);
    cr_assert_eq(warnings, 1);
    rig_close(&cluster);
}

Test(log_time, is_right_in_the_first_command_after_a_full_stop)
{
    for (int64_t sign = -1; sign <= 1; sign += 2) {
        prepare();
        rig_start_all(&cluster);
        expect_right_time();
        for (dgraft_node_id id = 1; id <= 3; id++) {
            rig_kill(&cluster, id, NULL, NULL);
        }

        cluster.wall_offset_ns += NS_PER_DAY;
        cluster.nodes[3].clock_error_ns = sign * YEAR_NS;
        rig_start_all(&cluster);
        expect_right_time();
        rig_close(&cluster);
    }
}

/* Lets only the datagrams about votes and entries reach node 3. */
static void hide_reports(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                         const uint8_t *bytes, size_t size)
{
    struct dgraft_frame frame;
    (void)context;
    (void)from;
    (void)to;
    const bool is_report = dgraft_frame_decode(bytes, size, NULL, 0, &frame) == DGRAFT_ACCEPT &&
                           (frame.header.type == DGRAFT_FRAME_ABOUT || frame.header.type == DGRAFT_FRAME_REPORT);
    cluster.cut = is_report ? dgraft_node_set_of(3) : 0;
}

Test(log_time, needs_no_other_datagram_than_the_votes)
{
    prepare();
    rig_start_all(&cluster);
    expect_right_time();
    rig_commit(&cluster, 3);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        rig_kill(&cluster, id, NULL, NULL);
    }

    cluster.nodes[3].clock_error_ns = YEAR_NS;
    cluster.overhear = hide_reports;
    rig_start_all(&cluster);
    expect_right_time();
    rig_close(&cluster);
}

Test(log_time, follows_clocks_that_are_all_set_later)
{
    prepare();
    cluster.wall_offset_ns = 0;
    rig_start_all(&cluster);
    expect_right_time();
    cluster.wall_offset_ns = TODAY_NS;
    rig_run(&cluster, 1200);
    expect_right_time();
    cr_assert_eq(warnings, 0);
    rig_close(&cluster);
}

/* The parts of a large commit, on simulated links. */
#include "tools/sqlite/member/sql_pace.h"
#include "tools/sqlite/state/sql_command.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <criterion/criterion.h>

#define MIB       (UINT64_C(1) << 20)
#define ANSWER_NS (2 * NS_PER_S)

struct link {
    uint64_t kbit_per_second;
    uint64_t latency_ms;
    uint64_t burst_bytes; /* pass at once */
};

struct sent {
    unsigned parts;
    uint64_t longest_ns;
};

static struct sql_pace pace;
static uint64_t now_ns = NS_PER_S;

static struct sent send_changes(struct link link, uint64_t bytes)
{
    struct sent sent = {0};
    for (uint64_t part; bytes > 0; bytes -= part, sent.parts++) {
        const size_t changes = sql_pace_part_bytes(&pace, now_ns) / SQL_CHANGE_BYTES_MAX;
        cr_assert_gt(changes, 0);
        part = dgraft_min(bytes, changes * SQL_CHANGE_BYTES_MAX);
        const uint64_t at_once = dgraft_min(part, link.burst_bytes);
        const uint64_t took_ns = link.latency_ms * NS_PER_MS + (part - at_once) * 8000000 / link.kbit_per_second;
        link.burst_bytes -= at_once;
        sql_pace_note(&pace, part, now_ns, now_ns + took_ns);
        now_ns += took_ns;
        sent.longest_ns = took_ns > sent.longest_ns ? took_ns : sent.longest_ns;
    }
    return sent;
}

Test(sql_pace, parts_leave_time_to_answer_on_slow_links)
{
    for (uint64_t rate = 250; rate <= 64000; rate *= 2) {
        pace = (struct sql_pace){0};
        cr_assert_lt(send_changes((struct link){rate, 20, 0}, 8 * MIB).longest_ns, ANSWER_NS * 3 / 4);
    }
}

Test(sql_pace, a_burst_is_not_taken_for_a_fast_link)
{
    for (uint64_t burst = 10000; burst <= 150000; burst += 10000) {
        pace = (struct sql_pace){0};
        cr_assert_lt(send_changes((struct link){1000, 1, burst}, 4 * MIB).longest_ns, ANSWER_NS);
    }
}

Test(sql_pace, a_fast_link_gets_the_largest_parts)
{
    const struct link fast = {1000000, 1, 0};
    cr_assert_leq(send_changes(fast, 20 * MIB).parts, 25);
    (void)send_changes(fast, 200);
    cr_assert_eq(send_changes(fast, MIB - 8192).parts, 1);
}

Test(sql_pace, an_old_measurement_is_trusted_only_if_it_was_slow)
{
    (void)send_changes((struct link){1000000, 1, 0}, 8 * MIB);
    now_ns += 5 * NS_PER_S;
    cr_assert_lt(send_changes((struct link){1000, 1, 0}, MIB).longest_ns, ANSWER_NS);
    (void)send_changes((struct link){100, 1, 0}, MIB);
    now_ns += 5 * NS_PER_S;
    cr_assert_lt(send_changes((struct link){100, 1, 0}, MIB).longest_ns, ANSWER_NS);
}

Test(sql_pace, a_long_round_trip_does_not_keep_parts_small)
{
    cr_assert_lt(send_changes((struct link){1000000, 900, 0}, 50 * MIB).parts, 80);
}

/* The majority's time, as node 1 finds it from the members' readings. */
#include "node/driver/log/clocks.h"

#include <criterion/criterion.h>

#define RIGHT (INT64_C(1800000000) * (int64_t)NS_PER_S)
#define YEAR  (365 * (int64_t)NS_PER_DAY)
#define HOUR  (3600 * (int64_t)NS_PER_S)

static struct clocks clocks = {.self = 1};
static dgraft_time_ns now_ns = NS_PER_S;
static dgraft_node_set voters = 7;
static int64_t own_error_ns;

static struct clock_reading reading(int64_t error_ns)
{
    return (struct clock_reading){.wall_ns = (uint64_t)(RIGHT + error_ns) + now_ns, .at_ns = now_ns};
}

static void turn(uint64_t after_ms)
{
    now_ns += after_ms * NS_PER_MS;
    dgraft_clocks_note_own(&clocks, reading(own_error_ns), voters);
}

static void set_own(int64_t error_ns)
{
    own_error_ns = error_ns;
    turn(1);
}

static void hear(dgraft_node_id id, int64_t error_ns)
{
    turn(1);
    dgraft_clocks_note_peer(&clocks, id, reading(error_ns));
}

/* Returns how wrong the time is that node 1 would use. */
static int64_t error_ns(void)
{
    return (int64_t)dgraft_clocks_time_ns(&clocks, reading(own_error_ns)) - (int64_t)reading(0).wall_ns;
}

Test(clocks, of_any_minority_are_outvoted)
{
    static const int64_t errors[] = {0, YEAR, -RIGHT};
    for (unsigned count = 3; count <= 7; count++) {
        unsigned cases = 1;
        for (unsigned i = 0; i < count; i++) {
            cases *= 3;
        }
        for (unsigned digits = 0; digits < cases; digits++) {
            unsigned wrong = digits % 3 != 0;
            clocks = (struct clocks){.self = 1};
            voters = (UINT64_C(1) << count) - 1;
            set_own(errors[digits % 3]);
            for (unsigned id = 2, left = digits / 3; id <= count; id++, left /= 3) {
                hear(id, errors[left % 3]);
                wrong += left % 3 != 0;
            }
            cr_assert(2 * wrong >= count || error_ns() == 0, "%u voters, case %u", count, digits);
        }
    }
}

Test(clocks, that_agree_give_the_own_time)
{
    set_own(400 * (int64_t)NS_PER_MS);
    hear(2, 0);
    hear(3, 0);
    cr_assert_eq(error_ns(), own_error_ns);
}

Test(clocks, of_two_running_voters_give_the_earlier_time)
{
    set_own(YEAR);
    hear(2, HOUR);
    cr_assert_eq(error_ns(), HOUR);
}

Test(clocks, of_a_voter_that_is_down_still_break_a_tie)
{
    hear(2, 0);
    hear(3, 0);
    turn(3600000);
    hear(2, -YEAR);
    cr_assert_eq(error_ns(), 0);
    hear(2, YEAR);
    cr_assert_eq(error_ns(), 0);
}

Test(clocks, that_are_wrong_one_after_the_other_form_no_majority)
{
    hear(2, 0);
    hear(3, YEAR);
    set_own(YEAR); /* the clock of 3 is right again, but it has not said so */
    cr_assert_eq(error_ns(), 0);
    hear(2, 0);
    cr_assert_eq(error_ns(), 0);
    set_own(0);
    hear(2, YEAR);
    cr_assert_eq(error_ns(), 0);
}

Test(clocks, that_are_set_later_are_followed_without_a_voter_that_is_down)
{
    set_own(-RIGHT);
    hear(2, -RIGHT);
    hear(3, -RIGHT);
    set_own(0);
    cr_assert_eq(error_ns(), -RIGHT);
    hear(2, 0);
    cr_assert_eq(error_ns(), 0);
}

Test(clocks, of_learners_do_not_count)
{
    hear(2, 0);
    hear(3, YEAR);
    hear(4, YEAR);
    hear(5, YEAR);
    cr_assert_eq(error_ns(), 0);
}

Test(clocks, of_an_only_voter_count_at_once)
{
    set_own(YEAR);
    hear(2, 0);
    hear(3, 0);
    voters = 1;
    turn(1);
    cr_assert_eq(error_ns(), YEAR);
    set_own(2 * YEAR);
    cr_assert_eq(error_ns(), 2 * YEAR);
}

Test(clocks, of_voters_that_send_none_count_as_agreeing)
{
    set_own(-RIGHT);
    set_own(0);
    cr_assert_eq(error_ns(), 0);
}

Test(clocks, that_always_show_zero_give_no_time)
{
    dgraft_clocks_note_own(&clocks, (struct clock_reading){.at_ns = now_ns}, voters);
    dgraft_clocks_note_peer(&clocks, 2, (struct clock_reading){.at_ns = now_ns});
    dgraft_clocks_note_peer(&clocks, 3, (struct clock_reading){.wall_ns = UINT64_MAX, .at_ns = now_ns});
    cr_assert_eq(dgraft_clocks_time_ns(&clocks, (struct clock_reading){.at_ns = now_ns + NS_PER_S}), 0);
}

Test(clocks, are_reported_only_if_newer_readings_confirm_the_difference)
{
    hear(2, -HOUR); /* both were queued during a pause */
    hear(3, -HOUR);
    cr_assert_eq(clocks.own_error_ns, 0);
    for (int second = 0; second < 3; second++) {
        turn(1000);
        hear(2, 0);
        hear(3, 0);
        cr_assert_eq(clocks.own_error_ns, 0);
    }

    set_own(-HOUR);
    turn(2000);
    hear(2, 0);
    cr_assert_eq(clocks.own_error_ns, -HOUR);
    set_own(0);
    cr_assert_eq(clocks.own_error_ns, 0);
}

Test(clocks, that_were_never_set_hold_nothing_back_in_a_bare_majority)
{
    voters = 31;
    hear(2, -RIGHT);
    hear(3, 0);
    cr_assert_eq(error_ns(), -RIGHT, "this cluster may never have known the time");

    clocks.log_time_is_set = true;
    hear(3, 0);
    cr_assert_eq(error_ns(), 0);
    hear(3, YEAR);
    cr_assert_eq(error_ns(), 0);
}

Test(clocks, that_were_never_set_confirm_no_other)
{
    clocks.log_time_is_set = true;
    hear(2, -RIGHT);
    hear(3, YEAR);
    cr_assert_eq(error_ns(), 0);
}

Test(clocks, are_judged_by_those_that_are_heard)
{
    voters = 31;
    for (int second = 0; second < 3; second++) {
        turn(1000);
        hear(2, -HOUR);
        hear(3, 0);
    }
    cr_assert(error_ns() == -HOUR && clocks.own_error_ns == 0);

    set_own(-HOUR);
    hear(2, 0);
    turn(2000);
    hear(3, 0);
    cr_assert_eq(clocks.own_error_ns, -HOUR);
}

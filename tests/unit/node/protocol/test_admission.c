/* The window and the cutoff, with a timeout of 2.4 s. The simulator's steady loads run them in members and clients. */
#include "node/protocol/admission.h"

#include <criterion/criterion.h>

#define MS      UINT64_C(1000000)
#define TIMEOUT (2400 * MS)

enum { TICKETS = 1000 };

static struct admission_window window;
static struct admission_cutoff cutoff;
static struct admission_ticket tickets[TICKETS];
static dgraft_time_ns now_ns = 1000 * MS;

static struct admission_times with_left(dgraft_time_ns left_ns)
{
    return (struct admission_times){TIMEOUT, now_ns + left_ns};
}

/* Begins as many commands as there is room for. Returns their number. */
static unsigned fill(dgraft_time_ns left_ns, uint64_t bytes)
{
    unsigned count = 0;
    while (count < TICKETS && dgraft_admission_has_room(&window, &cutoff, with_left(left_ns), now_ns)) {
        tickets[count++] = dgraft_admission_begin(&window, bytes, now_ns);
    }
    return count;
}

static void answer_alone(dgraft_time_ns latency_ns)
{
    struct admission_ticket ticket = dgraft_admission_begin(&window, 0, now_ns);
    now_ns += latency_ns;
    dgraft_admission_answered(&window, &ticket, now_ns);
}

static void answer_together(unsigned count, dgraft_time_ns latency_ns)
{
    now_ns += latency_ns;
    for (unsigned i = 0; i < count; i++) {
        dgraft_admission_answered(&window, &tickets[i], now_ns);
    }
}

static bool cuts_off(dgraft_time_ns left_ns)
{
    return dgraft_admission_cuts_off(&cutoff, with_left(left_ns), now_ns);
}

Test(admission, a_command_begins_if_those_ahead_pass_in_its_time)
{
    answer_alone(10 * MS);
    cr_assert_eq(fill(995 * MS, 0), 100);
    cr_assert(dgraft_admission_has_room(&window, &cutoff, (struct admission_times){.timeout_ns = 0}, now_ns));
}

Test(admission, large_commands_count_by_their_bytes)
{
    answer_alone(10 * MS); /* of 64 bytes, with its head */
    cr_assert_eq(fill(995 * MS, 1024 - 64), 7);
}

Test(admission, few_begin_before_the_first_answer_unless_that_is_slow)
{
    cr_assert_eq(fill(TIMEOUT, 0), 32);
    cr_assert_eq(fill(TIMEOUT / 4 * 3, 0), TICKETS);
}

Test(admission, commands_that_were_given_up_count_until_a_later_one_is_answered)
{
    answer_alone(10 * MS);
    const unsigned count = fill(995 * MS, 0);
    for (unsigned i = 0; i < count; i++) {
        dgraft_admission_given_up(&window, &tickets[i]);
    }
    cr_assert_eq(fill(995 * MS, 0), 1);

    answer_together(1, 1000 * MS);
    cr_assert_geq(fill(995 * MS, 0), 90);
}

Test(admission, an_open_shows_that_they_have_passed_too)
{
    answer_alone(10 * MS);
    const unsigned count = fill(995 * MS, 0);
    for (unsigned i = 0; i < count; i++) {
        dgraft_admission_given_up(&window, &tickets[i]);
    }
    dgraft_admission_note_drained(&window);
    cr_assert_eq(fill(995 * MS, 0), count);
}

Test(admission, a_burst_is_not_held_if_a_lone_command_takes_much_of_its_time)
{
    answer_alone(TIMEOUT / 5);
    cr_assert_eq(fill(TIMEOUT, 0), TICKETS);
}

Test(admission, one_slow_answer_only_halves_the_window)
{
    answer_alone(10 * MS);
    tickets[0] = dgraft_admission_begin(&window, 0, now_ns);
    tickets[1] = dgraft_admission_begin(&window, 0, now_ns);
    answer_together(1, 500 * MS);
    cr_assert_eq(fill(995 * MS, 0), 49);
}

Test(admission, the_cutoff_shrinks_the_window_to_a_third)
{
    answer_alone(10 * MS);
    dgraft_admission_note_timeout(&cutoff, with_left(0), now_ns);
    cr_assert_eq(fill(TIMEOUT, 0), 79);
}

/* Each round is one batch, which takes two fifths of the timeout whatever its size. */
Test(admission, the_window_grows_again_in_a_cutoff_if_the_cluster_has_only_become_slow)
{
    unsigned count = 0;
    answer_alone(10 * MS);
    for (unsigned round = 0; round < 40 && count < TICKETS; round++) {
        dgraft_admission_note_timeout(&cutoff, with_left(0), now_ns);
        count = fill(TIMEOUT, 0);
        answer_together(count, TIMEOUT / 5 * 2);
    }
    cr_assert_eq(count, TICKETS);
}

Test(admission, no_call_is_refused_without_a_timeout)
{
    cr_assert_not(cuts_off(MS));
}

Test(admission, a_call_needs_ever_more_time_left_from_the_first_turn_on)
{
    for (int i = 0; i < 10; i++) { /* an outage */
        now_ns += 500 * MS;
        dgraft_admission_note_timeout(&cutoff, with_left(0), now_ns);
    }
    cr_assert(cuts_off(799 * MS));
    cr_assert_not(cuts_off(800 * MS));

    now_ns += 500 * MS;
    cr_assert(cuts_off(1299 * MS));
    cr_assert_not(cuts_off(1300 * MS));

    now_ns += 850 * MS;
    cr_assert(cuts_off(2099 * MS));
    cr_assert_not(cuts_off(2100 * MS));
}

Test(admission, a_timeout_cuts_off_no_call_with_a_longer_one)
{
    dgraft_admission_note_timeout(&cutoff, (struct admission_times){TIMEOUT / 2, now_ns}, now_ns);
    cr_assert_not(cuts_off(MS));
}

Test(admission, the_cutoff_does_not_outlast_an_idle_time)
{
    dgraft_admission_note_timeout(&cutoff, with_left(0), now_ns);
    cr_assert(cuts_off(MS));
    now_ns += 2 * TIMEOUT;
    cr_assert_not(cuts_off(MS));

    dgraft_admission_note_timeout(&cutoff, with_left(0), now_ns);
    cr_assert_not(cuts_off(TIMEOUT / 2), "the next one begins mildly again");
}

Test(admission, the_cutoff_ends_with_a_timely_call_a_while_after_the_last_failure)
{
    dgraft_admission_note_timeout(&cutoff, with_left(0), now_ns);
    now_ns += TIMEOUT / 4 - 1;
    cr_assert_not(cuts_off(TIMEOUT));
    cr_assert(cuts_off(MS));

    now_ns += TIMEOUT / 4;
    cr_assert_not(cuts_off(TIMEOUT - MS));
    cr_assert_not(cuts_off(MS));
}

/* Lets a call get its turn every 10 ms, with this much time left. Returns for how long they are refused at the end. */
static dgraft_time_ns refused_lately_ns(dgraft_time_ns duration_ns, dgraft_time_ns left_ns)
{
    dgraft_time_ns refused_ns = 0;
    for (const dgraft_time_ns end_ns = now_ns + duration_ns; now_ns < end_ns; now_ns += 10 * MS) {
        refused_ns = cuts_off(left_ns) ? refused_ns + 10 * MS : 0;
        cr_assert_not(cuts_off(TIMEOUT), "its replacement has not waited");
    }
    return refused_ns;
}

Test(admission, the_cutoff_is_not_kept_on_by_calls_that_wait_for_a_fifth_of_their_timeout)
{
    dgraft_admission_note_timeout(&cutoff, with_left(0), now_ns);
    (void)refused_lately_ns(TIMEOUT, TIMEOUT / 2);
    cr_assert_eq(refused_lately_ns(TIMEOUT, TIMEOUT / 5 * 4), TIMEOUT);
    cr_assert_eq(refused_lately_ns(3 * TIMEOUT, TIMEOUT / 5 * 4), 0);
    cr_assert_not(cuts_off(MS), "the cutoff has ended");
}

Test(admission, the_cutoff_is_strict_again_if_the_queue_grows_under_the_mild_rule)
{
    dgraft_admission_note_timeout(&cutoff, with_left(0), now_ns);
    (void)refused_lately_ns(TIMEOUT, TIMEOUT / 4);
    cr_assert_eq(refused_lately_ns(TIMEOUT / 2 * 5, TIMEOUT / 5 * 4), 0);
    cr_assert(cuts_off(TIMEOUT / 2));
    cr_assert(cuts_off(TIMEOUT / 5 * 4));
}

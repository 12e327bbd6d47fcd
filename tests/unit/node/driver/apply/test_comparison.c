/* The judging of checkpoints, for orders of reports that a cluster of three cannot show. */
#include "node/driver/apply/comparison.h"

#include <criterion/criterion.h>

#define SECOND_NS UINT64_C(1000000000)

enum { SOUND = 7, FLAWED = 8 };

static struct comparison comparison;
static dgraft_time_ns now_ns = SECOND_NS;

/* Node 1 of four judges, after a checkpoint of its own or a report. */
static void add(dgraft_node_id id, dgraft_index last, uint64_t digest)
{
    const struct dgraft_report report = {
        .checkpoint = {.first = last, .last = last, .digest = digest, .has_digest = true}, .instance = 1};
    if (id == 1) {
        dgraft_comparison_add_own(&comparison, &report.checkpoint);
    } else {
        dgraft_comparison_add_report(&comparison, id, &report);
    }
    dgraft_comparison_judge(&comparison, 1, 0xf, now_ns);
}

/* Node 4 differs at entry 10, and node 3 has not reported in time. */
static void differ_without_majority(void)
{
    add(1, 10, SOUND);
    add(4, 10, FLAWED);
    now_ns += 2 * SECOND_NS;
    add(2, 10, SOUND);
    cr_assert_eq(comparison.differences[ASPECT_STATES].members, dgraft_node_set_of(4));
    cr_assert_eq(comparison.differences[ASPECT_STATES].minority, 0);
}

TestSuite(comparison, .init = differ_without_majority);

Test(comparison, names_the_minority_when_a_late_report_completes_the_majority)
{
    add(3, 10, SOUND);
    cr_assert_eq(comparison.differences[ASPECT_STATES].minority, dgraft_node_set_of(4));
}

Test(comparison, needs_no_absent_learner_for_a_majority)
{
    comparison.learners = dgraft_node_set_of(3);
    add(1, 20, SOUND);
    add(2, 20, SOUND);
    add(4, 20, FLAWED);
    cr_assert_eq(comparison.differences[ASPECT_STATES].minority, dgraft_node_set_of(4));
}

Test(comparison, names_the_minority_although_it_always_reports_first)
{
    add(4, 20, FLAWED);
    add(1, 20, SOUND);
    add(2, 20, SOUND);
    add(3, 20, SOUND);
    cr_assert_eq(comparison.differences[ASPECT_STATES].minority, dgraft_node_set_of(4));
}

Test(comparison, names_no_minority_for_a_difference_that_has_ended)
{
    add(1, 20, SOUND);
    add(4, 20, SOUND);
    add(3, 10, SOUND);
    cr_assert_eq(comparison.differences[ASPECT_STATES].members, 0);
    cr_assert_eq(comparison.differences[ASPECT_STATES].minority, 0);
}

Test(comparison, trusts_no_digest_that_a_diverged_member_has_reported)
{
    const struct dgraft_report distrusted = {
        .checkpoint = {.first = CHECKPOINT_DISTRUSTED, .last = 20, .digest = FLAWED, .has_digest = true},
        .instance = 1};
    for (dgraft_node_id id = 2; id <= 4; id++) {
        dgraft_comparison_add_report(&comparison, id, &distrusted);
    }
    dgraft_comparison_add_report(&comparison, 3, &(struct dgraft_report){.instance = 1}); /* it is being rebuilt */
    add(2, 10, SOUND);                                                                    /* a late report */
    add(1, 20, SOUND);
    cr_assert_eq(comparison.outvoted, 0);
    add(2, 20, FLAWED);
    cr_assert_eq(comparison.outvoted, 20);
}

Test(comparison, members_that_know_that_they_have_diverged_do_not_confirm_each_other)
{
    const struct dgraft_report distrusted = {
        .checkpoint = {.first = CHECKPOINT_DISTRUSTED, .last = 20, .digest = FLAWED, .has_digest = true},
        .instance = 1};
    comparison.learners = dgraft_node_set_of(4);
    comparison.discredited = dgraft_node_set_of(1);
    add(1, 20, FLAWED);
    for (dgraft_node_id id = 2; id <= 4; id++) {
        dgraft_comparison_add_report(&comparison, id, &distrusted);
        dgraft_comparison_judge(&comparison, 1, 0xf, now_ns);
        cr_assert_lt(comparison.confirmed, 20, "with member %u", id);
    }
    add(2, 20, FLAWED);
    cr_assert_eq(comparison.confirmed, 20);
}

Test(comparison, follows_a_member_that_rebuilds_its_state_at_the_same_entry)
{
    const struct dgraft_difference *states = &comparison.differences[ASPECT_STATES];
    add(3, 10, SOUND);
    add(4, 10, SOUND);
    cr_assert_eq(states->members, 0);
    add(4, 10, FLAWED);
    cr_assert(states->members == dgraft_node_set_of(4) && states->first <= states->last);
}

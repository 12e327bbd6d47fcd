/* The bound beside a state on a disk, on round numbers. The longest log is 9,600, the margin 2,000, and the share
 * 7,600. */
#include "node/driver/snapshot/bound_rule.h"

#include <criterion/criterion.h>

#define BEGIN UINT64_C(1000000)

/* All of the log is applied. */
static struct bound_facts log_of(uint64_t bytes)
{
    return (struct bound_facts){.volume_bytes = 16000,
                                .stored_bytes = 2200,
                                .snapshot_bytes = 2000,
                                .state_bytes = 2000,
                                .segment_bytes = 100,
                                .begin = BEGIN,
                                .after_snapshot = BEGIN,
                                .after_applied = BEGIN + bytes - 90,
                                .end = BEGIN + bytes,
                                .needs_entry = true};
}

static bool takes_entry(struct bound_facts facts)
{
    const uint64_t end = dgraft_bound_decide_on_disk(&facts).end;
    return end == 0 || end > facts.end;
}

static struct bound_facts without_space(struct bound_facts facts)
{
    facts.last_save = SAVE_LACKED_SPACE;
    return facts;
}

Test(bound_rule_disk, lets_entries_wait_without_a_notice_while_a_snapshot_is_coming)
{
    const struct bound_facts facts = log_of(7600);
    const struct bound_verdict verdict = dgraft_bound_decide_on_disk(&facts);
    cr_assert(takes_entry(log_of(7599)) && !takes_entry(facts));
    cr_assert(verdict.is_due && verdict.is_full);
    cr_assert_eq(verdict.notice_end, 0u);
    cr_assert_gt(verdict.earlier_terms_end, facts.end);
}

Test(bound_rule_disk, sends_the_notice_half_a_margin_before_the_end_if_none_is_coming)
{
    struct bound_facts facts = without_space(log_of(7000));
    cr_assert_eq(dgraft_bound_decide_on_disk(&facts).notice_end, BEGIN + 7600);
    cr_assert(takes_entry(without_space(log_of(8599))) && !takes_entry(without_space(log_of(8600))));

    facts = log_of(7000);
    facts.streams_backup = true;
    cr_assert_eq(dgraft_bound_decide_on_disk(&facts).notice_end, BEGIN + 7600);
}

/* A member avoids leading from there on, so unapplied entries must not move that offset. */
Test(bound_rule_disk, lets_a_member_lead_while_it_has_room_for_small_commands)
{
    struct bound_facts facts = without_space(log_of(8000));
    cr_assert_eq(dgraft_bound_decide_on_disk(&facts).small_end, BEGIN + 8600);
    facts.unapplied_bytes = 500;
    cr_assert_eq(dgraft_bound_decide_on_disk(&facts).small_end, BEGIN + 8600);
}

/* If the applied part of a segment counted, each new leader would reach its bound with its first entry, and hand
 * over. */
Test(bound_rule_disk, counts_only_unapplied_entries_three_times)
{
    struct bound_facts facts = log_of(7500);
    facts.needs_entry = false;
    facts.unapplied_bytes = 49;
    cr_assert(takes_entry(facts));
    facts.unapplied_bytes = 50;
    cr_assert_not(takes_entry(facts));
    facts.needs_entry = true;
    cr_assert(takes_entry(facts));
}

Test(bound_rule_disk, takes_an_entry_if_nothing_can_be_applied_or_freed)
{
    struct bound_facts facts = log_of(8000);
    facts.after_applied = BEGIN;
    cr_assert(takes_entry(facts));
}

Test(bound_rule_disk, takes_an_entry_while_a_started_follower_awaits_a_commit)
{
    struct bound_facts facts = log_of(8700);
    facts.needs_entry = false;
    facts.unapplied_bytes = 2000;
    cr_assert_not(takes_entry(facts));
    facts.awaits_commit = true;
    cr_assert_eq(dgraft_bound_decide_on_disk(&facts).end, BEGIN + 7600 + 1500);
}

Test(bound_rule_disk, leaves_room_for_a_leaders_snapshot_of_an_eighth_of_the_volume)
{
    struct bound_facts facts = without_space(log_of(16000 - 2000 - 3 * 100));
    facts.stored_bytes = facts.state_bytes = 100;
    facts.snapshot_bytes = 0;
    cr_assert_not(takes_entry(facts));
}

Test(bound_rule_disk, leaves_room_for_staged_parts_only_beyond_twice_the_state)
{
    struct bound_facts facts = without_space(log_of(3500));
    facts.staged_bytes = 500;
    cr_assert_eq(dgraft_bound_decide_on_disk(&facts).notice_end, BEGIN + 7600 - 2 * 500);
    facts.staged_bytes = 3000;
    cr_assert_eq(dgraft_bound_decide_on_disk(&facts).notice_end, BEGIN + 2 * 2000);
    cr_assert_not(dgraft_bound_decide_on_disk(&facts).is_due);
}

Test(bound_rule_disk, takes_entries_while_staged_parts_leave_no_room_for_a_snapshot)
{
    struct bound_facts facts = without_space(log_of(8600));
    facts.staged_bytes = 500;
    cr_assert_not(takes_entry(facts));
    facts.staged_bytes = 501;
    cr_assert(takes_entry(facts));
    cr_assert_leq(dgraft_bound_decide_on_disk(&facts).notice_end, facts.end);
}

Test(bound_rule_disk, stays_after_a_snapshot_that_is_larger_than_the_state)
{
    struct bound_facts facts = without_space(log_of(550));
    facts.stored_bytes = facts.state_bytes = 4900;
    facts.snapshot_bytes = 5400;
    cr_assert_not(takes_entry(facts));
}

Test(bound_rule_disk, has_no_bound_if_waiting_would_not_help)
{
    cr_assert(!takes_entry(without_space(log_of(9600))) && takes_entry(without_space(log_of(9601))));

    struct bound_facts facts = without_space(log_of(950));
    facts.stored_bytes = facts.snapshot_bytes = facts.state_bytes = 4933;
    cr_assert_not(takes_entry(facts));
    facts.state_bytes = 4934;
    cr_assert(takes_entry(facts));
    cr_assert_eq(dgraft_bound_decide_on_disk(&facts).tail_bytes_max, 100u / 8);

    facts = without_space(log_of(11000));
    facts.stored_bytes = 0;
    cr_assert(takes_entry(facts));
}

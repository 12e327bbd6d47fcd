/* The rule for the log's bound, on round numbers. The capacity is 15,000, the reserve 6,000, and the margin 500. */
#include "node/driver/snapshot/bound_rule.h"

#include <criterion/criterion.h>

#define BEGIN UINT64_C(1000000)

/* All of the log is applied, except for its last segment. */
static struct bound_facts log_of(uint64_t bytes)
{
    return (struct bound_facts){.volume_bytes = 16000,
                                .available_bytes = 16000,
                                .snapshot_bytes = 2500,
                                .state_bytes = 2500,
                                .segment_bytes = 100,
                                .entry_bytes_max = 300,
                                .begin = BEGIN,
                                .after_snapshot = BEGIN,
                                .after_applied = BEGIN + bytes - 100,
                                .end = BEGIN + bytes};
}

static uint64_t room_of(const struct bound_facts *facts)
{
    return dgraft_bound_decide(facts).end - BEGIN;
}

Test(bound_rule, leaves_the_reserve_and_the_margin_beside_the_newest_snapshot)
{
    struct bound_facts facts = log_of(5000);
    cr_assert_eq(room_of(&facts), 15000u - 2500 - 6000 - 500);
    facts.state_bytes = 7000;
    cr_assert_eq(room_of(&facts), 15000u - 2500 - 7000 - 500);
}

Test(bound_rule, leaves_two_reserves_beside_the_unapplied_entries)
{
    struct bound_facts facts = log_of(1000);
    facts.after_applied = BEGIN;
    cr_assert_eq(room_of(&facts), 15000u - 2 * 6000 - 500);
    cr_assert_eq(dgraft_bound_decide(&facts).proposals_end, BEGIN + 100 + 2500 / 4);
}

Test(bound_rule, wants_a_snapshot_at_two_thirds_of_the_share_if_it_frees_a_segment)
{
    struct bound_facts facts = log_of(3999);
    cr_assert_not(dgraft_bound_decide(&facts).is_due);
    facts = log_of(4000);
    cr_assert(dgraft_bound_decide(&facts).is_due && !dgraft_bound_decide(&facts).is_full);
    facts = log_of(6000);
    facts.after_snapshot = facts.after_applied;
    cr_assert(!dgraft_bound_decide(&facts).is_due && dgraft_bound_decide(&facts).is_full);
}

Test(bound_rule, takes_one_entry_only_if_nothing_can_be_applied_or_freed)
{
    struct bound_facts facts = log_of(7000);
    facts.needs_entry = true;
    cr_assert_eq(room_of(&facts), 6000u);
    facts.after_applied = BEGIN;
    cr_assert_eq(room_of(&facts), 7001u);
    cr_assert_eq(dgraft_bound_decide(&facts).proposals_end, BEGIN + 7001);
}

Test(bound_rule, keeps_less_for_a_program_that_refuses_to_save)
{
    struct bound_facts facts = log_of(8000);
    facts.last_save = SAVE_FAILED;
    cr_assert_eq(room_of(&facts), 15000u - 2500 - 15000 / 4 - 500);
    facts.state_bytes = 4000;
    cr_assert_eq(room_of(&facts), 15000u - 2500 - 5000 - 500);
    facts.state_bytes = 5500;
    cr_assert_eq(room_of(&facts), 6000u);
}

Test(bound_rule, counts_on_the_volume_after_other_files_have_taken_the_room)
{
    struct bound_facts facts = log_of(4000);
    facts.available_bytes = 8000;
    cr_assert_eq(room_of(&facts), 7500u - 2500 - 3000 - 500);
    facts.last_save = SAVE_LACKED_SPACE;
    cr_assert_eq(room_of(&facts), 14000u - 2500 - 5600 - 500);
    facts.backup_bytes = 2500;
    cr_assert_eq(room_of(&facts), 7500u - 2500 - 3000 - 500, "the backup will end");
}

Test(bound_rule, sets_no_bound_once_a_state_has_proved_too_large)
{
    struct bound_facts facts = log_of(1000);
    facts.snapshot_bytes = facts.state_bytes = 7500;
    cr_assert_eq(room_of(&facts), 150u);
    facts.last_save = SAVE_LACKED_SPACE;
    cr_assert_eq(dgraft_bound_decide(&facts).end, 0u);
}

Test(bound_rule, lets_entries_of_earlier_terms_pass_only_while_saves_fail)
{
    struct bound_facts facts = log_of(6000);
    cr_assert_eq(dgraft_bound_decide(&facts).earlier_terms_end, BEGIN + 6000);
    facts.last_save = SAVE_NOT_WRITTEN;
    cr_assert_eq(dgraft_bound_decide(&facts).earlier_terms_end, BEGIN + 6000 + 200 + 2500 / 4);
}

Test(bound_rule, tells_other_members_early_after_a_failure_and_at_the_bound_after_a_deferral)
{
    struct bound_facts facts = log_of(5500);
    facts.last_save = SAVE_NOT_WRITTEN;
    cr_assert_eq(dgraft_bound_decide(&facts).notice_end, 0u);
    facts.has_peers = true;
    cr_assert_eq(dgraft_bound_decide(&facts).notice_end, BEGIN + 6000 - 200 - 2500 / 4);
    cr_assert(dgraft_bound_decide(&facts).is_full);
    facts.last_save = SAVE_DEFERRED;
    cr_assert_eq(dgraft_bound_decide(&facts).notice_end, BEGIN + 15000 - 2500 - 15000 / 4 - 500);
    cr_assert(dgraft_bound_decide(&facts).all_terms_pass);
}

Test(bound_rule, is_overdue_only_by_the_applied_entries)
{
    struct bound_facts facts = log_of(4099);
    cr_assert(dgraft_bound_decide(&facts).is_due && !dgraft_bound_decide(&facts).is_overdue);
    facts = log_of(4100);
    cr_assert(dgraft_bound_decide(&facts).is_overdue);

    facts = log_of(6000); /* it is full, and the majority needs a slow follower */
    facts.after_applied = BEGIN + 3000;
    cr_assert(dgraft_bound_decide(&facts).is_due && !dgraft_bound_decide(&facts).is_overdue);
}

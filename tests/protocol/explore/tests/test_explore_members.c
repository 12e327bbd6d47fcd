/* Members that change in the explorer's model: what an operator may ask for, and what becomes of it in a search. */
#include "tests/protocol/explore/explore.h"
#include "tests/protocol/explore/explore_members.h"

#include <criterion/criterion.h>
#include <string.h>

static struct explore explore;
static struct explore_result result;

static void run(uint32_t nodes, uint32_t initial_members, uint8_t changes, uint8_t formats, uint8_t ticks)
{
    struct explore_options options;
    explore_options_defaults(&options);
    memset(options.budgets, 0, sizeof options.budgets);
    options.nodes = nodes;
    options.initial_members = initial_members;
    options.budgets[EXPLORE_BUDGET_TIMEOUTS] = 1;
    options.budgets[EXPLORE_BUDGET_TICKS] = ticks;
    options.budgets[EXPLORE_BUDGET_CHANGES] = changes;
    options.budgets[EXPLORE_BUDGET_FORMATS] = formats;
    options.in_order = true;
    cr_assert_null(explore_options_check(&options));
    explore_open(&explore, &options);
    explore_run(&explore, &result);
    cr_assert_null(result.finding, "%s", result.finding);
    cr_assert_eq(result.end, EXPLORE_END_WHOLE);
}

static void assert_prints(const struct explore_members *members, const char *wanted)
{
    static const uint8_t names[EXPLORE_NODES_MAX + 1] = {0, 1, 2, 3, 4, 5};
    char text[64] = "";
    FILE *out = fmemopen(text, sizeof text, "w");
    cr_assert_not_null(out);
    explore_members_print(members, names, out);
    (void)fclose(out);
    cr_assert_str_eq(text, wanted);
}

/* Returns whether a leader ever made this membership, as explore_members_print writes it. */
static bool was_made(const char *wanted)
{
    static const uint8_t names[EXPLORE_NODES_MAX + 1] = {0, 1, 2, 3, 4, 5};
    for (uint32_t number = 0; number < explore.nodes.members.count; number++) {
        const struct explore_members members =
            explore_members_get(&explore.nodes, explore_entry(1, EXPLORE_CONTENT_MEMBERS + number));
        char text[64] = "";
        FILE *out = fmemopen(text, sizeof text, "w");
        cr_assert_not_null(out);
        explore_members_print(&members, names, out);
        (void)fclose(out);
        if (strcmp(text, wanted) == 0) {
            return true;
        }
    }
    return false;
}

Test(explore_members, are_asked_for_what_makes_sense)
{
    struct explore_members now = {.voters = 3, .learners = 4, .stores = {0, 1, 0, 2}};
    struct explore_members target;
    assert_prints(&now, "{1,2?+3'}");
    cr_assert(explore_members_ask(&now, explore_change(EXPLORE_ASK_VOTER, 4, 1), &target));
    assert_prints(&target, "{1,2?+3',4^}");
    cr_assert_not(explore_members_ask(&now, explore_change(EXPLORE_ASK_VOTER, 3, 2), &target), "it is a member");
    cr_assert(explore_members_ask(&now, explore_change(EXPLORE_ASK_PROMOTE, 3, 2), &target));
    assert_prints(&target, "{1,2?+3'^}");
    cr_assert(explore_members_ask(&now, explore_change(EXPLORE_ASK_REMOVE, 3, 2), &target));
    assert_prints(&target, "{1,2?}");
    cr_assert(explore_members_ask(&now, explore_change(EXPLORE_ASK_DEMOTE, 1, 1), &target));
    assert_prints(&target, "{2?+1,3'}");
    now = target;
    cr_assert_not(explore_members_ask(&now, explore_change(EXPLORE_ASK_REMOVE, 2, 1), &target), "nobody would decide");
}

Test(explore_members, decide_by_both_halves_of_a_joint_membership)
{
    const struct explore_members joint = {.voters = 1 | 8, .outgoing = 1 | 2 | 4};
    cr_assert(explore_members_decide(&joint, 1 | 2 | 8));
    cr_assert_not(explore_members_decide(&joint, 1 | 8));
    cr_assert_not(explore_members_decide(&joint, 1 | 2 | 4));
}

/* The only initial member adds the other, which then may be alone. */
Test(explore_members, come_and_go_in_a_search)
{
    run(2, 1, 2, 0, 0);
    cr_assert(was_made("{1+2}"));
    cr_assert(was_made("{1,2/1}"));
    cr_assert(was_made("{1,2}"));
    cr_assert(was_made("{2/1,2}"));
    cr_assert(was_made("{2}"));
    explore_close(&explore);
}

/* Its next disk says that it replaces the one before, and the leader adds it again. */
Test(explore_members, whose_disk_was_replaced_vote_again)
{
    run(3, 3, 0, 1, 2);
    cr_assert(was_made("{1,2,3}"));
    cr_assert(was_made("{1,2+3^}"));
    cr_assert(was_made("{1,2+3'^}"));
    cr_assert(was_made("{1,2,3'}"));
    explore_close(&explore);
}

/* One test for each row of the table in sql_outcome.c, in its order. */
#include "tools/sqlite/member/sql_outcome.h"
#include "tools/sqlite/member/sql_report.h"

#include <criterion/criterion.h>

enum { PART = 1, COMMIT = 2 };

#define DONE       (1u << DGRAFT_REPLICA_DONE)
#define NOT_DONE   (1u << DGRAFT_REPLICA_NOT_DONE)
#define UNANSWERED (1u << DGRAFT_REPLICA_UNKNOWN | 1u << DGRAFT_REPLICA_GIVEN_UP)
#define ANY_END    (DONE | NOT_DONE | UNANSWERED)

static const struct sql_outcome_facts no_news = {.has_result = false};
static const struct sql_outcome_facts overtaken = {.ledger.is_overtaken = true};

/* Tries the facts with each command and each end of these sets, with and without a fence. */
static void expect_outcome(unsigned commands, unsigned ends, struct sql_outcome_facts facts, enum sql_outcome expected)
{
    for (unsigned command = PART; command <= COMMIT; command++) {
        for (facts.end = DGRAFT_REPLICA_DONE; facts.end <= DGRAFT_REPLICA_GIVEN_UP; facts.end++) {
            if ((commands & command) == 0 || (ends & 1u << facts.end) == 0) {
                continue;
            }

            facts.commits = command == COMMIT;
            facts.ledger.is_fenced = false;
            cr_expect_eq(sql_outcome_decide(&facts), expected, "command %u, end %d", command, (int)facts.end);
            facts.ledger.is_fenced = true;
            cr_expect_eq(sql_outcome_decide(&facts), expected, "command %u, end %d, fenced", command, (int)facts.end);
        }
    }
}

Test(sql_outcome, a_commit_in_the_ledger_is_ok_however_its_call_ends)
{
    struct sql_outcome_facts facts = {.ledger.has_commit = true};
    expect_outcome(COMMIT, ANY_END, facts, SQL_OUTCOME_OK);

    facts.has_result = true;
    expect_outcome(COMMIT, DONE, facts, SQL_OUTCOME_OK);
}

Test(sql_outcome, a_result_says_whether_the_command_was_accepted)
{
    struct sql_outcome_facts facts = {.has_result = true};
    expect_outcome(PART | COMMIT, DONE, facts, SQL_OUTCOME_CONFLICT);

    facts.is_accepted = true;
    expect_outcome(PART | COMMIT, DONE, facts, SQL_OUTCOME_OK);

    facts.ledger.is_overtaken = true;
    expect_outcome(PART | COMMIT, DONE, facts, SQL_OUTCOME_OK);
}

Test(sql_outcome, a_part_that_is_done_needs_no_result)
{
    expect_outcome(PART, DONE, no_news, SQL_OUTCOME_OK);
    expect_outcome(PART, DONE, overtaken, SQL_OUTCOME_OK);
}

Test(sql_outcome, an_overtaken_transaction_is_a_conflict)
{
    expect_outcome(COMMIT, ANY_END, overtaken, SQL_OUTCOME_CONFLICT);
    expect_outcome(PART, NOT_DONE | UNANSWERED, overtaken, SQL_OUTCOME_CONFLICT);
}

Test(sql_outcome, a_refused_call_or_an_unanswered_part_fails_without_a_fence)
{
    expect_outcome(PART | COMMIT, NOT_DONE, no_news, SQL_OUTCOME_CALL_FAILED);
    expect_outcome(PART, UNANSWERED, no_news, SQL_OUTCOME_CALL_FAILED);
}

Test(sql_outcome, a_commit_without_a_result_is_in_doubt)
{
    expect_outcome(COMMIT, DONE | UNANSWERED, no_news, SQL_OUTCOME_IN_DOUBT);
}

Test(sql_outcome, a_commit_that_arrives_before_its_fence_is_ok)
{
    cr_expect_eq(sql_outcome_from_ledger((struct sql_ledger_facts){.has_commit = true}), SQLITE_OK);
    cr_expect_eq(sql_outcome_from_ledger((struct sql_ledger_facts){.has_commit = true, .is_fenced = true}), SQLITE_OK);
}

Test(sql_outcome, a_fenced_or_overtaken_commit_is_not_done)
{
    cr_expect_eq(sql_outcome_from_ledger((struct sql_ledger_facts){.is_fenced = true}), SQL_NOT_DONE);
    cr_expect_eq(sql_outcome_from_ledger(overtaken.ledger), SQL_NOT_DONE);
}

Test(sql_outcome, a_commit_that_can_still_arrive_is_unknown)
{
    cr_expect_eq(sql_outcome_from_ledger(no_news.ledger), SQL_UNKNOWN);
}

/* One test for each row of the table that decides between NOT_DONE and UNKNOWN. */
#include "node/client/base/client_outcome.h"

#include <criterion/criterion.h>

/* Expects the outcomes of a request that was sent: if each attempt was answered, and if an earlier one was not. */
static void expect_row(enum request_class class_, enum client_ending ending, enum client_outcome_state if_answered,
                       enum client_outcome_state otherwise)
{
    struct outcome_facts facts = {.ending = ending, .class_ = class_, .sent = true};
    cr_expect_eq(dgraft_client_decide(&facts), if_answered, "class %d, ending %d", (int)class_, (int)ending);
    facts.may_be_done = true;
    cr_expect_eq(dgraft_client_decide(&facts), otherwise, "class %d, ending %d", (int)class_, (int)ending);
}

Test(outcomes, a_read_is_never_unknown)
{
    for (enum client_ending ending = ENDING_NOT_BEGUN; ending <= ENDING_DROPPED; ending++) {
        expect_row(CLASS_READ, ending, CLIENT_NOT_DONE, CLIENT_NOT_DONE);
    }
}

Test(outcomes, a_request_that_was_never_sent_is_not_done)
{
    for (enum client_ending ending = ENDING_NOT_BEGUN; ending <= ENDING_DROPPED; ending++) {
        const struct outcome_facts facts = {.ending = ending, .class_ = CLASS_COMMAND, .may_be_done = true};
        cr_expect_eq(dgraft_client_decide(&facts), CLIENT_NOT_DONE, "ending %d", (int)ending);
    }
}

Test(outcomes, a_refusal_of_all_attempts_ends_any_doubt)
{
    expect_row(CLASS_COMMAND, ENDING_REJECTED, CLIENT_NOT_DONE, CLIENT_NOT_DONE);
    expect_row(CLASS_COMMAND, ENDING_OUTDATED, CLIENT_NOT_DONE, CLIENT_NOT_DONE);
}

Test(outcomes, a_refusal_of_one_attempt_says_nothing_about_its_copies)
{
    expect_row(CLASS_OPERATION, ENDING_REFUSED, CLIENT_UNKNOWN, CLIENT_UNKNOWN);
    expect_row(CLASS_COMMAND, ENDING_REFUSED, CLIENT_UNKNOWN, CLIENT_UNKNOWN);
}

Test(outcomes, a_prompt_no_session_says_nothing_about_an_unanswered_attempt)
{
    expect_row(CLASS_COMMAND, ENDING_NO_SESSION_PROMPT, CLIENT_NOT_DONE, CLIENT_UNKNOWN);
}

Test(outcomes, any_other_ending_leaves_a_write_unknown)
{
    static const enum client_ending endings[] = {ENDING_NOT_BEGUN, ENDING_NO_ANSWER,  ENDING_NO_ADDRESS,
                                                 ENDING_DECLINED,  ENDING_NO_SESSION, ENDING_OTHER_CLUSTER,
                                                 ENDING_DROPPED};
    expect_row(CLASS_COMMAND, ENDING_TIMEOUT, CLIENT_UNKNOWN, CLIENT_UNKNOWN);
    expect_row(CLASS_OPERATION, ENDING_TIMEOUT, CLIENT_UNKNOWN, CLIENT_UNKNOWN);
    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        for (enum request_class class_ = CLASS_OPERATION; class_ <= CLASS_COMMAND; class_++) {
            expect_row(class_, endings[i], CLIENT_UNKNOWN, CLIENT_UNKNOWN);
        }
    }
}

/* The table that decides about a stored state keeps its rules for every combination of facts. */
#include "node/driver/private/reconcile_table.h"

#include <criterion/criterion.h>

enum { FLAGS = 9, ROWS = 11 };
enum {
    COMBINATIONS = (SOURCE_SNAPSHOT + 1) * (BOOKMARK_FOREIGN + 1) * (CONTENTS_DATA + 1) * (COPY_FAILED + 1) << FLAGS
};

static unsigned take(unsigned *number, unsigned values)
{
    const unsigned value = *number % values;
    *number /= values;
    return value;
}

static struct reconcile_facts facts_of(unsigned number)
{
    struct reconcile_facts facts;
    bool *const flags[FLAGS] = {&facts.is_lost,        &facts.is_past_bookmark, &facts.is_unsaved,
                                &facts.is_log_damaged, &facts.is_alone,         &facts.has_save,
                                &facts.has_clear,      &facts.has_is_empty,     &facts.wants_backup};
    facts.source = (enum reconcile_source)take(&number, SOURCE_SNAPSHOT + 1);
    facts.bookmark = (enum reconcile_bookmark)take(&number, BOOKMARK_FOREIGN + 1);
    facts.contents = (enum reconcile_contents)take(&number, CONTENTS_DATA + 1);
    facts.copy = (enum reconcile_copy)take(&number, COPY_FAILED + 1);
    for (unsigned i = 0; i < FLAGS; i++) {
        *flags[i] = take(&number, 2) != 0;
    }
    return facts;
}

typedef bool rule(const struct reconcile_facts *facts, enum reconcile_verdict verdict);

static void expect_always(rule *holds)
{
    for (unsigned number = 0; number < COMBINATIONS; number++) {
        const struct reconcile_facts facts = facts_of(number);
        const struct reconcile_decision decision = dgraft_reconcile_decide(&facts);
        if (!holds(&facts, decision.verdict)) {
            cr_assert_fail("combination %u gets verdict %d from row %u", number, decision.verdict, decision.row);
        }
    }
}

static bool can_rebuild(const struct reconcile_facts *facts)
{
    return facts->source == SOURCE_SNAPSHOT ||
           (facts->source != SOURCE_NO_DIRECTORY && facts->has_clear && !facts->is_unsaved);
}

static bool may_have_own_data(const struct reconcile_facts *facts)
{
    return facts->bookmark == BOOKMARK_NONE && !facts->is_lost && facts->contents != CONTENTS_EMPTY &&
           facts->wants_backup;
}

static bool replaces_only_with_a_source(const struct reconcile_facts *facts, enum reconcile_verdict verdict)
{
    return verdict != RECONCILE_REPLACE || (can_rebuild(facts) && !facts->is_log_damaged);
}

Test(reconcile_table, replaces_only_what_an_intact_directory_can_rebuild)
{
    expect_always(replaces_only_with_a_source);
}

/* A state that waits is replaced later, without another look. */
static bool protects_own_data(const struct reconcile_facts *facts, enum reconcile_verdict verdict)
{
    if (!may_have_own_data(facts) || (verdict != RECONCILE_REPLACE && verdict != RECONCILE_WAIT)) {
        return true;
    }
    return facts->copy == COPY_MADE || facts->copy == COPY_DAMAGED ||
           (!facts->has_is_empty && (!facts->is_alone || facts->copy == COPY_FAILED));
}

Test(reconcile_table, replaces_data_without_a_bookmark_only_after_a_backup)
{
    expect_always(protects_own_data);
}

static bool saves_only_own_data(const struct reconcile_facts *facts, enum reconcile_verdict verdict)
{
    return (verdict != RECONCILE_COMPARE && verdict != RECONCILE_BACK_UP) || may_have_own_data(facts);
}

Test(reconcile_table, backs_up_nothing_else)
{
    expect_always(saves_only_own_data);
}

static bool begins_only_without_data(const struct reconcile_facts *facts, enum reconcile_verdict verdict)
{
    return verdict != RECONCILE_BEGIN || (facts->bookmark == BOOKMARK_NONE && facts->source != SOURCE_SNAPSHOT &&
                                          (!facts->has_is_empty || facts->contents == CONTENTS_EMPTY));
}

Test(reconcile_table, applies_the_whole_log_to_no_state_that_is_known_to_have_data)
{
    expect_always(begins_only_without_data);
}

static bool resumes_what_fits(const struct reconcile_facts *facts, enum reconcile_verdict verdict)
{
    if (facts->source == SOURCE_NO_DIRECTORY) {
        return verdict != RECONCILE_RESUME || (facts->is_alone && facts->copy == COPY_MADE);
    }
    const bool fits = facts->bookmark == BOOKMARK_FITS && !facts->is_lost;
    return (verdict == RECONCILE_RESUME) == (fits && !(facts->is_past_bookmark && facts->is_log_damaged));
}

Test(reconcile_table, resumes_exactly_the_states_whose_bookmark_fits)
{
    expect_always(resumes_what_fits);
}

static bool adopts_the_snapshots_state(const struct reconcile_facts *facts, enum reconcile_verdict verdict)
{
    const bool is_same =
        facts->source == SOURCE_SNAPSHOT && facts->copy == COPY_IS_SNAPSHOT && may_have_own_data(facts);
    return verdict == RECONCILE_ASK_IS_EMPTY || (verdict == RECONCILE_ADOPT) == is_same;
}

Test(reconcile_table, leaves_a_state_alone_if_it_is_that_of_the_snapshot)
{
    expect_always(adopts_the_snapshots_state);
}

static bool refuses_strangers(const struct reconcile_facts *facts, enum reconcile_verdict verdict)
{
    const bool lacks_directory = facts->source == SOURCE_NO_DIRECTORY && facts->bookmark != BOOKMARK_NONE;
    return verdict == RECONCILE_REFUSE || (facts->bookmark != BOOKMARK_FOREIGN && !lacks_directory);
}

Test(reconcile_table, refuses_a_bookmark_of_another_directory)
{
    expect_always(refuses_strangers);
}

static bool recovers_from_a_crashed_load(const struct reconcile_facts *facts, enum reconcile_verdict verdict)
{
    if (!facts->is_lost || facts->bookmark == BOOKMARK_FOREIGN || !can_rebuild(facts)) {
        return true;
    }
    return verdict == (facts->is_log_damaged ? RECONCILE_WAIT : RECONCILE_REPLACE);
}

Test(reconcile_table, replaces_a_lost_state_without_room_or_an_operator)
{
    expect_always(recovers_from_a_crashed_load);
}

/* Each answer settles its question, and `is_empty` comes first. */
static bool asks_in_order(const struct reconcile_facts *facts, enum reconcile_verdict verdict)
{
    const bool must_ask = facts->has_is_empty && facts->contents == CONTENTS_NOT_ASKED;
    if (verdict == RECONCILE_ASK_IS_EMPTY) {
        return must_ask && facts->bookmark == BOOKMARK_NONE;
    }
    if (verdict == RECONCILE_COMPARE || verdict == RECONCILE_FOUND) {
        return !must_ask && facts->copy == COPY_NOT_TRIED &&
               (verdict == RECONCILE_FOUND) == (facts->source == SOURCE_NO_DIRECTORY);
    }
    return verdict != RECONCILE_BACK_UP ||
           (!must_ask && (facts->copy == COPY_DIFFERS || facts->copy == COPY_IS_SNAPSHOT));
}

Test(reconcile_table, asks_for_each_fact_once)
{
    expect_always(asks_in_order);
}

Test(reconcile_table, uses_every_row)
{
    unsigned rows = 0;
    for (unsigned number = 0; number < COMBINATIONS; number++) {
        const struct reconcile_facts facts = facts_of(number);
        rows |= 1u << dgraft_reconcile_decide(&facts).row;
    }
    cr_assert_eq(rows, (1u << (ROWS + 1)) - 2);
}

/* What a node asks others for if entries are damaged, and what it answers. */
#include "core_snapshot_rig.h"

#include <criterion/criterion.h>

static struct dgraft_action_send asked(struct rig *rig, dgraft_index first, dgraft_index last,
                                       struct dgraft_position anchor)
{
    struct dgraft_message message = {.type = DGRAFT_MESSAGE_FETCH, .from = 3, .term = 3};
    message.u.fetch = (struct dgraft_fetch){.first = first, .last = last, .anchor = anchor};
    rig_receive(rig, message);
    const struct dgraft_action_send *send = rig_sent(rig, DGRAFT_MESSAGE_FETCH_ANSWER, 3);
    cr_assert_not_null(send);
    return *send;
}

static void says(struct dgraft_action_send send, enum dgraft_fetch_verdict verdict, dgraft_index first,
                 dgraft_index last)
{
    cr_assert_eq(send.message.u.fetch_answer.verdict, verdict, "%d", (int)send.message.u.fetch_answer.verdict);
    cr_assert_eq(send.message.u.fetch_answer.first, first);
    cr_assert_eq(send.last.index, last);
}

Test(fetches, are_answered_if_the_log_has_the_anchor)
{
    struct rig rig;
    rig_open(&rig, &(struct rig_start){.self = 1,
                                       .voters = 3,
                                       .term = 3,
                                       .last = 9,
                                       .commit = 4,
                                       .runs = {{1, 1}, {4, 2}, {8, 3}},
                                       .run_count = 3});
    says(asked(&rig, 4, 6, (struct dgraft_position){7, 2}), DGRAFT_FETCH_HAVE, 4, 6);
    says(asked(&rig, 9, 9, (struct dgraft_position){9, 3}), DGRAFT_FETCH_HAVE, 9, 9);
    says(asked(&rig, 4, 6, (struct dgraft_position){7, 1}), DGRAFT_FETCH_HAVE_NOT, 4, 0);
    says(asked(&rig, 8, 9, (struct dgraft_position){10, 3}), DGRAFT_FETCH_HAVE_NOT, 8, 0);
    rig_close(&rig);
}

Test(fetches, are_answered_beside_damage_of_ones_own)
{
    struct rig rig;
    rig_open_damaged(&rig, 5, 6, 9);
    says(asked(&rig, 4, 7, (struct dgraft_position){8, 3}), DGRAFT_FETCH_HAVE, 4, 4);
    says(asked(&rig, 5, 7, (struct dgraft_position){8, 3}), DGRAFT_FETCH_HAVE, 7, 7);
    says(asked(&rig, 5, 6, (struct dgraft_position){7, 2}), DGRAFT_FETCH_DAMAGED, 5, 0);
    says(asked(&rig, 8, 8, (struct dgraft_position){9, 3}), DGRAFT_FETCH_HAVE, 8, 8);
    rig_close(&rig);
}

/* A node that asks may take a candidate that has been elected since for a leader that said it. */
Test(fetches, are_told_where_the_logs_part_by_leaders_only)
{
    static const struct dgraft_position unknown = {0, 0};
    struct rig rig;
    struct dgraft_message message = {.type = DGRAFT_MESSAGE_FETCH, .from = 3, .term = 3};
    rig_open(&rig, &(struct rig_start){
                       .self = 1, .voters = 3, .term = 3, .last = 4, .runs = {{1, 1}, {4, 2}}, .run_count = 2});
    message.u.fetch = (struct dgraft_fetch){5, 6, {7, 3}};
    rig_wake_at(&rig, rig.actions->wake_at_ns);
    rig_receive(&rig, rig_vote_reply(DGRAFT_MESSAGE_PRE_VOTE_GRANT, 2, 3, 4));
    rig_durable(&rig);
    cr_assert_eq(rig_status(&rig).role, DGRAFT_ROLE_CANDIDATE);
    rig_receive(&rig, message);
    const struct dgraft_action_send *send = rig_sent(&rig, DGRAFT_MESSAGE_FETCH_ANSWER, 3);
    cr_assert_eq(send->message.u.fetch_answer.verdict, DGRAFT_FETCH_HAVE_NOT);
    cr_assert(dgraft_position_equal(send->message.u.fetch_answer.here, unknown));
    rig_receive(&rig, rig_vote_reply(DGRAFT_MESSAGE_VOTE_GRANT, 2, 4, 4));
    cr_assert_eq(rig_status(&rig).role, DGRAFT_ROLE_LEADER);
    rig_receive(&rig, message);
    send = rig_sent(&rig, DGRAFT_MESSAGE_FETCH_ANSWER, 3);
    cr_assert(dgraft_position_equal(send->message.u.fetch_answer.here, (struct dgraft_position){5, 4}));
    rig_close(&rig);
}

/* The wire's decoder refuses them; a host may have one of its own. */
Test(fetches, that_no_log_could_ask_for_are_not_answered)
{
    struct rig rig;
    static const struct dgraft_fetch wrong[] = {{0, 1, {2, 1}}, {2, 1, {2, 1}}, {1, 3, {2, 1}},
                                                {1, 1, {3, 1}}, {1, 1, {2, 0}}, {1, 1, {2, 4}}};
    struct dgraft_message message = {.type = DGRAFT_MESSAGE_FETCH, .from = 3, .term = 3};
    rig_open_damaged(&rig, 5, 6, 9);
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        message.u.fetch = wrong[i];
        rig_receive(&rig, message);
        cr_assert_eq(rig_sends(&rig, DGRAFT_MESSAGE_FETCH_ANSWER), 0u, "%zu", i);
    }
    rig_close(&rig);
}

/* A log that is older than the change that made 9 a member has the same entries. */
Test(fetches, of_a_node_that_is_not_known_as_a_member_are_answered)
{
    struct rig rig;
    struct dgraft_message message = {.type = DGRAFT_MESSAGE_FETCH, .from = 9, .term = 3};
    rig_open_damaged(&rig, 5, 6, 9);
    message.u.fetch = (struct dgraft_fetch){.first = 1, .last = 1, .anchor = {2, 1}};
    rig_receive(&rig, message);
    const struct dgraft_action_send *send = rig_sent(&rig, DGRAFT_MESSAGE_FETCH_ANSWER, 9);
    cr_assert_not_null(send);
    says(*send, DGRAFT_FETCH_HAVE, 1, 1);
    rig_close(&rig);
}

/* The anchor of entries `first` to `last`, which are damaged. `known` is the term of the last of them; 0: unknown. The
 * log is 1 to 3 of term 1, 4 to 7 of term 2, 8 of term 3. */
static struct dgraft_position anchor_of(dgraft_index first, dgraft_index last, dgraft_term known)
{
    static const dgraft_term terms[] = {0, 1, 1, 1, 2, 2, 2, 2, 3};
    struct rig rig;
    struct rig_start start = {.self = 1,
                              .voters = 3,
                              .term = 3,
                              .last = 8,
                              .commit = 7,
                              .damage = {{first, last, {last + 1, terms[last + 1]}}},
                              .damage_count = 1};
    for (dgraft_index index = 1; index <= 8; index++) {
        const dgraft_term term = index < first || index > last ? terms[index] : index == last ? known : 0;
        if (start.run_count == 0 || start.runs[start.run_count - 1].term != term) {
            start.runs[start.run_count++] = (struct dgraft_term_run){index, term};
        }
    }
    rig_open(&rig, &start);
    const struct dgraft_position anchor = rig_status(&rig).damage[0].damage.anchor;
    rig_close(&rig);
    return anchor;
}

/* 1. 1 led term 3 and wrote entry 8, which no other node received. 2. 7 is committed, and damaged on 1. 3. Node 2 holds
 * 7, but not 8. */
Test(fetches, are_for_a_log_that_holds_the_last_damaged_entry_if_its_term_is_known)
{
    cr_assert(dgraft_position_equal(anchor_of(7, 7, 2), (struct dgraft_position){7, 2}));
    cr_assert(dgraft_position_equal(anchor_of(6, 7, 2), (struct dgraft_position){7, 2}));
    cr_assert(dgraft_position_equal(anchor_of(5, 6, 0), (struct dgraft_position){6, 2}), "4 and 7 are of one term");
    cr_assert(dgraft_position_equal(anchor_of(7, 7, 0), (struct dgraft_position){8, 3}), "it may be of term 2 or 3");
}

/* 2 may hold the entry after the damage, and its last one may be damaged there, too. */
Test(fetches, are_for_either_anchor)
{
    struct rig rig;
    uint32_t asked_for[10] = {0};
    rig_open_damaged(&rig, 5, 6, 9);
    for (int i = 0; i < 100; i++) {
        const struct dgraft_action_send *send = rig_sent(&rig, DGRAFT_MESSAGE_FETCH, 2);
        asked_for[send == NULL ? 0 : send->message.u.fetch.anchor.index]++;
        rig_wake_at(&rig, rig.actions->wake_at_ns);
    }
    cr_assert_gt(asked_for[6], 10u);
    cr_assert_gt(asked_for[7], 10u);
    rig_close(&rig);
}

/* The log held (7, 2). */
Test(fetches, bring_back_only_the_entry_that_was_damaged)
{
    struct rig rig;
    struct rig_start start = {.self = 1,
                              .voters = 3,
                              .term = 3,
                              .last = 8,
                              .commit = 5,
                              .runs = {{1, 1}, {4, 2}, {6, 0}, {7, 2}, {8, 3}},
                              .run_count = 5,
                              .damage = {{6, 7, {8, 3}}},
                              .damage_count = 1};
    struct dgraft_entry entries[2] = {{.index = 6, .term = 2, .kind = DGRAFT_ENTRY_COMMAND},
                                      {.index = 7, .term = 3, .kind = DGRAFT_ENTRY_COMMAND}};
    struct dgraft_message message = {.type = DGRAFT_MESSAGE_FETCH_ANSWER, .from = 2, .term = 3};
    message.u.fetch_answer = (struct dgraft_fetch_answer){
        .verdict = DGRAFT_FETCH_HAVE, .first = 6, .anchor = {7, 2}, .entries = entries, .count = 2};
    rig_open(&rig, &start);
    rig_receive(&rig, message);
    cr_assert_null(rig_action(&rig, DGRAFT_ACTION_MEND, 0), "(7, 3) is another entry");
    entries[1].term = 2;
    message.u.fetch_answer.anchor = (struct dgraft_position){7, 3};
    rig_receive(&rig, message);
    cr_assert_null(rig_action(&rig, DGRAFT_ACTION_MEND, 0), "from a log that holds another entry");
    message.u.fetch_answer.anchor = (struct dgraft_position){7, 2};
    rig_receive(&rig, message);
    cr_assert_not_null(rig_action(&rig, DGRAFT_ACTION_MEND, 0));
    rig_close(&rig);
}

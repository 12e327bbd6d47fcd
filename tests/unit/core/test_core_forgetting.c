/* Nodes that forgot what they had promised: docs/decisions/0012-forgetting.md. Whole clusters of them are in
 * tests/protocol/script/. */
#include "core_rig.h"

#include <criterion/criterion.h>

#define SET(...) set_of((const dgraft_node_id[]){__VA_ARGS__, 0})

static dgraft_node_set set_of(const dgraft_node_id *ids)
{
    dgraft_node_set set = 0;
    for (; *ids != 0; ids++) {
        set |= dgraft_node_set_of(*ids);
    }
    return set;
}

static struct dgraft_message said_by(struct dgraft_message message, uint64_t store, uint32_t generation)
{
    message.store = store;
    message.generation = generation;
    return message;
}

/* Node 3 of three, whose disk id was 300 and is 333 since it forgot. */
static void open_forgetful(struct rig *rig, const struct dgraft_membership *membership)
{
    rig_open(rig, &(struct rig_start){.self = 3,
                                      .membership = *membership,
                                      .term = 2,
                                      .last = 5,
                                      .commit = 1,
                                      .runs = {{1, 1}, {4, 2}},
                                      .run_count = 2,
                                      .store = 333,
                                      .generation = 1});
}

Test(forgetting, takes_the_vote_and_the_candidacy)
{
    const struct dgraft_membership known[] = {{.index = 1, .voters = SET(1, 2, 3), .stores = {100, 200, 300}},
                                              {.index = 1, .voters = SET(1, 2, 3)}};
    for (int i = 0; i < 2; i++) {
        struct rig rig;
        open_forgetful(&rig, &known[i]);
        cr_assert_eq(rig.actions->wake_at_ns, UINT64_MAX, "it never campaigns");
        cr_assert(rig_status(&rig).recovering);
        rig_receive(&rig, rig_pre_vote_request(2, 3, 9, 2));
        const struct dgraft_action_send *answer = rig_sent(&rig, DGRAFT_MESSAGE_PRE_VOTE_REFUSE, 2);
        cr_assert_not_null(answer);
        cr_assert_eq(answer->message.u.vote_reply.reason, DGRAFT_REFUSE_RECOVERING);
        cr_assert_eq(answer->message.store, 333u);
        cr_assert_eq(answer->message.generation, 1u);
        rig_receive(&rig, rig_vote_request(2, 3, 9, 3));
        cr_assert_eq(rig_count(&rig, DGRAFT_ACTION_WRITE), 0u);
        cr_assert_null(rig_sent(&rig, DGRAFT_MESSAGE_VOTE_GRANT, 2));
        cr_assert_eq(rig_status(&rig).vote, 0u);
        rig_close(&rig);
    }
}

Test(joined_disks, do_not_take_an_initial_members_place_in_a_membership_that_names_no_disk_id)
{
    for (int joined = 0; joined < 2; joined++) {
        struct rig rig;
        rig_open(&rig, &(struct rig_start){.self = 3, .voters = 3, .term = 2, .store = 333, .joined = joined != 0});
        cr_assert_eq(rig.actions->wake_at_ns == UINT64_MAX, joined != 0, "only an initial member campaigns");
        rig_close(&rig);
    }
}

Test(forgetting, is_over_for_a_disk_id_that_is_written_down)
{
    struct rig rig;
    open_forgetful(&rig, &(struct dgraft_membership){.index = 1, .voters = SET(1, 2, 3), .stores = {100, 200, 333}});
    rig_receive(&rig, rig_vote_request(2, 3, 9, 3));
    rig_durable(&rig);
    cr_assert_not_null(rig_sent(&rig, DGRAFT_MESSAGE_VOTE_GRANT, 2));
    rig_close(&rig);
}

/* 1. 3, which had forgotten and was accepted again, leads {1,3} and removes itself. 2. That is not committed: 1 has
 * only the joint membership, and a shorter log. 3. Only 3 can lead, and 1 needs to be asked by the disk that it knows.
 */
Test(forgetting, is_over_for_a_member_whose_own_removal_is_uncommitted)
{
    struct rig rig;
    const struct rig_start start = {
        .self = 3,
        .membership = {.index = 5, .voters = SET(1), .stores = {100}},
        .before = {.index = 4, .voters = SET(1), .outgoing = SET(1, 3), .stores = {100, 333}},
        .term = 2,
        .last = 5,
        .commit = 4,
        .runs = {{1, 1}, {4, 2}},
        .run_count = 2,
        .store = 333,
        .generation = 1};
    rig_open(&rig, &start);
    cr_assert(!rig_status(&rig).recovering);
    rig_wake_at(&rig, rig.actions->wake_at_ns);
    cr_assert_not_null(rig_sent(&rig, DGRAFT_MESSAGE_PRE_VOTE_REQUEST, 1));
    rig_close(&rig);
}

/* Node 1 leads 2 and 3 in term 3; all of the log, 1 to 6, is committed and was acknowledged by disk 300. */
static void open_leader(struct rig *rig)
{
    rig_open(rig, &(struct rig_start){.self = 1,
                                      .membership = {.index = 1, .voters = SET(1, 2, 3), .stores = {100, 200, 300}},
                                      .term = 2,
                                      .last = 5,
                                      .commit = 1,
                                      .runs = {{1, 1}, {4, 2}},
                                      .run_count = 2,
                                      .store = 100});
    rig_lead_and_commit(rig);
    rig_receive(rig, said_by(rig_ack(3, 3, 6, 1), 300, 0));
    cr_assert_eq(rig_status(rig).peers[1].match, 6u);
}

/* 30 ms pass; only 2 answers. */
static void pass_without(struct rig *rig)
{
    rig_wake_at(rig, rig->now + 30 * MS);
    rig_durable(rig);
    const struct dgraft_core_status status = rig_status(rig);
    rig_receive(rig, said_by(rig_ack(2, 3, status.last.index, status.round), 200, 0));
}

/* 30 ms pass; 2 answers, and what is left of 3 refuses. `known`: disk 300 lives, and the other word is a late one. */
static void pass(struct rig *rig, bool known)
{
    pass_without(rig);
    const struct dgraft_core_status status = rig_status(rig);
    const struct dgraft_position at = {3, 1};
    rig_receive(rig, said_by(rig_refuse(3, 3, 5, at, status.round), 333, 1));
    if (known) {
        rig_receive(rig, said_by(rig_ack(3, 3, status.last.index, status.round), 300, 0));
    }
}

static struct dgraft_membership in_force(const struct rig *rig)
{
    return *dgraft_core_membership(rig->core);
}

Test(forgetting, makes_a_voter_a_learner_whose_acknowledgements_begin_anew)
{
    struct rig rig;
    open_leader(&rig);
    pass(&rig, false);
    cr_assert(rig_status(&rig).peers[1].recovering);
    for (int i = 0; i < 20 && in_force(&rig).index == 1; i++) {
        pass(&rig, false);
    }
    cr_assert_eq(in_force(&rig).outgoing, SET(1, 2, 3), "voters change by joint consensus only");
    cr_assert_eq(in_force(&rig).voters, SET(1, 2));
    cr_assert_eq(in_force(&rig).learners, SET(3));
    cr_assert_eq(in_force(&rig).promote, SET(3));
    cr_assert_eq(in_force(&rig).stores[2], 300u, "as long as 3 is a voter of the old half, it is the old disk");
    for (int i = 0; i < 20 && in_force(&rig).outgoing != 0; i++) {
        pass(&rig, false);
    }
    cr_assert_eq(in_force(&rig).outgoing, 0u);
    cr_assert_eq(in_force(&rig).voters, SET(1, 2));
    cr_assert_eq(in_force(&rig).stores[2], 333u);
    cr_assert_eq(rig_status(&rig).peers[1].match, 0u, "what disk 300 had is not what disk 333 has");
    rig_receive(&rig, said_by(rig_ack(3, 3, 6, rig_status(&rig).round), 300, 0));
    cr_assert_eq(rig_status(&rig).peers[1].match, 0u);
    rig_close(&rig);
}

Test(forgetting, is_not_believed_while_the_known_disk_answers)
{
    struct rig rig;
    open_leader(&rig);
    for (int i = 0; i < 20; i++) {
        pass(&rig, true);
    }
    cr_assert_eq(in_force(&rig).index, 1u);
    cr_assert_eq(rig_status(&rig).peers[1].foreign_store, 333u);
    cr_assert_not(rig_status(&rig).peers[1].recovering);
    rig_close(&rig);
}

/* 1. 1 and 3 are down. Somebody starts a replacement disk for 3, and removes it again. 2. 1 returns, and leads with 2.
 * 3. While the good disk of 3 is still down, the members are changed. */
Test(forgetting, of_a_replacement_that_is_gone_displaces_no_good_disk)
{
    struct rig rig;
    open_leader(&rig);
    pass(&rig, false);
    cr_assert(rig_status(&rig).peers[1].recovering);
    for (int i = 0; i < 20; i++) {
        pass_without(&rig);
    }
    struct dgraft_membership more = in_force(&rig);
    more.learners = SET(4);
    cr_assert_eq(rig_change(&rig, more), 0);
    for (int i = 0; i < 20; i++) {
        pass_without(&rig);
    }
    cr_assert_eq(in_force(&rig).voters, SET(1, 2, 3));
    cr_assert_eq(in_force(&rig).learners, SET(4));
    cr_assert_eq(in_force(&rig).stores[2], 300u);
    pass(&rig, false);
    cr_assert_eq(in_force(&rig).voters, SET(1, 2), "it is there again");
    rig_close(&rig);
}

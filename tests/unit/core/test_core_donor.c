/* Snapshots that a node gives which does not lead, to one whose entries are damaged. */
#include "core_snapshot_rig.h"

#include <criterion/criterion.h>

/* By then whoever can lead does. */
static dgraft_time_ns nobody_leads(struct rig *rig)
{
    return rig->now + 2 * rig->config.election_timeout_ns;
}

/* Node 1, with 1 to 9, and a snapshot of all up to 7 in two parts; all up to 5 is compacted. */
static void open_donor(struct rig *rig)
{
    struct dgraft_config config;
    dgraft_config_defaults(&config, 1);
    config.snapshot_chunk_bytes = 600;
    config.compact_tail = 2;
    rig_open_config(
        rig, &(struct rig_start){.voters = 3, .term = 3, .last = 9, .commit = 9, .runs = {{1, 3}}, .run_count = 1},
        &config);
    rig_snapshot(rig, 7);
    cr_assert_eq(rig_status(rig).compacted.index, 5u);
}

static struct dgraft_message asks_for(dgraft_index first, dgraft_index last, dgraft_index anchor)
{
    struct dgraft_message message = {.type = DGRAFT_MESSAGE_FETCH, .from = 3, .term = 3};
    message.u.fetch = (struct dgraft_fetch){.first = first, .last = last, .anchor = {anchor, 3}};
    return message;
}

/* The offset of the part that was given to 3; 9999: none was. */
static uint64_t given(const struct rig *rig)
{
    const struct dgraft_action_send *send = rig_sent(rig, DGRAFT_MESSAGE_SNAPSHOT_CHUNK, 3);
    if (send == NULL) {
        return 9999;
    }
    cr_assert_eq(send->message.u.snapshot_chunk.given, 1u);
    cr_assert_eq(send->message.u.snapshot_chunk.round, 0u);
    return send->message.u.snapshot_chunk.offset;
}

Test(donors, give_their_snapshot_when_nobody_leads_and_it_holds_what_is_damaged)
{
    struct rig rig;
    open_donor(&rig);
    rig_receive(&rig, asks_for(4, 5, 6));
    cr_assert_eq(given(&rig), 9999u, "perhaps somebody leads");
    rig_wake_at(&rig, nobody_leads(&rig));
    rig_receive(&rig, asks_for(4, 5, 6));
    cr_assert_not_null(rig_sent(&rig, DGRAFT_MESSAGE_FETCH_ANSWER, 3));
    cr_assert_eq(given(&rig), 0u);
    rig_receive(&rig, asks_for(6, 6, 7));
    cr_assert_eq(given(&rig), 9999u, "it has the entry itself");
    rig_receive(&rig, asks_for(6, 11, 12));
    cr_assert_eq(given(&rig), 0u, "it does not hold 12, but what its snapshot holds is committed");
    rig_receive(&rig, asks_for(8, 11, 12));
    cr_assert_eq(given(&rig), 9999u, "the snapshot is older");
    rig_close(&rig);
}

Test(donors, send_each_chunk_and_keep_no_state_about_the_recipient)
{
    struct rig rig;
    open_donor(&rig);
    rig_wake_at(&rig, nobody_leads(&rig));
    const struct dgraft_snapshot snapshot = rig_status(&rig).snapshot;
    rig_receive(&rig, rig_chunk_ack(3, 3, snapshot, 600, 0));
    cr_assert_eq(given(&rig), 600u);
    cr_assert_eq(rig_sent(&rig, DGRAFT_MESSAGE_SNAPSHOT_CHUNK, 3)->message.u.snapshot_chunk.bytes, 400u);
    rig_receive(&rig, rig_chunk_ack(3, 3, snapshot, 1000, 0));
    cr_assert_eq(given(&rig), 9999u, "it has all");
    rig_receive(&rig, rig_chunk_ack(3, 3, snapshot, 600, 7));
    cr_assert_eq(given(&rig), 9999u, "that was said to a leader");
    rig_receive(&rig, rig_chunk_ack(3, 3, snapshot_at(4, 3), 600, 0));
    cr_assert_eq(given(&rig), 0u, "a newer one has taken its place");
    rig_close(&rig);
}

Test(donors, need_not_know_the_recipient_as_a_member)
{
    struct rig rig;
    open_donor(&rig);
    rig_wake_at(&rig, nobody_leads(&rig));
    struct dgraft_message message = asks_for(4, 5, 6);
    message.from = 9;
    rig_receive(&rig, message);
    cr_assert_not_null(rig_sent(&rig, DGRAFT_MESSAGE_SNAPSHOT_CHUNK, 9));
    rig_receive(&rig, rig_chunk_ack(9, 3, rig_status(&rig).snapshot, 600, 0));
    const struct dgraft_action_send *send = rig_sent(&rig, DGRAFT_MESSAGE_SNAPSHOT_CHUNK, 9);
    cr_assert(send != NULL && send->message.u.snapshot_chunk.offset == 600);
    rig_close(&rig);
}

static struct dgraft_message part(dgraft_node_id from, dgraft_term term, struct dgraft_snapshot snapshot,
                                  uint64_t offset)
{
    struct dgraft_message message = rig_chunk(from, term, snapshot, offset, 500);
    message.u.snapshot_chunk.round = 0;
    message.u.snapshot_chunk.given = 1;
    return message;
}

/* Whether the newest step writes a part of this snapshot. */
static bool takes(const struct rig *rig, struct dgraft_snapshot snapshot)
{
    const struct dgraft_action *action = rig_action(rig, DGRAFT_ACTION_SNAPSHOT_STORE, 0);
    return action != NULL && dgraft_snapshot_equal(&action->u.snapshot_store.snapshot, &snapshot);
}

static void open_taker(struct rig *rig)
{
    rig_open_damaged(rig, 4, 6, 3);
    rig_wake_at(rig, nobody_leads(rig));
}

Test(recipients, write_each_chunk_and_reopen_their_storage)
{
    struct rig rig;
    const struct dgraft_snapshot snapshot = snapshot_at(5, 2);
    open_taker(&rig);
    rig_receive(&rig, part(2, 3, snapshot, 0));
    cr_assert(takes(&rig, snapshot));
    cr_assert_eq(rig_status(&rig).leader, 0, "that was no leader's word");
    rig_stored(&rig, snapshot, 500);
    const struct dgraft_action_send *ack = rig_sent(&rig, DGRAFT_MESSAGE_SNAPSHOT_ACK, 2);
    cr_assert(ack != NULL && ack->message.u.snapshot_ack.offset == 500 && ack->message.u.snapshot_ack.round == 0);
    rig_receive(&rig, part(2, 3, snapshot, 0));
    cr_assert_not(takes(&rig, snapshot), "it came twice");
    rig_receive(&rig, part(2, 3, snapshot, 500));
    cr_assert(takes(&rig, snapshot));
    rig_stored(&rig, snapshot, 1000);
    rig_received(&rig, snapshot);
    cr_assert_null(rig_action(&rig, DGRAFT_ACTION_INSTALL, 0));
    cr_assert_not_null(rig_action(&rig, DGRAFT_ACTION_REOPEN, 0));
    cr_assert_eq(rig_status(&rig).last.index, 9u, "what lies behind stays");
    rig_close(&rig);
}

Test(recipients, ignore_a_snapshot_that_repairs_nothing_or_is_from_a_non_member)
{
    struct rig rig;
    open_taker(&rig);
    rig_receive(&rig, part(2, 3, snapshot_at(3, 1), 0));
    cr_assert_not(takes(&rig, snapshot_at(3, 1)), "it ends before what is damaged");
    rig_receive(&rig, part(9, 3, snapshot_at(5, 2), 0));
    cr_assert_not(takes(&rig, snapshot_at(5, 2)), "of a non-member");
    rig_close(&rig);
    rig_open(&rig, &(struct rig_start){
                       .self = 1, .voters = 3, .term = 3, .last = 3, .commit = 3, .runs = {{1, 1}}, .run_count = 1});
    rig_wake_at(&rig, nobody_leads(&rig));
    rig_receive(&rig, part(2, 3, snapshot_at(5, 2), 0));
    cr_assert_not(takes(&rig, snapshot_at(5, 2)), "nothing is damaged here: only a leader says what is lacking");
    rig_close(&rig);
}

/* 1. The network repeats the second part. 2. If the repeated one was answered, the third would come twice, and so on to
 * the end. */
Test(recipients, acknowledge_a_repeated_chunk_only_if_it_is_the_first)
{
    struct rig rig;
    const struct dgraft_snapshot snapshot = snapshot_at(6, 2);
    open_taker(&rig);
    rig_receive(&rig, part(2, 3, snapshot, 0));
    rig_receive(&rig, part(2, 3, snapshot, 0));
    cr_assert_eq(rig_sends(&rig, DGRAFT_MESSAGE_SNAPSHOT_ACK), 0u, "it is said when it is stored");
    rig_stored(&rig, snapshot, 500);
    rig_receive(&rig, part(2, 3, snapshot, 0));
    cr_assert_eq(rig_sends(&rig, DGRAFT_MESSAGE_SNAPSHOT_ACK), 1u, "who begins again is told where to go on");
    rig_receive(&rig, part(2, 3, snapshot, 500));
    rig_stored(&rig, snapshot, 1000);
    rig_receive(&rig, part(2, 3, snapshot, 500));
    cr_assert_eq(rig_sends(&rig, DGRAFT_MESSAGE_SNAPSHOT_ACK), 0u);
    rig_close(&rig);
}

/* A leader sends what is needed by itself, and what it sends takes the place of what was given. */
Test(recipients, prefer_the_snapshot_of_a_leader)
{
    struct rig rig;
    open_taker(&rig);
    rig_receive(&rig, part(2, 3, snapshot_at(7, 2), 0));
    cr_assert(takes(&rig, snapshot_at(7, 2)));
    rig_stored(&rig, snapshot_at(7, 2), 500);
    rig_receive(&rig, rig_chunk(3, 3, snapshot_at(6, 2), 0, 500));
    cr_assert(takes(&rig, snapshot_at(6, 2)), "though it is older");
    rig_stored(&rig, snapshot_at(6, 2), 500);
    rig_receive(&rig, part(2, 3, snapshot_at(7, 2), 0));
    cr_assert_not(takes(&rig, snapshot_at(7, 2)));
    rig_close(&rig);
}

/* 1. 2 gives its snapshot. 2. 3 gives another one. 3. If each took the other's place, neither would ever be whole. */
Test(recipients, stay_with_one_donor_until_it_is_silent)
{
    struct rig rig;
    open_taker(&rig);
    rig_receive(&rig, part(2, 3, snapshot_at(6, 2), 0));
    rig_stored(&rig, snapshot_at(6, 2), 500);
    rig_receive(&rig, part(3, 3, snapshot_at(7, 2), 0));
    cr_assert_not(takes(&rig, snapshot_at(7, 2)));
    rig_receive(&rig, part(2, 3, snapshot_at(5, 2), 0));
    cr_assert_not(takes(&rig, snapshot_at(5, 2)), "a late one");
    for (dgraft_time_ns begun = rig.now; rig.now < begun + 3 * rig.config.election_timeout_ns;) {
        rig_wake_at(&rig, rig.actions->wake_at_ns);
        cr_assert_null(rig_sent(&rig, DGRAFT_MESSAGE_FETCH, 3), "only 2 is asked");
    }
    rig_wake_at(&rig, rig.now + 2 * rig.config.election_timeout_ns);
    rig_receive(&rig, part(3, 3, snapshot_at(5, 2), 0));
    cr_assert(takes(&rig, snapshot_at(5, 2)));
    rig_receive(&rig, part(3, 3, snapshot_at(7, 2), 0));
    cr_assert_not(takes(&rig, snapshot_at(7, 2)), "while one is being stored");
    rig_stored(&rig, snapshot_at(5, 2), 500);
    rig_receive(&rig, part(3, 3, snapshot_at(7, 2), 0));
    cr_assert(takes(&rig, snapshot_at(7, 2)), "3 has made a newer one");
    rig_close(&rig);
}

/* Otherwise an older leader could go on sending what contradicts the snapshot. */
Test(recipients, adopt_the_donors_term)
{
    struct rig rig;
    open_taker(&rig);
    rig_receive(&rig, part(2, 5, snapshot_at(6, 2), 0));
    cr_assert_eq(rig_status(&rig).term, 5u);
    rig_stored(&rig, snapshot_at(6, 2), 500);
    cr_assert_eq(rig_sends(&rig, DGRAFT_MESSAGE_SNAPSHOT_ACK), 0u, "not before the term is on disk");
    rig_durable(&rig);
    cr_assert_eq(rig_sends(&rig, DGRAFT_MESSAGE_SNAPSHOT_ACK), 1u);
    rig_close(&rig);
}

/* 1. Of two initial members, 1 has the longer log, and all that says who the members are is damaged. 2. 2 asks for
 * votes, and cannot lead without that of 1. 3. If 1 asked nobody, they would wait for ever. */
Test(recipients, that_know_no_members_fetch_from_a_candidate)
{
    struct rig rig;
    struct rig_start start = {.self = 1,
                              .joins = true,
                              .term = 3,
                              .last = 9,
                              .runs = {{1, 0}, {5, 3}},
                              .run_count = 2,
                              .damage = {{1, 4, {5, 3}}},
                              .damage_count = 1};
    rig_open(&rig, &start);
    cr_assert_null(rig_sent(&rig, DGRAFT_MESSAGE_FETCH, 0));
    rig_receive(&rig, rig_pre_vote_request(2, 3, 8, 3));
    rig_wake_at(&rig, rig.actions->wake_at_ns);
    cr_assert_not_null(rig_sent(&rig, DGRAFT_MESSAGE_FETCH, 2));
    rig_wake_at(&rig, nobody_leads(&rig));
    rig_receive(&rig, part(2, 3, snapshot_at(6, 3), 0));
    cr_assert(takes(&rig, snapshot_at(6, 3)));
    rig_close(&rig);
}

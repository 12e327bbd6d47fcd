/* A follower commits what it and its leader have stored (early_commit.c). The leader is node 1 in term 3, and its first
 * entry has index 1. The follower is node 2. */
#include "core/state.h"
#include "core_rig.h"

#include <criterion/criterion.h>

enum { TERM = 3, DISK = 77 };

static struct rig rig;

static void close_rig(void)
{
    rig_close(&rig);
}

TestSuite(announcements, .fini = close_rig);
TestSuite(early_commits, .fini = close_rig);
TestSuite(announced_reads, .fini = close_rig);

static void allow(dgraft_node_set followers)
{
    rig_step(&rig, (struct dgraft_event){.kind = DGRAFT_EVENT_EARLY_COMMIT, .u.early_commit.followers = followers});
}

static void open_leader(uint32_t voters, uint32_t lease_drift_ppm)
{
    struct dgraft_config config;
    dgraft_config_defaults(&config, 1);
    config.lease_drift_ppm = lease_drift_ppm;
    rig_open_config(&rig, &(struct rig_start){.voters = voters, .term = TERM - 1}, &config);
    rig_lead_and_commit(&rig);
    allow(UINT64_MAX);
}

static void forward(dgraft_node_id origin)
{
    const struct dgraft_entry entry = {.payload_bytes = 8};
    struct dgraft_event event = {.kind = DGRAFT_EVENT_PROPOSE};
    event.u.propose =
        (struct dgraft_event_propose){.entries = &entry, .count = 1, .kind = DGRAFT_ENTRY_COMMAND, .origin = origin};
    rig_step(&rig, event);
    rig_sent_all(&rig);
}

/* Completes the leader's writes. Returns the index that it announces to any follower; 0: none. */
static dgraft_index store(void)
{
    rig_durable(&rig);
    const struct dgraft_action_send *send = rig_sent(&rig, DGRAFT_MESSAGE_LEADER_STORED, 0);
    return send != NULL ? send->message.u.leader_stored.index : 0;
}

static dgraft_index forward_and_store(void)
{
    forward(2);
    return store();
}

static void acknowledge(dgraft_node_id from, dgraft_index match)
{
    rig_receive(&rig, rig_ack(from, TERM, match, rig_status(&rig).round));
}

Test(announcements, go_to_the_origin_and_replace_its_commit_notice)
{
    open_leader(3, 0);
    cr_assert_eq(forward_and_store(), 2u);
    cr_assert_null(rig_sent(&rig, DGRAFT_MESSAGE_LEADER_STORED, 3));
    acknowledge(2, 2);
    cr_assert_eq(rig_status(&rig).commit, 2u);
    cr_assert_null(rig_sent(&rig, DGRAFT_MESSAGE_APPEND, 2));

    forward(0);
    cr_assert_eq(store(), 0u, "no follower waits for the leader's own command");
}

Test(announcements, are_sent_only_if_the_host_asks)
{
    open_leader(3, 0);
    allow(dgraft_node_set_of(3));
    cr_assert_eq(forward_and_store(), 0u);
    acknowledge(2, 2);
    cr_assert_eq(rig_sent(&rig, DGRAFT_MESSAGE_APPEND, 2)->message.u.append.commit, 2u);
}

Test(announcements, are_not_sent_among_five_voters)
{
    open_leader(5, 0);
    cr_assert_eq(forward_and_store(), 0u);
}

Test(announcements, are_not_sent_to_a_follower_that_was_quicker)
{
    open_leader(3, 0);
    forward(2);
    acknowledge(2, 2);
    cr_assert_eq(store(), 0u);
    cr_assert_eq(rig_sent(&rig, DGRAFT_MESSAGE_APPEND, 2)->message.u.append.commit, 2u);
}

Test(announcements, cover_only_durable_entries)
{
    open_leader(3, 0);
    forward(2);
    const uint64_t first_write = rig.written;
    forward(2);
    rig_step(&rig, (struct dgraft_event){.kind = DGRAFT_EVENT_DURABLE, .u.durable.seq = first_write});
    cr_assert_eq(rig_sent(&rig, DGRAFT_MESSAGE_LEADER_STORED, 2)->message.u.leader_stored.index, 2u);
    cr_assert_eq(store(), 3u);
}

Test(announcements, wait_until_a_change_of_members_is_committed)
{
    open_leader(3, 0);
    cr_assert_eq(rig_change(&rig, (struct dgraft_membership){.voters = 0x07, .learners = 0x08}), 0);
    rig_sent_all(&rig);
    cr_assert_eq(forward_and_store(), 0u);
    acknowledge(2, 3);
    cr_assert_eq(forward_and_store(), 4u);
}

Test(announcements, are_not_sent_to_a_follower_whose_disk_went_back)
{
    open_leader(3, 0);
    cr_assert_eq(rig.core->peers[0].id, 2);
    rig.core->peers[0].rolled_back = true;
    cr_assert_eq(forward_and_store(), 0u);
}

static void begin_read(uint64_t id)
{
    rig_step(&rig, (struct dgraft_event){.kind = DGRAFT_EVENT_READ, .u.read.id = id});
}

static struct dgraft_action_read_ready only_answer(void)
{
    cr_assert_eq(rig_count(&rig, DGRAFT_ACTION_READ_READY), 1u);
    return rig_action(&rig, DGRAFT_ACTION_READ_READY, 0)->u.read_ready;
}

Test(announced_reads, wait_for_what_was_announced_before_them_and_no_longer)
{
    open_leader(3, 0);
    cr_assert_eq(forward_and_store(), 2u);
    begin_read(1);
    acknowledge(3, 1);
    cr_assert_eq(rig_count(&rig, DGRAFT_ACTION_READ_READY), 0u, "the round is confirmed, but 2 is not committed");

    cr_assert_eq(forward_and_store(), 3u);
    const uint64_t round = rig_status(&rig).round;
    begin_read(2);
    cr_assert_eq(rig_status(&rig).round, round + 1, "the first read does not hold up the round of the second");
    acknowledge(2, 2);
    cr_assert_eq(only_answer().id, 1u);
    cr_assert_eq(only_answer().index, 2u);
    acknowledge(2, 3);
    cr_assert_eq(only_answer().index, 3u);
}

Test(announced_reads, of_another_follower_wait_too)
{
    open_leader(3, 0);
    cr_assert_eq(forward_and_store(), 2u);
    rig_receive(&rig, (struct dgraft_message){
                          .type = DGRAFT_MESSAGE_READ_REQUEST, .from = 3, .term = TERM, .u.read_request.token = 9});
    cr_assert_null(rig_sent(&rig, DGRAFT_MESSAGE_READ_ANSWER, 3));

    cr_assert_eq(forward_and_store(), 3u);
    acknowledge(2, 2);
    cr_assert_eq(rig_sent(&rig, DGRAFT_MESSAGE_READ_ANSWER, 3)->message.u.read_answer.index, 2u);
}

/* Begins a read under a lease, after an announcement of entry 2. Returns the end of the lease. */
static dgraft_time_ns begin_leased_read(void)
{
    open_leader(3, 100000);
    const dgraft_time_ns until_ns = rig_status(&rig).lease_until_ns;
    cr_assert_gt(until_ns, rig.now);
    cr_assert_eq(forward_and_store(), 2u);
    begin_read(1);
    cr_assert_eq(rig.actions->count, 0u, "it is not answered, and needs no round");
    return until_ns;
}

Test(announced_reads, wait_under_a_lease_too)
{
    const dgraft_time_ns until_ns = begin_leased_read();
    acknowledge(2, 2);
    cr_assert_eq(only_answer().index, 2u);
    cr_assert_eq(only_answer().lease_until_ns, until_ns);
}

Test(announced_reads, take_a_round_if_the_lease_ends_meanwhile)
{
    rig.now = begin_leased_read();
    acknowledge(2, 2);
    cr_assert_eq(rig_count(&rig, DGRAFT_ACTION_READ_READY), 0u);
    acknowledge(2, 2);
    cr_assert_eq(only_answer().index, 2u);
}

/* The follower's log has two entries of term 1, and it has heard its leader. */
static void open_follower(void)
{
    rig_open(&rig,
             &(struct rig_start){
                 .self = 2, .voters = 3, .term = TERM, .last = 2, .runs = {{1, 1}}, .run_count = 1, .store = DISK});
    rig_receive(&rig, rig_append(1, TERM, (struct dgraft_position){2, 1}, NULL, 0, 0));
}

static void receive_entry(dgraft_node_id leader, dgraft_term term, struct dgraft_position prev)
{
    struct dgraft_entry entry;
    rig_receive(&rig, rig_append(leader, term, prev, &entry, 1, term));
}

static struct dgraft_message announcement(dgraft_index index)
{
    return (struct dgraft_message){.type = DGRAFT_MESSAGE_LEADER_STORED,
                                   .from = 1,
                                   .term = TERM,
                                   .u.leader_stored = {.index = index, .receiver_store = DISK}};
}

Test(early_commits, need_both_disks_and_an_entry_of_the_term)
{
    open_follower();
    rig_receive(&rig, announcement(4));
    cr_assert_eq(rig.actions->count, 0u, "it is not answered, and entries of term 1 are not counted");

    receive_entry(1, TERM, (struct dgraft_position){2, 1});
    cr_assert_eq(rig_status(&rig).commit, 0u);
    rig_durable(&rig);
    cr_assert_eq(rig_action(&rig, DGRAFT_ACTION_APPLY, 0)->u.apply.last, 3u);

    receive_entry(1, TERM, (struct dgraft_position){3, TERM});
    receive_entry(1, TERM, (struct dgraft_position){4, TERM});
    rig_durable(&rig);
    cr_assert_eq(rig_status(&rig).commit, 4u);
    rig_receive(&rig, announcement(5));
    cr_assert_eq(rig_status(&rig).commit, 5u);
}

Test(early_commits, ignore_another_term_sender_or_disk)
{
    open_follower();
    receive_entry(1, TERM, (struct dgraft_position){2, 1});
    rig_durable(&rig);

    struct dgraft_message others[] = {announcement(3), announcement(3), announcement(3), announcement(3)};
    others[0].term = TERM - 1;
    others[1].term = TERM + 1;
    others[2].from = 3;
    others[3].u.leader_stored.receiver_store = DISK + 1;
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        rig_receive(&rig, others[i]);
        cr_assert_eq(rig_status(&rig).commit, 0u, "message %zu", i);
    }
}

Test(early_commits, end_with_the_term)
{
    open_follower();
    rig_receive(&rig, announcement(3));
    receive_entry(3, TERM + 1, (struct dgraft_position){2, 1});
    rig_durable(&rig);
    cr_assert_eq(rig_status(&rig).commit, 0u, "the new leader may not have stored its entry 3");
}

Test(early_commits, pause_during_a_repair)
{
    open_follower();
    receive_entry(1, TERM, (struct dgraft_position){2, 1});
    rig_durable(&rig);
    rig_step(&rig, (struct dgraft_event){.kind = DGRAFT_EVENT_DAMAGED});
    rig_receive(&rig, announcement(3));
    cr_assert_eq(rig_status(&rig).commit, 0u);
}

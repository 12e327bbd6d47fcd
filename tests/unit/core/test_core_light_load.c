/* The messages and wake-ups that a light load does without. */
#include "core_rig.h"

#include <criterion/criterion.h>

static struct rig rig;

static void close_rig(void)
{
    rig_close(&rig);
}

static void acknowledge(dgraft_node_id from)
{
    const struct dgraft_core_status status = rig_status(&rig);
    rig_receive(&rig, rig_ack(from, status.term, status.last.index, status.round));
}

static void open_leader(void)
{
    rig_open(&rig, &(struct rig_start){.self = 1, .voters = 3, .term = 2});
    rig_lead_and_commit(&rig);
    rig_wake_at(&rig, rig.now + rig.config.heartbeat_interval_ns);
    acknowledge(2);
    acknowledge(3);
}

/* Lets so many tenths of a heartbeat interval pass. Returns whether a heartbeat was sent. */
static bool beats_after(unsigned tenths)
{
    const uint64_t round = rig_status(&rig).round;
    rig_wake_at(&rig, rig.now + rig.config.heartbeat_interval_ns / 10 * tenths);
    return rig_status(&rig).round > round;
}

static void commit_with_node_2(void)
{
    rig_propose(&rig, 1, 8);
    rig_sent_all(&rig);
    rig_durable(&rig);
    acknowledge(2);
}

TestSuite(light_load, .fini = close_rig);

Test(light_load, appends_replace_most_heartbeats_and_begin_their_rounds)
{
    unsigned heartbeats = 0;
    open_leader();
    for (unsigned i = 0; i < 100; i++) {
        const uint64_t round = rig_status(&rig).round;
        for (unsigned fifth = 0; fifth < 5; fifth++) {
            heartbeats += beats_after(2);
            commit_with_node_2();
            acknowledge(3);
        }
        cr_assert_gt(rig_status(&rig).round, round);
    }
    cr_assert(heartbeats > 0 && heartbeats < 15, "%u", heartbeats);
}

Test(light_load, the_heartbeat_is_on_time_if_a_member_does_not_answer_the_append)
{
    open_leader();
    cr_assert_not(beats_after(6));
    commit_with_node_2();
    cr_assert(beats_after(4));
}

Test(light_load, a_notice_follows_only_a_command_that_comes_after_a_pause)
{
    open_leader();
    commit_with_node_2();
    cr_assert_eq(rig.actions->wake_at_ns, rig.now + 1);
    cr_assert_not(beats_after(2));
    commit_with_node_2();
    acknowledge(3); /* or it would be probed */
    cr_assert_gt(rig.actions->wake_at_ns, rig.now + rig.config.heartbeat_interval_ns / 2);
    cr_assert(beats_after(8));
    cr_assert_eq(rig_sent(&rig, DGRAFT_MESSAGE_APPEND, 2)->message.u.append.commit, rig_status(&rig).last.index);
    cr_assert_not(beats_after(3));
    commit_with_node_2();
    cr_assert_eq(rig.actions->wake_at_ns, rig.now + 1);
}

Test(light_load, a_notice_follows_each_command_for_a_while_after_a_follower_has_sent_one)
{
    open_leader();
    rig_step(&rig, (struct dgraft_event){.kind = DGRAFT_EVENT_PROPOSE,
                                         .u.propose = {.id = 1,
                                                       .count = 1,
                                                       .entries = &(struct dgraft_entry){.kind = DGRAFT_ENTRY_COMMAND},
                                                       .kind = DGRAFT_ENTRY_COMMAND,
                                                       .origin = 3}});
    commit_with_node_2();
    for (int i = 0; i < 30; i++) {
        (void)beats_after(2);
        acknowledge(3);
        commit_with_node_2();
        cr_assert_eq(rig.actions->wake_at_ns == rig.now + 1, i < 24, "%d", i);
    }
}

/* Returns whom a read asks. */
static dgraft_node_set begin_read(void)
{
    rig_step(&rig, (struct dgraft_event){.kind = DGRAFT_EVENT_READ, .u.read.id = 1});
    return rig_sent(&rig, DGRAFT_MESSAGE_APPEND, 0)->receivers;
}

static void open_with_faster_node_3(void)
{
    open_leader();
    cr_assert(beats_after(10));
    acknowledge(3);
    rig_wake_at(&rig, rig.now + 1000);
    acknowledge(2);
}

Test(light_load, reads_ask_the_fastest_voter_and_do_not_put_off_the_heartbeat)
{
    open_with_faster_node_3();
    for (int i = 0; i < 9; i++) {
        cr_assert_not(beats_after(1));
        cr_assert_eq(begin_read(), dgraft_node_set_of(3));
        acknowledge(3);
        cr_assert_eq(rig_count(&rig, DGRAFT_ACTION_READ_READY), 1u);
    }
    cr_assert(beats_after(1));
    cr_assert_not_null(rig_sent(&rig, DGRAFT_MESSAGE_APPEND, 2));
}

Test(light_load, a_read_soon_asks_the_others_and_the_next_passes_over_the_silent_voter)
{
    open_with_faster_node_3();
    cr_assert_eq(begin_read(), dgraft_node_set_of(3));
    cr_assert_lt(rig.actions->wake_at_ns, rig.now + rig.config.heartbeat_interval_ns / 16);
    rig_wake_at(&rig, rig.actions->wake_at_ns);
    cr_assert_not_null(rig_sent(&rig, DGRAFT_MESSAGE_APPEND, 2));
    acknowledge(2);
    cr_assert_eq(rig_count(&rig, DGRAFT_ACTION_READ_READY), 1u);
    cr_assert_eq(begin_read(), dgraft_node_set_of(2));
}

Test(light_load, a_read_passes_over_a_voter_that_is_storing_entries)
{
    open_with_faster_node_3();
    commit_with_node_2();
    cr_assert_eq(begin_read(), dgraft_node_set_of(2));
}

static bool is_answered(uint64_t round, dgraft_index commit)
{
    struct dgraft_message notice = rig_append(3, 2, (struct dgraft_position){2, 2}, NULL, 0, 0);
    notice.u.append.round = round;
    notice.u.append.commit = commit;
    rig_receive(&rig, notice);
    cr_assert_eq(rig_status(&rig).commit, commit);
    return rig_sent(&rig, DGRAFT_MESSAGE_APPEND_ACK, 3) != NULL;
}

Test(light_load, only_a_notice_of_an_answered_round_goes_unanswered)
{
    struct dgraft_entry entries[2];
    rig_open(&rig, &(struct rig_start){.self = 1, .voters = 3, .term = 2});
    rig_receive(&rig, rig_append(3, 2, (struct dgraft_position){0, 0}, entries, 2, 2));
    rig_durable(&rig);
    cr_assert(is_answered(5, 1));
    cr_assert_not(is_answered(5, 2));
    cr_assert(is_answered(5, 2), "a probe repeats its round");
}

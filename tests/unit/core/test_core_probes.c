/* The probes of a leader for late acknowledgements, and of a follower for late answers to its reads. */
#include "core/probes/probe_timer.h"
#include "core_rig.h"

#include <criterion/criterion.h>

#define TRIP_NS  MS
#define FIRST_NS (2 * TRIP_NS + PROBE_SLACK_NS)
#define NEAR_NS  UINT64_C(1000)

static struct rig rig;

static void close_rig(void)
{
    rig_close(&rig);
}

Test(probe_timer, doubles_its_wait_up_to_a_limit_and_begins_again_after_an_answer)
{
    struct probe_timer timer = {0};
    cr_assert_eq(probe_timer_wait_ns(&timer, 50 * MS), 50 * MS, "nothing was timed yet");

    probe_timer_answered(&timer, TRIP_NS - 1);
    cr_assert_eq(probe_timer_wait_ns(&timer, 50 * MS), FIRST_NS);
    timer.probes = 3;
    cr_assert_eq(probe_timer_wait_ns(&timer, 50 * MS), 8 * FIRST_NS);
    for (timer.probes = 4; timer.probes < 100; timer.probes++) {
        cr_assert_eq(probe_timer_wait_ns(&timer, 50 * MS), 50 * MS);
    }

    probe_timer_answered(&timer, TRIP_NS - 1);
    cr_assert_eq(probe_timer_wait_ns(&timer, 50 * MS), FIRST_NS);
}

Test(probe_timer, counts_an_outage_only_up_to_the_first_wait_and_forgets_it)
{
    struct probe_timer timer = {.usual_ns = TRIP_NS};
    probe_timer_answered(&timer, 10000 * MS);
    cr_assert_eq(timer.usual_ns, FIRST_NS);

    probe_timer_answered(&timer, TRIP_NS);
    cr_assert_gt(timer.usual_ns, 3 * TRIP_NS, "it falls slowly");
    for (int i = 0; i < 50; i++) {
        probe_timer_answered(&timer, TRIP_NS);
    }
    cr_assert_lt(timer.usual_ns, TRIP_NS + 10 * NEAR_NS);
}

TestSuite(probes, .fini = close_rig);

static void acknowledge(dgraft_node_id from)
{
    const struct dgraft_core_status status = rig_status(&rig);
    rig_receive(&rig, rig_ack(from, status.term, status.last.index, status.round));
}

/* Returns when the entry was sent. */
static dgraft_time_ns send_entry(void)
{
    rig_propose(&rig, 1, 8);
    rig_sent_all(&rig);
    rig_durable(&rig);
    return rig.now;
}

/* Opens a leader of two whose follower usually acknowledges after TRIP_NS. A heartbeat has just been sent. */
static void open_leader(void)
{
    rig_open(&rig, &(struct rig_start){.self = 1, .voters = 2, .term = 2});
    rig_lead_and_commit(&rig);
    for (int i = 0; i < 3; i++) {
        rig.now = send_entry() + TRIP_NS;
        acknowledge(2);
    }
    rig_wake_at(&rig, rig.now + rig.config.heartbeat_interval_ns);
    acknowledge(2);
}

static void expect_probe_at(dgraft_time_ns at_ns, enum dgraft_message_type type)
{
    cr_assert(rig.actions->wake_at_ns >= at_ns && rig.actions->wake_at_ns < at_ns + NEAR_NS, "%lld ns late",
              (long long)(rig.actions->wake_at_ns - at_ns));
    rig_wake_at(&rig, rig.actions->wake_at_ns);
    cr_assert_eq(rig_count(&rig, DGRAFT_ACTION_SEND), 1);
    cr_assert_not_null(rig_sent(&rig, type, 0));
}

Test(probes, ask_a_late_follower_about_the_last_entry_ever_more_rarely)
{
    open_leader();
    const dgraft_time_ns sent_ns = send_entry();
    const dgraft_index last = rig_status(&rig).last.index;
    for (unsigned doublings = 0; doublings < 3; doublings++) {
        expect_probe_at(sent_ns + (FIRST_NS << doublings), DGRAFT_MESSAGE_APPEND);
        const struct dgraft_action_send *probe = rig_sent(&rig, DGRAFT_MESSAGE_APPEND, 2);
        cr_assert(probe->message.u.append.prev.index == last && probe->last.index == last);
    }
}

Test(probes, that_are_refused_make_the_leader_send_the_entry_again)
{
    open_leader();
    expect_probe_at(send_entry() + FIRST_NS, DGRAFT_MESSAGE_APPEND);
    const struct dgraft_core_status status = rig_status(&rig);
    const struct dgraft_position held = {status.last.index - 1, status.term};
    rig_receive(&rig, rig_refuse(2, status.term, status.last.index, held, status.round));

    const struct dgraft_action_send *again = rig_sent(&rig, DGRAFT_MESSAGE_APPEND, 2);
    cr_assert(again->message.u.append.prev.index == held.index && again->last.index == status.last.index);
}

Test(probes, that_were_needless_change_nothing)
{
    open_leader();
    const dgraft_time_ns sent_ns = send_entry();
    const struct dgraft_core_status before = rig_status(&rig);
    expect_probe_at(sent_ns + FIRST_NS, DGRAFT_MESSAGE_APPEND);
    const struct dgraft_core_status after = rig_status(&rig);
    cr_assert(after.round == before.round && after.peers[0].next == before.peers[0].next && !after.peers[0].probing);

    acknowledge(2);
    cr_assert_eq(rig_status(&rig).commit, before.last.index);
    rig_wake_at(&rig, rig.actions->wake_at_ns); /* the notice of that commit */
    cr_assert_gt(rig.actions->wake_at_ns, sent_ns + rig.config.heartbeat_interval_ns / 2);
}

Test(probes, that_a_late_step_has_missed_are_not_made_up_for)
{
    open_leader();
    const dgraft_time_ns sent_ns = send_entry();
    rig_wake_at(&rig, sent_ns + 3 * FIRST_NS);
    cr_assert_eq(rig_count(&rig, DGRAFT_ACTION_SEND), 1);
    expect_probe_at(sent_ns + 4 * FIRST_NS, DGRAFT_MESSAGE_APPEND);
}

/* Returns the token of the follower's request. */
static uint64_t begin_read(uint64_t id)
{
    rig_step(&rig, (struct dgraft_event){.kind = DGRAFT_EVENT_READ, .u.read = {.id = id}});
    return rig_sent(&rig, DGRAFT_MESSAGE_READ_REQUEST, 1)->message.u.read_request.token;
}

Test(probes, repeat_a_followers_request_for_a_read)
{
    rig_open(&rig, &(struct rig_start){.self = 2, .voters = 3, .term = 2});
    rig_receive(&rig, rig_append(1, 2, (struct dgraft_position){0, 0}, NULL, 0, 2));
    struct dgraft_message answer = {.type = DGRAFT_MESSAGE_READ_ANSWER, .from = 1, .term = 2};
    answer.u.read_answer.token = begin_read(1);
    rig.now += TRIP_NS;
    rig_receive(&rig, answer);

    const uint64_t token = begin_read(2);
    for (unsigned doublings = 0; doublings < 3; doublings++) {
        expect_probe_at(rig.now + (FIRST_NS << doublings), DGRAFT_MESSAGE_READ_REQUEST);
        cr_assert_eq(rig_sent(&rig, DGRAFT_MESSAGE_READ_REQUEST, 1)->message.u.read_request.token, token);
    }
}

/* A retry does not append its command while a withdrawn copy may be on its way through the log. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>

enum { TRIES_MAX = 1300, LARGE_BYTES = 1000 };

struct attempt {
    struct driver_command command; /* first */
    struct iovec piece;
    bool has_ended;
    struct dgraft_proposal_answer answer;
};

static struct rig_cluster cluster;
static struct attempt attempts[TRIES_MAX];
static uint32_t submitted;
static uint32_t command_bytes = 8;
static dgraft_time_ns timeout_ns;
static dgraft_time_ns waited_ns;
static dgraft_node_id leader;
static dgraft_node_id follower;
static dgraft_node_id third;

static bool note_ended(struct driver_command *ended, const struct dgraft_proposal_answer *answer)
{
    struct attempt *attempt = (struct attempt *)(void *)ended;
    attempt->has_ended = true;
    attempt->answer = *answer;
    return atomic_load(&ended->state) != COMMAND_WITHDRAWN;
}

/* `earlier` NULL: the command is new. */
static struct attempt *submit(dgraft_node_id id, const struct attempt *earlier)
{
    static uint8_t zeros[LARGE_BYTES];
    cr_assert_lt(submitted, TRIES_MAX);
    struct attempt *attempt = &attempts[submitted++];
    attempt->piece = (struct iovec){zeros, command_bytes};
    attempt->command.bytes = command_bytes;
    attempt->command.pieces = &attempt->piece;
    attempt->command.piece_count = 1;
    attempt->command.ended = note_ended;
    attempt->command.timeout_ns = timeout_ns;
    attempt->command.waited_ns = waited_ns;
    if (earlier != NULL) {
        attempt->command.head = earlier->command.head;
        attempt->command.token = earlier->command.token;
    }
    dgraft_driver_submit(cluster.nodes[id].driver, &attempt->command);
    return attempt;
}

static void withdraw(dgraft_node_id id, struct attempt *attempt)
{
    cr_assert_not(attempt->has_ended);
    atomic_store(&attempt->command.state, COMMAND_WITHDRAWN);
    dgraft_driver_drop_withdrawn(cluster.nodes[id].driver);
}

static void time_out(dgraft_node_id id, struct attempt *attempt)
{
    rig_run(&cluster, 10);
    withdraw(id, attempt);
}

static dgraft_index await_commit(const struct attempt *attempt)
{
    for (unsigned ms = 0; !attempt->has_ended; ms++) {
        cr_assert_lt(ms, 5000);
        rig_run(&cluster, 1);
    }
    cr_assert_eq(attempt->answer.fate, DGRAFT_PROPOSAL_COMMITTED);
    return attempt->answer.position.index;
}

static void start_cluster(void)
{
    rig_open(&cluster, 3, 100, 4, 1000);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cluster.nodes[id].options.forward = true;
    }
    rig_start_all(&cluster);
    leader = rig_lead(&cluster);
    follower = leader % 3 + 1;
    third = follower % 3 + 1;
    (void)await_commit(submit(leader, NULL));
    (void)await_commit(submit(follower, NULL));
}

static void stop_cluster(void)
{
    rig_close(&cluster);
}

TestSuite(forwarder_retries, .init = start_cluster, .fini = stop_cluster);

static void stall_followers(bool stalls)
{
    cluster.nodes[follower].stalls = cluster.nodes[third].stalls = stalls;
}

/* Times a command out five times while nothing commits. Returns its last retry. */
static struct attempt *retry_behind_backlog(dgraft_node_id id)
{
    const dgraft_index before = rig_status(&cluster, leader).core.last.index;
    stall_followers(true);
    struct attempt *attempt = submit(id, NULL);
    for (unsigned i = 0; i < 5; i++) {
        time_out(id, attempt);
        attempt = submit(id, attempt);
    }
    rig_run(&cluster, 10);
    cr_assert_eq(rig_status(&cluster, leader).core.last.index, before + 2, "the command and one barrier");
    return attempt;
}

Test(forwarder_retries, append_no_copy_at_the_leader_or_at_a_follower)
{
    const dgraft_node_id ids[] = {leader, follower};
    for (unsigned i = 0; i < 2; i++) {
        const uint64_t count = cluster.nodes[ids[i]].machine.count;
        const struct attempt *retry = retry_behind_backlog(ids[i]);
        const struct attempt *later = submit(ids[i], NULL);
        stall_followers(false);
        cr_assert_lt(await_commit(retry), await_commit(later));
        rig_run(&cluster, 100);
        cr_assert_eq(cluster.nodes[ids[i]].machine.count, count + 2);
        cr_assert_eq(rig_status(&cluster, ids[i]).sessions.repeated, 0);
    }
}

Test(forwarder_retries, neither_open_nor_close_a_session)
{
    const struct attempt *retry = retry_behind_backlog(follower);
    stall_followers(false);
    (void)await_commit(retry);
    rig_run(&cluster, 100);
    cr_assert_eq(rig_status(&cluster, leader).sessions.opened, 2);
    cr_assert_eq(rig_status(&cluster, leader).sessions.closed, 0);
}

Test(forwarder_retries, are_appended_if_the_copy_was_lost_with_its_leader)
{
    const uint64_t count = cluster.nodes[follower].machine.count;
    cluster.cut = dgraft_node_set_of(leader);
    struct attempt *first = submit(follower, NULL);
    time_out(follower, first);
    (void)await_commit(submit(follower, first));
    cr_assert_eq(cluster.nodes[follower].machine.count, count + 1);
}

Test(forwarder_retries, let_new_commands_pass)
{
    stall_followers(true);
    struct attempt *first = submit(leader, NULL);
    time_out(leader, first);
    struct attempt *retry = submit(leader, first);
    const struct attempt *passing = submit(leader, NULL);
    rig_run(&cluster, 10);
    cr_assert(retry->command.is_parked);
    cr_assert_eq(atomic_load(&passing->command.state), COMMAND_SENT);
    stall_followers(false);
    cr_assert_lt(await_commit(retry), await_commit(passing));
}

/* The retry's own copy is lost. Another command enters the stream after the barrier, and times out. */
Test(forwarder_retries, do_not_wait_for_the_copies_of_other_commands)
{
    const struct forward_session *barrier = &cluster.nodes[follower].driver->forwarder.sessions.barrier;
    cluster.cut = dgraft_node_set_of(follower);
    struct attempt *lost = submit(follower, NULL);
    time_out(follower, lost);
    const struct attempt *retry = submit(follower, lost);
    time_out(follower, submit(follower, NULL));
    cr_assert(barrier->closing);

    const uint64_t barrier_offset = barrier->opener.offset;
    cluster.cut = 0;
    (void)await_commit(retry);
    cr_assert_eq(barrier->opener.offset, barrier_offset);
}

Test(forwarder_retries, end_with_their_copy_even_if_their_barrier_is_lost)
{
    cluster.nodes[third].stalls = cluster.nodes[leader].stalls = true;
    struct attempt *first = submit(follower, NULL);
    time_out(follower, first);
    cluster.nodes[follower].driver->forwarder.stream.due_at_ns = UINT64_MAX; /* nothing is repeated */
    const struct attempt *retry = submit(follower, first);
    cluster.cut = dgraft_node_set_of(follower);
    rig_run(&cluster, 1);

    cluster.cut = 0;
    cluster.nodes[third].stalls = cluster.nodes[leader].stalls = false;
    (void)await_commit(retry);
    cr_assert(cluster.nodes[follower].driver->forwarder.sessions.barrier.closing);
}

/* The first command stays under way. */
Test(forwarder_retries, withdrawn_commands_make_no_room_in_the_window)
{
    enum { COUNT = 60 }; /* one session has room for them */
    unsigned sent = 0;
    stall_followers(true);
    (void)submit(leader, NULL);
    command_bytes = LARGE_BYTES;
    timeout_ns = 100 * RIG_MS;
    for (unsigned i = 0; i < COUNT; i++) {
        struct attempt *attempt = submit(leader, NULL);
        dgraft_driver_turn(cluster.nodes[leader].driver, cluster.now_ns, cluster.now_ns);
        sent += atomic_load(&attempt->command.state) == COMMAND_SENT;
        withdraw(leader, attempt);
    }
    cr_assert(sent > 0 && sent < COUNT / 2, "%u were sent", sent);

    stall_followers(false);
    (void)await_commit(submit(leader, NULL));
}

/* A refusal would make it GIVEN_UP. */
Test(forwarder_retries, pass_the_cutoff_that_refuses_a_late_command)
{
    timeout_ns = 900 * RIG_MS;
    (void)await_commit(submit(leader, NULL));
    stall_followers(true);
    struct attempt *first = submit(leader, NULL);
    rig_run(&cluster, 10);

    waited_ns = 800 * RIG_MS;
    const struct attempt *late = submit(leader, NULL);
    const struct attempt *retry = submit(leader, first);
    withdraw(leader, first);
    rig_run(&cluster, 10);
    cr_assert(late->has_ended && late->answer.fate == DGRAFT_PROPOSAL_REFUSED);

    stall_followers(false);
    (void)await_commit(retry);
}

/* No answer will ever show that they have passed. */
Test(forwarder_retries, lost_commands_do_not_block_the_window_for_brief_calls)
{
    timeout_ns = 10 * RIG_MS;
    cluster.cut = dgraft_node_set_of(follower);
    command_bytes = LARGE_BYTES;
    for (unsigned i = 0; i < 60; i++) {
        struct attempt *attempt = submit(follower, NULL);
        dgraft_driver_turn(cluster.nodes[follower].driver, cluster.now_ns, cluster.now_ns);
        withdraw(follower, attempt);
        dgraft_driver_turn(cluster.nodes[follower].driver, cluster.now_ns, cluster.now_ns);
    }

    const uint64_t end = cluster.nodes[follower].driver->forwarder.stream.end;
    (void)submit(follower, NULL);
    dgraft_driver_turn(cluster.nodes[follower].driver, cluster.now_ns, cluster.now_ns);
    cr_assert_gt(cluster.nodes[follower].driver->forwarder.stream.end, end);
}

Test(forwarder_retries, are_sent_after_their_copy_was_rolled_back)
{
    cluster.cut = dgraft_node_set_of(follower);
    struct attempt *lost = submit(follower, NULL);
    time_out(follower, lost);
    struct attempt *retry = submit(follower, lost);
    rig_run(&cluster, 1);
    cr_assert(retry->command.is_parked);

    atomic_store(&retry->command.state, COMMAND_SENT); /* as a replica leaves it after `apply` */
    cluster.cut = 0;
    (void)await_commit(retry);
}

Test(forwarder_retries, go_on_if_a_snapshot_covers_their_barrier)
{
    cluster.cut = dgraft_node_set_of(follower);
    struct attempt *lost = submit(follower, NULL);
    time_out(follower, lost);

    cluster.cut = 0;
    const struct attempt *retry = submit(follower, lost);
    dgraft_driver_turn(cluster.nodes[follower].driver, cluster.now_ns, cluster.now_ns);
    cluster.cut = dgraft_node_set_of(follower);
    for (unsigned i = 0; i < 1200; i++) {
        (void)submit(leader, NULL);
        rig_run(&cluster, 1);
    }
    cr_assert(cluster.nodes[follower].driver->forwarder.sessions.barrier.closing);

    cluster.cut = 0;
    (void)await_commit(retry);
    cr_assert_gt(cluster.nodes[follower].machine.restored, 0);
    cr_assert_eq(cluster.nodes[follower].machine.count, 2 + 1200 + 1);
}

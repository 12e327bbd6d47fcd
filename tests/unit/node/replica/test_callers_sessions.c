/* Callers' sessions, on drivers in memory: what a caller is told when it repeats a command. */
#include "node/protocol/extra_sessions.h"
#include "stored_rig.h"

#include <criterion/criterion.h>
#include <string.h>

enum { SETTLE_MS = 20, BURST = 32, AGING_MS = 2 * CALLER_EVICT_AFTER_NS / RIG_MS };

static dgraft_node_id leader;
static struct dgraft_client_answer answer; /* the newest; its payload is no longer valid */
static uint32_t answer_flags;

static void keep_answer(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                        const uint8_t *bytes, size_t size)
{
    struct dgraft_frame frame;
    (void)context, (void)from;
    for (size_t at = 0; at < size && strcmp((const char *)to->bytes, "caller") == 0; at += frame.frame_bytes) {
        cr_assert_eq(dgraft_frame_decode(bytes + at, size - at, NULL, 0, &frame), DGRAFT_ACCEPT);
        answer = frame.answer;
        answer_flags = answer.payload_bytes >= CALLER_RESULT_HEAD_BYTES ? dgraft_get_u32(answer.payload) : 0;
    }
}

static const char *accept_all(void *state, const void *command, size_t size, unsigned version)
{
    (void)state, (void)command, (void)size, (void)version;
    return NULL;
}

static void begin(void)
{
    stored_open(RIG_NODES);
    cluster.overhear = keep_answer;
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        members[id].program.accept = accept_all;
        cluster.nodes[id].options.requests =
            (struct dgraft_request_handler){&members[id].replica, dgraft_replica_serve};
        stored_start(id);
    }
    leader = rig_lead(&cluster);
    rig_run(&cluster, 2000);
}

TestSuite(callers_sessions, .init = begin, .fini = stored_close);

static void send_request(uint32_t kind, dgraft_index session, unsigned number)
{
    struct dgraft_driver *driver = cluster.nodes[leader].driver;
    dgraft_index applied = 0;
    uint8_t payload[CALLER_HEAD_BYTES + 1] = {0};
    struct dgraft_request request = {.request = {.client = session,
                                                 .sequence = DGRAFT_SESSION_BLOCKS_FROM + number,
                                                 .kind = kind,
                                                 .payload = payload,
                                                 .payload_bytes = sizeof payload}};
    dgraft_put_u32(payload + 4, dgraft_sessions_version(dgraft_driver_sessions(driver, &applied)));
    dgraft_memory_address("caller", &request.source);

    answer = (struct dgraft_client_answer){0};
    dgraft_callers_serve(&members[leader].replica, driver, &request);
}

/* Returns the index in the answer. */
static dgraft_index expect_done(uint32_t kind, dgraft_index session, unsigned number)
{
    send_request(kind, session, number);
    rig_run(&cluster, SETTLE_MS);
    cr_assert_eq(answer.kind, kind, "there is no answer");
    cr_assert_eq(answer.result, DGRAFT_CLIENT_OK, "the result is %d", (int)answer.result);
    return answer.index;
}

/* Makes this follower the only running member that has the newest entry, so that it wins the next election. */
static void elect_follower(dgraft_node_id id)
{
    cluster.cut = dgraft_node_set_of(1 + 2 + 3 - leader - id);
    stored_add(leader, 1);
    stored_kill(leader);
    cluster.cut = 0;
    leader = rig_lead(&cluster);
    cr_assert_eq(leader, id);
    rig_run(&cluster, 500);
}

Test(callers_sessions, a_reply_that_a_snapshot_skipped_is_marked_as_lost)
{
    const dgraft_node_id follower = leader % RIG_NODES + 1;
    const dgraft_index session = expect_done(CALLER_OPEN, 0, 0);
    (void)expect_done(CALLER_SUBMIT, session, 1);
    stored_await_count(follower, 1, 1000);

    /* The follower has the first reply, but learns of the second command only from a snapshot. */
    const unsigned replaced = members[follower].replaced;
    cluster.cut = dgraft_node_set_of(follower);
    const dgraft_index index = expect_done(CALLER_SUBMIT, session, 2);
    cr_assert_eq(answer_flags, CALLER_KNOWS_EXTRAS);
    stored_save(leader);
    cluster.cut = 0;
    stored_await_count(follower, 2, 5000);
    cr_assert_gt(members[follower].replaced, replaced);

    elect_follower(follower);
    cr_assert_eq(expect_done(CALLER_SUBMIT, session, 2), index);
    cr_assert_eq(answer_flags, CALLER_KNOWS_EXTRAS | CALLER_REPLY_LOST);
}

Test(callers_sessions, one_with_a_command_under_way_is_not_evicted)
{
    const dgraft_index oldest = expect_done(CALLER_OPEN, 0, 0);
    const dgraft_index second = expect_done(CALLER_OPEN, 0, 1);
    rig_run(&cluster, AGING_MS);
    for (unsigned number = 2; number < CALLER_SESSIONS_MAX; number++) {
        send_request(CALLER_OPEN, 0, number);
        rig_run(&cluster, number % BURST == 0 ? SETTLE_MS : 0);
    }
    rig_run(&cluster, AGING_MS);

    /* The table is full. Another caller arrives while the oldest session's command is not yet committed. */
    cluster.cut = dgraft_node_set_of(leader);
    send_request(CALLER_SUBMIT, oldest, 1);
    rig_run(&cluster, SETTLE_MS);
    cr_assert_eq(members[leader].disk.count, 0);
    send_request(CALLER_OPEN, 0, CALLER_SESSIONS_MAX);
    cluster.cut = 0;
    rig_run(&cluster, 1000);
    cr_assert_eq(members[leader].disk.count, 1);

    (void)expect_done(CALLER_SUBMIT, oldest, 1);
    cr_assert_eq(members[leader].disk.count, 1);
    send_request(CALLER_SUBMIT, second, 2);
    rig_run(&cluster, SETTLE_MS);
    cr_assert_eq(answer.result, DGRAFT_CLIENT_NO_SESSION, "the next session is evicted instead");
}

Test(callers_sessions, extra_ones_leave_room_for_first_ones)
{
    for (unsigned number = 0; number < 2 * EXTRA_SESSIONS_BELOW; number++) {
        send_request(CALLER_OPEN_EXTRA, 0, number);
        rig_run(&cluster, number % BURST == 0 ? SETTLE_MS : 0);
    }
    rig_run(&cluster, SETTLE_MS);

    dgraft_index applied = 0;
    cr_assert_eq(dgraft_driver_sessions(cluster.nodes[leader].driver, &applied)->count, EXTRA_SESSIONS_BELOW);
    send_request(CALLER_OPEN_EXTRA, 0, 2 * EXTRA_SESSIONS_BELOW);
    rig_run(&cluster, SETTLE_MS);
    cr_assert_eq(answer.result, DGRAFT_CLIENT_BUSY);
    (void)expect_done(CALLER_SUBMIT, expect_done(CALLER_OPEN, 0, 0), 1);

    /* Their callers have gone, so they no longer count. */
    rig_run(&cluster, EXTRA_IN_USE_NS / RIG_MS);
    (void)expect_done(CALLER_OPEN, 0, 1);
    (void)expect_done(CALLER_OPEN_EXTRA, 0, 2 * EXTRA_SESSIONS_BELOW + 1);
}

Test(callers_sessions, extra_openings_under_way_leave_room_for_a_first_one)
{
    for (unsigned number = 1; number <= CALLER_OPENINGS_MAX; number++) {
        send_request(CALLER_OPEN_EXTRA, 0, number);
    }
    send_request(CALLER_OPEN, 0, 0);
    rig_run(&cluster, SETTLE_MS);
    cr_assert_eq(answer.kind, CALLER_OPEN);
    cr_assert_eq(answer.result, DGRAFT_CLIENT_OK);
}

/* When a client sends a copy of a request whose answer is late, on a virtual clock. */
#include "client_world.h"
#include "node/client/caller/caller_request.h"
#include "node/client/client_state.h"

#include <criterion/criterion.h>

#define ALL    "10.0.0.1:7001,10.0.0.2:7001,10.0.0.3:7001"
#define LEADER (&world.servers[1])

enum { LARGE_BYTES = 3000 };

static uint8_t payload[LARGE_BYTES];
static struct client_request request;

TestSuite(copies, .init = world_begin, .fini = world_end);

static void make_calls(uint32_t kind)
{
    for (int i = 0; i < 20; i++) {
        cr_assert_eq(call(kind), DGRAFT_KV_DONE, "%s", last.outcome.why);
    }
}

/* Opens a client that has just had answers to calls of this kind, each within 10 ms. */
static void open_busy(uint32_t kind, enum client_mode mode)
{
    if (kind == CALLER_SUBMIT || kind == CALLER_QUERY) {
        world.frontend = dgraft_client_caller_frontend();
    }
    world.round_trip_ns = MS;
    open_client(ALL, 5 * SECOND, mode);
    make_calls(kind);
}

/* Begins another call like the last one, which the leader does not answer. */
static void begin_unanswered(void)
{
    request = (struct client_request){
        .kind = last.kind, .payload = last.payload, .payload_bytes = last.payload_bytes, .server = CLIENT_LEADER};
    LEADER->is_stuck = true;
    LEADER->requests = 0;
    cr_assert(dgraft_client_begin(world.client, &request));
}

/* Returns how many copies have reached the leader before the second attempt is due, and lets the call end. */
static unsigned count_copies(void)
{
    run_for(140 * MS);
    const unsigned copies = LEADER->requests - 1;
    LEADER->is_stuck = false;
    finish(&request);
    cr_assert_eq(request.outcome.state, CLIENT_DONE, "%s", request.outcome.why);
    return copies;
}

static void expect_a_quick_repair(uint32_t kind)
{
    open_busy(kind, CLIENT_PERSISTENT);
    for (unsigned lost = 1; lost <= 2; lost++) {
        const dgraft_time_ns begun_ns = world.now_ns;
        LEADER->lost_requests = lost;
        cr_assert_eq(call(kind), DGRAFT_KV_DONE);
        cr_assert_lt(world.now_ns - begun_ns, lost * 50 * MS);
        cr_assert_not(last.may_be_done);
        make_calls(kind);
    }
}

Test(copies, mend_a_lost_read)
{
    expect_a_quick_repair(KV_GET);
}

Test(copies, mend_a_lost_command_of_a_caller)
{
    expect_a_quick_repair(CALLER_SUBMIT);
}

Test(copies, that_mend_a_loss_do_not_put_off_the_next_attempt)
{
    open_busy(CALLER_SUBMIT, CLIENT_PERSISTENT);
    world.client->command_copies.timer.usual_ns = 70 * MS; /* as after a time of slow answers */
    LEADER->lost_requests = 1;
    cr_assert_eq(call(CALLER_SUBMIT), DGRAFT_KV_DONE);
    cr_assert_eq(last.attempt.copies, 1);

    begin_unanswered();
    cr_assert_lt(request.attempt.retry_at_ns - world.now_ns, 160 * MS);
    (void)count_copies();
}

Test(copies, go_to_the_same_server_and_put_nothing_in_doubt)
{
    open_busy(CALLER_SUBMIT, CLIENT_PERSISTENT);
    const size_t before = world.sent_bytes;
    begin_unanswered();
    run_for(MS);
    const size_t request_bytes = world.sent_bytes - before;
    run_for(100 * MS);
    cr_assert(LEADER->requests == 3 && world.sent_bytes - before == 3 * request_bytes);
    cr_assert(!request.may_be_done && request.attempt.state == ATTEMPT_SENT);
    LEADER->is_stuck = false;
    finish(&request);
}

static unsigned unanswered;

static bool ignore_one(const struct dgraft_client_request *asked, struct dgraft_client_answer *answer)
{
    (void)answer;
    unanswered += asked->sequence == request.sequence;
    return asked->sequence != request.sequence;
}

Test(copies, are_two_at_most_although_other_answers_end_the_back_off)
{
    open_busy(KV_GET, CLIENT_PERSISTENT);
    world.carry_out = ignore_one;
    begin_unanswered();
    LEADER->is_stuck = false;
    while (world.now_ns < request.begun_ns + 120 * MS) {
        cr_assert_eq(call(KV_GET), DGRAFT_KV_DONE);
    }
    cr_assert_eq(unanswered, 3);
    world.carry_out = NULL;
    finish(&request);
}

Test(copies, share_their_back_off)
{
    static struct client_request reads[32];
    open_busy(KV_GET, CLIENT_PERSISTENT);
    begin_unanswered();
    for (unsigned i = 0; i < 32; i++) {
        reads[i] = (struct client_request){
            .kind = KV_GET, .payload = last.payload, .payload_bytes = last.payload_bytes, .server = CLIENT_LEADER};
        cr_assert(dgraft_client_begin(world.client, &reads[i]));
    }

    const unsigned copies = count_copies() - 32;
    cr_assert(copies >= 2 && copies <= 6, "%u", copies);
    for (unsigned i = 0; i < 32; i++) {
        finish(&reads[i]);
    }
}

Test(copies, are_not_made_of_a_change_of_raftd)
{
    open_busy(KV_PUT, CLIENT_PERSISTENT);
    begin_unanswered();
    cr_assert_eq(count_copies(), 0);
}

Test(copies, are_not_made_of_an_open)
{
    open_busy(CALLER_QUERY, CLIENT_PERSISTENT);
    last.kind = CALLER_SUBMIT;
    begin_unanswered();
    cr_assert_eq(count_copies(), 0);
}

Test(copies, are_not_made_by_raftctl)
{
    open_busy(KV_GET, CLIENT_BRIEF);
    begin_unanswered();
    cr_assert_eq(count_copies(), 0);
}

Test(copies, are_not_made_by_a_client_that_was_idle)
{
    open_busy(KV_GET, CLIENT_PERSISTENT);
    run_for(160 * MS);
    begin_unanswered();
    cr_assert_eq(count_copies(), 0);
}

Test(copies, are_not_made_of_a_request_in_fragments)
{
    open_busy(CALLER_SUBMIT, CLIENT_PERSISTENT);
    last.payload = payload;
    last.payload_bytes = LARGE_BYTES;
    begin_unanswered();
    cr_assert_eq(count_copies(), 0);
}

Test(copies, are_not_made_over_tcp)
{
    open_busy(KV_GET, CLIENT_PERSISTENT);
    world.client->uses_tcp = true;
    begin_unanswered();
    run_for(100 * MS);
    world.client->uses_tcp = false;
    cr_assert_eq(LEADER->requests, 1);
    LEADER->is_stuck = false;
    finish(&request);
}

static bool answer_at_length(const struct dgraft_client_request *asked, struct dgraft_client_answer *answer)
{
    (void)asked;
    answer->payload = payload;
    answer->payload_bytes = LARGE_BYTES;
    return true;
}

Test(copies, are_not_made_while_an_answer_arrives_in_fragments)
{
    open_busy(KV_GET, CLIENT_PERSISTENT);
    world.carry_out = answer_at_length;
    world.answer_byte_ns = 10000;
    begin_unanswered();
    LEADER->is_stuck = false;
    while (world.client->servers.items[0].fragment_at_ns == 0) {
        run_for(5 * MS);
    }

    const unsigned copies = request.attempt.copies;
    cr_assert_lt(copies, 2);
    for (int i = 0; i < 20; i++) { /* the other fragments are late */
        (void)dgraft_client_step(world.client);
        world.now_ns += 5 * MS;
    }
    cr_assert(request.outcome.state == CLIENT_UNDER_WAY && request.attempt.copies == copies);
    finish(&request);
}

Test(copies, are_made_beside_large_calls)
{
    open_busy(KV_GET, CLIENT_PERSISTENT);
    begin_unanswered();
    run_for(MS);
    dgraft_client_servers_hear_fragment(&world.client->servers, &world.client->servers.items[0].addresses[0],
                                        world.now_ns);
    cr_assert_eq(count_copies(), 2);
}

Test(copies, are_not_made_once_the_servers_name_has_moved)
{
    open_busy(KV_GET, CLIENT_PERSISTENT);
    begin_unanswered();
    request.history.name_moved = true;
    cr_assert_eq(count_copies(), 0);
}

Test(copies, are_not_made_after_a_rejection)
{
    open_busy(KV_GET, CLIENT_PERSISTENT);
    LEADER->busy_answers = 1;
    cr_assert_eq(call(KV_GET), DGRAFT_KV_DONE);
    cr_assert(last.history.rejections == 1 && last.attempt.copied_at_ns == 0);
}

/* Another call keeps the client busy meanwhile. */
Test(copies, are_not_made_of_later_attempts)
{
    open_busy(KV_GET, CLIENT_PERSISTENT);
    begin_unanswered();
    run_for(120 * MS);
    LEADER->is_stuck = false;
    cr_assert_eq(call(KV_GET), DGRAFT_KV_DONE);
    LEADER->is_stuck = true;
    LEADER->requests = 0;
    run_for(140 * MS);
    cr_assert_eq(LEADER->requests, 1);
    LEADER->is_stuck = false;
    finish(&request);
}

static bool postpone(const struct dgraft_client_request *asked, struct dgraft_client_answer *answer)
{
    if (asked->sequence == request.sequence) {
        answer->result = DGRAFT_CLIENT_REFUSED;
        answer->index = CALLER_NOT_YET;
    }
    return true;
}

Test(copies, are_not_made_of_a_waiting_query)
{
    open_busy(CALLER_QUERY, CLIENT_PERSISTENT);
    world.carry_out = postpone;
    begin_unanswered();
    LEADER->is_stuck = false;
    run_for(15 * MS);
    cr_assert(client_is_waiter(&request));

    dgraft_client_resend(world.client, world.now_ns);
    LEADER->is_stuck = true;
    LEADER->requests = 0;
    world.carry_out = NULL;
    cr_assert_eq(count_copies(), 0);
}

static struct dgraft_transport_ops watched_ops;
static const struct dgraft_transport_ops *real_ops;
static unsigned batched, single;

static enum dgraft_status count_send(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    if (outgoing->piece_count == 3) { /* not a request for the status */
        *(outgoing->singly ? &single : &batched) += 1;
    }
    return real_ops->send(transport, outgoing);
}

Test(copies, leave_singly_and_so_do_requests_for_a_while_after_a_silence)
{
    open_busy(KV_GET, CLIENT_PERSISTENT);
    real_ops = world.client->socket.transport->ops;
    watched_ops = *real_ops;
    watched_ops.send = count_send;
    world.client->socket.transport->ops = &watched_ops;

    LEADER->lost_requests = 1;
    make_calls(KV_GET);
    cr_assert(batched == 20 && single == 1);

    LEADER->lost_requests = 3;
    make_calls(KV_GET);
    cr_assert_eq(batched, 21);
    for (int i = 0; i < 60; i++) {
        make_calls(KV_GET);
    }
    cr_assert_gt(batched, 100);
}

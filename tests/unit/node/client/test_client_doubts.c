/* A change of kv.h that has failed never takes effect after a later one, on a virtual clock. The leader is a model that
 * keeps sessions. */
#include "client_world.h"
#include "node/client/client_state.h"

#include <criterion/criterion.h>
#include <dgraft/session_entry.h>

enum { SESSIONS = 16 };

struct model_session {
    bool is_open;
    uint64_t token;
    uint64_t newest; /* of the sequences that were applied */
};

static struct {
    struct model_session sessions[SESSIONS];
    unsigned opened;
    unsigned closes; /* that have arrived */
    unsigned applied;
    bool delays_changes; /* they arrive only by deliver_duplicate */
    bool loses_closes;
    bool refuses;
} leader;

static bool keep_sessions(const struct dgraft_client_request *request, struct dgraft_client_answer *answer)
{
    if (request->kind == KV_OPEN) {
        answer->index = ++leader.opened;
        cr_assert_lt(leader.opened, SESSIONS);
        leader.sessions[leader.opened].is_open = true;
        leader.sessions[leader.opened].token = dgraft_session_token(request->sequence);
        return true;
    }
    if (request->kind == KV_CLOSE ? leader.loses_closes : leader.delays_changes) {
        return false;
    }

    cr_assert_lt(request->client, SESSIONS);
    struct model_session *session = &leader.sessions[request->client];
    leader.closes += request->kind == KV_CLOSE;
    if (!session->is_open || session->token != dgraft_session_token(request->sequence)) {
        answer->result = DGRAFT_CLIENT_NO_SESSION;
    } else if (request->kind == KV_CLOSE) {
        session->is_open = false;
    } else if (leader.refuses) {
        answer->result = DGRAFT_CLIENT_REFUSED;
    } else if (request->sequence + KV_SESSION_WINDOW > session->newest) {
        session->newest = request->sequence > session->newest ? request->sequence : session->newest;
        leader.applied++;
    }
    return true;
}

static void open_session(void)
{
    world_begin();
    world.carry_out = keep_sessions;
    open_client("10.0.0.1:7001", SECOND, CLIENT_PERSISTENT);
    cr_assert_eq(call(KV_PUT), DGRAFT_KV_DONE);
}

TestSuite(doubts, .init = open_session, .fini = world_end);

static void use_up_block(void)
{
    world.client->sequence = dgraft_session_next_block(world.client->sequence) - 1;
}

static struct client_request make_unknown(uint32_t kind)
{
    leader.delays_changes = true;
    cr_assert_eq(call(kind), DGRAFT_KV_UNKNOWN);
    leader.delays_changes = false;
    return last;
}

static void expect_later_put_to_end(const struct client_request *earlier)
{
    cr_assert_eq(call(KV_PUT), DGRAFT_KV_DONE, "%s", last.outcome.why);
    const unsigned applied = leader.applied;
    deliver_duplicate(1, earlier);
    cr_assert_eq(leader.applied, applied, "it has overtaken the later put");
}

Test(doubts, end_before_the_next_block_of_sequences)
{
    const struct client_request unknown = make_unknown(KV_PUT);
    use_up_block();
    expect_later_put_to_end(&unknown);
}

Test(doubts, end_before_an_idle_session_is_replaced)
{
    const struct client_request unknown = make_unknown(KV_DELETE);
    world.now_ns += KV_SESSION_TIMEOUT_NS / 2 + SECOND;
    expect_later_put_to_end(&unknown);
    cr_assert_eq(leader.opened, 2);
}

Test(doubts, end_with_a_session_that_has_expired)
{
    const struct client_request unknown = make_unknown(KV_PUT);
    world.now_ns += 2 * KV_SESSION_TIMEOUT_NS;
    leader.sessions[1].is_open = false;
    expect_later_put_to_end(&unknown);
}

Test(doubts, of_a_delete_that_was_refused_end_too)
{
    leader.refuses = true;
    world.servers[1].lost_requests = 1;
    cr_assert_eq(call(KV_DELETE), DGRAFT_KV_UNKNOWN);
    leader.refuses = false;
    const struct client_request unknown = last;
    expect_later_put_to_end(&unknown);
}

Test(doubts, keep_changes_back_until_the_close_is_answered)
{
    const struct client_request unknown = make_unknown(KV_PUT);
    use_up_block();
    leader.loses_closes = true;
    cr_assert_eq(call(KV_PUT), DGRAFT_KV_NOT_DONE);
    cr_assert_eq(call(KV_PUT), DGRAFT_KV_NOT_DONE);
    cr_assert_eq(leader.opened, 1);

    leader.loses_closes = false;
    expect_later_put_to_end(&unknown);
}

Test(doubts, may_arise_after_the_block_is_used_up)
{
    static struct client_request first;
    static struct client_request second;
    first = second = (struct client_request){
        .kind = KV_PUT, .payload = last.payload, .payload_bytes = last.payload_bytes, .server = CLIENT_LEADER};
    leader.delays_changes = true;
    cr_assert(dgraft_client_begin(world.client, &first));
    use_up_block();
    cr_assert_not(dgraft_client_begin(world.client, &second));
    finish(&first);
    cr_assert_eq(first.outcome.state, CLIENT_UNKNOWN);

    leader.delays_changes = false;
    expect_later_put_to_end(&first);
}

Test(doubts, that_have_ended_cost_the_next_session_no_close)
{
    const struct client_request unknown = make_unknown(KV_PUT);
    expect_later_put_to_end(&unknown);
    use_up_block();
    cr_assert_eq(call(KV_PUT), DGRAFT_KV_DONE);
    cr_assert(leader.opened == 2 && leader.closes == 0);
}

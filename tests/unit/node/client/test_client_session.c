/* When a caller replaces its session, and when it submits a command again, on a virtual clock. The leader is a model
 * that keeps sessions, and applies each sequence once in a session. The act "callers" of the simulator has a real one. */
#include "client_world.h"
#include "node/client/caller/caller_request.h"
#include "node/client/client_state.h"

#include <criterion/criterion.h>
#include <limits.h>

#define ALL     "10.0.0.1:7001,10.0.0.2:7001,10.0.0.3:7001"
#define IDLE_NS (5 * SECOND)

enum { SESSIONS = 256, CALLERS = 50 };

static struct {
    struct {
        bool is_open;
        uint64_t applied; /* a bit for each remainder of a sequence */
    } sessions[SESSIONS]; /* by number, from 1 */
    unsigned opened;
    unsigned closed;
    unsigned applied;
    unsigned lost_answers; /* so many more answers to commands are lost */
} leader;

static bool keep_sessions(const struct dgraft_client_request *request, struct dgraft_client_answer *answer)
{
    if (request->kind == world.frontend->open_kind) {
        answer->index = ++leader.opened;
        cr_assert_lt(leader.opened, SESSIONS);
        leader.sessions[leader.opened].is_open = true;
        return true;
    }
    if (request->kind == CALLER_QUERY) {
        return true;
    }
    cr_assert_lt(request->client, SESSIONS);
    const uint64_t bit = UINT64_C(1) << request->sequence % 64;
    if (request->kind == world.frontend->close_kind) {
        leader.sessions[request->client].is_open = false;
        leader.closed++;
        return true;
    }
    if (!leader.sessions[request->client].is_open) {
        answer->result = DGRAFT_CLIENT_NO_SESSION;
    } else if ((leader.sessions[request->client].applied & bit) == 0) {
        leader.sessions[request->client].applied |= bit;
        leader.applied++;
    }
    if (leader.lost_answers > 0) {
        leader.lost_answers--;
        return false;
    }
    return true;
}

static void begin_leader(void)
{
    world_begin();
    memset(&leader, 0, sizeof leader);
    world.frontend = dgraft_client_caller_frontend();
    world.carry_out = keep_sessions;
}

TestSuite(session, .init = begin_leader, .fini = world_end);

static void begin_command(struct client_request *request, struct client_ticket retried)
{
    static const uint8_t payload[CALLER_HEAD_BYTES + 1];
    *request = (struct client_request){.kind = CALLER_SUBMIT,
                                       .payload = payload,
                                       .payload_bytes = sizeof payload,
                                       .server = CLIENT_LEADER,
                                       .retried = retried};
    cr_assert(dgraft_client_begin(world.client, request));
}

/* Waits for a command as dgraft_caller_submit does, which may begin it again. */
static enum client_outcome_state end_command(struct client_request *request)
{
    for (finish(request); dgraft_client_repeats(request); finish(request)) {
        cr_assert(dgraft_client_begin(world.client, request));
    }
    return request->outcome.state;
}

static enum client_outcome_state submit(void)
{
    begin_command(&last, (struct client_ticket){0});
    return end_command(&last);
}

/* Opens a caller, whose first command opens a session. */
static void open_caller(void)
{
    open_client(ALL, 2 * SECOND, CLIENT_PERSISTENT);
    cr_assert_eq(submit(), CLIENT_DONE);
}

/* Returns when the leader has applied the command, and its answer is lost. */
static void apply_unanswered(struct client_request *request)
{
    const unsigned applied = leader.applied;
    leader.lost_answers = 1;
    begin_command(request, (struct client_ticket){0});
    while (leader.applied == applied) {
        cr_assert_eq(request->outcome.state, CLIENT_UNDER_WAY);
        run_for(5 * MS);
    }
}

Test(session, is_kept_while_the_caller_pauses_for_less_than_five_seconds)
{
    open_caller();
    for (unsigned i = 0; i < 3; i++) {
        world.now_ns += IDLE_NS - 50 * MS;
        cr_assert_eq(submit(), CLIENT_DONE);
    }
    cr_assert_eq(leader.opened, 1);
}

Test(session, an_idle_caller_that_was_evicted_loses_no_command)
{
    open_caller();
    world.now_ns += IDLE_NS + 5 * MS;
    leader.sessions[1].is_open = false;
    leader.lost_answers = 1;
    cr_assert_eq(submit(), CLIENT_DONE, "%s", last.outcome.why);
    cr_assert_eq(leader.applied, 2);
}

Test(session, questions_do_not_count_as_its_use)
{
    open_caller();
    for (unsigned i = 0; i < 6; i++) {
        world.now_ns += SECOND;
        (void)call(CALLER_QUERY);
        cr_assert_eq(last.outcome.state, CLIENT_DONE);
    }
    cr_assert_eq(leader.closed, 0);
    cr_assert_eq(submit(), CLIENT_DONE);
    cr_assert_eq(leader.closed, 1);
}

Test(session, is_not_closed_under_the_command_of_another_thread)
{
    static struct client_request first;
    open_caller();
    const dgraft_time_ns limit_ns = world.now_ns + IDLE_NS;
    world.now_ns = limit_ns - 40 * MS;
    apply_unanswered(&first);
    world.now_ns = limit_ns + 5 * MS;
    cr_assert_eq(submit(), CLIENT_DONE);
    cr_assert_eq(first.outcome.state, CLIENT_UNDER_WAY);
    deliver_duplicate(1, &first);
    cr_assert_eq(end_command(&first), CLIENT_DONE);
    cr_assert_eq(leader.applied, 3, "a command was applied twice");
    cr_assert_eq(leader.closed, 0);
}

Test(session, stays_open_for_the_retry_of_an_unknown_command)
{
    open_caller();
    leader.lost_answers = UINT_MAX;
    cr_assert_eq(submit(), CLIENT_UNKNOWN);
    const struct client_ticket ticket = dgraft_client_ticket(&last);
    leader.lost_answers = 0;
    for (unsigned i = 0; i < 2; i++) {
        world.now_ns += IDLE_NS + 5 * MS;
        cr_assert_eq(submit(), CLIENT_DONE);
    }
    begin_command(&last, ticket);
    cr_assert_eq(end_command(&last), CLIENT_DONE, "%s", last.outcome.why);
    cr_assert_eq(leader.applied, 4);
}

Test(session, a_retry_does_not_take_a_late_answer_for_one_from_the_leaders_second_address)
{
    open_caller();
    leader.lost_answers = UINT_MAX;
    cr_assert_eq(submit(), CLIENT_UNKNOWN);
    const struct client_ticket ticket = dgraft_client_ticket(&last);
    leader.lost_answers = 0;
    cr_assert_eq(submit(), CLIENT_DONE); /* the retry begins at the leader */
    begin_command(&last, ticket);
    deliver_duplicate(2, &last);
    cr_assert_eq(end_command(&last), CLIENT_DONE);
    cr_assert_eq(world.client->servers.items[0].address_count, 1);
}

Test(session, fifty_slow_callers_keep_fifty_sessions)
{
    struct client_engine *callers[CALLERS];
    for (unsigned i = 0; i < CALLERS; i++) {
        open_caller();
        callers[i] = world.client;
    }
    for (unsigned round = 1; round <= 3; round++) {
        world.now_ns += IDLE_NS + 5 * MS;
        for (unsigned i = 0; i < CALLERS; i++) {
            world.client = callers[i];
            cr_assert_eq(submit(), CLIENT_DONE);
        }
        cr_assert_eq(leader.opened, (round + 1) * CALLERS);
        cr_assert_eq(leader.opened - leader.closed, CALLERS);
    }
    for (unsigned i = 0; i + 1 < CALLERS; i++) { /* world_end closes the last one */
        dgraft_client_close(callers[i]);
    }
}

Test(session, of_a_kv_client_outlasts_a_pause)
{
    world.frontend = dgraft_client_kv_frontend();
    open_client(ALL, 2 * SECOND, CLIENT_PERSISTENT);
    cr_assert_eq(call(KV_PUT), DGRAFT_KV_DONE);
    world.now_ns += 10 * IDLE_NS;
    cr_assert_eq(call(KV_PUT), DGRAFT_KV_DONE);
    cr_assert_eq(leader.opened, 1);
    cr_assert_eq(leader.closed, 0);
}

Test(session, a_command_that_meets_an_eviction_promptly_is_submitted_again)
{
    open_caller();
    world.now_ns += SECOND;
    leader.sessions[1].is_open = false;
    cr_assert_eq(submit(), CLIENT_DONE, "%s", last.outcome.why);
    cr_assert_eq(leader.applied, 2);
}

/* The caller is paused, so it has sent the command only once. The leader evicts it as early as it may. */
Test(session, a_duplicate_that_meets_an_eviction_is_not_submitted_again)
{
    open_caller();
    apply_unanswered(&last);
    world.now_ns += CALLER_EVICT_AFTER_NS;
    leader.sessions[1].is_open = false;
    deliver_duplicate(1, &last);
    const enum client_outcome_state state = end_command(&last);
    cr_assert_eq(leader.applied, 2, "the command was applied twice");
    cr_assert_eq(state, CLIENT_UNKNOWN);
}

Test(kv_session, is_the_only_one_however_many_changes_wait, .init = world_begin, .fini = world_end)
{
    static const uint8_t payload[] = {1, 0, 0, 0, 0, 0, 0, 0, 'k'};
    static struct client_request puts[100];
    open_client(ALL, 10 * SECOND, CLIENT_PERSISTENT);
    world.round_trip_ns = 20 * MS;
    for (unsigned round = 0; round < 10; round++) {
        unsigned count = 0;
        do {
            puts[count] = (struct client_request){
                .kind = KV_PUT, .payload = payload, .payload_bytes = sizeof payload, .server = CLIENT_LEADER};
        } while (dgraft_client_begin(world.client, &puts[count]) && ++count <= 2 * CLIENT_SESSION_SPAN);

        cr_assert_leq(count, CLIENT_SESSION_SPAN + 1);
        for (unsigned i = 0; i < count; i++) {
            finish(&puts[i]);
        }
    }
    cr_assert_eq(world.servers[1].requests, world.servers[1].puts + 1);
}

/* Large answers on a slow link, and calls that time out among them, on a virtual clock. */
#include "client_world.h"
#include "node/client/caller/caller_request.h"

#include <criterion/criterion.h>

#define ALL        "10.0.0.1:7001,10.0.0.2:7001,10.0.0.3:7001"
#define TIMEOUT_NS (3 * SECOND)

enum { LARGE_BYTES = 1000000, RUSH_THREADS = 10 }; /* one answer occupies the link for a second */

/* The only byte of a query. */
static const uint8_t large = 'L';
static const uint8_t unanswered = 'U';
static const uint8_t postponed = 'P';

static uint32_t question_kind;

static bool answer_question(const struct dgraft_client_request *request, struct dgraft_client_answer *answer)
{
    static uint8_t report[LARGE_BYTES];
    if (request->payload[0] == postponed) {
        answer->result = DGRAFT_CLIENT_REFUSED;
        answer->index = CALLER_NOT_YET;
        return true;
    }
    answer->payload = report;
    answer->payload_bytes = sizeof report;
    return request->payload[0] == large;
}

static void begin_slow_link(void)
{
    world_begin();
    world.answer_byte_ns = 1000;
    world.carry_out = answer_question;
    question_kind = KV_GET;
}

TestSuite(large_answers, .init = begin_slow_link, .fini = world_end);

static void open_caller(void)
{
    world.frontend = dgraft_client_caller_frontend();
    question_kind = CALLER_QUERY;
    open_client(ALL, TIMEOUT_NS, CLIENT_PERSISTENT);
}

static void ask(struct client_request *request, const uint8_t *query, dgraft_time_ns timeout_ns)
{
    *request = (struct client_request){.kind = question_kind,
                                       .payload = query,
                                       .payload_bytes = 1,
                                       .server = CLIENT_LEADER,
                                       .until_ns = world.now_ns + timeout_ns};
    cr_assert(dgraft_client_begin(world.client, request));
}

/* Asks again if the thread's query has ended. Returns 1 if that had timed out, otherwise 0. */
static unsigned keep_asking(struct client_request *request, const uint8_t *query, dgraft_time_ns timeout_ns)
{
    if (request->outcome.state == CLIENT_UNDER_WAY) {
        return 0;
    }
    const bool timed_out = dgraft_client_timed_out(request);
    dgraft_client_clear(request);
    ask(request, query, timeout_ns);
    return timed_out ? 1 : 0;
}

static void expect_large_answer(struct client_request *request)
{
    finish(request);
    cr_assert_eq(request->outcome.state, CLIENT_DONE, "%s", request->outcome.why);
    cr_assert_eq(request->outcome.answer_bytes, LARGE_BYTES);
}

static void expect_an_answer_after_a_rush(void)
{
    static struct client_request threads[RUSH_THREADS];
    unsigned timeouts = 0;
    for (unsigned i = 0; i < RUSH_THREADS; i++) {
        ask(&threads[i], &large, TIMEOUT_NS);
        run_for(50 * MS);
    }
    for (const dgraft_time_ns end_ns = world.now_ns + 2 * TIMEOUT_NS; world.now_ns < end_ns; run_for(5 * MS)) {
        for (unsigned i = 0; i < RUSH_THREADS; i++) {
            timeouts += keep_asking(&threads[i], &large, TIMEOUT_NS);
        }
    }
    for (unsigned i = 0; i < RUSH_THREADS; i++) {
        finish(&threads[i]);
    }
    cr_assert_geq(timeouts, RUSH_THREADS, "the link was not overloaded");
    ask(&last, &large, TIMEOUT_NS);
    expect_large_answer(&last);
}

Test(large_answers, a_caller_is_answered_after_a_rush)
{
    open_caller();
    expect_an_answer_after_a_rush();
}

Test(large_answers, a_kv_client_is_answered_after_a_rush)
{
    open_client(ALL, TIMEOUT_NS, CLIENT_PERSISTENT);
    expect_an_answer_after_a_rush();
}

Test(large_answers, a_brief_client_is_answered_after_a_rush)
{
    open_client(ALL, TIMEOUT_NS, CLIENT_BRIEF);
    expect_an_answer_after_a_rush();
}

/* The later large queries begin while a new socket is already due, so their transfer may restart once. */
static void expect_answers_beside_short_calls(void)
{
    static struct client_request slow;
    static struct client_request threads[2];
    unsigned timeouts = 0;
    ask(&threads[0], &unanswered, 200 * MS);
    ask(&threads[1], &unanswered, 300 * MS);
    for (unsigned i = 0; i < 3; i++) {
        for (ask(&slow, &large, TIMEOUT_NS); slow.outcome.state == CLIENT_UNDER_WAY; run_for(5 * MS)) {
            timeouts += keep_asking(&threads[0], &unanswered, 200 * MS);
            timeouts += keep_asking(&threads[1], &unanswered, 300 * MS);
        }
        expect_large_answer(&slow);
    }
    cr_assert_geq(timeouts, 20);
}

Test(large_answers, short_calls_of_a_caller_do_not_fail_a_slow_one)
{
    open_caller();
    expect_answers_beside_short_calls();
}

Test(large_answers, short_calls_of_a_kv_client_do_not_fail_a_slow_one)
{
    open_client(ALL, TIMEOUT_NS, CLIENT_PERSISTENT);
    expect_answers_beside_short_calls();
}

Test(large_answers, short_calls_of_a_brief_client_do_not_fail_a_slow_one)
{
    open_client(ALL, TIMEOUT_NS, CLIENT_BRIEF);
    expect_answers_beside_short_calls();
}

Test(large_answers, a_timeout_without_them_keeps_the_socket)
{
    open_caller();
    ask(&last, &large, TIMEOUT_NS);
    expect_large_answer(&last);
    ask(&last, &unanswered, 200 * MS);
    finish(&last);
    ask(&last, &large, TIMEOUT_NS);
    expect_large_answer(&last);
    cr_assert_eq(world.sockets, 1);
}

Test(large_answers, a_wait_that_ends_after_one_keeps_the_socket)
{
    static struct client_request waiter;
    world.answer_byte_ns = 0;
    open_caller();
    ask(&waiter, &postponed, 700 * MS);
    ask(&last, &large, 600 * MS);
    expect_large_answer(&last);
    finish(&waiter);
    cr_assert_eq(waiter.outcome.ending, ENDING_NOT_YET);

    ask(&last, &large, TIMEOUT_NS);
    expect_large_answer(&last);
    cr_assert_eq(world.sockets, 1);
}

Test(large_answers, withdrawn_ones_do_not_block_the_next)
{
    static struct client_request withdrawn[RUSH_THREADS];
    static struct client_request waiter;
    open_caller();
    ask(&waiter, &postponed, 60 * SECOND);
    for (unsigned i = 0; i < RUSH_THREADS; i++) {
        ask(&withdrawn[i], &large, TIMEOUT_NS);
    }
    run_for(100 * MS);
    for (unsigned i = 0; i < RUSH_THREADS; i++) {
        cr_assert(dgraft_client_withdraw(world.client, &withdrawn[i]));
    }

    ask(&last, &large, TIMEOUT_NS);
    expect_large_answer(&last);
}

/* A caller whose questions the leader postpones, on a virtual clock. */
#include "client_world.h"
#include "node/client/caller/caller_request.h"
#include "node/client/client_state.h"

#include <criterion/criterion.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define ALL "10.0.0.1:7001,10.0.0.2:7001,10.0.0.3:7001"

enum { CALLS_MAX = CLIENT_WAITERS_MAX + 2 };

static struct client_request calls[CALLS_MAX];
static uint8_t *payloads[CALLS_MAX];
static unsigned call_count;
static int refusal = CALLER_NOT_YET; /* of questions; -1: they are answered */
static uint32_t named_timeout_ms;
static dgraft_time_ns asked_at_ns;

static bool carry_out(const struct dgraft_client_request *request, struct dgraft_client_answer *answer)
{
    static const uint8_t no_result[CALLER_RESULT_HEAD_BYTES];
    if (request->kind == CALLER_SUBMIT) {
        answer->payload = no_result;
        answer->payload_bytes = sizeof no_result;
    } else if (request->kind == CALLER_QUERY) {
        named_timeout_ms = dgraft_get_u32(request->payload + 4);
        asked_at_ns = world.now_ns;
        answer->result = refusal >= 0 ? DGRAFT_CLIENT_REFUSED : DGRAFT_CLIENT_OK;
        answer->index = refusal >= 0 ? (uint64_t)refusal : 0;
    }
    return true;
}

static void begin(void)
{
    world_begin();
    world.frontend = dgraft_client_caller_frontend();
    world.carry_out = carry_out;
    open_client(ALL, 2 * SECOND, CLIENT_PERSISTENT);
}

static void end(void)
{
    world_end();
    for (unsigned i = 0; i < call_count; i++) {
        dgraft_client_clear(&calls[i]);
        free(payloads[i]);
    }
}

TestSuite(caller_waiting, .init = begin, .fini = end);

static struct client_request *begin_call(uint32_t kind, dgraft_time_ns timeout_ns)
{
    struct client_request *request = &calls[call_count];
    *request = (struct client_request){
        .kind = kind, .server = CLIENT_LEADER, .until_ns = world.now_ns + timeout_ns, .timeout_ns = timeout_ns};
    payloads[call_count++] = dgraft_client_call_encode(request, 0, "x", 1);
    cr_assert(dgraft_client_begin(world.client, request));
    return request;
}

static struct client_request *begin_waiter(dgraft_time_ns timeout_ns)
{
    struct client_request *request = begin_call(CALLER_QUERY, timeout_ns);
    run_for(20 * MS);
    cr_assert_eq(request->attempt.state, ATTEMPT_POSTPONED);
    return request;
}

static void expect_end(struct client_request *request, enum dgraft_replica_end how, enum dgraft_caller_cause cause)
{
    struct dgraft_replica_result result;
    finish(request);
    cr_assert_eq(dgraft_client_call_report(request, NULL, 0, &result), how, "%s", result.why);
    cr_assert_eq(result.cause, cause, "the cause is %u: %s", result.cause, result.why);
}

static void expect_command_done(void)
{
    struct client_request *command = begin_call(CALLER_SUBMIT, SECOND);
    finish(command);
    cr_assert_eq(command->outcome.state, CLIENT_DONE, "%s", command->outcome.why);
}

Test(caller_waiting, takes_an_unasked_answer)
{
    struct client_request *waiter = begin_waiter(60 * SECOND);
    cr_assert_eq(named_timeout_ms, 60000);
    refusal = -1;
    deliver_duplicate(1, waiter);
    run_for(5 * MS);
    cr_assert_eq(waiter->outcome.state, CLIENT_DONE);
    expect_end(waiter, DGRAFT_REPLICA_DONE, DGRAFT_CALLER_OTHER);
    cr_assert_eq(client_waiter_count(world.client), 0);
}

static void begin_all_waiters(void)
{
    for (unsigned i = 0; i < CLIENT_WAITERS_MAX; i++) {
        (void)begin_call(CALLER_QUERY, 60 * SECOND);
        if (i % 32 == 31) {
            run_for(5 * MS);
            world.now_ns -= 5 * MS; /* so that no repetition is due */
        }
    }
}

Test(caller_waiting, waiters_take_no_place_of_a_command_and_have_their_own_limit)
{
    begin_all_waiters();
    expect_command_done();
    expect_end(begin_call(CALLER_QUERY, 60 * SECOND), DGRAFT_REPLICA_NOT_DONE, DGRAFT_CALLER_OTHER);
    cr_assert_eq(client_waiter_count(world.client), CLIENT_WAITERS_MAX);
}

static size_t page_bytes;
static volatile sig_atomic_t used_pages;

static char *page_of(void *address)
{
    return (char *)address - (uintptr_t)address % page_bytes;
}

static void allow_page(int signal, siginfo_t *fault, void *context)
{
    (void)signal, (void)context;
    used_pages++;
    if (mprotect(page_of(fault->si_addr), page_bytes, PROT_READ | PROT_WRITE) != 0) {
        abort();
    }
}

Test(caller_waiting, a_command_and_an_answer_read_few_waiters)
{
    begin_all_waiters();
    run_for(20 * MS);
    page_bytes = (size_t)sysconf(_SC_PAGESIZE);
    char *from = page_of(calls) + page_bytes;
    const size_t bytes = (size_t)(page_of(&calls[CLIENT_WAITERS_MAX]) - from);
    struct sigaction before;
    cr_assert_eq(sigaction(SIGSEGV, &(struct sigaction){.sa_sigaction = allow_page, .sa_flags = SA_SIGINFO}, &before),
                 0);
    cr_assert_eq(mprotect(from, bytes, PROT_NONE), 0);

    expect_command_done();
    refusal = -1;
    deliver_duplicate(1, &calls[3000]);
    expect_end(&calls[3000], DGRAFT_REPLICA_DONE, DGRAFT_CALLER_OTHER);

    cr_assert(mprotect(from, bytes, PROT_READ | PROT_WRITE) == 0 && sigaction(SIGSEGV, &before, NULL) == 0);
    cr_assert(used_pages > 0 && used_pages < 40, "%d of %zu pages were used", used_pages, bytes / page_bytes);
}

Test(caller_waiting, waiters_do_not_slow_down_a_commands_search_for_the_leader)
{
    begin_all_waiters();
    elect(0);
    const struct client_request *command = begin_call(CALLER_SUBMIT, SECOND);
    run_for(20 * MS);
    elect(2);
    run_for(60 * MS);
    cr_assert_eq(command->outcome.state, CLIENT_DONE);
}

Test(caller_waiting, repeats_about_once_a_second_and_does_not_poll_all_servers)
{
    (void)begin_waiter(60 * SECOND);
    run_for(3 * SECOND);
    world.statuses = 0;
    for (unsigned i = 0; i < 10; i++) {
        const dgraft_time_ns before_ns = asked_at_ns;
        while (asked_at_ns == before_ns) {
            cr_assert_leq(world.now_ns - before_ns, 1010 * MS);
            run_for(5 * MS);
        }
        cr_assert_geq(asked_at_ns - before_ns, 750 * MS);
    }
    cr_assert_leq(world.statuses, 10, "%u requests for a status", world.statuses);
    cr_assert(world.servers[2].requests == 0 && world.servers[3].requests == 0 && world.sockets == 1);
}

Test(caller_waiting, follows_an_unasked_redirection_at_once)
{
    struct client_request *waiter = begin_waiter(60 * SECOND);
    elect(3);
    deliver_duplicate(1, waiter);
    run_for(20 * MS);
    cr_assert(world.servers[3].requests == 1 && waiter->attempt.state == ATTEMPT_POSTPONED);
}

Test(caller_waiting, leaves_a_silent_leader_soon_after_the_repetition)
{
    struct client_request *waiter = begin_waiter(60 * SECOND);
    run_for(10 * SECOND); /* its age must not lengthen the wait */
    cr_assert_eq(waiter->attempt.state, ATTEMPT_POSTPONED);
    const dgraft_time_ns repeat_at_ns = waiter->attempt.retry_at_ns;
    world.servers[1].is_down = true;
    elect(2);
    refusal = -1;
    expect_end(waiter, DGRAFT_REPLICA_DONE, DGRAFT_CALLER_OTHER);
    cr_assert_leq(asked_at_ns, repeat_at_ns + 165 * MS);
}

Test(caller_waiting, the_cause_is_not_yet_while_a_leader_says_so)
{
    struct client_request *waiter = begin_waiter(5 * SECOND);
    expect_end(waiter, DGRAFT_REPLICA_NOT_DONE, DGRAFT_CALLER_NOT_YET);
    cr_assert(world.now_ns >= waiter->until_ns && world.now_ns <= waiter->until_ns + 10 * MS);
}

Test(caller_waiting, the_cause_is_unavailable_once_the_leader_is_gone)
{
    struct client_request *waiter = begin_waiter(1200 * MS);
    elect(0);
    expect_end(waiter, DGRAFT_REPLICA_NOT_DONE, DGRAFT_CALLER_UNAVAILABLE);
    expect_end(begin_call(CALLER_SUBMIT, SECOND), DGRAFT_REPLICA_NOT_DONE, DGRAFT_CALLER_UNAVAILABLE);
}

Test(caller_waiting, the_cause_is_refused_only_for_the_programs_refusal)
{
    struct client_request *waiter = begin_waiter(60 * SECOND);
    refusal = CALLER_REJECTED;
    expect_end(waiter, DGRAFT_REPLICA_NOT_DONE, DGRAFT_CALLER_REFUSED);
    refusal = CALLER_DECLINED;
    world.servers[2].leader = 2; /* so all three decline */
    world.servers[3].leader = 3;
    expect_end(begin_call(CALLER_QUERY, 60 * SECOND), DGRAFT_REPLICA_NOT_DONE, DGRAFT_CALLER_OTHER);
}

Test(caller_waiting, an_unknown_command_has_no_cause)
{
    expect_command_done();
    world.servers[1].is_stuck = true;
    expect_end(begin_call(CALLER_SUBMIT, SECOND), DGRAFT_REPLICA_UNKNOWN, DGRAFT_CALLER_OTHER);
}

/* Sessions through a driver: a retry applies once and gets the same answer, whatever happened in between. One node, a
 * real directory and no network. */
#include "tests/unit/node/driver/lone_driver.h"

#include <criterion/criterion.h>

#define SECOND (1000 * MS)

static struct {
    unsigned counter; /* what the machine counts: it answers with it */
    uint64_t log_time_ns;
    dgraft_index session;
    uint64_t sequence;
} machine;

/* Adds the first byte of each command, and has the sum remembered. */
static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context;
    for (size_t i = 0; i < count; i++) {
        machine.counter += entries[i].payload[0];
        cr_assert(entries[i].log_time_ns >= machine.log_time_ns);
        machine.log_time_ns = entries[i].log_time_ns;
        machine.session = entries[i].session;
        machine.sequence = entries[i].sequence;
        cr_assert_eq(entries[i].remembered != NULL, entries[i].session != 0);
        if (entries[i].remembered != NULL) {
            cr_assert_eq((uintptr_t)entries[i].remembered->bytes % _Alignof(max_align_t), 0);
            entries[i].remembered->size = 1;
            entries[i].remembered->bytes[0] = (uint8_t)machine.counter;
        }
    }
}

/* Starts the driver with a state machine that has applied nothing. */
static void start_empty(struct lone_driver *alone)
{
    machine.counter = 0;
    machine.log_time_ns = 0;
    lone_start(alone);
}

static void open_alone(struct lone_driver *alone)
{
    lone_prepare(alone, "127.0.0.1:7001", "1=127.0.0.1:7001");
    alone->options.machine.apply = apply;
    alone->options.small_bytes = 100;
    alone->wall_ns = 1000000 * SECOND;
    start_empty(alone);
    lone_run(alone, 1000);
}

/* A command that adds `number`; bytes above 100 are gathered. */
static void prepare(struct call *call, dgraft_index session, uint64_t sequence, int number, size_t bytes)
{
    call_init(call, 2);
    call->bytes[0] = (char)number;
    call->pieces[0] = (struct iovec){call->bytes, bytes / 2};
    call->pieces[1] = (struct iovec){call->bytes + bytes / 2, bytes - bytes / 2};
    call->proposal.session = session;
    call->proposal.sequence = sequence;
}

static void propose(struct lone_driver *alone, struct call *call, dgraft_index session, uint64_t sequence, int number)
{
    prepare(call, session, sequence, number, 10);
    cr_assert_eq(dgraft_driver_propose(alone->driver, &call->proposal), DGRAFT_OK);
}

static dgraft_index open_session(struct lone_driver *alone, uint64_t timeout_ns)
{
    struct call call;
    prepare(&call, 99, 99, 1, 10); /* none of this is looked at */
    cr_assert_eq(dgraft_driver_session_open(alone->driver, &call.proposal, timeout_ns), DGRAFT_OK);
    lone_run(alone, 20);
    cr_assert_eq(call.answered, 1);
    cr_assert_eq(call.released, 1);
    cr_assert_eq(call.answer.fate, DGRAFT_PROPOSAL_COMMITTED);
    return call.answer.position.index;
}

static void assert_answered(const struct call *call, enum dgraft_proposal_fate fate, int remembered)
{
    cr_assert_eq(call->answered, 1);
    cr_assert_eq(call->released, 1);
    cr_assert_eq(call->answer.fate, fate, "fate %d", (int)call->answer.fate);
    if (fate == DGRAFT_PROPOSAL_COMMITTED) {
        cr_assert_eq(call->remembered.size, 1);
        cr_assert_eq(call->remembered.bytes[0], remembered);
    }
}

/* [bug: retries applied twice] Here all tries are in the log at once, in one batch of applying. */
Test(driver_sessions, apply_retries_that_are_under_way_together_once)
{
    static struct lone_driver alone;
    struct call calls[4];
    open_alone(&alone);
    const dgraft_index session = open_session(&alone, SECOND);
    cr_assert_gt(session, 0);
    propose(&alone, &calls[0], session, 1, 5);
    propose(&alone, &calls[1], session, 1, 5);
    propose(&alone, &calls[2], session, 2, 7);
    propose(&alone, &calls[3], session, 1, 5);
    lone_run(&alone, 20);
    cr_assert_eq(machine.counter, 12);
    assert_answered(&calls[0], DGRAFT_PROPOSAL_COMMITTED, 5);
    assert_answered(&calls[1], DGRAFT_PROPOSAL_COMMITTED, 5);
    assert_answered(&calls[2], DGRAFT_PROPOSAL_COMMITTED, 12);
    assert_answered(&calls[3], DGRAFT_PROPOSAL_COMMITTED, 5);
    cr_assert(!calls[0].answer.repeated && calls[1].answer.repeated && calls[3].answer.repeated);
    cr_assert_eq(calls[1].answer.position.index, calls[0].answer.position.index);
    cr_assert_eq(calls[3].answer.position.term, calls[0].answer.position.term);
    lone_close(&alone);
}

Test(driver_sessions, answer_a_late_retry_the_same_without_the_log)
{
    static struct lone_driver alone;
    struct call calls[2];
    struct dgraft_driver_status status;
    open_alone(&alone);
    const dgraft_index session = open_session(&alone, SECOND);
    propose(&alone, &calls[0], session, 1, 5);
    lone_run(&alone, 20);
    dgraft_driver_status(alone.driver, &status);
    const dgraft_index last = status.core.last.index;
    propose(&alone, &calls[1], session, 1, 5);
    lone_run(&alone, 20);
    assert_answered(&calls[1], DGRAFT_PROPOSAL_COMMITTED, 5);
    cr_assert(calls[1].answer.repeated);
    cr_assert_eq(machine.counter, 5);
    dgraft_driver_status(alone.driver, &status);
    cr_assert_eq(status.core.last.index, last, "nothing was appended");
    lone_close(&alone);
}

Test(driver_sessions, survive_a_restart_with_what_they_remember)
{
    static struct lone_driver alone;
    struct call calls[3];
    open_alone(&alone);
    const dgraft_index session = open_session(&alone, 60 * SECOND);
    propose(&alone, &calls[0], session, 1, 5);
    propose(&alone, &calls[1], session, 2, 6);
    lone_run(&alone, 20);
    lone_stop(&alone);
    start_empty(&alone);
    alone.wall_ns -= 3 * 86400 * SECOND; /* the clock was set back */
    lone_run(&alone, 1000);
    propose(&alone, &calls[2], session, 1, 5);
    lone_run(&alone, 20);
    assert_answered(&calls[2], DGRAFT_PROPOSAL_COMMITTED, 5);
    cr_assert(calls[2].answer.repeated);
    cr_assert_eq(machine.counter, 11);
    propose(&alone, &calls[2], session, 3, 1); /* apply sees that the log's time has not fallen */
    lone_run(&alone, 20);
    assert_answered(&calls[2], DGRAFT_PROPOSAL_COMMITTED, 12);
    lone_close(&alone);
}

Test(driver_sessions, take_payloads_that_stay_where_they_are)
{
    static struct lone_driver alone;
    struct call calls[3];
    open_alone(&alone);
    const dgraft_index session = open_session(&alone, SECOND);
    for (int i = 0; i < 3; i++) {
        prepare(&calls[i], session, 1 + (uint64_t)(i == 2), 3, i == 0 ? 85 : 250); /* 85 + 16 are more than 100 */
        cr_assert_eq(dgraft_driver_propose(alone.driver, &calls[i].proposal), DGRAFT_OK);
    }
    lone_run(&alone, 30);
    cr_assert_eq(machine.counter, 6);
    assert_answered(&calls[0], DGRAFT_PROPOSAL_COMMITTED, 3);
    assert_answered(&calls[1], DGRAFT_PROPOSAL_COMMITTED, 3);
    assert_answered(&calls[2], DGRAFT_PROPOSAL_COMMITTED, 6);
    lone_stop(&alone);
    start_empty(&alone);
    lone_run(&alone, 1000);
    cr_assert_eq(machine.counter, 6, "read back from disk");
    cr_assert(machine.session == session && machine.sequence == 2);
    lone_close(&alone);
}

Test(driver_sessions, that_are_closed_expired_or_never_opened_take_nothing)
{
    static struct lone_driver alone;
    struct call calls[5];
    struct call close;
    open_alone(&alone);
    const dgraft_index first = open_session(&alone, 60 * SECOND);
    const dgraft_index second = open_session(&alone, SECOND);
    propose(&alone, &calls[0], first + 100000, 1, 1); /* an index that is none yet */
    propose(&alone, &calls[1], first - 1, 1, 1);      /* one that opened nothing */
    prepare(&close, 0, 0, 0, 0);
    cr_assert_eq(dgraft_driver_session_close(alone.driver, &close.proposal, first), DGRAFT_OK);
    propose(&alone, &calls[2], first, 1, 1); /* behind the closing in the log */
    lone_run(&alone, 20);
    cr_assert_eq(close.answer.fate, DGRAFT_PROPOSAL_COMMITTED);
    alone.wall_ns += 2 * SECOND;
    propose(&alone, &calls[3], 0, 0, 2); /* the entry whose time ends the second */
    lone_run(&alone, 20);
    propose(&alone, &calls[4], second, 1, 1);
    lone_run(&alone, 20);
    assert_answered(&calls[0], DGRAFT_PROPOSAL_NO_SESSION, 0);
    assert_answered(&calls[1], DGRAFT_PROPOSAL_NO_SESSION, 0);
    assert_answered(&calls[2], DGRAFT_PROPOSAL_NO_SESSION, 0);
    cr_assert_eq(calls[3].answer.fate, DGRAFT_PROPOSAL_COMMITTED);
    cr_assert_null(calls[3].answer.remembered);
    assert_answered(&calls[4], DGRAFT_PROPOSAL_NO_SESSION, 0);
    cr_assert_eq(machine.counter, 2);
    prepare(&close, 0, 0, 0, 0);
    cr_assert_eq(dgraft_driver_session_close(alone.driver, &close.proposal, first), DGRAFT_OK);
    lone_run(&alone, 20);
    cr_assert_eq(close.answer.fate, DGRAFT_PROPOSAL_COMMITTED, "closing again is no harm");
    struct dgraft_driver_status status;
    dgraft_driver_status(alone.driver, &status);
    cr_assert_eq(status.sessions.opened, 2);
    cr_assert_eq(status.sessions.closed, 1);
    cr_assert_eq(status.sessions.expired, 1);
    cr_assert_eq(status.sessions.open, 0);
    lone_close(&alone);
}

Test(driver_sessions, apply_no_sequence_that_is_too_old_to_tell)
{
    static struct lone_driver alone;
    struct call calls[3];
    open_alone(&alone);
    const dgraft_index session = open_session(&alone, SECOND);
    propose(&alone, &calls[0], session, 100, 1);
    propose(&alone, &calls[1], session, 36, 1); /* through the log */
    lone_run(&alone, 20);
    propose(&alone, &calls[2], session, 35, 1); /* at once */
    lone_run(&alone, 20);
    assert_answered(&calls[0], DGRAFT_PROPOSAL_COMMITTED, 1);
    assert_answered(&calls[1], DGRAFT_PROPOSAL_FORGOTTEN, 0);
    assert_answered(&calls[2], DGRAFT_PROPOSAL_FORGOTTEN, 0);
    cr_assert_eq(machine.counter, 1);
    lone_close(&alone);
}

Test(driver_sessions, refuse_numbers_that_cannot_be)
{
    static struct lone_driver alone;
    struct call call;
    open_alone(&alone);
    prepare(&call, 5, 0, 1, 10);
    cr_assert_eq(dgraft_driver_propose(alone.driver, &call.proposal), DGRAFT_STATUS_MISUSE);
    prepare(&call, DGRAFT_RECORD_NUMBER_MAX + 1, 1, 1, 10);
    cr_assert_eq(dgraft_driver_propose(alone.driver, &call.proposal), DGRAFT_STATUS_MISUSE);
    cr_assert_eq(dgraft_driver_session_open(alone.driver, &call.proposal, 0), DGRAFT_STATUS_MISUSE);
    cr_assert_eq(dgraft_driver_session_open(alone.driver, &call.proposal, DGRAFT_SESSION_TIMEOUT_MAX_NS + 1),
                 DGRAFT_STATUS_MISUSE);
    cr_assert_eq(dgraft_driver_session_close(alone.driver, &call.proposal, 0), DGRAFT_STATUS_MISUSE);
    lone_run(&alone, 20);
    cr_assert_eq(call.answered + call.released, 0);
    lone_close(&alone);
}

Test(driver_sessions, leave_a_proposal_alone_that_is_under_way)
{
    static struct lone_driver alone;
    struct call call;
    open_alone(&alone);
    const dgraft_index session = open_session(&alone, SECOND);
    propose(&alone, &call, session, 1, 5);
    cr_assert_eq(dgraft_driver_session_close(alone.driver, &call.proposal, session), DGRAFT_STATUS_MISUSE);
    cr_assert_eq(dgraft_driver_session_open(alone.driver, &call.proposal, SECOND), DGRAFT_STATUS_MISUSE);
    lone_run(&alone, 20);
    assert_answered(&call, DGRAFT_PROPOSAL_COMMITTED, 5);
    cr_assert(machine.session == session && machine.sequence == 1);
    lone_close(&alone);
}

static void begin_open_with_token(struct lone_driver *alone, struct call *call, uint64_t timeout_ns, uint64_t token)
{
    prepare(call, 0, 0, 0, 10);
    call->proposal.session_token = token;
    cr_assert_eq(dgraft_driver_session_open(alone->driver, &call->proposal, timeout_ns), DGRAFT_OK);
}

static void propose_with_token(struct lone_driver *alone, struct call *call, dgraft_index session, uint64_t token)
{
    prepare(call, session, 1, 5, 10);
    call->proposal.session_token = token;
    cr_assert_eq(dgraft_driver_propose(alone->driver, &call->proposal), DGRAFT_OK);
}

/* A client of an earlier cluster has a session with the same id, and another token. */
Test(driver_sessions, are_neither_used_nor_closed_with_another_token)
{
    static const uint64_t timeouts_ns[] = {60 * SECOND + 1, DGRAFT_SESSION_TIMEOUT_MAX_NS};
    static struct lone_driver alone;
    struct call call;
    for (size_t i = 0; i < 2; i++) {
        open_alone(&alone);
        begin_open_with_token(&alone, &call, timeouts_ns[i], UINT64_MAX);
        lone_run(&alone, 20);
        const dgraft_index session = call.answer.position.index;
        lone_stop(&alone);
        start_empty(&alone);
        lone_run(&alone, 1000);
        prepare(&call, 0, 0, 0, 10);
        call.proposal.session_token = 7;
        cr_assert_eq(dgraft_driver_session_close(alone.driver, &call.proposal, session), DGRAFT_OK);
        lone_run(&alone, 20);
        assert_answered(&call, DGRAFT_PROPOSAL_NO_SESSION, 0);
        for (int try = 0; try < 3; try++) { /* before and after the sequence is applied */
            propose_with_token(&alone, &call, session, try == 1 ? UINT64_MAX : 7);
            lone_run(&alone, 20);
            assert_answered(&call, try == 1 ? DGRAFT_PROPOSAL_COMMITTED : DGRAFT_PROPOSAL_NO_SESSION, 5);
            cr_assert_eq(machine.counter, try == 0 ? 0 : 5);
        }
        lone_close(&alone);
    }
}

Test(driver_sessions, take_no_token_that_cannot_be_checked_yet)
{
    static struct lone_driver alone;
    struct call calls[4];
    open_alone(&alone);
    const dgraft_index next = open_session(&alone, SECOND) + 1;
    begin_open_with_token(&alone, &calls[0], SECOND, 6);
    prepare(&calls[1], 0, 0, 0, 10);
    calls[1].proposal.session_token = 7;
    cr_assert_eq(dgraft_driver_session_close(alone.driver, &calls[1].proposal, next), DGRAFT_OK);
    propose_with_token(&alone, &calls[2], next, 7);
    propose_with_token(&alone, &calls[3], next + 100, 7);
    lone_run(&alone, 20);
    cr_assert_eq(calls[0].answer.position.index, next);
    for (size_t i = 1; i <= 2; i++) {
        assert_answered(&calls[i], DGRAFT_PROPOSAL_REFUSED, 0);
        cr_assert_eq(calls[i].answer.reason, DGRAFT_OUTCOME_BUSY);
    }
    assert_answered(&calls[3], DGRAFT_PROPOSAL_NO_SESSION, 0);
    cr_assert_eq(machine.counter, 0);
    lone_close(&alone);
}

/* A leader of an older version has opened it, and the client goes on with this one. */
Test(driver_sessions, without_a_token_accept_any)
{
    static struct lone_driver alone;
    struct call call;
    open_alone(&alone);
    propose_with_token(&alone, &call, open_session(&alone, 600 * SECOND), 7);
    lone_run(&alone, 20);
    assert_answered(&call, DGRAFT_PROPOSAL_COMMITTED, 5);
    lone_close(&alone);
}

static dgraft_time_ns read_clock(void *context)
{
    return ((const struct lone_driver *)context)->now_ns;
}

Test(driver_sessions, do_not_expire_early_because_a_turn_was_held_up)
{
    static struct lone_driver alone;
    struct call call;
    struct dgraft_driver_status status;
    open_alone(&alone);
    lone_stop(&alone);
    alone.options.clock = read_clock;
    alone.options.clock_context = &alone;
    start_empty(&alone);
    lone_run(&alone, 1000);
    const dgraft_index session = open_session(&alone, 5 * SECOND);
    propose(&alone, &call, session, 1, 5);
    const dgraft_time_ns began_ns = alone.now_ns;
    alone.now_ns += 3 * SECOND;
    alone.wall_ns += 3 * SECOND;
    dgraft_driver_turn(alone.driver, began_ns, alone.wall_ns);
    lone_run(&alone, 20);
    propose(&alone, &call, 0, 0, 1);
    lone_run(&alone, 20);
    dgraft_driver_status(alone.driver, &status);
    cr_assert_leq(machine.log_time_ns, alone.wall_ns);
    cr_assert_eq(status.log_time_ahead_ns, 0);
    cr_assert_eq(status.sessions.expired, 0);
    lone_close(&alone);
}

Test(driver_sessions, expire_while_the_time_of_the_log_is_a_day_ahead)
{
    static struct lone_driver alone;
    struct call call;
    struct dgraft_driver_status status;
    open_alone(&alone);
    alone.wall_ns += 86400 * SECOND;
    const dgraft_index session = open_session(&alone, 2 * SECOND);
    propose(&alone, &call, session, 1, 5);
    lone_run(&alone, 20);
    const uint64_t before_ns = machine.log_time_ns;
    alone.wall_ns -= 86400 * SECOND;
    lone_run(&alone, 6400);
    propose(&alone, &call, 0, 0, 1);
    lone_run(&alone, 20);
    const uint64_t passed_ms = (machine.log_time_ns - before_ns) / MS;
    cr_assert(passed_ms >= 6300 && passed_ms < 6350, "%llu ms", (unsigned long long)passed_ms);
    dgraft_driver_status(alone.driver, &status);
    cr_assert_eq(status.sessions.expired, 1);
    cr_assert_eq(status.log_time_ahead_ns / SECOND, 86399);
    alone.wall_ns += 86400 * SECOND; /* the clock has caught up */
    lone_run(&alone, 20);
    dgraft_driver_status(alone.driver, &status);
    cr_assert_eq(status.log_time_ahead_ns, 0);
    lone_close(&alone);
}

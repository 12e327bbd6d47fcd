/* dgraft_caller_call against a server on loopback that never answers: timeouts, sizes of the result, and kinds. */
#include "fake_servers.h"
#include "node/client/caller/caller_request.h"

#include <criterion/criterion.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

enum { LONG_MS = 30000, SHORT_MS = 20, THREADS = CLIENT_REQUESTS_MAX + 16, FILL = 0x5a };

static struct dgraft_caller *caller;
static atomic_uint long_ends;

static void begin(void)
{
    char why[200] = "";
    fake_open(&fakes[0], "127.0.0.1:0", IS_SILENT);
    caller = dgraft_caller_open(&(struct dgraft_caller_options){.servers = fakes[0].address, .timeout_ms = LONG_MS},
                                why, sizeof why);
    cr_assert_not_null(caller, "%s", why);
}

static void end(void)
{
    dgraft_caller_close(caller);
    close_all(NULL, 1);
}

TestSuite(caller_calls, .init = begin, .fini = end);

static void *ask_long(void *unused)
{
    (void)dgraft_caller_query(caller, "x", 1, NULL);
    atomic_fetch_add(&long_ends, 1);
    return unused;
}

Test(caller_calls, a_short_timeout_expires_in_the_queue_after_long_ones)
{
    pthread_t threads[THREADS];
    struct dgraft_replica_result result;
    for (unsigned i = 0; i < THREADS; i++) {
        cr_assert_eq(pthread_create(&threads[i], NULL, ask_long, NULL), 0);
    }
    for (unsigned queued = 0; queued < 3 && atomic_load(&long_ends) == 0;) {
        const dgraft_time_ns began_ns = dgraft_client_clock();
        cr_assert_eq(dgraft_caller_call(caller, DGRAFT_CALLER_QUERY, "x", 1, &result, SHORT_MS),
                     DGRAFT_REPLICA_NOT_DONE);
        cr_assert_geq(dgraft_client_clock() - began_ns, SHORT_MS * MS);
        cr_assert_eq(result.cause, DGRAFT_CALLER_UNAVAILABLE);
        queued += strstr(result.why, "before the request was sent") != NULL;
    }
    cr_assert_eq(atomic_load(&long_ends), 0);
    dgraft_caller_stop(caller);
    for (unsigned i = 0; i < THREADS; i++) {
        cr_assert_eq(pthread_join(threads[i], NULL), 0);
    }
    cr_assert_eq(dgraft_caller_query(caller, "x", 1, &result), DGRAFT_REPLICA_NOT_DONE);
    cr_assert_eq(result.cause, DGRAFT_CALLER_OTHER);
}

static union {
    struct dgraft_replica_result result;
    uint8_t bytes[CALLER_RESULT_BYTES + 64];
} room;

static enum dgraft_replica_end call_with(size_t result_bytes, int kind)
{
    memset(&room, FILL, sizeof room);
    const enum dgraft_replica_end how =
        dgraft_caller_call_sized(result_bytes, caller, (enum dgraft_caller_kind)kind, "x", 1, &room.result, 1);
    for (size_t at = result_bytes; at < sizeof room.bytes; at++) {
        cr_assert_eq(room.bytes[at], FILL, "byte %zu was written", at);
    }
    return how;
}

static void expect_nothing_sent(void)
{
    fake_turn(&fakes[0]);
    cr_assert_eq(fakes[0].requests, 0);
}

Test(caller_calls, a_smaller_result_is_refused)
{
    cr_assert_eq(call_with(8, DGRAFT_CALLER_QUERY), DGRAFT_REPLICA_NOT_DONE);
    cr_assert_eq(call_with(CALLER_RESULT_BYTES - 1, DGRAFT_CALLER_RETRY), DGRAFT_REPLICA_GIVEN_UP);
    cr_assert_eq(call_with(CALLER_RESULT_BYTES - 1, DGRAFT_CALLER_SUBMIT), DGRAFT_REPLICA_NOT_DONE);
    cr_assert_not_null(strstr(room.result.why, "too small"));
    expect_nothing_sent();
}

Test(caller_calls, a_larger_result_has_zeros_in_the_unknown_fields)
{
    static const uint8_t zeros[32];
    cr_assert_eq(call_with(CALLER_RESULT_BYTES + sizeof zeros, DGRAFT_CALLER_QUERY), DGRAFT_REPLICA_NOT_DONE);
    cr_assert_eq(room.result.cause, DGRAFT_CALLER_UNAVAILABLE);
    cr_assert_arr_eq(room.bytes + CALLER_RESULT_BYTES, zeros, sizeof zeros);
}

Test(caller_calls, an_unknown_kind_is_refused)
{
    for (int kind = 0; kind <= 5; kind += 5) {
        cr_assert_eq(call_with(CALLER_RESULT_BYTES, kind), DGRAFT_REPLICA_NOT_DONE);
        cr_assert(room.result.cause == DGRAFT_CALLER_OTHER && room.result.reply == NULL && room.result.session == 0);
        cr_assert_not_null(strstr(room.result.why, "kind"));
    }
    expect_nothing_sent();
}

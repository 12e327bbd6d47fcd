/* Tells the user what happens in a test cluster, and what has gone wrong (cluster_state.h). */
#include "cluster_state.h"
#include "node/driver/private/driver_private.h"
#include "wire/posix/clock.h"
#include "wire/posix/library_thread.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define WATCHDOG_TICK_MS 100u

#define DIFFERENCE_ADVICE                                                                                              \
    ": run dgraft_replica_check; if it passes, see whether `query`, `look`, `accept` or `done` changes the state"

/* Of all clusters, because a test may leave one idle while it uses another. */
static atomic_uint events;

__attribute__((format(printf, 4, 0))) static void
write_sentence(const struct dgraft_test *test, char *text, size_t text_bytes, const char *format, va_list arguments)
{
    const uint64_t ms = (test->now_ns - TEST_BEGIN_NS) / NS_PER_MS;
    const int length =
        snprintf(text, text_bytes, "seed %" PRIu64 ", at %" PRIu64 ".%03" PRIu64 " s: ", test->options.seed, ms / 1000,
                 ms % 1000);
    (void)vsnprintf(text + length, text_bytes - (size_t)length, format, arguments);
}

void dgraft_testing_trace(const struct dgraft_test *test, const char *format, ...)
{
    if (!test->traces) {
        return;
    }

    char text[DGRAFT_WHY_BYTES];
    va_list arguments;
    va_start(arguments, format);
    write_sentence(test, text, sizeof text, format, arguments);
    va_end(arguments);
    (void)fprintf(stderr, "%s\n", text);
}

void dgraft_testing_note_finding(struct dgraft_test *test, const char *format, ...)
{
    if (test->finding[0] != '\0') {
        return;
    }

    va_list arguments;
    va_start(arguments, format);
    write_sentence(test, test->finding, sizeof test->finding, format, arguments);
    va_end(arguments);
}

void dgraft_testing_abort(const struct dgraft_test *test, const char *format, ...)
{
    char text[2 * DGRAFT_WHY_BYTES];
    va_list arguments;
    va_start(arguments, format);
    write_sentence(test, text, sizeof text, format, arguments);
    va_end(arguments);

    (void)fflush(stdout);
    if (test->finding[0] != '\0') { /* it may be the cause */
        (void)dprintf(STDERR_FILENO, "dgraft test: %s\n", test->finding);
    }
    (void)dprintf(STDERR_FILENO, "dgraft test: %s\n", text);
    abort();
}

void *dgraft_testing_need(const struct dgraft_test *test, void *allocated)
{
    if (allocated == NULL) {
        dgraft_testing_abort(test, "out of memory");
    }
    return allocated;
}

static struct test_member *running_member(void)
{
    return dgraft_replica_running()->private_options.system->context;
}

static void *freeze_and_trace(void *state)
{
    const struct test_member *member = running_member();
    void *view = member->options.freeze(state);
    if (view == NULL && !dgraft_replica_running()->save_later) {
        dgraft_testing_trace(member->test, "`freeze` fails on member %u", member->id);
    }
    return view;
}

static bool save_and_trace(void *state, struct dgraft_replica_writer *writer)
{
    const struct test_member *member = running_member();
    const bool saved = member->options.save(state, writer);
    const bool is_postponed = member->options.freeze == NULL && dgraft_replica_running()->save_later;
    if (!saved && !is_postponed && dgraft_replica_save_is_wanted(writer)) {
        dgraft_testing_trace(member->test, "`save` fails on member %u", member->id);
    }
    return saved;
}

static uint64_t digest_and_trace(void *state, unsigned version)
{
    const struct test_member *member = running_member();
    const uint64_t digest = member->options.digest(state, version);
    if (digest == DGRAFT_REPLICA_NO_DIGEST) {
        dgraft_testing_trace(member->test, "`digest` fails on member %u", member->id);
    }
    return digest;
}

void dgraft_testing_trace_failures(struct dgraft_replica_options *options)
{
    options->freeze = options->freeze != NULL ? freeze_and_trace : NULL;
    options->save = options->save != NULL ? save_and_trace : NULL;
    options->digest = options->digest != NULL ? digest_and_trace : NULL;
}

/* The status has a sentence, too, but its advice is for an operator. */
static void note_any_difference(const struct test_member *member, const struct dgraft_driver_status *status)
{
    const struct dgraft_comparison *comparison = &status->comparison;
    const bool states_differ = comparison->states.members != 0;
    const struct dgraft_difference *difference = states_differ ? &comparison->states : &comparison->results;
    char nodes[NODES_TEXT_BYTES];

    if (comparison->load_differs != 0) {
        dgraft_testing_note_finding(
            member->test,
            "the state that node %u loaded differs from the one that was saved at entry %" PRIu64 DIFFERENCE_ADVICE,
            member->id, comparison->load_differs);
    } else if (difference->members != 0) {
        dgraft_testing_note_finding(
            member->test, "the %s of node %u %s of %s, first in entries %" PRIu64 " to %" PRIu64 DIFFERENCE_ADVICE,
            states_differ ? "state" : "results", member->id, states_differ ? "differs from that" : "differ from those",
            dgraft_nodes_text(difference->members, nodes), difference->first, difference->last);
    } else if (status->wrong_from != 0) {
        dgraft_testing_note_finding(
            member->test, "the state of node %u has diverged from the other members'" DIFFERENCE_ADVICE, member->id);
    }
}

void dgraft_testing_check_member(struct test_member *member)
{
    struct dgraft_test *test = member->test;
    if (member->driver == NULL) {
        return;
    }

    struct dgraft_driver_status status;
    dgraft_driver_status(member->driver, &status);
    if (status.core.commit >= status.core.membership.index && status.core.commit > test->commit) {
        test->commit = status.core.commit;
        test->removed = dgraft_driver_removed(member->driver);
    }
    note_any_difference(member, &status);
    if (status.core.leader != 0 && status.core.term > test->traced_term) {
        test->traced_term = status.core.term;
        dgraft_testing_trace(test, "member %u leads in term %" PRIu64, status.core.leader, status.core.term);
    }
}

void dgraft_testing_check_members(struct dgraft_test *test)
{
    for (unsigned id = 1; id <= test->options.members; id++) {
        dgraft_testing_check_member(&test->members[id]);
    }
}

void dgraft_testing_give_up(struct dgraft_test *test, const char *why)
{
    for (unsigned id = 1; id <= test->options.members; id++) {
        struct dgraft_replica_status status = {.why = "it is stopped"};
        if (test_member_is_open(&test->members[id])) {
            dgraft_replica_describe(test->members[id].replica, &status);
        }
        if (!status.healthy) {
            (void)dprintf(STDERR_FILENO, "dgraft test: member %u is not healthy: %s\n", id, status.why);
        }
    }
    dgraft_testing_abort(test, "%s", why);
}

void dgraft_testing_feed_watchdog(void)
{
    atomic_fetch_add_explicit(&events, 1, memory_order_relaxed);
}

/* It counts ticks instead of reading a clock, so that a pause of the whole process is no hang. */
static void *watch_events(void *context)
{
    struct dgraft_test *test = context;
    unsigned seen = atomic_load(&events);
    for (uint64_t idle_ms = 0; idle_ms <= test->options.watchdog_ms; idle_ms += WATCHDOG_TICK_MS) {
        const struct timespec tick = clock_deadline(CLOCK_REALTIME, WATCHDOG_TICK_MS * NS_PER_MS);
        if (sem_timedwait(&test->watchdog.ended, &tick) == 0) {
            return NULL;
        }
        if (atomic_load(&events) != seen) {
            seen = atomic_load(&events);
            idle_ms = 0;
        }
    }

    (void)dprintf(
        STDERR_FILENO,
        "dgraft test: seed %" PRIu64 ": no virtual time has passed for %u real ms: your code waits for a real "
        "lock or clock, loops without dgraft_test_sleep, or has not closed the cluster. If it is only slow, raise "
        "`watchdog_ms`; for a debugger, set DGRAFT_TEST_NO_WATCHDOG in the environment\n",
        test->options.seed, test->options.watchdog_ms);
    abort();
}

void dgraft_testing_start_watchdog(struct dgraft_test *test)
{
    struct test_watchdog *watchdog = &test->watchdog;
    watchdog->runs = test->options.watchdog_ms != DGRAFT_TEST_OFF && getenv("DGRAFT_TEST_NO_WATCHDOG") == NULL;
    (void)sem_init(&watchdog->ended, 0, 0);
    if (watchdog->runs && dgraft_thread_create(&watchdog->thread, NULL, watch_events, test) != 0) {
        dgraft_testing_abort(test, "the system starts no more threads for this process");
    }
}

void dgraft_testing_stop_watchdog(struct dgraft_test *test)
{
    if (test->watchdog.runs) {
        (void)sem_post(&test->watchdog.ended);
        (void)pthread_join(test->watchdog.thread, NULL);
    }
    (void)sem_destroy(&test->watchdog.ended);
}

/* A change of kv.h that a leader has turned away is NOT_DONE only after its CANCEL, on a virtual clock. The leader is a
 * model that applies each sequence once. */
#include "client_world.h"
#include "node/client/client_state.h"

#include <criterion/criterion.h>
#include <string.h>

static struct {
    enum dgraft_client_result to_puts;
    enum dgraft_client_result to_cancels; /* 0: they are lost */
    uint64_t used;                        /* the newest sequence that a put or a CANCEL has used */
    unsigned applied;
} leader;

static bool use_sequences(const struct dgraft_client_request *request, struct dgraft_client_answer *answer)
{
    if (request->kind == KV_OPEN) {
        answer->index = 1;
    } else if (request->kind == KV_CANCEL) {
        cr_assert_eq(request->payload_bytes, 0);
        answer->result = leader.to_cancels;
        if (leader.to_cancels == DGRAFT_CLIENT_OK) {
            leader.used = request->sequence;
        }
        return leader.to_cancels != 0;
    } else if (request->kind == KV_PUT && leader.to_puts != DGRAFT_CLIENT_OK) {
        answer->result = leader.to_puts;
        answer->payload = (const uint8_t *)"full";
        answer->payload_bytes = 4;
    } else if (request->kind == KV_PUT && request->sequence != leader.used) {
        leader.used = request->sequence;
        leader.applied++;
    }
    return true;
}

static void fill_store(void)
{
    world_begin();
    world.carry_out = use_sequences;
    open_client("10.0.0.1:7001", 2 * SECOND, CLIENT_PERSISTENT);
    leader.to_puts = DGRAFT_CLIENT_REFUSED;
    leader.to_cancels = DGRAFT_CLIENT_OK;
}

TestSuite(cancel, .init = fill_store, .fini = world_end);

static void expect_late_copy_to_do_nothing(void)
{
    leader.to_puts = DGRAFT_CLIENT_OK;
    cr_assert_eq(last.kind, KV_PUT);
    deliver_duplicate(1, &last);
    cr_assert_eq(leader.applied, 0);
}

Test(cancel, ends_a_refused_put_for_good)
{
    cr_assert_eq(call(KV_PUT), DGRAFT_KV_NOT_DONE);
    cr_assert_str_eq(last.outcome.why, "full");
    cr_assert_eq(world.client->sequence, last.sequence, "other commands need not wait for a skip");
    expect_late_copy_to_do_nothing();
}

Test(cancel, ends_a_put_that_stays_busy_shortly_before_its_timeout)
{
    const dgraft_time_ns begun_ns = world.now_ns;
    leader.to_puts = DGRAFT_CLIENT_BUSY;
    cr_assert_eq(call(KV_PUT), DGRAFT_KV_NOT_DONE, "%s", last.outcome.why);
    cr_assert_geq(world.now_ns - begun_ns, 1500 * MS);
    expect_late_copy_to_do_nothing();
}

Test(cancel, leaves_a_put_unknown_with_its_reason_unless_it_is_answered_ok)
{
    static const enum dgraft_client_result results[] = {0, DGRAFT_CLIENT_REFUSED, DGRAFT_CLIENT_BUSY,
                                                        DGRAFT_CLIENT_UNKNOWN, DGRAFT_CLIENT_NO_SESSION};
    for (size_t i = 0; i < sizeof results / sizeof results[0]; i++) {
        leader.to_cancels = results[i];
        cr_assert_eq(call(KV_PUT), DGRAFT_KV_UNKNOWN, "result %d", (int)results[i]);
        cr_assert(strncmp(last.outcome.why, "full", 4) == 0, "%s", last.outcome.why);
        cr_assert_eq(strstr(last.outcome.why, "cannot be cancelled") != NULL, results[i] == DGRAFT_CLIENT_REFUSED);
        cr_assert_not_null(strstr(last.outcome.why, "may still take effect"));
    }
}

/* The session answers OK to every copy of a put whose sequence a CANCEL has used. */
Test(cancel, makes_the_client_ignore_an_ok_for_the_put)
{
    static const uint8_t payload[9] = {1};
    struct client_request put = {.kind = KV_PUT, .payload = payload, .payload_bytes = 9, .server = CLIENT_LEADER};
    leader.to_cancels = 0;
    cr_assert(dgraft_client_begin(world.client, &put));
    run_for(50 * MS);

    struct client_request copy = put;
    copy.kind = KV_PUT;
    leader.used = put.sequence;
    leader.to_puts = leader.to_cancels = DGRAFT_CLIENT_OK;
    deliver_duplicate(1, &copy);
    finish(&put);
    cr_assert_eq(put.outcome.state, CLIENT_NOT_DONE);
    cr_assert_eq(put.payload_bytes, sizeof payload);
}

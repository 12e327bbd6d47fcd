/* The answers to callers' requests (callers.h). */
#include "callers.h"

#include <stdlib.h>

_Static_assert(CALLER_QUERY - CALLER_OPEN + 1 == CALLER_KINDS, "the metrics have a row for each kind");

void dgraft_callers_time(const struct dgraft_replica *replica, enum callback_kind kind, dgraft_time_ns took_ns)
{
    dgraft_metrics_time_callback(dgraft_driver_recorded(replica->driver), kind, took_ns);
}

void dgraft_callers_count(struct dgraft_driver *driver, uint32_t kind, enum caller_outcome outcome)
{
    const uint32_t row = caller_kind_opens(kind) ? 0 : kind - CALLER_OPEN;
    dgraft_counter_add(&dgraft_driver_recorded(driver)->caller_requests[row][outcome], 1);
}

static void count_answer(const struct caller_request *request, enum caller_outcome outcome)
{
    dgraft_callers_count(request->to.driver, request->to.answer.kind, outcome);
}

void dgraft_callers_say_not_yet(const struct caller_request *request)
{
    struct reply to = request->to;
    to.answer.index = CALLER_NOT_YET;
    reply_bytes(to, DGRAFT_CLIENT_REFUSED, NULL, 0);
}

bool dgraft_callers_try_answer(const struct caller_request *request, const void *bytes, size_t size)
{
    struct dgraft_client_answer answer = request->to.answer;
    answer.result = DGRAFT_CLIENT_OK;
    answer.payload = bytes;
    answer.payload_bytes = (uint32_t)size;
    return dgraft_driver_try_answer(request->to.driver, &request->to.to, &answer);
}

/* Many large replies at once would leave the table before their requests are repeated, so a request keeps its own. */
void dgraft_callers_answer_with_reply(struct caller_request *request, const void *bytes, size_t size)
{
    count_answer(request, CALLER_OUTCOME_DONE);
    if (dgraft_callers_try_answer(request, bytes, size)) {
        dgraft_callers_release(request);
    } else {
        dgraft_callers_hold(request, bytes, size);
    }
}

void dgraft_callers_answer_plainly(struct caller_request *request, enum dgraft_client_result result)
{
    if (!dgraft_callers_is_eviction(request)) {
        count_answer(request, result == DGRAFT_CLIENT_OK ? CALLER_OUTCOME_DONE : CALLER_OUTCOME_BUSY);
        reply_bytes(request->to, result, NULL, 0);
    }
    dgraft_callers_release(request);
}

void dgraft_callers_answer_refusal(struct caller_request *request, enum caller_refusal refusal, const void *bytes,
                                   size_t size)
{
    struct reply to = request->to;
    to.answer.index = refusal;
    count_answer(request, refusal == CALLER_REJECTED ? CALLER_OUTCOME_REFUSED : CALLER_OUTCOME_BUSY);
    reply_bytes(to, DGRAFT_CLIENT_REFUSED, bytes, size);
    dgraft_callers_release(request);
}

void dgraft_callers_answer_not_leader(struct caller_request *request, dgraft_node_id leader)
{
    if (!dgraft_callers_is_eviction(request)) {
        reply_not_leader(request->to, leader);
    }
    dgraft_callers_release(request);
}

/* A request that has proposed the command has its reply. A repeated one finds it in the table, unless it is gone. */
void dgraft_callers_answer_done(struct caller_request *request, dgraft_index index,
                                const struct dgraft_remembered *result)
{
    const struct dgraft_remembered *lost = dgraft_sessions_lost_answer();
    const struct call_reply *reply = &request->reply;
    struct call_reply kept;
    if (!reply->known) {
        kept = dgraft_callers_replies_find(&request->replica->callers->replies, index);
        reply = &kept;
    }
    if (dgraft_replica_distrusts_state(request->replica)) {
        kept = (struct call_reply){.known = false};
        reply = &kept;
        result = lost;
    }

    uint32_t flags = 0;
    uint32_t size = result->size;
    if (!reply->known) {
        flags = CALLER_REPLY_LOST;
        if (size == lost->size && memcmp(result->bytes, lost->bytes, size) == 0) {
            flags |= CALLER_RESULT_LOST;
            size = 0;
        }
    }

    uint8_t *payload = malloc(CALLER_RESULT_HEAD_BYTES + size + reply->size);
    if (payload == NULL) {
        dgraft_callers_answer_plainly(request, DGRAFT_CLIENT_UNKNOWN);
        return;
    }

    dgraft_put_u32(payload, flags | CALLER_KNOWS_EXTRAS);
    dgraft_put_u32(payload + 4, size);
    memcpy(payload + CALLER_RESULT_HEAD_BYTES, result->bytes, size);
    if (reply->size > 0) {
        memcpy(payload + CALLER_RESULT_HEAD_BYTES + size, reply->bytes, reply->size);
    }

    request->to.answer.index = index;
    dgraft_callers_answer_with_reply(request, payload, CALLER_RESULT_HEAD_BYTES + size + reply->size);
    free(payload);
}

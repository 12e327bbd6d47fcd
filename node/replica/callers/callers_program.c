/* Passes callers' requests to `accept` and `query`, and takes what these and `apply` reply (callers.h). */
#include "callers.h"

#define REASON_BYTES_MAX 400u
#define DELIVER_NS       (10 * NS_PER_MS) /* then commands are applied again, and answers are sent */

void dgraft_callers_reject(struct caller_request *request, const char *reason)
{
    dgraft_reply_free(&request->reply);
    request->is_rejected = true;
    request->is_postponed = false;
    request->reply.known = true;
    dgraft_reply_add(&request->reply, reason, strnlen(reason, REASON_BYTES_MAX));
}

static void call_accept(struct caller_request *request)
{
    struct dgraft_replica *replica = request->replica;
    atomic_store_explicit(&replica->function, "accept", memory_order_relaxed);
    const char *reason = replica->program.accept(replica->program.state, request->bytes.iov_base,
                                                 request->bytes.iov_len, request->version);
    if (reason == NULL) {
        (void)dgraft_callers_propose(request);
        return;
    }
    dgraft_callers_reject(request, reason);
    dgraft_callers_confirm(request);
}

static void deliver_commands(struct dgraft_replica *replica)
{
    struct caller_list *ready = &replica->callers->ready;
    if (ready->first == NULL) {
        return;
    }

    const dgraft_time_ns began_ns = dgraft_replica_clock_ns(replica);
    dgraft_time_ns took_ns = 0;
    while (ready->first != NULL && took_ns < DELIVER_NS) {
        struct caller_request *request = dgraft_callers_pop(ready);
        if (began_ns > request->heard_at_ns + CALLER_ABANDONED_NS) { /* or an overload would outlast its callers */
            dgraft_callers_release(request);
        } else if (request->term != replica->callers->term) { /* another leader may have refused it meanwhile */
            dgraft_callers_answer_plainly(request, DGRAFT_CLIENT_BUSY);
        } else {
            call_accept(request);
        }
        took_ns = dgraft_replica_clock_ns(replica) - began_ns;
    }
    dgraft_callers_time(replica, CALLBACK_ACCEPT, took_ns);
}

static void deliver_queries(struct dgraft_replica *replica, void (*query)(struct caller_request *request))
{
    struct callers *callers = replica->callers;
    if (callers->queries.first == NULL) {
        return;
    }

    const dgraft_time_ns began_ns = dgraft_replica_clock_ns(replica);
    dgraft_time_ns took_ns = 0;
    size_t answered_bytes = 0;
    do {
        struct caller_request *request = dgraft_callers_next_query(callers, began_ns);
        if (request == NULL) {
            break;
        }
        /* The answer waits for the next turn. The repetitions that have arrived meanwhile then find the request under
         * way, and do not make a slow `query` run again. */
        request->batches_seen = atomic_load(&callers->waiters.batches);
        query(request);
        dgraft_callers_push(&callers->answered, request);
        answered_bytes += request->reply.size;
        took_ns = dgraft_replica_clock_ns(replica) - began_ns;
    } while (answered_bytes < CALLER_REPLIES_BYTES_MAX && took_ns < DELIVER_NS);
    dgraft_callers_time(replica, CALLBACK_QUERY, took_ns);
}

void dgraft_callers_deliver(struct dgraft_replica *replica, void (*query)(struct caller_request *request))
{
    deliver_commands(replica);
    deliver_queries(replica, query);
    dgraft_callers_run_waiters(replica, query);
}

void dgraft_callers_collect(struct dgraft_replica *replica, struct dgraft_driver *driver)
{
    static const char too_large[] = "the answer of `query` is too large: it may have 1048576 bytes (1 MiB)";
    struct callers *callers = replica->callers;
    if (replica->program.accept != NULL) {
        dgraft_callers_count_sessions(callers, driver);
    }

    dgraft_callers_watch_waiters(replica, driver);
    if (callers->sources.has_room) {
        dgraft_callers_pass_commands(replica);
    }
    if (callers->ready.first != NULL) {
        callers->term = dgraft_driver_leadership(driver).own_term;
    }

    while (callers->answered.first != NULL) {
        struct caller_request *request = dgraft_callers_pop(&callers->answered);
        if (request->is_postponed) {
            dgraft_callers_begin_wait(request);
        } else if (!request->reply.known || dgraft_replica_distrusts_state(replica)) {
            dgraft_callers_answer_plainly(request, DGRAFT_CLIENT_BUSY);
        } else if (request->is_rejected) {
            dgraft_callers_answer_refusal(request, CALLER_REJECTED, request->reply.bytes, request->reply.size);
        } else if (request->reply.size > DGRAFT_CALLER_BYTES_MAX) {
            dgraft_callers_answer_refusal(request, CALLER_REJECTED, too_large, sizeof too_large - 1);
        } else {
            dgraft_callers_answer_with_reply(request, request->reply.bytes, request->reply.size);
        }
    }
}

/* Members count the sequences of their own commands from 1. */
bool dgraft_callers_wants_reply(const struct dgraft_replica *replica, const struct dgraft_applied *entry)
{
    return replica->program.accept != NULL && entry->sequence >= DGRAFT_SESSION_BLOCKS_FROM;
}

void dgraft_callers_take_reply(struct callers *callers, const struct dgraft_applied *entry, struct call_reply *reply)
{
    struct caller_request *request = dgraft_callers_request_of(callers, entry->proposal);
    if (reply->size > DGRAFT_CALLER_BYTES_MAX) {
        dgraft_reply_free(reply);
    }
    dgraft_callers_replies_keep(&callers->replies, entry->position.index, reply);
    if (request == NULL) {
        dgraft_reply_free(reply);
        return;
    }
    dgraft_reply_free(&request->reply); /* of a batch that has failed */
    request->reply = *reply;
}

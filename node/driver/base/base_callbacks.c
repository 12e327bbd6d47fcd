/* Calls all of the program's functions except `log` and those of its state machine.
 *
 * The program's functions are never called concurrently. While the state machine applies commands, another thread may
 * run brief turns, so that the node remains a member of its cluster (driver_turn.c). Calls that result from them wait
 * here until the state machine has returned. */
#include "base.h"
#include "base_bytes.h"

#include <stdio.h>
#include <stdlib.h>

/* How many clients' requests may wait for the state machine, and how many bytes they may take together. */
#define REQUESTS_MAX       4096u
#define REQUESTS_BYTES_MAX ((size_t)16 * 1024 * 1024)

struct deferred_call {
    struct deferred_call *next;
    void (*call)(struct base *base, const struct deferred_call *deferred);
    void *context;
    union {
        struct {
            void (*answered)(void *context, const struct dgraft_proposal_answer *answer);
            struct dgraft_proposal_answer reply;
        } proposal;
        void (*released)(void *context);
        struct {
            void (*ready)(void *context, enum dgraft_status status, dgraft_node_id leader);
            enum dgraft_status status;
            dgraft_node_id leader;
        } read;
        struct {
            void (*ended)(void *context, enum dgraft_outcome how, dgraft_node_id leader);
            enum dgraft_outcome how;
            dgraft_node_id leader;
        } transfer;
        struct {
            void (*answered)(void *context, const struct dgraft_change_answer *answer);
            struct dgraft_change_answer reply;
            char why[256];
        } change;
        struct dgraft_action_notice notice;
        struct dgraft_request request;
    } u;
};

/* Has a call made when the state machine has returned. Returns false if it is not running, or there is no memory. */
static bool defer(struct base *base, const struct deferred_call *what)
{
    struct deferred_call *deferred = base->calls.machine_runs ? malloc(sizeof *deferred) : NULL;
    if (deferred == NULL) {
        return false;
    }
    *deferred = *what;
    deferred->next = NULL;
    *(base->calls.last != NULL ? &base->calls.last->next : &base->calls.first) = deferred;
    base->calls.last = deferred;
    return true;
}

/* Makes a call, at once if it cannot be postponed: two concurrent calls are better than none. Frequent calls come here
 * only if they have to wait. */
static void call(struct base *base, const struct deferred_call *what)
{
    if (!defer(base, what)) {
        what->call(base, what);
    }
}

void dgraft_base_run_deferred(struct base *base)
{
    while (base->calls.first != NULL && !base->calls.machine_runs) {
        struct deferred_call *deferred = base->calls.first;
        base->calls.first = deferred->next;
        if (deferred->next == NULL) {
            base->calls.last = NULL;
        }
        deferred->call(base, deferred);
        free(deferred);
    }
}

static void call_answered(struct base *base, const struct deferred_call *deferred)
{
    (void)base;
    deferred->u.proposal.answered(deferred->context, &deferred->u.proposal.reply);
}

/* A replica withholds its own answers, because its operations go on with a diverged state. */
static bool withholds_answers(const struct base *base)
{
    return atomic_load_explicit(&base->health.distrusts_state, memory_order_relaxed) &&
           base->calls.upper_layer.collect == NULL;
}

void dgraft_base_call_answered(struct base *base, const struct dgraft_proposal *proposal,
                               const struct dgraft_proposal_answer *reply)
{
    struct dgraft_proposal_answer withheld;
    if (withholds_answers(base) && reply->fate == DGRAFT_PROPOSAL_COMMITTED && proposal->kind == DGRAFT_ENTRY_COMMAND) {
        withheld = *reply;
        withheld.fate = DGRAFT_PROPOSAL_UNKNOWN;
        withheld.reason = DGRAFT_OUTCOME_DONE;
        withheld.remembered = NULL;
        reply = &withheld;
    }

    dgraft_base_before_answer(base);
    if (!base->calls.machine_runs) {
        proposal->answered(proposal->context, reply);
        return;
    }
    call(base, &(struct deferred_call){.call = call_answered,
                                       .context = proposal->context,
                                       .u.proposal = {.answered = proposal->answered, .reply = *reply}});
}

static void call_released(struct base *base, const struct deferred_call *deferred)
{
    (void)base;
    deferred->u.released(deferred->context);
}

void dgraft_base_call_released(struct base *base, void (*released)(void *context), void *context)
{
    if (released != NULL && !base->calls.machine_runs) {
        released(context);
    } else if (released != NULL) {
        call(base, &(struct deferred_call){.call = call_released, .context = context, .u.released = released});
    }
}

static void call_ready(struct base *base, const struct deferred_call *deferred)
{
    (void)base;
    deferred->u.read.ready(deferred->context, deferred->u.read.status, deferred->u.read.leader);
}

void dgraft_base_call_ready(struct base *base, const struct dgraft_read *read, enum dgraft_status status,
                            dgraft_node_id leader)
{
    if (status == DGRAFT_OK && withholds_answers(base)) {
        status = DGRAFT_STATUS_DAMAGED;
    }

    dgraft_base_before_answer(base);
    if (!base->calls.machine_runs) {
        read->ready(read->context, status, leader);
        return;
    }
    call(base, &(struct deferred_call){.call = call_ready,
                                       .context = read->context,
                                       .u.read = {.ready = read->ready, .status = status, .leader = leader}});
}

static void call_ended(struct base *base, const struct deferred_call *deferred)
{
    (void)base;
    deferred->u.transfer.ended(deferred->context, deferred->u.transfer.how, deferred->u.transfer.leader);
}

void dgraft_base_call_ended(struct base *base, const struct dgraft_transfer *transfer, enum dgraft_outcome how,
                            dgraft_node_id leader)
{
    dgraft_base_before_answer(base);
    call(base, &(struct deferred_call){.call = call_ended,
                                       .context = transfer->context,
                                       .u.transfer = {.ended = transfer->ended, .how = how, .leader = leader}});
}

static void call_changed(struct base *base, const struct deferred_call *deferred)
{
    struct dgraft_change_answer reply = deferred->u.change.reply;
    (void)base;
    reply.why = reply.why != NULL ? deferred->u.change.why : NULL;
    deferred->u.change.answered(deferred->context, &reply);
}

void dgraft_base_call_changed(struct base *base, const struct dgraft_change *change,
                              const struct dgraft_change_answer *reply)
{
    dgraft_base_before_answer(base);
    struct deferred_call deferred = {
        .call = call_changed, .context = change->context, .u.change = {.answered = change->answered, .reply = *reply}};
    (void)snprintf(deferred.u.change.why, sizeof deferred.u.change.why, "%s", reply->why != NULL ? reply->why : "");
    call(base, &deferred);
}

static void call_notice(struct base *base, const struct deferred_call *deferred)
{
    base->options.listener.notice(base->options.listener.context, &deferred->u.notice);
}

void dgraft_base_call_notice(struct base *base, const struct dgraft_action_notice *notice)
{
    struct deferred_call *last = base->calls.last;
    if (base->options.listener.notice != NULL && !base->calls.machine_runs) {
        base->options.listener.notice(base->options.listener.context, notice);
    } else if (notice->kind == DGRAFT_NOTICE_COMMIT && last != NULL && last->call == call_notice &&
               last->u.notice.kind == DGRAFT_NOTICE_COMMIT) {
        last->u.notice.after = notice->after; /* one for all: there may be thousands a second */
    } else if (base->options.listener.notice != NULL) {
        call(base, &(struct deferred_call){.call = call_notice, .u.notice = *notice});
    }
}

static void call_request(struct base *base, const struct deferred_call *deferred)
{
    base->calls.requests--;
    base->calls.request_bytes -= deferred->u.request.request.payload_bytes;
    base->options.requests.request(base->options.requests.context, base->driver, &deferred->u.request);
    dgraft_buffer_release(deferred->u.request.buffer);
}

void dgraft_base_call_request(struct base *base, const struct dgraft_request *request)
{
    if (!base->calls.machine_runs) {
        base->options.requests.request(base->options.requests.context, base->driver, request);
        return;
    }

    /* If there is no space, it is as if the request were lost: its client repeats it. The payload is copied, because
     * the transport has only so much memory for what it receives. */
    struct deferred_call deferred = {.call = call_request, .u.request = *request};
    const size_t bytes = request->request.payload_bytes;
    if (base->calls.requests >= REQUESTS_MAX || bytes > REQUESTS_BYTES_MAX - base->calls.request_bytes) {
        return;
    }

    deferred.u.request.buffer = dgraft_bytes_copy(request->request.payload, bytes);
    if (deferred.u.request.buffer == NULL) {
        return;
    }

    deferred.u.request.request.payload = deferred.u.request.buffer->bytes;
    if (!defer(base, &deferred)) {
        dgraft_buffer_release(deferred.u.request.buffer);
        return;
    }

    base->calls.requests++;
    base->calls.request_bytes += bytes;
}

void dgraft_base_set_threads(struct base *base, const struct driver_threads *threads)
{
    base->calls.threads = *threads;
    if (threads->leave == NULL) {
        (void)dgraft_base_write_lines(base);
    }
}

void dgraft_base_set_upper_layer(struct base *base, const struct driver_upper_layer *caller)
{
    base->calls.upper_layer = *caller;
}

bool dgraft_base_begin_apply(struct base *base)
{
    const struct driver_threads *threads = &base->calls.threads;
    if (threads->leave == NULL) {
        return false;
    }
    base->calls.machine_runs = true;
    threads->leave(threads->context);
    return true;
}

void dgraft_base_end_apply(struct base *base)
{
    base->calls.threads.reenter(base->calls.threads.context);
    base->calls.machine_runs = false;
}

void dgraft_base_stop_deferring(struct base *base)
{
    base->calls.machine_runs = false;
    base->calls.threads.leave = NULL;
    (void)dgraft_base_write_lines(base);
}

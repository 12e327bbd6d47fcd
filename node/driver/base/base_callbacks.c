/* Calls all of the program's functions except those of its state machine.
 *
 * The program's functions are never called concurrently. While the state machine applies commands, another thread may
 * run brief turns, so that the node remains a member of its cluster (driver_turn.c). Calls that result from them wait
 * here until the state machine has returned. */
#include "base.h"
#include "base_bytes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* How many clients' requests may wait for the state machine, and how many bytes they may take together. */
#define REQUESTS_MAX       4096u
#define REQUESTS_BYTES_MAX ((size_t)16 * 1024 * 1024)

struct driver_late {
    struct driver_late *next;
    void (*call)(struct base *base, const struct driver_late *late);
    void *context;
    union {
        struct {
            void (*answered)(void *context, const struct dgraft_proposal_answer *answer);
            struct dgraft_proposal_answer said;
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
            struct dgraft_change_answer said;
            char why[256];
        } change;
        struct dgraft_action_notice notice;
        struct dgraft_request request;
        struct {
            enum dgraft_log_level level;
            struct dgraft_buffer *text;
        } line;
    } u;
};

/* Has a call made when the state machine has returned. Returns false if it is not running, or there is no memory. */
static bool postpone(struct base *base, const struct driver_late *what)
{
    struct driver_late *late = base->calls.machine_runs ? malloc(sizeof *late) : NULL;
    if (late == NULL) {
        return false;
    }
    *late = *what;
    late->next = NULL;
    *(base->calls.last != NULL ? &base->calls.last->next : &base->calls.first) = late;
    base->calls.last = late;
    return true;
}

/* Makes a call, at once if it cannot be postponed: two concurrent calls are better than none. Frequent calls come here
 * only if they have to wait. */
static void call(struct base *base, const struct driver_late *what)
{
    if (!postpone(base, what)) {
        what->call(base, what);
    }
}

void dgraft_base_run_deferred(struct base *base)
{
    while (base->calls.first != NULL && !base->calls.machine_runs) {
        struct driver_late *late = base->calls.first;
        base->calls.first = late->next;
        base->calls.last = late->next == NULL ? NULL : base->calls.last;
        late->call(base, late);
        free(late);
    }
}

static void call_answered(struct base *base, const struct driver_late *late)
{
    (void)base;
    late->u.proposal.answered(late->context, &late->u.proposal.said);
}

void dgraft_base_call_answered(struct base *base, const struct dgraft_proposal *proposal,
                               const struct dgraft_proposal_answer *said)
{
    if (!base->calls.machine_runs) {
        proposal->answered(proposal->context, said);
        return;
    }
    call(base, &(struct driver_late){.call = call_answered,
                                     .context = proposal->context,
                                     .u.proposal = {.answered = proposal->answered, .said = *said}});
}

static void call_released(struct base *base, const struct driver_late *late)
{
    (void)base;
    late->u.released(late->context);
}

void dgraft_base_call_released(struct base *base, void (*released)(void *context), void *context)
{
    if (released != NULL && !base->calls.machine_runs) {
        released(context);
    } else if (released != NULL) {
        call(base, &(struct driver_late){.call = call_released, .context = context, .u.released = released});
    }
}

static void call_ready(struct base *base, const struct driver_late *late)
{
    (void)base;
    late->u.read.ready(late->context, late->u.read.status, late->u.read.leader);
}

void dgraft_base_call_ready(struct base *base, const struct dgraft_read *read, enum dgraft_status status,
                            dgraft_node_id leader)
{
    if (!base->calls.machine_runs) {
        read->ready(read->context, status, leader);
        return;
    }
    call(base, &(struct driver_late){.call = call_ready,
                                     .context = read->context,
                                     .u.read = {.ready = read->ready, .status = status, .leader = leader}});
}

static void call_ended(struct base *base, const struct driver_late *late)
{
    (void)base;
    late->u.transfer.ended(late->context, late->u.transfer.how, late->u.transfer.leader);
}

void dgraft_base_call_ended(struct base *base, const struct dgraft_transfer *transfer, enum dgraft_outcome how,
                            dgraft_node_id leader)
{
    call(base, &(struct driver_late){.call = call_ended,
                                     .context = transfer->context,
                                     .u.transfer = {.ended = transfer->ended, .how = how, .leader = leader}});
}

static void call_changed(struct base *base, const struct driver_late *late)
{
    struct dgraft_change_answer said = late->u.change.said;
    (void)base;
    said.why = said.why != NULL ? late->u.change.why : NULL;
    late->u.change.answered(late->context, &said);
}

void dgraft_base_call_changed(struct base *base, const struct dgraft_change *change,
                              const struct dgraft_change_answer *said)
{
    struct driver_late late = {
        .call = call_changed, .context = change->context, .u.change = {.answered = change->answered, .said = *said}};
    (void)snprintf(late.u.change.why, sizeof late.u.change.why, "%s", said->why != NULL ? said->why : "");
    call(base, &late);
}

static void call_notice(struct base *base, const struct driver_late *late)
{
    base->options.listener.notice(base->options.listener.context, &late->u.notice);
}

void dgraft_base_call_notice(struct base *base, const struct dgraft_action_notice *notice)
{
    struct driver_late *last = base->calls.last;
    if (base->options.listener.notice != NULL && !base->calls.machine_runs) {
        base->options.listener.notice(base->options.listener.context, notice);
    } else if (notice->kind == DGRAFT_NOTICE_COMMIT && last != NULL && last->call == call_notice &&
               last->u.notice.kind == DGRAFT_NOTICE_COMMIT) {
        last->u.notice.after = notice->after; /* one for all: there may be thousands a second */
    } else if (base->options.listener.notice != NULL) {
        call(base, &(struct driver_late){.call = call_notice, .u.notice = *notice});
    }
}

static void call_request(struct base *base, const struct driver_late *late)
{
    base->calls.requests--;
    base->calls.request_bytes -= late->u.request.request.payload_bytes;
    base->options.requests.request(base->options.requests.context, base->driver, &late->u.request);
    dgraft_buffer_release(late->u.request.buffer);
}

void dgraft_base_call_request(struct base *base, const struct dgraft_request *request)
{
    if (!base->calls.machine_runs) {
        base->options.requests.request(base->options.requests.context, base->driver, request);
        return;
    }
    /* If there is no room, it is as if the request were lost: its client repeats it. The payload is copied, because the
     * transport has only so much memory for what it receives. */
    struct driver_late late = {.call = call_request, .u.request = *request};
    const size_t bytes = request->request.payload_bytes;
    if (base->calls.requests >= REQUESTS_MAX || bytes > REQUESTS_BYTES_MAX - base->calls.request_bytes) {
        return;
    }
    late.u.request.buffer = dgraft_bytes_copy(request->request.payload, bytes);
    if (late.u.request.buffer == NULL) {
        return;
    }
    late.u.request.request.payload = late.u.request.buffer->bytes;
    if (!postpone(base, &late)) {
        dgraft_buffer_release(late.u.request.buffer);
        return;
    }
    base->calls.requests++;
    base->calls.request_bytes += bytes;
}

static void call_line(struct base *base, const struct driver_late *late)
{
    struct dgraft_buffer *text = late->u.line.text;
    base->options.sink.log(base->options.sink.context, late->u.line.level, (const char *)text->bytes);
    dgraft_buffer_release(text);
}

void dgraft_base_call_log(struct base *base, enum dgraft_log_level level, const char *text)
{
    if (base->options.sink.log == NULL) {
        return;
    }
    struct driver_late late = {.call = call_line, .u.line.level = level};
    late.u.line.text = base->calls.machine_runs ? dgraft_bytes_copy((const uint8_t *)text, strlen(text) + 1) : NULL;
    if (late.u.line.text == NULL || !postpone(base, &late)) {
        dgraft_buffer_release(late.u.line.text);
        base->options.sink.log(base->options.sink.context, level, text);
    }
}

void dgraft_base_set_threads(struct base *base, const struct driver_threads *threads)
{
    base->calls.threads = *threads;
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
    base->calls.threads.come_back(base->calls.threads.context);
    base->calls.machine_runs = false;
}

void dgraft_base_stop_deferring(struct base *base)
{
    base->calls.machine_runs = false;
}

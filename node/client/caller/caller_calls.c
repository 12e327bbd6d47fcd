/* The calls of dgraft/caller.h: a shared client with the face of caller_face.c. */
#include "caller_request.h"
#include "client_threads.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

struct dgraft_caller {
    struct shared_client *client;
    uint32_t program;
    unsigned timeout_ms;
};

struct dgraft_caller *dgraft_caller_open(const struct dgraft_caller_options *options, char *why, size_t why_bytes)
{
    char text[CLIENT_WHY_BYTES] = "out of memory";
    struct dgraft_caller *caller = malloc(sizeof *caller);
    if (caller != NULL) {
        caller->program = caller_program_sum(options->program);
        caller->timeout_ms = options->timeout_ms != 0 ? options->timeout_ms : CLIENT_TIMEOUT_DEFAULT_MS;
        caller->client = dgraft_client_open_shared(dgraft_client_caller_face(), options->servers, options->key_file,
                                                   caller->timeout_ms, text);
        if (caller->client != NULL) {
            return caller;
        }
    }
    free(caller);
    if (why != NULL) {
        (void)snprintf(why, why_bytes, "%s", text);
    }
    return NULL;
}

/* Sends a request and waits for it. Returns why it cannot be sent; NULL: it has ended. */
static const char *perform(struct dgraft_caller *caller, struct client_call *call, const void *bytes, size_t size)
{
    if (caller == NULL) {
        return "the caller is NULL: check what dgraft_caller_open has returned";
    }
    if (bytes == NULL && size > 0) {
        return "the command or question is NULL, but its size is not 0";
    }
    if (size > DGRAFT_CALLER_BYTES_MAX) {
        return "the command or question is too large: it may have 1048576 bytes (1 MiB)";
    }
    const struct dgraft_caller own = *caller; /* it may be closed during the call */
    if (!dgraft_client_enter(own.client)) {
        return "the caller belongs to the parent process: open another one after fork";
    }
    int cancel;
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel);
    if (call->request.timeout_ns == 0) {
        call->request.timeout_ns = own.timeout_ms * NS_PER_MS;
    }
    uint8_t *payload = dgraft_client_call_encode(&call->request, own.program, bytes, size);
    const char *fault = "out of memory";
    if (payload != NULL) {
        dgraft_client_perform(own.client, call);
        fault = call->was_stopped ? "the caller was stopped or closed" : NULL;
    }
    free(payload);
    dgraft_client_leave(own.client);
    (void)pthread_setcancelstate(cancel, NULL);
    return fault;
}

static enum dgraft_replica_end make_call(struct dgraft_caller *caller, struct client_call *call, const void *bytes,
                                         size_t size, struct dgraft_replica_result *result)
{
    struct dgraft_replica_result unread = {.reply = NULL};
    const char *fault = perform(caller, call, bytes, size);
    if (fault != NULL) {
        dgraft_client_refuse(&call->request, fault);
    }
    const enum dgraft_replica_end end =
        dgraft_client_call_report(&call->request, call->answer, call->answer_bytes, result != NULL ? result : &unread);
    if (result == NULL) {
        free(unread.reply);
    } else if (fault != NULL) {
        result->cause = DGRAFT_CALLER_OTHER;
    }
    /* Only a retry is in doubt without having been sent, and the next one would meet the same fault. */
    return fault != NULL && end == DGRAFT_REPLICA_UNKNOWN ? DGRAFT_REPLICA_GIVEN_UP : end;
}

/* Ends a call that cannot be made. The ticket in the result stays. */
static enum dgraft_replica_end end_invalid(struct dgraft_replica_result *result, enum dgraft_replica_end end,
                                           const char *why)
{
    if (result != NULL) {
        (void)snprintf(result->why, sizeof result->why, "%s", why);
        result->cause = DGRAFT_CALLER_OTHER;
    }
    return end;
}

static enum dgraft_replica_end make_retry(struct dgraft_caller *caller, struct client_call *call, const void *command,
                                          size_t size, struct dgraft_replica_result *result)
{
    if (result == NULL || result->session == 0) {
        return end_invalid(result, DGRAFT_REPLICA_NOT_DONE,
                           "there is nothing to retry: pass the result of a command that ended as UNKNOWN");
    }
    call->request.retried = (struct client_ticket){result->session, result->sequence, result->token};
    if (!dgraft_client_ticket_is_valid(&call->request.retried)) {
        return end_invalid(result, DGRAFT_REPLICA_GIVEN_UP,
                           "this result does not come from a caller: retry the command where it was submitted");
    }
    return make_call(caller, call, command, size, result);
}

enum dgraft_replica_end dgraft_caller_call_sized(size_t result_bytes, struct dgraft_caller *caller,
                                                 enum dgraft_caller_kind kind, const void *bytes, size_t size,
                                                 struct dgraft_replica_result *result, unsigned timeout_ms)
{
    struct client_call call = {.request = {.kind = kind == DGRAFT_CALLER_QUERY ? CALLER_QUERY : CALLER_SUBMIT,
                                           .timeout_ns = timeout_ms * NS_PER_MS}};
    if (result != NULL && result_bytes < CALLER_RESULT_BYTES) {
        if (result_bytes >= offsetof(struct dgraft_replica_result, why) + sizeof result->why) {
            (void)snprintf(result->why, sizeof result->why,
                           "the result is too small: use that of version 0.5.0 or later");
        }
        return kind == DGRAFT_CALLER_RETRY ? DGRAFT_REPLICA_GIVEN_UP : DGRAFT_REPLICA_NOT_DONE;
    }
    if (result != NULL) { /* the fields of a newer header */
        memset((char *)result + CALLER_RESULT_BYTES, 0, result_bytes - CALLER_RESULT_BYTES);
    }
    switch (kind) {
    case DGRAFT_CALLER_SUBMIT:
    case DGRAFT_CALLER_QUERY:
        return make_call(caller, &call, bytes, size, result);
    case DGRAFT_CALLER_RETRY:
        return make_retry(caller, &call, bytes, size, result);
    }
    if (result != NULL) {
        memset(result, 0, CALLER_RESULT_BYTES);
    }
    return end_invalid(result, DGRAFT_REPLICA_NOT_DONE, "the kind of call is unknown: see enum dgraft_caller_kind");
}

enum dgraft_replica_end dgraft_caller_submit(struct dgraft_caller *caller, const void *command, size_t size,
                                             struct dgraft_replica_result *result)
{
    return dgraft_caller_call_sized(CALLER_RESULT_BYTES, caller, DGRAFT_CALLER_SUBMIT, command, size, result, 0);
}

enum dgraft_replica_end dgraft_caller_retry(struct dgraft_caller *caller, const void *command, size_t size,
                                            struct dgraft_replica_result *result)
{
    return dgraft_caller_call_sized(CALLER_RESULT_BYTES, caller, DGRAFT_CALLER_RETRY, command, size, result, 0);
}

enum dgraft_replica_end dgraft_caller_query(struct dgraft_caller *caller, const void *question, size_t size,
                                            struct dgraft_replica_result *result)
{
    return dgraft_caller_call_sized(CALLER_RESULT_BYTES, caller, DGRAFT_CALLER_QUERY, question, size, result, 0);
}

void dgraft_caller_stop(struct dgraft_caller *caller)
{
    if (caller != NULL) {
        dgraft_client_stop(caller->client);
    }
}

void dgraft_caller_close(struct dgraft_caller *caller)
{
    if (caller != NULL) {
        dgraft_client_close_shared(caller->client);
        free(caller);
    }
}

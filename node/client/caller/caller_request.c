/* Writes callers' requests, and reads how they have ended (caller_request.h). */
#include "caller_request.h"

#include "node/admin/admin_escape.h"

#include <dgraft/session_entry.h>
#include <stdio.h>
#include <stdlib.h>

static uint8_t *encode_follow(struct client_request *request, uint32_t program, const uint8_t *bytes, size_t size)
{
    struct dgraft_feed_cursor cursor;
    memcpy(&cursor, bytes, sizeof cursor);
    const struct feed_request fields = {
        .program = program, .prefix = bytes + sizeof cursor, .prefix_bytes = (uint32_t)(size - sizeof cursor)};
    return dgraft_client_follow_encode(request, cursor, fields);
}

uint8_t *dgraft_client_call_encode(struct client_request *request, uint32_t program, const void *bytes, size_t size)
{
    if (request->kind == FEED_EVENTS) {
        return encode_follow(request, program, bytes, size);
    }

    uint8_t *payload = malloc(CALLER_HEAD_BYTES + size);
    if (payload == NULL) {
        return NULL;
    }

    dgraft_put_u32(payload, program);
    dgraft_put_u32(payload + 4, request->kind == CALLER_QUERY ? (uint32_t)(request->timeout_ns / NS_PER_MS) : 0);
    if (size > 0) {
        memcpy(payload + CALLER_HEAD_BYTES, bytes, size);
    }

    request->payload = payload;
    request->payload_bytes = (uint32_t)(CALLER_HEAD_BYTES + size);
    request->version_field = request->kind == CALLER_SUBMIT ? payload + 4 : NULL;
    return payload;
}

bool dgraft_client_ticket_is_valid(const struct client_ticket *ticket)
{
    return ticket->session > 0 && ticket->session <= DGRAFT_RECORD_NUMBER_MAX &&
           ticket->sequence >= DGRAFT_SESSION_BLOCKS_FROM && ticket->sequence <= DGRAFT_RECORD_NUMBER_MAX &&
           ticket->version > 0 && ticket->version <= UINT32_MAX;
}

/* Makes the bytes after `offset` the reply, which takes over the answer's memory. */
static void keep_reply(uint8_t *answer, size_t answer_bytes, size_t offset, struct dgraft_replica_result *result)
{
    if (answer_bytes == offset) {
        free(answer);
        return;
    }
    result->reply_size = answer_bytes - offset;
    result->reply = memmove(answer, answer + offset, result->reply_size + 1);
}

/* The command is done, even if its answer cannot be read. */
static void read_result(uint8_t *answer, size_t answer_bytes, struct dgraft_replica_result *result)
{
    const bool has_head = answer != NULL && answer_bytes >= CALLER_RESULT_HEAD_BYTES;
    const size_t size = has_head ? dgraft_get_u32(answer + 4) : 0;
    if (!has_head || size > sizeof result->bytes || size > answer_bytes - CALLER_RESULT_HEAD_BYTES) {
        result->result_lost = result->reply_lost = true;
        free(answer);
        return;
    }

    result->result_lost = (dgraft_get_u32(answer) & CALLER_RESULT_LOST) != 0;
    result->reply_lost = (dgraft_get_u32(answer) & CALLER_REPLY_LOST) != 0;
    result->size = size;
    memcpy(result->bytes, answer + CALLER_RESULT_HEAD_BYTES, size);
    keep_reply(answer, answer_bytes, CALLER_RESULT_HEAD_BYTES + size, result);
}

static enum dgraft_replica_end end_without_result(const struct client_request *request)
{
    const enum client_ending ending = request->outcome.ending;
    if (!request->outcome.may_have_effect) {
        return DGRAFT_REPLICA_NOT_DONE;
    }
    if (request->retried.session != 0 && (ending == ENDING_NO_SESSION || ending == ENDING_NO_SESSION_PROMPT)) {
        return DGRAFT_REPLICA_GIVEN_UP; /* no further retry can find out */
    }
    return DGRAFT_REPLICA_UNKNOWN;
}

static enum dgraft_caller_cause cause_of(const struct client_request *request)
{
    const enum client_ending ending = request->outcome.ending;
    if (ending == ENDING_REJECTED) {
        return dgraft_client_has_gap(request) ? DGRAFT_CALLER_GAP : DGRAFT_CALLER_REFUSED;
    }
    if (ending == ENDING_NOT_YET) {
        return DGRAFT_CALLER_NOT_YET;
    }
    return dgraft_client_timed_out(request) || ending == ENDING_NOT_BEGUN ? DGRAFT_CALLER_UNAVAILABLE
                                                                          : DGRAFT_CALLER_OTHER;
}

enum dgraft_replica_end dgraft_client_call_report(const struct client_request *request, uint8_t *answer,
                                                  size_t answer_bytes, struct dgraft_replica_result *result)
{
    memset(result, 0, CALLER_RESULT_BYTES);
    if (request->outcome.state == CLIENT_DONE && request->kind == CALLER_SUBMIT) {
        read_result(answer, answer_bytes, result);
        return DGRAFT_REPLICA_DONE;
    }
    if (request->outcome.state == CLIENT_DONE && answer == NULL && answer_bytes > 0) {
        (void)snprintf(result->why, sizeof result->why, "out of memory for the answer");
        return DGRAFT_REPLICA_NOT_DONE;
    }
    if (request->outcome.state == CLIENT_DONE) {
        keep_reply(answer, answer_bytes, 0, result);
        return DGRAFT_REPLICA_DONE;
    }

    const enum dgraft_replica_end end = end_without_result(request);
    dgraft_escape(request->outcome.why, strlen(request->outcome.why), result->why, sizeof result->why);
    if (end == DGRAFT_REPLICA_NOT_DONE) {
        result->cause = (uint8_t)cause_of(request);
    } else {
        const struct client_ticket ticket = dgraft_client_ticket(request);
        result->session = ticket.session;
        result->sequence = ticket.sequence;
        result->token = ticket.version;
    }
    return end;
}

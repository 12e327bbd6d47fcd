/* The client's side of a request for events (feed_call.h). */
#include "feed_call.h"

#include <stdio.h>
#include <stdlib.h>

_Static_assert(DGRAFT_FRAME_HEAD_MAX + FEED_ANSWER_BYTES + DGRAFT_FEED_COMMAND_BYTES_MAX <= CLIENT_MESSAGE_BYTES_MAX,
               "the largest page fits");

uint8_t *dgraft_client_follow_encode(struct client_request *request, struct dgraft_feed_cursor cursor,
                                     struct feed_request fields)
{
    uint8_t *payload = malloc(FEED_REQUEST_BYTES + fields.prefix_bytes);
    if (payload == NULL) {
        return NULL;
    }

    fields.fingerprint = cursor.cluster;
    fields.after = feed_cursor_is_empty(cursor) ? FEED_NOW : cursor.index;
    dgraft_feed_request_encode(FEED_EVENTS, &fields, payload);
    request->kind = FEED_EVENTS;
    request->payload = payload;
    request->payload_bytes = FEED_REQUEST_BYTES + fields.prefix_bytes;
    return payload;
}

void dgraft_client_read_feed_refusal(const struct client_request *request, const struct dgraft_client_answer *answer,
                                     const char *server, struct client_refusal *out)
{
    const uint64_t refusal = answer->index;
    const int text_bytes = client_quoted_bytes(answer);
    const char *text = (const char *)answer->payload;
    if (refusal == CALLER_NOT_YET || refusal == CALLER_QUEUED) {
        out->kind = REFUSAL_POSTPONED;
        return;
    }

    out->kind = refusal == CALLER_DECLINED || refusal == CALLER_NO_FEED ? REFUSAL_DECLINED : REFUSAL_REJECTED;
    if (request->kind == FEED_LOG || refusal == CALLER_REJECTED) {
        (void)snprintf(out->why, sizeof out->why, "%.*s", text_bytes, text);
    } else if (refusal == CALLER_DECLINED) {
        (void)snprintf(out->why, sizeof out->why, "%.100s serves no events: %.*s", server, text_bytes, text);
    } else if (refusal == CALLER_GAP) {
        (void)snprintf(out->why, sizeof out->why, "the feed has a gap: %.*s; read the state again", text_bytes, text);
    } else {
        (void)snprintf(out->why, sizeof out->why, "%.100s has no such feed: %.*s", server, text_bytes, text);
    }
}

void dgraft_client_follow_finish(struct client_request *request)
{
    struct client_outcome *outcome = &request->outcome;
    if (outcome->ending != ENDING_NOT_YET) {
        return;
    }

    const bool is_quiet = outcome->index == CALLER_NOT_YET;
    outcome->ending = is_quiet ? ENDING_NOT_YET : ENDING_TIMEOUT;
    (void)snprintf(outcome->why, sizeof outcome->why, "%s",
                   is_quiet ? "no event came before the time was up"
                            : "the leader may have events, but sent none in time: it serves too many consumers, or "
                              "applies no commands");
}

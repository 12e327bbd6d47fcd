/* Writes requests for events, and reads how they have ended (feed_protocol.h). */
#ifndef FEED_CALL_H
#define FEED_CALL_H

#include "node/client/client_engine.h"
#include "node/protocol/feed_protocol.h"

/* Makes a request one for EVENTS. An empty cursor asks for "now". Of `fields`, the cursor's are ignored, and the prefix
 * is within the limit. Returns the payload, transferred; NULL if there is no memory. */
uint8_t *dgraft_client_follow_encode(struct client_request *request, struct dgraft_feed_cursor cursor,
                                     struct feed_request fields);

/* A frontend's `read_refusal` for LOG and EVENTS. */
void dgraft_client_read_feed_refusal(const struct client_request *request, const struct dgraft_client_answer *answer,
                                     const char *server, struct client_refusal *out);

/* Call it when a request for EVENTS has ended. Afterwards, ENDING_NOT_YET means that nothing has changed. */
void dgraft_client_follow_finish(struct client_request *request);

static inline bool dgraft_client_has_gap(const struct client_request *request)
{
    return request->kind == FEED_EVENTS && request->outcome.ending == ENDING_REJECTED &&
           request->outcome.index == CALLER_GAP;
}

static inline bool feed_cursor_is_empty(struct dgraft_feed_cursor cursor)
{
    return cursor.cluster == 0 && cursor.index == 0;
}

#endif

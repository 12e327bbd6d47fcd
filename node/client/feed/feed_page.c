/* Reads a page of events (dgraft/feed.h). */
#include "node/protocol/feed_protocol.h"

/* A page is checked as a whole, so that no event of an invalid one is visited. */
static bool is_valid_page(const uint8_t *page, size_t size)
{
    if (size < FEED_ANSWER_BYTES || dgraft_get_u64(page) == 0 || dgraft_get_u64(page + 8) == FEED_NOW) {
        return false;
    }

    dgraft_index least = 1;
    for (size_t at = FEED_ANSWER_BYTES; at < size;) {
        struct dgraft_feed_event event;
        const size_t bytes = dgraft_feed_event_decode(page + at, size - at, &event);
        if (bytes == 0 || event.index < least || event.index > dgraft_get_u64(page + 8)) {
            return false;
        }
        least = event.index;
        at += bytes;
    }
    return true;
}

bool dgraft_feed_read(const void *reply, size_t size, struct dgraft_feed_cursor *cursor, dgraft_feed_visit *visit,
                      void *context)
{
    const uint8_t *page = reply;
    if (page == NULL || cursor == NULL || visit == NULL || !is_valid_page(page, size)) {
        return false;
    }

    size_t at = FEED_ANSWER_BYTES;
    for (bool goes_on = true; goes_on && at < size;) {
        struct dgraft_feed_event event;
        at += dgraft_feed_event_decode(page + at, size - at, &event);
        goes_on = visit(context, &event);
    }

    cursor->cluster = dgraft_get_u64(page);
    cursor->index = at < size ? feed_event_index(page + at) - 1 : dgraft_get_u64(page + 8);
    return true;
}

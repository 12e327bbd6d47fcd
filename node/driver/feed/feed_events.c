/* Writes the answers to EVENTS (feed_protocol.h). */
#include "feed_state.h"

/* A page may end empty after so many events, so that one waiter does not take more than a slice of time. */
#define SCANNED_MAX 16384u

/* All waiters share at most this much, which takes a second or two on a fast link. With full pages, a crowd's calls
 * would time out before their turn. */
#define ROUND_BYTES ((size_t)32 * 1024 * 1024)

struct page {
    dgraft_index through;
    size_t size;     /* with the answer's head */
    size_t size_max; /* unless it has only one command */
    uint32_t scanned;
    bool is_last; /* nothing follows it in the ring */
};

static bool matches(const struct feed_prefix *prefix, const uint8_t *event)
{
    return feed_event_topic_bytes(event) >= prefix->size &&
           memcmp(event + FEED_EVENT_HEAD_BYTES, prefix->bytes, prefix->size) == 0;
}

/* Adds the matching events of the command that begins with the event at a place, and moves on. Returns false, and adds
 * none, if the page has others and no room for these. */
static bool add_command(struct feed *feed, const struct feed_prefix *prefix, const uint8_t *event,
                        struct feed_place *place, struct page *page)
{
    const dgraft_index index = feed_event_index(event);
    const bool is_first = page->size == FEED_ANSWER_BYTES;
    size_t size = page->size;
    for (; event != NULL && feed_event_index(event) == index; event = dgraft_feed_ring_next(feed->ring, place)) {
        const size_t bytes = feed_event_bytes(event);
        page->scanned++;
        if (!matches(prefix, event)) {
            continue;
        }
        if (!is_first && size + bytes > page->size_max) {
            return false;
        }
        memcpy(feed->page.bytes + size, event, bytes);
        size += bytes;
    }

    page->size = size;
    page->through = index;
    return true;
}

static struct page fill_page(struct feed *feed, const struct feed_waiter *waiter)
{
    const struct feed_prefix *prefix = waiter->prefix;
    const dgraft_index after = waiter->clear;
    const struct dgraft_feed_ring *ring = feed->ring;
    const size_t waiters = feed->queues[FEED_OF_EVENTS].count + feed->blocked.count; /* this one is among them */
    const size_t share_bytes = dgraft_min_size(
        ROUND_BYTES / waiters, dgraft_sender_spare_page_bytes(feed->sender, &waiter->reply.to, waiters));
    struct page page = {
        .through = after, .size = FEED_ANSWER_BYTES, .size_max = dgraft_min_size(share_bytes, FEED_EVENTS_PAGE_BYTES)};
    struct feed_place place = {ring->count, 0};
    const uint8_t *event = NULL;
    do {
        page.through = dgraft_feed_skip(feed, prefix, page.through);
        if (page.through < ring->through && (event == NULL || feed_event_index(event) <= page.through)) {
            place = dgraft_feed_ring_find(ring, page.through);
            event = dgraft_feed_ring_at(ring, place);
        }
        if (page.through >= ring->through || event == NULL) {
            page.through = dgraft_max(page.through, ring->through);
            page.is_last = true;
            break;
        }
        if (!add_command(feed, prefix, event, &place, &page)) {
            break;
        }
        event = dgraft_feed_ring_at(ring, place);
    } while (page.scanned < SCANNED_MAX);
    return page;
}

bool dgraft_feed_is_due(const struct feed *feed, const struct feed_waiter *waiter)
{
    const struct feed_request *asked = &waiter->asked;
    return (asked->due != 0 && asked->due <= feed->ring->through) ||
           asked->after < dgraft_min(feed->aging.stale, feed->ring->through);
}

static void answer_now(const struct feed *feed, const struct feed_facts *facts, const struct feed_waiter *waiter)
{
    uint8_t answer[FEED_ANSWER_BYTES];
    struct feed_reply reply = waiter->reply;
    reply.answer.index = caller_program_sum(waiter->program);
    dgraft_feed_encode_head(feed, facts, feed->applier->applied, answer);
    dgraft_feed_reply(reply, DGRAFT_CLIENT_OK, answer, sizeof answer);
}

enum feed_outcome dgraft_feed_answer_events(struct feed *feed, const struct feed_facts *facts,
                                            struct feed_waiter *waiter)
{
    if (waiter->asked.after == FEED_NOW) {
        answer_now(feed, facts, waiter);
        return FEED_ANSWERED;
    }

    waiter->clear = dgraft_feed_skip(feed, waiter->prefix, waiter->clear);
    if (waiter->clear < feed->ring->floor) {
        dgraft_feed_refuse(waiter->reply, CALLER_GAP, "the leader no longer has the events after the cursor");
        return FEED_ANSWERED;
    }
    if (waiter->clear < feed->ring->through && !dgraft_feed_has_room(feed, &waiter->reply.to, 0)) {
        return FEED_LACKS_ROOM;
    }
    if (!dgraft_bytes_reserve(&feed->page, FEED_ANSWER_BYTES + DGRAFT_FEED_COMMAND_BYTES_MAX)) {
        dgraft_feed_reply(waiter->reply, DGRAFT_CLIENT_BUSY, "", 0);
        return FEED_ANSWERED;
    }

    const struct page page = fill_page(feed, waiter);
    if (page.is_last && page.size == FEED_ANSWER_BYTES && !dgraft_feed_is_due(feed, waiter)) {
        waiter->clear = page.through;
        return FEED_HAS_NOTHING;
    }

    dgraft_feed_encode_head(feed, facts, page.through, feed->page.bytes);
    if (!dgraft_feed_has_room(feed, &waiter->reply.to, page.size) ||
        !dgraft_feed_reply(waiter->reply, DGRAFT_CLIENT_OK, feed->page.bytes, page.size)) {
        return FEED_LACKS_ROOM;
    }
    dgraft_feed_note_page(feed, &waiter->reply.to, page.size);
    return FEED_ANSWERED;
}

/* Watches the pages of events that are under way in fragments (feed_state.h). Most of such a page is sent when its
 * reader acknowledges earlier fragments, or fails to, so that time is charged as well. */
#include "feed_state.h"

/* Two full pages keep a path busy. An address may have thousands of waiters, and must not take the room of others. */
#define READER_BYTES_MAX (2 * FEED_EVENTS_PAGE_BYTES)

/* All readers get this part of the memory for fragments, which is half of what clients have. */
#define MEMORY_SHARE 4u

static struct feed_reader *find_reader(const struct feed *feed, const struct dgraft_address *address)
{
    for (uint32_t i = 0; i < feed->reader_count; i++) {
        if (dgraft_address_equal(&feed->tables->readers[i].address, address)) {
            return &feed->tables->readers[i];
        }
    }
    return NULL;
}

bool dgraft_feed_has_room(const struct feed *feed, const struct dgraft_address *to, size_t size)
{
    const struct feed_reader *reader = find_reader(feed, to);
    if (reader != NULL && reader->bytes >= READER_BYTES_MAX) {
        return false;
    }
    if (dgraft_sender_fits_datagram(feed->sender, size)) {
        return true;
    }

    const uint32_t readers_max = dgraft_min32(FEED_READERS_MAX, dgraft_sender_spare_readers_max(feed->sender));
    return feed->unacknowledged_bytes < dgraft_sender_fragment_memory(feed->sender) / MEMORY_SHARE &&
           (reader != NULL || feed->reader_count < readers_max);
}

/* Takes the sender's present figure. A reader without bytes is replaced by the last one. */
static void update_reader(struct feed *feed, struct feed_reader *reader)
{
    const size_t bytes = dgraft_sender_unacknowledged_bytes(feed->sender, &reader->address);
    if (bytes < reader->bytes) {
        dgraft_feed_wake_list(feed, &feed->blocked);
    }

    feed->unacknowledged_bytes += bytes - reader->bytes;
    reader->bytes = bytes;
    if (bytes == 0) {
        *reader = feed->tables->readers[--feed->reader_count];
    }
}

void dgraft_feed_note_page(struct feed *feed, const struct dgraft_address *to, size_t size)
{
    if (dgraft_sender_fits_datagram(feed->sender, size)) {
        dgraft_sender_spare_count_page(feed->sender, size);
        return;
    }

    struct feed_reader *reader = find_reader(feed, to);
    if (reader == NULL) {
        reader = &feed->tables->readers[feed->reader_count++];
        *reader = (struct feed_reader){.address = *to, .heard_at_ns = feed->base->now_ns};
    }
    update_reader(feed, reader);
}

void dgraft_feed_sweep_readers(struct feed *feed)
{
    for (uint32_t i = feed->reader_count; i-- > 0;) {
        struct feed_reader *reader = &feed->tables->readers[i];
        if (feed->base->now_ns > reader->heard_at_ns + CALLER_FORGET_NS) {
            dgraft_sender_cancel_answers(feed->sender, &reader->address);
        }
        update_reader(feed, reader);
    }
    dgraft_feed_wake_list(feed, &feed->blocked); /* other answers may have had the sender's room */
}

bool dgraft_feed_reassemble(struct feed *feed, struct dgraft_fragments *fragments,
                            const struct dgraft_datagram *datagram, struct dgraft_datagram *message,
                            enum dgraft_refusal *refusal)
{
    struct feed_reader *reader = find_reader(feed, &datagram->source);
    if (reader == NULL) {
        return dgraft_sender_reassemble(feed->sender, fragments, datagram, message, refusal);
    }

    dgraft_sender_flush_all(feed->sender); /* what is queued is not the feed's */
    const dgraft_time_ns began_ns = dgraft_base_clock_ns(feed->base);
    const bool is_complete = dgraft_sender_reassemble(feed->sender, fragments, datagram, message, refusal);
    dgraft_sender_flush_all(feed->sender);
    reader->heard_at_ns = feed->base->now_ns;
    update_reader(feed, reader);
    dgraft_feed_charge(feed, dgraft_base_clock_ns(feed->base) - began_ns);
    return is_complete;
}

/* The fragment layer repeats the fragments of all messages in one call, so the pages pay for their share of the
 * bytes. */
void dgraft_feed_wake_sender(struct feed *feed)
{
    if (feed->reader_count == 0 || feed->base->now_ns < feed->sender->fragments_at_ns) {
        dgraft_sender_wake(feed->sender);
        return;
    }

    dgraft_sender_flush_all(feed->sender);
    const dgraft_time_ns began_ns = dgraft_base_clock_ns(feed->base);
    dgraft_sender_wake(feed->sender);
    dgraft_sender_flush_all(feed->sender);
    const dgraft_time_ns cost_ns = dgraft_base_clock_ns(feed->base) - began_ns;
    const size_t all_bytes = dgraft_max_size(dgraft_sender_outgoing_bytes(feed->sender), feed->unacknowledged_bytes);
    dgraft_feed_charge(feed, cost_ns * feed->unacknowledged_bytes / all_bytes);
}

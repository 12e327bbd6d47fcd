/* Writes the answers to LOG (feed_protocol.h). */
#include "feed_state.h"

#include <stdio.h>

/* Sets *time_ns to an entry's log time. Returns GONE if the entry is before the log's first one. */
static enum dgraft_status read_log_time(struct feed *feed, dgraft_index index, uint64_t *time_ns,
                                        struct dgraft_why *why)
{
    const struct log_cache_slot *slot = dgraft_log_cache_at(&feed->log->cache, index);
    struct dgraft_record record;
    enum dgraft_status status = DGRAFT_OK;
    if (slot == NULL || slot->record == NULL ||
        dgraft_record_decode_header(slot->record, DGRAFT_RECORD_HEADER_BYTES, &record) != DGRAFT_ACCEPT) {
        status = dgraft_log_read_header(feed->log, index, &record, why);
    }

    if (status == DGRAFT_OK) {
        *time_ns = record.log_time_ns;
    }
    return status;
}

static void answer_present(struct feed *feed, const struct feed_facts *facts, const struct feed_waiter *waiter)
{
    const dgraft_index applied = feed->applier->applied;
    struct feed_present present = {.term = dgraft_log_term_at(feed->log, applied),
                                   .log_time_ns = feed->applier->sessions.log_time_ns,
                                   .identity = feed->base->identity,
                                   .earliest = facts->earliest};
    if (present.term == 0) {
        dgraft_feed_reply(waiter->reply, DGRAFT_CLIENT_BUSY, "", 0); /* the disk cannot be read at the moment */
        return;
    }

    /* After a batch was rolled back, the sessions have the time of a later entry, so the entry's own comes first. */
    struct dgraft_why why;
    if (read_log_time(feed, applied, &present.log_time_ns, &why) != DGRAFT_OK &&
        dgraft_applier_has_unstored_batch(feed->applier)) {
        dgraft_feed_reply(waiter->reply, DGRAFT_CLIENT_BUSY, "", 0);
        return;
    }

    if (feed->log->cache.end == applied + 1) {
        present.quiet_until_ns = dgraft_log_time_now_ns(feed->log);
    }
    present.identity.node = DGRAFT_NODE_ID_MAX;
    while (dgraft_node_set_has(facts->members, present.identity.node)) {
        present.identity.node--;
    }
    (void)snprintf(present.program, sizeof present.program, "%s", waiter->program);

    uint8_t answer[FEED_ANSWER_BYTES + FEED_PRESENT_BYTES];
    dgraft_feed_encode_head(feed, facts, applied, answer);
    dgraft_feed_present_encode(&present, answer + FEED_ANSWER_BYTES);
    dgraft_feed_reply(waiter->reply, DGRAFT_CLIENT_OK, answer,
                      sizeof answer - (waiter->asked.offset == FEED_WITH_EARLIEST ? 0 : FEED_EARLIEST_BYTES));
}

/* Answers a request whose entries cannot be read. Damage is repaired as if a follower had needed them. */
static void refuse_records(struct feed *feed, struct feed_reply reply, enum dgraft_status status,
                           const struct dgraft_why *why)
{
    if (status == DGRAFT_STATUS_GONE) {
        dgraft_feed_refuse(reply, CALLER_GAP, "the leader no longer has the next entry");
        return;
    }

    if (status == DGRAFT_STATUS_DAMAGED) {
        dgraft_health_notice_damage(feed->base, why);
    }
    dgraft_feed_reply(reply, DGRAFT_CLIENT_BUSY, "", 0);
}

static void answer_page(struct feed *feed, const struct feed_facts *facts, const struct feed_waiter *waiter,
                        struct log_read page)
{
    dgraft_feed_encode_head(feed, facts, waiter->asked.after + page.count, feed->page.bytes);
    dgraft_feed_reply(waiter->reply, DGRAFT_CLIENT_OK, feed->page.bytes, FEED_ANSWER_BYTES + page.bytes);
}

static void answer_from_storage(struct feed *feed, const struct feed_facts *facts, const struct feed_waiter *waiter)
{
    const struct feed_request *asked = &waiter->asked;
    const dgraft_index first = asked->after + 1;
    const dgraft_index last = asked->offset != 0 ? first : dgraft_feed_readable(feed);
    struct log_read read;
    struct dgraft_why why;
    const enum dgraft_status status = dgraft_log_read(feed->log, first, last, asked->size, &feed->records, &read, &why);
    if (status != DGRAFT_OK) {
        refuse_records(feed, waiter->reply, status, &why);
        return;
    }
    if (asked->offset >= read.bytes) {
        dgraft_feed_refuse(waiter->reply, CALLER_REJECTED, "the offset is beyond the end of that record");
        return;
    }

    const size_t size = dgraft_min_size(read.bytes - asked->offset, asked->size);
    const bool is_whole = asked->offset + size == read.bytes;
    memcpy(feed->page.bytes + FEED_ANSWER_BYTES, feed->records.bytes + asked->offset, size);
    answer_page(feed, facts, waiter, (struct log_read){.count = is_whole ? read.count : 0, .bytes = size});
}

/* Returns false after a refusal. The entry just before the log's first one can no longer be compared. */
static bool admit_cursor(struct feed *feed, const struct feed_waiter *waiter)
{
    const struct feed_request *asked = &waiter->asked;
    if (asked->time_ns == 0 || asked->after == 0) {
        return true;
    }

    uint64_t time_ns = 0;
    struct dgraft_why why;
    const enum dgraft_status status = read_log_time(feed, asked->after, &time_ns, &why);
    if (status != DGRAFT_OK && status != DGRAFT_STATUS_GONE) {
        refuse_records(feed, waiter->reply, status, &why);
        return false;
    }
    if (status == DGRAFT_OK && time_ns != asked->time_ns) {
        dgraft_feed_refuse(waiter->reply, CALLER_GAP, FEED_SET_BACK_TEXT);
        return false;
    }
    return true;
}

static void answer_records(struct feed *feed, const struct feed_facts *facts, const struct feed_waiter *waiter)
{
    const struct feed_request *asked = &waiter->asked;
    const struct health *health = &feed->base->health;
    if (health->halted || health->damage.reported ||
        !dgraft_bytes_reserve(&feed->page, FEED_ANSWER_BYTES + asked->size)) {
        dgraft_feed_reply(waiter->reply, DGRAFT_CLIENT_BUSY, "", 0);
        return;
    }

    if (!admit_cursor(feed, waiter)) {
        return;
    }

    struct log_read cached = {.count = 0};
    if (asked->offset == 0) {
        cached = dgraft_log_copy_for_archiver(feed->log, asked->after + 1, dgraft_feed_readable(feed),
                                              feed->page.bytes + FEED_ANSWER_BYTES, asked->size);
    }
    if (cached.count > 0) {
        answer_page(feed, facts, waiter, cached);
    } else {
        answer_from_storage(feed, facts, waiter);
    }
}

enum feed_outcome dgraft_feed_answer_log(struct feed *feed, const struct feed_facts *facts,
                                         const struct feed_waiter *waiter)
{
    if (waiter->asked.after == FEED_NOW) {
        answer_present(feed, facts, waiter);
    } else if (waiter->asked.after < dgraft_feed_readable(feed)) {
        answer_records(feed, facts, waiter);
    } else {
        return FEED_HAS_NOTHING;
    }
    return FEED_ANSWERED;
}

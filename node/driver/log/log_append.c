/* Adds entries to the log cache, and keeps the log's time. That is the leader's time of day, but it neither falls nor
 * stands still, because sessions and programs expire things by it. While it is ahead of the leader's clock, it goes on a
 * little slower than real time, so that the clock catches up. */
#include "log.h"
#include "min_max.h"

#define SLOWER_BY_ONE_IN 64u

/* The time counts from now, and not from the beginning of the turn, because this thread may have been held up since:
 *   1. A turn begins at 0, is held up for 10 s, and then receives an entry, or reads the time of day, of 10 s.
 *   2. Counted from 0, the log's time would be 20 s in the next turn, and sessions would expire 10 s too early. */
void dgraft_log_see_time(struct log *log, uint64_t log_time_ns)
{
    if (log_time_ns > log->log_time_ns) {
        const dgraft_time_ns clock_ns = dgraft_base_clock_ns(log->base);
        log->log_time_ns = log_time_ns;
        log->log_time_at_ns = dgraft_max(clock_ns, log->base->now_ns);
    }
}

static uint64_t time_now_ns(const struct log *log)
{
    const struct base *base = log->base;
    const bool goes_on = log->log_time_ns != 0 && base->now_ns > log->log_time_at_ns;
    const dgraft_time_ns passed_ns = goes_on ? base->now_ns - log->log_time_at_ns : 0;
    const uint64_t continued_ns = log->log_time_ns + passed_ns - passed_ns / SLOWER_BY_ONE_IN;
    /* A clock beyond the largest time that a record can hold is wrong. */
    if (base->wall_ns > continued_ns && base->wall_ns <= DGRAFT_RECORD_NUMBER_MAX) {
        return base->wall_ns;
    }
    return dgraft_min(continued_ns, DGRAFT_RECORD_NUMBER_MAX);
}

uint64_t dgraft_log_stamp(struct log *log)
{
    const uint64_t time_ns = time_now_ns(log);
    if (time_ns == log->base->wall_ns) {
        dgraft_log_see_time(log, time_ns);
    } else if (time_ns > log->log_time_ns) { /* it was computed for the beginning of the turn */
        log->log_time_ns = time_ns;
        log->log_time_at_ns = log->base->now_ns;
    }
    return log->log_time_ns;
}

uint64_t dgraft_log_time_ahead_ns(const struct log *log)
{
    const uint64_t time_ns = time_now_ns(log);
    return log->base->wall_ns != 0 && time_ns > log->base->wall_ns ? time_ns - log->base->wall_ns : 0;
}

void dgraft_log_append_received(struct log *log, const struct dgraft_action_write *write,
                                const struct log_records *records)
{
    const uint8_t *record = records->bytes;
    for (uint32_t i = 0; i < write->skip; i++) {
        record += dgraft_record_bytes(records->entries[i].payload_bytes);
    }
    dgraft_log_see_time(log, dgraft_log_cache_push_records(&log->cache, records->entries + write->skip, write->count,
                                                           record, records->buffer));
}

void dgraft_log_append_noop(struct log *log, const struct dgraft_action_write *write)
{
    const struct dgraft_record record = {
        .entry = {.index = write->first, .term = write->entry_term, .kind = DGRAFT_ENTRY_NOOP},
        .payload = (const uint8_t *)"",
        .log_time_ns = dgraft_log_stamp(log)};
    dgraft_log_append_record(log, &record, NULL);
}

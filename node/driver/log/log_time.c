/* Keeps the log's time. That is the time of day of a majority (clocks.h), but it neither falls nor stands still,
 * because sessions and programs expire things by it. While it is ahead of the clocks, it goes on a little slower than
 * real time, so that they catch up. */
#include "log.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>

/* So the clocks gain a second in about a minute, and meanwhile timeouts by log time are 1.6 % longer. A smaller number
 * would let them catch up sooner, and stretch those timeouts more. */
#define SLOWER_BY_ONE_IN 64u

static struct clock_reading own_clock(const struct log *log)
{
    return (struct clock_reading){.wall_ns = log->base->wall_ns, .at_ns = log->base->now_ns};
}

/* A time that has arrived counts from now, and not from the beginning of the turn, because this thread may have been
 * held up since:
 *   1. A turn begins at 0, is held up for 10 s, and then receives an entry, or reads the time of day, of 10 s.
 *   2. Counted from 0, the log's time would be 20 s in the next turn, and sessions would expire 10 s too early. */
static dgraft_time_ns arrival_ns(const struct log *log)
{
    return dgraft_max(dgraft_base_clock_ns(log->base), log->base->now_ns);
}

/* An earlier time is ignored, because the log's time never falls. */
void dgraft_log_see_time(struct log *log, uint64_t log_time_ns)
{
    if (log_time_ns > log->log_time_ns) {
        log->log_time_ns = log_time_ns;
        log->log_time_at_ns = arrival_ns(log);
    }
}

void dgraft_log_watch_clock(struct log *log)
{
    log->clocks.log_time_is_set = log->log_time_ns >= WALL_IS_SET_FROM_NS;
    dgraft_clocks_note_own(&log->clocks, own_clock(log), dgraft_core_membership(log->base->core)->voters);
}

void dgraft_log_take_clock(struct log *log, dgraft_node_id from, uint64_t wall_ns)
{
    dgraft_clocks_note_peer(&log->clocks, from, (struct clock_reading){.wall_ns = wall_ns, .at_ns = arrival_ns(log)});
    const int64_t error_s = log->clocks.own_error_ns / (int64_t)NS_PER_S;
    if ((error_s != 0) == log->clock_was_reported) {
        return; /* only a change is logged */
    }

    const dgraft_node_id self = log->base->identity.node;
    log->clock_was_reported = error_s != 0;
    if (error_s != 0) {
        dgraft_base_log(log->base, DGRAFT_LOG_WARNING,
                        "the clock of node %u is %lld s %s the other clocks: check the members' time service", self,
                        llabs(error_s), error_s > 0 ? "ahead of" : "behind");
    } else {
        dgraft_base_log(log->base, DGRAFT_LOG_INFO, "the clock of node %u agrees with the other clocks again", self);
    }
}

uint64_t dgraft_log_time_now_ns(const struct log *log)
{
    const struct base *base = log->base;

    /* A log without a time has none that could go on. A time that arrived during this turn has not aged yet. */
    const bool goes_on = log->log_time_ns != 0 && base->now_ns > log->log_time_at_ns;
    const dgraft_time_ns passed_ns = goes_on ? base->now_ns - log->log_time_at_ns : 0;
    const uint64_t continued_ns = log->log_time_ns + passed_ns - passed_ns / SLOWER_BY_ONE_IN;
    const uint64_t day_ns = dgraft_clocks_time_ns(&log->clocks, own_clock(log));
    return dgraft_min(dgraft_max(day_ns, continued_ns), DGRAFT_RECORD_NUMBER_MAX);
}

uint64_t dgraft_log_stamp(struct log *log)
{
    const uint64_t time_ns = dgraft_log_time_now_ns(log);
    if (time_ns == log->base->wall_ns) {
        /* This node's clock may have been read well after the turn began, so its time counts from now (arrival_ns). */
        dgraft_log_see_time(log, time_ns);
    } else if (time_ns > log->log_time_ns) {
        /* The majority's time and the continued one were computed for the beginning of the turn, and count from
         * then. */
        log->log_time_ns = time_ns;
        log->log_time_at_ns = log->base->now_ns;
    }
    return log->log_time_ns;
}

/* A host without a time of day has 0 in wall_ns, and nothing to compare with. */
uint64_t dgraft_log_time_ahead_ns(const struct log *log)
{
    const uint64_t time_ns = dgraft_log_time_now_ns(log);
    return log->base->wall_ns != 0 && time_ns > log->base->wall_ns ? time_ns - log->base->wall_ns : 0;
}

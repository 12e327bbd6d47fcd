/* Decides when a node under heavy load polls for a moment, instead of sleeping or beginning a write. */
#include "log.h"
#include "wire/fragments/flow/burst.h"
#include "wire/posix/min_max.h"

/* After a write, the loop polls for work this long for each entry, and this long at most. Waking a thread takes tens of
 * microseconds, and all commands of the next batch would wait for it. After a small write the load is light, so
 * polling would mostly waste CPU time. */
#define BUSY_PER_ENTRY_NS NS_PER_US
#define BUSY_MAX_NS       (400 * NS_PER_US)

/* How long a follower waits for the next datagram of a batch. The leader sends them together, and if none follows, the
 * commit is late by this time. */
#define NEXT_DATAGRAM_NS (50 * NS_PER_US)

/* Datagrams with fewer entries often look full even at the end of a batch. */
#define FULL_ENTRIES_MIN 8u

/* The time that is left from earlier writes carries over, so many small writes in a row count as a large one. */
void dgraft_log_stay_busy(struct log *log, uint32_t entries)
{
    const struct base *base = log->base;
    struct log_polling *polling = &log->polling;
    const dgraft_time_ns left_ns = polling->until_ns > base->now_ns ? polling->until_ns - base->now_ns : 0;
    const dgraft_time_ns busy_ns = left_ns + entries * BUSY_PER_ENTRY_NS;
    polling->until_ns = base->now_ns + dgraft_min(busy_ns, BUSY_MAX_NS);
}

/* Frames do not say that more follow. But a leader fills each datagram or burst of a batch except the last. */
void dgraft_log_note_append(struct log *log, const struct dgraft_frame *frame)
{
    const uint32_t count = frame->message.u.append.count;
    const struct dgraft_transport *transport = log->base->options.transport;
    size_t full_bytes = dgraft_transport_peer_bytes(transport);
    if (frame->frame_bytes > full_bytes) { /* it has come in several datagrams, probably as a burst */
        full_bytes = dgraft_max_size(full_bytes, dgraft_burst_full_bytes(transport));
    }

    /* A frame is full if another record of its average size would not have fitted. */
    const size_t capacity = full_bytes - DGRAFT_FRAME_HEAD_MAX;
    log->polling.more_follows =
        count >= FULL_ENTRIES_MIN && frame->records_bytes + frame->records_bytes / count > capacity;
}

/* If the follower wrote the first datagrams at once, the others would wait for that sync and then need one of their
 * own. So it waits for them, for a total of at most half as long as its last write took. */
bool dgraft_log_await_rest(struct log *log)
{
    const struct driver_threads *threads = &log->base->calls.threads;
    const bool more_follows = log->polling.more_follows;
    log->polling.more_follows = false;
    if (!more_follows) {
        return false;
    }
    if (threads->await_peers == NULL) {
        return false; /* the host gave the driver no way to wait */
    }
    if (!log->pending.log) {
        return false; /* no entries are about to be written */
    }
    if (log->writing.quick) {
        return false; /* a second sync costs less than beginning the first one late */
    }
    if (dgraft_log_write_state(log) != WRITE_IDLE) {
        return false; /* the rest can arrive while the running write ends */
    }

    const dgraft_time_ns now_ns = dgraft_base_clock_ns(log->base);
    const dgraft_time_ns end_ns = log->base->now_ns + log->writing.took_ns / 2; /* from the beginning of the turn */
    if (now_ns >= end_ns) {
        return false;
    }

    /* If only a part of the next burst arrives, more still follows. */
    log->polling.more_follows = threads->await_peers(threads->context, dgraft_min(end_ns, now_ns + NEXT_DATAGRAM_NS));
    return log->polling.more_follows;
}

/* Decides when a node under heavy load polls for a moment, instead of sleeping or beginning a write. */
#include "driver_parts.h"

/* After a write, the loop polls for work this long for each entry, and this long at most. Waking a thread takes tens of
 * microseconds, and all commands of the next batch would wait for it. */
#define BUSY_PER_ENTRY_NS UINT64_C(1000)
#define BUSY_MAX_NS       UINT64_C(400000)

/* How long a follower waits for the next datagram of a batch. */
#define NEXT_DATAGRAM_NS UINT64_C(50000)

/* Datagrams with fewer entries often look full even at the end of a batch. */
#define FULL_ENTRIES_MIN 8u

void dgraft_driver_stay_busy(struct dgraft_driver *driver, uint32_t entries)
{
    struct driver_polling *polling = &driver->polling;
    const dgraft_time_ns left_ns = polling->until_ns > driver->now_ns ? polling->until_ns - driver->now_ns : 0;
    const dgraft_time_ns busy_ns = left_ns + entries * BUSY_PER_ENTRY_NS;
    polling->until_ns = driver->now_ns + (busy_ns < BUSY_MAX_NS ? busy_ns : BUSY_MAX_NS);
}

dgraft_time_ns dgraft_driver_busy_until(const struct dgraft_driver *driver)
{
    return driver->polling.until_ns;
}

/* Frames do not say that more follow. But a leader fills each datagram of a batch except the last. */
void dgraft_driver_note_append(struct dgraft_driver *driver, const struct dgraft_frame *frame)
{
    const uint32_t count = frame->message.u.append.count;
    const size_t room = dgraft_transport_peer_bytes(driver->options.transport) - DGRAFT_FRAME_HEAD_MAX;
    driver->polling.more_follows =
        count >= FULL_ENTRIES_MIN && frame->records_bytes + frame->records_bytes / count > room;
}

/* If the follower wrote the first datagrams at once, the others would wait for that sync and then need one of their
 * own. So it waits for them, for a total of at most half as long as its last write took. */
bool dgraft_driver_await_rest(struct dgraft_driver *driver)
{
    const struct driver_threads *threads = &driver->calls.threads;
    const bool more_follows = driver->polling.more_follows;
    driver->polling.more_follows = false;
    if (!more_follows || threads->await_peers == NULL || !driver->pending.log || driver->writing.quick ||
        atomic_load_explicit(&driver->writing.state, memory_order_acquire) != WRITE_IDLE) {
        return false;
    }
    const dgraft_time_ns now_ns = dgraft_driver_clock_ns(driver);
    const dgraft_time_ns end_ns = driver->now_ns + driver->writing.took_ns / 2;
    if (now_ns >= end_ns) {
        return false;
    }
    return threads->await_peers(threads->context,
                                end_ns - now_ns < NEXT_DATAGRAM_NS ? end_ns : now_ns + NEXT_DATAGRAM_NS);
}

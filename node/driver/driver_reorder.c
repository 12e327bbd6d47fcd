/* Puts the appends of the leader, and the commands that members forward, back into the order in which they were sent.
 * To the core and the forwarder, a frame that was kept is one that the network has delayed or repeated, so safety does
 * not depend on this file. */
#include "driver_top.h"
#include "wire/posix/min_max.h"

/* Datagrams on a short path overtake each other by this much, because different processors handle them. */
#define GAP_WAIT_MIN_NS (200 * NS_PER_US)

/* For so long after a gap has closed by itself, the path is known to reorder. A longer time would avoid more needless
 * repeats, but report real losses late for longer. */
#define REORDERS_NS NS_PER_S

/* Returns how long a gap may stay open before it counts as a loss: a quarter of a round trip, or three on a path that
 * is known to reorder (RFC 8985). It is less than a heartbeat interval, after which the gap would show anyway. */
static dgraft_time_ns gap_wait_ns(const struct dgraft_driver *driver, dgraft_node_id from)
{
    const dgraft_time_ns max_ns = driver->base.options.core.heartbeat_interval_ns / 2;
    const dgraft_time_ns quarter_ns = dgraft_peers_rtt_ns(&driver->peers, from) / 4;
    const uint64_t quarters = driver->base.now_ns < driver->reorder.reorders_until_ns[from] ? 3 : 1;
    const dgraft_time_ns wait_ns = quarters * dgraft_max(quarter_ns, GAP_WAIT_MIN_NS);
    return dgraft_min(wait_ns, max_ns);
}

/* Returns how far a sender's frames have arrived in order. A leader keeps only forwarded commands, so there it is an
 * offset in the member's stream. A follower keeps only its leader's appends, so there it is the last index. */
static uint64_t position_of(const struct dgraft_driver *driver, dgraft_node_id from)
{
    return driver->base.leads ? dgraft_forwarder_received(&driver->forwarder, from) : driver->log.cache.end - 1;
}

void dgraft_driver_drop_early(struct dgraft_driver *driver, dgraft_node_set senders)
{
    for (dgraft_node_set left = driver->reorder.senders & senders; left != 0; left &= left - 1) {
        dgraft_early_clear(&driver->reorder.from[dgraft_node_set_first(left)]);
    }
    driver->reorder.senders &= ~senders;
}

/* Frames are kept for one leader and its term, and dropped when either changes. Any step may change them. */
static void follow_leader(struct dgraft_driver *driver)
{
    if (driver->reorder.term != driver->forwarder.term || driver->reorder.leader != driver->forwarder.leader) {
        dgraft_driver_drop_early(driver, UINT64_MAX);
        driver->reorder.term = driver->forwarder.term;
        driver->reorder.leader = driver->forwarder.leader;
    }
}

static void step_frame(struct dgraft_driver *driver, const struct dgraft_frame *frame, struct dgraft_buffer *buffer)
{
    if (frame->header.type == DGRAFT_FRAME_FORWARD) {
        dgraft_driver_gather_forward(driver, frame);
    } else {
        dgraft_driver_step_message(driver, frame, buffer);
    }
}

/* Steps a frame that was kept, and releases the copy. The scratch buffers are large enough, because the frame was
 * decoded before. If memory is lacking for the step, the frame counts as lost. */
static void step_copy(struct dgraft_driver *driver, struct dgraft_buffer *copy)
{
    struct dgraft_frame frame;
    if (dgraft_frame_decode(copy->bytes, copy->capacity, driver->scratch.entries, driver->scratch.entries_max,
                            &frame) == DGRAFT_ACCEPT &&
        dgraft_driver_prepare_message(driver, &frame) == DGRAFT_ACCEPT) {
        step_frame(driver, &frame, copy);
    }
    dgraft_buffer_release(copy);
    follow_leader(driver);
}

/* Returns the position that must be reached before a frame; 0: it never waits. An append from another leader
 * or term does not wait, because the core must see it. Nor does an empty one: it names a missing entry only if the
 * leader looks for the end of the log, or has had no acknowledgement for over two round trips, and needs the answer. */
static uint64_t awaited_by(const struct dgraft_driver *driver, const struct dgraft_frame *frame)
{
    if (frame->header.type == DGRAFT_FRAME_FORWARD) {
        return frame->forward.after;
    }
    const bool from_leader = !driver->base.leads && frame->header.from == driver->reorder.leader &&
                             frame->header.term == driver->reorder.term;
    return from_leader && frame->message.u.append.count > 0 ? frame->message.u.append.prev.index : 0;
}

void dgraft_driver_take_in_order(struct dgraft_driver *driver, const struct dgraft_frame *frame,
                                 const struct dgraft_datagram *datagram)
{
    const dgraft_node_id from = frame->header.from;
    struct early_frames *early = &driver->reorder.from[from];
    follow_leader(driver);
    const uint64_t after = awaited_by(driver, frame);
    if (after > position_of(driver, from)) {
        /* The turn may have begun long ago, which would shorten the wait. */
        const dgraft_time_ns clock_ns = dgraft_base_clock_ns(&driver->base); /* 0 without a clock */
        const dgraft_time_ns now_ns = dgraft_max(clock_ns, driver->base.now_ns);
        const dgraft_time_ns due_ns = now_ns + gap_wait_ns(driver, from);
        driver->reorder.senders |= dgraft_node_set_of(from);
        if (dgraft_early_keep(early, after, datagram->bytes, frame->frame_bytes, due_ns)) {
            return;
        }
        /* There is no space to keep it, so it is stepped now, and the sender learns of the gap. */
    }

    step_frame(driver, frame, datagram->buffer);
    follow_leader(driver);
    if (dgraft_early_in_time(early, position_of(driver, from))) { /* it closes a gap before anyone asked for it */
        driver->reorder.reorders_until_ns[from] = driver->base.now_ns + REORDERS_NS;
    }

    /* Each frame that has waited may let the next one follow. */
    for (struct dgraft_buffer *copy; (copy = dgraft_early_take(early, position_of(driver, from))) != NULL;) {
        step_copy(driver, copy);
    }
}

/* A gap is reported by stepping a frame that follows it: the core refuses the append, or the forwarder answers that
 * commands are missing. */
void dgraft_driver_report_gaps(struct dgraft_driver *driver)
{
    follow_leader(driver);
    for (dgraft_node_set left = driver->reorder.senders; left != 0; left &= left - 1) {
        struct dgraft_buffer *copy =
            dgraft_early_overdue(&driver->reorder.from[dgraft_node_set_first(left)], driver->base.now_ns);
        if (copy != NULL) {
            step_copy(driver, copy);
        }
    }
}

dgraft_time_ns dgraft_driver_gaps_due_at(const struct dgraft_driver *driver)
{
    dgraft_time_ns at_ns = UINT64_MAX;
    for (dgraft_node_set left = driver->reorder.senders; left != 0; left &= left - 1) {
        const dgraft_time_ns due_ns = driver->reorder.from[dgraft_node_set_first(left)].due_ns;
        if (due_ns != 0 && due_ns < at_ns) { /* 0: this sender has no gap left to report */
            at_ns = due_ns;
        }
    }
    return at_ns;
}

/* Steps the Raft messages that driver_receive.c has decoded. It decides which of them reach the core, and how many of
 * an append's entries. Whatever it drops is lost, as far as Raft can tell, and is sent again. */
#include "driver_top.h"

/* Returns whether an append contradicts the log: the entries after the conflict will then leave the log cache. */
static bool overwrites_entries(const struct dgraft_driver *driver, const struct dgraft_append *append)
{
    for (uint32_t i = 0; i < append->count; i++) {
        const dgraft_term here = dgraft_core_term_at(driver->core, append->entries[i].index);
        if (here != 0 && here != append->entries[i].term) {
            return true;
        }
    }
    return false;
}

/* Returns whether the log cache has space for an append. Records stay in memory until they are durable, so an append
 * that does not fit is dropped, and sent again later. An append that overwrites entries is accepted, because it frees
 * memory and slots. Otherwise a deposed leader would keep its own uncommitted proposals for ever. */
static bool reserve_slots(struct dgraft_driver *driver, const struct dgraft_append *append)
{
    const size_t slots = (size_t)append->count + 1;
    return dgraft_log_reserve_slots(&driver->log, slots) ||
           (overwrites_entries(driver, append) && dgraft_log_cache_reserve_beyond(&driver->log.cache, slots));
}

/* Removes the entries from an append, but keeps the rest: it shows that the leader lives, and how much before the
 * entries is committed. Applying that frees memory. Otherwise a deposed leader whose log cache is full of its own
 * proposals would never learn that they were committed, and the cache would stay full. */
static void strip_entries(struct dgraft_append *append)
{
    append->entries = NULL;
    append->count = 0;
    append->memberships = NULL;
    append->membership_count = 0;
}

/* Steps the chunks of a snapshot again that had overtaken the one just stepped. */
static void step_early_chunks(struct dgraft_driver *driver)
{
    struct early_chunk early;
    while (dgraft_snapshotter_next_early(&driver->snapshotter, &early)) {
        struct dgraft_event event = {.kind = DGRAFT_EVENT_RECEIVE, .u.receive = early.message};
        dgraft_driver_step_frame(driver, &event, &(struct driver_frame){.records = early.records});
        dgraft_buffer_release(early.records.buffer);
    }
}

enum dgraft_refusal dgraft_driver_prepare_message(struct dgraft_driver *driver, struct dgraft_frame *frame)
{
    if (!dgraft_log_reserve_entry(&driver->log)) {
        return DGRAFT_REFUSAL_MEMORY;
    }
    return frame->header.type == DGRAFT_MESSAGE_APPEND
               ? dgraft_peers_read_memberships(frame, driver->scratch.named, &frame->message)
               : DGRAFT_ACCEPT;
}

void dgraft_driver_step_message(struct dgraft_driver *driver, const struct dgraft_frame *frame,
                                struct dgraft_buffer *buffer)
{
    struct dgraft_event event = {.kind = DGRAFT_EVENT_RECEIVE, .u.receive = frame->message};
    const bool append = frame->message.type == DGRAFT_MESSAGE_APPEND;
    const bool entries = append && frame->message.u.append.count > 0;
    const bool is_chunk =
        frame->message.type == DGRAFT_MESSAGE_SNAPSHOT_CHUNK && frame->message.u.snapshot_chunk.given == 0;
    const bool pauses = (append || is_chunk) && frame->header.from == driver->forwarder.leader &&
                        dgraft_applier_pauses_storing(&driver->applier, frame->header.from);
    if (pauses && is_chunk) {
        return;
    }
    if (pauses) {
        strip_entries(&event.u.receive.u.append);
    } else if (entries && !reserve_slots(driver, &frame->message.u.append)) {
        const struct dgraft_transport *transport = driver->base.options.transport;
        struct dgraft_address leader = {.size = 0};
        (void)transport->ops->peer_address(transport, frame->header.from, &leader);
        dgraft_driver_refuse_frame(driver, DGRAFT_REFUSAL_MEMORY, &leader);
        strip_entries(&event.u.receive.u.append);
    } else if (entries) {
        event.u.receive.u.append.count =
            dgraft_log_entries_to_take(&driver->log, &event.u.receive.u.append, frame->message.term);
        event.u.receive.u.append.count = dgraft_applier_entries_to_take(&driver->applier, &event.u.receive.u.append);
        dgraft_log_note_append(&driver->log, frame);
    }
    if (entries && event.u.receive.u.append.count < frame->message.u.append.count) {
        driver->counts.appends_cut++;
    }

    const struct driver_frame taken = {
        .records = {.bytes = frame->records, .entries = driver->scratch.entries, .buffer = buffer},
        .named = append ? driver->scratch.named : NULL};
    dgraft_driver_step_frame(driver, &event, &taken);
    if (frame->message.type == DGRAFT_MESSAGE_SNAPSHOT_CHUNK) {
        step_early_chunks(driver);
        dgraft_snapshotter_keep_early(&driver->snapshotter, &frame->message, &taken.records);
    }
    if (frame->message.type == DGRAFT_MESSAGE_SNAPSHOT_ACK) {
        dgraft_snapshotter_take_ack(&driver->snapshotter, &frame->message);
    }
    dgraft_health_tracker_note_message(&driver->health_tracker, &frame->message);
}

void dgraft_driver_take_message(struct dgraft_driver *driver, struct dgraft_frame *frame,
                                const struct dgraft_datagram *datagram)
{
    const enum dgraft_refusal refusal = dgraft_driver_prepare_message(driver, frame);
    const bool append = frame->message.type == DGRAFT_MESSAGE_APPEND;
    if (refusal != DGRAFT_ACCEPT) {
        dgraft_driver_refuse_frame(driver, refusal, &datagram->source);
        return;
    }

    const enum admission admission = dgraft_peers_admit(&driver->peers, &frame->message, &datagram->source);
    if (admission == ADMISSION_REFUSED) {
        dgraft_driver_refuse_frame(driver, DGRAFT_REFUSAL_CLUSTER, &datagram->source);
    }
    if (admission != ADMISSION_GRANTED) {
        driver->counts.frames_received += admission == ADMISSION_IGNORED;
        return;
    }
    if (dgraft_peers_ignores_vote(&driver->peers, &frame->message)) {
        driver->counts.frames_received++;
        return;
    }

    struct dgraft_why why;
    if (append && !dgraft_machine_understands(&driver->base.options.machine, driver->scratch.named->upgrade, &why)) {
        /* It must not acknowledge the entry: as a new member it would catch up, and become a voter. */
        dgraft_health_notice_fatal(&driver->base, &why);
        return;
    }
    if (frame->message.type == DGRAFT_MESSAGE_TIMEOUT_NOW &&
        (dgraft_health_tracker_refuses_to_lead(&driver->health_tracker) || atomic_load(&driver->leaving.asked))) {
        driver->counts.frames_received++;
        return;
    }
    if (frame->message.type == DGRAFT_MESSAGE_FETCH_ANSWER &&
        !dgraft_log_cache_reserve_beyond(&driver->log.cache, (size_t)frame->message.u.fetch_answer.count + 1)) {
        dgraft_driver_refuse_frame(driver, DGRAFT_REFUSAL_MEMORY, &datagram->source);
        return;
    }

    dgraft_sender_note_message(&driver->sender, &frame->message, datagram->token);
    driver->counts.frames_received++;
    if (append) {
        dgraft_driver_take_in_order(driver, frame, datagram);
    } else {
        dgraft_driver_step_message(driver, frame, datagram->buffer);
    }
    dgraft_peers_watch_message(&driver->peers, &frame->message);
}

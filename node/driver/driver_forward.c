/* Steps the commands that members forward, this node's own among them, and serves the layer above the node. */
#include "driver_top.h"

/* Reads wait until an announced entry is committed. So the follower must be able to store it, and another voter, too:
 * otherwise one disk that begins to hang would stop all reads. */
static bool may_announce_to(const struct dgraft_driver *driver, dgraft_node_id id)
{
    const dgraft_node_set both = dgraft_node_set_of(id) | dgraft_node_set_of(driver->base.identity.node);
    const dgraft_node_set others =
        dgraft_core_membership(driver->core)->voters & ~both & ~driver->sender.yield.far_behind;
    if (others == 0) {
        return false;
    }
    return dgraft_health_tracker_follower_stores(&driver->health_tracker, id) &&
           dgraft_health_tracker_follower_stores(&driver->health_tracker, dgraft_node_set_first(others));
}

static void update_early_commit(struct dgraft_driver *driver, dgraft_node_id id)
{
    struct dgraft_event event;
    if (!driver->base.leads || id == driver->base.identity.node) {
        return;
    }

    const enum early_commit wish = may_announce_to(driver, id) ? EARLY_COMMIT_IF_ASKED : EARLY_COMMIT_NOT;
    if (dgraft_forwarder_early_commit_event(&driver->forwarder, id, wish, &event)) {
        dgraft_driver_step(driver, &event);
    }
}

/* A follower may report a lack of space while the leader still writes its commands. */
static void recheck_early_committers(struct dgraft_driver *driver)
{
    if (driver->log.durable + 1 == driver->log.cache.end) {
        return; /* nothing is about to be announced */
    }
    for (dgraft_node_set left = driver->forwarder.intake.early_committers; left != 0; left &= left - 1) {
        update_early_commit(driver, dgraft_node_set_first(left));
    }
}

static void append_items(struct dgraft_driver *driver, dgraft_node_id from, const struct dgraft_forward *forward)
{
    struct dgraft_event event;
    dgraft_forwarder_begin_intake(&driver->forwarder, from, forward);
    update_early_commit(driver, from);
    while (dgraft_forwarder_next_event(&driver->forwarder, &event)) {
        if (driver->recorder.flight != NULL) {
            dgraft_forwarder_add_checksums(&driver->forwarder);
        }
        dgraft_driver_step(driver, &event);
    }
}

void dgraft_driver_forward(struct dgraft_driver *driver, size_t *budget)
{
    const struct driver_upper_layer *upper = &driver->base.calls.upper_layer;
    struct dgraft_forward own;
    if (upper->collect != NULL) {
        driver->upper_layer_delivers = upper->collect(upper->context, driver);
    }

    const bool has_commands = dgraft_forwarder_has_commands(&driver->forwarder);
    const enum driver_participation participation =
        has_commands ? dgraft_driver_participation(driver) : PARTICIPATION_ACTIVE;
    if (participation != PARTICIPATION_ACTIVE) {
        dgraft_forwarder_give_up(&driver->forwarder, participation == PARTICIPATION_REMOVED ? DGRAFT_OUTCOME_NOT_LEADER
                                                                                            : DGRAFT_OUTCOME_DISK);
    }

    while (dgraft_forwarder_send(&driver->forwarder, budget, &own)) {
        append_items(driver, driver->base.identity.node, &own);
        dgraft_forwarder_acknowledge(&driver->forwarder);
    }
}

static void append_gathered(struct dgraft_driver *driver, dgraft_node_id from)
{
    struct dgraft_forward gathered;
    if (dgraft_forwarder_take_gathered(&driver->forwarder, from, &gathered)) {
        append_items(driver, from, &gathered);
    }
}

void dgraft_driver_gather_forward(struct dgraft_driver *driver, const struct dgraft_frame *frame)
{
    if (!dgraft_forwarder_gather(&driver->forwarder, frame->header.from, &frame->forward)) {
        append_gathered(driver, frame->header.from);
        append_items(driver, frame->header.from, &frame->forward);
    }
}

void dgraft_driver_append_forwarded(struct dgraft_driver *driver)
{
    recheck_early_committers(driver);
    while (driver->forwarder.intake.gathering != 0) {
        append_gathered(driver, dgraft_node_set_first(driver->forwarder.intake.gathering));
    }
    dgraft_forwarder_acknowledge(&driver->forwarder);
}

void dgraft_driver_append_held(struct dgraft_driver *driver, dgraft_node_id from)
{
    struct dgraft_forward held;
    if (dgraft_forwarder_take_held(&driver->forwarder, from, &held)) {
        append_items(driver, from, &held);
        dgraft_forwarder_acknowledge(&driver->forwarder);
    }
}

/* The sender must belong to this cluster, as that of a request for a read must. */
void dgraft_driver_take_forward(struct dgraft_driver *driver, const struct dgraft_frame *frame,
                                const struct dgraft_datagram *datagram)
{
    const struct dgraft_frame_header *header = &frame->header;
    const struct dgraft_message sender = {.type = DGRAFT_MESSAGE_READ_REQUEST,
                                          .from = header->from,
                                          .term = header->term,
                                          .store = header->store,
                                          .generation = header->generation};
    if (header->term != driver->forwarder.term ||
        dgraft_members_find(&driver->peers.members.now, header->from) == NULL ||
        dgraft_peers_admit(&driver->peers, &sender, &datagram->source) != ADMISSION_GRANTED) {
        return;
    }
    if (header->type == DGRAFT_FRAME_FORWARD && driver->base.leads) {
        dgraft_sender_yield_note_waiting(&driver->sender, header->from);
        if (dgraft_forwarder_follow_stream(&driver->forwarder, header->from, frame->forward.stream)) {
            dgraft_driver_drop_early(driver, dgraft_node_set_of(header->from));
        }
        dgraft_driver_take_in_order(driver, frame, datagram);
    } else if (header->type == DGRAFT_FRAME_FORWARD_ACK && header->from == driver->forwarder.leader) {
        dgraft_forwarder_take_ack(&driver->forwarder, &frame->forward);
    }
}

void dgraft_driver_serve_upper_layer(struct dgraft_driver *driver)
{
    const struct driver_upper_layer upper = driver->base.calls.upper_layer;
    if (upper.collect == NULL) {
        return;
    }

    dgraft_reads_answer(&driver->requests, driver->applier.applied);
    driver->upper_layer_delivers = false;
    if (!upper.collect(upper.context, driver)) {
        return;
    }

    dgraft_sender_flush_appends(&driver->sender);
    dgraft_base_before_answer(&driver->base);
    const bool unlocked = dgraft_base_begin_apply(&driver->base);
    upper.deliver(upper.context);
    if (unlocked) {
        dgraft_base_end_apply(&driver->base);
        dgraft_applier_resume(&driver->applier);
    }
}

/* Steps the commands that members forward, this node's own among them, and serves the upper layer (replica.h).
 *
 * With an *early commit*, a leader announces to a follower which entries it has stored. If those two are a majority,
 * the follower commits its own commands without a further round trip. */
#include "driver_top.h"

/* Reads wait until an announced entry is committed. So the follower must be able to store it, and another voter, too:
 * otherwise one disk that begins to hang would stop all reads. */
static bool may_announce_to(const struct dgraft_driver *driver, dgraft_node_id id)
{
    const dgraft_node_set both = dgraft_node_set_of(id) | dgraft_node_set_of(driver->base.identity.node);
    const dgraft_node_set others =
        dgraft_core_membership(driver->core)->voters & ~both & ~driver->sender.yield.far_behind;
    if (others == 0) {
        return false; /* no third voter keeps up */
    }

    /* One third voter is enough to look at: with more than three voters, two are no majority anyway. */
    return dgraft_health_tracker_follower_stores(&driver->health_tracker, id) &&
           dgraft_health_tracker_follower_stores(&driver->health_tracker, dgraft_node_set_first(others));
}

/* Tells the core if a follower may now commit early, or no longer may. Only a leader announces, and not to itself. */
static void update_early_commit(struct dgraft_driver *driver, dgraft_node_id id)
{
    struct dgraft_event event;
    if (!driver->base.leads || id == driver->base.identity.node) {
        return;
    }

    const enum early_commit wish = may_announce_to(driver, id) ? EARLY_COMMIT_IF_FORWARDING : EARLY_COMMIT_NOT;
    if (dgraft_forwarder_early_commit_event(&driver->forwarder, id, wish, &event)) {
        dgraft_driver_step(driver, &event);
    }
}

/* A follower may report a lack of space while the leader still writes its commands. It must then lose the early commit
 * before the leader announces those entries. */
static void recheck_early_committers(struct dgraft_driver *driver)
{
    if (driver->log.durable + 1 == driver->log.cache.end) {
        return; /* the whole log is durable here, so nothing is about to be announced */
    }
    for (dgraft_node_set left = driver->forwarder.intake.early_committers; left != 0; left &= left - 1) {
        update_early_commit(driver, dgraft_node_set_first(left));
    }
}

/* The items are the commands that a member has forwarded. The core gets them as proposals. */
static void append_items(struct dgraft_driver *driver, dgraft_node_id from, const struct dgraft_forward *forward)
{
    struct dgraft_event event;
    dgraft_forwarder_begin_intake(&driver->forwarder, from, forward);
    update_early_commit(driver, from);
    while (dgraft_forwarder_next_event(&driver->forwarder, &event)) {
        if (driver->recorder.flight != NULL) {
            dgraft_forwarder_add_checksums(&driver->forwarder); /* only a flight record needs them before encoding */
        }
        dgraft_driver_step(driver, &event);
    }
}

/* A node that was removed or has halted will not apply its commands, so they end now instead of at their timeouts. */
static void end_commands_if_inactive(struct dgraft_driver *driver)
{
    if (!dgraft_forwarder_has_commands(&driver->forwarder)) {
        return;
    }

    const enum driver_participation participation = dgraft_driver_participation(driver);
    if (participation != PARTICIPATION_ACTIVE) {
        /* Commands that were sent end as UNKNOWN. The reason is for those that were not. */
        dgraft_forwarder_give_up(&driver->forwarder, participation == PARTICIPATION_REMOVED ? DGRAFT_OUTCOME_NOT_LEADER
                                                                                            : DGRAFT_OUTCOME_DISK);
    }
}

void dgraft_driver_forward(struct dgraft_driver *driver, size_t *budget)
{
    const struct driver_upper_layer *upper = &driver->base.calls.upper_layer;
    if (upper->collect != NULL) { /* it gives its new commands to the forwarder */
        driver->upper_layer_delivers = upper->collect(upper->context, driver);
    }
    end_commands_if_inactive(driver);

    /* A follower sends its commands, and never enters this loop. A leader gets them back, and treats them as it does
     * another member's. */
    struct dgraft_forward own;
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

/* A member's frames of one turn are gathered, so that they make one append. A frame that does not continue them, or
 * does not fit, is appended by itself, after those before it. */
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

/* Held commands are those for which the log had no space when they arrived. */
void dgraft_driver_append_held(struct dgraft_driver *driver, dgraft_node_id from)
{
    struct dgraft_forward held;
    if (dgraft_forwarder_take_held(&driver->forwarder, from, &held)) {
        append_items(driver, from, &held);
        dgraft_forwarder_acknowledge(&driver->forwarder);
    }
}

/* A FORWARD is not a message of the core, but its sender must belong to this cluster, too. So it is checked as if it
 * had asked for a read. */
static bool admit_forwarding_member(struct dgraft_driver *driver, const struct dgraft_frame_header *header,
                                    const struct dgraft_address *source)
{
    const struct dgraft_message sender = {.type = DGRAFT_MESSAGE_READ_REQUEST,
                                          .from = header->from,
                                          .term = header->term,
                                          .store = header->store,
                                          .generation = header->generation};
    return dgraft_members_find(&driver->peers.members.now, header->from) != NULL &&
           dgraft_peers_admit(&driver->peers, &sender, source) == ADMISSION_GRANTED;
}

void dgraft_driver_take_forward(struct dgraft_driver *driver, const struct dgraft_frame *frame,
                                const struct dgraft_datagram *datagram)
{
    const struct dgraft_frame_header *header = &frame->header;
    if (header->term != driver->forwarder.term) {
        return; /* a stream's progress counts in one term only: each new leader is sent all open commands again */
    }
    if (!admit_forwarding_member(driver, header, &datagram->source)) {
        return;
    }

    /* Only the leader can append commands, and only its acknowledgement counts. Any other frame is ignored. */
    if (header->type == DGRAFT_FRAME_FORWARD && driver->base.leads) {
        /* A follower that is far behind is sent its entries more slowly. This one may lack more before that happens,
         * because its calls wait until it has caught up. */
        dgraft_sender_yield_note_waiting(&driver->sender, header->from);

        const bool is_new_stream =
            dgraft_forwarder_follow_stream(&driver->forwarder, header->from, frame->forward.stream);
        if (is_new_stream) { /* the offsets of frames that were kept for the old one mean nothing in it */
            dgraft_driver_drop_early(driver, dgraft_node_set_of(header->from));
        }
        dgraft_driver_take_in_order(driver, frame, datagram);
    } else if (header->type == DGRAFT_FRAME_FORWARD_ACK && header->from == driver->forwarder.leader) {
        dgraft_forwarder_take_ack(&driver->forwarder, &frame->forward);
    }
}

/* The upper layer works in two steps. `collect` may use the driver, and finds what the program must be told. `deliver`
 * then calls the program, which may take any time. */
void dgraft_driver_serve_upper_layer(struct dgraft_driver *driver)
{
    const struct driver_upper_layer upper = driver->base.calls.upper_layer;
    if (upper.collect == NULL) {
        return; /* programs on node.h or driver.h have no upper layer */
    }

    dgraft_reads_answer(&driver->requests, driver->applier.applied); /* first, so that `collect` finds them ready */
    driver->upper_layer_delivers = false;
    const bool has_work = upper.collect(upper.context, driver);
    if (!has_work) {
        return;
    }

    dgraft_sender_flush_appends(&driver->sender); /* so that the followers do not wait for the program */
    dgraft_base_before_answer(&driver->base);     /* so that the program finds no status older than its results */

    /* As during `apply`, the lock is released, and another thread keeps the node in the cluster with brief turns. A
     * driver without threads of its own has no lock: then `unlocked` is false, and nothing runs meanwhile. */
    const bool unlocked = dgraft_base_begin_apply(&driver->base);
    upper.deliver(upper.context);
    if (unlocked) {
        dgraft_base_end_apply(&driver->base);

        /* Brief turns must not call the program, and put such calls and some answers off. The applier catches up on
         * them after any unlocked call, and requests a whole turn for what those turns have committed. */
        dgraft_applier_resume(&driver->applier);
    }
}

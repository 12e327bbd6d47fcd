/* Flow control for appends: decides for each follower whether entries are sent at once in datagrams, in fragments, or
 * later. Private to the driver.
 *
 * Datagrams are the quickest way, but nothing slows them down, and the loss of one wastes all that follow it. So they
 * are used only within a window that follows the follower's acknowledgements (delivery.h). A larger backlog is sent in
 * fragments, which adapt to the link and repeat only what was lost, unless the path has proved to be fast. */
#ifndef DGRAFT_NODE_DRIVER_FLOW_H
#define DGRAFT_NODE_DRIVER_FLOW_H

#include "driver_state.h"

/* How a SEND of entries is carried out. Receivers that are in neither set must wait. */
struct flow_choice {
    dgraft_node_set in_datagrams;
    size_t datagrams_bytes; /* limit for the records in all datagrams */
    dgraft_node_set in_fragments;
    size_t fragments_bytes; /* limit for the records in one frame */
};

/* Entries that were passed to the transport. */
struct flow_sent {
    struct dgraft_position prev;
    dgraft_index last;
    uint64_t bytes;
    bool fragmented;
};

/* Returns NULL if there is no memory. The result is freed with free(). */
struct driver_flow *dgraft_driver_flow_new(void);

/* Call it for every APPEND before it is sent, with or without entries. */
void dgraft_driver_flow_begin(struct dgraft_driver *driver, const struct dgraft_action_send *send);

struct flow_choice dgraft_driver_flow_choose(struct dgraft_driver *driver, const struct dgraft_action_send *send);

void dgraft_driver_flow_sent(struct dgraft_driver *driver, dgraft_node_set receivers, const struct flow_sent *sent);

/* Forgets the entries in flight to a peer, and stops sending their fragments: it needs others first, or a snapshot. */
void dgraft_driver_flow_cancel(struct dgraft_driver *driver, dgraft_node_id id);

/* Handles a peer's APPEND_ACK, before the core does. */
void dgraft_driver_flow_acknowledged(struct dgraft_driver *driver, const struct dgraft_message *message);

/* Returns whether a heartbeat with the position *prev would overtake an append that is under way to this peer in
 * fragments. The peer would refuse it, and the leader would send again what is only queued. If so, replaces *prev by
 * the position before that append. */
bool dgraft_driver_flow_overtakes(struct dgraft_driver *driver, dgraft_node_id id, struct dgraft_position *prev);

#endif

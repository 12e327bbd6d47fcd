/* The functions that the files of this module share. */
#ifndef DGRAFT_NODE_SENDER_PARTS_H
#define DGRAFT_NODE_SENDER_PARTS_H

#include "sender.h"

/* Returns how long queued entries or fragments may delay heartbeats on a slow link. The rest of the election
 * timeout is left for the interval between heartbeats, and for the path itself. */
static inline dgraft_time_ns dgraft_sender_queue_delay_ns(const struct sender *sender)
{
    return sender->base->options.core.election_timeout_ns / 5 * 2;
}

/* Returns the largest size of the records in one frame: the largest entry, and small ones with it. */
static inline size_t sender_records_bytes_max(const struct dgraft_config *config)
{
    return dgraft_record_bytes(config->entry_bytes_max) + SENDER_FRAGMENTED_BYTES;
}

/* Encodes a message's head into the first of `pieces`, and sends the frame to frame.to. */
struct frame_sent dgraft_sender_send_pieces(struct sender *sender, const struct dgraft_message *message,
                                            struct dgraft_outgoing frame, struct frame_options options);

/* Sends a beacon, if the transport needs one now. */
void dgraft_sender_send_beacon(struct sender *sender);

static inline struct dgraft_transport *sender_client_transport(const struct sender *sender)
{
    const struct dgraft_driver_options *options = &sender->base->options;
    return options->client_transport != NULL ? options->client_transport : options->transport;
}

/* Clients share the peers' fragments, unless they have a transport of their own. */
static inline struct dgraft_fragments *sender_answer_fragments(const struct sender *sender)
{
    return sender->client_fragments != NULL ? sender->client_fragments : sender->fragments;
}

#endif

/* The frame in which a member says for how long it refuses votes after it has heard a leader. Read leases rest on that
 * promise: see peers/peers_promises.c. */
#ifndef DGRAFT_NODE_PROMISE_H
#define DGRAFT_NODE_PROMISE_H

#include "base.h"

/* Longer times are cut to UINT32_MAX, so an election timeout of over 71 minutes gives no lease. */
struct promise {
    uint32_t refuses_us; /* 0: the sender has no leases */
    uint32_t uptime_us;  /* of the sender's process */
};

/* Stands for the promise of a datagram that has none. */
#define PROMISE_NONE ((struct promise){.refuses_us = 0, .uptime_us = UINT32_MAX})

/* Returns whether messages of this type can give a leader a lease, or elect another one. */
bool dgraft_promise_covers(enum dgraft_message_type type);

/* Writes this node's promise. Returns its size, at most DGRAFT_FRAME_HEAD_MAX. */
size_t dgraft_promise_encode(const struct base *base, dgraft_node_set to, uint8_t *frame);

/* Decodes the value of a CONSENT of the kind PROMISE. */
struct promise dgraft_promise_decode(uint64_t value);

#endif

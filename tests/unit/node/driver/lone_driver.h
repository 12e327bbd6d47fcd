/* One driver, node 1, over a real directory and a transport in memory. The test plays its peers and clients, and moves
 * its clock. For a cluster of drivers, see driver_rig.h. */
#ifndef LONE_DRIVER_H
#define LONE_DRIVER_H

#include "node/driver/driver_top.h"

#define MS UINT64_C(1000000)

struct lone_driver {
    char directory[32];
    const char *address;
    struct dgraft_memory_hub *hub;
    struct dgraft_transport *transport;
    struct dgraft_driver_options options; /* of the next start */
    struct dgraft_driver *driver;         /* NULL while it is stopped */
    dgraft_time_ns now_ns;
    uint64_t wall_ns; /* advances with now_ns, unless it is 0 */
};

/* Makes the directory and the transport, and sets default options that the test may change before lone_start.
 * Formats the directory for `members`; with NULL it stays empty. `address` is retained until lone_close. */
void lone_prepare(struct lone_driver *lone, const char *address, const char *members);

/* Opens and closes the driver. The directory and the transport outlive it. */
void lone_start(struct lone_driver *lone);
void lone_stop(struct lone_driver *lone);

/* Stops the driver if it runs, and removes what lone_prepare made. */
void lone_close(struct lone_driver *lone);

/* Runs one turn in each millisecond, and performs the write that the turn planned. */
void lone_run(struct lone_driver *lone, uint64_t ms);

/* Delivers a message from the address `from` for the next turn. `records` are those of an append, otherwise NULL. */
void lone_deliver(struct lone_driver *lone, const char *from, const struct dgraft_message *message,
                  const struct iovec *records);

/* The default state machine: it ignores the entries, and adds their number to the size_t at `context`, if any. */
void lone_apply(void *context, const struct dgraft_applied *entries, size_t count);

/* A proposal that counts its callbacks and keeps its answer. */
struct call {
    struct dgraft_proposal proposal;
    struct iovec pieces[3];
    char bytes[300]; /* for the test's payload */
    int answered;
    int released;
    struct dgraft_proposal_answer answer;
    struct dgraft_remembered remembered;
};

/* Clears a call, and makes its proposal consist of the first `piece_count` pieces, which the test then sets. */
void call_init(struct call *call, uint32_t piece_count);

#endif

/* Three replicas on drivers in memory, for the tests of their calls. */
#ifndef CALLS_RIG_H
#define CALLS_RIG_H

#include "node/replica/replica_top.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

enum { TIMEOUT_MS = 5000 };

struct outcome {
    dgraft_node_id node;
    int ends;
    enum dgraft_replica_end end;
    struct dgraft_replica_result result;
    struct dgraft_replica_status status; /* at that moment */
};

/* The newest OPERATE that was sent. */
static struct {
    struct dgraft_address from;
    struct dgraft_address to;
    uint8_t bytes[1400];
    size_t size;
} heard;

static struct rig_cluster cluster;
static struct dgraft_replica replicas[RIG_NODES + 1];
static struct replica_operating operating[RIG_NODES + 1];
static struct dgraft_members no_list;
static dgraft_node_id leader;
static dgraft_node_id caller;
static dgraft_node_id third;
static dgraft_time_ns tick_ns; /* passes whenever a replica reads the clock: for calls that wait */
static unsigned operation_ms = TIMEOUT_MS;

static void overhear(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                     const uint8_t *bytes, size_t size)
{
    struct dgraft_entry entries[64];
    struct dgraft_frame frame;
    (void)context;
    if (dgraft_frame_decode(bytes, size, entries, 64, &frame) == DGRAFT_ACCEPT &&
        frame.header.type == DGRAFT_FRAME_CLIENT_REQUEST && frame.request.kind == REPLICA_OPERATE) {
        heard.from = *from;
        heard.to = *to;
        heard.size = frame.frame_bytes;
        memcpy(heard.bytes, bytes, heard.size);
    }
}

static inline dgraft_time_ns read_clock(void *node)
{
    (void)node;
    return cluster.now_ns += tick_ns;
}

static inline void wake(void *node)
{
    (void)node; /* every node has a turn in each millisecond */
}

static inline void read_status(void *node, struct dgraft_driver_status *status)
{
    dgraft_driver_status(((struct rig_node *)node)->driver, status);
}

static inline void start(dgraft_node_id id)
{
    struct rig_node *node = &cluster.nodes[id];
    struct dgraft_replica *replica = &replicas[id];
    struct dgraft_why why;
    if (node->driver != NULL) {
        rig_kill(&cluster, id, NULL, NULL);
        dgraft_calls_close(replica);
    }
    *replica = (struct dgraft_replica){.host = {read_clock, wake, read_status, node},
                                       .id = id,
                                       .list = &no_list,
                                       .lock = PTHREAD_MUTEX_INITIALIZER,
                                       .operating = &operating[id]};
    operating[id] = (struct replica_operating){.sequence = cluster.now_ns};
    node->options.forward = true;
    node->options.requests = (struct dgraft_request_handler){replica, dgraft_replica_serve};
    cr_assert(dgraft_calls_open(replica) && rig_start(&cluster, id, &why) == DGRAFT_OK);
    const struct driver_upper_layer calls = dgraft_operate_attach(replica, dgraft_driver_recorded(node->driver));
    dgraft_driver_set_upper_layer(node->driver, &calls);
}

static inline void begin(void)
{
    rig_open(&cluster, RIG_NODES, 0, 0, 1000);
    cluster.overhear = overhear;
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cluster.nodes[id].options.machine.version = 2;
        start(id);
    }
    rig_commit(&cluster, 1);
    rig_run(&cluster, 2000);
    leader = rig_lead(&cluster);
    caller = leader % RIG_NODES + 1;
    third = caller % RIG_NODES + 1;
}

static inline void end(void)
{
    rig_close(&cluster);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        dgraft_calls_close(&replicas[id]);
    }
}

static inline void done(void *argument, enum dgraft_replica_end how, const struct dgraft_replica_result *result)
{
    struct outcome *outcome = argument;
    outcome->ends++;
    outcome->end = how;
    outcome->result = *result;
    dgraft_replica_describe(&replicas[outcome->node], &outcome->status);
}

static inline struct dgraft_replica_call options_for(struct outcome *outcome, dgraft_node_id node, unsigned timeout_ms)
{
    outcome->node = node;
    outcome->ends = 0;
    return (struct dgraft_replica_call){.done = done, .argument = outcome, .timeout_ms = timeout_ms};
}

static inline enum dgraft_replica_end end_within(const struct outcome *outcome, unsigned ms)
{
    for (unsigned i = 0; i < ms && outcome->ends == 0; i++) {
        rig_run(&cluster, 1);
    }
    cr_assert_eq(outcome->ends, 1, "the call has not ended within %u ms", ms);
    return outcome->end;
}

static inline void start_operation(struct outcome *outcome, dgraft_node_id node, enum operation_kind kind,
                                   uint32_t subject)
{
    struct operation operation = {.kind = kind, .id = subject, .version = subject};
    const struct dgraft_replica_call call = options_for(outcome, node, operation_ms);
    if (dgraft_operation_adds(kind)) {
        (void)snprintf(operation.address, sizeof operation.address, "node:%u", subject);
    }
    heard.size = 0;
    cr_assert_eq(dgraft_calls_operate_async(&replicas[node], &operation, &call), DGRAFT_REPLICA_STARTED);
}

static inline enum dgraft_replica_end operate(dgraft_node_id node, enum operation_kind kind, uint32_t subject)
{
    struct outcome outcome;
    start_operation(&outcome, node, kind, subject);
    return end_within(&outcome, TIMEOUT_MS + 10);
}

static inline void run_until_request(void)
{
    for (int ms = 0; heard.size == 0; ms++) {
        cr_assert_lt(ms, 100);
        rig_run(&cluster, 1);
    }
}

#endif

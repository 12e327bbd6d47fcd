/* A distant caller whose asynchronous calls pass through its real queue. It takes the place of a caller's threads. */
#ifndef SIM_CALLERS_QUEUE_H
#define SIM_CALLERS_QUEUE_H

#include "sim_callers.h"
#include "tests/protocol/sim/acts/sim_steady.h"

struct sim_steady_caller {
    struct sim_steady steady;
    struct sim_callers_client *client;
    struct client_queue queue;
    uint32_t call_bytes;
    uint32_t queries; /* this and the next are per million calls */
    uint32_t cancels;
    uint64_t max_wait_ns;         /* after which such a call is cancelled */
    struct client_link to_cancel; /* oldest first */
    uint32_t in_progress;
    bool retries;
    bool loses_requests; /* in the outage; otherwise only the answers are lost */
    bool has_outage;
};

/* For a caller without calls. The scene then sets the fields that describe its program. */
void sim_callers_queue_open(struct sim_steady_caller *caller, struct sim_callers_client *client, uint32_t call_bytes);

/* Ends the calls that are left. */
void sim_callers_queue_close(struct sim_steady_caller *caller);

/* Replaces each call that ends, for so long. Returns false after a finding. */
bool sim_callers_keep_in_progress(struct sim_steady_caller *caller, uint32_t count, uint64_t duration_ns);

#endif

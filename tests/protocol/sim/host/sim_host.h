/* The machine on which the acts "life", "callers", "stored" and "space" run a replica. The replica is opened as a
 * program opens it, on a simulated system (node_system.h), and events stand in for the threads of its node.
 *
 * A host is the first field of an act's member, so the system's `context` points to both. Host N has the address
 * 10.0.0.N. */
#ifndef SIM_HOST_H
#define SIM_HOST_H

#include "node/replica/replica_top.h"
#include "node/testing/sim/sim_sockets.h"
#include "node/testing/sim/sim_task.h"
#include "tests/protocol/sim/sim_run.h"
#include "wire/posix/min_max.h"

#define SIM_HOST_ADDRESS_BYTES  32u
#define SIM_HOST_SEGMENT_BYTES  UINT64_C(16384)
#define SIM_HOST_FIRST_START_MS 3000u

/* An act numbers its own events from SIM_HOST_EVENTS on. */
enum sim_host_event { SIM_HOST_RESUME = 1, SIM_HOST_TURN, SIM_HOST_PERFORM, SIM_HOST_WORK, SIM_HOST_EVENTS };

/* What a host borrows from its act. */
struct sim_host_world {
    struct sim_run *run;
    struct sim_random *random;
    struct sim_queue *queue;
    struct dgraft_memory_hub *hub;
    const uint64_t *now_ns;
    size_t datagram_bytes;
};

/* What ends with a process. */
struct sim_process {
    bool runs;
    struct dgraft_replica *replica; /* NULL until the act sets it */
    struct dgraft_driver *driver;   /* NULL until its node is open */
    atomic_bool *turn_wanted;       /* the same */
    struct sim_task task;           /* the open, or another call that waits */
    uint64_t resume_ns;
    uint64_t skipped_ns;    /* by the waits of a process whose power has failed */
    uint64_t busy_until_ns; /* a slow callback has moved its clock there, and it has no turn before */
    int is_cancelled;
    uint64_t turn_ns;
    uint64_t spare_ns;
    bool is_performing;
    bool is_working;
    uint32_t ports; /* that the system has assigned */
};

struct sim_host {
    struct sim_host_world world;
    dgraft_node_id id;
    struct node_system system;
    uint64_t starts;
    struct sim_process process;
};

static inline uint64_t sim_host_clock_ns(const struct sim_host *host)
{
    return dgraft_max(*host->world.now_ns + host->process.skipped_ns, host->process.busy_until_ns);
}

void sim_host_address(dgraft_node_id id, char text[SIM_HOST_ADDRESS_BYTES]);

/* Fills in the system for this disk. The act then sets `adjust_driver`, and may replace other functions. */
void sim_host_mount(struct sim_host *host, struct sim_disk *disk);
/* The part of `adjust_driver` that all acts share: small limits, and a snapshot after so many entries. */
void sim_host_adjust_driver(struct sim_host *host, struct dgraft_driver_options *options, uint64_t snapshot_every);
/* The system's `await_turn`. */
void sim_host_await(void *context, dgraft_time_ns until_ns);

/* Begins a new process, which has no task yet. */
void sim_host_begin(struct sim_host *host);
/* Ends the process. Its disk must have lost power. */
void sim_host_end(struct sim_host *host);
/* Lets the task continue, if there is one. */
void sim_host_resume(struct sim_host *host);

/* Plans an event of the present process. */
void sim_host_later(struct sim_host *host, uint64_t delay_ns, enum sim_host_event event);
/* Returns whether such an event is still due: its process runs, and no earlier event has replaced it. */
bool sim_host_is_current(const struct sim_host *host, const struct sim_planned *planned);
/* Plans a turn, unless an earlier one is planned. */
void sim_host_plan_turn(struct sim_host *host, uint64_t at_ns);
/* Plans a PERFORM, if the driver has something to write, or looks for room. */
void sim_host_plan_write(struct sim_host *host);
/* Run a PERFORM and a WORK. */
void sim_host_perform(struct sim_host *host);
void sim_host_work(struct sim_host *host);

#endif

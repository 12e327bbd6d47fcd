/* A cluster for tests of the driver: drivers over disks in memory, a hub that can drop datagrams and isolate nodes, and
 * a state machine whose state is a chain over all that it applied. For a single driver, see lone_driver.h. */
#ifndef DRIVER_RIG_H
#define DRIVER_RIG_H

#include "node/driver/driver_top.h"
#include "tests/unit/storage/memory_fs.h"

#define RIG_NODES    3u
#define RIG_MS       UINT64_C(1000000)
#define RIG_COMMANDS 4096u
#define RIG_PAYLOAD  8192u

struct rig_machine {
    uint64_t count;
    uint64_t chain;   /* depends on every payload and their order */
    uint32_t padding; /* bytes that a snapshot carries besides */
    uint32_t restored;
    uint32_t applied;
    bool refuses;
    bool lacks_memory;
};

/* What a machine does with commands. */
void rig_apply(void *context, const struct dgraft_applied *entries, size_t count);

struct rig_node {
    struct rig_cluster *cluster;
    dgraft_node_id id;
    struct memory_fs *disk;
    struct dgraft_transport *transport;
    struct dgraft_driver *driver; /* NULL: it is down */
    struct rig_machine machine;
    struct dgraft_driver_options options; /* of its next start */
    uint64_t steps;                       /* of writes and files' work */
    uint64_t disks;                       /* that were formatted for it */
    bool stalls;                          /* its log's writes do not end */
    bool files_stall;                     /* its work on other files does not begin */
    uint64_t crash_at;                    /* stops for good before this step; 0: never */
    int64_t clock_error_ns;               /* of its time of day */
    dgraft_time_ns busy_until_ns;         /* it has no turn before this time */
};

struct rig_cluster {
    struct dgraft_memory_hub *hub;
    uint32_t count;
    struct rig_node nodes[RIG_NODES + 1]; /* by id */
    dgraft_node_set cut;                  /* hear nobody, and are heard by nobody */
    uint32_t lose_of_8;                   /* of every 8 datagrams so many are lost */
    uint64_t dice;
    dgraft_time_ns now_ns;
    uint64_t wall_offset_ns;       /* the time of day is now_ns plus this */
    bool lacks_clock;              /* the time of day is 0 */
    uint64_t chains[RIG_COMMANDS]; /* after so many commands */
    uint64_t proposed;
    uint32_t payload_bytes;          /* of a command, at least 8 */
    bool have_met;                   /* a majority elects the first leader, as with replica.h */
    bool has_connections;            /* transports say so, from a node's next start on */
    bool sealed;                     /* with a key, from a node's next start on */
    dgraft_memory_deliver *overhear; /* called for each datagram, whatever becomes of it; NULL: nobody listens */
    void *overhears;
};

/* Makes a cluster of so many nodes; none is started. Options: every entry's snapshot and tail, bytes of a chunk. */
void rig_open(struct rig_cluster *cluster, uint32_t count, uint64_t every, uint64_t tail, uint32_t chunk_bytes);
void rig_close(struct rig_cluster *cluster);

/* Starts a node from what is on its disk. Returns what opening said. */
enum dgraft_status rig_start(struct rig_cluster *cluster, dgraft_node_id id, struct dgraft_why *why);
void rig_start_all(struct rig_cluster *cluster);

/* As kill -9 would, then a loss of power that keeps of each unsynced thing what `kept` says; NULL: nothing. */
void rig_kill(struct rig_cluster *cluster, dgraft_node_id id, bool (*kept)(void *context, size_t which), void *context);

/* Kills a node, and gives it a new disk that is formatted as a founder's. */
void rig_found_again(struct rig_cluster *cluster, dgraft_node_id id);

void rig_run(struct rig_cluster *cluster, uint64_t ms);

/* Runs until somebody that is not cut leads. Returns its id. */
dgraft_node_id rig_lead(struct rig_cluster *cluster);

/* Proposes commands at the leader, and runs until they are committed. */
void rig_commit(struct rig_cluster *cluster, uint32_t count);

/* Runs until all that are up and not cut have applied all commands, at most so long. Returns whether they have; and
 * their states are the right ones. */
bool rig_settled(struct rig_cluster *cluster, uint64_t ms);

/* Returns whether a machine's state is what so many commands make it. */
bool rig_right(const struct rig_cluster *cluster, const struct rig_machine *machine);

/* Returns whether a node has taken up the leader's snapshot, by itself or after the one before it, which may still have
 * been on its way. */
bool rig_installed(struct rig_cluster *cluster, dgraft_node_id id);

/* Keeps a driver from sending bursts in this term, as a recent loss would. */
void rig_pause_bursts(struct dgraft_driver *driver);

/* Opens a cluster of three whose third node has missed so much that the log of the others does not reach back.
 * Returns the leader. */
dgraft_node_id rig_leave_third_behind(struct rig_cluster *cluster, uint64_t every, uint32_t chunk_bytes);

struct dgraft_driver_status rig_status(struct rig_cluster *cluster, dgraft_node_id id);

#endif

/* A complete node around dgraft's core: elections, commands, linearizable reads, snapshots, changes of members, and
 * restart. It uses no heap, threads or C library. It detects damaged data, but does not repair it.
 *
 *     static struct host host;
 *     store_format(&host.store, &medium, random_disk_id, voters);   only before the first start
 *     host_start(&host, id, &program, &medium);
 *     while (host.failure == NULL) {
 *         wait for a packet, a client, or the time that host_poll has returned;
 *         call host_receive for each packet, and host_submit or host_read for each client;
 *         host_poll(&host);
 *     }
 *
 *     host.c            the loop: events to the core, and its actions to the store, the network and your program
 *     host_snapshots.c  making, sending, receiving and loading snapshots
 *     host_requests.c   commands, reads and changes of members, from the request to its outcome
 *     host_store.c      the store, over host_medium.h; you may replace it
 *     host_codec.c      the bytes of a packet; you may replace it
 *     host_sim*.c       a simulator that tests all of the above; it is no part of a node */
#ifndef HOST_H
#define HOST_H

#include "host_store.h"

enum host_outcome {
    HOST_DONE = 1, /* a command was just applied here, a change is committed, or the state may be read now */
    HOST_NOT_DONE, /* it has had no effect, and never will: try again, at `leader` or another member */
    HOST_UNKNOWN,  /* it may have taken effect, or may still do so */
    HOST_INVALID   /* no effect, and do not try again: the command is too large, or the change is impossible */
};

/* What your program supplies. None of these may call a function of the host. */
struct host_program {
    void *context;
    dgraft_time_ns (*now_ns)(void *context); /* never steps back while the node runs */
    void (*send)(void *context, dgraft_node_id to, const uint8_t *bytes, size_t size); /* may lose the packet */

    /* The state machine, which is empty at host_start. `apply` gets every committed entry, not only commands. `save`
     * returns the state's size, from 1 to STATE_BYTES_MAX. `load` replaces the state. */
    void (*apply)(void *context, const struct log_entry *entry);
    size_t (*save)(void *context, uint8_t *bytes);
    void (*load)(void *context, const uint8_t *bytes, size_t size);

    void (*finish)(void *context, uint64_t request_id,
                   enum host_outcome outcome); /* maybe before the request returns */

    /* Optional: sees each step of the core, before its actions are carried out. */
    void (*observe)(void *context, const struct dgraft_event *event, const struct dgraft_actions *actions);
};

enum { REQUESTS_MAX = 16, ANSWERS_MAX = 32 };

enum request_kind { REQUEST_FREE, REQUEST_COMMAND, REQUEST_READ, REQUEST_CHANGE };

struct request {
    enum request_kind kind;
    uint64_t id;
    struct dgraft_position position; /* the command's entry, or the index that the read waits for; 0: not known yet */
    dgraft_time_ns deadline_ns;
};

struct host {
    /* Your program may read these. */
    const char *failure;                 /* NULL while the node runs; otherwise why it has stopped */
    dgraft_node_id leader;               /* 0: unknown */
    struct dgraft_position applied;      /* the last entry in the state machine */
    struct dgraft_membership membership; /* as of that entry; the core may have a newer one */
    struct dgraft_core *core;
    struct store store;

    struct host_program program;
    struct dgraft_actions *actions;
    uint64_t unsynced_seq; /* of the newest write that the core does not know to be durable; 0: none */
    struct dgraft_snapshot receiving;
    uint64_t received_bytes;
    dgraft_time_ns first_ack_ns;  /* of a SNAPSHOT_ACK since the last snapshot was made; 0: none */
    dgraft_time_ns hold_until_ns; /* no snapshot is made before this time */
    struct request requests[REQUESTS_MAX];
    struct dgraft_event answers[ANSWERS_MAX]; /* a ring of the events that answer actions */
    uint32_t answers_queued;
    uint32_t answers_stepped;
    uint8_t state_bytes[STATE_BYTES_MAX];
    _Alignas(max_align_t) uint8_t core_memory[24 * 1024];
    _Alignas(max_align_t) uint8_t actions_memory[24 * 1024];
};

/* Starts node `id` from a formatted medium. This is also the way to go on after a failure. If the medium is damaged,
 * replace it as a lost disk. */
void host_start(struct host *host, dgraft_node_id id, const struct host_program *program, const struct medium *medium);

/* Handles a packet from another node. Invalid ones are ignored. */
void host_receive(struct host *host, const uint8_t *bytes, size_t size);

/* Syncs all writes at once, makes a snapshot if one is due, and runs the timers. Call it after one or several of the
 * other functions, and again at the time that it returns. */
dgraft_time_ns host_poll(struct host *host);

/* Each of these requests ends in one call of `finish`, within two seconds, unless the node stops first. Use a
 * `request_id` only once between two starts. Any member can read; the other requests need the leader. */
void host_submit(struct host *host, uint64_t request_id, const void *command, size_t size);
void host_read(struct host *host, uint64_t request_id);

/* Adds a node that was formatted to join, with the disk id that it was given. It becomes a voter once it has caught up.
 * To replace a lost disk, remove the member, format the new disk, and add the member again. After UNKNOWN, repeat the
 * request: a change that has already been made is DONE. */
void host_add_member(struct host *host, uint64_t request_id, dgraft_node_id id, uint64_t disk_id);
void host_remove_member(struct host *host, uint64_t request_id, dgraft_node_id id);

#endif

/* The act "kv": clients of kv.h stay open while everything around them changes.
 *
 * The other acts have a state machine and clients of their own. This one runs after them, on nodes that are made of
 * raftd's parts: the driver, the admin module, the service and the store. The clients are the real ones, on a simulated
 * host (client_host.h). Only their sharing between threads is left out.
 *
 *   sim_kv.c          what the operator does, and when calls must succeed
 *   sim_kv_world.c    events, addresses and the network
 *   sim_kv_nodes.c    the nodes
 *   sim_kv_clients.c  the clients and their host
 *   sim_kv_operator.c the requests of raftctl, and their rule
 *   sim_kv_steady.c   calls at a fixed rate, with the rules of sim_steady.h
 *   sim_kv_watch.c    a watch, and its rules; only for the act "feed"
 *   sim_kv_locks.c    the keys of `raftctl lock`, and their rules
 *   sim_kv_check.c    the rules for calls */
#ifndef SIM_KV_H
#define SIM_KV_H

#include "node/client/kv/kv_frontend.h"
#include "node/state/feed_ring.h"
#include "tests/protocol/sim/acts/sim_client_queue.h"
#include "tests/protocol/sim/sim_run.h"
#include "tools/common/kv/kv_service.h"
#include "wire/posix/time_units.h"

#define SIM_KV_RESTORE_NS (10 * NS_PER_S) /* clients keep their cluster for so long */
#define SIM_KV_STRANGER   7u              /* the slot of the only node of another cluster; that of a member is its id */
#define SIM_KV_SEATS      3u              /* the most members at the beginning */
#define SIM_KV_CLIENTS    2u
#define SIM_KV_THREADS    3u  /* of each client; each writes a key of its own */
#define SIM_KV_COPIES     32u /* of the datagrams to each node, which the network keeps for its next start */
#define SIM_KV_KEYS       (SIM_KV_CLIENTS * SIM_KV_THREADS)

/* A call of kv.h. The value of a put begins with the call's number. */
struct sim_kv_call {
    uint64_t number; /* from 1 */
    uint32_t client;
    uint32_t key;
    struct client_request ask;
    uint8_t *payload;
    uint64_t begun_ns;
    uint32_t begun_in; /* the generation of the cluster then */
    dgraft_index must; /* a get: the newest put of its key that was applied when it began */
    bool ended;
    enum dgraft_kv_end end;
    uint64_t ended_after; /* how many calls had begun when it ended */
    dgraft_index applied; /* a put: its entry; 0: none */
    uint32_t applied_in;
};

struct sim_kv_client {
    struct sim_kv *world;
    struct client_host host;
    struct client_engine *client;
    uint32_t port;   /* of its newest socket */
    uint64_t due_ns; /* of its next step; UINT64_MAX: none is planned */
    struct sim_kv_call *calls[SIM_KV_THREADS];
    uint64_t next_ns[SIM_KV_THREADS]; /* when a thread without a call begins one */
    uint64_t put_ns;                  /* when the newest put that was DONE began */
    uint64_t get_ns;
    struct sim_steady_kv *steady; /* NULL: it has no steady load. Otherwise its threads make no calls */
};

struct sim_kv_node {
    struct sim_kv *world;
    uint32_t slot;
    uint32_t host;         /* it listens at 10.0.0.HOST */
    struct sim_disk *disk; /* NULL: there is no such node */
    uint64_t disk_id;
    dgraft_node_id id;
    struct dgraft_transport *peers;
    struct dgraft_transport *clients;
    struct kv *store;
    struct dgraft_feed_ring ring;
    struct kv_service *service;
    struct dgraft_admin *admin;
    struct dgraft_driver *driver; /* NULL: down */
    uint64_t due_ns;
    bool performing;
    struct sim_kv_datagram *copies[SIM_KV_COPIES]; /* of clients' datagrams; NULL: none */
};

/* How the clients reach the members. */
enum sim_kv_access {
    SIM_KV_BY_NUMBER = 0, /* at 10.0.0.ID */
    SIM_KV_BY_NAME,       /* at dbID, which follows the node */
    SIM_KV_BY_FORWARDING, /* only at 10.1.0.SEAT: the members' own addresses lead nowhere, or to the stranger */
    SIM_KV_ACCESS_TOTAL
};

/* The operator's request, and what the members have shown. */
struct sim_kv_operator {
    struct client_request ask;
    uint8_t payload[ADMIN_PAYLOAD_BYTES_MAX];
    bool waits;
    struct dgraft_membership members; /* the newest that are committed */
    struct dgraft_membership newest;  /* in the log of the newest leader, whose term follows */
    dgraft_term newest_term;
    dgraft_node_set leaders; /* since the last transfer was requested */
    uint32_t version;
    bool may_upgrade; /* an upgrade was requested, and has not ended as NOT_DONE */
};

struct sim_kv {
    struct sim_run *run;
    struct sim_random *random;
    struct sim_queue queue;
    struct sim_network network;
    struct sim_counts counts; /* of its network and disks, which the campaign does not report */
    struct dgraft_memory_hub *hub;
    struct dgraft_address from; /* of the datagram that is being sent */
    struct dgraft_address to;
    uint64_t now_ns;
    uint64_t faulty_until_ns;

    enum sim_kv_access access;
    uint32_t seats;                   /* how many members there are */
    uint32_t given;                   /* the clients are given so many, from the first on */
    uint32_t seated[SIM_KV_SEATS];    /* the member in each seat */
    uint32_t shared_seat;             /* that of the member which is being replaced */
    uint32_t next_id;                 /* for a new member */
    uint32_t next_host;               /* for a node that moves */
    uint32_t generation;              /* how often the cluster was restored */
    uint64_t number;                  /* of the cluster */
    uint64_t store_bytes_max;         /* 0: no limit */
    uint64_t call_every_ns;           /* of each thread */
    uint64_t block;                   /* as sim_client_draw_block returns it */
    uint64_t answer_delay_ns;         /* datagrams to the clients take so much longer */
    bool begins_upgraded;             /* the first leader has a `first_version`, as raftd does */
    bool loses_answers;               /* all of them */
    struct dgraft_key server_keys[2]; /* kind 0: none */
    struct dgraft_key key_file;       /* kind 0: it is missing or half written */
    uint32_t next_port;
    uint32_t stuck_port; /* datagrams from this port are lost; 0: none */
    uint32_t stuck_slot; /* only those to this node; 0: all */
    struct sim_kv_node nodes[SIM_NODES_MAX];
    struct sim_kv_client clients[SIM_KV_CLIENTS];

    struct sim_kv_operator operating;

    struct sim_kv_watch *watch; /* NULL: none, and the next three are 0. The last client makes its calls */
    uint64_t ring_bytes;
    uint64_t snapshot_every;
    uint64_t memory_bytes; /* as for kv_limit */

    struct sim_kv_call **calls;
    uint64_t call_count;
    uint64_t call_capacity;
    dgraft_index newest[SIM_KV_KEYS]; /* the newest put of each key that was applied in this generation */
    uint64_t restored_ns;
    uint64_t formatted_ns;      /* of this generation */
    struct sim_kv_locks *locks; /* NULL: nobody contends */
};

enum sim_kv_event {
    SIM_KV_ARRIVE = 1,
    SIM_KV_TURN,
    SIM_KV_PERFORM,
    SIM_KV_RESTART,
    SIM_KV_STEP,
    SIM_KV_FAULT,
    SIM_KV_HEAL
};

/* sim_kv_world.c */
bool sim_kv_world_open(struct sim_kv *world);
void sim_kv_world_close(struct sim_kv *world);
void sim_kv_plan(struct sim_kv *world, uint64_t at_ns, enum sim_kv_event event, uint32_t subject);
/* Delivers the copies that the network has kept for a node, which has just started and remembers none of them. */
void sim_kv_release_copies(struct sim_kv_node *node);
/* Runs the events of so long a time. Returns false after a finding, or at the limit of events. */
bool sim_kv_wait(struct sim_kv *world, uint64_t duration_ns);
/* Writes the address 10.NET.0.HOST. */
void sim_kv_address(uint32_t net, uint32_t host, struct dgraft_address *out);
/* Writes the address that the list of members has for a node. */
void sim_kv_member_address(const struct sim_kv *world, uint32_t slot, char text[DGRAFT_ADDRESS_TEXT_BYTES]);
/* Opens the socket of a client, or the one at which a node hears clients. */
enum dgraft_status sim_kv_socket(struct sim_kv *world, char letter, uint32_t number, struct dgraft_transport **out);

/* sim_kv_nodes.c */
/* Gives a node a new disk for the cluster with this number, and starts it. The stranger gets the id in its struct. */
void sim_kv_node_format(struct sim_kv_node *node, uint64_t number, enum sim_disk_use use);
void sim_kv_node_start(struct sim_kv_node *node);
void sim_kv_node_kill(struct sim_kv_node *node);
/* Kills every node that leads, and starts it at once. */
void sim_kv_restart_leaders(struct sim_kv *world);
/* Kills a node, and throws its disk away. */
void sim_kv_node_discard(struct sim_kv_node *node);
void sim_kv_node_wake(struct sim_kv_node *node, uint64_t at_ns);
void sim_kv_node_turn(struct sim_kv_node *node);
void sim_kv_node_perform(struct sim_kv_node *node);
/* Makes a node use the world's keys. */
void sim_kv_node_reload(struct sim_kv_node *node);

/* sim_kv_clients.c */
bool sim_kv_client_open(struct sim_kv *world, struct sim_kv_client *client);
void sim_kv_client_wake(struct sim_kv_client *client, uint64_t at_ns);
void sim_kv_client_step(struct sim_kv_client *client);
void sim_kv_clients_close(struct sim_kv *world);
/* Returns a put of the thread's key or a get of any key, for which `calls` has room; NULL if there is no memory. */
struct sim_kv_call *sim_kv_draw_call(struct sim_kv_client *client, uint32_t thread);

/* sim_kv_steady.c */
/* Call it after the faults, and last. Returns false after a finding. */
bool sim_kv_survive_steady_load(struct sim_kv_client *client);
/* Returns when the next step is due. */
uint64_t sim_kv_steady_step(struct sim_steady_kv *server);

/* sim_kv_operator.c. The requests wait for their ends, and return false after a finding. */
bool sim_kv_ask_change(struct sim_kv *world, const struct sim_kv_node *leader, enum dgraft_change_kind kind,
                       const struct sim_kv_node *member);
bool sim_kv_ask_transfer(struct sim_kv *world, const struct sim_kv_node *leader, dgraft_node_id target);
bool sim_kv_ask_upgrade(struct sim_kv *world);
/* Call it after each turn of a member. */
void sim_kv_operator_watch(const struct sim_kv_node *node);

/* sim_kv_watch.c */
struct kv_command;
bool sim_kv_watch_open(struct sim_kv *world);
/* Call it after the clients are closed. NULL is ignored. */
void sim_kv_watch_close(struct sim_kv_watch *watch);
/* Call these before and after each step of its client. */
void sim_kv_watch_begin_calls(struct sim_kv_watch *watch, struct sim_kv_client *client);
void sim_kv_watch_end_calls(struct sim_kv_watch *watch, struct sim_kv_client *client);
/* Returns whether an applied command is one of the watch's. */
bool sim_kv_watch_takes(struct sim_kv_node *node, const struct dgraft_applied *entry, const struct kv_command *command);
/* L-WATCH. Returns false after a finding. */
bool sim_kv_watch_catches_up(struct sim_kv_watch *watch);

/* sim_kv_locks.c */
/* Call it last. Returns false after a finding. */
bool sim_kv_contend(struct sim_kv *world);
/* Returns whether an applied command is for the lock. */
bool sim_kv_locks_take(struct sim_kv_node *node, const struct dgraft_applied *entry, const struct kv_command *command);
/* Call it after the clients are closed. NULL is ignored. */
void sim_kv_locks_close(struct sim_kv_locks *locks);
void sim_kv_check_age(const struct sim_kv_node *node);

/* sim_kv_check.c */
void sim_kv_check_applied(struct sim_kv_node *node, const struct dgraft_applied *entry);
void sim_kv_check_ended(struct sim_kv *world, struct sim_kv_call *call);
/* Call it last: no call that has ended was touched again. */
bool sim_kv_check_history(struct sim_kv *world);

#endif

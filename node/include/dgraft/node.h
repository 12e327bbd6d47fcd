/* A complete node: the driver with threads, clock and sockets.
 *
 * Any thread may call these functions, also from callbacks, except that only one thread opens and closes a node. No
 * call waits for a callback. Callbacks come one at a time, and each sees the writes of the one before it. They come
 * from several threads, and during open and close from the calling one, so they must not rely on thread-local state.
 * They must not call dgraft_node_close, and no exception or longjmp may leave them. `apply` and `log` may take long;
 * the others should return soon, because the node sends no heartbeats while they run.
 *
 * The node's threads block all signals but those of faults and SIGPROF. Threads and child processes that callbacks
 * start inherit this, so reset their signal masks. */
#ifndef DGRAFT_NODE_H
#define DGRAFT_NODE_H

#include <dgraft/admin.h>
#include <dgraft/driver.h>
#include <dgraft/sealing.h>

#ifdef __cplusplus
extern "C" {
#endif

struct dgraft_node; /* opaque */

/* The transport between members. Clients use UDP, or TCP with "udp+tcp://". */
enum dgraft_carrier {
    DGRAFT_CARRIER_UDP = 0,
    DGRAFT_CARRIER_BUS = 1,   /* BUS of nanomsg-next-generation, over tcp or ipc; all nodes must use it */
    DGRAFT_CARRIER_SURVEY = 2 /* like BUS, but votes are sent as surveys; see dgraft_survey_open */
};

struct dgraft_node_options {
    const char *directory; /* made by dgraft_node_format or `raftctl format` */
    /* The address to listen at. NULL: the node's own address in the membership, or all addresses if that is a name
     * which means loopback here. Required for a node that is not a member yet. For udp, "udp+tcp://" before the
     * address, or alone, also accepts clients by TCP. */
    const char *listen;
    enum dgraft_carrier carrier;
    /* The cluster's key, the same on all nodes. Borrowed for the call. NULL: the node fails to open with NO_KEY,
     * unless the environment has DGRAFT_WITHOUT_KEY=loopback, or =1 for any address. */
    const struct dgraft_key *key;
    /* For transports other than udp: "HOST:PORT" of a UDP socket for clients. NULL: the same as `listen`, which must
     * not be ipc then. With "udp+tcp://" before the address, clients may also connect by TCP, at a port that the
     * transport does not use. */
    const char *listen_clients;
    const char *multicast; /* for udp: "GROUP:PORT", the same on all nodes: see struct dgraft_udp_options; NULL: none */
    struct dgraft_state_machine machine;
    /* Optional: handles the clients' requests that arrive at this node's socket. */
    struct dgraft_request_handler requests;
    struct dgraft_log_sink sink; /* without its `log`, warnings and errors go to standard error */
    /* Optional: receives notices about role, term, leader, membership, commit, lag and disk. */
    struct dgraft_listener listener;
    dgraft_time_ns election_timeout_ns;   /* 0: 300 ms */
    dgraft_time_ns heartbeat_interval_ns; /* 0: a sixth of the election timeout */
    size_t datagram_bytes_max;            /* for UDP; 0: as large as the paths to the peers allow */
    uint32_t socket_buffer_bytes;         /* size of each of the UDP socket's buffers; 0: 4 MiB */
    size_t cache_bytes_max;               /* memory for recent records; 0: 16 MiB; see also uncommitted_bytes_max */
    /* The largest payload that is copied into the record arena: see struct dgraft_driver_options. 0: 1,024. */
    size_t small_bytes;
    uint32_t entry_bytes_max;    /* largest command, up to 16 MiB, the same on all nodes; 0: 1 MiB and 4 KiB */
    uint32_t lease_drift_ppm;    /* 0: no reads under a lease; see struct dgraft_config */
    uint32_t lag_notice_entries; /* `listener` is told of followers that lack this many entries; 0: 10,000 */
    /* A leader steps down if a write to its log takes longer than this, and asks other voters to take over if one call
     * of its state machine's `apply` does; 0: 10 s. A voter whose own write or `apply` has taken half as long refuses
     * to take over. So if all nodes are slow, their leader stays. If writes or `apply` often take that long, set a
     * longer time. */
    dgraft_time_ns write_stall_ns;
    /* Makes a snapshot after this many entries; 0: the number of entries does not matter. If snapshot_log_bytes is 0,
     * too, snapshots are made only on request. */
    uint64_t snapshot_every;
    /* Makes a snapshot when the entries since the last one take this many bytes of the log, and at least as many as
     * that snapshot. While the log grows quickly and the disk has plenty of free space, they may take four times as
     * many as that snapshot. 0: the size of the log does not matter. */
    uint64_t snapshot_log_bytes;
    /* How many entries before a snapshot are kept, so that a follower at most this far behind catches up from the log;
     * 0: 1,024. If snapshot_tail and snapshot_tail_bytes are both 0, a machine with `apply_durably` keeps more for
     * other members while it has disk space: a sixteenth of the snapshot's size and at least 32 MiB, however many
     * entries these are. */
    uint64_t snapshot_tail;
    uint64_t scrub_bytes_per_s; /* bytes to read per second in the background to find damage; 0: none */
    uint32_t spares;            /* how many segments to prepare while the node is idle, besides the next one */
    /* The file system; NULL: the operating system's. Another one can observe the files, or simulate failures. With it,
     * the next start does not name a command that has crashed `apply`. */
    struct dgraft_fs *fs;
    const char *flight_path; /* the path of the flight record; NULL: nothing is recorded */
    uint64_t flight_bytes;   /* the flight record's size; 0: 8 MiB */
    /* Checks the core after every step, and the driver after every turn, which is slow. A broken invariant ends the
     * process with a message. */
    bool check_invariants;
    /* The size of a log file, at most 1 GiB; a larger batch gets a file of its own size. 0: 8 MiB. For a state in
     * memory on the operating system's file system, that default is halved until it is at most a 64th of the volume,
     * but not below 128 KiB. */
    uint64_t segment_bytes;
    /* How many proposals may be queued or unanswered at once, and how many reads may be queued. Further ones are
     * refused as BUSY. 0: 65,536. */
    uint32_t proposals_max;
    /* Limits the bytes of the entries that are kept before a snapshot; 0: 32 MiB, or no limit if snapshot_tail is
     * set. */
    uint64_t snapshot_tail_bytes;
    /* A second key, for changing a cluster's key without an outage: the node accepts datagrams sealed with it, but does
     * not seal with it. Borrowed for the call; NULL, or all zeros: none. */
    const struct dgraft_key *other_key;
    /* The members' current addresses, for programs that know them better than the log, because the addresses are in a
     * configuration file or change with each start of a container: "1=HOST:PORT,2=HOST:PORT". Nodes start with these
     * addresses instead of those in the log, so they find each other even if all have moved at once. The leader writes
     * them into the log. Give all nodes the same list if you can.
     *
     * A wrong address does no harm: a member that does not answer there is tried at the address in the log, too, and
     * the leader writes only addresses at which members answer. If the log gets another address while the node runs, as
     * by DGRAFT_CHANGE_MOVE, that address is used until the next start. Nodes that are not members are ignored: this
     * option adds and removes no members. NULL: the addresses in the log are used. Borrowed for the call. */
    const char *addresses;
    /* How many bytes of commands a leader holds in memory until they are committed; further ones are refused as BUSY.
     * 0: 64 MiB. Together with four times cache_bytes_max this bounds the node's memory, except for your state and for
     * entries that the node has not yet written to its own disk. */
    uint64_t uncommitted_bytes_max;
    /* The memory for messages of several datagrams: see struct dgraft_driver_options. 0: 64 MiB. */
    size_t fragmented_bytes_max;
    /* Your program's name: at most 63 printable ASCII characters, the same in all its versions. It is stored in the
     * directory, and a directory that holds another name is refused as FOREIGN (program.h). NULL or empty: any
     * directory is opened. Borrowed for the call. */
    const char *program;
    /* Accepts commands on any member, and forwards them to the leader. A command waits while there is no leader, is
     * repeated after a failover, and is answered when this node has applied it. Commands that are COMMITTED took effect
     * once, in the order in which this node accepted them. One without a session is put into a session of the node's,
     * which `apply` sees. Sessions of your own are still opened and closed at the leader. On a node that has applied
     * its own removal, commands are REFUSED with NOT_LEADER, and on a node that has halted with DISK; commands that
     * were sent already are UNKNOWN. Each try of a command gets its own answer. A node that has missed its removal
     * knows no leader, so its commands wait. */
    bool forward;
    /* Answers raftctl (admin.h). The request kinds 4 to 7 and 12 to 14 then no longer reach `requests`. Any client may
     * then change the members and download the state. If the cluster has a key, a client needs the clients' key for
     * that. */
    bool admin;
    struct dgraft_status_fields status_fields; /* optional, with `admin`: adds the program's fields to the status */
    struct dgraft_own_metrics metrics;         /* optional */
    /* For how long to keep the log that snapshots have replaced, unless disk space gets short. A backup from within
     * that time can then be restored to any later moment (restore.h). 0: that log is not kept. */
    uint64_t keep_log_ns;
    /* The members that should lead, the best first: "1,2". Any voter may still be elected. A leader hands over when a
     * member that ranks higher has been healthy and has kept up for two election timeouts, which also undoes a
     * transfer. That time doubles with each attempt, until the member has led for a minute. The lists of the leader and
     * of that member must agree, so give all members the same list. A leader that closes prefers the list, too. NULL:
     * any voter. */
    const char *leaders;
    /* Ignores reports that the leader's port is closed, so a crashed leader is replaced only after the election
     * timeout. Set it on all members if a firewall rejects datagrams while it reloads. */
    bool no_early_election;
};

/* Makes a directory for node `id` of a new cluster: parses `members` ("1=HOST:PORT,2=HOST:PORT,..."), draws a random
 * disk id, and writes the state and the first segment. Returns OK, CONFIG, or as dgraft_storage_format. */
DGRAFT_MUST_USE enum dgraft_status dgraft_node_format(const char *directory, const char *cluster, dgraft_node_id id,
                                                      const char *members, struct dgraft_why *why);

/* Makes a directory for node `id`, which joins an existing cluster of this name and number (dgraft_driver_status and
 * `raftctl status` report the number). The node becomes active once it is added as a member. Returns as
 * dgraft_node_format. */
DGRAFT_MUST_USE enum dgraft_status dgraft_node_format_joiner(const char *directory, const char *cluster,
                                                             uint64_t number, dgraft_node_id id,
                                                             struct dgraft_why *why);

/* Makes an empty directory for node `id`, a member whose disk is permanently lost. The leader accepts the new disk by
 * itself, as a learner first (docs/decisions/0012-forgetting.md). Returns as dgraft_node_format. */
DGRAFT_MUST_USE enum dgraft_status dgraft_node_format_replacement(const char *directory, const char *cluster,
                                                                  uint64_t number, dgraft_node_id id,
                                                                  struct dgraft_why *why);

/* Changes members' addresses while their nodes are stopped, for a cluster whose nodes can no longer find each other: do
 * this in every node's directory. `addresses` lists only those that change ("1=HOST:PORT,2=HOST:PORT"). The first
 * leader writes them into the log. For a running cluster, use DGRAFT_CHANGE_MOVE instead. Returns OK, and fills
 * `members` with all members and their new addresses; CONFIG if `addresses` is invalid, names a node that is not a
 * member, or puts two members at one address; or an error as dgraft_storage_open does. */
DGRAFT_MUST_USE enum dgraft_status dgraft_node_move(const char *directory, const char *addresses,
                                                    struct dgraft_members *members, struct dgraft_why *why);

/* Opens the directory and the socket and starts the threads. Returns OK; CONFIG: the options cannot work; NO_KEY: an
 * address beyond loopback needs `key`; or another error. After an error nothing stays open, and `why` has a sentence. */
DGRAFT_MUST_USE enum dgraft_status dgraft_node_open(const struct dgraft_node_options *options, struct dgraft_node **out,
                                                    struct dgraft_why *why);

/* Queues a proposal, as dgraft_driver_propose does, or returns DAMAGED if the state has diverged. Any thread. */
DGRAFT_MUST_USE enum dgraft_status dgraft_node_propose(struct dgraft_node *node, struct dgraft_proposal *proposal);

/* Queues a linearizable read, as dgraft_driver_read does. Any thread. */
DGRAFT_MUST_USE enum dgraft_status dgraft_node_read(struct dgraft_node *node, struct dgraft_read *read);

/* Proposes to open a session, as dgraft_driver_session_open does. Any thread. */
DGRAFT_MUST_USE enum dgraft_status dgraft_node_session_open(struct dgraft_node *node, struct dgraft_proposal *proposal,
                                                            uint64_t timeout_ns);

/* Proposes to close a session, as dgraft_driver_session_close does. Any thread. */
DGRAFT_MUST_USE enum dgraft_status dgraft_node_session_close(struct dgraft_node *node, struct dgraft_proposal *proposal,
                                                             dgraft_index session);

/* Proposes to raise the cluster's command version, as dgraft_driver_upgrade does. Any thread. */
DGRAFT_MUST_USE enum dgraft_status dgraft_node_upgrade(struct dgraft_node *node, struct dgraft_proposal *proposal,
                                                       uint32_t version);

/* Requests a transfer of leadership, as dgraft_driver_transfer does. Any thread. */
DGRAFT_MUST_USE enum dgraft_status dgraft_node_transfer(struct dgraft_node *node, struct dgraft_transfer *transfer);

/* Queues a change of the members, as dgraft_driver_change does. Any thread. */
DGRAFT_MUST_USE enum dgraft_status dgraft_node_change(struct dgraft_node *node, struct dgraft_change *change);

/* Requests a snapshot, as dgraft_driver_snapshot does. Any thread. */
DGRAFT_MUST_USE enum dgraft_status dgraft_node_snapshot(struct dgraft_node *node);

/* Replaces the keys of a running node, which were given in its options `key` and `other_key`, from its next turn on.
 * Any thread may call this, also from callbacks. To change a cluster's key, give all nodes the new one as `other_key`;
 * then the new one as `key` and the old one as `other_key`; then, when clients have the new one, only the new one.
 * Returns OK; or CONFIG if the node was opened without a key or these are not cluster keys, and then changes
 * nothing. */
DGRAFT_MUST_USE enum dgraft_status dgraft_node_change_keys(struct dgraft_node *node, const struct dgraft_key *key,
                                                           const struct dgraft_key *other_key, struct dgraft_why *why);

/* Fills in the node's status as of its last turn. While a callback of the program runs, the status may be a moment
 * older, and its counters up to a second. It is never behind an answer that the program has received. */
void dgraft_node_status(struct dgraft_node *node, struct dgraft_driver_status *status);

/* Writes the address at which clients reach the node. */
void dgraft_node_address(struct dgraft_node *node, char *text, size_t text_bytes);

/* Writes the flight recorder's remaining events for a process that is about to die, as dgraft_flight_save does. It may
 * be called from a signal handler, whatever other threads do. */
void dgraft_node_flight_save(const struct dgraft_node *node);

/* Joins the node's threads, answers all waiting requests, syncs and closes the directory, and frees the node. No other
 * thread may use the node during this call. Called from a callback, it closes nothing and logs an error. In a child
 * made by fork it does nothing, and no other function may be called there. The child has none of the node's threads,
 * locks and UDP ports. But it keeps the ports of bus and survey until it exits or calls exec. So if the node's process
 * dies, the node cannot restart until then. NULL is ignored. */
void dgraft_node_close(struct dgraft_node *node);

#ifdef __cplusplus
}
#endif
#endif

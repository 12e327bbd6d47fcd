/* A simulated network that loses, repeats, delays, reorders and damages datagrams, and can be partitioned. Each node
 * may send through a link with a bandwidth and a queue. The network decides what happens to each datagram; its owner
 * plans the arrival. */
#ifndef SIM_NETWORK_H
#define SIM_NETWORK_H

#include "sim_fault_counts.h"
#include "sim_random.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SIM_NODES_MAX 8u /* ids 1 to 7 */

struct sim_network_rates {
    uint32_t lost; /* per million datagrams */
    uint32_t twice;
    uint32_t late;
    uint32_t flipped;
    uint32_t cut;
    uint64_t delay_min_ns;
    uint64_t delay_max_ns;
    uint64_t late_max_ns; /* of a late one */
};

/* The link through which a node sends to all others: a token bucket with a queue that drops what does not fit. */
struct sim_link {
    uint64_t bytes_per_s; /* 0: unlimited */
    uint64_t queue_bytes;
    uint64_t burst_bytes; /* after a pause so many pass at once */
    uint32_t only_to;     /* datagrams to other nodes bypass the link; 0: none do */
};

/* What Ethernet, IP and UDP add to a datagram. */
#define SIM_LINK_HEADER_BYTES 42u

struct sim_packet {
    uint32_t from;
    uint32_t to;
    bool damaged;
    uint64_t sent_ns;
    size_t size;
    size_t sent_size; /* before its end was removed; `bytes` has all of them */
    uint8_t bytes[];
};

/* Plans the arrival of a packet, which is transferred, after delay_ns. */
typedef void sim_network_plan(void *context, uint64_t delay_ns, struct sim_packet *packet);

struct sim_network {
    struct sim_random random;
    struct sim_network_rates rates;
    struct sim_link link;
    uint64_t link_free_ns[SIM_NODES_MAX]; /* when a node's link has sent all, and its bucket is full again */
    uint64_t *counts;                     /* SIM_FAULT_TOTAL of them */
    sim_network_plan *plan;
    void *context;
    uint64_t election_timeout_ns;               /* what counts as late */
    bool blocked[SIM_NODES_MAX][SIM_NODES_MAX]; /* [from][to] */
    uint64_t newest_ns[SIM_NODES_MAX][SIM_NODES_MAX];
};

/* Takes a datagram at time now_ns; bytes are copied. */
void dgraft_sim_network_send(struct sim_network *network, uint64_t now_ns, uint32_t from, uint32_t to,
                             const uint8_t *bytes, size_t size);

/* Draws a partition of nodes 1 to node_count: in both directions, in one direction, or with one node that both sides
 * reach. */
void dgraft_sim_network_part(struct sim_network *network, uint32_t node_count);

/* Separates the nodes of `side` (bit 0: node 1) from the others, in both directions. */
void dgraft_sim_network_split(struct sim_network *network, uint32_t node_count, uint64_t side);

/* Isolates one node, in both directions. */
void dgraft_sim_network_isolate(struct sim_network *network, uint32_t node_count, uint32_t node);

/* Removes every partition. */
void dgraft_sim_network_heal(struct sim_network *network);

#endif

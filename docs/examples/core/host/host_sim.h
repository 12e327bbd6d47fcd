/* A simulator that runs five hosts under faults, and checks Raft's promises. A seed decides everything, so a run is the
 * same each time, on every platform. Compile all files of this folder with dgraft_core.c, and run:
 *
 *     host_sim FIRST_SEED COUNT
 *
 * To test your own store or codec, put it behind host_store.h or host_codec.h, and run 1,000 seeds.
 *
 *     host_sim.c         the run: clients, an operator, and the choice of faults
 *     host_sim_world.c   the network, and the medium with its crashes
 *     host_sim_rules.c   the rules */
#ifndef HOST_SIM_H
#define HOST_SIM_H

#include "host.h"

enum { SIM_NODES = HOST_MEMBERS_MAX, SIM_REQUESTS_MAX = 6000, SIM_STATE_BYTES = 700 };

/* host_sim.c */

/* Returns a number below `bound`. Call it at most once in an expression: compilers differ in their order. */
uint32_t sim_random(uint32_t bound);

/* Unless the condition holds, prints the seed and the rule, and exits with 1. */
void sim_require(bool condition, dgraft_node_id node, const char *rule);

/* host_sim_world.c */

struct weather {
    uint32_t loss_percent;
    uint32_t copy_percent;
    uint32_t late_percent;              /* up to half a second; others take 1 to 3 ms */
    dgraft_node_set cut[SIM_NODES + 1]; /* by sender: the nodes that it cannot reach */
};

void network_reset(void);
void network_send(const struct weather *weather, uint32_t now_ms, dgraft_node_id to, const uint8_t *bytes, size_t size);

/* Removes a packet that is due. Returns its size, or 0 if no packet is due. */
size_t network_take(uint32_t now_ms, dgraft_node_id *to, uint8_t bytes[PACKET_BYTES_MAX]);

void disk_reset(dgraft_node_id id); /* a new, empty disk */
struct medium disk_medium(dgraft_node_id id);

/* Lets the power fail during a later operation, from 1 on. That operation and all after it fail. 0: never. */
void disk_fail_after(dgraft_node_id id, uint32_t operations);
bool disk_has_failed(dgraft_node_id id);

/* Loses some of the unsynced bytes. The disk then works again. */
void disk_crash(dgraft_node_id id);

/* Flips a bit in a byte that was written. */
void disk_damage(dgraft_node_id id);

/* host_sim_rules.c */

void rules_reset(void);
void rules_forget_disk(dgraft_node_id id);
void rules_check_step(dgraft_node_id id, const struct host *host, const struct dgraft_event *event,
                      const struct dgraft_actions *actions);

/* Checks a node that has applied an entry, or has loaded a snapshot if `entry` is NULL. */
void rules_check_applied(dgraft_node_id id, const struct host *host, const struct log_entry *entry,
                         const uint8_t state[SIM_STATE_BYTES]);

/* A command begins with its request id, in two bytes. */
void rules_begin_request(uint32_t request_id, enum request_kind kind);
void rules_finish_request(dgraft_node_id id, const struct host *host, uint32_t request_id, enum host_outcome outcome);

#endif

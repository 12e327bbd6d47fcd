/* Address translation: the datagrams of some nodes arrive from another address than the one at which they are reached.
 *
 * A node behind a stateful translator, as with a Kubernetes Service or a port that Docker publishes, has a mapping for
 * each peer. What it sends to a peer's own address arrives from that mapping. What it sends to one of the peer's
 * mappings is a reply, and arrives from the node's own address. So one process has two source addresses. Mappings
 * expire now and then, and datagrams to an expired one are lost.
 *
 * A node on a host with several addresses sends everything from its mapping, which never expires. */
#include "tests/protocol/sim/sim_run.h"

#include <stdio.h>

void sim_nat_draw(struct sim_run *run)
{
    const bool all_alike = sim_does(run, SIM_ACT_NAT) && sim_random_chance(&run->acts_random, SIM_PERCENT(50));
    for (dgraft_node_id id = 1; id <= run->plan.nodes && sim_does(run, SIM_ACT_NAT); id++) {
        run->nat.kinds[id] =
            all_alike ? SIM_NAT_STATEFUL : (enum sim_nat_kind)sim_random_below(&run->acts_random, SIM_NAT_TOTAL);
    }
}

void sim_nat_expire(struct sim_run *run)
{
    const dgraft_node_id id = (dgraft_node_id)sim_random_between(&run->acts_random, 1, run->plan.nodes);
    if (run->nat.kinds[id] != SIM_NAT_STATEFUL) {
        return;
    }
    run->nat.expired[id]++;
    sim_trace_line(&run->trace, id, "its translated addresses expire");
}

/* Returns the port of the current mapping of a node for a peer. */
static uint32_t mapping_port(const struct sim_nat *nat, dgraft_node_id id, dgraft_node_id peer)
{
    return nat->kinds[id] == SIM_NAT_STATEFUL ? nat->expired[id] * SIM_NODES_MAX + peer : SIM_NODES_MAX;
}

static void mapping_address(dgraft_node_id id, uint32_t port, struct dgraft_address *out)
{
    char name[32];
    (void)snprintf(name, sizeof name, "t%u:%u", id, port);
    dgraft_memory_address(name, out);
}

dgraft_node_id sim_nat_owner(const struct sim_run *run, dgraft_node_id sender, const struct dgraft_address *to)
{
    const dgraft_node_id id = (dgraft_node_id)(to->bytes[1] - '0');
    struct dgraft_address mapping;
    if (to->bytes[0] != 't' || id >= SIM_NODES_MAX) {
        return 0;
    }
    mapping_address(id, mapping_port(&run->nat, id, sender), &mapping);
    return dgraft_address_equal(to, &mapping) ? id : 0;
}

uint32_t sim_nat_port(struct sim_run *run, dgraft_node_id sender, dgraft_node_id receiver,
                      const struct dgraft_address *to)
{
    const enum sim_nat_kind kind = run->nat.kinds[sender];
    const bool reply = sim_nat_owner(run, sender, to) != 0;
    if (kind == SIM_NAT_NONE || (kind == SIM_NAT_STATEFUL && reply)) {
        return 0;
    }
    run->counts.of[SIM_COUNT_ACT_NAT]++;
    return mapping_port(&run->nat, sender, receiver);
}

void sim_nat_source(const struct sim_node *sender, uint32_t port, struct dgraft_address *out)
{
    if (port == 0) {
        dgraft_memory_address(sim_address(sender->address), out);
    } else {
        mapping_address(sender->id, port, out);
    }
}

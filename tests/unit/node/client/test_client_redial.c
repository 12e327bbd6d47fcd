/* How often a client hangs up on a balancer while the cluster has no leader. */
#include "client_world.h"
#include "node/client/client_state.h"

#include <criterion/criterion.h>

static struct dgraft_transport_ops counting_ops;
static const struct dgraft_transport_ops *plain_ops;
static dgraft_time_ns queue_ns; /* for which a new link waits at the balancer */
static dgraft_time_ns linked_at_ns;
static unsigned hang_ups;

static void count_hang_up(struct dgraft_transport *transport, dgraft_node_id id)
{
    (void)transport, (void)id;
    hang_ups++;
    linked_at_ns = world.now_ns + queue_ns;
}

static enum dgraft_status send_if_linked(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    return world.now_ns >= linked_at_ns ? plain_ops->send(transport, outgoing) : DGRAFT_OK;
}

static void put_without_leader(void)
{
    open_client("tcp://10.0.0.1:7001", 30 * SECOND, CLIENT_PERSISTENT);
    struct dgraft_transport *transport = world.client->socket.transport;
    plain_ops = transport->ops;
    counting_ops = *plain_ops;
    counting_ops.send = send_if_linked;
    counting_ops.peer_remove = count_hang_up;
    transport->ops = &counting_ops;

    world.servers[2].is_down = world.servers[3].is_down = true;
    elect(0);
    cr_assert_neq(call(KV_PUT), DGRAFT_KV_DONE);
}

TestSuite(client_redial, .init = world_begin, .fini = world_end);

Test(client_redial, is_frequent_if_links_come_at_once)
{
    put_without_leader();
    cr_assert_geq(hang_ups, 30, "%u", hang_ups);
}

Test(client_redial, is_rare_if_links_are_slow_to_get)
{
    queue_ns = SECOND;
    put_without_leader();
    cr_assert(hang_ups >= 2 && hang_ups <= 9, "%u", hang_ups);
}

/* Sends the beacon that a bus needs to tell which of its connections work (bus_links.h). It also keeps a firewall from
 * forgetting the connections between followers, which carry nothing else while a leader stays.
 *
 * A beacon is a frame whose only receiver is its sender. Nodes of all versions count it as overheard, and tell their
 * transport who sent it. */
#include "sender_parts.h"
#include "wire/fragments/flow/connections.h"
#include "wire/posix/time_units.h"

/* A bus gives up on a connection after 2.5 s of silence, so one beacon may be late by more than a second. */
#define BEACON_NS NS_PER_S

/* One beacon uses the connections that this node has accepted, and the other uses those that it has dialed. */
#define BEACONS_AT_ONCE 2u

/* No timer is needed: a peer awaits the beacon only while it sends something, and each message causes a turn. */
void dgraft_sender_send_beacon(struct sender *sender)
{
    const struct base *base = sender->base;
    const struct dgraft_transport *transport = base->options.transport;
    const bool is_bus = has_connections(transport) && transport->overhears;
    if (!is_bus || base->now_ns < sender->beacon_at_ns) {
        return;
    }

    const struct dgraft_message beacon = {.type = DGRAFT_MESSAGE_APPEND_ACK, .from = base->identity.node};
    sender->beacon_at_ns = base->now_ns + BEACON_NS;
    for (unsigned i = 0; i < BEACONS_AT_ONCE; i++) {
        dgraft_sender_send_message(sender, &beacon, dgraft_node_set_of(base->identity.node), 0);
    }
}

/* Passes a client's datagrams between its link and the other members, without opening their seals. Each link gets a UDP
 * socket when it first needs one, so those members see an ordinary client. */
#ifndef DGRAFT_TCP_RELAY_H
#define DGRAFT_TCP_RELAY_H

#include "tcp_links.h"

#define TCP_EVENT_RELAY (2 * TCP_SLOTS_MAX) /* plus the link's slot */

/* Returns whether no member can take this datagram for anything but a client's. */
bool dgraft_tcp_relay_allows(const uint8_t *bytes, size_t size);

void dgraft_tcp_relay_offer(struct tcp_links *links, struct tcp_link *link);

/* Opens the link's socket, at any port of `local`. It stays closed on failure. */
void dgraft_tcp_relay_open(const struct tcp_links *links, struct tcp_link *link, const struct dgraft_address *local);

/* Tells the client that a member is unreachable. */
void dgraft_tcp_relay_refuse(struct tcp_links *links, struct tcp_link *link, dgraft_node_id member);

void dgraft_tcp_relay_send(struct tcp_link *link, const struct dgraft_address *to,
                           const struct dgraft_datagram *datagram);

/* Queues what members have sent to the socket of this event, and the network's reports about them. */
void dgraft_tcp_relay_receive(struct tcp_links *links, const struct tcp_peers *peers, const struct epoll_event *event);

#endif

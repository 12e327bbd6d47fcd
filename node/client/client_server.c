/* What a client has learned about one server from its answers, and from its silence. */
#include "client_state.h"

#include <string.h>

#define SILENT_NS (500 * NS_PER_MS)

int dgraft_client_server_address(const struct client_server *server, const struct dgraft_address *address)
{
    for (unsigned i = 0; i < server->address_count; i++) {
        if (dgraft_address_equal(&server->addresses[i], address)) {
            return (int)i;
        }
    }
    return -1;
}

unsigned dgraft_client_server_rank(const struct client_server *server, dgraft_time_ns now_ns)
{
    if (server->address_count == 0) {
        return 0;
    }
    if (server->silent_until_ns > now_ns) {
        return 1;
    }
    return server->doubted ? 2 : 3;
}

void dgraft_client_server_use(struct client_server *server, unsigned address)
{
    server->address = address % server->address_count;
}

void dgraft_client_server_asked(struct client_server *server, dgraft_time_ns now_ns)
{
    if (server->unanswered_since_ns[server->address] == 0) {
        server->unanswered_since_ns[server->address] = now_ns;
    }
}

void dgraft_client_server_forgive(struct client_server *server)
{
    server->silent_until_ns = 0;
}

void dgraft_client_server_closed(struct client_server *server)
{
    server->fragment_at_ns = 0;
}

void dgraft_client_server_declined(struct client_server *server, dgraft_time_ns now_ns)
{
    server->declined_at_ns = now_ns;
}

void dgraft_client_server_served(struct client_server *server, dgraft_time_ns now_ns)
{
    server->served_at_ns = now_ns;
}

void dgraft_client_server_trust(struct client_server *server, unsigned address, dgraft_node_id node,
                                dgraft_time_ns at_ns)
{
    server->own_at_ns[address] = at_ns;
    if (node != 0) {
        server->nodes[address] = node;
    }
}

void dgraft_client_server_polled(struct client_server *server, unsigned address,
                                 const struct dgraft_frame_header *sender, enum client_sender cluster)
{
    server->unanswered_since_ns[address] = 0;
    server->foreign = cluster == CLIENT_SENDER_OTHER;
    if (server->foreign) {
        server->other_clusters[address] = sender->cluster;
        server->nodes[address] = 0;
        server->stranger = *sender;
    } else {
        server->other_clusters[address] = 0;
        server->nodes[address] = sender->from;
        server->doubted = false;
    }
}

void dgraft_client_server_set_member(struct client_server *server, dgraft_node_id member)
{
    if (server->route.member == member) {
        return;
    }

    server->route.member = member;
    server->address_count = server->found_count;
    if (server->address >= server->found_count) {
        server->address = 0;
    }
}

void dgraft_client_server_put(struct client_server *server, unsigned place, const struct dgraft_address *address)
{
    if (place == server->address_count) {
        server->address_count++;
    }

    server->addresses[place] = *address;
    server->nodes[place] = 0;
    server->own_at_ns[place] = 0;
    server->unanswered_since_ns[place] = 0;
    server->route.states[place] = ROUTE_UNTRIED;
}

void dgraft_client_server_learn(struct client_server *server, const struct dgraft_address *source, dgraft_node_id node,
                                dgraft_time_ns now_ns)
{
    server->unanswered_since_ns[server->address] = 0;
    server->address = server->address_count < NAME_ADDRESSES_MAX ? server->address_count : NAME_ADDRESSES_MAX - 1;
    dgraft_client_server_put(server, server->address, source);
    server->nodes[server->address] = node;
    server->heard_at_ns = now_ns;
    server->silent_until_ns = 0;
    server->silent_addresses = 0;
}

bool dgraft_client_server_silent(struct client_server *server, unsigned address, dgraft_time_ns now_ns)
{
    if (address != server->address) {
        return true; /* another request has moved on to the next address already */
    }

    for (unsigned i = 0; i < NAME_ADDRESSES_MAX; i++) {
        server->route.states[i] = ROUTE_SILENT;
    }
    if (server->route.member == 0) { /* otherwise the next attempt tries all addresses at once */
        server->address = (server->address + 1) % server->address_count;
        server->silent_addresses++;
        if (server->silent_addresses < server->address_count) {
            return true;
        }
    }

    server->silent_addresses = 0;
    server->silent_until_ns = now_ns + SILENT_NS;
    return false;
}

void dgraft_client_servers_hear(struct client_servers *servers, const struct dgraft_address *source,
                                dgraft_node_id node, dgraft_time_ns now_ns)
{
    for (unsigned i = 0; i < servers->count; i++) {
        struct client_server *server = &servers->items[i];
        const int address = dgraft_client_server_address(server, source);
        if (address >= 0) {
            server->nodes[address] = node;
            server->unanswered_since_ns[address] = 0;
            server->doubted = false;
            server->foreign = false;
            server->heard_at_ns = now_ns;
            server->silent_until_ns = 0;
            server->silent_addresses = 0;
        }
    }
}

void dgraft_client_servers_hear_fragment(struct client_servers *servers, const struct dgraft_address *source,
                                         dgraft_time_ns now_ns)
{
    for (struct client_server *server = servers->items; server < servers->items + servers->count; server++) {
        const int address = dgraft_client_server_address(server, source);
        if (address >= 0) {
            server->unanswered_since_ns[address] = 0;
            server->fragment_at_ns = now_ns;
        }
    }
}

void dgraft_client_servers_hear_stranger(struct client_servers *servers, const struct dgraft_address *source)
{
    for (struct client_server *server = servers->items; server < servers->items + servers->count; server++) {
        if (dgraft_client_server_address(server, source) >= 0) {
            server->foreign = true;
        }
    }
}

void dgraft_client_servers_begin_poll(struct client_servers *servers)
{
    for (unsigned i = 0; i < servers->count; i++) {
        servers->items[i].doubted = i >= servers->given_count;
        memset(servers->items[i].other_clusters, 0, sizeof servers->items[i].other_clusters);
    }
}

bool dgraft_client_heard(const struct client_engine *client)
{
    for (unsigned i = 0; i < client->servers.count; i++) {
        if (client->servers.items[i].heard_at_ns != 0) {
            return true;
        }
    }
    return false;
}

void dgraft_client_servers_forget_waits(struct client_servers *servers)
{
    for (struct client_server *server = servers->items; server < servers->items + servers->count; server++) {
        memset(server->unanswered_since_ns, 0, sizeof server->unanswered_since_ns);
    }
}

void dgraft_client_servers_forget_cluster(struct client_servers *servers)
{
    for (struct client_server *server = servers->items; server < servers->items + servers->count; server++) {
        memset(server->nodes, 0, sizeof server->nodes);
        memset(server->own_at_ns, 0, sizeof server->own_at_ns);
        server->silent_until_ns = 0;
        server->foreign = false;
    }
}

void dgraft_client_look_up(struct client_engine *client, struct client_server *server, dgraft_time_ns age_ns,
                           dgraft_time_ns now_ns)
{
    if (server->is_name && server->lookup == NULL && now_ns >= server->looked_up_at_ns + age_ns) {
        server->lookup = client->host->lookup_begin(client->host->context, server->text);
        server->looked_up_at_ns = now_ns;
    }
}

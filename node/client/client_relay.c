/* Finds a route to each member, for a client that comes by TCP.
 *
 * Behind a tunnel or a balancer, a member's own addresses lead nowhere. So its server also gets a *relayed address* for
 * each given one that offers to relay (tcp_relay.h): that address, tagged with the member's id.
 *
 * If an attempt finds that none of these addresses answers, it begins a *race*: each is asked for its status, the
 * member's own ones first. The attempt does not wait for that, but moves when another address wins. */
#include "client_state.h"

#include "wire/posix/min_max.h"

#define HEAD_START_NS (20 * NS_PER_MS) /* of a member's own addresses, unless the last leader needed the relay */
#define RACE_NS       (2 * CLIENT_WAIT_MAX_NS)

bool dgraft_client_link_relays(const struct client_engine *client, const struct dgraft_address *address)
{
    return client->uses_tcp && client->host->relays != NULL && client->host->relays(client->socket.bottom, address);
}

bool dgraft_client_lacks_relay(const struct client_engine *client, const struct dgraft_address *address)
{
    return client_is_relayed(address) && !dgraft_client_link_relays(client, address);
}

/* Writes the given addresses whose links relay. Returns their number. */
static unsigned list_relays(const struct client_engine *client, struct dgraft_address relays[NAME_ADDRESSES_MAX])
{
    unsigned count = 0;
    for (unsigned i = 0; i < client->servers.given_count; i++) {
        const struct client_server *given = &client->servers.items[i];
        for (unsigned j = 0; j < given->found_count && count < NAME_ADDRESSES_MAX && !given->foreign; j++) {
            if (dgraft_client_link_relays(client, &given->addresses[j])) {
                relays[count++] = given->addresses[j];
            }
        }
    }
    return count;
}

bool dgraft_client_has_relay(const struct client_engine *client)
{
    struct dgraft_address relays[NAME_ADDRESSES_MAX];
    return list_relays(client, relays) > 0;
}

/* A new address takes the place of one whose link has ended. */
static void add_relayed_addresses(const struct client_engine *client, struct client_server *server)
{
    struct dgraft_address relays[NAME_ADDRESSES_MAX];
    const unsigned count = list_relays(client, relays);
    for (unsigned i = 0; i < count; i++) {
        const struct dgraft_address address = dgraft_tcp_tagged(&relays[i], server->route.member);
        if (dgraft_client_server_address(server, &address) >= 0) {
            continue;
        }

        unsigned place = server->found_count;
        while (place < server->address_count && !dgraft_client_lacks_relay(client, &server->addresses[place])) {
            place++;
        }
        if (place < NAME_ADDRESSES_MAX) {
            dgraft_client_server_put(server, place, &address);
        }
    }
}

void dgraft_client_relay_assign(struct client_engine *client, int index, uint32_t member)
{
    if (!client->uses_tcp || index < 0 || member == 0 || member > DGRAFT_NODE_ID_MAX) {
        return;
    }

    struct client_server *server = &client->servers.items[index];
    dgraft_client_server_set_member(server, (dgraft_node_id)member);
    add_relayed_addresses(client, server);
}

/* Returns the first address that answers, and so prefers the member's own; -1: none. */
static int find_winner(const struct client_engine *client, const struct client_server *server)
{
    for (unsigned i = 0; i < server->address_count; i++) {
        if (server->route.states[i] == ROUTE_ANSWERS && !dgraft_client_lacks_relay(client, &server->addresses[i])) {
            return (int)i;
        }
    }
    return -1;
}

int dgraft_client_given_server_of(const struct client_engine *client, uint32_t member)
{
    for (unsigned i = 0; i < client->servers.given_count && member != 0; i++) {
        const struct client_server *given = &client->servers.items[i];
        if (given->address < given->found_count && given->nodes[given->address] == member &&
            given->route.states[given->address] == ROUTE_ANSWERS) {
            return (int)i;
        }
    }
    return -1;
}

void dgraft_client_relay_bypass(struct client_engine *client)
{
    const struct client_server *target = &client->servers.items[client->search.target];
    const int given = dgraft_client_given_server_of(client, target->route.member);
    if (given >= 0) {
        dgraft_client_search_aim(client, (unsigned)given);
    }
}

/* Asks the given addresses that do not relay now. The answer brings the offer, or shows a tunnel to the member. */
static void open_links(struct client_engine *client, dgraft_time_ns now_ns)
{
    if (now_ns < client->relay.reopen_at_ns) {
        return;
    }

    for (unsigned i = 0; i < client->servers.given_count; i++) {
        const struct client_server *given = &client->servers.items[i];
        for (unsigned j = 0; j < given->found_count; j++) {
            if (!dgraft_client_link_relays(client, &given->addresses[j])) {
                dgraft_client_status_poll_at(client, i, j);
                client->relay.reopen_at_ns = now_ns + CLIENT_WAIT_FIRST_NS;
            }
        }
    }
}

void dgraft_client_relay_choose(struct client_engine *client, struct client_server *server, dgraft_time_ns now_ns)
{
    struct client_route *route = &server->route;
    if (route->member == 0) {
        return;
    }

    const int winner = find_winner(client, server);
    if (winner >= 0) {
        dgraft_client_server_use(server, (unsigned)winner);
    } else if (route->raced_at_ns == 0 || now_ns >= route->raced_at_ns + CLIENT_WAIT_FIRST_NS) {
        *route = (struct client_route){.member = route->member, .raced_at_ns = now_ns};
        route->relay_at_ns = now_ns + (client->relay.is_needed ? 0 : HEAD_START_NS);
        dgraft_client_look_up(client, server, CLIENT_NAME_DOUBTED_NS, now_ns);
        open_links(client, now_ns);
    }
}

/* Links and addresses may appear during a race. Returns when its next step is due. */
static dgraft_time_ns continue_race(struct client_engine *client, unsigned index, dgraft_time_ns now_ns)
{
    struct client_server *server = &client->servers.items[index];
    struct client_route *route = &server->route;
    const bool is_open = find_winner(client, server) < 0;
    const bool tries_relays = is_open && now_ns >= route->relay_at_ns;
    if (tries_relays) {
        add_relayed_addresses(client, server);
    }

    for (unsigned i = 0; i < (tries_relays ? server->address_count : server->found_count); i++) {
        if (route->states[i] == ROUTE_UNTRIED && !dgraft_client_lacks_relay(client, &server->addresses[i])) {
            route->states[i] = ROUTE_SILENT;
            dgraft_client_status_poll_at(client, index, i);
        }
    }
    return is_open && !tries_relays ? route->relay_at_ns : UINT64_MAX;
}

dgraft_time_ns dgraft_client_relay_wake(struct client_engine *client, dgraft_time_ns now_ns)
{
    dgraft_time_ns due_ns = UINT64_MAX;
    for (unsigned i = 0; i < client->servers.count && client->uses_tcp; i++) {
        const dgraft_time_ns raced_at_ns = client->servers.items[i].route.raced_at_ns;
        if (raced_at_ns != 0 && now_ns < raced_at_ns + RACE_NS) {
            due_ns = dgraft_min(due_ns, continue_race(client, i, now_ns));
        }
    }
    return due_ns;
}

bool dgraft_client_relay_may_win(const struct client_engine *client, const struct client_attempt *attempt)
{
    const struct client_server *server = &client->servers.items[attempt->server];
    return server->route.member != 0 && attempt->address < server->found_count &&
           server->own_at_ns[attempt->address] == 0 && dgraft_client_has_relay(client);
}

/* Repeats the attempts at a server, except those that were sent to the winner. */
static void move_attempts(struct client_engine *client, const struct client_server *server, int winner,
                          dgraft_time_ns now_ns)
{
    for (unsigned i = 0; i < client->awake_count; i++) {
        struct client_request *request = client->requests[i];
        const struct client_attempt *attempt = &request->attempt;
        const bool is_astray = attempt->state == ATTEMPT_SENT && (int)attempt->address != winner;
        if (client_server_of(client, request) == server && (is_astray || attempt->state == ATTEMPT_CHECKING)) {
            dgraft_client_attempt_abandon(request);
            dgraft_client_attempt_restart(client, request, now_ns);
        }
    }
}

void dgraft_client_relay_hear(struct client_engine *client, const struct dgraft_address *source, dgraft_node_id node,
                              dgraft_time_ns now_ns)
{
    for (unsigned i = 0; i < client->servers.count; i++) {
        struct client_server *server = &client->servers.items[i];
        struct client_route *route = &server->route;
        const int address = dgraft_client_server_address(server, source);
        const bool is_other_node = route->member != 0 && route->member != node && i >= client->servers.given_count;
        if (address < 0 || route->states[address] == ROUTE_ANSWERS || is_other_node) {
            continue;
        }

        if (route->member != 0 && find_winner(client, server) < 0) {
            move_attempts(client, server, address, now_ns);
        }
        route->states[address] = ROUTE_ANSWERS;
    }

    struct client_server *target = &client->servers.items[client->search.target];
    if (target->route.raced_at_ns != 0 && target->route.member == node && find_winner(client, target) < 0 &&
        dgraft_client_given_server_of(client, node) >= 0) {
        target->route.raced_at_ns = 0; /* a tunnel to the member has won */
        move_attempts(client, target, -1, now_ns);
        dgraft_client_relay_bypass(client);
    }
}

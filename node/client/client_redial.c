/* Decides when a client hangs up on a given server, which may be a balancer: a new link may lead to another member.
 *
 * That is the only way to the leader if the member does not relay, if a firewall drops what it relays, or if it is cut
 * off. The client waits longer only for a link that has relayed something. */
#include "client_state.h"

#include "wire/posix/min_max.h"

/* Longer than most elections, during which a new link might lead to the failed leader. */
#define CUT_OFF_NS (2 * NS_PER_S)

/* While the cluster has no leader, all clients of a balancer dial again and again, and each dial lengthens its queue. So
 * a link is kept this many times as long as it took to get, unless its member names a leader. */
#define KEPT_TIMES  10u
#define KEPT_MAX_NS (15 * NS_PER_S)

/* Returns the given server whose link carries this address; NULL: none. */
static struct client_server *find_given(struct client_engine *client, const struct dgraft_address *address)
{
    const struct dgraft_address link = dgraft_tcp_tagged(address, 0);
    const int index = client->uses_tcp ? dgraft_client_server_at(client, &link) : -1;
    return index >= 0 && (unsigned)index < client->servers.given_count ? &client->servers.items[index] : NULL;
}

void dgraft_client_redial_miss(struct client_engine *client, const struct dgraft_address *source, dgraft_node_id leader,
                               dgraft_time_ns now_ns)
{
    struct client_server *given = find_given(client, source);
    if (given == NULL || client_is_relayed(source)) {
        return;
    }

    if (given->gateway.missed_since_ns == 0) {
        given->gateway.missed_since_ns = now_ns;
    }
    given->gateway.leader = leader;
}

/* A member that declines calls names the leader only in its status. */
void dgraft_client_redial_take_status(struct client_engine *client, const struct dgraft_address *source,
                                      dgraft_node_id leader, dgraft_time_ns now_ns)
{
    const struct client_server *given = find_given(client, source);
    if (given != NULL && (leader == 0 || given->gateway.missed_since_ns != 0)) {
        dgraft_client_redial_miss(client, source, leader, now_ns);
    }
}

void dgraft_client_redial_hear(struct client_engine *client, const struct dgraft_address *source, dgraft_node_id node)
{
    struct client_server *given = find_given(client, source);
    if (given == NULL) {
        return;
    }

    struct client_gateway *gateway = &given->gateway;
    if (gateway->hung_up_at_ns != 0) {
        const dgraft_time_ns now_ns = client_now(client);
        gateway->kept_until_ns = now_ns + dgraft_min(KEPT_TIMES * (now_ns - gateway->hung_up_at_ns), KEPT_MAX_NS);
        gateway->hung_up_at_ns = 0;
    }

    if (!client_is_relayed(source)) {
        gateway->member = node;
    } else if (node != gateway->member) {
        gateway->has_relayed = true;
    }
    if (node == gateway->leader) {
        gateway->missed_since_ns = 0;
    }
}

void dgraft_client_redial_end(struct client_engine *client)
{
    for (unsigned i = 0; i < client->servers.given_count; i++) {
        struct client_gateway *gateway = &client->servers.items[i].gateway;
        gateway->missed_since_ns = 0;
    }
}

static bool is_kept(const struct client_gateway *gateway, dgraft_time_ns now_ns)
{
    return gateway->leader == 0 && now_ns < gateway->kept_until_ns;
}

/* Returns whether only a new link to the only given server is likely to reach the leader. */
static bool is_dead_end(const struct client_engine *client, dgraft_time_ns now_ns)
{
    const struct client_gateway *gateway = &client->servers.items[0].gateway;
    if (client->servers.given_count != 1 || gateway->missed_since_ns == 0 || is_kept(gateway, now_ns)) {
        return false;
    }
    if (!dgraft_client_has_relay(client)) {
        return true;
    }
    if (gateway->has_relayed) {
        return false;
    }

    /* If it names a leader, the relay has failed. Otherwise a quick election, or its status, may still show one. */
    return gateway->leader != 0 || now_ns >= gateway->missed_since_ns + CLIENT_WAIT_FIRST_NS + 2 * client->trip_ns;
}

bool dgraft_client_redial_draws(const struct client_engine *client, dgraft_time_ns now_ns)
{
    const struct client_gateway *gateway = &client->servers.items[0].gateway;
    return is_dead_end(client, now_ns) && gateway->leader != 0 && gateway->member != gateway->member_before;
}

static void hang_up(struct client_engine *client, struct client_server *given, dgraft_time_ns now_ns)
{
    given->gateway = (struct client_gateway){.member_before = given->gateway.member, .hung_up_at_ns = now_ns};
    for (unsigned i = 0; i < given->found_count; i++) {
        dgraft_client_socket_hang_up(client, &given->addresses[i]);
        given->route.states[i] = ROUTE_UNTRIED;
    }

    for (unsigned i = 0; i < client->request_count; i++) {
        struct client_request *request = client->requests[i];
        const struct dgraft_address *address = &client_server_of(client, request)->addresses[request->attempt.address];
        if (request->attempt.state != ATTEMPT_IDLE && find_given(client, address) == given) {
            dgraft_client_attempt_abandon(request);
            dgraft_client_attempt_restart(client, request, now_ns);
        }
    }
}

static bool seems_cut_off(const struct client_engine *client, const struct client_server *given, dgraft_time_ns now_ns)
{
    const dgraft_time_ns since_ns = given->gateway.missed_since_ns;
    if (since_ns == 0 || now_ns < since_ns + CUT_OFF_NS || given->route.member != 0) {
        return false; /* a member's own address always leads to that member */
    }
    if (is_kept(&given->gateway, now_ns)) {
        return false;
    }

    struct dgraft_fragments_stats stats;
    dgraft_fragments_stats(client->socket.fragments, &stats);
    return stats.incoming_bytes == 0; /* a backup needs no leader */
}

void dgraft_client_redial(struct client_engine *client, const struct client_request *request, dgraft_time_ns now_ns)
{
    const bool is_for_leader = request->server == CLIENT_LEADER;
    if (!client->uses_tcp || (!is_for_leader && request->kind != DGRAFT_ADMIN_STATUS)) {
        return;
    }

    if (request->attempt.server == 0 && is_dead_end(client, now_ns)) {
        hang_up(client, &client->servers.items[0], now_ns);
    }
    for (unsigned i = 0; i < client->servers.given_count; i++) {
        if (seems_cut_off(client, &client->servers.items[i], now_ns)) {
            hang_up(client, &client->servers.items[i], now_ns);
        }
    }
}

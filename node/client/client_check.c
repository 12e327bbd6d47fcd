/* Keeps requests away from servers of other clusters.
 *
 * A cluster with the same name and members accepts the client's requests, and its nodes may be at the addresses that
 * the client's cluster names, as behind forwarded ports. So a request for the leader goes only to an address at which the
 * client's cluster has answered. Any other address is *checked* first: the attempt asks for the status there, and the request
 * follows if that belongs to the client's cluster (client_cluster.h). Otherwise the server counts as silent. */
#include "client_state.h"
#include "wire/posix/time_units.h"

#define TRUSTED_NS (5 * NS_PER_S) /* a change needs an answer that is no older; a read does no harm */

bool dgraft_client_check_is_due(const struct client_engine *client, const struct client_request *request,
                                dgraft_time_ns now_ns)
{
    const struct client_server *server = &client->servers.items[request->attempt.server];
    const dgraft_time_ns own_at_ns = server->own_at_ns[request->attempt.address];
    if (dgraft_client_lacks_relay(client, &server->addresses[request->attempt.address])) {
        return true; /* the request would be lost, and yet be in doubt */
    }

    const bool is_change = client_is_command(request) || request->class_ == CLASS_SESSION;
    const bool is_sent_once = request->kind == client->frontend->close_kind && !is_change;
    if (request->server != CLIENT_LEADER || is_sent_once) {
        return false;
    }
    const bool is_trusted = own_at_ns != 0 && (!is_change || now_ns < own_at_ns + TRUSTED_NS);
    return !is_trusted && dgraft_client_cluster_has_disks(&client->cluster);
}

void dgraft_client_check_begin(struct client_engine *client, const struct client_request *request)
{
    client->may_have_checks = true;
    for (unsigned i = 0; i < client->awake_count; i++) {
        const struct client_request *other = client->requests[i];
        if (other != request && other->attempt.state == ATTEMPT_CHECKING &&
            other->attempt.server == request->attempt.server && other->attempt.address == request->attempt.address &&
            request->attempt.sent_at_ns < other->attempt.sent_at_ns + CLIENT_WAIT_FIRST_NS / 2) {
            return;
        }
    }
    dgraft_client_status_poll_one(client, request->attempt.server);
}

/* A server with several addresses may answer from another one than it was asked at. Returns whether one of these
 * addresses had no answer of the client's cluster before. */
static bool note_address(struct client_engine *client, const struct dgraft_frame *frame,
                         const struct dgraft_address *source, dgraft_time_ns own_at_ns)
{
    bool is_new = false;
    for (unsigned i = 0; i < client->servers.count; i++) {
        const int address = dgraft_client_server_address(&client->servers.items[i], source);
        if (address >= 0) {
            is_new = is_new || client->servers.items[i].own_at_ns[address] == 0;
            dgraft_client_server_trust(&client->servers.items[i], (unsigned)address, 0, own_at_ns);
        }
    }

    if (!dgraft_client_status_poll_asked(client, &frame->answer)) {
        return is_new;
    }

    unsigned asked = 0;
    struct client_server *server = dgraft_client_status_poll_server(client, frame->answer.sequence, &asked);
    if (server != NULL) {
        is_new = is_new || server->own_at_ns[asked] == 0;
        dgraft_client_server_trust(server, asked, own_at_ns != 0 ? frame->header.from : 0, own_at_ns);
    }
    return is_new;
}

bool dgraft_client_check_again(struct client_engine *client, const struct dgraft_address *source, dgraft_node_id node)
{
    bool is_new = false;
    for (unsigned i = 0; i < client->servers.count && dgraft_client_cluster_has_disks(&client->cluster); i++) {
        struct client_server *server = &client->servers.items[i];
        const int address = dgraft_client_server_address(server, source);
        if (address >= 0 && server->nodes[address] != 0 && server->nodes[address] != node) {
            dgraft_client_server_trust(server, (unsigned)address, 0, 0);
            is_new = true;
        }
    }
    return is_new;
}

/* Returns the server of the last leader if this is the answer for which its check waited; otherwise -1. On a long way
 * the requests have moved on to other servers by then, and would check each of those, too. */
static int checked_leader(const struct client_engine *client, const struct dgraft_frame *frame,
                          const struct dgraft_address *source, dgraft_time_ns now_ns)
{
    const int index = dgraft_client_server_at(client, source);
    if (index < 0 || frame->header.from != client->status_poll.leader ||
        !dgraft_client_status_poll_asked(client, &frame->answer)) {
        return -1;
    }
    const struct client_server *server = &client->servers.items[index];
    return now_ns >= server->own_at_ns[dgraft_client_server_address(server, source)] + TRUSTED_NS ? index : -1;
}

void dgraft_client_check_take(struct client_engine *client, const struct dgraft_frame *frame,
                              const struct dgraft_address *source, enum client_sender sender, dgraft_time_ns now_ns)
{
    if (sender != CLIENT_SENDER_OWN && sender != CLIENT_SENDER_OTHER) {
        return;
    }
    const int leader = sender == CLIENT_SENDER_OWN ? checked_leader(client, frame, source, now_ns) : -1;
    const bool is_new =
        note_address(client, frame, source, sender == CLIENT_SENDER_OWN ? client->socket.emptied_at_ns : 0);
    dgraft_client_status_poll_confirm(client);

    /* Waiters are reads, so they check an address only once. */
    const bool concerns_waiters = sender == CLIENT_SENDER_OWN && (is_new || leader >= 0);
    if (!concerns_waiters && !client->may_have_checks) {
        return;
    }

    const unsigned count = concerns_waiters ? client->awake_count : client->ordinary_count;
    client->may_have_checks = false;
    for (unsigned i = 0; i < count; i++) {
        struct client_request *request = client->requests[i];
        const bool returns = leader >= 0 && request->server == CLIENT_LEADER &&
                             request->attempt.server != (unsigned)leader && (request->history.asked >> leader & 1) != 0;
        if (returns) {
            dgraft_client_search_aim(client, (unsigned)leader);
        }
        if (returns ||
            (request->attempt.state == ATTEMPT_CHECKING && !dgraft_client_check_is_due(client, request, now_ns))) {
            dgraft_client_attempt_abandon(request);
            dgraft_client_attempt_restart(client, request, now_ns);
        }
        if (request->attempt.state == ATTEMPT_CHECKING) {
            client->may_have_checks = true;
        }
    }
}

/* Keeps requests away from servers of other clusters.
 *
 * A cluster with the same name and members accepts the client's requests, and its nodes may be at the addresses that
 * the client's cluster names, as behind forwarded ports. So a request for the leader goes only to an address at which the
 * own cluster has answered. Any other address is *checked* first: the try asks for the status there, and the request
 * follows if that belongs to the client's cluster (client_cluster.h). Otherwise the server counts as silent. */
#include "client_state.h"
#include "time_units.h"

#define TRUSTED_NS (5 * NS_PER_S) /* a change needs an answer that is no older; a read does no harm */

bool dgraft_client_check_is_due(const struct client_engine *client, const struct client_request *request,
                                dgraft_time_ns now_ns)
{
    const dgraft_time_ns own_at_ns = client->servers[request->sent_to].own_at_ns[request->sent_address];
    const bool is_trusted = own_at_ns != 0 && (!kv_kind_is_command(request->kind) || now_ns < own_at_ns + TRUSTED_NS);
    return !is_trusted && request->server == CLIENT_LEADER && !kv_kind_closes(request->kind) &&
           dgraft_client_cluster_has_disks(&client->cluster);
}

void dgraft_client_check_begin(struct client_engine *client, const struct client_request *request)
{
    for (unsigned i = 0; i < client->request_count; i++) {
        const struct client_request *other = client->requests[i];
        if (other != request && other->checks && other->awaiting && other->sent_to == request->sent_to &&
            other->sent_address == request->sent_address &&
            request->sent_at_ns < other->sent_at_ns + CLIENT_WAIT_FIRST_NS / 2) {
            return;
        }
    }
    dgraft_client_status_poll_one(client, request->sent_to);
}

/* A server with several addresses may answer from another one than it was asked at. */
static void note_address(struct client_engine *client, const struct dgraft_frame *frame,
                         const struct dgraft_address *source, dgraft_time_ns own_at_ns)
{
    for (unsigned i = 0; i < client->server_count; i++) {
        const int address = dgraft_client_server_address(&client->servers[i], source);
        if (address >= 0) {
            client->servers[i].own_at_ns[address] = own_at_ns;
        }
    }
    unsigned asked = 0;
    struct client_server *server = dgraft_client_status_poll_asked(client, &frame->answer)
                                       ? dgraft_client_status_poll_server(client, frame->answer.sequence, &asked)
                                       : NULL;
    if (server != NULL) {
        server->own_at_ns[asked] = own_at_ns;
        server->nodes[asked] = own_at_ns != 0 ? frame->header.from : server->nodes[asked];
    }
}

bool dgraft_client_check_again(struct client_engine *client, const struct dgraft_address *source, dgraft_node_id node)
{
    bool is_new = false;
    for (unsigned i = 0; i < client->server_count && dgraft_client_cluster_has_disks(&client->cluster); i++) {
        struct client_server *server = &client->servers[i];
        const int address = dgraft_client_server_address(server, source);
        if (address >= 0 && server->nodes[address] != 0 && server->nodes[address] != node) {
            server->own_at_ns[address] = 0;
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
    const struct client_server *server = &client->servers[index];
    return now_ns >= server->own_at_ns[dgraft_client_server_address(server, source)] + TRUSTED_NS ? index : -1;
}

void dgraft_client_check_take(struct client_engine *client, const struct dgraft_frame *frame,
                              const struct dgraft_address *source, enum client_sender sender, dgraft_time_ns now_ns)
{
    if (sender != CLIENT_SENDER_OWN && sender != CLIENT_SENDER_OTHER) {
        return;
    }
    const int leader = sender == CLIENT_SENDER_OWN ? checked_leader(client, frame, source, now_ns) : -1;
    note_address(client, frame, source, sender == CLIENT_SENDER_OWN ? client->emptied_at_ns : 0);
    dgraft_client_status_poll_confirm(client);
    for (unsigned i = 0; i < client->request_count; i++) {
        struct client_request *request = client->requests[i];
        const bool returns = leader >= 0 && request->server == CLIENT_LEADER && request->sent_to != (unsigned)leader &&
                             (request->asked >> leader & 1) != 0;
        if (returns || (request->checks && request->awaiting && !dgraft_client_check_is_due(client, request, now_ns))) {
            client->target = returns ? (unsigned)leader : client->target;
            request->may_be_done = request->may_be_done || (request->awaiting && !request->opens && !request->checks);
            request->awaiting = false;
            request->retry_at_ns = now_ns;
            request->wait_ns = CLIENT_WAIT_FIRST_NS;
        }
    }
}

/* Searches for the leader: chooses the server that gets the next attempt of each request for the leader. */
#include "client_state.h"

#include <assert.h>
#include <string.h>

void dgraft_client_search_next(struct client_engine *client, dgraft_time_ns now_ns)
{
    assert(client->servers.count > 0);
    const unsigned left = client->search.target;
    unsigned best = left;
    unsigned best_rank = dgraft_client_server_rank(&client->servers.items[left], now_ns);

    for (unsigned i = 1; i <= client->servers.count; i++) {
        const unsigned next = (client->search.last_in_order + i) % client->servers.count;
        const unsigned next_rank = dgraft_client_server_rank(&client->servers.items[next], now_ns);
        if (next != left && (next_rank > best_rank || (next_rank == best_rank && best == left))) {
            best = next;
            best_rank = next_rank;
        }
    }

    client->search.last_in_order = best;
    client->search.target = best;
    client->search.not_leading = 0;
}

void dgraft_client_search_pass_decliner(struct client_engine *client, unsigned leader)
{
    const struct client_server *target = &client->servers.items[client->search.target];
    const bool has_declined = target->declined_at_ns != 0 && target->declined_at_ns == target->heard_at_ns;
    if (has_declined && client->servers.items[leader].silent_until_ns <= client_now(client)) {
        client->search.target = leader;
    }
}

void dgraft_client_search_leave(struct client_engine *client, dgraft_node_id leader, dgraft_time_ns now_ns)
{
    struct client_server *server = &client->servers.items[client->search.target];
    const bool is_at_leader = leader != 0 && server->nodes[server->address] == leader;
    if (!is_at_leader) {
        dgraft_client_server_use(server, server->address + 1);
    }
    dgraft_client_search_next(client, now_ns);
}

/* Returns whether a server may be asked now. A follower keeps naming a dead leader until another one is elected. */
static bool is_ready(const struct client_engine *client, int index, dgraft_time_ns now_ns)
{
    return index >= 0 && client->servers.items[index].address_count > 0 &&
           client->servers.items[index].silent_until_ns <= now_ns;
}

/* Returns the index of the server that an answer names as leader; -1: none. The leader's address may be a name that is
 * unknown here, so a server from which the leader has answered before is preferred. */
static int leader_named(struct client_engine *client, const struct dgraft_client_answer *answer, dgraft_time_ns now_ns)
{
    char text[DGRAFT_ADDRESS_TEXT_BYTES];
    const int known = dgraft_client_server_of(client, answer->leader, now_ns);
    if (is_ready(client, known, now_ns) || answer->payload_bytes == 0 || answer->payload_bytes >= sizeof text) {
        return known;
    }
    memcpy(text, answer->payload, answer->payload_bytes);
    text[answer->payload_bytes] = 0;
    return dgraft_client_server_add_relayed(client, answer->leader, text);
}

/* Notes whom a server names as leader, for the message if that one never answers. */
static void note_leader(struct client_engine *client, const struct client_request *request,
                        const struct dgraft_client_answer *answer, int index, dgraft_time_ns now_ns)
{
    struct client_leader *leader = &client->search.leader;
    if (answer->payload_bytes == 0 || answer->payload_bytes >= sizeof leader->text) {
        return;
    }
    leader->node = answer->leader;
    leader->server = index;
    leader->by = request->attempt.server;
    leader->at_ns = now_ns;
    memcpy(leader->text, answer->payload, answer->payload_bytes);
    leader->text[answer->payload_bytes] = 0;
}

/* Silence may be one lost datagram. So a silent server that followers still name as leader gets one more attempt, and
 * another whenever it is named again, as after a restart. */
static void forgive_silence(struct client_engine *client, dgraft_node_id leader, int index, dgraft_time_ns now_ns)
{
    struct client_search *search = &client->search;
    if (leader != search->forgiven) {
        search->forgiven = 0;
    }
    if (index >= 0 && search->forgiven == 0 && client->servers.items[index].silent_until_ns > now_ns) {
        search->forgiven = leader;
        dgraft_client_server_forgive(&client->servers.items[index]);
    }
}

bool dgraft_client_search_return(struct client_engine *client, dgraft_time_ns now_ns)
{
    const dgraft_node_id leader = client->status_poll.leader;
    if (leader == 0 || client->search.forgiven != 0) {
        return false;
    }
    const int index = dgraft_client_server_of(client, leader, now_ns);
    forgive_silence(client, leader, index, now_ns);
    if (client->search.forgiven == 0) {
        return false;
    }
    client->search.target = (unsigned)index;
    return true;
}

bool dgraft_client_search_follow(struct client_engine *client, const struct client_request *request,
                                 const struct dgraft_client_answer *answer, dgraft_time_ns now_ns)
{
    struct client_search *search = &client->search;
    const int index = leader_named(client, answer, now_ns);
    note_leader(client, request, answer, index, now_ns);
    forgive_silence(client, answer->leader, index, now_ns);
    dgraft_client_look_up(client, client_server_of(client, request), CLIENT_NAME_DOUBTED_NS, now_ns);
    search->not_leading |= UINT64_C(1) << request->attempt.server;

    /* Two servers may name each other until a leader is elected, but then the second one does not lead on. */
    const bool leads_on = is_ready(client, index, now_ns) && (search->not_leading >> index & 1) == 0;
    if (search->target != request->attempt.server) {
        return leads_on; /* another request has already changed the target */
    }
    if (leads_on) {
        search->target = (unsigned)index;
    } else {
        dgraft_client_search_leave(client, answer->leader, now_ns);
    }
    return leads_on;
}

int dgraft_client_search_end(struct client_engine *client, const struct dgraft_address *source)
{
    const int index = dgraft_client_server_at(client, source);
    client->search.not_leading = 0;
    client->search.forgiven = 0;
    client->relay.is_needed = client_is_relayed(source);
    dgraft_client_redial_end(client);
    if (client->mode == CLIENT_PERSISTENT) {
        client->search.last_in_order = client->servers.count - 1; /* the given servers come next */
    }
    if (index >= 0) {
        struct client_server *server = &client->servers.items[index];
        dgraft_client_server_use(server, (unsigned)dgraft_client_server_address(server, source));
        client->search.target = (unsigned)index;
    }
    return index;
}

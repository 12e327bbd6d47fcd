/* The servers that a client may ask, and their addresses. */
#include "client_state.h"
#include "wire/posix/time_units.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define REFRESH_NS  NS_PER_S /* the longest that requests wait for a name that has an address */
#define MAX_WAIT_NS (50 * NS_PER_MS)

unsigned dgraft_client_server_count(const struct client_engine *client)
{
    return client->servers.count;
}

const char *dgraft_client_server(const struct client_engine *client, unsigned index)
{
    return client->servers.items[index].text;
}

bool dgraft_client_server_found(const struct client_engine *client, unsigned index)
{
    return client->servers.items[index].address_count > 0;
}

dgraft_time_ns dgraft_client_fragment_at(const struct client_engine *client, unsigned index)
{
    return client->servers.items[index].fragment_at_ns;
}

int dgraft_client_server_at(const struct client_engine *client, const struct dgraft_address *address)
{
    for (unsigned i = 0; i < client->servers.count; i++) {
        if (dgraft_client_server_address(&client->servers.items[i], address) >= 0) {
            return (int)i;
        }
    }
    return -1;
}

/* Compares a server with an earlier one of the same node. A given one is preferred, unless it does not answer. */
static bool is_better(const struct client_engine *client, unsigned index, unsigned earlier, dgraft_time_ns now_ns)
{
    const struct client_server *server = &client->servers.items[index];
    const struct client_server *other = &client->servers.items[earlier];
    if (dgraft_client_server_rank(server, now_ns) != dgraft_client_server_rank(other, now_ns)) {
        return dgraft_client_server_rank(server, now_ns) > dgraft_client_server_rank(other, now_ns);
    }
    return (index < client->servers.given_count || earlier >= client->servers.given_count) &&
           server->heard_at_ns > other->heard_at_ns;
}

int dgraft_client_server_of(struct client_engine *client, dgraft_node_id node, dgraft_time_ns now_ns)
{
    int best = -1;
    for (unsigned i = 0; i < client->servers.count && node != 0; i++) {
        struct client_server *server = &client->servers.items[i];
        for (unsigned j = 0; j < server->address_count; j++) {
            if (server->nodes[j] == node && (best < 0 || is_better(client, i, (unsigned)best, now_ns))) {
                server->address = j;
                best = (int)i;
            }
        }
    }
    return best;
}

static int server_named(const struct client_engine *client, const char *text)
{
    for (unsigned i = 0; i < client->servers.count; i++) {
        if (client->servers.items[i].is_name && strcmp(client->servers.items[i].text, text) == 0) {
            return (int)i;
        }
    }
    return -1;
}

static void release_lookup(const struct client_engine *client, struct client_server *server)
{
    if (server->lookup != NULL) {
        client->host->lookup_release(client->host->context, server->lookup);
        server->lookup = NULL;
    }
}

/* Name servers often rotate the addresses of a name. */
static bool has_changed(const struct client_server *server, const struct name_result *found)
{
    for (unsigned i = 0; i < found->count; i++) {
        const int before = dgraft_client_server_address(server, &found->addresses[i]);
        if (before < 0 || (unsigned)before >= server->found_count) {
            return true;
        }
    }
    return found->count != server->found_count;
}

static void replace_addresses(struct client_server *server, const struct name_result *found)
{
    const struct client_server known = *server;
    server->address_count = server->found_count = found->count;
    server->address = 0;
    server->silent_addresses = 0;
    server->silent_until_ns = 0;

    memcpy(server->addresses, found->addresses, found->count * sizeof *found->addresses);
    for (unsigned i = known.found_count; i < known.address_count && server->address_count < NAME_ADDRESSES_MAX; i++) {
        if (client_is_relayed(&known.addresses[i])) {
            server->addresses[server->address_count++] = known.addresses[i];
        }
    }

    for (unsigned i = 0; i < server->address_count; i++) {
        const int before = dgraft_client_server_address(&known, &server->addresses[i]);
        server->route.states[i] = before >= 0 ? known.route.states[before] : ROUTE_UNTRIED;
        server->nodes[i] = before >= 0 ? known.nodes[before] : 0;
        server->other_clusters[i] = before >= 0 ? known.other_clusters[before] : 0;
        server->own_at_ns[i] = before >= 0 ? known.own_at_ns[before] : 0;
        server->unanswered_since_ns[i] = before >= 0 ? known.unanswered_since_ns[before] : 0;
        if (before >= 0 && (unsigned)before == known.address) {
            server->address = i;
        }
    }
}

/* Uses the result of a lookup if it has ended. If it found nothing, the addresses known so far may still be right. */
static void take_lookup(struct client_engine *client, struct client_server *server, dgraft_time_ns now_ns)
{
    struct name_result found;
    if (server->lookup == NULL || !client->host->lookup_result(client->host->context, server->lookup, &found)) {
        return;
    }

    release_lookup(client, server);
    memcpy(server->lookup_why, found.why, sizeof found.why);
    if (found.count > 0 && has_changed(server, &found)) {
        for (unsigned i = 0; i < client->request_count && server->address_count > 0; i++) {
            client->requests[i]->history.name_moved = true;
        }
        replace_addresses(server, &found);
        dgraft_client_status_poll_void(client);
    }
    if (found.count > 0) {
        server->found_at_ns = server->looked_up_at_ns;
    } else {
        server->looked_up_at_ns = now_ns;
    }
}

void dgraft_client_servers_refresh(struct client_engine *client, dgraft_time_ns now_ns)
{
    const dgraft_time_ns wait_ns = client->timeout_ns / 2 < REFRESH_NS ? client->timeout_ns / 2 : REFRESH_NS;
    for (unsigned i = 0;
         i < client->servers.given_count && client->mode == CLIENT_PERSISTENT && client->cluster.number == 0; i++) {
        struct client_server *server = &client->servers.items[i];
        if (server->is_name && now_ns >= server->looked_up_at_ns + CLIENT_NAME_DOUBTED_NS) {
            take_lookup(client, server, server->looked_up_at_ns);
            if (server->lookup == NULL) {
                client->servers.names_until_ns = now_ns + wait_ns;
            }
            dgraft_client_look_up(client, server, 0, now_ns);
        }
    }
}

void dgraft_client_servers_wake(struct client_engine *client, dgraft_time_ns now_ns)
{
    for (unsigned i = 0; i < client->servers.count; i++) {
        struct client_server *server = &client->servers.items[i];
        const bool is_missed =
            server->address_count == 0 && client->mode != CLIENT_PERSISTENT; /* or polls look for it */
        take_lookup(client, server, now_ns);
        dgraft_client_look_up(client, server, is_missed ? CLIENT_NAME_DOUBTED_NS : CLIENT_NAME_TRUSTED_NS, now_ns);
    }
}

void dgraft_client_servers_clear(struct client_engine *client)
{
    for (unsigned i = 0; i < client->servers.count; i++) {
        release_lookup(client, &client->servers.items[i]);
    }
}

void dgraft_client_server_remove(struct client_engine *client, unsigned index)
{
    assert(index >= client->servers.given_count && index < client->servers.count);
    const unsigned last = --client->servers.count;
    release_lookup(client, &client->servers.items[index]);
    client->servers.items[index] = client->servers.items[last];
    dgraft_client_search_renumber(client, last, index);
}

static void sleep_moment(void)
{
    const struct timespec moment = {.tv_nsec = NS_PER_MS / 2};
    (void)nanosleep(&moment, NULL);
}

/* Waits for the lookup of a name, for as long as the client may wait. */
static void await_name(struct client_engine *client, struct client_server *server)
{
    const dgraft_time_ns begun_ns = client_now(client);
    dgraft_time_ns now_ns = begun_ns;
    take_lookup(client, server, now_ns);
    while (server->lookup != NULL && now_ns - begun_ns < client->servers.max_wait_ns) {
        sleep_moment();
        now_ns = client_now(client);
        take_lookup(client, server, now_ns);
    }
    const dgraft_time_ns waited_ns = now_ns - begun_ns;
    client->servers.max_wait_ns = waited_ns < client->servers.max_wait_ns ? client->servers.max_wait_ns - waited_ns : 0;
}

/* Returns whether a name may stand for several hosts: it has two addresses of one family, which lookups list together.
 * Such a server cannot take the place of another, because only one of its addresses is asked at a time. */
static bool is_shared_name(const struct client_server *server)
{
    for (unsigned i = 1; i < server->found_count; i++) {
        const struct dgraft_address *before = &server->addresses[i - 1];
        if (before->size == server->addresses[i].size && !dgraft_address_equal(before, &server->addresses[i])) {
            return true;
        }
    }
    return false;
}

/* Returns the index of the single host that has one of these addresses; -1: none. */
static int server_like(const struct client_engine *client, const struct client_server *server)
{
    for (unsigned i = 0; i < server->address_count; i++) {
        for (unsigned index = 0; index < client->servers.count; index++) {
            const struct client_server *known = &client->servers.items[index];
            if (dgraft_client_server_address(known, &server->addresses[i]) >= 0 && !is_shared_name(known)) {
                return (int)index;
            }
        }
    }
    return -1;
}

/* Returns the index of the server with this text, and adds it if it is new; -1: it is invalid, or there is no room. */
static int find_or_add(struct client_engine *client, const char *text)
{
    struct client_server server = {.heard_at_ns = 0};
    char why[1];
    const size_t size = strlen(text);
    const enum dgraft_status status = size >= sizeof server.text
                                          ? DGRAFT_STATUS_ADDRESS
                                          : dgraft_client_address_read(text, &server.addresses[0], why, sizeof why);
    if (status != DGRAFT_OK && status != DGRAFT_STATUS_NOT_FOUND) {
        return -1;
    }

    server.is_name = status == DGRAFT_STATUS_NOT_FOUND;
    server.address_count = server.found_count = server.is_name ? 0 : 1;
    const int known = server.is_name ? server_named(client, text) : server_like(client, &server);
    if (known >= 0 || client->servers.count == CLIENT_SERVERS_MAX) {
        return known;
    }

    memcpy(server.text, text, size);
    client->servers.items[client->servers.count] = server;
    return (int)client->servers.count++;
}

int dgraft_client_server_begin(struct client_engine *client, const char *text)
{
    const unsigned count = client->servers.count;
    const int index = find_or_add(client, text);
    if (client->servers.count > count) {
        struct client_server *server = &client->servers.items[count];
        dgraft_client_look_up(client, server, 0, client_now(client));
        if (server->is_name && server->lookup == NULL) {
            (void)snprintf(server->lookup_why, sizeof server->lookup_why,
                           "cannot start a thread to look up %.80s: try again, or raise the limit on tasks", text);
            client->servers.lacked_thread = true;
        }
    } else if (index >= 0 && client->servers.items[index].address_count == 0) {
        dgraft_client_look_up(client, &client->servers.items[index], CLIENT_NAME_DOUBTED_NS, client_now(client));
    }
    return index;
}

int dgraft_client_server_note(struct client_engine *client, const char *text)
{
    const unsigned count = client->servers.count;
    const int index = find_or_add(client, text);
    if (client->servers.count > count) {
        const dgraft_time_ns now_ns = client_now(client);
        client->servers.items[count].doubted = true;
        client->servers.items[count].looked_up_at_ns =
            now_ns > CLIENT_NAME_DOUBTED_NS ? now_ns - CLIENT_NAME_DOUBTED_NS : 0;
    }
    return index;
}

int dgraft_client_server_add(struct client_engine *client, const char *text)
{
    const unsigned count = client->servers.count;
    const int index = dgraft_client_server_begin(client, text);
    if (client->servers.count == count || client->servers.items[index].lookup == NULL) {
        return index;
    }

    struct client_server *server = &client->servers.items[index];
    await_name(client, server);
    client->servers.count = count; /* the new one is the last: look for its addresses among the others */
    const int known = server_like(client, server);
    if (known < 0 && (server->lookup != NULL || server->address_count > 0)) {
        client->servers.count++;
        return index;
    }
    return known;
}

int dgraft_client_server_add_relayed(struct client_engine *client, uint32_t node, const char *text)
{
    int index = dgraft_client_server_add(client, text);
    if (index < 0 && dgraft_client_has_relay(client)) {
        index = dgraft_client_server_note(client, text);
    }
    dgraft_client_relay_assign(client, index, node);
    return index;
}

/* Adds no server for a member that answers at a given one, as through a tunnel. */
static int add_member_by_tcp(struct client_engine *client, uint32_t node, const char *text)
{
    const unsigned count = client->servers.count;
    const int given = dgraft_client_given_server_of(client, node);
    const int index = dgraft_client_server_add_relayed(client, node, text);
    if (given < 0 || (index >= 0 && index < (int)count)) {
        return index;
    }

    if (index >= 0) {
        dgraft_client_server_remove(client, (unsigned)index);
    }
    return given;
}

/* Returns whether a server from which a member has answered can replace its name. A silent member may have moved. */
static bool stands_for_member(const struct client_server *server)
{
    return !is_shared_name(server) && server->unanswered_since_ns[server->address] == 0;
}

int dgraft_client_member_add(struct client_engine *client, uint32_t node, const char *text)
{
    if (client->uses_tcp) {
        return add_member_by_tcp(client, node, text);
    }

    struct dgraft_address address;
    char why[1];
    const unsigned count = client->servers.count;
    const int known = dgraft_client_server_of(client, node, client_now(client));
    if (known < 0 || !stands_for_member(&client->servers.items[known]) ||
        dgraft_client_address_read(text, &address, why, sizeof why) == DGRAFT_OK) {
        return dgraft_client_server_add(client, text);
    }
    const int index = client->servers.max_wait_ns > 0 ? dgraft_client_server_add(client, text) : known;
    if (index >= (int)count && client->servers.items[index].address_count == 0) {
        release_lookup(client, &client->servers.items[index]);
        client->servers.count = count;
        return known;
    }
    return index >= 0 ? index : known;
}

/* Removes the servers whose names do not exist, and those that have the address of an earlier one. */
static void remove_unknown_and_duplicate_servers(struct client_engine *client)
{
    const unsigned count = client->servers.count;
    client->servers.count = 0;
    for (unsigned i = 0; i < count; i++) {
        const struct client_server *server = &client->servers.items[i];
        if (server->lookup != NULL || (server->address_count > 0 && server_like(client, server) < 0)) {
            client->servers.items[client->servers.count++] = *server;
        } else if (server->address_count == 0) {
            client->servers.unknown_count++;
        }
    }
}

enum dgraft_status dgraft_client_servers_await(struct client_engine *client, dgraft_time_ns begun_ns, char *why,
                                               size_t why_bytes)
{
    const struct client_server *first = &client->servers.items[0];
    unsigned found;
    unsigned looking;

    while (true) {
        found = 0;
        looking = 0;
        for (unsigned i = 0; i < client->servers.count; i++) {
            struct client_server *server = &client->servers.items[i];
            take_lookup(client, server, begun_ns + client->waited_ns);
            looking += server->lookup != NULL ? 1 : 0;
            found += server->address_count > 0 ? 1 : 0;
        }
        if (looking == 0 || client->waited_ns >= client->timeout_ns ||
            (found > 0 && client->waited_ns >= MAX_WAIT_NS)) {
            break;
        }
        sleep_moment();
        client->waited_ns = client_now(client) - begun_ns;
    }

    if (found == 0) {
        (void)snprintf(why, why_bytes,
                       looking == 0 ? "%s" : "the host in %.80s is unknown: the name server does not answer",
                       looking == 0 ? first->lookup_why : first->text);
        return client->servers.lacked_thread ? DGRAFT_STATUS_NO_MEMORY : DGRAFT_STATUS_ADDRESS;
    }
    if (client->mode !=
        CLIENT_PERSISTENT) { /* otherwise every name may matter later, and no call waits for another's name */
        remove_unknown_and_duplicate_servers(client);
        client->servers.max_wait_ns = MAX_WAIT_NS;
    }

    client->servers.given_count = client->servers.count;
    return DGRAFT_OK;
}

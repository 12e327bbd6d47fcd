/* A client's socket and keys, and how it replaces them while it stays open.
 *
 * A key from the file is only a candidate until the client's cluster has answered with it. So a file that is replaced too
 * early, or by the wrong key, does not lock the client out. After that answer the old key is forgotten, because it may
 * have been changed for a reason. */
#include "client_state.h"
#include "time_units.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MESSAGE_BYTES_MAX (KV_VALUE_BYTES_MAX + KV_KEY_BYTES_MAX + 4096u)
#define MEMORY_BYTES_MAX  (32u * 1024 * 1024)
#define KEY_READ_NS       NS_PER_S
#define STUCK_NS          (5 * NS_PER_S)

static struct dgraft_seal_options seal_options(const struct client_engine *client)
{
    return (struct dgraft_seal_options){
        .side = DGRAFT_SIDE_CLIENT, .key = &client->key, .other_key = &client->next_key};
}

/* Keeps no more than a client needs, even if the file has the cluster's key. */
static enum dgraft_status read_key(const struct client_engine *client, const char *path, struct dgraft_key *out,
                                   char *why, size_t why_bytes)
{
    struct dgraft_key key;
    const enum dgraft_status status = client->host->read_key(client->host->context, path, &key, why, why_bytes);
    if (status == DGRAFT_OK) {
        dgraft_key_for_clients(&key, out);
    }
    explicit_bzero(&key, sizeof key);
    return status;
}

/* Opens a socket, seals it and adds fragments. After an error nothing is open. */
static enum dgraft_status open_layers(const struct client_engine *client, struct dgraft_transport **transport,
                                      struct dgraft_fragments **fragments, char *why, size_t why_bytes)
{
    const struct client_host *host = client->host;
    const struct dgraft_seal_options sealing = seal_options(client);
    struct dgraft_fragments_options options = {.message_bytes_max = MESSAGE_BYTES_MAX,
                                               .incoming_bytes_max = MEMORY_BYTES_MAX,
                                               .outgoing_bytes_max = MEMORY_BYTES_MAX};
    struct dgraft_transport *top = NULL;
    if (!host->draw(host->context, &options.seed)) {
        (void)snprintf(why, why_bytes, "the system gives no random numbers: %s", strerror(errno));
        return DGRAFT_STATUS_IO;
    }
    enum dgraft_status status = host->open_socket(host->context, &top, why, why_bytes);
    if (status != DGRAFT_OK) {
        return status;
    }
    struct dgraft_transport *sealed = top;
    if (client->key.kind != 0 && (status = dgraft_sealed_open(top, &sealing, &sealed)) != DGRAFT_OK) {
        (void)snprintf(why, why_bytes, "datagrams cannot be sealed: %s", dgraft_status_text(status));
        top->ops->close(top);
        return status;
    }
    status = dgraft_fragments_open(&options, sealed, fragments);
    if (status != DGRAFT_OK) {
        (void)snprintf(why, why_bytes, "%s", dgraft_status_text(status));
        sealed->ops->close(sealed);
        return status;
    }
    *transport = sealed;
    return DGRAFT_OK;
}

static void close_layers(struct client_engine *client)
{
    if (client->transport != NULL) {
        dgraft_fragments_close(client->fragments);
        client->transport->ops->close(client->transport);
    }
}

enum dgraft_status dgraft_client_socket_open(struct client_engine *client, const char *key_file, char *why,
                                             size_t why_bytes)
{
    if (key_file != NULL) {
        const enum dgraft_status status = read_key(client, key_file, &client->key, why, why_bytes);
        if (status != DGRAFT_OK) {
            return status;
        }
        client->key_file = client->host->lasting_path(client->host->context, key_file);
        client->key_read_at_ns = client_now(client);
    }
    return open_layers(client, &client->transport, &client->fragments, why, why_bytes);
}

void dgraft_client_socket_close(struct client_engine *client)
{
    close_layers(client);
    free(client->key_file);
    explicit_bzero(&client->key, sizeof client->key);
    explicit_bzero(&client->next_key, sizeof client->next_key);
}

static bool is_recent(dgraft_time_ns at_ns, dgraft_time_ns now_ns)
{
    return at_ns != 0 && now_ns - at_ns < STUCK_NS;
}

/* Followers acknowledge large requests, too, and then turn them away. Such transfers are not worth keeping. */
static bool is_transferring(const struct client_engine *client, const struct client_server *server,
                            dgraft_time_ns now_ns)
{
    return is_recent(server->fragment_at_ns, now_ns) &&
           (server->nodes[server->address] == client->status_poll.leader || !is_recent(server->heard_at_ns, now_ns));
}

/* Returns whether a new socket would lose something: a transfer that advances, or the answer of a certain server. */
static bool is_in_use(const struct client_engine *client, dgraft_time_ns now_ns)
{
    struct dgraft_fragments_stats stats;
    dgraft_fragments_stats(client->fragments, &stats);
    for (unsigned i = 0; i < client->server_count && stats.incoming_bytes + stats.outgoing_bytes > 0; i++) {
        if (is_transferring(client, &client->servers[i], now_ns)) {
            return true;
        }
    }
    for (unsigned i = 0; i < client->request_count; i++) {
        const struct client_request *request = client->requests[i];
        const dgraft_time_ns heard_at_ns = client->servers[request->sent_to].heard_at_ns;
        if (request->server != CLIENT_LEADER && request->awaiting && is_recent(heard_at_ns, now_ns)) {
            return true;
        }
    }
    return false;
}

/* A firewall or a translator may keep dropping the datagrams of one pair of ports, even if other servers answer. */
bool dgraft_client_socket_renew(struct client_engine *client, const struct client_request *request,
                                dgraft_time_ns now_ns)
{
    const dgraft_time_ns since_ns = client->servers[request->sent_to].unanswered_since_ns[request->sent_address];
    struct dgraft_transport *transport = NULL;
    struct dgraft_fragments *fragments = NULL;
    char why[1];
    if (client->mode == CLIENT_BRIEF || !request->awaiting || since_ns == 0 || now_ns - since_ns < STUCK_NS ||
        is_in_use(client, now_ns)) {
        return false;
    }
    for (unsigned i = 0; i < client->server_count; i++) {
        memset(client->servers[i].unanswered_since_ns, 0, sizeof client->servers[i].unanswered_since_ns);
    }
    if (open_layers(client, &transport, &fragments, why, sizeof why) != DGRAFT_OK) {
        return false;
    }
    close_layers(client);
    client->transport = transport;
    client->fragments = fragments;
    client->watched.size = 0;
    return true;
}

static bool is_same_key(const struct dgraft_key *key, const struct dgraft_key *other)
{
    return key->kind == other->kind && memcmp(key->bytes, other->bytes, sizeof key->bytes) == 0;
}

/* Makes the transport use these keys. Returns false, and changes nothing, if it cannot. */
static bool use_keys(struct client_engine *client, const struct dgraft_key *key, const struct dgraft_key *next)
{
    const struct dgraft_seal_options options = {.side = DGRAFT_SIDE_CLIENT, .key = key, .other_key = next};
    if (dgraft_sealed_change_keys(client->transport, &options) != DGRAFT_OK) {
        return false;
    }
    client->key = *key;
    client->next_key = *next;
    return true;
}

/* Considers a key from the file. Returns whether it has become the candidate. */
static bool offer_key(struct client_engine *client, const struct dgraft_key *key)
{
    static const struct dgraft_key none;
    const bool allows_less = key->kind == DGRAFT_KEY_MONITORS && client->key.kind != DGRAFT_KEY_MONITORS;
    if (is_same_key(key, client->next_key.kind != 0 ? &client->next_key : &client->key)) {
        return false;
    }
    /* A derived key has the name of its clients' key, so the transport cannot try one beside the other. */
    if (dgraft_key_name(key) == client->transport->keys[0]) {
        const bool has_all_rights = client->key.kind == DGRAFT_KEY_CLUSTER || client->key.kind == DGRAFT_KEY_CLIENTS;
        const bool keeps_key = allows_less || (has_all_rights && key->kind == DGRAFT_KEY_CALLERS);
        (void)use_keys(client, keeps_key ? &client->key : key, &none);
        return false;
    }
    return (!allows_less || client->mode == CLIENT_WATCHING) && use_keys(client, &client->key, key);
}

bool dgraft_client_key_reread(struct client_engine *client, dgraft_time_ns now_ns)
{
    struct dgraft_key key = {.kind = 0};
    char why[1];
    if (client->key_file == NULL || now_ns - client->key_read_at_ns < KEY_READ_NS) {
        return false;
    }
    client->key_read_at_ns = now_ns;
    /* A file that is missing, half written or open to others changes nothing. */
    const bool is_candidate =
        read_key(client, client->key_file, &key, why, sizeof why) == DGRAFT_OK && offer_key(client, &key);
    explicit_bzero(&key, sizeof key);
    return is_candidate;
}

void dgraft_client_key_inherit(struct client_engine *client, const struct client_engine *before)
{
    struct dgraft_key from_file = client->key;
    if (from_file.kind != 0 && before->key.kind != 0 && use_keys(client, &before->key, &before->next_key)) {
        (void)offer_key(client, &from_file);
    }
    explicit_bzero(&from_file, sizeof from_file);
}

bool dgraft_client_key_confirm(struct client_engine *client, const struct dgraft_address *source)
{
    static const struct dgraft_key none;
    return client->next_key.kind != 0 && source->key == client->transport->keys[1] &&
           use_keys(client, &client->next_key, &none);
}

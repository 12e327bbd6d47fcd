/* A client's key, and how it takes a new one from its file while it stays open.
 *
 * A key from the file is only a candidate until the client's cluster has answered with it. So a file that is replaced
 * too early, or by the wrong key, does not lock the client out. After that answer the old key is forgotten, because it
 * may have been changed for a reason. */
#include "client_state.h"

#include <stdlib.h>
#include <string.h>

#define KEY_READ_NS NS_PER_S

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

enum dgraft_status dgraft_client_keys_open(struct client_engine *client, const char *key_file, char *why,
                                           size_t why_bytes)
{
    if (key_file == NULL) {
        return DGRAFT_OK;
    }
    const enum dgraft_status status = read_key(client, key_file, &client->keys.current, why, why_bytes);
    if (status == DGRAFT_OK) {
        client->keys.file = client->host->persistent_path(client->host->context, key_file);
        client->keys.read_at_ns = client_now(client);
    }
    return status;
}

void dgraft_client_keys_close(struct client_keys *keys)
{
    free(keys->file);
    explicit_bzero(keys, sizeof *keys);
}

static bool is_same_key(const struct dgraft_key *key, const struct dgraft_key *other)
{
    return key->kind == other->kind && memcmp(key->bytes, other->bytes, sizeof key->bytes) == 0;
}

/* Makes the transport use these keys. Returns false, and changes nothing, if it cannot. */
static bool use_keys(struct client_engine *client, const struct dgraft_key *key, const struct dgraft_key *next)
{
    const struct dgraft_seal_options options = {.side = DGRAFT_SIDE_CLIENT, .key = key, .other_key = next};
    if (dgraft_sealed_change_keys(client->socket.transport, &options) != DGRAFT_OK) {
        return false;
    }
    client->keys.current = *key;
    client->keys.next = *next;
    return true;
}

/* Considers a key from the file. Returns whether it has become the candidate. */
static bool offer_key(struct client_engine *client, const struct dgraft_key *key)
{
    static const struct dgraft_key none;
    const bool allows_less = key->kind == DGRAFT_KEY_MONITORS && client->keys.current.kind != DGRAFT_KEY_MONITORS;
    if (is_same_key(key, client->keys.next.kind != 0 ? &client->keys.next : &client->keys.current)) {
        return false;
    }

    /* A derived key has the name of its clients' key, so the transport cannot try one beside the other. */
    if (dgraft_key_name(key) == client->socket.transport->keys[0]) {
        const bool has_all_rights =
            client->keys.current.kind == DGRAFT_KEY_CLUSTER || client->keys.current.kind == DGRAFT_KEY_CLIENTS;
        const bool keeps_key = allows_less || (has_all_rights && key->kind == DGRAFT_KEY_CALLERS);
        (void)use_keys(client, keeps_key ? &client->keys.current : key, &none);
        return false;
    }
    return (!allows_less || client->mode == CLIENT_WATCHING) && use_keys(client, &client->keys.current, key);
}

bool dgraft_client_key_reread(struct client_engine *client, dgraft_time_ns now_ns)
{
    struct dgraft_key key = {.kind = 0};
    char why[1];
    if (client->keys.file == NULL || now_ns - client->keys.read_at_ns < KEY_READ_NS) {
        return false;
    }
    client->keys.read_at_ns = now_ns;
    /* A file that is missing, half written or open to others changes nothing. */
    const bool is_candidate =
        read_key(client, client->keys.file, &key, why, sizeof why) == DGRAFT_OK && offer_key(client, &key);
    explicit_bzero(&key, sizeof key);
    return is_candidate;
}

void dgraft_client_key_inherit(struct client_engine *client, const struct client_engine *before)
{
    struct dgraft_key from_file = client->keys.current;
    if (from_file.kind != 0 && before->keys.current.kind != 0 &&
        use_keys(client, &before->keys.current, &before->keys.next)) {
        (void)offer_key(client, &from_file);
    }
    explicit_bzero(&from_file, sizeof from_file);
}

bool dgraft_client_key_confirm(struct client_engine *client, const struct dgraft_address *source)
{
    static const struct dgraft_key none;
    return client->keys.next.kind != 0 && source->key == client->socket.transport->keys[1] &&
           use_keys(client, &client->keys.next, &none);
}

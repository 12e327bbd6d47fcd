/* Seals a node's transports, and replaces their keys (node_keys.h). */
#include "node_keys.h"

#include "node/driver/private/driver_private.h"

#include <string.h>

static const char *holders_of(const struct dgraft_key *key)
{
    if (key->kind == DGRAFT_KEY_CALLERS) {
        return "callers";
    }
    return key->kind == DGRAFT_KEY_MONITORS ? "monitors" : "clients";
}

static enum dgraft_status check_kinds(const struct dgraft_key *key, const struct dgraft_key *other,
                                      struct dgraft_why *why)
{
    if (key->kind != DGRAFT_KEY_CLUSTER || (other != NULL && other->kind != 0 && other->kind != DGRAFT_KEY_CLUSTER)) {
        return dgraft_why_set(
            why, DGRAFT_STATUS_CONFIG,
            "this is the key of %s, and a node needs the cluster's: the file that `raftctl key new` made",
            holders_of(key->kind != DGRAFT_KEY_CLUSTER ? key : other));
    }
    return DGRAFT_OK;
}

/* Replaces a transport by a sealed one that uses it. */
static enum dgraft_status seal_one(struct dgraft_transport **carrier, const struct dgraft_seal_options *options)
{
    struct dgraft_transport *sealed = NULL;
    enum dgraft_status status = dgraft_sealed_open(*carrier, options, &sealed);
    if (status == DGRAFT_OK) {
        *carrier = sealed;
    }
    return status;
}

/* Clients then have a transport of their own, even if they use the peers' socket, because their key is not valid for
 * peers. */
enum dgraft_status dgraft_node_seal(struct dgraft_node *node, const struct dgraft_key *key,
                                    const struct dgraft_key *other, struct dgraft_why *why)
{
    struct node_loop *loop = &node->loop;
    const struct dgraft_seal_options peers = {
        .side = DGRAFT_SIDE_PEER, .key = key, .cluster = loop->cluster, .other_key = other};
    const struct dgraft_seal_options clients = {.side = loop->clients_side,
                                                .key = key,
                                                .other_key = other,
                                                .monitors = loop->admin != NULL,
                                                .callers = loop->takes_calls};
    enum dgraft_status status = check_kinds(key, other, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    status = seal_one(&loop->transport, &peers);
    if (status == DGRAFT_OK) {
        status = loop->clients != NULL ? seal_one(&loop->clients, &clients)
                                       : dgraft_sealed_open_beside(loop->transport, &clients, &loop->clients);
    }
    if (status != DGRAFT_OK) {
        (void)dgraft_why_set(why, status, "datagrams cannot be encrypted: %s", dgraft_status_text(status));
    }
    return status;
}

void dgraft_node_take_keys(struct node_loop *loop)
{
    struct dgraft_key keys[2];
    (void)pthread_mutex_lock(&loop->published_lock);
    memcpy(keys, loop->new_keys, sizeof keys);
    explicit_bzero(loop->new_keys, sizeof loop->new_keys);
    atomic_store(&loop->keys_wait, false);
    (void)pthread_mutex_unlock(&loop->published_lock);
    if (keys[0].kind == 0) {
        return; /* another thread has taken them */
    }

    const struct dgraft_seal_options peers = {
        .side = DGRAFT_SIDE_PEER, .key = &keys[0], .cluster = loop->cluster, .other_key = &keys[1]};
    const struct dgraft_seal_options clients = {.side = loop->clients_side,
                                                .key = &keys[0],
                                                .other_key = &keys[1],
                                                .monitors = loop->admin != NULL,
                                                .callers = loop->takes_calls};
    enum dgraft_status status = dgraft_sealed_change_keys(loop->transport, &peers);
    if (status == DGRAFT_OK) {
        status = dgraft_sealed_change_keys(loop->clients, &clients);
    }

    explicit_bzero(keys, sizeof keys);
    if (status != DGRAFT_OK) {
        dgraft_driver_log(loop->driver, DGRAFT_LOG_ERROR, "the keys cannot be changed: %s", dgraft_status_text(status));
    }
}

enum dgraft_status dgraft_node_change_keys(struct dgraft_node *node, const struct dgraft_key *key,
                                           const struct dgraft_key *other_key, struct dgraft_why *why)
{
    struct node_loop *loop = &node->loop;
    if (!loop->transport->encrypted) {
        return dgraft_why_set(why, DGRAFT_STATUS_CONFIG,
                              "this node was started without a key: restart it with one (docs/operations.md)");
    }

    const enum dgraft_status status = check_kinds(key, other_key, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    (void)pthread_mutex_lock(&loop->published_lock);
    loop->new_keys[0] = *key;
    loop->new_keys[1] = other_key != NULL ? *other_key : (struct dgraft_key){.kind = 0};
    atomic_store(&loop->keys_wait, true);
    (void)pthread_mutex_unlock(&loop->published_lock);
    dgraft_loop_hurry_keys(loop);
    return DGRAFT_OK;
}

/* Opens and closes a client (client_engine.h). */
#include "client_state.h"
#include "wire/posix/c_locale.h"
#include "wire/posix/min_max.h"
#include "wire/transport/tcp/tcp_address.h"

#include <dgraft/session_entry.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define SEPARATORS ", \t\r\n\v\f"

static const char *skip_scheme(struct client_engine *client, const char *list)
{
    const char *rest = dgraft_after_scheme(list, TCP_SERVERS_SCHEME);
    client->uses_tcp = client->uses_tcp || rest != list;
    return rest;
}

/* Copies the item at the beginning of a list. If somebody pasted a list of members, the member's number, "1=", is
 * omitted. So is the scheme, which holds for all servers. An item that is too long is truncated. Returns the list from
 * the next item on. */
static const char *next_item(struct client_engine *client, const char *list, char *item, size_t item_bytes)
{
    list = skip_scheme(client, list);
    const size_t digits = strspn(list, "0123456789");
    if (digits > 0 && list[digits] == '=') {
        list = skip_scheme(client, list + digits + 1);
    }
    const size_t size = strcspn(list, SEPARATORS);
    (void)snprintf(item, item_bytes, "%.*s", (int)dgraft_min(size, item_bytes), list);
    return list + size + strspn(list + size, SEPARATORS);
}

/* Adds the servers of a list "HOST:PORT,HOST:PORT", and begins to look up their names. */
static enum dgraft_status servers_parse(struct client_engine *client, const char *list, char *why, size_t why_bytes)
{
    char text[2 * DGRAFT_ADDRESS_TEXT_BYTES];
    list += strspn(list, SEPARATORS);
    if (list[0] == '\0') {
        (void)snprintf(why, why_bytes, "the list of servers is empty: give at least one HOST:PORT");
        return DGRAFT_STATUS_ADDRESS;
    }

    while (list[0] != '\0') {
        struct dgraft_address address;
        list = next_item(client, list, text, sizeof text);
        if (dgraft_after_scheme(text, TCP_LISTEN_SCHEME) != text) {
            (void)snprintf(why, why_bytes,
                           TCP_LISTEN_SCHEME
                           " is for a member's listen address: a client's servers are HOST:PORT, or " TCP_SERVERS_SCHEME
                           "HOST:PORT");
            return DGRAFT_STATUS_ADDRESS;
        }
        if (strlen(text) >= DGRAFT_ADDRESS_TEXT_BYTES) {
            (void)snprintf(why, why_bytes, "the address %.40s... is longer than %u characters", text,
                           DGRAFT_ADDRESS_TEXT_BYTES - 1);
            return DGRAFT_STATUS_ADDRESS;
        }
        if (dgraft_address_check(text, why, why_bytes) != DGRAFT_OK) {
            return DGRAFT_STATUS_ADDRESS;
        }
        const enum dgraft_status status = dgraft_client_address_read(text, &address, why, why_bytes);
        /* NOT_FOUND only means that the host is a name, which has yet to be looked up. */
        if (status != DGRAFT_OK && status != DGRAFT_STATUS_NOT_FOUND) {
            return status;
        }
        if (dgraft_client_server_begin(client, text) < 0) {
            (void)snprintf(why, why_bytes, "more than %u servers: name some of them, the others are found",
                           CLIENT_SERVERS_MAX);
            return DGRAFT_STATUS_ADDRESS;
        }
    }
    return DGRAFT_OK;
}

static enum dgraft_status draw_numbers(struct client_engine *client, char *why, size_t why_bytes)
{
    const struct client_host *host = client->host;
    if (!host->draw(host->context, &client->id) || !host->draw(host->context, &client->sequence)) {
        snprintf(why, why_bytes, "the system gives no random numbers: %s", dgraft_errno_text(errno));
        return DGRAFT_STATUS_IO;
    }
    client->id |= UINT64_C(1) << 63; /* no session has such an id */
    client->sequence = dgraft_session_random_block(client->sequence);
    return DGRAFT_OK;
}

/* Keeps a client without a key on loopback, and refuses a given server elsewhere. */
static enum dgraft_status confine_to_loopback(struct client_engine *client, char *why, size_t why_bytes)
{
    const struct client_host *host = client->host;
    client->loopback_only = client->keys.current.kind == 0 && host->needs_key != NULL && host->needs_key(host->context);

    for (const struct client_server *server = client->servers.items;
         server < client->servers.items + client->servers.count; server++) {
        for (unsigned i = 0; i < server->address_count; i++) {
            if (!client_may_use(client, &server->addresses[i])) {
                (void)snprintf(why, why_bytes,
                               "this client has no key, so its requests to %.100s would cross the network in clear "
                               "text: give it the cluster's key. If the cluster has no key, " WITHOUT_KEY_REMEDY,
                               server->text);
                return DGRAFT_STATUS_NO_KEY;
            }
        }
    }
    return DGRAFT_OK;
}

enum dgraft_status dgraft_client_open_with(const struct client_config *config, struct client_engine **out, char *why,
                                           size_t why_bytes)
{
    struct client_engine *client = calloc(1, sizeof *client);
    if (client == NULL) {
        snprintf(why, why_bytes, "out of memory");
        return DGRAFT_STATUS_NO_MEMORY;
    }

    client->host = config->host;
    client->frontend = config->frontend;
    client->mode = config->mode;
    client->timeout_ns = config->timeout_ns;
    client->interrupt = -1;
    client->version = 1;
    dgraft_client_table_open(client);
    dgraft_client_copies_open(client);
    dgraft_client_hold_open(client);
    if (config->frontend->after_unknown == AFTER_UNKNOWN_LEAVE) { /* no command relies on the first session */
        dgraft_client_widen(client);
    }

    const dgraft_time_ns begun_ns = client_now(client);
    enum dgraft_status status = servers_parse(client, config->servers, why, why_bytes);
    if (status == DGRAFT_OK) {
        status = draw_numbers(client, why, why_bytes);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_client_keys_open(client, config->key_file, why, why_bytes);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_client_socket_open(client, begun_ns, why, why_bytes);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_client_servers_await(client, begun_ns, why, why_bytes);
    }
    if (status == DGRAFT_OK) {
        status = confine_to_loopback(client, why, why_bytes);
    }
    if (status != DGRAFT_OK) {
        dgraft_client_close(client);
        return status;
    }

    *out = client;
    return DGRAFT_OK;
}

const char *dgraft_client_scheme(const struct client_engine *client)
{
    return client->uses_tcp ? TCP_SERVERS_SCHEME : "";
}

dgraft_time_ns dgraft_client_timeout_ns(const struct client_engine *client)
{
    return client->timeout_ns;
}

void dgraft_client_close(struct client_engine *client)
{
    if (client == NULL) {
        return;
    }
    if (dgraft_client_extras_remain(client)) {
        dgraft_client_extras_close(client, client_now(client));
        dgraft_client_flush(client);
    }
    dgraft_client_session_close(client);
    dgraft_client_socket_close(client);
    dgraft_client_keys_close(&client->keys);
    dgraft_client_servers_clear(client);
    free(client);
}

/* The client (kv_client.h): opening and closing, and when requests are sent, repeated and given up. */
#include "kv_client_state.h"
#include "time_units.h"

#include <assert.h>
#include <dgraft/record.h>
#include <dgraft/session_entry.h>
#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>

#define WAIT_MAX_NS       NS_PER_S
#define NAME_WAIT_NS      (5 * NS_PER_MS)   /* how often to look whether a server's name has been found */
#define PROBE_NS          (500 * NS_PER_MS) /* how long before the deadline silent servers are probed */
#define LATE_NS           (10 * NS_PER_MS)  /* an answer is late after this, and two round trips */
#define WAIT_PER_BYTE_NS  125u              /* 8 MB/s: additional time for a large value */
#define SEARCH_MIN_NS     (2 * NS_PER_MS)
#define SEARCH_MAX_NS     (320 * NS_PER_MS)
#define SEARCH_PER_ASK_NS (NS_PER_MS / 10)
#define SEPARATORS        ", \t\r\n\v\f"
#define WATCHED           1u /* the transport's id for `watched` */
#define SPAN_MAX          (KV_SESSION_WINDOW / 2)

/* Copies the item at the beginning of a list. If somebody pasted a list of members, the member's number, "1=", is
 * omitted. An item that is too long is truncated. Returns the list from the next item on. */
static const char *next_item(const char *list, char *item, size_t item_bytes)
{
    const size_t digits = strspn(list, "0123456789");
    if (digits > 0 && list[digits] == '=') {
        list += digits + 1;
    }
    const size_t size = strcspn(list, SEPARATORS);
    (void)snprintf(item, item_bytes, "%.*s", (int)(size < item_bytes ? size : item_bytes), list);
    return list + size + strspn(list + size, SEPARATORS);
}

/* Adds the servers of a list "HOST:PORT,HOST:PORT", and begins to look up their names. */
static enum dgraft_status servers_parse(struct kv_client *client, const char *list, char *why, size_t why_bytes)
{
    char text[2 * DGRAFT_ADDRESS_TEXT_BYTES];
    list += strspn(list, SEPARATORS);
    if (list[0] == '\0') {
        (void)snprintf(why, why_bytes, "the list of servers is empty: give at least one HOST:PORT");
        return DGRAFT_STATUS_ADDRESS;
    }
    while (list[0] != '\0') {
        struct dgraft_address address;
        list = next_item(list, text, sizeof text);
        if (strlen(text) >= DGRAFT_ADDRESS_TEXT_BYTES) {
            (void)snprintf(why, why_bytes, "the address %.40s... is longer than %u characters", text,
                           DGRAFT_ADDRESS_TEXT_BYTES - 1);
            return DGRAFT_STATUS_ADDRESS;
        }
        if (dgraft_address_check(text, why, why_bytes) != DGRAFT_OK) {
            return DGRAFT_STATUS_ADDRESS;
        }
        const enum dgraft_status status = dgraft_client_address_read(text, &address, why, why_bytes);
        if (status != DGRAFT_OK && status != DGRAFT_STATUS_NOT_FOUND) {
            return status;
        }
        if (dgraft_client_server_begin(client, text) < 0) {
            (void)snprintf(why, why_bytes, "more than %u servers: name some of them, the others are found",
                           KV_SERVERS_MAX);
            return DGRAFT_STATUS_ADDRESS;
        }
    }
    return DGRAFT_OK;
}

static enum dgraft_status draw_numbers(struct kv_client *client, char *why, size_t why_bytes)
{
    const struct kv_host *host = client->host;
    if (!host->draw(host->context, &client->id) || !host->draw(host->context, &client->sequence)) {
        snprintf(why, why_bytes, "the system gives no random numbers: %s", strerror(errno));
        return DGRAFT_STATUS_IO;
    }
    client->id |= UINT64_C(1) << 63; /* no session has such an id */
    client->sequence = dgraft_session_random_block(client->sequence);
    return DGRAFT_OK;
}

enum dgraft_status dgraft_client_open_with(const struct kv_client_options *options, struct kv_client **out, char *why,
                                           size_t why_bytes)
{
    struct kv_client *client = calloc(1, sizeof *client);
    if (client == NULL) {
        snprintf(why, why_bytes, "out of memory");
        return DGRAFT_STATUS_NO_MEMORY;
    }
    client->host = options->host;
    client->life = options->life;
    client->timeout_ns = options->timeout_ns;
    client->interrupt = -1;
    client->version = 1;
    const dgraft_time_ns begun_ns = kv_client_now(client);
    client->emptied_at_ns = begun_ns;
    enum dgraft_status status = servers_parse(client, options->servers, why, why_bytes);
    if (status == DGRAFT_OK) {
        status = draw_numbers(client, why, why_bytes);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_client_socket_open(client, options->key_file, why, why_bytes);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_client_servers_await(client, begun_ns, why, why_bytes);
    }
    if (status != DGRAFT_OK) {
        dgraft_client_close(client);
        return status;
    }
    *out = client;
    return DGRAFT_OK;
}

enum dgraft_status dgraft_client_open(const char *servers, const char *key_file, dgraft_time_ns timeout_ns,
                                      struct kv_client **out, char *why, size_t why_bytes)
{
    const struct kv_client_options options = {servers, key_file, timeout_ns, KV_BRIEF, dgraft_client_system_host()};
    return dgraft_client_open_with(&options, out, why, why_bytes);
}

/* Closes the session. If the message is lost or not understood, the session ends by its timeout. */
static void close_session(struct kv_client *client)
{
    struct kv_ask goodbye = {.kind = client->close_kind, .server = KV_LEADER, .sequence = ++client->sequence};
    dgraft_client_encode(client, &goodbye);
    dgraft_client_send(client, &goodbye, kv_client_now(client));
    client->transport->ops->flush(client->transport);
}

void dgraft_client_close(struct kv_client *client)
{
    if (client == NULL) {
        return;
    }
    if (client->session != 0) {
        close_session(client);
    }
    dgraft_client_socket_close(client);
    dgraft_client_servers_clear(client);
    free(client);
}

size_t dgraft_client_payload_begin(uint8_t *out, const void *key, uint32_t key_bytes)
{
    dgraft_put_u32(out, key_bytes);
    dgraft_put_u32(out + 4, 0);
    memcpy(out + 8, key, key_bytes);
    return 8 + (size_t)key_bytes;
}

static bool needs_fragments(const struct kv_client *client, const struct kv_ask *ask)
{
    return !ask->opens && ask->head_bytes + ask->payload_bytes + ask->padding > client->transport->datagram_bytes_max;
}

/* Stops sending a request that has ended, except to servers to which another one may be under way. */
static void cancel_transfers(struct kv_client *client, const struct kv_ask *ended)
{
    uint64_t unused = needs_fragments(client, ended) ? ended->asked : 0;
    for (unsigned i = 0; i < client->ask_count && unused != 0; i++) {
        unused &= needs_fragments(client, client->asks[i]) ? ~client->asks[i]->asked : UINT64_MAX;
    }
    for (unsigned i = 0; i < client->server_count; i++) {
        for (unsigned j = 0; (unused >> i & 1) != 0 && j < client->servers[i].address_count; j++) {
            dgraft_fragments_cancel(client->fragments, &client->servers[i].addresses[j]);
        }
    }
}

void dgraft_client_finish(struct kv_client *client, struct kv_ask *ask, enum kv_fate fate, const char *format, ...)
{
    unsigned index = 0;
    while (index < client->ask_count && client->asks[index] != ask) {
        index++;
    }
    assert(index < client->ask_count);
    memmove(&client->asks[index], &client->asks[index + 1], (client->ask_count - index - 1) * sizeof(client->asks[0]));
    client->ask_count--;
    cancel_transfers(client, ask);
    ask->fate = fate;
    if (ask->kind == CALLER_SUBMIT && ask->name == client->session && dgraft_client_ask_end(ask) == DGRAFT_KV_UNKNOWN) {
        client->session = 0; /* it stays open for the retries, and later commands cannot make it forget this one */
    }
    ask->why[0] = 0;
    if (format != NULL) {
        va_list arguments;
        va_start(arguments, format);
        vsnprintf(ask->why, sizeof ask->why, format, arguments);
        va_end(arguments);
    }
}

void dgraft_client_drop(struct kv_client *client, struct kv_ask *ask)
{
    if (ask->fate == KV_UNDER_WAY) {
        dgraft_client_finish(client, ask, KV_IN_DOUBT, "given up");
    }
}

/* A caller's OPEN has the head of its command, which names the program. */
static uint32_t sent_bytes(const struct kv_ask *ask)
{
    if (!ask->opens) {
        return ask->payload_bytes;
    }
    return ask->kind == CALLER_SUBMIT ? CALLER_HEAD_BYTES : 0;
}

/* Chooses the session of a request, or the client's number. */
static void name_ask(const struct kv_client *client, struct kv_ask *ask)
{
    const bool is_command = kv_kind_is_command(ask->kind);
    if (is_command && ask->sent) {
        return; /* in another session it could be applied twice */
    }
    /* While another cluster may take over, a command waits for an OPEN's answer. Once sent, it would be in doubt. */
    ask->opens = is_command && (client->session == 0 || client->status_poll.successor_since_ns != 0);
    ask->name = (is_command && !ask->opens) || kv_kind_closes(ask->kind) ? client->session : client->id;
}

void dgraft_client_encode(const struct kv_client *client, struct kv_ask *ask)
{
    /* A server drops a request that names another cluster. */
    const struct dgraft_frame_header header = {.cluster = ask->server == KV_LEADER ? client->cluster.number : 0};
    name_ask(client, ask);
    const struct dgraft_client_request request = {.client = ask->name,
                                                  .sequence = ask->sequence,
                                                  .payload = ask->payload,
                                                  .payload_bytes = sent_bytes(ask),
                                                  .kind = kv_ask_sent_kind(ask)};
    ask->head_bytes = dgraft_frame_encode_request(&header, &request, ask->head, &ask->padding);
}

/* The pause is a sixteenth of the search so far, so a request goes on soon after an election of any length, and a
 * cluster without a leader is not flooded. Many or large requests pause longer. */
dgraft_time_ns dgraft_client_search_at(const struct kv_client *client, struct kv_ask *ask, dgraft_time_ns now_ns)
{
    ask->searching_since_ns = ask->searching_since_ns != 0 ? ask->searching_since_ns : now_ns;
    const dgraft_time_ns load_ns = SEARCH_PER_ASK_NS + (dgraft_time_ns)ask->payload_bytes * WAIT_PER_BYTE_NS;
    const dgraft_time_ns least_ns = SEARCH_MIN_NS + client->ask_count * load_ns;
    const dgraft_time_ns share_ns = (now_ns - ask->searching_since_ns) / 16;
    const dgraft_time_ns pause_ns = share_ns > least_ns ? share_ns : least_ns;
    return now_ns + (pause_ns < SEARCH_MAX_NS ? pause_ns : SEARCH_MAX_NS);
}

/* Makes the transport report if the port at this address is closed. */
static void watch_port(struct kv_client *client, const struct dgraft_address *address)
{
    char text[DGRAFT_ADDRESS_TEXT_BYTES];
    const struct dgraft_transport_ops *ops = client->transport->ops;
    if (ops->port_report != NULL && !dgraft_address_equal(&client->watched, address)) {
        dgraft_address_text(address, text, sizeof text);
        (void)ops->port_report(client->transport, 0); /* forgets the news about the last address */
        client->watched = ops->peer_add(client->transport, WATCHED, text) == DGRAFT_OK ? *address : client->watched;
    }
}

/* Shortens the wait for a server whose port is closed. The report may be forged, so it changes only when the next
 * server is tried: an answer still counts. */
static void leave_closed_port(struct kv_client *client, dgraft_time_ns now_ns)
{
    if (client->watched.size == 0 ||
        client->transport->ops->port_report(client->transport, WATCHED) == DGRAFT_PORT_NO_NEWS) {
        return;
    }
    for (unsigned i = 0; i < client->ask_count; i++) {
        struct kv_ask *ask = client->asks[i];
        if (ask->awaiting && ask->server == KV_LEADER &&
            dgraft_client_server_address(&client->servers[ask->sent_to], &client->watched) == (int)ask->sent_address) {
            const dgraft_time_ns at_ns = dgraft_client_search_at(client, ask, now_ns);
            ask->retry_at_ns = at_ns < ask->retry_at_ns ? at_ns : ask->retry_at_ns;
            client->servers[ask->sent_to].fragment_at_ns = 0;
        }
    }
}

/* A process that dies with a request in hand causes no report about its port: only another datagram does. So a lasting
 * client sends one for a try whose answer is late. Returns when that is due; UINT64_MAX: never. */
static dgraft_time_ns test_port(struct kv_client *client, const struct kv_ask *ask, dgraft_time_ns now_ns)
{
    const dgraft_time_ns late_ns = ask->sent_at_ns + LATE_NS + 2 * client->trip_ns;
    if (client->life != KV_LASTING || client->watched.size == 0 || !ask->awaiting ||
        client->port_tested_at_ns >= ask->sent_at_ns + LATE_NS) {
        return UINT64_MAX;
    }
    const dgraft_time_ns spaced_ns = client->port_tested_at_ns + LATE_NS;
    const dgraft_time_ns due_ns = late_ns > spaced_ns ? late_ns : spaced_ns;
    if (now_ns < due_ns) {
        return due_ns;
    }
    client->port_tested_at_ns = now_ns;
    dgraft_client_status_poll_port(client, &client->watched);
    return UINT64_MAX;
}

void dgraft_client_send(struct kv_client *client, struct kv_ask *ask, dgraft_time_ns now_ns)
{
    static const uint8_t zeros[8];
    ask->may_be_done = ask->may_be_done || (ask->awaiting && !ask->opens && !ask->checks);
    if (client->servers[client->target].address_count == 0) {
        dgraft_client_aim_next(client, now_ns);
    }
    ask->sent_to = ask->server == KV_LEADER ? client->target : (unsigned)ask->server;
    ask->sent_at_ns = now_ns;
    struct kv_server *server = &client->servers[ask->sent_to];
    if (server->address_count == 0 || (server->lookup != NULL && now_ns < client->names_until_ns)) {
        ask->awaiting = false;
        ask->retry_at_ns = now_ns + NAME_WAIT_NS;
        return;
    }
    ask->sent_address = server->address;
    if (server->unanswered_since_ns[server->address] == 0) {
        server->unanswered_since_ns[server->address] = now_ns;
    }
    ask->asked |= UINT64_C(1) << ask->sent_to;
    ask->tried |= ask->asked;
    ask->retry_at_ns = now_ns + ask->wait_ns + (dgraft_time_ns)ask->payload_bytes * WAIT_PER_BYTE_NS;
    ask->wait_ns = ask->wait_ns * 2 < WAIT_MAX_NS ? ask->wait_ns * 2 : WAIT_MAX_NS;
    const uint32_t payload_bytes = sent_bytes(ask);
    const struct iovec pieces[3] = {{.iov_base = ask->head, .iov_len = ask->head_bytes},
                                    {.iov_base = (void *)(uintptr_t)ask->payload, .iov_len = payload_bytes},
                                    {.iov_base = (void *)(uintptr_t)zeros, .iov_len = ask->padding}};
    const struct dgraft_address *address = &server->addresses[ask->sent_address];
    enum dgraft_status status;
    if (ask->server == KV_LEADER) {
        watch_port(client, address);
    }
    ask->checks = dgraft_client_check_is_due(client, ask, now_ns);
    if (ask->checks) {
        dgraft_client_check_begin(client, ask);
        ask->awaiting = true;
        return;
    }
    ask->silent |= ask->probed ? 0 : UINT64_C(1) << ask->sent_to;
    if (!ask->sent && ask->kind == CALLER_SUBMIT) {
        ask->first_sent_at_ns = kv_client_session_now(client);
    }
    ask->sent = ask->sent || !ask->opens;
    if (!needs_fragments(client, ask)) {
        struct dgraft_outgoing outgoing = {
            .address = *address, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = pieces, .piece_count = 3};
        status = client->transport->ops->send(client->transport, &outgoing);
    } else {
        status = dgraft_fragments_send(client->fragments, now_ns, address, ask->sequence, pieces, 3);
        client->fragments_at_ns = 0;
    }
    ask->awaiting = status == DGRAFT_OK; /* otherwise nothing was sent, and the retry comes anyway */
}

void dgraft_client_resend(struct kv_client *client, dgraft_time_ns now_ns)
{
    for (unsigned i = 0; i < client->ask_count; i++) {
        struct kv_ask *ask = client->asks[i];
        if (ask->name == client->id) { /* a change stays in its session */
            dgraft_client_encode(client, ask);
        }
        ask->wait_ns = KV_WAIT_FIRST_NS;
        dgraft_client_send(client, ask, now_ns);
    }
}

/* Returns whether another change may begin in the session, or may open one. */
static bool session_has_free_slot(const struct kv_client *client)
{
    for (unsigned i = 0; i < client->ask_count; i++) {
        const struct kv_ask *ask = client->asks[i];
        if (ask->opens || (ask->name == client->session && client->sequence - ask->sequence >= SPAN_MAX)) {
            return false;
        }
    }
    return true;
}

/* Gives a new request its sequence, and decides whether it opens a session. */
static void number_ask(struct kv_client *client, struct kv_ask *ask)
{
    /* A caller leaves more of the session's time, so that a retry has five minutes after the call's own timeout. */
    const dgraft_time_ns idle_ns =
        client->close_kind == CALLER_CLOSE ? CALLER_SESSION_NS / 3 : KV_SESSION_TIMEOUT_NS / 2;
    if (kv_client_session_now(client) - client->used_at_ns > idle_ns) {
        client->session = 0; /* it may end at any time, and its answers with it */
    }
    if (kv_kind_is_command(ask->kind) &&
        (client->session == 0 || dgraft_session_token(client->sequence + 1) != client->token)) {
        client->session = 0; /* this request opens one, with a block of sequences of its own */
        client->sequence = dgraft_session_next_block(client->sequence);
        client->token = dgraft_session_token(client->sequence);
    }
    ask->sequence = ++client->sequence;
    ask->version = client->version;
}

bool dgraft_client_begin(struct kv_client *client, struct kv_ask *ask)
{
    const dgraft_time_ns now = kv_client_now(client);
    const bool is_retry = ask->retried.session != 0;
    const bool needs_slot = kv_kind_is_command(ask->kind) && !is_retry;
    if (client->ask_count == KV_ASKS_MAX || (needs_slot && !session_has_free_slot(client))) {
        return false;
    }
    if (client->ask_count == 0 && now - client->emptied_at_ns > WAIT_MAX_NS) {
        dgraft_client_receive(client, now); /* old answers, so that new ones count as fresh */
    }
    if (is_retry) {
        ask->name = ask->retried.session;
        ask->sequence = ask->retried.sequence;
        ask->version = (uint32_t)ask->retried.version;
        ask->opens = false;
    } else {
        number_ask(client, ask);
    }
    if (ask->version_field != NULL) {
        dgraft_put_u32(ask->version_field, ask->version);
    }
    ask->fate = KV_UNDER_WAY;
    ask->verdict = KV_VERDICT_NONE;
    ask->answer = NULL;
    ask->answer_bytes = 0;
    ask->buffer = NULL;
    ask->deadline_ns = ask->until_ns != 0 ? ask->until_ns : now + client->timeout_ns - client->waited_ns;
    ask->probe_at_ns = now + (ask->deadline_ns > now ? ask->deadline_ns - now : 0) / 2;
    if (ask->probe_at_ns + PROBE_NS < ask->deadline_ns) {
        ask->probe_at_ns = ask->deadline_ns - PROBE_NS;
    }
    ask->probed = ask->kind == DGRAFT_ADMIN_STATUS;
    ask->silent = 0;
    ask->wait_ns = KV_WAIT_FIRST_NS;
    ask->searching_since_ns = 0;
    ask->declined_since_ns = 0;
    ask->rebuffs = 0;
    ask->asked = 0;
    ask->tried = 0;
    ask->awaiting = false;
    ask->checks = false;
    ask->foreign = false;
    ask->answered = false;
    ask->sent = is_retry;
    ask->name_moved = false;
    ask->timed_out = false;
    ask->may_be_done = is_retry;
    dgraft_client_encode(client, ask);
    dgraft_client_status_poll_resume(client, now);
    client->asks[client->ask_count++] = ask;
    if (ask->kind == DGRAFT_ADMIN_STATUS) {
        dgraft_client_status_poll_expect(client, now);
    }
    dgraft_client_servers_refresh(client, now);
    dgraft_client_send(client, ask, now);
    return true;
}

/* If the server has sent nothing since the request, moves on to its next address, or to another server. A server that
 * is alive, but slow, is asked again. */
static void leave_silent_address(struct kv_client *client, struct kv_ask *ask, dgraft_time_ns now_ns)
{
    struct kv_server *server = &client->servers[ask->sent_to];
    if (!ask->awaiting || server->heard_at_ns >= ask->sent_at_ns) {
        return;
    }
    dgraft_client_look_up(client, server, KV_NAME_DOUBTED_NS, now_ns);
    if (dgraft_client_server_silent(server, ask->sent_address, now_ns)) {
        ask->wait_ns = KV_WAIT_FIRST_NS;
    } else if (ask->server == KV_LEADER) {
        ask->wait_ns = KV_WAIT_FIRST_NS;
        if (ask->sent_to == client->target) { /* otherwise another request has already changed the target */
            dgraft_client_aim_next(client, now_ns);
        }
    }
}

/* On a slow link, a server cannot answer before a transfer has ended, so its silence counts from the last fragment. A
 * large request is not repeated meanwhile: acknowledgements of its copies would hide a server that never answers. */
static void retry_ask(struct kv_client *client, struct kv_ask *ask, dgraft_time_ns now_ns)
{
    const struct kv_server *server = &client->servers[ask->sent_to];
    const dgraft_time_ns silent_at_ns =
        server->fragment_at_ns + KV_WAIT_FIRST_NS + (dgraft_time_ns)ask->payload_bytes * WAIT_PER_BYTE_NS;
    if (!ask->awaiting || now_ns >= silent_at_ns) {
        leave_silent_address(client, ask, now_ns);
    } else if (needs_fragments(client, ask) && !ask->checks && server->heard_at_ns <= ask->sent_at_ns) {
        ask->retry_at_ns = silent_at_ns;
        return;
    }
    dgraft_client_send(client, ask, now_ns);
}

/* Calls may be too short for a second try, so their silence adds up, and the next call begins at another server. A try
 * that was sent just before its deadline says nothing about the server. */
static void move_on_at_deadline(struct kv_client *client, struct kv_ask *ask, dgraft_time_ns now_ns)
{
    const struct kv_server *server = &client->servers[ask->sent_to];
    const dgraft_time_ns since_ns = server->unanswered_since_ns[ask->sent_address];
    if (server->foreign || (since_ns != 0 && now_ns - since_ns >= KV_WAIT_FIRST_NS)) {
        leave_silent_address(client, ask, now_ns);
    }
}

/* Ends a request to a server whose name does not exist. Returns whether it has ended. */
static bool end_nameless(struct kv_client *client, struct kv_ask *ask)
{
    const struct kv_server *server = ask->server == KV_LEADER ? NULL : &client->servers[ask->server];
    if (server == NULL || server->address_count > 0 || server->lookup_why[0] == '\0') {
        return false;
    }
    dgraft_client_finish(client, ask, KV_UNREACHABLE, "%s", server->lookup_why);
    return true;
}

/* Ends requests whose time is up, and repeats those that are due. Returns when the next one is due. */
static dgraft_time_ns asks_wake(struct kv_client *client, dgraft_time_ns now_ns)
{
    dgraft_time_ns next = UINT64_MAX;
    for (unsigned i = 0; i < client->ask_count;) {
        struct kv_ask *ask = client->asks[i];
        if ((now_ns >= ask->retry_at_ns || now_ns >= ask->deadline_ns) &&
            dgraft_client_socket_renew(client, ask, now_ns)) {
            dgraft_client_resend(client, now_ns);
            next = now_ns;
        }
        if (now_ns >= ask->deadline_ns) {
            move_on_at_deadline(client, ask, now_ns);
            dgraft_client_expire(client, ask); /* removes it from the list */
            continue;
        }
        if (end_nameless(client, ask)) {
            continue;
        }
        if (!ask->probed && now_ns >= ask->probe_at_ns) {
            dgraft_client_probe(client, ask, now_ns);
        }
        if (now_ns >= ask->retry_at_ns) {
            retry_ask(client, ask, now_ns);
        }
        const dgraft_time_ns test_ns = test_port(client, ask, now_ns);
        next = test_ns < next ? test_ns : next;
        next = ask->retry_at_ns < next ? ask->retry_at_ns : next;
        const dgraft_time_ns end_ns = ask->probed ? ask->deadline_ns : ask->probe_at_ns;
        next = end_ns < next ? end_ns : next;
        i++;
    }
    return next;
}

/* Does everything that is due. Returns when the next thing is. */
static dgraft_time_ns send_due(struct kv_client *client, dgraft_time_ns now_ns)
{
    client->waited_ns = 0;
    dgraft_client_servers_wake(client, now_ns);
    const dgraft_time_ns status_poll_ns = dgraft_client_status_poll_wake(client, now_ns);
    const dgraft_time_ns asks_ns = asks_wake(client, now_ns);
    if (now_ns >= client->fragments_at_ns) {
        client->fragments_at_ns = dgraft_fragments_wake(client->fragments, now_ns);
    }
    client->transport->ops->flush(client->transport);
    const dgraft_time_ns until_ns = status_poll_ns < asks_ns ? status_poll_ns : asks_ns;
    return client->fragments_at_ns < until_ns ? client->fragments_at_ns : until_ns;
}

static void receive_all(struct kv_client *client)
{
    const dgraft_time_ns now_ns = kv_client_now(client);
    dgraft_client_receive(client, now_ns);
    leave_closed_port(client, now_ns);
    client->transport->ops->flush(client->transport); /* acknowledgements of fragments */
}

dgraft_time_ns dgraft_client_step(struct kv_client *client)
{
    receive_all(client);
    return send_due(client, kv_client_now(client));
}

void dgraft_client_turn(struct kv_client *client, dgraft_time_ns wait_ns)
{
    const dgraft_time_ns now = kv_client_now(client);
    const unsigned under_way = client->ask_count;
    const dgraft_time_ns until = send_due(client, now);
    if (client->ask_count == 0) {
        return;
    }
    dgraft_time_ns wait = until > now && client->ask_count == under_way ? until - now : 0;
    wait = wait < wait_ns ? wait : wait_ns;
    wait = (wait + NS_PER_MS - 1) / NS_PER_MS;
    struct pollfd ready[2] = {{.fd = client->transport->ops->descriptor(client->transport), .events = POLLIN},
                              {.fd = client->interrupt, .events = POLLIN}};
    (void)poll(ready, 2, wait < 60000 ? (int)wait : 60000);
    if (ready[1].revents != 0) {
        eventfd_t count;
        (void)eventfd_read(client->interrupt, &count);
    }
    receive_all(client);
}

void dgraft_client_linger(struct kv_client *client)
{
    const struct kv_status_poll *status_poll = &client->status_poll;
    struct pollfd ready = {.fd = client->transport->ops->descriptor(client->transport), .events = POLLIN};
    dgraft_time_ns now_ns = kv_client_now(client);
    while (status_poll->unanswered > 0 && now_ns < status_poll->answered_by_ns) {
        (void)poll(&ready, 1, (int)((status_poll->answered_by_ns - now_ns + NS_PER_MS - 1) / NS_PER_MS));
        now_ns = kv_client_now(client);
        dgraft_client_receive(client, now_ns);
        (void)dgraft_fragments_wake(client->fragments, now_ns);
        client->transport->ops->flush(client->transport);
    }
}

void dgraft_client_interrupt_by(struct kv_client *client, int descriptor)
{
    client->interrupt = descriptor;
}

void dgraft_client_flush(struct kv_client *client)
{
    client->transport->ops->flush(client->transport);
}

void dgraft_client_call(struct kv_client *client, struct kv_ask *ask)
{
    bool begun = dgraft_client_begin(client, ask);
    assert(begun); /* no other request is under way */
    (void)begun;
    while (ask->fate == KV_UNDER_WAY) {
        dgraft_client_turn(client, UINT64_MAX);
    }
}

bool dgraft_client_ask_timed_out(const struct kv_ask *ask)
{
    return ask->timed_out;
}

void dgraft_client_ask_clear(struct kv_ask *ask)
{
    dgraft_buffer_release(ask->buffer);
    ask->buffer = NULL;
    ask->answer = NULL;
}

/* The client (client_engine.h): opening and closing, and when requests are sent, repeated and given up. */
#include "client_state.h"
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

#define WAIT_MAX_NS           NS_PER_S
#define NAME_WAIT_NS          (5 * NS_PER_MS)   /* how often to look whether a server's name has been found */
#define PROBE_NS              (500 * NS_PER_MS) /* how long before the deadline silent servers are probed */
#define LATE_NS               (10 * NS_PER_MS)  /* an answer is late after this, and two round trips */
#define WAIT_PER_BYTE_NS      125u              /* 8 MB/s: additional time for a large value */
#define SEARCH_MIN_NS         (2 * NS_PER_MS)
#define SEARCH_MAX_NS         (320 * NS_PER_MS)
#define SEARCH_PER_REQUEST_NS (NS_PER_MS / 10)
#define SEPARATORS            ", \t\r\n\v\f"
#define WATCHED               1u /* the transport's id for `watched` */
#define SPAN_MAX              (KV_SESSION_WINDOW / 2)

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
        snprintf(why, why_bytes, "the system gives no random numbers: %s", strerror(errno));
        return DGRAFT_STATUS_IO;
    }
    client->id |= UINT64_C(1) << 63; /* no session has such an id */
    client->sequence = dgraft_session_random_block(client->sequence);
    return DGRAFT_OK;
}

enum dgraft_status dgraft_client_open_with(const struct client_config *options, struct client_engine **out, char *why,
                                           size_t why_bytes)
{
    struct client_engine *client = calloc(1, sizeof *client);
    if (client == NULL) {
        snprintf(why, why_bytes, "out of memory");
        return DGRAFT_STATUS_NO_MEMORY;
    }
    client->host = options->host;
    client->mode = options->mode;
    client->timeout_ns = options->timeout_ns;
    client->interrupt = -1;
    client->version = 1;
    const dgraft_time_ns begun_ns = client_now(client);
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
                                      struct client_engine **out, char *why, size_t why_bytes)
{
    const struct client_config options = {servers, key_file, timeout_ns, CLIENT_BRIEF, dgraft_client_system_host()};
    return dgraft_client_open_with(&options, out, why, why_bytes);
}

/* Closes the session. If the message is lost or not understood, the session ends by its timeout. */
static void close_session(struct client_engine *client)
{
    struct client_request goodbye = {
        .kind = client->close_kind, .server = CLIENT_LEADER, .sequence = ++client->sequence};
    dgraft_client_encode(client, &goodbye);
    dgraft_client_send(client, &goodbye, client_now(client));
    client->transport->ops->flush(client->transport);
}

void dgraft_client_close(struct client_engine *client)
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

static bool needs_fragments(const struct client_engine *client, const struct client_request *request)
{
    return !request->opens &&
           request->head_bytes + request->payload_bytes + request->padding > client->transport->datagram_bytes_max;
}

/* Stops sending a request that has ended, except to servers to which another one may be under way. */
static void cancel_transfers(struct client_engine *client, const struct client_request *ended)
{
    uint64_t unused = needs_fragments(client, ended) ? ended->asked : 0;
    for (unsigned i = 0; i < client->request_count && unused != 0; i++) {
        unused &= needs_fragments(client, client->requests[i]) ? ~client->requests[i]->asked : UINT64_MAX;
    }
    for (unsigned i = 0; i < client->server_count; i++) {
        for (unsigned j = 0; (unused >> i & 1) != 0 && j < client->servers[i].address_count; j++) {
            dgraft_fragments_cancel(client->fragments, &client->servers[i].addresses[j]);
        }
    }
}

void dgraft_client_finish(struct client_engine *client, struct client_request *request, enum client_outcome_state fate,
                          const char *format, ...)
{
    unsigned index = 0;
    while (index < client->request_count && client->requests[index] != request) {
        index++;
    }
    assert(index < client->request_count);
    memmove(&client->requests[index], &client->requests[index + 1],
            (client->request_count - index - 1) * sizeof(client->requests[0]));
    client->request_count--;
    cancel_transfers(client, request);
    request->fate = fate;
    if (request->kind == CALLER_SUBMIT && request->session == client->session &&
        dgraft_client_kv_end(request) == DGRAFT_KV_UNKNOWN) {
        client->session = 0; /* it stays open for the retries, and later commands cannot make it forget this one */
    }
    request->why[0] = 0;
    if (format != NULL) {
        va_list arguments;
        va_start(arguments, format);
        vsnprintf(request->why, sizeof request->why, format, arguments);
        va_end(arguments);
    }
}

void dgraft_client_drop(struct client_engine *client, struct client_request *request)
{
    if (request->fate == CLIENT_UNDER_WAY) {
        dgraft_client_finish(client, request, CLIENT_UNKNOWN, "given up");
    }
}

/* A caller's OPEN has the head of its command, which names the program. */
static uint32_t sent_bytes(const struct client_request *request)
{
    if (!request->opens) {
        return request->payload_bytes;
    }
    return request->kind == CALLER_SUBMIT ? CALLER_HEAD_BYTES : 0;
}

/* Chooses the session of a request, or the client's number. */
static void choose_session(const struct client_engine *client, struct client_request *request)
{
    const bool is_command = kv_kind_is_command(request->kind);
    if (is_command && request->sent) {
        return; /* in another session it could be applied twice */
    }
    /* While another cluster may take over, a command waits for an OPEN's answer. Once sent, it would be in doubt. */
    request->opens = is_command && (client->session == 0 || client->status_poll.successor_since_ns != 0);
    request->session = (is_command && !request->opens) || kv_kind_closes(request->kind) ? client->session : client->id;
}

void dgraft_client_encode(const struct client_engine *client, struct client_request *request)
{
    /* A server drops a request that names another cluster. */
    const struct dgraft_frame_header header = {.cluster =
                                                   request->server == CLIENT_LEADER ? client->cluster.number : 0};
    choose_session(client, request);
    const struct dgraft_client_request wire = {.client = request->session,
                                               .sequence = request->sequence,
                                               .payload = request->payload,
                                               .payload_bytes = sent_bytes(request),
                                               .kind = client_sent_kind(request)};
    request->head_bytes = dgraft_frame_encode_request(&header, &wire, request->head, &request->padding);
}

/* The pause is a sixteenth of the search so far, so a request goes on soon after an election of any length, and a
 * cluster without a leader is not flooded. Many or large requests pause longer. */
dgraft_time_ns dgraft_client_search_at(const struct client_engine *client, struct client_request *request,
                                       dgraft_time_ns now_ns)
{
    request->searching_since_ns = request->searching_since_ns != 0 ? request->searching_since_ns : now_ns;
    const dgraft_time_ns load_ns = SEARCH_PER_REQUEST_NS + (dgraft_time_ns)request->payload_bytes * WAIT_PER_BYTE_NS;
    const dgraft_time_ns least_ns = SEARCH_MIN_NS + client->request_count * load_ns;
    const dgraft_time_ns share_ns = (now_ns - request->searching_since_ns) / 16;
    const dgraft_time_ns pause_ns = share_ns > least_ns ? share_ns : least_ns;
    return now_ns + (pause_ns < SEARCH_MAX_NS ? pause_ns : SEARCH_MAX_NS);
}

/* Makes the transport report if the port at this address is closed. */
static void watch_port(struct client_engine *client, const struct dgraft_address *address)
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
static void leave_closed_port(struct client_engine *client, dgraft_time_ns now_ns)
{
    if (client->watched.size == 0 ||
        client->transport->ops->port_report(client->transport, WATCHED) == DGRAFT_PORT_NO_NEWS) {
        return;
    }
    for (unsigned i = 0; i < client->request_count; i++) {
        struct client_request *request = client->requests[i];
        if (request->awaiting && request->server == CLIENT_LEADER &&
            dgraft_client_server_address(&client->servers[request->sent_to], &client->watched) ==
                (int)request->sent_address) {
            const dgraft_time_ns at_ns = dgraft_client_search_at(client, request, now_ns);
            request->retry_at_ns = at_ns < request->retry_at_ns ? at_ns : request->retry_at_ns;
            client->servers[request->sent_to].fragment_at_ns = 0;
        }
    }
}

/* A process that dies with a request in hand causes no report about its port: only another datagram does. So a lasting
 * client sends one for a try whose answer is late. Returns when that is due; UINT64_MAX: never. */
static dgraft_time_ns test_port(struct client_engine *client, const struct client_request *request,
                                dgraft_time_ns now_ns)
{
    const dgraft_time_ns late_ns = request->sent_at_ns + LATE_NS + 2 * client->rtt_ns;
    if (client->mode != CLIENT_LASTING || client->watched.size == 0 || !request->awaiting ||
        client->port_tested_at_ns >= request->sent_at_ns + LATE_NS) {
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

void dgraft_client_send(struct client_engine *client, struct client_request *request, dgraft_time_ns now_ns)
{
    static const uint8_t zeros[8];
    request->may_be_done = request->may_be_done || (request->awaiting && !request->opens && !request->checks);
    if (client->servers[client->target].address_count == 0) {
        dgraft_client_aim_next(client, now_ns);
    }
    request->sent_to = request->server == CLIENT_LEADER ? client->target : (unsigned)request->server;
    request->sent_at_ns = now_ns;
    struct client_server *server = &client->servers[request->sent_to];
    if (server->address_count == 0 || (server->lookup != NULL && now_ns < client->names_until_ns)) {
        request->awaiting = false;
        request->retry_at_ns = now_ns + NAME_WAIT_NS;
        return;
    }
    request->sent_address = server->address;
    if (server->unanswered_since_ns[server->address] == 0) {
        server->unanswered_since_ns[server->address] = now_ns;
    }
    request->asked |= UINT64_C(1) << request->sent_to;
    request->tried |= request->asked;
    request->retry_at_ns = now_ns + request->wait_ns + (dgraft_time_ns)request->payload_bytes * WAIT_PER_BYTE_NS;
    request->wait_ns = request->wait_ns * 2 < WAIT_MAX_NS ? request->wait_ns * 2 : WAIT_MAX_NS;
    const uint32_t payload_bytes = sent_bytes(request);
    const struct iovec pieces[3] = {{.iov_base = request->head, .iov_len = request->head_bytes},
                                    {.iov_base = (void *)(uintptr_t)request->payload, .iov_len = payload_bytes},
                                    {.iov_base = (void *)(uintptr_t)zeros, .iov_len = request->padding}};
    const struct dgraft_address *address = &server->addresses[request->sent_address];
    enum dgraft_status status;
    if (request->server == CLIENT_LEADER) {
        watch_port(client, address);
    }
    request->checks = dgraft_client_check_is_due(client, request, now_ns);
    if (request->checks) {
        dgraft_client_check_begin(client, request);
        request->awaiting = true;
        return;
    }
    request->silent |= request->probed ? 0 : UINT64_C(1) << request->sent_to;
    if (!request->sent && request->kind == CALLER_SUBMIT) {
        request->first_sent_at_ns = client_session_now(client);
    }
    request->sent = request->sent || !request->opens;
    if (!needs_fragments(client, request)) {
        struct dgraft_outgoing outgoing = {
            .address = *address, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = pieces, .piece_count = 3};
        status = client->transport->ops->send(client->transport, &outgoing);
    } else {
        status = dgraft_fragments_send(client->fragments, now_ns, address, request->sequence, pieces, 3);
        client->fragments_at_ns = 0;
    }
    request->awaiting = status == DGRAFT_OK; /* otherwise nothing was sent, and the retry comes anyway */
}

void dgraft_client_resend(struct client_engine *client, dgraft_time_ns now_ns)
{
    for (unsigned i = 0; i < client->request_count; i++) {
        struct client_request *request = client->requests[i];
        if (request->session == client->id) { /* a change stays in its session */
            dgraft_client_encode(client, request);
        }
        request->wait_ns = CLIENT_WAIT_FIRST_NS;
        dgraft_client_send(client, request, now_ns);
    }
}

/* Returns whether another change may begin in the session, or may open one. */
static bool session_has_free_slot(const struct client_engine *client)
{
    for (unsigned i = 0; i < client->request_count; i++) {
        const struct client_request *request = client->requests[i];
        if (request->opens ||
            (request->session == client->session && client->sequence - request->sequence >= SPAN_MAX)) {
            return false;
        }
    }
    return true;
}

/* Gives a new request its sequence, and decides whether it opens a session. */
static void number_request(struct client_engine *client, struct client_request *request)
{
    /* A caller leaves more of the session's time, so that a retry has five minutes after the call's own timeout. */
    const dgraft_time_ns idle_ns =
        client->close_kind == CALLER_CLOSE ? CALLER_SESSION_NS / 3 : KV_SESSION_TIMEOUT_NS / 2;
    if (client_session_now(client) - client->used_at_ns > idle_ns) {
        client->session = 0; /* it may end at any time, and its answers with it */
    }
    if (kv_kind_is_command(request->kind) &&
        (client->session == 0 || dgraft_session_token(client->sequence + 1) != client->token)) {
        client->session = 0; /* this request opens one, with a block of sequences of its own */
        client->sequence = dgraft_session_next_block(client->sequence);
        client->token = dgraft_session_token(client->sequence);
    }
    request->sequence = ++client->sequence;
    request->version = client->version;
}

bool dgraft_client_begin(struct client_engine *client, struct client_request *request)
{
    const dgraft_time_ns now = client_now(client);
    const bool is_retry = request->retried.session != 0;
    const bool needs_slot = kv_kind_is_command(request->kind) && !is_retry;
    if (client->request_count == CLIENT_REQUESTS_MAX || (needs_slot && !session_has_free_slot(client))) {
        return false;
    }
    if (client->request_count == 0 && now - client->emptied_at_ns > WAIT_MAX_NS) {
        dgraft_client_receive(client, now); /* old answers, so that new ones count as fresh */
    }
    if (is_retry) {
        request->session = request->retried.session;
        request->sequence = request->retried.sequence;
        request->version = (uint32_t)request->retried.version;
        request->opens = false;
    } else {
        number_request(client, request);
    }
    if (request->version_field != NULL) {
        dgraft_put_u32(request->version_field, request->version);
    }
    request->fate = CLIENT_UNDER_WAY;
    request->verdict = CLIENT_VERDICT_NONE;
    request->answer = NULL;
    request->answer_bytes = 0;
    request->buffer = NULL;
    request->deadline_ns = request->until_ns != 0 ? request->until_ns : now + client->timeout_ns - client->waited_ns;
    request->probe_at_ns = now + (request->deadline_ns > now ? request->deadline_ns - now : 0) / 2;
    if (request->probe_at_ns + PROBE_NS < request->deadline_ns) {
        request->probe_at_ns = request->deadline_ns - PROBE_NS;
    }
    request->probed = request->kind == DGRAFT_ADMIN_STATUS;
    request->silent = 0;
    request->wait_ns = CLIENT_WAIT_FIRST_NS;
    request->searching_since_ns = 0;
    request->declined_since_ns = 0;
    request->rejections = 0;
    request->asked = 0;
    request->tried = 0;
    request->awaiting = false;
    request->checks = false;
    request->foreign = false;
    request->answered = false;
    request->sent = is_retry;
    request->name_moved = false;
    request->timed_out = false;
    request->may_be_done = is_retry;
    dgraft_client_encode(client, request);
    dgraft_client_status_poll_resume(client, now);
    client->requests[client->request_count++] = request;
    if (request->kind == DGRAFT_ADMIN_STATUS) {
        dgraft_client_status_poll_expect(client, now);
    }
    dgraft_client_servers_refresh(client, now);
    dgraft_client_send(client, request, now);
    return true;
}

/* If the server has sent nothing since the request, moves on to its next address, or to another server. A server that
 * is alive, but slow, is asked again. */
static void leave_silent_address(struct client_engine *client, struct client_request *request, dgraft_time_ns now_ns)
{
    struct client_server *server = &client->servers[request->sent_to];
    if (!request->awaiting || server->heard_at_ns >= request->sent_at_ns) {
        return;
    }
    dgraft_client_look_up(client, server, CLIENT_NAME_DOUBTED_NS, now_ns);
    if (dgraft_client_server_silent(server, request->sent_address, now_ns)) {
        request->wait_ns = CLIENT_WAIT_FIRST_NS;
    } else if (request->server == CLIENT_LEADER) {
        request->wait_ns = CLIENT_WAIT_FIRST_NS;
        if (request->sent_to == client->target) { /* otherwise another request has already changed the target */
            dgraft_client_aim_next(client, now_ns);
        }
    }
}

/* On a slow link, a server cannot answer before a transfer has ended, so its silence counts from the last fragment. A
 * large request is not repeated meanwhile: acknowledgements of its copies would hide a server that never answers. */
static void retry_request(struct client_engine *client, struct client_request *request, dgraft_time_ns now_ns)
{
    const struct client_server *server = &client->servers[request->sent_to];
    const dgraft_time_ns silent_at_ns =
        server->fragment_at_ns + CLIENT_WAIT_FIRST_NS + (dgraft_time_ns)request->payload_bytes * WAIT_PER_BYTE_NS;
    if (!request->awaiting || now_ns >= silent_at_ns) {
        leave_silent_address(client, request, now_ns);
    } else if (needs_fragments(client, request) && !request->checks && server->heard_at_ns <= request->sent_at_ns) {
        request->retry_at_ns = silent_at_ns;
        return;
    }
    dgraft_client_send(client, request, now_ns);
}

/* Calls may be too short for a second try, so their silence adds up, and the next call begins at another server. A try
 * that was sent just before its deadline says nothing about the server. */
static void move_on_at_deadline(struct client_engine *client, struct client_request *request, dgraft_time_ns now_ns)
{
    const struct client_server *server = &client->servers[request->sent_to];
    const dgraft_time_ns since_ns = server->unanswered_since_ns[request->sent_address];
    if (server->foreign || (since_ns != 0 && now_ns - since_ns >= CLIENT_WAIT_FIRST_NS)) {
        leave_silent_address(client, request, now_ns);
    }
}

/* Ends a request to a server whose name does not exist. Returns whether it has ended. */
static bool end_nameless(struct client_engine *client, struct client_request *request)
{
    const struct client_server *server = request->server == CLIENT_LEADER ? NULL : &client->servers[request->server];
    if (server == NULL || server->address_count > 0 || server->lookup_why[0] == '\0') {
        return false;
    }
    dgraft_client_finish(client, request, CLIENT_UNREACHABLE, "%s", server->lookup_why);
    return true;
}

/* Ends requests whose time is up, and repeats those that are due. Returns when the next one is due. */
static dgraft_time_ns wake_requests(struct client_engine *client, dgraft_time_ns now_ns)
{
    dgraft_time_ns next = UINT64_MAX;
    for (unsigned i = 0; i < client->request_count;) {
        struct client_request *request = client->requests[i];
        if ((now_ns >= request->retry_at_ns || now_ns >= request->deadline_ns) &&
            dgraft_client_socket_renew(client, request, now_ns)) {
            dgraft_client_resend(client, now_ns);
            next = now_ns;
        }
        if (now_ns >= request->deadline_ns) {
            move_on_at_deadline(client, request, now_ns);
            dgraft_client_expire(client, request); /* removes it from the list */
            continue;
        }
        if (end_nameless(client, request)) {
            continue;
        }
        if (!request->probed && now_ns >= request->probe_at_ns) {
            dgraft_client_probe(client, request, now_ns);
        }
        if (now_ns >= request->retry_at_ns) {
            retry_request(client, request, now_ns);
        }
        const dgraft_time_ns test_ns = test_port(client, request, now_ns);
        next = test_ns < next ? test_ns : next;
        next = request->retry_at_ns < next ? request->retry_at_ns : next;
        const dgraft_time_ns end_ns = request->probed ? request->deadline_ns : request->probe_at_ns;
        next = end_ns < next ? end_ns : next;
        i++;
    }
    return next;
}

/* Does everything that is due. Returns when the next thing is. */
static dgraft_time_ns send_due(struct client_engine *client, dgraft_time_ns now_ns)
{
    client->waited_ns = 0;
    dgraft_client_servers_wake(client, now_ns);
    const dgraft_time_ns status_poll_ns = dgraft_client_status_poll_wake(client, now_ns);
    const dgraft_time_ns requests_ns = wake_requests(client, now_ns);
    if (now_ns >= client->fragments_at_ns) {
        client->fragments_at_ns = dgraft_fragments_wake(client->fragments, now_ns);
    }
    client->transport->ops->flush(client->transport);
    const dgraft_time_ns until_ns = status_poll_ns < requests_ns ? status_poll_ns : requests_ns;
    return client->fragments_at_ns < until_ns ? client->fragments_at_ns : until_ns;
}

static void receive_all(struct client_engine *client)
{
    const dgraft_time_ns now_ns = client_now(client);
    dgraft_client_receive(client, now_ns);
    leave_closed_port(client, now_ns);
    client->transport->ops->flush(client->transport); /* acknowledgements of fragments */
}

dgraft_time_ns dgraft_client_step(struct client_engine *client)
{
    receive_all(client);
    return send_due(client, client_now(client));
}

void dgraft_client_turn(struct client_engine *client, dgraft_time_ns wait_ns)
{
    const dgraft_time_ns now = client_now(client);
    const unsigned under_way = client->request_count;
    const dgraft_time_ns until = send_due(client, now);
    if (client->request_count == 0) {
        return;
    }
    dgraft_time_ns wait = until > now && client->request_count == under_way ? until - now : 0;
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

void dgraft_client_linger(struct client_engine *client)
{
    const struct client_status_poll *status_poll = &client->status_poll;
    struct pollfd ready = {.fd = client->transport->ops->descriptor(client->transport), .events = POLLIN};
    dgraft_time_ns now_ns = client_now(client);
    while (status_poll->unanswered > 0 && now_ns < status_poll->answered_by_ns) {
        (void)poll(&ready, 1, (int)((status_poll->answered_by_ns - now_ns + NS_PER_MS - 1) / NS_PER_MS));
        now_ns = client_now(client);
        dgraft_client_receive(client, now_ns);
        (void)dgraft_fragments_wake(client->fragments, now_ns);
        client->transport->ops->flush(client->transport);
    }
}

void dgraft_client_interrupt_by(struct client_engine *client, int descriptor)
{
    client->interrupt = descriptor;
}

void dgraft_client_flush(struct client_engine *client)
{
    client->transport->ops->flush(client->transport);
}

void dgraft_client_call(struct client_engine *client, struct client_request *request)
{
    bool begun = dgraft_client_begin(client, request);
    assert(begun); /* no other request is under way */
    (void)begun;
    while (request->fate == CLIENT_UNDER_WAY) {
        dgraft_client_turn(client, UINT64_MAX);
    }
}

bool dgraft_client_timed_out(const struct client_request *request)
{
    return request->timed_out;
}

void dgraft_client_clear(struct client_request *request)
{
    dgraft_buffer_release(request->buffer);
    request->buffer = NULL;
    request->answer = NULL;
}

/* Mends the loss of a busy client's request or answer, long before the next attempt: if an answer is late
 * (probe_timer.h), the same request goes to the same address again.
 *
 * A copy is a duplicate such as the network makes. It is no attempt, so it puts nothing in doubt, and says nothing
 * against the server. */
#include "client_state.h"

#include "wire/posix/min_max.h"

#define COPIES_MAX     2u  /* of one attempt */
#define COPIES_AT_ONCE 16u /* about as many as share a datagram, and are lost together */

static struct client_copies *copies_of(struct client_engine *client, const struct client_request *request)
{
    return client_is_command(request) ? &client->command_copies : &client->read_copies;
}

void dgraft_client_copies_open(struct client_engine *client)
{
    client_list_init(&client->read_copies.awaited);
    client_list_init(&client->command_copies.awaited);
}

/* Returns whether no duplicate can put the request in doubt. raftd may refuse a change, and do its copy. */
static bool tolerates_duplicates(const struct client_engine *client, const struct client_request *request)
{
    return request->class_ == CLASS_READ || (client_is_command(request) && client->frontend->prompt_ns != 0);
}

static dgraft_time_ns last_sent_ns(const struct client_request *request)
{
    return dgraft_max(request->attempt.sent_at_ns, request->attempt.copied_at_ns);
}

/* The answer may be to an earlier attempt, so its time counts from the request's beginning. */
void dgraft_client_copies_time_answer(struct client_engine *client, const struct client_request *request,
                                      dgraft_time_ns now_ns)
{
    struct client_copies *copies = copies_of(client, request);
    probe_timer_answered(&copies->timer, dgraft_sub_or_zero(now_ns, request->begun_ns));
    copies->overtaken_ns = dgraft_max(copies->overtaken_ns, last_sent_ns(request));
}

void dgraft_client_copies_note_sent(struct client_engine *client, struct client_request *request)
{
    if (!tolerates_duplicates(client, request) || client_is_waiter(request)) {
        return;
    }
    if (client->mode != CLIENT_PERSISTENT) {
        return; /* raftctl asks particular servers, and reports their silence */
    }
    if (client->uses_tcp || dgraft_client_socket_fragments(client, request)) {
        return; /* streams and fragments mend their own losses */
    }

    client_list_append(&copies_of(client, request)->awaited, &request->attempt_link);
}

/* Returns whether the present attempt gets no more copies. */
static bool is_past_copying(const struct client_request *request, dgraft_time_ns now_ns)
{
    if (request->attempt.state != ATTEMPT_SENT || request->attempt.copies == COPIES_MAX) {
        return true;
    }
    if (request->history.name_moved) {
        return true; /* the attempt's address may be gone from the list */
    }
    return now_ns >= request->begun_ns + CLIENT_WAIT_FIRST_NS; /* from now on, further attempts do this */
}

static bool may_copy_now(struct client_engine *client, const struct client_request *request)
{
    const struct client_attempt *attempt = &request->attempt;
    if (attempt->sent_at_ns >= client->rtt_at_ns + CLIENT_WAIT_FIRST_NS) {
        return false; /* a crowd of idle clients would flood a stalled server */
    }
    if (client_server_of(client, request)->fragment_at_ns <= attempt->sent_at_ns) {
        return true;
    }

    /* Fragments have come since. An incomplete message may be this request's answer, which would travel twice. */
    struct dgraft_fragments_stats stats;
    dgraft_fragments_stats(client->socket.fragments, &stats);
    return stats.incoming_bytes == 0;
}

/* Returns the request that has waited longest for a copy; NULL: none may have one now. */
static struct client_request *next_to_copy(struct client_engine *client, struct client_copies *copies,
                                           dgraft_time_ns now_ns)
{
    while (!client_list_is_empty(&copies->awaited)) {
        struct client_request *request = CLIENT_OWNER(copies->awaited.next, struct client_request, attempt_link);
        if (!is_past_copying(request, now_ns)) {
            return may_copy_now(client, request) ? request : NULL;
        }
        client_list_remove(&request->attempt_link);
    }
    return NULL;
}

static dgraft_time_ns copy_due_ns(const struct client_copies *copies, const struct client_request *request)
{
    if (request == NULL) {
        return UINT64_MAX;
    }
    return last_sent_ns(request) + probe_timer_wait_ns(&copies->timer, CLIENT_WAIT_MAX_NS);
}

static void send_copy(struct client_engine *client, struct client_request *request, dgraft_time_ns now_ns)
{
    struct client_attempt *attempt = &request->attempt;
    const struct client_server *server = client_server_of(client, request);
    (void)dgraft_client_socket_send(client, request, &server->addresses[attempt->address], now_ns);
    dgraft_client_socket_note_port_test(client, now_ns); /* a closed port refuses the copy, too */

    attempt->copies++;
    attempt->copied_at_ns = now_ns;
    client_list_append(&copies_of(client, request)->awaited, &request->attempt_link);
}

/* All requests share the back-off, so that a stalled server gets only a few copies. Requests that a later one has
 * overtaken were lost, probably together. */
static dgraft_time_ns send_due_copies(struct client_engine *client, struct client_copies *copies, dgraft_time_ns now_ns)
{
    struct client_request *request = next_to_copy(client, copies, now_ns);
    unsigned sent = 0;
    for (; sent < COPIES_AT_ONCE && request != NULL && now_ns >= copy_due_ns(copies, request); sent++) {
        if (sent > 0 && last_sent_ns(request) >= copies->overtaken_ns) {
            break;
        }
        send_copy(client, request, now_ns);
        request = next_to_copy(client, copies, now_ns);
    }

    if (sent > 0) {
        copies->timer.probes++;
    }
    return copy_due_ns(copies, request);
}

dgraft_time_ns dgraft_client_copies_wake(struct client_engine *client, dgraft_time_ns now_ns)
{
    const dgraft_time_ns reads_ns = send_due_copies(client, &client->read_copies, now_ns);
    return dgraft_min(reads_ns, send_due_copies(client, &client->command_copies, now_ns));
}

/* Mends the loss of a busy client's request or answer, long before the next attempt: if an answer is late
 * (probe_timer.h), the same datagram goes to the same address again.
 *
 * A copy is a duplicate such as the network makes. It is no attempt, so it puts nothing in doubt, and says nothing
 * against the server. */
#include "client_state.h"

#include "min_max.h"

#define COPIES_MAX 2u /* of one attempt */

static struct probe_timer *timer_of(struct client_engine *client, const struct client_request *request)
{
    return client_is_command(request) ? &client->copies.commands : &client->copies.reads;
}

/* Returns whether no duplicate can put the request in doubt. raftd may refuse a change, and do its copy. */
static bool tolerates_duplicates(const struct client_engine *client, const struct client_request *request)
{
    return request->class_ == CLASS_READ || (client_is_command(request) && client->frontend->prompt_ns != 0);
}

/* The answer may be to an earlier attempt, so its time counts from the request's beginning. */
void dgraft_client_copies_time_answer(struct client_engine *client, const struct client_request *request,
                                      dgraft_time_ns now_ns)
{
    probe_timer_answered(timer_of(client, request), dgraft_sub_or_zero(now_ns, request->begun_ns));
}

static bool may_copy(struct client_engine *client, const struct client_request *request, dgraft_time_ns now_ns)
{
    const struct client_attempt *attempt = &request->attempt;
    if (!tolerates_duplicates(client, request) || client_is_waiter(request)) {
        return false;
    }
    if (client->mode != CLIENT_PERSISTENT) {
        return false; /* raftctl asks particular servers, and reports their silence */
    }
    if (client->uses_tcp || dgraft_client_socket_fragments(client, request)) {
        return false; /* streams and fragments mend their own losses */
    }
    if (attempt->state != ATTEMPT_SENT || attempt->copies == COPIES_MAX) {
        return false;
    }
    if (request->history.name_moved) {
        return false; /* the attempt's address may be gone from the list */
    }
    if (now_ns >= request->begun_ns + CLIENT_WAIT_FIRST_NS) {
        return false; /* from now on, further attempts do this */
    }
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

/* All requests share the back-off, so that a stalled server gets only a few copies. */
dgraft_time_ns dgraft_client_copies_wake(struct client_engine *client, struct client_request *request,
                                         dgraft_time_ns now_ns)
{
    if (!may_copy(client, request, now_ns)) {
        return UINT64_MAX;
    }

    struct client_attempt *attempt = &request->attempt;
    struct probe_timer *timer = timer_of(client, request);
    const dgraft_time_ns since_ns = dgraft_max(attempt->sent_at_ns, attempt->copied_at_ns);
    const dgraft_time_ns due_ns = since_ns + probe_timer_wait_ns(timer, CLIENT_WAIT_MAX_NS);
    if (now_ns < due_ns) {
        return due_ns;
    }

    const struct client_server *server = client_server_of(client, request);
    (void)dgraft_client_socket_send(client, request, &server->addresses[attempt->address], now_ns);
    dgraft_client_socket_note_port_test(client, now_ns); /* a closed port refuses the copy, too */
    attempt->copies++;
    attempt->copied_at_ns = now_ns;
    timer->probes++;
    return now_ns + probe_timer_wait_ns(timer, CLIENT_WAIT_MAX_NS);
}

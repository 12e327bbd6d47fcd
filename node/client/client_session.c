/* The session in which a client's commands take effect at most once, and the sequences of its requests. */
#include "client_state.h"

#include <dgraft/session_entry.h>

#define SPAN_MAX (CLIENT_SESSION_WINDOW / 2)

bool dgraft_client_session_has_room(const struct client_engine *client)
{
    for (unsigned i = 0; i < client->ordinary_count; i++) {
        const struct client_request *request = client->requests[i];
        if (request->phase == PHASE_OPENING) {
            return false; /* one request is enough to open it */
        }
        if (request->session == client->session && client->sequence - request->sequence >= SPAN_MAX) {
            return false; /* the session could forget this request if newer ones were done first */
        }
    }
    return true;
}

static bool is_session_in_use(const struct client_engine *client)
{
    for (unsigned i = 0; i < client->ordinary_count; i++) {
        if (client->requests[i]->session == client->session) {
            return true;
        }
    }
    return false;
}

/* A leader may have evicted an idle session, and a command that learns this late stays UNKNOWN for good. So the command
 * opens another session. The old one is closed, or a few slow clients would fill the table.
 *
 * No command of it is UNKNOWN, or it would have been left. None may be under way either:
 *   1. Another thread's command is applied, and the answer is lost.
 *   2. This thread closes the session, and a duplicate of that command gets NO_SESSION promptly.
 *   3. The other thread submits the command again, and it is applied twice. */
static void replace_idle_session(struct client_engine *client, dgraft_time_ns idle_ns)
{
    const dgraft_time_ns limit_ns = client->face->evictable_ns;
    if (limit_ns != 0 && idle_ns > limit_ns && client->session != 0 && !is_session_in_use(client)) {
        dgraft_client_session_close(client);
        client->session = 0;
    }
}

void dgraft_client_session_number(struct client_engine *client, struct client_request *request)
{
    const dgraft_time_ns idle_ns = client_session_now(client) - client->used_at_ns;
    if (client_is_command(request)) {
        replace_idle_session(client, idle_ns);
    }
    if (idle_ns > client->face->session_idle_ns) {
        client->session = 0; /* it may end at any time, and its answers with it */
    }

    const bool has_session = client->session != 0 && dgraft_session_token(client->sequence + 1) == client->token;
    if (client_is_command(request) && !has_session) {
        client->session = 0; /* this request opens one, with a block of sequences of its own */
        client->sequence = dgraft_session_next_block(client->sequence);
        client->token = dgraft_session_token(client->sequence);
    }

    request->sequence = ++client->sequence;
    request->version = client->version;
}

void dgraft_client_session_choose(const struct client_engine *client, struct client_request *request)
{
    if (!client_is_command(request)) {
        request->phase = PHASE_MAIN;
        request->session = request->kind == client->face->close_kind ? client->session : client->id;
    } else if (request->sent) {
        return; /* in another session it could be applied twice */
    } else if (client->session == 0 || client->status_poll.successor_since_ns != 0) {
        /* While another cluster may take over, a command waits for an OPEN's answer. Once sent, it would be in doubt. */
        request->phase = PHASE_OPENING;
        request->session = client->id;
    } else {
        request->phase = PHASE_MAIN;
        request->session = client->session;
    }
}

void dgraft_client_session_opened(struct client_engine *client, uint64_t session)
{
    if (client->session == 0) { /* otherwise the old one stays, and ends the commands in doubt */
        client->session = session;
    }
    client->used_at_ns = client_session_now(client);
}

void dgraft_client_session_used(struct client_engine *client, const struct client_request *request)
{
    if (request->session == client->session) {
        client->used_at_ns = client_session_now(client);
    }
}

void dgraft_client_session_leave(struct client_engine *client, uint64_t session)
{
    if (session == client->session) {
        client->session = 0;
    }
}

void dgraft_client_session_skip(struct client_engine *client)
{
    client->sequence += CLIENT_SESSION_WINDOW;
}

void dgraft_client_session_close(struct client_engine *client)
{
    if (client->session != 0) {
        struct client_request request = {.kind = client->face->close_kind, .server = CLIENT_LEADER};
        dgraft_client_send_once(client, &request, client_now(client));
    }
}

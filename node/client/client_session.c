/* The session in which a client's commands take effect at most once, and the sequences of its requests. */
#include "client_state.h"

#include <dgraft/session_entry.h>

static bool is_session_in_use(const struct client_engine *client)
{
    for (const struct client_request *request = NULL; (request = client_next_basic(client, request)) != NULL;) {
        if (request->session == client->session) {
            return true;
        }
    }
    return false;
}

/* Returns false if the session could forget a command under way, should a new one be done first. */
static bool has_room(const struct client_engine *client)
{
    for (const struct client_request *request = NULL; (request = client_next_basic(client, request)) != NULL;) {
        if (request->session == client->session && client->sequence - request->sequence >= CLIENT_SESSION_SPAN) {
            return false;
        }
    }
    return true;
}

static bool has_sequence_left(const struct client_engine *client)
{
    return dgraft_session_token(client->sequence + 1) == client->token;
}

/* No other request has this sequence, and it carries the token even if the block is used up. */
static uint64_t first_sequence(const struct client_engine *client)
{
    return client->token * DGRAFT_SESSION_BLOCK;
}

void dgraft_client_session_forget(struct client_engine *client)
{
    client->session = 0;
    client->token = 0;
    client->doubt_sequence = 0;
    client->is_closing = false;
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
    const dgraft_time_ns limit_ns = client->frontend->evictable_ns;
    if (limit_ns != 0 && idle_ns > limit_ns && !is_session_in_use(client)) {
        dgraft_client_session_close(client);
        dgraft_client_session_forget(client);
    }
}

static enum session_need need_new_session(struct client_engine *client)
{
    if (client->session != 0 || !has_sequence_left(client)) {
        dgraft_client_session_forget(client);
        client->sequence = dgraft_session_next_block(client->sequence);
        client->token = dgraft_session_token(client->sequence);
    }

    client->used_at_ns = client_session_now(client); /* for an answer that is read after a pause */
    return SESSION_NEEDS_OPEN;
}

/* Only a later command of its own session ends a change in doubt. So with AFTER_UNKNOWN_SKIP, that session must end
 * before another one is used. Otherwise:
 *   1. A put times out, while the network delays it.
 *   2. A later put is DONE in the next session.
 *   3. The first one arrives, and overwrites it.
 * A change that is still under way may yet come into doubt, and a CLOSE would put it there. */
static enum session_need retire_session(struct client_engine *client)
{
    if (client->frontend->after_unknown == AFTER_UNKNOWN_SKIP && is_session_in_use(client)) {
        return SESSION_NEEDS_ROOM;
    }
    if (client->doubt_sequence != 0) {
        client->is_closing = true;
        return SESSION_NEEDS_CLOSE;
    }
    return need_new_session(client);
}

enum session_need dgraft_client_session_prepare(struct client_engine *client)
{
    const dgraft_time_ns idle_ns = client_session_now(client) - client->used_at_ns;
    if (client->is_closing) {
        return SESSION_NEEDS_CLOSE;
    }
    if (client->session != 0) {
        replace_idle_session(client, idle_ns);
    }
    if (client->session == 0) {
        return need_new_session(client);
    }

    /* An idle one may end at any time, and its answers with it. */
    if (idle_ns > client->frontend->session_idle_ns || !has_sequence_left(client)) {
        return retire_session(client);
    }

    /* While another cluster may take over, a command waits for an OPEN's answer. Once sent, it would be in doubt. */
    if (client->status_poll.successor_since_ns != 0) {
        return SESSION_NEEDS_OPEN;
    }
    return has_room(client) ? SESSION_READY : SESSION_NEEDS_ROOM;
}

void dgraft_client_session_number(struct client_engine *client, struct client_request *request)
{
    if (request->class_ == CLASS_SESSION) {
        request->session = request->kind == client->frontend->close_kind ? client->session : client->id;
        request->sequence = first_sequence(client);
    } else {
        request->session = client_is_command(request) ? client->session : client->id;
        request->sequence = ++client->sequence;
    }
    request->version = client->version;
}

bool dgraft_client_session_is_for(const struct client_engine *client, uint64_t sequence)
{
    return client->token != 0 && sequence == first_sequence(client);
}

void dgraft_client_session_opened(struct client_engine *client, const struct dgraft_client_answer *answer)
{
    const bool is_awaited = answer->kind == client->frontend->open_kind && answer->client == client->id &&
                            dgraft_client_session_is_for(client, answer->sequence);
    if (is_awaited && answer->result == DGRAFT_CLIENT_OK && client->session == 0) {
        client->session = answer->index;
    }
}

void dgraft_client_session_used(struct client_engine *client, const struct client_request *request)
{
    const bool has_opened_it = request->class_ == CLASS_SESSION && request->session == client->id;
    if (request->session == client->session || has_opened_it) {
        client->used_at_ns = client_session_now(client);
    }
    if (request->session == client->session && request->sequence > client->doubt_sequence) {
        client->doubt_sequence = 0;
    }
}

void dgraft_client_session_ended(struct client_engine *client, uint64_t session)
{
    if (session == client->session) {
        dgraft_client_session_forget(client);
    }
}

void dgraft_client_session_failed(struct client_engine *client, const struct client_request *request)
{
    if (!client_is_command(request) || !request->outcome.may_have_effect || request->session != client->session) {
        return;
    }

    if (client->frontend->after_unknown == AFTER_UNKNOWN_SKIP) {
        client->sequence += CLIENT_SESSION_WINDOW;
        client->doubt_sequence = client->sequence;
    } else {
        dgraft_client_session_forget(client); /* it stays open for the retries */
    }
}

void dgraft_client_session_close(struct client_engine *client)
{
    if (client->session != 0) {
        struct client_request request = {.kind = client->frontend->close_kind,
                                         .server = CLIENT_LEADER,
                                         .session = client->session,
                                         .sequence = first_sequence(client)};
        dgraft_client_send_once(client, &request, client_now(client));
    }
}
